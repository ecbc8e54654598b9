/* test_geohash.c -- who is within a shape: the quick look of exact math against exact alone. */

#include "test.h"

#include <math.h>

#include "base/prng.h"
#include "command/geo_order.h"

/* A poor libm: its arcsine is some thousand units in the last place off. */
double __real_asin(double x);
double __wrap_asin(double x);
double __wrap_asin(double x)
{
    return __real_asin(x) * (1 + 1e-12 * (fmod(x * 1e19, 7) - 3));
}

static struct geo_point any_point(struct prng *p)
{
    return (struct geo_point){(prng_double(p) * 2 - 1) * GEO_LONGITUDE_MAX,
                              (prng_double(p) * 2 - 1) * GEO_LATITUDE_MAX};
}

/* As geo_within() would say without looking first. */
static bool is_within(const struct geo_shape *s, struct geo_point p, double *distance)
{
    static const double earth_radius = 6372797.560856;
    const struct geo_math *m = &geo_math_exact;
    *distance = geo_distance(m, s->center, p);
    if (!s->is_box)
        return !(*distance > s->radius * s->unit);
    const double north = earth_radius * fabs(p.latitude * (M_PI / 180.0) -
                                             s->center.latitude * (M_PI / 180.0));
    const struct geo_point beside = {s->center.longitude, p.latitude};
    return !(north > s->height * s->unit / 2) &&
           !(geo_distance(m, p, beside) > s->width * s->unit / 2);
}

static void check(const struct geo_shape *s, struct geo_point p)
{
    double want, distance = -1;
    const bool is_in = is_within(s, p, &want);
    assert_int_equal(geo_within(&geo_math_exact, s, p, NULL), is_in);
    assert_int_equal(geo_within(&geo_math_exact, s, p, &distance), is_in);
    if (is_in)
        assert_true(fabs(distance - want) <= geo_doubt(&geo_math_exact, distance) / 2);
}

static void a_quick_look_decides_as_exact_math_does(void **state)
{
    (void)state;
    struct prng p;
    prng_seed(&p, 5);
    for (int i = 0; i < 3000; i++) {
        const struct geo_point there = any_point(&p);
        struct geo_shape s = {.center = any_point(&p), .unit = i % 3 == 0 ? 1000 : 1};
        s.radius = prng_double(&p) * 20e6 / s.unit;
        check(&s, there);
        s.is_box = true;
        s.width = prng_double(&p) * 20e6 / s.unit;
        s.height = prng_double(&p) * 20e6 / s.unit;
        check(&s, there);
    }
}

/* Where libm alone might be wrong: at the border, on either side of the last bit of a distance. */
static void at_the_border_the_last_bit_counts(void **state)
{
    (void)state;
    struct prng p;
    prng_seed(&p, 6);
    for (int i = 0; i < 1000; i++) {
        const struct geo_point there = any_point(&p);
        struct geo_shape s = {.center = any_point(&p), .unit = 1};
        if (i % 4 == 0) /* on the other side of the earth */
            s.center = (struct geo_point){there.longitude > 0 ? there.longitude - 180
                                                              : there.longitude + 180,
                                          -there.latitude};
        const double distance = geo_distance(&geo_math_exact, s.center, there);
        const double local = geo_distance(&geo_math_local, s.center, there);
        assert_true(fabs(distance - local) < 1); /* a tenth of what is allowed */
        s.radius = distance;
        assert_true(geo_within(&geo_math_exact, &s, there, NULL));
        s.radius = nextafter(distance, 0);
        assert_int_equal(geo_within(&geo_math_exact, &s, there, NULL), distance == 0);
    }
    const struct geo_point here = {13, 38};
    const struct geo_shape strange[] = {
        {.center = here, .radius = INFINITY, .unit = 1}, {.center = here, .unit = 1},
        {.center = here, .is_box = true, .width = INFINITY, .height = 1, .unit = 1}};
    for (size_t i = 0; i < ARRAY_COUNT(strange); i++) {
        check(&strange[i], here);
        check(&strange[i], any_point(&p));
    }
}

/* Also where the polygon is as wide as the map, or its center off the map. */
static void the_cells_of_a_polygon_hold_what_is_in_it(void **state)
{
    (void)state;
    struct prng random;
    size_t found = 0;
    prng_seed(&random, 5);
    for (int i = 0; i < 3000; i++) {
        struct geo_point vertices[5];
        const struct geo_point at = any_point(&random);
        const double size = exp2(prng_double(&random) * 16 - 8); /* degrees */
        for (size_t n = 0; n < ARRAY_COUNT(vertices); n++) {
            const double east = at.longitude + (prng_double(&random) - 0.5) * size;
            const double north = at.latitude + (prng_double(&random) - 0.5) * size;
            vertices[n] = (struct geo_point){
                fmin(fmax(east, -GEO_LONGITUDE_MAX), GEO_LONGITUDE_MAX),
                fmin(fmax(north, -GEO_LATITUDE_MAX), GEO_LATITUDE_MAX)};
        }
        struct geo_shape s = {.unit = 1, .vertices = vertices, .vertex_count = 3 + (size_t)i % 3};
        struct geo_range ranges[GEO_RANGES_MAX];
        geo_make_polygon(&geo_math_local, &s);
        const size_t count = geo_cover(&geo_math_local, &s, ranges);
        for (int n = 0; n < 20; n++) {
            const struct geo_point p = {
                s.low.longitude + prng_double(&random) * (s.high.longitude - s.low.longitude),
                s.low.latitude + prng_double(&random) * (s.high.latitude - s.low.latitude)};
            const double score = geo_score(p);
            size_t holding = 0;
            for (size_t r = 0; r < count; r++)
                holding += score >= ranges[r].low && score < ranges[r].high;
            if (geo_within(&geo_math_local, &s, p, NULL)) {
                assert_int_equal(holding, 1);
                found++;
            }
        }
    }
    assert_true(found > 10000);
}

/* The unit is chosen so that the distance lies between two last digits. */
static void the_last_digit_is_that_of_exact_math(void **state)
{
    (void)state;
    struct prng p;
    int misled = 0;
    prng_seed(&p, 7);
    for (int i = 0; i < 1000; i++) {
        const struct geo_point a = any_point(&p), b = any_point(&p);
        const double exact = geo_distance(&geo_math_exact, a, b);
        const double unit = i % 2 == 0 ? 1000 : exact * GEO_UNIT_PARTS / (i + 0.5);
        const int64_t want = llrint(exact / unit * GEO_UNIT_PARTS);
        assert_int_equal(geo_rounded(&geo_math_exact, a, b, unit), want);
        misled += geo_rounded(&geo_math_local, a, b, unit) != want;
    }
    assert_true(misled > 100);
}

enum { GRID = 7, GRID_PLACES = 2 * GRID * GRID };

/* Each point twice; those to the east and the west of the center are about equally far. */
static void sort_grid(const struct geo_order *o, const struct geo_math *m, struct geo_place *places)
{
    for (int i = 0; i < GRID_PLACES; i++) {
        const int east = i / 2 % GRID - GRID / 2, north = i / 2 / GRID - GRID / 2;
        const struct geo_point p = {o->center.longitude + 0.3 * east,
                                    o->center.latitude + 0.3 * north};
        places[i] = (struct geo_place){.point = p, .score = east + GRID * north,
                                       .distance = geo_distance(m, o->center, p),
                                       .ordinal = (size_t)i};
    }
    geo_sort(o, places, GRID_PLACES);
}

static void places_come_in_the_order_of_exact_math(void **state)
{
    (void)state;
    struct geo_place want[GRID_PLACES], rough[GRID_PLACES], got[GRID_PLACES];
    struct prng p;
    int misled = 0;
    prng_seed(&p, 8);
    for (size_t i = 0; i < 100; i++) {
        struct geo_order o = {&geo_math_local, any_point(&p), i % 2 == 0, 1 + i % GRID_PLACES};
        sort_grid(&o, &geo_math_exact, want);
        sort_grid(&o, &geo_math_local, rough);
        o.math = &geo_math_exact;
        sort_grid(&o, &geo_math_local, got);
        for (size_t n = 0; n < o.wanted; n++) {
            assert_int_equal(got[n].ordinal, want[n].ordinal);
            misled += rough[n].ordinal != want[n].ordinal;
        }
    }
    assert_true(misled > 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_quick_look_decides_as_exact_math_does),
        cmocka_unit_test(the_cells_of_a_polygon_hold_what_is_in_it),
        cmocka_unit_test(at_the_border_the_last_bit_counts),
        cmocka_unit_test(the_last_digit_is_that_of_exact_math),
        cmocka_unit_test(places_come_in_the_order_of_exact_math),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
