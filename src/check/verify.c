/* verify.c -- reads every byte of a directory and believes none.
 *
 * The log was read with its checksums when it was opened. Of the state, every block of every file
 * is read (RocksDB has a checksum for each), and every row is looked at as those of a snapshot are
 * (machine/verify.h). Log and state have to fit together (ARCHITECTURE §3.8 step 3). */

#include <inttypes.h>
#include <stdio.h>

#include "check/check.h"
#include "kv/kv.h"
#include "machine/entry.h"
#include "machine/verify.h"

struct census {
    uint64_t rows, bytes, items, other;
};

static void count_row(struct census *census, struct bytes key, struct bytes value)
{
    census->rows++;
    census->bytes += key.size + value.size;
    const uint8_t kind = bytes_data(key)[0];
    census->items += kind == 'I';
    census->other += kind != 'I' && kind != 'K' && kind != 'X';
}

static enum status count_rows(struct node_dir *n, struct census *census, struct error *e)
{
    struct kv_iterator *rows = kv_iterate(n->state, KV_RANGE_ALL);
    for (bool on = kv_iterator_first(rows); on; on = kv_iterator_next(rows))
        if (kv_iterator_key(rows).size > 0)
            count_row(census, kv_iterator_key(rows), kv_iterator_value(rows));
    const enum status status = kv_iterator_status(rows, e);
    kv_iterator_free(rows);
    return status;
}

/* How many mistakes. */
static int verify_state(struct node_dir *n)
{
    struct census census = {.rows = 0};
    struct error e;
    enum status status = count_rows(n, &census, &e);
    if (status == STATUS_OK && census.rows > 0) /* none before the first flush */
        status = machine_verify(n->state, n->recovered.identity.hash_key, NULL, &e);
    if (status != STATUS_OK) {
        printf("WRONG: state: %s\n", e.text);
        return 1;
    }
    printf("state: %" PRIu64 " rows, %" PRIu64 " bytes read: %" PRIu64 " keys, %" PRIu64
           " items of large objects, %" PRIu64 " others\n",
           census.rows, census.bytes, n->keys, census.items, census.other);
    return 0;
}

/* The state has to end within the log or right before it, and in the same history. */
static int verify_fit(const struct node_dir *n)
{
    const struct log_recovered *r = &n->recovered;
    if (n->applied_index < r->base_index) {
        printf("WRONG: the state ends at entry %" PRIu64 ", the log begins at %" PRIu64
               ": what lies between is lost; the node will ask for a snapshot\n",
               n->applied_index, r->base_index + 1);
        return 1;
    }
    const uint64_t term = node_dir_term(n, n->applied_index);
    if (n->applied_index > 0 && n->applied_index <= r->last_index && term != n->applied_term)
        printf("note: entry %" PRIu64 " has term %" PRIu64 " in the log and %" PRIu64
               " in the state: the log is reset at the next start\n",
               n->applied_index, term, n->applied_term);
    return 0;
}

int check_verify(struct node_dir *n)
{
    const struct log_recovered *r = &n->recovered;
    if (n->level > FEATURE_LEVEL_MAX) /* its rows would look like damage */
        return check_too_new(n);
    printf("log: %" PRIu64 " entries, %" PRIu64 " bytes, every checksum right\n",
           r->last_index - r->base_index, r->bytes);
    int mistakes = verify_fit(n);
    if (n->state == NULL)
        printf("state: none yet\n");
    else
        mistakes += verify_state(n);
    printf(mistakes == 0 ? "sound\n" : "%d mistakes\n", mistakes);
    return mistakes == 0 ? 0 : 1;
}
