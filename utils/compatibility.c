/* compatibility.c -- writes docs/COMPATIBILITY.md from the command table.
 *
 *   compatibility docs/compatibility.tsv
 *
 * The table knows which commands there are and which run; the file says how one differs and why one
 * is refused: name, tab, sentence. It also names commands that the table does not have (of newer
 * Redis): a "-" stands between name and sentence. A line about a command that is unknown to the
 * table and not marked so is a mistake: exit 1. */

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/panic.h"
#include "command/docs.h"
#include "server/local.h"

#define NOTES_MAX 512
#define LINE_MAX_SIZE 512

struct note {
    char *name, *text;
    bool is_absent; /* not in the table */
};

static struct commands_info *all;
static struct note notes[NOTES_MAX];
static size_t note_count;

static void notes_read(const char *path)
{
    char line[LINE_MAX_SIZE];
    FILE *file = fopen(path, "r");
    if (file == NULL) {
        fprintf(stderr, "compatibility: cannot read %s\n", path);
        exit(1);
    }
    while (fgets(line, sizeof(line), file) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        if (line[0] == '#' || line[0] == '\0')
            continue;
        char *text = strchr(line, '\t');
        if (text == NULL || note_count == NOTES_MAX) {
            fprintf(stderr, "compatibility: %s: \"%s\" has no tab, or there are too many lines\n",
                    path, line);
            exit(1);
        }
        *text++ = '\0';
        struct note *note = &notes[note_count++];
        note->is_absent = strncmp(text, "-\t", 2) == 0;
        note->name = strdup(line);
        note->text = strdup(note->is_absent ? text + 2 : text);
        CHECK(note->name != NULL);
        CHECK(note->text != NULL);
    }
    fclose(file);
}

/* Of the command, or else of all subcommands of its container ("cluster|*"). */
static const char *note_of(const char *name)
{
    char whole[COMMAND_NAME_MAX + 1];
    snprintf(whole, sizeof(whole), "%.*s|*", (int)strcspn(name, "|"), name);
    const char *found = NULL;
    for (size_t i = 0; i < note_count; i++) {
        if (strcmp(notes[i].name, name) == 0)
            return notes[i].text;
        if (strcmp(notes[i].name, whole) == 0)
            found = notes[i].text;
    }
    return found;
}

/* Here a command is a function, what the machine does (scripts), what a session does (MULTI), or
 * what the node answers by itself. */
static bool runs(const struct command *c)
{
    const struct command_info *info = commands_info_of(all, c);
    if (c->flags & CMD_NOT_YET)
        return false;
    return c->run != NULL || (c->flags & CMD_MACHINE) || info->op != OP_NONE ||
           info->local != NULL || info->is_debug;
}

static bool is_later(const char *version)
{
    int major = 0, minor = 0;
    return sscanf(version, "%d.%d", &major, &minor) == 2 &&
           (major > 7 || (major == 7 && minor > 0));
}

/* The version, where it is later than 7.0. */
static const char *since_of(const struct command *c)
{
    return c->since != NULL && is_later(c->since) ? c->since : "";
}

/* Options and fields that later versions brought: "version words; version words". */
static void add_later_parts(struct buf *to, const struct command *c, bool follows)
{
    const struct docs *docs = docs_of(c);
    const char *part = docs == NULL ? NULL : docs->history;
    while (part != NULL && *part != '\0') {
        const int size = (int)strcspn(part, ";"), version = (int)strcspn(part, " ");
        if (is_later(part)) {
            buf_printf(to, "%swith %.*s (%.*s)", follows ? "; " : "", size - version - 1,
                       part + version + 1, version, part);
            follows = true;
        }
        part += size;
        part += strspn(part, "; ");
    }
}

/* Commands of one group with the same version, verdict and note share a row. */
#define ROWS_MAX 256
struct table_row {
    struct buf names, cells;
};

static void add_row(struct table_row rows[static ROWS_MAX], const struct command *c)
{
    char name[COMMAND_NAME_MAX], text[COMMAND_NAME_MAX + 1];
    const struct bytes full = command_full_name(c, name);
    snprintf(text, sizeof(text), "%.*s", (int)full.size, (const char *)full.data);
    const char *note = note_of(text);
    if (note == NULL && !runs(c))
        note = "not supported yet";
    const char *verdict = !runs(c) ? "no" : note == NULL ? "yes" : "differs";
    struct buf cells = {0};
    buf_printf(&cells, "%s | %s | %s", since_of(c), verdict, note == NULL ? "" : note);
    add_later_parts(&cells, c, note != NULL);
    struct table_row *row = rows;
    while (row->names.size > 0 && !bytes_equal(buf_bytes(&row->cells), buf_bytes(&cells)))
        row++;
    CHECK(row + 1 < rows + ROWS_MAX);
    buf_clear(&row->cells);
    row->cells = cells;
    buf_append_string(&row->names, row->names.size > 0 ? ", " : "");
    for (const char *letter = text; *letter != '\0'; letter++)
        buf_append_u8(&row->names, *letter == '|' ? ' ' : (uint8_t)toupper(*letter));
}

static void add_command(struct table_row rows[static ROWS_MAX], const struct command *c)
{
    if (c->subcommands == NULL)
        add_row(rows, c);
    else
        for (const struct command *s = c->subcommands; s->name != NULL; s++)
            add_row(rows, s);
}

static void check_names(void)
{
    for (size_t i = 0; i < note_count; i++) {
        const char *name = notes[i].name;
        const size_t size = strlen(name);
        const bool is_all = size > 2 && strcmp(name + size - 2, "|*") == 0;
        const struct bytes asked = {name, is_all ? size - 2 : size};
        if ((command_by_name(asked) == NULL) != notes[i].is_absent) {
            fprintf(stderr, "compatibility: \"%s\" is %s the table\n", name,
                    notes[i].is_absent ? "in" : "not in");
            exit(1);
        }
    }
}

static const char *const groups[] = {
    "string", "bitmap", "hyperloglog", "hash", "list", "set", "sorted-set", "stream", "array",
    "geo", "generic", "transactions", "scripting", "pubsub", "connection", "server", "cluster",
};

static void write_group(const char *group)
{
    printf("\n## %s\n\n| command | since | | |\n|---|---|---|---|\n", group);
    struct table_row rows[ROWS_MAX] = {0};
    const struct command *c;
    for (size_t i = 0; (c = command_at(i)) != NULL; i++)
        if (strcmp(c->group, group) == 0)
            add_command(rows, c);
    for (struct table_row *row = rows; row->names.size > 0; row++) {
        printf("| %.*s | %.*s |\n", (int)row->names.size, (const char *)buf_data(&row->names),
               (int)row->cells.size, (const char *)buf_data(&row->cells));
        buf_clear(&row->names);
        buf_clear(&row->cells);
    }
}

static void check_groups(void)
{
    const struct command *c;
    for (size_t i = 0; (c = command_at(i)) != NULL; i++) {
        bool is_known = false;
        for (size_t g = 0; g < ARRAY_COUNT(groups); g++)
            is_known = is_known || strcmp(c->group, groups[g]) == 0;
        if (!is_known) {
            fprintf(stderr, "compatibility: %s is of the unknown group \"%s\"\n", c->name, c->group);
            exit(1);
        }
    }
}

/* What concerns more than one command. */
static const char differences[] =
    "| area | difference |\n|---|---|\n"
    "| version | `redis_version` of `INFO` and `HELLO` is 8.8.0; below feature level 7, 7.0.15. "
    "`redis.REDIS_VERSION` of scripts is always 7.0.15. |\n"
    "| `newer-replies no` (default) | Where Redis 7.0 and later versions answer differently, the "
    "answer is that of 7.0. |\n"
    "| `newer-replies yes` | `XINFO` has the later fields. A consumer that gets nothing is created "
    "and seen. A waiting `XREADGROUP` gets NOGROUP or WRONGTYPE, not UNBLOCKED. `BITCOUNT` takes a "
    "start alone. |\n"
    "| persistence | Every acknowledged write is on disk on a majority. `SAVE` and `BGSAVE` write a "
    "`dump.rdb` for backups in Redis's form. |\n"
    "| eviction | `maxmemory` bounds the bytes of keys and values, not the memory of a process. The "
    "leader evicts a moment after the write that exceeded it. |\n"
    "| users | Replicated, and durable when `ACL SETUSER` returns `OK`. `aclfile` gives those that a "
    "new cluster begins with. |\n"
    "| settings | Limits that affect results, such as `maxmemory` and `requirepass`, apply to all "
    "nodes. `CONFIG SET` works on any node. |\n"
    "| replication | The nodes replicate by themselves. `REPLICAOF` makes the whole cluster "
    "follow another server. |\n"
    "| `WAIT n` | Counts the other members that have the connection's last write on disk. |\n"
    "| `CLIENT PAUSE`, `ACL LOG`, `MONITOR` | Affect or show only the node that is asked. |\n"
    "| `INCRBYFLOAT` | Adds decimals exactly. The last digits may differ from Redis. |\n"
    "| `WATCH` on a stream | Changes of consumer groups count, `XACK` included. So may an `XTRIM` "
    "with `ACKED` that deletes nothing. |\n"
    "| modules | Each of their commands returns an error that names it. |\n";

int main(int argc, char **argv)
{
    if (argc != 2) {
        fprintf(stderr, "usage: compatibility docs/compatibility.tsv\n");
        return 1;
    }
    notes_read(argv[1]);
    all = commands_info_new(local_rows, local_row_count);
    check_names();
    check_groups();
    printf("# Compatibility\n\n"
           "Every command and subcommand of Redis 7.0 to 8.8 and of Valkey 9.1, and what it does here: "
           "*yes* (the same\narguments, replies, error texts), *differs* (how), or *no* (why). *Since* "
           "is told where it is later than 7.0, as are\noptions and fields: `with WITHSCORE (7.2.0)`. "
           "What Valkey alone has counts by its versions. Written by\n`make compatibility` from the "
           "command table and `docs/compatibility.tsv`; `make check` compares.\n\n%s", differences);
    for (size_t g = 0; g < ARRAY_COUNT(groups); g++)
        write_group(groups[g]);
    printf("\n## Of newer Redis, not here\n\n| command | |\n|---|---|\n");
    for (size_t i = 0; i < note_count; i++)
        if (notes[i].is_absent)
            printf("| %s | %s |\n", notes[i].name, notes[i].text);
    commands_info_free(all);
    return 0;
}
