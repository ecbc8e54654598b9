/* config_rewrite.c -- CONFIG REWRITE: the settings that are in force go back into the file. */

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/panic.h"
#include "command/settings.h"
#include "kv/disk.h"
#include "server/config_file.h"

/* value as a line of the file shows it: quoted when it has to be. */
static void append_quoted(struct buf *to, const char *value)
{
    bool is_plain = *value != '\0';
    for (const char *p = value; *p != '\0'; p++)
        if (!((*p >= '0' && *p <= '9') || (*p >= 'A' && *p <= 'Z') || (*p >= 'a' && *p <= 'z') ||
              strchr("-_./:*+,%@", *p) != NULL))
            is_plain = false;
    if (is_plain) {
        buf_append_string(to, value);
        return;
    }
    buf_append_u8(to, '"');
    for (const char *p = value; *p != '\0'; p++) {
        const unsigned char c = (unsigned char)*p;
        if (c == '"' || c == '\\')
            buf_printf(to, "\\%c", c);
        else if (c < ' ' || c >= 0x7f)
            buf_printf(to, "\\x%02x", c);
        else
            buf_append_u8(to, c);
    }
    buf_append_u8(to, '"');
}

/* Each word by itself, as the line had them. */
static void append_words(struct buf *to, const char *text)
{
    char *copy = xstrdup(text), *rest = copy, *word;
    while ((word = strsep(&rest, " ")) != NULL) {
        if (*word == '\0')
            continue;
        buf_append_u8(to, ' ');
        append_quoted(to, word);
    }
    free(copy);
}

static void append_row(struct buf *to, const struct config *c, const struct config_row *row)
{
    const char *text = config_text(c, row);
    buf_append_string(to, row->name);
    if (row->flags & CONFIG_WORDS && text[strspn(text, " ")] != '\0') {
        append_words(to, text);
    } else {
        buf_append_u8(to, ' ');
        append_quoted(to, text);
    }
    buf_append_u8(to, '\n');
}

/* The row that a line of the file sets; NULL: comment, blank, or a replicated setting. */
static const struct config_row *row_of_line(struct bytes line)
{
    struct buf words = {0};
    struct bytes word[1];
    size_t count;
    const struct config_row *row = NULL;
    line = config_trimmed(line);
    if (line.size > 0 && *bytes_data(line) != '#' && config_split(line, &words, &count) &&
        count > 0 && config_words(buf_bytes(&words), word, 1) == 1 && setting_find(word[0]) == NULL)
        row = config_find(word[0]);
    buf_clear(&words);
    return row == NULL ? NULL : config_row_at(config_row_number(row));
}

/* Their lines stay as they are. Those of save stand together for one value, which has no effect;
 * cluster-init is meant for one start, and is switched off in the file while the node runs. */
static bool is_left_alone(const struct config_row *row)
{
    return strcmp(row->name, "save") == 0 || strcmp(row->name, "cluster-init") == 0;
}

static bool is_to_write(const struct config *c, const struct config *file,
                        const struct config_row *row)
{
    return !is_left_alone(row) && strcmp(config_text(c, row), config_text(file, row)) != 0;
}

/* The lines of what has changed become one. A file with mistakes tells nothing: then all do. */
static void rewrite_lines(const struct config *c, struct bytes old, struct buf *to)
{
    bool is_written[CONFIG_ROWS_MAX] = {false};
    struct config file;
    struct bytes line;
    config_init(&file);
    const bool is_sound = config_read_text(&file, c->file, old, NULL) == STATUS_OK;
    while (config_cut_line(&old, &line)) {
        const struct config_row *row = row_of_line(line);
        if (row == NULL || is_left_alone(row) || (is_sound && !is_to_write(c, &file, row))) {
            buf_append_bytes(to, line);
            buf_append_u8(to, '\n');
        } else if (!is_written[config_row_number(row)]) {
            append_row(to, c, row);
            is_written[config_row_number(row)] = true;
        }
    }
    config_clear(&file);
}

/* What text still gives otherwise goes to its end, behind all that it includes. */
static enum status append_rest(const struct config *c, struct buf *text, struct error *e)
{
    struct config file;
    const struct config_row *row;
    config_init(&file);
    const enum status status = config_read_text(&file, c->file, buf_bytes(text), e);
    for (size_t i = 0; (row = config_row_at(i)) != NULL; i++)
        if (!(row->flags & CONFIG_ALIAS) && is_to_write(c, &file, row))
            append_row(text, c, row);
    config_clear(&file);
    return status;
}

/* As the next start reads it. */
static enum status read_once(const char *path, struct error *e)
{
    struct config c;
    config_init(&c);
    const enum status status = config_read_file(&c, path, e);
    config_clear(&c);
    return status;
}

/* There may be secrets in it: the same people may read it as before. Owner and group are kept as
 * far as this user may give them. */
static bool keep_rights(int fd, const struct stat *before)
{
    struct stat now;
    if (fstat(fd, &now) != 0)
        return false;
    if (now.st_gid != before->st_gid)
        (void)!fchown(fd, (uid_t)-1, before->st_gid);
    if (fchmod(fd, before->st_mode & 0777) != 0)
        return false;
    if (now.st_uid != before->st_uid)
        (void)!fchown(fd, before->st_uid, (gid_t)-1);
    return true;
}

static enum status replace_file(const char *path, struct bytes content, struct error *e)
{
    char temp[4096];
    if (snprintf(temp, sizeof(temp), "%s.rewrite", path) >= (int)sizeof(temp))
        return fail(e, STATUS_INVALID, "path too long: %s", path);
    struct stat before;
    FILE *f = fopen(temp, "we");
    if (f == NULL)
        return fail(e, STATUS_IO, "%s: %s", temp, strerror(errno));
    bool is_good = stat(path, &before) == 0 && keep_rights(fileno(f), &before);
    is_good = is_good && fwrite(content.data, 1, content.size, f) == content.size;
    is_good = fflush(f) == 0 && is_good;
    is_good = fsync(fileno(f)) == 0 && is_good;
    is_good = fclose(f) == 0 && is_good;
    const enum status status = is_good ? read_once(temp, e) : STATUS_OK;
    if (status != STATUS_OK) {
        unlink(temp);
        return status;
    }
    if (is_good && rename(temp, path) == 0)
        return disk_sync(disk_real(), path, e);
    const int why = errno;
    unlink(temp);
    return fail(e, STATUS_IO, "%s: %s", path, strerror(why));
}

enum status config_rewrite(const struct config *c, struct error *e)
{
    if (c->file == NULL)
        return fail(e, STATUS_INVALID, "The server is running without a config file");
    struct buf old = {0}, new = {0};
    enum status status = config_slurp(c->file, &old, e);
    if (status == STATUS_OK) {
        rewrite_lines(c, config_content(&old), &new);
        status = append_rest(c, &new, e);
    }
    if (status == STATUS_OK)
        status = replace_file(c->file, buf_bytes(&new), e);
    buf_clear(&old);
    buf_clear(&new);
    return status;
}
