/* rdb_templates.c -- see rdb_templates.h. */

#include "import/rdb_templates.h"

#include <stdlib.h>

#include "base/panic.h"
#include "command/rdb_parts.h"
#include "import/rdb_forms.h"

struct strings {
    struct buf sized; /* { size:4 a string as it stands in an RDB } */
    uint64_t count;
};

struct hash_template {
    struct dict_node node;
    uint64_t id;
    struct strings names;
};

/* --- names and values ------------------------------------------------------------------------- */

static void add(struct strings *to, struct buf *one)
{
    buf_append_sized(&to->sized, buf_bytes(one));
    to->count++;
    buf_reset(one);
}

static bool read_strings(struct input *in, uint64_t count, struct strings *to)
{
    struct buf one = {0};
    in->copy = &one;
    while (to->count < count && form_skip(in, "S") &&
           (one.size <= UINT32_MAX || input_fail(in, "a string of more than 4 GiB")))
        add(to, &one);
    in->copy = NULL;
    buf_clear(&one);
    return to->count == count;
}

static bool read_counted(struct input *in, struct strings *to)
{
    uint64_t count;
    return form_read_length(in, &count) && read_strings(in, count, to);
}

struct listpack {
    uint64_t *id; /* NULL, or gets the first element */
    struct strings *strings;
};

static bool take_listpack(void *context, const struct rdb_value *v)
{
    const struct listpack *to = context;
    struct buf one = {0};
    for (size_t i = to->id != NULL; i < v->count; i++) {
        rdb_put_string(&one, v->elements[i]);
        add(to->strings, &one);
    }
    buf_clear(&one);
    return to->id == NULL || bytes_to_uint64(v->elements[0], to->id);
}

/* A small set is a bare listpack; equal elements do not hinder its decoding. */
static bool read_listpack(struct input *in, uint64_t *id, struct strings *to)
{
    return form_decode(in, RDB_SET_LISTPACK, take_listpack, &(struct listpack){id, to});
}

/* --- templates -------------------------------------------------------------------------------- */

static struct bytes id_of(const struct dict_node *node)
{
    return bytes_of(&container_of(node, struct hash_template, node)->id, sizeof(uint64_t));
}

/* NULL: there is no such template. */
static const struct strings *names_of(const struct templates *all, uint64_t id)
{
    struct dict_node *node = dict_find(&all->by_id, bytes_of(&id, sizeof(id)));
    return node == NULL ? NULL : &container_of(node, struct hash_template, node)->names;
}

void templates_init(struct templates *all)
{
    dict_init(&all->by_id, id_of);
}

void templates_clear(struct templates *all)
{
    for (struct dict_node *node = dict_first(&all->by_id), *next; node != NULL; node = next) {
        struct hash_template *t = container_of(node, struct hash_template, node);
        next = dict_next(&all->by_id, node);
        buf_clear(&t->names.sized);
        free(t);
    }
    dict_clear(&all->by_id);
}

bool templates_read(struct templates *all, struct input *in)
{
    uint64_t id;
    if (!form_read_length(in, &id))
        return false;
    if (names_of(all, id) != NULL)
        return input_fail(in, "two templates of hashes have the same id");
    struct hash_template *t = xcalloc(1, sizeof(*t));
    t->id = id;
    dict_add(&all->by_id, &t->node);
    return read_counted(in, &t->names);
}

/* --- hashes ----------------------------------------------------------------------------------- */

bool template_is_type(uint8_t type)
{
    return type >= RDB_HASH_NAMES_LISTPACK && type <= RDB_HASH_TEMPLATE_STRINGS;
}

static bool read_names(struct input *in, struct strings *to)
{
    uint64_t form;
    if (!form_read_length(in, &form))
        return false;
    if (form == RDB_NAMES_IN_LISTPACK)
        return read_listpack(in, NULL, to);
    return form == RDB_NAMES_AS_STRINGS ? read_counted(in, to)
                                        : input_fail(in, "names of fields in an unknown form");
}

static bool put_pairs(struct input *in, const struct strings *names, const struct strings *values,
                      struct buf *plain)
{
    struct reader name, value;
    if (names->count != values->count)
        return input_fail(in, "a hash has more or fewer values than its template has names");
    reader_init(&name, buf_bytes(&names->sized));
    reader_init(&value, buf_bytes(&values->sized));
    buf_reset(plain);
    buf_append_u8(plain, RDB_HASH);
    rdb_put_length(plain, names->count);
    for (uint64_t i = 0; i < names->count; i++) {
        buf_append_bytes(plain, reader_sized(&name));
        buf_append_bytes(plain, reader_sized(&value));
    }
    return true;
}

bool template_read_hash(const struct templates *all, struct input *in, uint8_t type,
                        struct buf *plain)
{
    const bool has_names = type == RDB_HASH_NAMES_LISTPACK || type == RDB_HASH_NAMES_STRINGS;
    const bool is_packed = type == RDB_HASH_NAMES_LISTPACK || type == RDB_HASH_TEMPLATE_LISTPACK;
    struct strings own = {0}, values = {0};
    uint64_t id = 0;
    bool right =
        (!has_names || read_names(in, &own)) &&
        (is_packed ? read_listpack(in, &id, &values) : has_names || form_read_length(in, &id));
    const struct strings *names = has_names ? &own : names_of(all, id);
    if (right && names == NULL)
        input_fail(in, "a hash names a template that is not there");
    right = right && names != NULL && (is_packed || read_strings(in, names->count, &values)) &&
            put_pairs(in, names, &values, plain);
    buf_clear(&own.sized);
    buf_clear(&values.sized);
    return right;
}
