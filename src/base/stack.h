/* stack.h -- calls that nest deeper than the stack of one thread bears. */

#ifndef BASE_STACK_H
#define BASE_STACK_H

/* Calls run: on a new stack of 8 MiB if the calls of this function that it is nested in have used
 * more than 1 MiB of the current one. Nothing may jump out of run. */
void stack_call(void (*run)(void *), void *context);

#endif
