/* import_source.c -- requests of a client that replays another server's writes (CLIENT
 * IMPORT-SOURCE). They come late: a deadline that has passed here may be moved by a command that is
 * still on its way. So for these requests no key is due, and after such a write expiry pauses.
 *
 * The pause ends by itself, so a client that dies leaves nothing to undo, and several may import at
 * once. System row "import": the log's time of such a write:8. */

#include "machine/machine_internal.h"

#include "base/encode.h"
#include "base/panic.h"

#define ROW BYTES("import")
#define RENEW_MS 1000 /* the row is written no more often */

void import_source_load(struct machine *m)
{
    struct bytes row;
    m->imported_ms = 0;
    if (!keyspace_system_get(m->keyspace, ROW, &row))
        return;
    if (row.size != IMPORT_ROW_SIZE)
        panic("the row of the last import is malformed");
    m->imported_ms = get_le64(row.data);
}

/* Also false if the log's clock was set back behind that write. */
static bool has_imported_within(const struct machine *m, uint64_t now_ms, uint64_t span_ms)
{
    return m->imported_ms != 0 && m->imported_ms <= now_ms && now_ms - m->imported_ms < span_ms;
}

bool import_source_sent(const struct machine *m, const struct request *r)
{
    return (r->flags & REQUEST_IMPORTED) != 0 && m->level >= FEATURE_LEVEL_IMPORT_SOURCE;
}

void import_source_begin(struct machine *m, const struct request *r)
{
    if (!import_source_sent(m, r))
        return;
    keyspace_set_due(m->keyspace, DUE_STAYS);
    const uint64_t now_ms = keyspace_now(m->keyspace);
    if (keyspace_is_read_only(m->keyspace) || has_imported_within(m, now_ms, RENEW_MS))
        return;
    uint8_t row[IMPORT_ROW_SIZE];
    m->imported_ms = now_ms;
    put_le64(row, now_ms);
    keyspace_system_put(m->keyspace, ROW, bytes_of(row, sizeof(row)));
}

void import_source_end(struct machine *m, const struct request *r)
{
    if (import_source_sent(m, r))
        keyspace_set_due(m->keyspace, follow_due_rule(m));
}

bool import_source_pauses_expiry(const struct machine *m, uint64_t now_ms)
{
    return has_imported_within(m, now_ms, IMPORT_PAUSE_MS);
}

uint64_t machine_expiry_resumes_ms(const struct machine *m)
{
    const uint64_t clock_ms = keyspace_applied(m->keyspace).clock_ms;
    return import_source_pauses_expiry(m, clock_ms) ? m->imported_ms + IMPORT_PAUSE_MS : 0;
}
