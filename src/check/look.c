/* look.c -- info and log: what a directory holds, for people and for programs. */

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "base/panic.h"
#include "check/check.h"
#include "check/restore_source.h"
#include "check/speller.h"
#include "machine/entry.h"
#include "node/log_describe.h"
#include "raft/types.h"

#define READ_BYTES_MAX ((size_t)16 << 20)

/* --- info ------------------------------------------------------------------------------------- */

static void print_set(const struct node_dir *n, const char *name, const struct raft_set *set)
{
    struct buf text = {0};
    if (set->count == 0)
        return;
    describe_nodes(n, set, &text);
    printf("%-11s%.*s\n", name, (int)text.size, (const char *)buf_data(&text));
    buf_clear(&text);
}

static void print_time(uint64_t ms)
{
    char text[32] = "never";
    const time_t seconds = (time_t)(ms / 1000);
    struct tm utc;
    if (ms > 0 && gmtime_r(&seconds, &utc) != NULL)
        strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &utc);
    printf("clock      %s\n", text);
}

int check_info(struct node_dir *n)
{
    const struct log_recovered *r = &n->recovered;
    if (r->identity.node_id == 0) {
        printf("node       none: %s\n",
               n->applied_index == 0 ? "this directory was never introduced to a cluster"
                                     : "the log of this state is lost (avow-check salvage)");
        return 0;
    }
    printf("node       %" PRIu64 "\n", r->identity.node_id);
    printf("cluster    %016" PRIx64 "\n", log_identity_name(&r->identity));
    printf("started    %" PRIu64 " times\n", r->boot);
    printf("term       %" PRIu64 ", voted for %" PRIu64 "\n", r->hard_state.current_term,
           r->hard_state.voted_for);
    printf("log        entries %" PRIu64 " to %" PRIu64 ", %" PRIu64 " bytes, last of term %" PRIu64
           "\n",
           r->base_index + 1, r->last_index, r->bytes, node_dir_term(n, r->last_index));
    if (n->state == NULL)
        printf("state      none yet\n");
    else
        printf("state      generation %" PRIu64 ", entry %" PRIu64 " of term %" PRIu64 ", %" PRIu64
               " keys, digest %016" PRIx64 "\n",
               n->generation, n->applied_index, n->applied_term, n->keys, n->digest);
    print_time(n->clock_ms);
    if (r->last_index > n->applied_index)
        printf("to apply   %" PRIu64 " entries, once they are known to be committed\n",
               r->last_index - n->applied_index);
    print_set(n, "voters", &n->members.config.incoming);
    print_set(n, "leaving", &n->members.config.outgoing);
    print_set(n, "learners", &n->members.config.learners);
    printf("level      feature level %u%s\n", n->level,
           n->level > FEATURE_LEVEL_MAX ? ", of a newer version than this one" : "");
    if (n->quarantine != NULL)
        printf("warning    quarantined: it lacks or differs from what a majority had\n");
    return 0;
}

/* --- log -------------------------------------------------------------------------------------- */

static void print_json_string(struct bytes text)
{
    putchar('"');
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = bytes_data(text)[i];
        if (c == '"' || c == '\\')
            printf("\\%c", c);
        else if (c < 0x20 || c >= 0x7f)
            printf("\\u%04x", c);
        else
            putchar(c);
    }
    putchar('"');
}

static const char *kind_name(uint8_t kind)
{
    return kind == RAFT_NOOP ? "noop" : kind == RAFT_CONFIG ? "config" : "data";
}

static void print_text(struct bytes text)
{
    fwrite(bytes_data(text), 1, text.size, stdout);
}

static void print_requests(struct speller *speller, struct bytes payload,
                           void (*print)(struct bytes text), const char *between)
{
    struct buf text = {0};
    speller_describe(speller, payload, &text);
    struct bytes rest = buf_bytes(&text);
    for (bool first = true; rest.size > 0; first = false) {
        const uint8_t *end = memchr(rest.data, '\n', rest.size);
        const size_t size = end == NULL ? rest.size : (size_t)(end - bytes_data(rest));
        if (!first)
            fputs(between, stdout);
        print(bytes_of(rest.data, size));
        rest = bytes_from(rest, MIN(size + 1, rest.size));
    }
    buf_clear(&text);
}

static void print_json(struct speller *speller, uint64_t index, const struct log_entry *entry)
{
    struct entry_head head;
    printf("{\"index\":%" PRIu64 ",\"term\":%" PRIu64 ",\"kind\":\"%s\",\"size\":%zu", index,
           entry->term, kind_name(entry->kind), entry->payload.size);
    if (entry->kind == RAFT_DATA && entry_peek(entry->payload, &head)) {
        printf(",\"origin\":%" PRIu64 ",\"boot\":%" PRIu64 ",\"batch\":%" PRIu64
               ",\"clock_ms\":%" PRIu64 ",\"requests\":[",
               head.origin, head.boot, head.batch, head.clock_ms);
        print_requests(speller, entry->payload, print_json_string, ",");
        putchar(']');
    }
    puts("}");
}

static void print_line(struct speller *speller, uint64_t index, const struct log_entry *entry)
{
    if (entry->kind == RAFT_DATA) {
        printf("index=%" PRIu64 " term=%" PRIu64 " ", index, entry->term);
        print_requests(speller, entry->payload, print_text, "; ");
        putchar('\n');
        return;
    }
    struct buf line = {0};
    log_describe_entry(index, entry, &line);
    printf("%.*s\n", (int)line.size, (const char *)buf_data(&line));
    buf_clear(&line);
}

int check_log(struct node_dir *n, const struct log_options *options)
{
    const uint64_t first = n->recovered.base_index + 1, last = n->recovered.last_index;
    if (options->from > 0 && options->from < first) {
        fprintf(stderr,
                "avow-check: entry %" PRIu64 " was compacted away: the log begins at %" PRIu64 "\n",
                options->from, first);
        return 1;
    }
    struct log_block block = {0};
    struct speller speller = {0};
    struct error e;
    uint64_t next = MAX(options->from, first), left = options->count;
    while (next <= last && left > 0) {
        const uint64_t end = last - next < left ? last : next + left - 1;
        const struct log_range range = {next, end, READ_BYTES_MAX};
        if (log_store_read(n->log, &range, &block, &e) != STATUS_OK) {
            log_block_clear(&block);
            speller_clear(&speller);
            return check_failed(&e);
        }
        for (size_t i = 0; i < block.count; i++)
            (options->json ? print_json : print_line)(&speller, next + i, &block.entries[i]);
        next += block.count;
        left -= block.count;
    }
    log_block_clear(&block);
    speller_clear(&speller);
    return 0;
}

static enum status print_archived(struct restore_log *log, const struct log_options *options,
                                  struct speller *speller, struct error *e)
{
    for (uint64_t left = options->count; left > 0; left--) {
        const struct segment_entry *found;
        uint64_t first_behind;
        const uint64_t index = log->next;
        const enum status status = restore_log_next(log, &found, &first_behind, e);
        if (status == STATUS_NOT_FOUND && first_behind != 0)
            return fail(e, status, "entries %" PRIu64 " to %" PRIu64 " are missing; --from %" PRIu64
                        " shows the rest", index, first_behind - 1, first_behind);
        if (status != STATUS_OK)
            return status == STATUS_NOT_FOUND ? STATUS_OK : status;
        (options->json ? print_json : print_line)(speller, index, &found->entry);
    }
    return STATUS_OK;
}

int check_log_of_backup(const char *backup, const struct log_options *options)
{
    const struct restore_options wanted = {.backup = backup, .archive = options->archive};
    struct restore_source source;
    struct speller speller = {0};
    struct error e;
    enum status status = restore_source_open(&source, &wanted, &e);
    restore_log_seek(&source.log, options->from > 0 ? options->from : source.manifest.index + 1);
    if (status == STATUS_OK)
        status = print_archived(&source.log, options, &speller, &e);
    speller_clear(&speller);
    restore_source_close(&source);
    return status == STATUS_OK ? 0 : check_failed(&e);
}
