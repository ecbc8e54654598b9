/* stack.c -- see stack.h. */

#include "base/stack.h"

#include <errno.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <ucontext.h>

#include "base/panic.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/common_interface_defs.h>
#else
#define __sanitizer_start_switch_fiber(...) ((void)0)
#define __sanitizer_finish_switch_fiber(...) ((void)0)
#endif

#define STACK_BYTES ((size_t)8 << 20) /* as threads have at least */
#define USED_MAX (STACK_BYTES / 8)
#define GUARD_BYTES ((size_t)1 << 20)

struct visit {
    void (*run)(void *);
    void *context;
    void *fake_stack; /* this and the caller's stack: for ASan */
    const void *home;
    size_t home_size;
};

static thread_local uintptr_t first_frame; /* of the outermost call on this stack; 0: none */
static thread_local struct visit *visit;   /* makecontext() passes no pointers */

static void arrive(void)
{
    struct visit *v = visit;
    __sanitizer_finish_switch_fiber(NULL, &v->home, &v->home_size);
    first_frame = 0;
    stack_call(v->run, v->context);
    __sanitizer_start_switch_fiber(NULL, v->home, v->home_size);
}

/* Not by swapcontext(), of which ASan warns. */
static void call_on(void *stack, struct visit *v)
{
    ucontext_t there, back;
    volatile bool has_left = false;
    getcontext(&there);
    there.uc_stack = (stack_t){.ss_sp = stack, .ss_size = STACK_BYTES};
    there.uc_link = &back;
    makecontext(&there, arrive, 0);
    getcontext(&back);
    if (!has_left) {
        has_left = true;
        visit = v;
        __sanitizer_start_switch_fiber(&v->fake_stack, stack, STACK_BYTES);
        setcontext(&there);
        panic("cannot go to another stack: %s", strerror(errno));
    }
    __sanitizer_finish_switch_fiber(v->fake_stack, NULL, NULL);
    visit = NULL;
}

static void call_on_new(void (*run)(void *), void *context)
{
    char *all = mmap(NULL, GUARD_BYTES + STACK_BYTES, PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (all == MAP_FAILED || mprotect(all, GUARD_BYTES, PROT_NONE) != 0)
        panic("no memory for a stack: %s", strerror(errno));
    call_on(all + GUARD_BYTES, &(struct visit){.run = run, .context = context});
    munmap(all, GUARD_BYTES + STACK_BYTES);
}

void stack_call(void (*run)(void *), void *context)
{
    const uintptr_t first = first_frame, here = (uintptr_t)__builtin_frame_address(0);
    if (first == 0)
        first_frame = here;
    if (first_frame - here > USED_MAX)
        call_on_new(run, context);
    else
        run(context);
    first_frame = first;
}
