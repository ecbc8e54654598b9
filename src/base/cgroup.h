/* cgroup.h -- the limits that a container or a service manager sets for this process, by control
 * groups of either version. */

#ifndef BASE_CGROUP_H
#define BASE_CGROUP_H

#include <stdint.h>

/* UINT64_MAX: there is none, or none that can be read. */
struct cgroup_limits {
    uint64_t memory_bytes;
    uint64_t processors; /* the quota of processor time, rounded up */
};

/* The lowest of its own groups and those above. root: what stands before /proc and /sys. */
struct cgroup_limits cgroup_limits(const char *root);

#endif
