/* rdb_pieces.c -- see rdb_pieces.h. */

#include "import/rdb_pieces.h"

#include "base/crc64.h"
#include "base/encode.h"
#include "command/rdb_parts.h"
#include "import/rdb_forms.h"
#include "import/rdb_groups.h"
#include "import/rdb_templates.h"

#define PIECE_BYTES ((uint64_t)256 << 10) /* unpacked */
/* Up to these a value stays whole: pieces cost avow-import some round trips. */
#define WHOLE_BYTES ((uint64_t)8 << 20)
#define WHOLE_PIECES 8                      /* by the number of its items */
#define WHOLE_TAIL_BYTES ((size_t)1 << 20)  /* some 25,000 pending entries */
#define WHOLE_DUMP_BYTES ((size_t)16 << 10) /* not worth a look */

struct cutter {
    struct input *in;
    const struct rdb_visitor *visitor;
    const struct form *form;
    struct piece piece; /* the next one */
    struct buf *read;   /* the value as it came, without the items that were given */
    size_t count_at, counted_at, items_at; /* in read */
    uint64_t items;                        /* in read */
    uint64_t saved;                        /* of the input, before these */
    uint64_t items_max;                    /* of a piece */
    bool is_large, is_cut;
    struct buf payload;
};

uint64_t piece_count(const struct rdb_value *value)
{
    uint64_t fields = 0;
    switch (value->type) {
    case TYPE_STRING:
        return value->elements[0].size;
    case TYPE_STREAM:
        return value->stream->entry_count;
    case TYPE_HASH:
        for (size_t i = 0; i < value->count; i += 2)
            fields += value->deadlines == NULL || value->deadlines[i] == 0;
        return fields;
    default:
        return value->count;
    }
}

static bool decode(struct bytes payload, struct arena *arena, struct rdb_value *value)
{
    const struct rdb_limits limits = {.level = UINT32_MAX,
                                      .elements_max = UINT64_MAX,
                                      .unpacked_max = UINT32_MAX,
                                      .is_piece = true};
    return rdb_read(payload, &limits, arena, value) == RDB_OK;
}

static bool give(struct cutter *c, struct bytes payload, bool is_last)
{
    struct rdb_value value;
    struct arena arena;
    struct piece piece = c->piece;
    arena_init(&arena);
    piece.key.payload = payload;
    piece.value = decode(payload, &arena, &value) ? &value : NULL;
    piece.is_last = is_last;
    const bool goes_on = c->visitor->piece(c->visitor->context, &piece);
    c->piece.before += piece.value == NULL ? 0 : piece_count(&value);
    rdb_value_clear(&value);
    arena_clear(&arena);
    return goes_on;
}

static uint64_t unpacked_bytes(const struct cutter *c)
{
    return c->read->size + c->in->saved - c->saved;
}

static bool note_large(struct cutter *c, bool is_large)
{
    if (c->is_large || !is_large)
        return true;
    c->is_large = true;
    return c->visitor->large(c->visitor->context, &c->piece.key, &c->is_cut);
}

static bool is_stream(const struct cutter *c)
{
    return *c->form->tail != '\0';
}

/* The items that were read, which end there. Nodes are the same in all forms of a stream, and the
 * first form has the shortest tail. */
static bool give_items(struct cutter *c, size_t end, bool is_last)
{
    static const uint8_t no_facts_or_groups[4];
    buf_set(&c->payload, bytes_of(buf_data(c->read), c->count_at));
    rdb_put_length(&c->payload, c->items);
    buf_append(&c->payload, buf_data(c->read) + c->counted_at, end - c->counted_at);
    if (is_stream(c)) {
        *buf_data(&c->payload) = RDB_STREAM;
        buf_append(&c->payload, no_facts_or_groups, sizeof(no_facts_or_groups));
    }
    return give(c, form_seal(&c->payload), is_last);
}

/* A node may have one element or thousands: the next piece goes by those of this one. */
static bool cut_here(struct cutter *c)
{
    const uint64_t before = c->piece.before;
    const bool goes_on = give_items(c, c->read->size, false);
    const uint64_t elements = MAX(c->piece.before - before, c->items);
    c->items_max = MAX(c->items * PIECE_ELEMENTS / elements, 1);
    buf_truncate(c->read, c->items_at);
    c->items = 0;
    c->saved = c->in->saved;
    return goes_on;
}

/* The last ones stay in c->read. */
static bool read_items(struct cutter *c)
{
    uint64_t count = 0;
    c->count_at = c->read->size;
    bool right = form_read_length(c->in, &count);
    c->counted_at = c->read->size;
    right = right && form_skip(c->in, c->form->counted) &&
            note_large(c, count > WHOLE_PIECES * c->form->piece_items);
    c->items_at = c->read->size;
    c->items_max = c->form->piece_items;
    for (; right && count > 0; count--, c->items++) {
        right = note_large(c, unpacked_bytes(c) > WHOLE_BYTES);
        if (right && c->is_cut && (c->items >= c->items_max || unpacked_bytes(c) >= PIECE_BYTES))
            right = cut_here(c);
        right = right && form_skip(c->in, c->form->item);
    }
    return right;
}

static bool give_string(struct cutter *c, struct bytes rest)
{
    bool right = true;
    while (right && rest.size > 0) {
        const size_t size = MIN(rest.size, PIECE_BYTES);
        buf_reset(&c->payload);
        buf_append_u8(&c->payload, RDB_STRING);
        rdb_put_length(&c->payload, size);
        buf_append(&c->payload, rest.data, size);
        rest = bytes_from(rest, size);
        right = give(c, form_seal(&c->payload), rest.size == 0);
    }
    return right;
}

static bool give_group(void *context, struct bytes payload, bool is_last)
{
    return give(context, payload, is_last);
}

/* c->read is a string, or a stream without nodes. If it is malformed, the target says so. */
static bool give_decoded(struct cutter *c)
{
    struct rdb_value value;
    struct arena arena;
    bool right;
    arena_init(&arena);
    if (!decode(form_seal(c->read), &arena, &value)) {
        right = give(c, buf_bytes(c->read), true);
    } else if (value.type == TYPE_STRING) {
        right = give_string(c, value.elements[0]);
    } else {
        c->piece.tail = value.stream;
        right = groups_cut(value.stream, c->piece.key.type, give_group, c);
    }
    rdb_value_clear(&value);
    arena_clear(&arena);
    return right;
}

static bool give_whole(struct cutter *c)
{
    c->piece.key.payload = form_seal(c->read);
    return c->visitor->key(c->visitor->context, &c->piece.key);
}

static bool end_stream(struct cutter *c)
{
    const uint8_t no_nodes[] = {c->piece.key.type, 0};
    const size_t tail_at = c->read->size;
    if (!form_skip(c->in, c->form->tail) ||
        !note_large(c, c->read->size - tail_at > WHOLE_TAIL_BYTES))
        return false;
    if (!c->is_cut)
        return give_whole(c);
    if (!give_items(c, tail_at, false))
        return false;
    buf_consume(c->read, tail_at - sizeof(no_nodes));
    memcpy(buf_data(c->read), no_nodes, sizeof(no_nodes));
    return give_decoded(c);
}

static bool read_value(struct cutter *c)
{
    if (!form_skip(c->in, c->form->head))
        return false;
    if (c->form->item == NULL)
        return note_large(c, c->piece.key.type == RDB_STRING && unpacked_bytes(c) > WHOLE_BYTES) &&
               (c->is_cut ? give_decoded(c) : give_whole(c));
    if (!read_items(c))
        return false;
    if (is_stream(c))
        return end_stream(c);
    return c->is_cut ? give_items(c, c->read->size, true) : give_whole(c);
}

bool pieces_read(struct input *in, const struct rdb_key *key, struct buf *memory,
                 const struct rdb_visitor *visitor)
{
    struct cutter c = {.in = in,
                       .visitor = visitor,
                       .form = form_of(key->type),
                       .piece.key = *key,
                       .read = memory,
                       .saved = in->saved};
    buf_reset(memory);
    buf_append_u8(memory, key->type);
    in->copy = memory;
    const bool right = read_value(&c);
    in->copy = NULL;
    buf_clear(&c.payload);
    return right;
}

static void open_dump(struct input *in, struct bytes payload)
{
    input_attach(in, -1, "a DUMP");
    buf_append(&in->ahead, bytes_data(payload) + 1, payload.size - 1 - RDB_FOOTER_SIZE);
}

static bool has_right_sum(struct bytes payload)
{
    const size_t size = payload.size - 8;
    return get_le64(bytes_data(payload) + size) == crc64(bytes_of(payload.data, size));
}

/* Pieces get footers of their own. Whatever is in doubt is for the target to judge. */
static bool is_sound_dump(const struct rdb_key *key)
{
    const uint8_t *footer = bytes_data(key->payload) + key->payload.size - RDB_FOOTER_SIZE;
    struct input in;
    if (form_of(key->type) == NULL ||
        (key->type == RDB_HASH_VALKEY && get_le16(footer) < RDB_VERSION_VALKEY) ||
        !has_right_sum(key->payload))
        return false;
    open_dump(&in, key->payload);
    const bool is_sound = form_skip_value(&in, form_of(key->type)) && in.ahead.size == 0;
    input_close(&in);
    return is_sound;
}

static bool give_dump(const struct rdb_key *key, const struct rdb_visitor *visitor)
{
    struct input in;
    struct buf memory = {0};
    if (key->type == FORM_MODULE)
        return visitor->left_out(visitor->context, key, FORM_MODULE_NAME);
    if (key->payload.size <= WHOLE_DUMP_BYTES || !is_sound_dump(key))
        return visitor->key(visitor->context, key);
    open_dump(&in, key->payload);
    const bool right = pieces_read(&in, key, &memory, visitor);
    input_close(&in);
    buf_clear(&memory);
    return right;
}

static bool lacks_sum(struct bytes payload)
{
    return get_le64(bytes_data(payload) + payload.size - 8) == 0;
}

bool dump_make_plain(struct bytes payload, struct buf *plain)
{
    const struct templates none = {0};
    struct input in;
    if (payload.size <= RDB_FOOTER_SIZE)
        return false;
    uint8_t type = *bytes_data(payload);
    const bool is_marked = type == RDB_OPCODE_SLOT_IMPORT;
    if (!lacks_sum(payload) && !((is_marked || template_is_type(type)) && has_right_sum(payload)))
        return false;
    open_dump(&in, payload);
    bool right = !is_marked || (form_skip(&in, FORM_KEY_META) && input_u8(&in, &type));
    if (right && template_is_type(type)) {
        right = template_read_hash(&none, &in, type, plain) && in.ahead.size == 0;
    } else if (right) {
        buf_set(plain, bytes_of(&type, 1));
        buf_append_bytes(plain, buf_bytes(&in.ahead));
    }
    if (right)
        form_seal(plain);
    input_close(&in);
    return right;
}

bool pieces_of_dump(const struct rdb_key *key, const struct rdb_visitor *visitor)
{
    struct buf plain = {0};
    struct rdb_key bare = *key;
    if (dump_make_plain(key->payload, &plain)) {
        bare.type = *buf_data(&plain);
        bare.payload = buf_bytes(&plain);
    }
    const bool right = give_dump(&bare, visitor);
    buf_clear(&plain);
    return right;
}
