/* panic.h -- what is our fault stops the process, in release builds too.
 *
 * Split CHECK(a && b) into two; never put a side effect inside. */

#ifndef BASE_PANIC_H
#define BASE_PANIC_H

#include <stddef.h>
#include <stdint.h>
#include "base/status.h"

/* Writes the message and a backtrace to stderr and the log, runs the hook, aborts. */
[[noreturn]] void panic_at(const char *file, int line, const char *format, ...) PRINTF_LIKE(3, 4);

#define panic(...) panic_at(__FILE__, __LINE__, __VA_ARGS__)

#define CHECK(condition)                                                       \
    do {                                                                       \
        if (__builtin_expect(!(condition), 0))                                 \
            panic_at(__FILE__, __LINE__, "check failed: %s", #condition);      \
    } while (0)

/* Costly checks: on in builds with -DAVOW_DEBUG and in the simulator's. */
#ifdef AVOW_DEBUG
#define DCHECK(condition) CHECK(condition)
#else
#define DCHECK(condition) ((void)sizeof(condition))
#endif

/* Called once by the first panic, after the message was written; e.g. to dump the last raft inputs.
 * The simulator's hook may longjmp. NULL takes it off. */
void panic_set_hook(void (*hook)(void *context, const char *message), void *context);

/* What this thread is at, "apply of entry" 17, is told behind the message of a panic, and at an
 * abort(). what is kept; NULL: nothing any more. */
void panic_note(const char *what, uint64_t number);

/* From now on an abort() that is not ours, as by an assertion in a library, is followed by text. */
void panic_explain_aborts(const char *text);
/* From now on SIGSEGV and its kin leave a line and a backtrace before they end the process, unless
 * a sanitizer handles them or the stack is used up. */
void panic_explain_faults(void);

/* Memory that is always there: a failed allocation panics. size 0 gives a valid pointer. */
void *xmalloc(size_t size) __attribute__((malloc, returns_nonnull));
void *xcalloc(size_t count, size_t size) __attribute__((malloc, returns_nonnull));
void *xrealloc(void *data, size_t size) __attribute__((returns_nonnull));
char *xstrdup(const char *text) __attribute__((malloc, returns_nonnull));

/* xcalloc() of room for a worst case, of which little is ever touched. A large one is address space
 * beside the allocator, so that it does not count as used_memory. Freed with the same figures. */
void *xreserve(size_t count, size_t size) __attribute__((malloc, returns_nonnull));
void xreserve_free(void *data, size_t count, size_t size);

#endif
