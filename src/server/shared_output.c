/* shared_output.c -- see shared_output.h. */

#include "server/shared_output.h"

#include <stdlib.h>

#include "base/panic.h"
#include "server/conn.h"
#include "server/outlet.h"
#include "server/server.h"

/* A shared text costs each connection two more writes: it is for those whose copies would take much
 * memory. Of smaller ones, 10,000 copies stay below OUTLET_BYTES_HARD. */
#define TEXT_BYTES_MIN ((size_t)64 << 10)
#define COPIES_BYTES_MIN ((uint64_t)4 << 20)

struct shared_text {
    size_t references;
    struct buf bytes;
};

struct splice {
    struct splice *next;
    size_t before_bytes; /* of out, between the previous splice and this one */
    struct shared_text *text;
    struct bytes unsent; /* of text */
};

bool shared_text_pays(size_t size, uint64_t receivers)
{
    return size >= TEXT_BYTES_MIN && receivers > 1 && receivers * size >= COPIES_BYTES_MIN;
}

struct shared_text *shared_text_new(struct server *s, struct buf *text)
{
    CHECK(text->size > 0);
    struct shared_text *shared = xmalloc(sizeof(*shared));
    *shared = (struct shared_text){.references = 1};
    buf_take(&shared->bytes, text);
    s->unsent_bytes += shared->bytes.size;
    return shared;
}

struct bytes shared_text_bytes(const struct shared_text *text)
{
    return buf_bytes(&text->bytes);
}

void shared_text_ref(struct shared_text *text)
{
    text->references++;
}

bool shared_text_has_one_reference(const struct shared_text *text)
{
    return text->references == 1;
}

void shared_text_unref(struct server *s, struct shared_text *text)
{
    if (text == NULL || --text->references > 0)
        return;
    s->unsent_bytes -= text->bytes.size;
    outlet_free(s, &text->bytes);
    free(text);
}

void shared_output_append(struct conn *c, struct shared_text *text)
{
    const struct bytes all = shared_text_bytes(text);
    struct shared_output *shared = &c->shared;
    struct splice *splice = xmalloc(sizeof(*splice));
    *splice = (struct splice){
        .before_bytes = c->out.size - shared->before_bytes,
        .text = text,
        .unsent = bytes_of(all.data, all.size - 1),
    };
    shared_text_ref(text);
    if (shared->last != NULL)
        shared->last->next = splice;
    else
        shared->first = splice;
    shared->last = splice;
    shared->before_bytes = c->out.size;
    shared->unsent_bytes += splice->unsent.size;
    buf_append_bytes(&c->out, bytes_from(all, all.size - 1)); /* invariant 1 */
}

static void end_first_splice(struct conn *c)
{
    struct splice *splice = c->shared.first;
    c->shared.first = splice->next;
    if (splice->next == NULL)
        c->shared.last = NULL;
    c->shared.before_bytes -= splice->before_bytes;
    c->shared.unsent_bytes -= splice->unsent.size;
    shared_text_unref(c->server, splice->text);
    free(splice);
}

void shared_output_shift(struct conn *c, size_t size)
{
    struct splice *splice = c->shared.first;
    if (splice == NULL)
        return;
    splice->before_bytes += size;
    c->shared.before_bytes += size;
}

/* The front of the output, as far as it lies together in memory. */
static struct bytes front(const struct conn *c)
{
    const struct splice *splice = c->shared.first;
    if (splice == NULL)
        return buf_bytes(&c->out);
    CHECK(c->shared.before_bytes < c->out.size);
    if (splice->before_bytes > 0)
        return bytes_of(buf_data(&c->out), splice->before_bytes);
    return splice->unsent;
}

/* At most all of front(). */
static void consume(struct conn *c, size_t size)
{
    struct splice *splice = c->shared.first;
    if (splice == NULL) {
        buf_consume(&c->out, size);
    } else if (splice->before_bytes > 0) {
        buf_consume(&c->out, size);
        splice->before_bytes -= size;
        c->shared.before_bytes -= size;
    } else if (size < splice->unsent.size) {
        splice->unsent = bytes_from(splice->unsent, size);
        c->shared.unsent_bytes -= size;
    } else {
        end_first_splice(c);
    }
}

ssize_t shared_output_write(struct conn *c)
{
    ssize_t total = 0;
    while (c->out.size > 0) {
        const struct bytes offered = front(c);
        const ssize_t sent = stream_write(&c->stream, offered.data, offered.size);
        if (sent == STREAM_BROKEN)
            return sent;
        if (sent <= 0)
            return total > 0 ? total : sent;
        consume(c, (size_t)sent);
        total += sent;
        if ((size_t)sent < offered.size)
            break;
    }
    return total;
}

void shared_output_drop(struct conn *c)
{
    while (c->shared.first != NULL)
        end_first_splice(c);
}
