/* speller.c -- see speller.h. All words come from entry_describe(), which hides passwords: it is
 * given an entry for each command. */

#include "check/speller.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/panic.h"
#include "machine/entry.h"

#define NAME_SIZE_MAX 64

struct speller_parts {
    struct speller_parts *next;
    uint64_t origin;
    uint32_t count;
    struct buf whole;
};

/* Without the end of its line. Of one that fits no entry, the command's name and the size. */
static void describe(const struct request *r, struct buf *to)
{
    struct buf request = {0}, entry = {0};
    const size_t size = request_size(r);
    const bool fits = size <= ENTRY_BATCH_MAX;
    const struct bytes name = r->arg_count == 0
                                  ? BYTES_NONE
                                  : bytes_of(r->args[0].data, MIN(r->args[0].size, NAME_SIZE_MAX));
    const struct request named = {.kind = r->kind, .db = r->db, .args = &name, .arg_count = 1};
    request_encode(&request, fits ? r : &named);
    entry_encode(&entry, &(struct entry_head){.format = ENTRY_FORMAT, .count = 1},
                 buf_bytes(&request));
    entry_describe(buf_bytes(&entry), to);
    buf_truncate(to, to->size - 1);
    if (!fits)
        buf_printf(to, " ...(%zu bytes)", size);
    buf_clear(&request);
    buf_clear(&entry);
}

static void describe_exec(const struct request *r, struct buf *to)
{
    struct buf text = {0};
    struct arena arena;
    arena_init(&arena);
    buf_append_string(to, "EXEC");
    for (uint32_t i = 1; i < r->arg_count; i++) {
        struct request command;
        buf_reset(&text);
        if (exec_decode_command(r->args[i], &arena, &command))
            describe(&command, &text);
        const uint8_t *words = text.size == 0 ? NULL : memchr(buf_data(&text), ' ', text.size);
        buf_append_string(to, i == 1 ? "" : ";");
        if (words == NULL)
            buf_append_string(to, " (nonsense)");
        else /* behind "db0" */
            buf_append_bytes(to, bytes_from(buf_bytes(&text), (size_t)(words - buf_data(&text))));
        arena_reset(&arena);
    }
    arena_clear(&arena);
    buf_clear(&text);
}

/* false: nonsense. */
static bool describe_next(struct reader *from, struct arena *arena, struct request *r,
                          struct buf *to)
{
    const bool is_request = request_decode(from, arena, r);
    if (!is_request)
        buf_append_string(to, "(nonsense)");
    else if (r->kind == REQ_EXEC)
        describe_exec(r, to);
    else
        describe(r, to);
    buf_append_u8(to, '\n');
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
