/* real.c -- correctly rounded functions of real numbers, by MPFR at a double's 53 bits.
 *
 * MPFR computes with a wide range of exponents and rounds once to 53 bits. What is left is a
 * double's own range: above it infinity, below it fewer bits, which must come of the exact value,
 * not of one that was rounded already. mpfr_check_range() and mpfr_subnormalize() see to that; they
 * want to know how the first rounding went. */

#include "base/real.h"

#include <float.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <mpfr.h> /* behind stdint.h, for mpfr_get_sj() */

#include "base/panic.h"

#define EXPONENT_MIN (DBL_MIN_EXP - DBL_MANT_DIG + 1) /* of the smallest subnormal */
#define EXPONENT_MAX DBL_MAX_EXP

static pthread_key_t thread_end;

static void free_caches(void *unused)
{
    (void)unused;
    mpfr_free_cache2(MPFR_FREE_LOCAL_CACHE);
}

static void make_key(void)
{
    const int outcome = pthread_key_create(&thread_end, free_caches);
    CHECK(outcome == 0);
}

/* MPFR keeps constants and spare integers for each thread. */
static void note_thread(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_key);
    pthread_setspecific(thread_end, &thread_end);
}

/* rounded: what the function that gave y returned. */
static double to_double(mpfr_ptr y, int rounded)
{
    const mpfr_exp_t min = mpfr_get_emin(), max = mpfr_get_emax();
    note_thread();
    mpfr_set_emin(EXPONENT_MIN);
    mpfr_set_emax(EXPONENT_MAX);
    rounded = mpfr_check_range(y, rounded, MPFR_RNDN);
    mpfr_subnormalize(y, rounded, MPFR_RNDN);
    mpfr_set_emin(min);
    mpfr_set_emax(max);
    return real_result(mpfr_get_d(y, MPFR_RNDN), 0, 0); /* MPFR keeps nothing of a NaN */
}

typedef int function_of_one(mpfr_ptr result, mpfr_srcptr x, mpfr_rnd_t round);
typedef int function_of_two(mpfr_ptr result, mpfr_srcptr x, mpfr_srcptr y, mpfr_rnd_t round);

static double of_one(function_of_one *function, double x)
{
    MPFR_DECL_INIT(argument, DBL_MANT_DIG);
    MPFR_DECL_INIT(result, DBL_MANT_DIG);
    mpfr_set_d(argument, x, MPFR_RNDN);
    return to_double(result, function(result, argument, MPFR_RNDN));
}

static double of_two(function_of_two *function, double x, double y)
{
    MPFR_DECL_INIT(first, DBL_MANT_DIG);
    MPFR_DECL_INIT(second, DBL_MANT_DIG);
    MPFR_DECL_INIT(result, DBL_MANT_DIG);
    mpfr_set_d(first, x, MPFR_RNDN);
    mpfr_set_d(second, y, MPFR_RNDN);
    return to_double(result, function(result, first, second, MPFR_RNDN));
}

double real_sin(double x) { return of_one(mpfr_sin, x); }
double real_cos(double x) { return of_one(mpfr_cos, x); }
double real_tan(double x) { return of_one(mpfr_tan, x); }
double real_asin(double x) { return of_one(mpfr_asin, x); }
double real_acos(double x) { return of_one(mpfr_acos, x); }
double real_atan(double x) { return of_one(mpfr_atan, x); }
double real_atan2(double y, double x) { return of_two(mpfr_atan2, y, x); }
double real_sinh(double x) { return of_one(mpfr_sinh, x); }
double real_cosh(double x) { return of_one(mpfr_cosh, x); }
double real_tanh(double x) { return of_one(mpfr_tanh, x); }
double real_exp(double x) { return of_one(mpfr_exp, x); }
double real_log(double x) { return of_one(mpfr_log, x); }
double real_log10(double x) { return of_one(mpfr_log10, x); }

static bool is_whole_up_to(double x, double max)
{
    return x >= 0 && x <= max && (double)(uint32_t)x == x;
}

/* Products of whole numbers are exact below 2^53. */
double real_pow(double x, double y)
{
    if (is_whole_up_to(x, UINT32_MAX) && is_whole_up_to(y, DBL_MANT_DIG)) {
        double power = 1;
        for (uint32_t i = 0; i < (uint32_t)y; i++)
            power *= x;
        if (power < 0x1p53)
            return power;
    }
    return of_two(mpfr_pow, x, y);
}

/* --- numbers as text -------------------------------------------------------------------------- */

#define LONG_BITS 64 /* x86's long double: mantissa, and the exponents of */
#define LONG_EXPONENT_MIN (-16381)
#define LONG_EXPONENT_MAX 16384
#define TEXT_SMALL 256 /* longer ones go to the heap */

struct real_fold {
    enum real_fold_op op;
    bool has_any;
    mpfr_t value;
};

/* A number as strtold() takes it, but for NaN and blanks; MPFR also knows others. */
static bool is_syntax(const char *text)
{
    const char *digits = text + (*text == '+' || *text == '-');
    const bool is_hex = digits[0] == '0' && (digits[1] | 0x20) == 'x';
    if (strcasecmp(digits, "inf") == 0 || strcasecmp(digits, "infinity") == 0)
        return true;
    return *digits != '\0' && digits[strspn(digits, is_hex ? "0123456789abcdefABCDEFxXpP+-."
                                                           : "0123456789eE+-.")] == '\0';
}

static bool parse_long(const char *text, mpfr_ptr value)
{
    char *end;
    if (!is_syntax(text))
        return false;
    const bool is_hex = strpbrk(text, "xX") != NULL;
    note_thread();
    mpfr_strtofr(value, text, &end, is_hex ? 16 : 10, MPFR_RNDN);
    return end != text && *end == '\0' &&
           (!mpfr_regular_p(value) || (mpfr_get_exp(value) >= LONG_EXPONENT_MIN &&
                                       mpfr_get_exp(value) <= LONG_EXPONENT_MAX));
}

static bool to_long(struct bytes b, mpfr_ptr value)
{
    char small[TEXT_SMALL];
    int64_t number;
    if (bytes_to_int64(b, &number)) {
        mpfr_set_sj(value, number, MPFR_RNDN);
        return true;
    }
    if (b.size == 0 || memchr(b.data, '\0', b.size) != NULL)
        return false;
    char *text = b.size < sizeof(small) ? small : xmalloc(b.size + 1);
    memcpy(text, b.data, b.size);
    text[b.size] = '\0';
    const bool is_number = parse_long(text, value);
    if (text != small)
        free(text);
    return is_number;
}

struct real_fold *real_fold_new(enum real_fold_op op)
{
    struct real_fold *f = xcalloc(1, sizeof(*f));
    f->op = op;
    mpfr_init2(f->value, LONG_BITS);
    return f;
}

bool real_fold_add(struct real_fold *f, struct bytes text)
{
    MPFR_DECL_INIT(number, LONG_BITS);
    if (!to_long(text, number))
        return false;
    if (!f->has_any)
        mpfr_set(f->value, number, MPFR_RNDN);
    else if (f->op == REAL_SUM)
        mpfr_add(f->value, f->value, number, MPFR_RNDN);
    else if (f->op == REAL_MIN ? mpfr_less_p(number, f->value) : mpfr_greater_p(number, f->value))
        mpfr_set(f->value, number, MPFR_RNDN);
    f->has_any = true;
    return true;
}

bool real_fold_print(const struct real_fold *f, char text[static REAL_TEXT_SIZE])
{
    note_thread();
    if (f->has_any)
        mpfr_snprintf(text, REAL_TEXT_SIZE, "%.17Rg", f->value);
    return f->has_any;
}

void real_fold_free(struct real_fold *f)
{
    mpfr_clear(f->value);
    free(f);
}

bool real_to_int64(struct bytes text, int64_t *value)
{
    MPFR_DECL_INIT(number, LONG_BITS);
    if (!to_long(text, number) || mpfr_nan_p(number) || mpfr_cmp_si(number, INT64_MAX) > 0 ||
        mpfr_cmp_si(number, INT64_MIN) < 0)
        return false;
    *value = mpfr_get_sj(number, MPFR_RNDZ);
    return true;
}
