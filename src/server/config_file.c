/* config_file.c -- settings from a file in redis.conf's syntax and from the command line. */

#define _GNU_SOURCE /* GLOB_ALTDIRFUNC */
#include "server/config_file.h"

#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/hostname.h"
#include "base/panic.h"
#include "command/acl_user.h"
#include "command/foreign.h"
#include "command/settings.h"
#include "keyspace/keyspace.h"
#include "server/config_paths.h"
#include "server/config_table.h"
#include "server/config_users.h"

#define FILE_MAX ((size_t)16 << 20) /* bytes of a configuration file, or of one with users */
#define STANDARD_INPUT "/dev/stdin"
#define INCLUDE_DEPTH_MAX 16
#define INCLUDES_MAX 1000
#define MISTAKES_MAX 100 /* told at once */

static enum status read_file(struct config *c, const char *path, struct error *e);

/* --- words of a line -------------------------------------------------------------------------- */

static bool is_blank(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

/* One escape behind a backslash at text[*i] within "...": appends what it stands for. */
static void unescape(struct bytes line, size_t *i, struct buf *word)
{
    const uint8_t *text = bytes_data(line);
    if (*i + 3 < line.size && text[*i + 1] == 'x' && hex_digit(text[*i + 2]) >= 0 &&
        hex_digit(text[*i + 3]) >= 0) {
        buf_append_u8(word, (uint8_t)(hex_digit(text[*i + 2]) * 16 + hex_digit(text[*i + 3])));
        *i += 4;
        return;
    }
    uint8_t c = text[*i + 1];
    switch (c) {
    case 'n': c = '\n'; break;
    case 'r': c = '\r'; break;
    case 't': c = '\t'; break;
    case 'b': c = '\b'; break;
    case 'a': c = '\a'; break;
    default: break;
    }
    buf_append_u8(word, c);
    *i += 2;
}

/* Reads one word from *i on; false: quotes do not match, or there is a zero byte. */
static bool split_word(struct bytes line, size_t *i, struct buf *word)
{
    const uint8_t *text = bytes_data(line);
    uint8_t quote = 0;
    while (*i < line.size) {
        const uint8_t c = text[*i];
        if (c == '\0')
            return false;
        if (quote == 0) {
            if (is_blank(c))
                return true;
            (*i)++;
            if (c == '"' || c == '\'')
                quote = c;
            else
                buf_append_u8(word, c);
        } else if (c == quote) {
            (*i)++;
            return *i == line.size || is_blank(text[*i]); /* a blank must follow */
        } else if (c == '\\' && quote == '"' && *i + 1 < line.size) {
            unescape(line, i, word);
        } else if (c == '\\' && quote == '\'' && *i + 1 < line.size && text[*i + 1] == '\'') {
            buf_append_u8(word, '\'');
            *i += 2;
        } else {
            buf_append_u8(word, c);
            (*i)++;
        }
    }
    return quote == 0;
}

bool config_split(struct bytes line, struct buf *words, size_t *count)
{
    struct buf word = {0};
    bool is_good = true;
    *count = 0;
    for (size_t i = 0; is_good;) {
        while (i < line.size && is_blank(bytes_data(line)[i]))
            i++;
        if (i == line.size)
            break;
        buf_reset(&word);
        is_good = split_word(line, &i, &word);
        buf_append_le32(words, (uint32_t)word.size);
        buf_append_bytes(words, buf_bytes(&word));
        (*count)++;
    }
    buf_clear(&word);
    return is_good;
}

/* --- directives ------------------------------------------------------------------------------- */

static void join(const struct bytes *words, size_t count, struct buf *to)
{
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            buf_append_u8(to, ' ');
        buf_append_bytes(to, words[i]);
    }
}

static char *string_of(struct bytes b)
{
    char *text = xmalloc(b.size + 1);
    if (b.size > 0)
        memcpy(text, b.data, b.size);
    text[b.size] = '\0';
    return text;
}

static enum status add_initial(struct config *c, const struct setting *setting, struct bytes value,
                               struct error *e)
{
    struct settings parsed;
    settings_init(&parsed);
    if (!setting->parse(value, (char *)&parsed + setting->field))
        return fail(e, STATUS_INVALID, "'%s': %s", setting->name, setting_refusal(setting, value));
    if (parsed.databases < DATABASES_DEFAULT) {
        buf_printf(&c->notes, "'databases' below %d has no effect\n", DATABASES_DEFAULT);
        value = bytes_from_string(setting->default_value);
    }
    for (size_t i = 0; i < c->initial_count; i++) {
        if (strcmp(c->initial[i].name, setting->name) != 0)
            continue;
        free(c->initial[i].value); /* the last line counts */
        c->initial[i].value = string_of(value);
        return STATUS_OK;
    }
    c->initial = xrealloc(c->initial, (c->initial_count + 1) * sizeof(*c->initial));
    c->initial[c->initial_count++] =
        (struct config_initial){xstrdup(setting->name), string_of(value)};
    return STATUS_OK;
}

/* --- notes ------------------------------------------------------------------------------------ */

static void note(struct config *c, const char *where, struct bytes name, const char *text)
{
    buf_printf(&c->notes, "%s: '%.*s' %s\n", where, (int)MIN(name.size, 64),
               (const char *)name.data, text);
}

static bool is_default(const struct config *c, const struct config_row *row)
{
    struct buf canonical = {0};
    struct error e;
    const bool equal =
        config_check(row, bytes_from_string(row->text), &canonical, &e) == STATUS_OK &&
        bytes_equal(buf_bytes(&canonical), bytes_from_string(config_text(c, row)));
    buf_clear(&canonical);
    return equal;
}

/* --- directives that are no settings ---------------------------------------------------------- */

static enum status rename_command(struct config *c, const struct bytes *words, size_t count,
                                  const char *where, struct error *e)
{
    const struct command *command = count == 3 ? command_find(words + 1, 1, NULL) : NULL;
    if (count != 3)
        return fail(e, STATUS_INVALID, "rename-command takes a command and its new name, or \"\"");
    if (foreign_is_command(words[1])) {
        note(c, where, words[1], "is not renamed: there is no such command here");
        return STATUS_OK;
    }
    if (command == NULL)
        return fail(e, STATUS_INVALID, "rename-command: there is no command '%.*s'",
                    (int)MIN(words[1].size, 64), (const char *)words[1].data);
    c->renames = xrealloc(c->renames, (c->rename_count + 1) * sizeof(*c->renames));
    c->renames[c->rename_count++] =
        (struct config_rename){string_of(words[1]), string_of(words[2])};
    return STATUS_OK;
}

bool config_meant_command(const struct config *c, struct bytes name, struct bytes *meant)
{
    bool is_taken_away = false;
    for (size_t i = 0; i < c->rename_count; i++) {
        if (name.size > 0 && bytes_equal_nocase_string(name, c->renames[i].to)) {
            *meant = bytes_from_string(c->renames[i].from);
            return true;
        }
        is_taken_away = is_taken_away || bytes_equal_nocase_string(name, c->renames[i].from);
    }
    *meant = name;
    return !is_taken_away;
}

/* For glob(): a folder that cannot be read is not an empty one. */
static int ends_search(const char *folder, int why)
{
    (void)folder;
    return why != ENOENT && why != ENOTDIR;
}

static thread_local bool listing_failed; /* glob() passes no context */

static void *open_folder(const char *path)
{
    return opendir(path);
}

static struct dirent *read_folder(void *folder)
{
    errno = 0;
    struct dirent *entry = readdir(folder);
    listing_failed |= entry == NULL && errno != 0;
    return entry;
}

static void close_folder(void *folder)
{
    closedir(folder);
}

/* glob() by itself takes an error in the middle of a folder for its end. */
static bool find_files(const char *pattern, glob_t *found)
{
    const bool is_name = strpbrk(pattern, "*?[") == NULL; /* then opening it tells what is wrong */
    *found = (glob_t){.gl_opendir = open_folder, .gl_readdir = read_folder,
                      .gl_closedir = close_folder, .gl_stat = stat, .gl_lstat = lstat};
    listing_failed = false;
    const int outcome =
        glob(pattern, GLOB_ALTDIRFUNC | (is_name ? GLOB_NOCHECK : 0), ends_search, found);
    return (outcome == 0 || outcome == GLOB_NOMATCH) && !listing_failed;
}

static enum status include(struct config *c, const struct bytes *words, size_t count,
                           struct error *e)
{
    if (count != 2)
        return fail(e, STATUS_INVALID, "include takes one file or pattern");
    if (++c->include_depth > INCLUDE_DEPTH_MAX)
        return fail(e, STATUS_INVALID, "files include each other, or more than %d deep",
                    INCLUDE_DEPTH_MAX);
    char *pattern = string_of(words[1]);
    glob_t found;
    enum status status = STATUS_OK;
    if (!find_files(pattern, &found))
        status = fail(e, STATUS_IO, "cannot look for %s: a folder cannot be read", pattern);
    for (size_t i = 0; status == STATUS_OK && i < found.gl_pathc; i++) {
        if (++c->include_count > INCLUDES_MAX)
            status = fail(e, STATUS_INVALID, "more than %d files are included", INCLUDES_MAX);
        else
            status = read_file(c, found.gl_pathv[i], e);
    }
    globfree(&found);
    free(pattern);
    c->include_depth--;
    return status;
}

/* What Redis has and would not be the same here: what to do. NULL: nothing is to be said. */
static const char *refusal_of(struct bytes name)
{
    static const struct { const char *name, *text; } refused[] = {
        {"loadmodule", "there are no modules here: leave it out"},
        {"sentinel", "this is a file for redis-sentinel; there is none here, every node takes "
                     "over by itself"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(refused); i++)
        if (bytes_equal_nocase_string(name, refused[i].name))
            return refused[i].text;
    return NULL;
}

/* Of what is checked, kept, and does nothing: only where somebody chose another value. */
static void note_idle(struct config *c, const struct config_row *row, const char *where)
{
    static const struct { const char *name, *text; } better[] = {
        {"appendfsync", "has no effect: every acknowledged write is on disk on a majority"},
        {"appendonly", "has no effect: every acknowledged write is on disk on a majority"},
        {"save", "has no effect: writes are durable at once; SAVE and BGSAVE write dump.rdb"},
        {"replicaof", "has no effect: the nodes of a cluster replicate by themselves; to follow "
                      "another server send REPLICAOF to one of them"},
    };
    const char *text = "has no effect";
    for (size_t i = 0; i < ARRAY_COUNT(better); i++)
        if (strcmp(row->name, better[i].name) == 0)
            text = better[i].text;
    if (row->flags & CONFIG_REMEMBERED && !is_default(c, row))
        note(c, where, bytes_from_string(row->name), text);
}

/* *is_done: it was no setting, and status says what became of it. */
static enum status apply_other(struct config *c, const struct bytes *words, size_t count,
                               const char *where, struct error *e)
{
    if (bytes_equal_nocase_string(words[0], "include"))
        return include(c, words, count, e);
    if (bytes_equal_nocase_string(words[0], "rename-command"))
        return rename_command(c, words, count, where, e);
    if (bytes_equal_nocase_string(words[0], "user"))
        return config_add_user(c, words + 1, count - 1, where, e);
    const char *refusal = refusal_of(words[0]);
    if (refusal != NULL)
        return fail(e, STATUS_INVALID, "'%.*s': %s", (int)words[0].size,
                    (const char *)words[0].data, refusal);
    const char *why_passed = config_why_passed(words[0]);
    if (why_passed == NULL)
        return fail(e, STATUS_INVALID, "unknown directive '%.*s'", (int)MIN(words[0].size, 64),
                    (const char *)words[0].data);
    note(c, where, words[0], why_passed);
    return STATUS_OK;
}

static enum status apply(struct config *c, const struct bytes *words, size_t count,
                         const char *where, struct error *e)
{
    const struct setting *setting = setting_find(words[0]);
    const struct config_row *row = config_find(words[0]);
    if (setting == NULL && row == NULL)
        return apply_other(c, words, count, where, e);
    if (row != NULL) /* an alias takes, and is told, what its name is */
        row = config_row_at(config_row_number(row));
    const bool takes_words = setting == NULL && row->flags & CONFIG_WORDS;
    const bool is_save = takes_words && strcmp(row->name, "save") == 0; /* alone: as save "" */
    if ((count < 2 && !is_save) || (count > 2 && !takes_words))
        return fail(e, STATUS_INVALID, "wrong number of values for '%.*s'",
                    (int)MIN(words[0].size, 64), (const char *)words[0].data);
    if (setting != NULL)
        return add_initial(c, setting, words[1], e);
    struct buf value = {0}, canonical = {0};
    struct error why = {0};
    const bool adds = is_save && count > 1 && words[1].size > 0; /* save "" empties */
    if (adds)
        buf_printf(&value, "%s ", config_text(c, row));
    join(words + 1, count - 1, &value);
    enum status status = config_check(row, buf_bytes(&value), &canonical, &why);
    if (status == STATUS_OK)
        config_assign(c, row, buf_bytes(&canonical));
    else
        error_set(e, status, "'%s': %s", row->name, why.text);
    if (status == STATUS_OK)
        note_idle(c, row, where);
    buf_clear(&value);
    buf_clear(&canonical);
    return status;
}

enum status config_directive(struct config *c, const struct bytes *words, size_t count,
                             const char *where, struct error *e)
{
    CHECK(count > 0);
    struct error why = {0};
    const size_t told = c->mistakes.size;
    const enum status status = apply(c, words, count, where, &why);
    if (status == STATUS_OK)
        return STATUS_OK;
    if (c->mistakes.size > told) /* of a file that this line includes, with its own place */
        return fail(e, status, "%s", why.text);
    return fail(e, status, "%s: %s", where, why.text);
}

size_t config_words(struct bytes words, struct bytes *to, size_t max)
{
    struct reader r;
    reader_init(&r, words);
    size_t count = 0;
    while (reader_left(&r) > 0 && count < max) {
        const uint32_t size = reader_le32(&r);
        to[count++] = reader_bytes(&r, size);
    }
    CHECK(!r.failed);
    return count;
}

static enum status read_line(struct config *c, struct bytes line, const char *where,
                             struct error *e)
{
    if (line.size == 0 || *bytes_data(line) == '#')
        return STATUS_OK;
    struct buf words = {0};
    struct bytes word[CONFIG_WORDS_MAX];
    size_t count;
    enum status status = STATUS_OK;
    if (!config_split(line, &words, &count))
        status = fail(e, STATUS_INVALID, "%s: unbalanced quotes", where);
    else if (count > CONFIG_WORDS_MAX)
        status = fail(e, STATUS_INVALID, "%s: more than %d words", where, CONFIG_WORDS_MAX);
    else if (count > 0 && *(const char *)bytes_data(line) != '#')
        status = config_directive(c, word, config_words(buf_bytes(&words), word, CONFIG_WORDS_MAX),
                                  where, e);
    buf_clear(&words);
    return status;
}

struct bytes config_trimmed(struct bytes line)
{
    while (line.size > 0 && is_blank(*bytes_data(line)))
        line = bytes_from(line, 1);
    while (line.size > 0 && is_blank(bytes_data(line)[line.size - 1]))
        line.size--;
    return line;
}

bool config_cut_line(struct bytes *rest, struct bytes *line)
{
    if (rest->size == 0)
        return false;
    const uint8_t *end = memchr(rest->data, '\n', rest->size);
    const size_t size = end == NULL ? rest->size : (size_t)(end - bytes_data(*rest));
    *line = bytes_of(rest->data, size);
    *rest = bytes_from(*rest, end == NULL ? size : size + 1);
    return true;
}

struct bytes config_content(const struct buf *file)
{
    const struct bytes all = buf_bytes(file), mark = BYTES("\xef\xbb\xbf");
    const bool is_marked =
        all.size >= mark.size && bytes_equal(bytes_of(all.data, mark.size), mark);
    return is_marked ? bytes_from(all, mark.size) : all;
}

enum status config_slurp(const char *path, struct buf *to, struct error *e)
{
    /* A socket, or a pipe of another user, cannot be opened by that name. */
    FILE *f = strcmp(path, STANDARD_INPUT) == 0 ? stdin : fopen(path, "re");
    if (f == NULL)
        return fail(e, STATUS_IO, "cannot open %s: %s", path, strerror(errno));
    size_t got;
    do {
        got = fread(buf_reserve(to, 4096), 1, 4096, f);
        buf_commit(to, got);
    } while (got > 0 && to->size <= FILE_MAX);
    const bool is_bad = ferror(f) != 0;
    if (f != stdin)
        fclose(f);
    if (is_bad)
        return fail(e, STATUS_IO, "cannot read %s: %s", path, strerror(errno));
    if (to->size > FILE_MAX)
        return fail(e, STATUS_INVALID, "%s is larger than %zu bytes", path, FILE_MAX);
    return STATUS_OK;
}

/* What keeps a line from being one of a text file; NULL: nothing. */
static const char *fault_of(struct bytes line)
{
    if (line.size > 0 && memchr(line.data, '\0', line.size) != NULL)
        return "a zero byte: save the file as UTF-8 text, not as UTF-16";
    const struct bytes text = config_trimmed(line);
    if (text.size > 0 && memchr(text.data, '\r', text.size) != NULL)
        return "a carriage return within the line: end lines with LF or CRLF";
    return NULL;
}

struct line_reader {
    enum status (*take)(struct config *c, struct bytes line, const char *where, struct error *e);
    size_t line_max;
};

/* Goes on behind a mistake, so that all are told at once; *e is the first. */
static enum status read_text(struct config *c, const char *path, struct bytes rest,
                             const struct line_reader *reader, struct error *e)
{
    enum status outcome = STATUS_OK;
    struct bytes line;
    char where[256];
    size_t mistakes = 0;
    for (int number = 1; mistakes < MISTAKES_MAX && config_cut_line(&rest, &line); number++) {
        struct error why = {0};
        enum status status;
        const size_t told = c->mistakes.size;
        snprintf(where, sizeof(where), "%s:%d", path, number);
        const char *const fault = fault_of(line);
        if (fault != NULL)
            status = fail(&why, STATUS_INVALID, "%s: %s", where, fault);
        else if (line.size > reader->line_max)
            status = fail(&why, STATUS_INVALID, "%s: line is longer than %zu bytes", where,
                          reader->line_max);
        else
            status = reader->take(c, config_trimmed(line), where, &why);
        if (status == STATUS_OK)
            continue;
        if (c->mistakes.size == told)
            buf_printf(&c->mistakes, "%s\n", why.text);
        if (mistakes++ == 0 && e != NULL)
            *e = why;
        outcome = status;
        if (fault != NULL)
            break; /* no text: the rest would say the same again */
    }
    return outcome;
}

/* Regular files apart, only /dev/null is known to say the same a second time. */
static bool is_stream(const char *path)
{
    struct stat about;
    return strcmp(path, STANDARD_INPUT) == 0 ||
           (strcmp(path, "/dev/null") != 0 && stat(path, &about) == 0 && !S_ISREG(about.st_mode));
}

static enum status read_lines(struct config *c, const char *path, const struct line_reader *reader,
                              struct error *e)
{
    struct buf content = {0};
    c->is_from_stream = c->is_from_stream || is_stream(path);
    buf_append(&c->files_read, path, strlen(path) + 1);
    enum status status = config_slurp(path, &content, e);
    if (status == STATUS_OK)
        status = read_text(c, path, config_content(&content), reader, e);
    buf_clear(&content);
    return status;
}

static const struct line_reader directives = {read_line, CONFIG_LINE_MAX};

static enum status read_file(struct config *c, const char *path, struct error *e)
{
    return read_lines(c, path, &directives, e);
}

enum status config_read_text(struct config *c, const char *path, struct bytes text, struct error *e)
{
    return read_text(c, path, text, &directives, e);
}

enum status config_read_file(struct config *c, const char *path, struct error *e)
{
    const enum status status = read_file(c, path, e);
    struct stat about;
    free(c->file);
    c->file = stat(path, &about) == 0 && S_ISREG(about.st_mode) ? realpath(path, NULL) : NULL;
    return status;
}

static enum status take_user(struct config *c, struct bytes line, const char *where,
                             struct error *e)
{
    return line.size == 0 || *bytes_data(line) == '#' ? STATUS_OK
                                                      : config_add_acl_line(c, line, where, e);
}

static enum status read_acl_file(struct config *c, struct error *e)
{
    if (*c->aclfile == '\0')
        return STATUS_OK;
    if (c->user_count > 0)
        return fail(e, STATUS_INVALID, "users stand in the configuration and in aclfile %s: "
                                       "only one of them may have any", c->aclfile);
    const enum status status =
        read_lines(c, c->aclfile, &(struct line_reader){take_user, ACL_USER_BYTES_MAX}, e);
    if (status == STATUS_OK && c->user_count == 0)
        note(c, c->aclfile, BYTES("aclfile"), "names no user: by it nobody needs a password");
    return status;
}

/* --- command line ----------------------------------------------------------------------------- */

/* argv[0] is "--name", or "--name values" as a line has them; each of the others is one value. */
static enum status read_option(struct config *c, char **argv, size_t argc, struct error *e)
{
    struct buf words = {0};
    struct bytes word[CONFIG_WORDS_MAX];
    char where[80];
    size_t count;
    enum status status;
    snprintf(where, sizeof(where), "%.*s", (int)strcspn(argv[0], " \t"), argv[0]);
    if (!config_split(bytes_from_string(argv[0] + 2), &words, &count)) {
        status = fail(e, STATUS_INVALID, "%s: unbalanced quotes", where);
    } else if (count == 0) {
        status = fail(e, STATUS_INVALID, "%s: unknown directive ''", where);
    } else if (count + argc - 1 > CONFIG_WORDS_MAX) {
        status = fail(e, STATUS_INVALID, "%s: more than %d words", where, CONFIG_WORDS_MAX);
    } else {
        config_words(buf_bytes(&words), word, count);
        for (size_t i = 1; i < argc; i++)
            word[count++] = bytes_from_string(argv[i]);
        const struct config_row *row = config_find(word[0]);
        if (count == 1 && row != NULL && row->kind == CONFIG_BOOL) /* --cluster-init alone */
            word[count++] = BYTES("yes");
        status = config_directive(c, word, count, where, e);
    }
    buf_clear(&words);
    return status;
}

static bool is_option(const char *argument)
{
    return strncmp(argument, "--", 2) == 0;
}

enum status config_read_arguments(struct config *c, int argc, char **argv, struct error *e)
{
    int i = 0;
    if (argc > 0 && !is_option(argv[0])) {
        const bool is_input = strcmp(argv[0], "-") == 0;
        if ((is_input ? read_file(c, STANDARD_INPUT, e) : config_read_file(c, argv[0], e)) !=
            STATUS_OK)
            return e == NULL ? STATUS_INVALID : e->status;
        i = 1;
    }
    while (i < argc) {
        const int first = i++;
        if (!is_option(argv[first]))
            return fail(e, STATUS_INVALID,
                        "'%s': a directive on the command line begins with --", argv[first]);
        while (i < argc && !is_option(argv[i]))
            i++;
        if (read_option(c, argv + first, (size_t)(i - first), e) != STATUS_OK)
            return e == NULL ? STATUS_INVALID : e->status;
    }
    return STATUS_OK;
}

static enum status finish_ports(struct config *c, struct error *e)
{
    const int64_t port = c->port != 0 ? c->port : c->tls_port;
    if (port == 0 && *c->unixsocket == '\0')
        return fail(e, STATUS_INVALID, "clients have no way in: port and tls-port are both 0");
    if (c->peer_port == 0) {
        if (port == 0 || port + 10000 > 65535)
            return fail(e, STATUS_INVALID, "port %d leaves no room for the peer port 10000 above "
                                           "it: set peer-port", (int)port);
        c->peer_port = port + 10000;
    }
    const struct {
        const char *name;
        int64_t port;
    } ports[] = {{"port", c->port}, {"tls-port", c->tls_port}, {"peer-port", c->peer_port}};
    for (size_t i = 0; i < ARRAY_COUNT(ports); i++)
        for (size_t j = i + 1; j < ARRAY_COUNT(ports); j++)
            if (ports[i].port != 0 && ports[i].port == ports[j].port)
                return fail(e, STATUS_INVALID, "%s and %s are both %d", ports[i].name,
                            ports[j].name, (int)ports[i].port);
    for (size_t i = 0; i < ARRAY_COUNT(ports); i++)
        if (c->http_port != 0 && c->http_port == ports[i].port)
            return fail(e, STATUS_INVALID, "http-port %d is the port of clients or of other nodes",
                        (int)c->http_port);
    return STATUS_OK;
}

static void warn_of_host(struct config *c, const char *directive, struct bytes host)
{
    if (host.size == 0 || hostname_is_well_formed(host))
        return;
    buf_printf(&c->warnings, "%s: '", directive);
    for (size_t i = 0; i < MIN(host.size, 100); i++)
        buf_append_u8(&c->warnings, bytes_data(host)[i] < ' ' ? '?' : bytes_data(host)[i]);
    buf_append_string(&c->warnings, "' is not a host name or IP address, which has no port, "
                                    "scheme, brackets, comma or blank\n");
}

/* None is refused: a lone node serves with any of them, and members may meet by other hints. */
static void warn_of_hosts(struct config *c)
{
    warn_of_host(c, "announce-host", bytes_from_string(c->announce_host));
    warn_of_host(c, "announce-http-host", bytes_from_string(c->announce_http_host));
    for (const char *at = c->peer_hints; *at != '\0'; at += strspn(at, " ")) {
        const size_t size = strcspn(at, " ");
        const char *colon = memrchr(at, ':', size); /* without one the node does not start */
        struct bytes host = bytes_of(at, colon == NULL ? 0 : (size_t)(colon - at));
        if (host.size > 2 && *at == '[' && at[host.size - 1] == ']')
            host = bytes_of(at + 1, host.size - 2);
        warn_of_host(c, "peer", host);
        at += size;
    }
}

enum status config_finish(struct config *c, struct error *e)
{
    warn_of_hosts(c);
    if (finish_ports(c, e) != STATUS_OK)
        return STATUS_INVALID;
    if (config_wants_tls(c) && certificates_check(&c->tls, e) != STATUS_OK)
        return STATUS_INVALID;
    if (c->heartbeat_ticks >= c->election_ticks)
        return fail(e, STATUS_INVALID, "heartbeat-ticks (%d) must be less than election-ticks (%d)",
                    (int)c->heartbeat_ticks, (int)c->election_ticks);
    if (*c->cluster_secret != '\0' && *c->cluster_secret_file != '\0')
        return fail(e, STATUS_INVALID, "set cluster-secret or cluster-secret-file, not both");
    const enum status status = read_acl_file(c, e);
    return status == STATUS_OK ? config_check_paths(c, e) : status;
}
