/* test_lcs.c -- LCS against a table of numbers, and what it charges. */

#include "test.h"

#include "command_world.h"
#include "seed.h"

#include "keyspace/keyspace.h"

#define SIZE_MOST 330 /* a carry crosses several words */

struct text {
    char bytes[SIZE_MOST];
    size_t size;
};

/* Runs of few letters give many equally long answers, and words without any match. */
static void draw_text(struct prng *chance, uint64_t letters, struct text *t)
{
    static const size_t edges[] = {0, 1, 63, 64, 65, 128, 129};
    const uint64_t run_most = prng_below(chance, 2) == 0 ? 1 : 150;
    t->size = prng_below(chance, 2) == 0 ? edges[prng_below(chance, ARRAY_COUNT(edges))]
                                         : prng_below(chance, SIZE_MOST);
    for (size_t i = 0; i < t->size;) {
        const char letter = (char)(255 - prng_below(chance, letters));
        for (uint64_t run = 1 + prng_below(chance, run_most); run > 0 && i < t->size; run--)
            t->bytes[i++] = letter;
    }
}

/* Of several longest ones, the one that Redis gives. */
static struct bytes model(const struct text *a, const struct text *b)
{
    static int length[SIZE_MOST + 1][SIZE_MOST + 1];
    static char common[SIZE_MOST];
    for (size_t i = 1; i <= a->size; i++)
        for (size_t j = 1; j <= b->size; j++)
            length[i][j] = a->bytes[i - 1] == b->bytes[j - 1]
                               ? length[i - 1][j - 1] + 1
                               : MAX(length[i - 1][j], length[i][j - 1]);
    size_t i = a->size, j = b->size;
    while (i > 0 && j > 0) {
        if (a->bytes[i - 1] == b->bytes[j - 1]) {
            common[length[i][j] - 1] = a->bytes[i - 1];
            i--;
            j--;
        } else if (length[i - 1][j] > length[i][j - 1]) {
            i--;
        } else {
            j--;
        }
    }
    return bytes_of(common, (size_t)length[a->size][b->size]);
}

static void answers_are_those_of_a_table_of_numbers(void **state)
{
    (void)state;
    static const uint64_t letters[] = {1, 2, 4, 256};
    struct world w;
    struct prng chance;
    struct text a, b;
    struct buf want = {0};
    const uint64_t seed = test_seed("LCS_SEED");
    print_message("LCS_SEED=%llu\n", (unsigned long long)seed);
    prng_seed(&chance, seed);
    world_open(&w, 1 << 20);
    for (size_t round = 0; round < 2000; round++) {
        draw_text(&chance, letters[round % ARRAY_COUNT(letters)], &a);
        draw_text(&chance, letters[round % ARRAY_COUNT(letters)], &b);
        const struct bytes set[] = {BYTES("mset"), BYTES("a"), bytes_of(a.bytes, a.size),
                                    BYTES("b"), bytes_of(b.bytes, b.size)};
        world_run(&w, set, ARRAY_COUNT(set));
        const struct bytes common = model(&a, &b);
        buf_reset(&want);
        buf_printf(&want, "$%zu\r\n", common.size);
        buf_append_bytes(&want, common);
        buf_append_string(&want, "\r\n");
        assert_true(bytes_equal(world_run_line(&w, "lcs a b"), buf_bytes(&want)));
        buf_reset(&want);
        buf_printf(&want, ":%zu\r\n", common.size);
        assert_true(bytes_equal(world_run_line(&w, "lcs a b len"), buf_bytes(&want)));
    }
    buf_clear(&want);
    world_close(&w);
}

/* Scripts end by these charges, on builds of any age alike. */
static void strings_are_charged_whether_they_are_read_or_not(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        uint64_t charge;
    } cases[] = {{"lcs a b", (64000 + 128000) / TOUCHED_BYTES},
                 {"lcs a none nonsense", 64000 / TOUCHED_BYTES},
                 {"lcs a none", 64000 / TOUCHED_BYTES + 4 * 64001 / TOUCHED_BYTES},
                 {"mget a none b", (64000 + 128000) / TOUCHED_BYTES},
                 {"getrange b 100 64099", 64000 / TOUCHED_BYTES}};
    struct world w;
    world_open(&w, 1 << 20);
    world_run_line(&w, "setrange a 63999 x");
    world_run_line(&w, "setrange b 127999 x");
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        const uint64_t before = keyspace_touched(w.keyspace);
        world_run_line(&w, cases[i].line);
        assert_int_equal(keyspace_touched(w.keyspace) - before, cases[i].charge);
    }
    world_close(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(answers_are_those_of_a_table_of_numbers),
        cmocka_unit_test(strings_are_charged_whether_they_are_read_or_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
