/* complaints.h -- what strangers do wrong is told once a second at most, with how many did. */

#ifndef SERVER_COMPLAINTS_H
#define SERVER_COMPLAINTS_H

#include <stdint.h>

#define COMPLAINT_US UINT64_C(1000000)

struct complaints {
    uint64_t told_us, count; /* count: since then */
};

/* One more. true: tell of it, and of *count in all. */
static inline bool complaints_add(struct complaints *c, uint64_t now_us, uint64_t *count)
{
    *count = ++c->count;
    if (c->told_us != 0 && now_us - c->told_us < COMPLAINT_US)
        return false;
    *c = (struct complaints){.told_us = now_us};
    return true;
}

#endif
