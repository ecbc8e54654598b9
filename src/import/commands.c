/* commands.c -- see commands.h. */

#include "import/commands.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "resp/resp_write.h"

#define ARGUMENTS_MAX INT32_MAX /* as Redis and a node take them */
#define ARGUMENT_SIZE_MAX ((int64_t)1 << 30)
#define NO_COMMAND "a command is expected, and this is none"

/* A request goes to a node as it came, so nothing passes here that a node reads in another way. */
static bool read_line(struct input *in, struct bytes *line)
{
    const uint64_t begun = in->position;
    if (!input_line(in, line))
        return false;
    const bool is_ended = in->position - begun == line->size + strlen("\r\n");
    /* If the input has ended instead, the skip says so. */
    return is_ended || (input_skip(in, 1) && input_fail(in, NO_COMMAND));
}

/* "*3" or "$10". */
static bool read_number(struct input *in, char kind, int64_t max, int64_t *number)
{
    struct bytes line;
    if (!read_line(in, &line))
        return false;
    return (line.size > 1 && *(const char *)line.data == kind &&
            bytes_to_int64(bytes_from(line, 1), number) && *number >= 0 && *number <= max) ||
           input_fail(in, NO_COMMAND);
}

/* After a loss of power a file may end in zeros, from the middle of a word on. */
static bool read_word_end(struct input *in)
{
    struct bytes line;
    return read_line(in, &line) && (line.size == 0 || input_fail(in, NO_COMMAND));
}

static void take_name(struct bytes word, char name[static COMMAND_NAME_SIZE])
{
    const size_t size = MIN(word.size, COMMAND_NAME_SIZE - 1);
    for (size_t i = 0; i < size; i++)
        name[i] = (char)tolower(bytes_data(word)[i]);
    name[size] = '\0';
}

bool command_next(struct input *in, struct buf *raw, char name[static COMMAND_NAME_SIZE])
{
    int64_t count = 0, size = 0;
    struct bytes word, line;
    while (input_peek(in) == '#') /* "#TS:1700000000" of aof-timestamp-enabled */
        if (!input_line(in, &line))
            return false;
    buf_reset(raw);
    name[0] = '\0';
    in->copy = raw;
    bool right = read_number(in, '*', ARGUMENTS_MAX, &count);
    for (int64_t i = 0; right && i < count; i++) {
        right = read_number(in, '$', ARGUMENT_SIZE_MAX, &size);
        if (right && i == 0) {
            right = input_read(in, (size_t)size, &word);
            if (right)
                take_name(word, name);
        } else if (right) {
            right = input_skip(in, (uint64_t)size);
        }
        right = right && read_word_end(in);
    }
    in->copy = NULL;
    return right;
}

/* What is no number is refused by the target. */
uint32_t command_selected(struct bytes raw)
{
    struct bytes last = BYTES_NONE;
    int64_t db;
    for (size_t left = command_take_count(&raw); left > 0; left--)
        last = command_take_word(&raw);
    return bytes_to_int64(last, &db) ? (uint32_t)db : 0;
}

bool command_leaves_multi_open(const char *name, bool was_open)
{
    return strcmp(name, "multi") == 0 || (was_open && strcmp(name, "exec") != 0);
}

bool command_is_noise(const char *name)
{
    return name[0] == '\0' || strcmp(name, "ping") == 0 || strcmp(name, "replconf") == 0;
}

size_t command_take_count(struct bytes *raw)
{
    const char *const line = raw->data, *const end = memchr(line, '\n', raw->size);
    *raw = bytes_from(*raw, (size_t)(end + 1 - line));
    return strtoull(line + 1, NULL, 10);
}

struct bytes command_take_word(struct bytes *raw)
{
    const size_t size = command_take_count(raw);
    const struct bytes word = bytes_of(raw->data, size);
    *raw = bytes_from(*raw, size + strlen("\r\n"));
    return word;
}

void command_append(struct buf *to, const struct bytes *words, size_t count)
{
    buf_printf(to, "*%zu\r\n", count);
    for (size_t i = 0; i < count; i++)
        resp_bulk(to, words[i]);
}
