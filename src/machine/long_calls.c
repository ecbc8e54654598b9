/* long_calls.c -- see long_calls.h. */

#include "machine/long_calls.h"

#include "command/acl_user.h"
#include "machine/machine_internal.h"

bool long_calls_are_possible(const struct exec *x)
{
    return x->long_rows > 0 && !x->machine->follow.is_on &&
           (x->host->is_observed == NULL || !x->host->is_observed(x->host_context, x));
}

bool long_calls_exclude(const struct command *c)
{
    static const char *const of_uses[] = {"touch", "idletime", "freq"}; /* keyspace/access.h */
    for (size_t i = 0; i < ARRAY_COUNT(of_uses); i++)
        if (c->name[0] == of_uses[i][0] && strcmp(c->name, of_uses[i]) == 0)
            return true;
    return (c->flags & (CMD_LOCAL | CMD_PLAIN | CMD_ADMIN | CMD_MACHINE)) != 0;
}

void long_calls_init(struct long_calls *c, const struct exec *x, struct long_task task)
{
    *c = (struct long_calls){.task = task, .acl = acl_copy_for(x->acl, x->user), .user = x->user};
}

void long_calls_tell(const struct long_calls *c, struct machine *m)
{
    const struct call_count *all = (const void *)buf_bytes(&c->counts).data;
    for (size_t i = 0; m->exec_host.counted != NULL && i < c->counts.size / sizeof(*all); i++)
        m->exec_host.counted(m->options.exec_context, &all[i]);
    struct key_lookups lookups = keyspace_lookups(m->keyspace);
    lookups.hits += c->lookups.hits;
    lookups.misses += c->lookups.misses;
    keyspace_set_lookups(m->keyspace, lookups);
}

void long_calls_clear(struct long_calls *c)
{
    acl_free(c->acl);
    buf_clear(&c->counts);
}

void long_calls_enter(struct long_calls *c, struct exec *x, const struct exec_host *host)
{
    x->host = host;
    x->host_context = x->client = c;
    x->user = c->user;
    x->acl = c->acl;
}

void long_calls_count(struct long_calls *c, const struct call_count *call)
{
    struct call_count *all = (void *)buf_data(&c->counts);
    for (size_t i = 0; i < c->counts.size / sizeof(*all); i++) {
        if (all[i].command == call->command && strcmp(all[i].error_code, call->error_code) == 0) {
            all[i].calls += call->calls;
            all[i].refusals += call->refusals;
            return;
        }
    }
    buf_append(&c->counts, call, sizeof(*call));
}

bool long_calls_ran(struct long_calls *c, const struct exec *x, const char *error_code)
{
    struct call_count call = {.command = x->command, .calls = 1};
    struct cache *cache = keyspace_cache(x->keyspace);
    memcpy(call.error_code, error_code, strnlen(error_code, sizeof(call.error_code) - 1));
    long_calls_count(c, &call);
    if (long_read_keeps_much(cache))
        cache_turn(cache);
    return long_read_goes_on(x);
}

void long_calls_leave(struct long_calls *c, const struct exec *x)
{
    c->lookups = keyspace_lookups(x->keyspace);
}
