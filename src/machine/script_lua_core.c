/* script_lua_core.c -- Lua computes on every processor as the distribution's does on x86-64.
 *
 * Its library for arm64 does not: a % b is rounded once instead of twice (a fused multiply and
 * subtract), 0/0 has the other sign, and numbers beyond 64 bits become other integers. No linker
 * reaches into the interpreter's loop. So the files that compute are compiled here, from the
 * distribution's source (deps/lua-source.sh), and take the place of the library's. */

#include "config.h"

#ifdef HAVE_LUA_SOURCE

#define LUA_CORE

#include <lua.h>
#include <math.h>
#include <stdio.h> /* before Lua makes a macro of getline */

#include "base/real.h"

static lua_Integer to_integer(lua_Number n)
{
    return fabs(n) < 0x1p63 ? (lua_Integer)n : INT64_MIN;
}

static double modulo(double a, double b)
{
    return real_result(a - floor(a / b) * b, a, b);
}

static double root(double x)
{
    return real_result(sqrt(x), x, x);
}

#undef luai_numadd
#undef luai_numsub
#undef luai_nummul
#undef luai_numdiv
#undef luai_nummod
#undef lua_number2integer
#define luai_numadd(a, b) real_result((a) + (b), a, b)
#define luai_numsub(a, b) real_result((a) - (b), a, b)
#define luai_nummul(a, b) real_result((a) * (b), a, b)
#define luai_numdiv(a, b) real_result((a) / (b), a, b)
#define luai_nummod(a, b) modulo(a, b)
#define lua_number2integer(i, n) ((i) = to_integer(n))

#include <lapi.c>
#include <lcode.c>
#include <lvm.c>

#define sqrt(x) root(x)
/* Of two bad arguments the error names the second. */
#define ldexp(x, exponent)                                                                         \
    ({                                                                                             \
        const int checked = (exponent);                                                            \
        ldexp(x, checked);                                                                         \
    })

#include <lmathlib.c>

#endif
