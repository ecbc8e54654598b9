AC_PREREQ([2.71])
AC_INIT([avow-server], [1.0.0])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_SRCDIR([src/main.c])
AC_CONFIG_HEADERS([config.h])
AM_INIT_AUTOMAKE([foreign subdir-objects std-options dist-xz no-dist-gzip -Wall -Wno-portability])
AM_SILENT_RULES([yes])
AC_PROG_CC([gcc-16 gcc cc])
AC_USE_SYSTEM_EXTENSIONS
AC_PROG_AWK
AC_PROG_RANLIB
AM_PROG_AR
PKG_PROG_PKG_CONFIG

# GCC 15 has all of C23 that is used here, and may be the newest cross compiler (deps/compiler.sh).
AS_IF([test "x$cross_compiling" = xyes], [gcc_min=15], [gcc_min=16])
AC_MSG_CHECKING([whether $CC is GCC $gcc_min or clang 22, or later])
AC_COMPILE_IFELSE([AC_LANG_SOURCE([[
#if defined __clang__ ? __clang_major__ < 22 : __GNUC__ < $gcc_min
#error too old
#endif
int x;]])], [AC_MSG_RESULT([yes])],
  [AC_MSG_RESULT([no])
   AC_MSG_ERROR([AvowDB needs GCC $gcc_min or later, and $CC is older: name one with CC=, or run deps/install.sh])])

AC_ARG_ENABLE([sanitizers],
  [AS_HELP_STRING([--enable-sanitizers=LIST], [build with -fsanitize=LIST, e.g. address,undefined or thread])],
  [], [enable_sanitizers=no])
AC_ARG_ENABLE([werror],
  [AS_HELP_STRING([--enable-werror], [turn warnings into errors, as our own checks do])],
  [], [enable_werror=no])
AC_ARG_ENABLE([lto],
  [AS_HELP_STRING([--disable-lto], [link avow-server without link-time optimization: a quicker build, a slower server])],
  [], [enable_lto=yes])
AC_ARG_WITH([jemalloc],
  [AS_HELP_STRING([--without-jemalloc], [use the C library's allocator])],
  [], [with_jemalloc=check])
AC_ARG_WITH([lua-source],
  [AS_HELP_STRING([--with-lua-source=DIR], [the source of Lua 5.1, for other processors than x86-64 (/usr/local/src/lua5.1)])],
  [], [with_lua_source=/usr/local/src/lua5.1])
AC_ARG_WITH([systemdsystemunitdir],
  [AS_HELP_STRING([--with-systemdsystemunitdir=DIR], [install the systemd unit there, e.g. /lib/systemd/system])],
  [], [with_systemdsystemunitdir=no])
AM_CONDITIONAL([HAVE_SYSTEMD], [test "x$with_systemdsystemunitdir" != xno])
AC_SUBST([systemdsystemunitdir], [$with_systemdsystemunitdir])

AVOW_CFLAGS="-std=gnu23 -ffp-contract=off -fno-strict-aliasing -fno-omit-frame-pointer"
AVOW_CFLAGS="$AVOW_CFLAGS -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes -Wvla"
# Without this, GCC clears only the first member of a union that is initialized with {0}. clang clears all.
AC_CHECK_DECL([__clang__], [], [AVOW_CFLAGS="$AVOW_CFLAGS -fzero-init-padding-bits=all"])
AVOW_CFLAGS="$AVOW_CFLAGS -Werror=return-type"
AS_IF([test "x$enable_werror" = xyes], [AVOW_CFLAGS="$AVOW_CFLAGS -Werror"])
# Only Debian's own GCC has --build-id and --as-needed as defaults. The packages of debug symbols need the first. Without
# the second the server would load all of libevent beside its parts, which the image does not have.
AVOW_LDFLAGS="-rdynamic -Wl,--build-id"
AS_IF([test "x$enable_sanitizers" != xno && test "x$enable_sanitizers" != x],
  [AVOW_CFLAGS="$AVOW_CFLAGS -fsanitize=$enable_sanitizers -fno-sanitize-recover=all"
   AVOW_LDFLAGS="$AVOW_LDFLAGS -fsanitize=$enable_sanitizers"
   with_jemalloc=no
   enable_lto=no],
  [AVOW_LDFLAGS="$AVOW_LDFLAGS -Wl,--as-needed"])

# A request passes small functions of many files, so the server gains by inlining across them.
# Objects also hold plain code, which the tests and tools link in a fraction of the time. Values
# that may be uninitialized are warned of within a file, not across files.
lto_cflags="-flto=auto -ffat-lto-objects"
AS_IF([test "x$enable_lto" = xyes],
  [AC_MSG_CHECKING([whether $CC takes $lto_cflags])
   avow_cflags=$CFLAGS
   CFLAGS="$CFLAGS $lto_cflags -Werror"
   AC_LINK_IFELSE([AC_LANG_SOURCE([[int main(void) { return 0; }]])], [], [enable_lto=no])
   CFLAGS=$avow_cflags
   AC_MSG_RESULT([$enable_lto])])
SERVER_LDFLAGS=$AVOW_LDFLAGS
AS_IF([test "x$enable_lto" = xyes],
  [AVOW_CFLAGS="$AVOW_CFLAGS $lto_cflags"
   SERVER_LDFLAGS="$AVOW_LDFLAGS -Wno-maybe-uninitialized"
   AVOW_LDFLAGS="$AVOW_LDFLAGS -fno-lto"])
AC_SUBST([SERVER_LDFLAGS])
AC_SUBST([AVOW_CFLAGS])
AC_SUBST([AVOW_LDFLAGS])

missing="is missing: run deps/install.sh, which installs all that is needed"
AC_SEARCH_LIBS([sqrt], [m]) # src/command
PKG_CHECK_MODULES([EVENT], [libevent_core >= 2.1 libevent_extra >= 2.1 libevent_openssl >= 2.1], [],
  [AC_MSG_ERROR([libevent $missing])])
PKG_CHECK_MODULES([HIREDIS], [hiredis >= 0.14], [], [AC_MSG_ERROR([hiredis $missing])])
PKG_CHECK_MODULES([OPENSSL], [openssl >= 3.0], [], [AC_MSG_ERROR([OpenSSL 3 $missing])])
PKG_CHECK_MODULES([ROCKSDB], [rocksdb >= 7.8], [], [AC_MSG_ERROR([RocksDB $missing])])
PKG_CHECK_MODULES([LZ4], [liblz4 >= 1.9], [ROCKSDB_LIBS="$ROCKSDB_LIBS $LZ4_LIBS"], # both: src/kv
  [AC_MSG_ERROR([LZ4 $missing])])
PKG_CHECK_MODULES([JSON], [json-c >= 0.16], [], [AC_MSG_ERROR([json-c $missing])])
PKG_CHECK_MODULES([MPFR], [mpfr >= 4.0], [LIBS="$MPFR_LIBS $LIBS"], # src/base/real.c, so in all
  [AC_MSG_ERROR([MPFR $missing])])
PKG_CHECK_MODULES([CMOCKA], [cmocka >= 1.1.5], [], [AC_MSG_ERROR([cmocka $missing])])
# What cmocka 2 wants in the place of assert_in_range() is not in cmocka 1.
CMOCKA_CFLAGS="$CMOCKA_CFLAGS -DCMOCKA_DISABLE_DEPRECATION_WARNINGS"
# Lua is linked statically: its own file of the distribution's, so that all nodes run the same.
PKG_CHECK_MODULES([LUA], [lua5.1 >= 5.1.5 lua5.1 < 5.2], [], [AC_MSG_ERROR([Lua 5.1 $missing])])
# pow, strtoul, sprintf (of a distribution that fortifies it, or not): script_lua_table.c;
# luaS_newlstr: script_lua.c; luaH_*: script_lua_keys.c
LUA_LIBS="-Wl,--wrap=pow -Wl,--wrap=__sprintf_chk -Wl,--wrap=sprintf -Wl,--wrap=luaS_newlstr"
LUA_LIBS="$LUA_LIBS -Wl,--wrap=__isoc23_strtoul"
LUA_LIBS="$LUA_LIBS -Wl,--wrap=luaH_get,--wrap=luaH_set,--wrap=luaH_setnum,--wrap=luaH_next -l:liblua5.1.a -ldl"
# Other processors must apply the log as x86-64 does: src/machine/script_lua_core.c
AC_CHECK_DECL([__x86_64__], [],
  [AS_IF([test -r "$with_lua_source/src/lvm.c"], [], [AC_MSG_ERROR([the source of Lua 5.1 $missing])])
   LUA_CFLAGS="$LUA_CFLAGS -isystem $with_lua_source/src"
   AVOW_CFLAGS="$AVOW_CFLAGS -fsigned-char"
   AC_DEFINE([HAVE_LUA_SOURCE], [1], [Define when parts of Lua are compiled from its source.])])
AS_IF([test "x$with_jemalloc" != xno],
  [PKG_CHECK_MODULES([JEMALLOC], [jemalloc],
    [AC_DEFINE([HAVE_JEMALLOC], [1], [Define when linked with jemalloc.])],
    [AS_IF([test "x$with_jemalloc" = xyes], [AC_MSG_ERROR([jemalloc $missing])])])])

# Where versions of a library differ, the compiler says which one this is.
avow_cppflags=$CPPFLAGS
CPPFLAGS="$CPPFLAGS $HIREDIS_CFLAGS $ROCKSDB_CFLAGS"
AC_CHECK_MEMBERS([redisReplyObjectFunctions.createDouble, redisReplyObjectFunctions.createBool],
  [], [], [[#include <hiredis/read.h>]])
AC_MSG_CHECKING([for the type in which hiredis counts elements])
for reader_count in size_t int none; do
  AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[#include <hiredis/read.h>]], [[
      redisReplyObjectFunctions f;
      typedef void *(*create)(const redisReadTask *, $reader_count);
      _Static_assert(_Generic(f.createArray, create: 1, default: 0), "another type");]])], [break])
done
AC_MSG_RESULT([$reader_count])
AS_IF([test $reader_count = none], [AC_MSG_ERROR([src/runtime/peer.c does not know this hiredis])])
AC_DEFINE_UNQUOTED([HIREDIS_COUNT], [$reader_count], [The type in which hiredis counts elements.])

AC_MSG_CHECKING([for the arguments of rocksdb_enable_file_deletions])
for deletions in "db, error" "db, force, error" none; do
  AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[#include <rocksdb/c.h>]], [[
      rocksdb_t *db = 0; char **error = 0; unsigned char force = 0;
      rocksdb_enable_file_deletions($deletions); (void)force;]])], [break])
done
AC_MSG_RESULT([$deletions])
AS_CASE([$deletions],
  [none], [AC_MSG_ERROR([src/kv/kv_rocks.c does not know this RocksDB])],
  [*force*], [AC_DEFINE([ROCKSDB_DELETIONS_FORCED], [1],
    [Define when rocksdb_enable_file_deletions has the argument force.])])
CPPFLAGS=$avow_cppflags

AC_CONFIG_FILES([Makefile])
AC_OUTPUT
