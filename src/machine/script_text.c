/* script_text.c -- a script reaches commands only by the names redis and server, by _G, or by code
 * that it loads. Each word of the text is looked at, also in comments and strings: that can only
 * make the answer more cautious. */

#include "machine/script_text.h"

#include "command/table.h"

static bool is_of_word(uint8_t c)
{
    return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || (c >= '0' && c <= '9') || c == '_';
}

static struct bytes take_word(struct bytes *rest)
{
    struct bytes word = bytes_of(rest->data, 0);
    while (word.size < rest->size && is_of_word(bytes_data(*rest)[word.size]))
        word.size++;
    *rest = bytes_from(*rest, word.size);
    return word;
}

bool script_text_is_name(struct bytes text)
{
    return take_word(&text).size > 0 && text.size == 0;
}

static bool take(struct bytes *rest, char c)
{
    const bool is_there = rest->size > 0 && *bytes_data(*rest) == (uint8_t)c;
    *rest = bytes_from(*rest, is_there);
    return is_there;
}

static void skip_spaces(struct bytes *rest, bool lines_too)
{
    while (take(rest, ' ') || take(rest, '\t') ||
           (lines_too && (take(rest, '\n') || take(rest, '\r'))))
        continue;
}

/* ("get", or ('time') */
static bool passes_a_read(struct bytes rest)
{
    skip_spaces(&rest, false);
    if (!take(&rest, '('))
        return false;
    skip_spaces(&rest, true);
    const char quote = bytes_has_prefix(rest, BYTES("'")) ? '\'' : '"';
    if (!take(&rest, quote))
        return false;
    const struct command *c = command_by_name(take_word(&rest));
    if (c == NULL || !take(&rest, quote))
        return false;
    skip_spaces(&rest, true);
    return (take(&rest, ',') || take(&rest, ')')) && c->subcommands == NULL &&
           ((c->flags & (CMD_READ | CMD_WRITE)) == CMD_READ || strcmp(c->name, "time") == 0);
}

static bool is_redis(struct bytes word)
{
    return bytes_equal(word, BYTES("redis")) || bytes_equal(word, BYTES("server"));
}

static bool is_call(struct bytes field)
{
    return bytes_equal(field, BYTES("call")) || bytes_equal(field, BYTES("pcall"));
}

/* After "local": NAME = redis.call, on one line, and then another statement. Else it takes nothing
 * and returns no name. */
static struct bytes take_alias(struct bytes *text)
{
    struct bytes rest = *text;
    skip_spaces(&rest, false);
    const struct bytes name = take_word(&rest);
    skip_spaces(&rest, false);
    if (name.size == 0 || !take(&rest, '='))
        return BYTES_NONE;
    skip_spaces(&rest, false);
    if (!is_redis(take_word(&rest)) || !take(&rest, '.') || !is_call(take_word(&rest)))
        return BYTES_NONE;
    skip_spaces(&rest, true);
    if (!take(&rest, ';') && (rest.size == 0 || !is_of_word(*bytes_data(rest))))
        return BYTES_NONE;
    *text = rest;
    return name;
}

static bool is_harmless(struct bytes word, struct bytes rest)
{
    if (!is_redis(word))
        return !bytes_equal(word, BYTES("_G")) && !bytes_equal(word, BYTES("load")) &&
               !bytes_equal(word, BYTES("loadstring"));
    const struct bytes field = take(&rest, '.') ? take_word(&rest) : BYTES_NONE;
    return is_call(field) ? passes_a_read(rest) : field.size > 0;
}

bool script_text_only_reads(struct bytes source)
{
    struct bytes alias = BYTES_NONE;
    while (source.size > 0) {
        const struct bytes word = take_word(&source);
        if (word.size == 0)
            source = bytes_from(source, 1);
        else if (!is_harmless(word, source) || (bytes_equal(word, alias) && !passes_a_read(source)))
            return false;
        else if (alias.size == 0 && bytes_equal(word, BYTES("local")))
            alias = take_alias(&source);
    }
    return true;
}
