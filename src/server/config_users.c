/* config_users.c -- see config_users.h. */

#include "server/config_users.h"

#include <stdlib.h>
#include <strings.h>

#include "base/panic.h"
#include "command/acl_user.h"
#include "command/foreign.h"

/* NULL: why tells which rule is wrong. */
static struct acl_user *make_user(const struct bytes *words, size_t count, bool all_channels,
                                  struct buf *why)
{
    struct acl_user *u = acl_user_new(words[0], all_channels);
    const struct bytes first[] = {BYTES("reset")}; /* as config_user_command() */
    if (acl_user_apply(u, first, 1, all_channels, why) &&
        acl_user_apply(u, words + 1, (uint32_t)(count - 1), all_channels, why))
        return u;
    acl_user_free(u);
    return NULL;
}

/* acl-pubsub-default may stand behind the users. One who names channels without resetchannels
 * keeps those alone. */
static const struct acl_user *user_at(const struct config *c, size_t n)
{
    for (size_t i = 0; i < c->initial_count && c->users_with_channels[n] != NULL; i++)
        if (strcmp(c->initial[i].name, "acl-pubsub-default") == 0 &&
            strcasecmp(c->initial[i].value, "allchannels") == 0)
            return c->users_with_channels[n];
    return c->users[n];
}

/* A word that is no rule may be a password without its ">", and the message goes into logs. */
static struct bytes without_password(struct bytes why)
{
    const struct bytes before = BYTES(ACL_WRONG_RULE_TEXT);
    if (!bytes_has_prefix(why, before) || strchr("+-~%&(", bytes_data(why)[before.size]) != NULL)
        return why;
    return BYTES("a word is no rule, or a wrong password or hash; a password begins with '>'");
}

static enum status add_user(struct config *c, const struct bytes *words, size_t count,
                            struct error *e)
{
    struct buf why = {0};
    for (size_t i = 0; i < c->user_count; i++)
        if (bytes_equal(c->users[i]->name, words[0]))
            return fail(e, STATUS_INVALID, "user '%.*s' is there twice",
                        (int)MIN(words[0].size, 64), (const char *)words[0].data);
    struct acl_user *u = make_user(words, count, false, &why);
    const bool right = u != NULL;
    if (right) {
        const size_t size = (c->user_count + 1) * sizeof(*c->users);
        c->users = xrealloc(c->users, size);
        c->users_with_channels = xrealloc(c->users_with_channels, size);
        c->users_with_channels[c->user_count] = make_user(words, count, true, &why);
        c->users[c->user_count++] = u;
    } else {
        const struct bytes told = without_password(buf_bytes(&why));
        (void)!fail(e, STATUS_INVALID, "user '%.*s': %.*s", (int)MIN(words[0].size, 64),
                    (const char *)words[0].data, (int)told.size, (const char *)told.data);
    }
    buf_clear(&why);
    return right ? STATUS_OK : STATUS_INVALID;
}

enum status config_add_user(struct config *c, const struct bytes *words, size_t count,
                            const char *where, struct error *e)
{
    if (count == 0)
        return fail(e, STATUS_INVALID, "a user lacks its name");
    struct buf left_out = {0};
    struct arena arena;
    arena_init(&arena);
    const struct bytes *known = foreign_strip_words(&arena, words, 1, count, &left_out);
    const enum status status = add_user(c, known, count, e);
    if (status == STATUS_OK && left_out.size > 0)
        buf_printf(&c->notes, "%s: user '%.*s': " FOREIGN_LEFT_OUT_TEXT "%.*s\n", where,
                   (int)MIN(words[0].size, 64), (const char *)words[0].data, (int)left_out.size,
                   (const char *)buf_data(&left_out));
    arena_clear(&arena);
    buf_clear(&left_out);
    return status;
}

/* As config_split(), but a quote is a character like any other. */
static void split_at_blanks(struct bytes line, struct buf *words, size_t *count)
{
    *count = 0;
    for (size_t begin = 0, i = 0; i <= line.size; i++) {
        if (i < line.size && bytes_data(line)[i] != ' ' && bytes_data(line)[i] != '\t')
            continue;
        if (i > begin) {
            buf_append_sized(words, bytes_of(bytes_data(line) + begin, i - begin));
            (*count)++;
        }
        begin = i + 1;
    }
}

static enum status add_user_of_line(struct config *c, struct bytes words, size_t count,
                                    const char *where, struct error *e)
{
    struct bytes *word = xcalloc(count + 1, sizeof(*word));
    const bool is_user = config_words(words, word, count) > 0 && bytes_equal(*word, BYTES("user"));
    const enum status status =
        is_user ? config_add_user(c, word + 1, count - 1, where, e)
                : fail(e, STATUS_INVALID, "'user NAME RULE ...' is expected");
    free(word);
    return status;
}

/* Redis neither writes nor reads quotes here. A line that is valid only with them may have them. */
enum status config_add_acl_line(struct config *c, struct bytes line, const char *where,
                                struct error *e)
{
    struct buf plain = {0}, unquoted = {0};
    struct error why = {0};
    size_t count;
    split_at_blanks(line, &plain, &count);
    enum status status = add_user_of_line(c, buf_bytes(&plain), count, where, &why);
    if (status != STATUS_OK && config_split(line, &unquoted, &count))
        status = add_user_of_line(c, buf_bytes(&unquoted), count, where, &why);
    buf_clear(&plain);
    buf_clear(&unquoted);
    return status == STATUS_OK ? status : fail(e, status, "%s: %s", where, why.text);
}

void config_clear_users(struct config *c)
{
    for (size_t i = 0; i < c->user_count; i++) {
        acl_user_free(c->users[i]);
        acl_user_free(c->users_with_channels[i]);
    }
    free(c->users_with_channels);
    free(c->users);
}

void config_user_command(const struct config *c, size_t n, struct buf *words)
{
    buf_append_sized(words, BYTES("acl"));
    buf_append_sized(words, BYTES("setuser"));
    buf_append_sized(words, c->users[n]->name);
    acl_user_rules(user_at(c, n), words);
}

bool config_users_are_in(const struct config *c, const struct acl *acl, struct bytes *name)
{
    struct buf want = {0}, is = {0};
    struct acl_phrases *known = xcalloc(1, sizeof(*known));
    bool all = true;
    for (size_t i = 0; all && i < c->user_count; i++) {
        const struct acl_user *u = acl_user_by_name(acl, c->users[i]->name);
        buf_reset(&want);
        buf_reset(&is);
        acl_user_describe(user_at(c, i), known, &want);
        if (u != NULL)
            acl_user_describe(u, known, &is);
        all = bytes_equal(buf_bytes(&want), buf_bytes(&is));
        *name = c->users[i]->name;
    }
    buf_clear(&want);
    buf_clear(&is);
    acl_phrases_clear(known);
    free(known);
    return all;
}
