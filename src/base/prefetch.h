/* prefetch.h -- asks the memory for lines that are needed soon. Nothing but time depends on it.
 *
 * A prefetch that misses the TLB stays in the processor's window until the page tables are walked:
 * some 200 ns in a virtual machine. Walks overlap only within that window, which holds a few
 * hundred instructions. So work out the addresses first, then ask for them in a row: 30 ns each. */

#ifndef BASE_PREFETCH_H
#define BASE_PREFETCH_H

#include <stddef.h>

static inline void prefetch(const void *line)
{
    __builtin_prefetch(line);
    __asm__ volatile(""); /* GCC drops calls of a function that does nothing but prefetch */
}

static inline void prefetch_all(const void *const *lines, size_t count)
{
    for (size_t i = 0; i < count; i++)
        prefetch(lines[i]);
}

#endif
