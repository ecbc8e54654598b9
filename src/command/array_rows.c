/* array_rows.c -- where the elements of an array lie (array.h). */

#include "base/encode.h"
#include "base/panic.h"
#include "command/array.h"
#include "command/forms.h"

enum { NEXT = 0, LENGTH = 8, FIELDS_SIZE = 16 };

static void set_fields(struct object *array, uint64_t next, uint64_t length)
{
    put_le64(array->fields + NEXT, next);
    put_le64(array->fields + LENGTH, length);
    array->fields_size = FIELDS_SIZE;
    array->dirty = true;
}

void array_create(struct object *array)
{
    object_create(array, TYPE_ARRAY, ENCODING_SLICED_ARRAY);
    set_fields(array, 0, 0);
}

void array_clear(struct object *array)
{
    const uint64_t deadline = array->deadline;
    object_replace(array, TYPE_ARRAY, ENCODING_SLICED_ARRAY);
    object_set_deadline(array, deadline);
    set_fields(array, 0, 0);
}

bool array_open_write(struct exec *x, struct object *array)
{
    if (!open_key(x, 1, TYPE_ARRAY, array))
        return false;
    if (array->type == TYPE_NONE)
        array_create(array);
    return true;
}

uint64_t array_length(const struct object *array)
{
    return array->type == TYPE_NONE ? 0 : get_le64(array->fields + LENGTH);
}

uint64_t array_next(const struct object *array)
{
    return array->type == TYPE_NONE ? 0 : get_le64(array->fields + NEXT);
}

void array_set_next(struct object *array, uint64_t next)
{
    set_fields(array, next, array_length(array));
}

/* --- elements --------------------------------------------------------------------------------- */

bool array_get(struct object *array, uint64_t index, struct bytes *value)
{
    uint8_t key[sizeof(index)];
    if (index >= array_length(array))
        return false;
    put_be64(key, index);
    return object_get(array, SPACE_ELEMENT, bytes_of(key, sizeof(key)), value);
}

bool array_put(struct object *array, uint64_t index, struct bytes value)
{
    uint8_t key[sizeof(index)];
    put_be64(key, index);
    const struct bytes subkey = bytes_of(key, sizeof(key));
    CHECK(index <= ARRAY_INDEX_MAX);
    if (index < array_length(array))
        return object_put(array, SPACE_ELEMENT, subkey, value);
    object_put_new(array, SPACE_ELEMENT, subkey, value);
    set_fields(array, array_next(array), index + 1);
    return true;
}

bool array_erase(struct object *array, uint64_t index)
{
    uint8_t key[sizeof(index)];
    put_be64(key, index);
    return index < array_length(array) &&
           object_del(array, SPACE_ELEMENT, bytes_of(key, sizeof(key)));
}

void array_erase_known(struct object *array, uint64_t index, struct bytes value)
{
    uint8_t key[sizeof(index)];
    put_be64(key, index);
    object_del_known(array, SPACE_ELEMENT, bytes_of(key, sizeof(key)), value);
}

void array_mend(struct object *array)
{
    const uint64_t old = array_length(array);
    struct array_walk w;
    struct bytes value;
    uint64_t last, length = 0;
    if (old == 0 || array_get(array, old - 1, &value))
        return;
    if (object_count(array) > 0) {
        array_walk_begin(&w, array, (struct array_range){0, old - 1}, BACKWARD);
        const bool is_there = array_walk_next(&w, &last, &value);
        CHECK(is_there);
        array_walk_end(&w);
        length = last + 1;
    }
    set_fields(array, array_next(array), length);
}

/* --- walks ------------------------------------------------------------------------------------ */

void array_walk_begin(struct array_walk *w, struct object *array, struct array_range range,
                      enum direction direction)
{
    const uint64_t length = array_length(array);
    *w = (struct array_walk){.range = {range.first, MIN(range.last, length - 1)}};
    w->is_open = range.first < length;
    w->is_done = !w->is_open;
    if (w->is_done)
        return;
    uint8_t key[sizeof(uint64_t)];
    put_be64(key, direction == FORWARD ? w->range.first : w->range.last);
    object_seek(array, &w->cursor, SPACE_ELEMENT, bytes_of(key, sizeof(key)), direction);
}

bool array_walk_next(struct array_walk *w, uint64_t *index, struct bytes *value)
{
    struct bytes key;
    if (w->is_done || !object_next(&w->cursor, &key, value))
        return false;
    *index = get_be64(key.data);
    w->is_done = *index == (w->cursor.direction == FORWARD ? w->range.last : w->range.first);
    return *index >= w->range.first && *index <= w->range.last;
}

void array_walk_end(struct array_walk *w)
{
    if (w->is_open)
        object_cursor_close(&w->cursor);
}

/* --- arrays of a foreign state ---------------------------------------------------------------- */

bool array_seen_begin(uint64_t *length, const struct object_form *of)
{
    *length = 0;
    return of->fields.size == FIELDS_SIZE;
}

bool array_seen_element(uint64_t *length, struct bytes key)
{
    const uint64_t index = get_be64(key.data);
    const bool is_behind = index >= *length && index <= ARRAY_INDEX_MAX;
    *length = index + 1;
    return is_behind;
}

bool array_seen_end(uint64_t length, const struct object_form *of)
{
    return get_le64(bytes_data(of->fields) + LENGTH) == length;
}
