/* real.h -- functions of real numbers whose result may reach a row: correctly rounded, hence the
 * same on every processor (ARCHITECTURE §5 rule 3). libm's are some units in the last place off,
 * by processor. Special cases (zeros, infinities, NaN) are those of C's Annex F.
 *
 * One costs microseconds: where no row can come of it, libm is the better choice. For the thread
 * that applies: MPFR keeps constants for each thread, and one that ends would leave them behind. */

#ifndef BASE_REAL_H
#define BASE_REAL_H

#include <math.h>

#include "base/bytes.h"

/* The result of an operation on x and y. A NaN is that of x86-64, since scripts can see its sign:
 * the first operand that is one, made quiet, or else a negative one. */
static inline double real_result(double result, double x, double y)
{
#ifdef __x86_64__
    (void)x, (void)y;
#else
    if (isnan(result))
        return isnan(x) ? x + x : isnan(y) ? y + y : -NAN;
#endif
    return result;
}

double real_sin(double x);
double real_cos(double x);
double real_tan(double x);
double real_asin(double x);
double real_acos(double x);
double real_atan(double x);
double real_atan2(double y, double x);
double real_sinh(double x);
double real_cosh(double x);
double real_tanh(double x);
double real_exp(double x);
double real_log(double x);
double real_log10(double x);
double real_pow(double x, double y);

/* Numbers given as text, as x86's long double holds them, with 64 bits of mantissa: integers of 64
 * bits are exact. */
enum real_fold_op { REAL_SUM, REAL_MIN, REAL_MAX };
struct real_fold;
struct real_fold *real_fold_new(enum real_fold_op op);
/* false: text is no number */
bool real_fold_add(struct real_fold *f, struct bytes text);
/* With 17 digits, as printf's %g; false: no number was added. */
#define REAL_TEXT_SIZE 64
bool real_fold_print(const struct real_fold *f, char text[static REAL_TEXT_SIZE]);
void real_fold_free(struct real_fold *f);
/* Towards zero; false: it is no number, or not within 64 bits. */
bool real_to_int64(struct bytes text, int64_t *value);

#endif
