#include "machine/script_hints.h"

#include "base/xxh3.h"

#define HASH_START 0xcbf29ce484222325u /* FNV-1a */
#define HASH_FACTOR 0x100000001b3u
#define HEAVY_RUNS 8 /* a script that polls finds work only now and then */

uint64_t script_hint_of_name(struct bytes name)
{
    return xxh3(name) | 1;
}

static uint64_t add(uint64_t hash, uint8_t c)
{
    return (hash ^ c) * HASH_FACTOR;
}

uint32_t script_hint_of_call(struct bytes name)
{
    uint64_t hash = HASH_START;
    for (size_t i = 0; i < name.size; i++)
        hash = add(hash, bytes_data(name)[i] | 0x20);
    return (uint32_t)(hash ^ hash >> 32) | 1;
}

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

/* The end of the quoted word that begins at `at`, or of the source. */
static size_t quoted_end(struct bytes source, size_t at)
{
    const uint8_t *text = bytes_data(source);
    const uint8_t quote = text[at++];
    while (at < source.size && text[at] != quote)
        at += text[at] == '\\' ? 2 : 1;
    return MIN(at + 1, source.size);
}

uint64_t script_hint_of_shape(struct bytes source)
{
    const uint8_t *text = bytes_data(source);
    uint64_t hash = HASH_START;
    uint8_t before = 0, last = 0;
    for (size_t at = 0; at < source.size; at++) {
        uint8_t c = text[at];
        if (c == ' ' || (is_digit(c) && last == '0'))
            continue;
        if (c == '"' || c == '\'') {
            const size_t end = quoted_end(source, at);
            const bool names_command = before == 'l' && last == '('; /* redis.call( or pcall( */
            for (size_t i = at; names_command && i < end; i++)
                hash = add(hash, text[i] | 0x20);
            at = end - 1;
        }
        c = is_digit(c) ? '0' : c;
        hash = add(hash, c);
        before = last;
        last = c;
    }
    return hash | 1;
}

bool script_hints_has_written(const struct script_hints *h, uint64_t hint)
{
    return h->writers[hint / 2 % SCRIPT_HINTS] == hint;
}

void script_hints_note_writer(struct script_hints *h, uint64_t hint)
{
    h->writers[hint / 2 % SCRIPT_HINTS] = hint;
}

bool script_hints_is_light(const struct script_hints *h, uint32_t call, struct bytes source)
{
    uint32_t hint = call;
    if (h->weights[hint / 2 % SCRIPT_HINTS].hint != hint && source.size > 0)
        hint = (uint32_t)script_hint_of_shape(source);
    const struct script_weight *w = &h->weights[hint / 2 % SCRIPT_HINTS];
    return w->hint == hint && w->heavy_runs == 0;
}

/* false: it was new. */
static bool weigh(struct script_hints *h, uint32_t hint, bool was_heavy)
{
    struct script_weight *w = &h->weights[hint / 2 % SCRIPT_HINTS];
    const bool is_known = w->hint == hint;
    const uint32_t left = is_known && w->heavy_runs > 0 ? w->heavy_runs - 1 : 0;
    *w = (struct script_weight){hint, was_heavy ? HEAVY_RUNS : left};
    return is_known;
}

void script_hints_note_run(struct script_hints *h, uint32_t call, struct bytes source,
                           bool was_heavy)
{
    if (!weigh(h, call, was_heavy) && source.size > 0)
        weigh(h, (uint32_t)script_hint_of_shape(source), was_heavy);
}
