/* speller.c -- see speller.h. */

#include "check/speller.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/panic.h"
#include "machine/entry.h"

struct speller_parts {
    struct speller_parts *next;
    uint64_t origin;
    uint32_t count;
    struct buf whole;
};

/* false: nonsense. */
static bool describe_next(struct reader *from, struct arena *arena, struct request *r,
                          struct buf *to)
{
    const bool is_request = request_decode(from, arena, r);
    if (is_request)
        request_describe(r, UINT32_MAX, arena, to);
    else
        buf_append_string(to, "(nonsense)\n");
    return is_request;
}

static struct speller_parts *parts_of(struct speller *s, uint64_t origin)
{
    struct speller_parts *p = s->parts;
    while (p != NULL && p->origin != origin)
        p = p->next;
    if (p != NULL)
        return p;
    p = xmalloc(sizeof(*p));
    *p = (struct speller_parts){.next = s->parts, .origin = origin};
    s->parts = p;
    return p;
}

static void take_part(struct speller_parts *p, const struct request *part, struct arena *arena,
                      struct buf *to)
{
    const uint32_t number = get_le32(part->args[0].data);
    if (number == 0) {
        p->count = 0;
        buf_clear(&p->whole);
    }
    if (number != p->count) /* a copy, or the first one lies before where we began */
        return;
    buf_append_bytes(&p->whole, part->args[1]);
    p->count++;
    if ((part->flags & REQUEST_LAST) == 0)
        return;
    struct reader reader;
    struct request whole;
    reader_init(&reader, buf_bytes(&p->whole));
    describe_next(&reader, arena, &whole, to);
    p->count = 0;
    buf_clear(&p->whole);
}

void speller_describe(struct speller *s, struct bytes payload, struct buf *to)
{
    struct entry_head head;
    struct reader reader;
    struct error e;
    if (entry_decode(payload, &head, &reader, &e) != STATUS_OK) {
        entry_describe(payload, to);
        return;
    }
    struct arena arena;
    struct request r;
    arena_init(&arena);
    for (uint32_t i = 0; i < head.count && describe_next(&reader, &arena, &r, to); i++)
        if (r.kind == REQ_PART && r.arg_count == 2 && r.args[0].size == 4)
            take_part(parts_of(s, head.origin), &r, &arena, to);
    arena_clear(&arena);
}

void speller_clear(struct speller *s)
{
    while (s->parts != NULL) {
        struct speller_parts *p = s->parts;
        s->parts = p->next;
        buf_clear(&p->whole);
        free(p);
    }
}
