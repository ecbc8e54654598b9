/* cgroup.c -- see cgroup.h; the files are those of cgroups(7). */

#include "base/cgroup.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"

struct numbers {
    uint64_t first, second; /* 0: "max", -1, or no such file */
};

static struct numbers numbers_in(const char *dir, const char *name)
{
    char path[2 * PATH_MAX], text[64], *rest;
    struct numbers found = {0, 0};
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    FILE *f = fopen(path, "re");
    if (f == NULL)
        return found;
    if (fgets(text, sizeof(text), f) != NULL && *text != '-') {
        found.first = strtoull(text, &rest, 10);
        found.second = strtoull(rest, NULL, 10);
    }
    fclose(f);
    return found;
}

static void take_group(const char *dir, struct cgroup_limits *limits)
{
    uint64_t bytes = numbers_in(dir, "memory.max").first;
    struct numbers quota = numbers_in(dir, "cpu.max");
    if (bytes == 0)
        bytes = numbers_in(dir, "memory.limit_in_bytes").first;
    if (quota.first == 0)
        quota = (struct numbers){numbers_in(dir, "cpu.cfs_quota_us").first,
                                 numbers_in(dir, "cpu.cfs_period_us").first};
    if (bytes > 0)
        limits->memory_bytes = MIN(limits->memory_bytes, bytes);
    if (quota.first > 0 && quota.second > 0)
        limits->processors = MIN(limits->processors, (quota.first - 1) / quota.second + 1);
}

/* "number:controllers:/path"; version 2 names no controllers. A container may see its own group at
 * the top, and nothing at the path. */
static void take_hierarchy(const char *root, char *line, struct cgroup_limits *limits)
{
    char dir[PATH_MAX];
    strsep(&line, ":");
    const char *controllers = strsep(&line, ":"), *group = strsep(&line, "\n");
    if (group == NULL || (*controllers != '\0' && strstr(controllers, "cpu") == NULL &&
                          strstr(controllers, "memory") == NULL))
        return;
    const int size = snprintf(dir, sizeof(dir), "%s/sys/fs/cgroup/%s%s", root, controllers, group);
    if (size >= (int)sizeof(dir))
        return;
    char *below_top = dir + size - strlen(group);
    for (char *end = dir + size; end != NULL; end = strrchr(below_top, '/')) {
        *end = '\0';
        take_group(dir, limits);
    }
}

struct cgroup_limits cgroup_limits(const char *root)
{
    struct cgroup_limits limits = {UINT64_MAX, UINT64_MAX};
    char line[PATH_MAX];
    snprintf(line, sizeof(line), "%s/proc/self/cgroup", root);
    FILE *f = fopen(line, "re");
    if (f == NULL)
        return limits;
    while (fgets(line, sizeof(line), f) != NULL)
        take_hierarchy(root, line, &limits);
    fclose(f);
    return limits;
}
