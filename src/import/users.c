/* users.c -- an ACL file: "user NAME RULE ...", a line each. */

#include "import/users.h"

#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/panic.h"
#include "command/foreign.h"
#include "import/input.h"
#include "import/patience.h"

#define BLANKS " \t"

struct line {
    char *text; /* NULL: none */
    unsigned number;
};

static const char *behind_word(const char *text)
{
    text += strspn(text, BLANKS);
    text += strcspn(text, BLANKS);
    return text + strspn(text, BLANKS);
}

static bool is_of_user(const char *line, const char *user)
{
    const char *name = behind_word(line);
    return strcspn(name, BLANKS) == strlen(user) && strncmp(name, user, strlen(user)) == 0;
}

struct sending {
    redisContext *c;
    const char *user;
    struct buf left_out; /* rules, each behind a blank */
};

static bool tells_of_none(const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_ERROR)
        return strstr(reply->str, "Unknown category") != NULL;
    return reply->elements == 1 && reply->element[0]->type == REDIS_REPLY_NIL;
}

/* The target may be a later build that has the command, and then a rule against it has to stay.
 * So it does if the target will not tell. */
static bool target_lacks(void *context, struct bytes rule)
{
    struct sending *s = context;
    char *text = memcpy(xcalloc(rule.size + 1, 1), rule.data, rule.size);
    text[strcspn(text, "|")] = '\0';
    const char *of_category[] = {"ACL", "CAT", text + 2};
    const char *of_command[] = {"COMMAND", "INFO", text + 1};
    redisReply *reply = patience_ask(&(struct patience){0}, s->c, ARRAY_COUNT(of_command),
                                     text[1] == '@' ? of_category : of_command);
    const bool lacks = reply != NULL && tells_of_none(reply);
    if (lacks)
        foreign_leave_out(&s->left_out, rule);
    freeReplyObject(reply);
    free(text);
    return lacks;
}

/* In place: a word only gets shorter. False: nothing is left of it. */
static bool strip_word(struct sending *s, char *word)
{
    struct buf kept = {0};
    foreign_strip_rules(bytes_from_string(word), target_lacks, s, &kept);
    buf_append_u8(&kept, '\0');
    memcpy(word, buf_data(&kept), kept.size);
    buf_clear(&kept);
    return *word != '\0';
}

/* A line tells all of its user, so one that is there is reset. The server joins the words of a
 * selector. */
static bool send_user(redisContext *c, struct line line, const char *path, struct error *e)
{
    char *rest;
    strtok_r(line.text, BLANKS, &rest);
    struct sending s = {.c = c, .user = strtok_r(NULL, BLANKS, &rest)};
    const char *const head[] = {"ACL", "SETUSER", s.user, "reset"};
    const char **words = xmalloc(sizeof(head) + (strlen(rest) / 2 + 2) * sizeof(*words));
    int count = ARRAY_COUNT(head);
    memcpy(words, head, sizeof(head));
    for (char *word; (word = strtok_r(NULL, BLANKS, &rest)) != NULL;)
        if (strip_word(&s, word))
            words[count++] = word;
    redisReply *reply = patience_ask(&(struct patience){0}, c, count, words);
    const bool right = reply != NULL && reply->type == REDIS_REPLY_STATUS;
    if (!right)
        (void)!fail(e, STATUS_INVALID, "%s, line %u, user '%s': %s", path, line.number, s.user,
                    address_why_not(c, reply));
    else if (s.left_out.size > 0)
        fprintf(stderr, "%s, line %u, user '%s': " FOREIGN_LEFT_OUT_TEXT "%.*s\n", path,
                line.number, s.user, (int)s.left_out.size, (const char *)buf_data(&s.left_out));
    freeReplyObject(reply);
    buf_clear(&s.left_out);
    free(words);
    return right;
}

/* What is wrong with it; NULL: nothing. */
static const char *take_line(struct buf *lines, struct bytes line)
{
    if (lines->size == 0 && line.size >= 3 && memcmp(line.data, "\xef\xbb\xbf", 3) == 0)
        line = bytes_from(line, 3); /* a byte order mark */
    if (line.size > 0 && memchr(line.data, 0, line.size) != NULL)
        return "a zero byte: save the file as UTF-8 text, not as UTF-16";
    char *text = xcalloc(1, line.size + 1);
    if (line.size > 0)
        memcpy(text, line.data, line.size);
    const char *first = text + strspn(text, BLANKS);
    const bool is_comment = *first == '#' || *first == '\0';
    const bool is_user = strcspn(first, BLANKS) == 4 && strncasecmp(first, "user", 4) == 0 &&
                         *behind_word(first) != '\0';
    buf_append(lines, is_comment ? "" : text, is_comment ? 1 : line.size + 1);
    free(text);
    return is_comment || is_user ? NULL : "'user NAME RULES' is expected";
}

bool users_read(struct users *users, struct error *e)
{
    struct input in;
    struct bytes line;
    bool right = input_open(&in, users->path);
    for (unsigned number = 1; right && !input_at_end(&in) && input_line(&in, &line); number++) {
        const char *wrong = take_line(&users->lines, line);
        right = wrong == NULL;
        if (!right)
            (void)!fail(e, STATUS_INVALID, "%s, line %u: %s", users->path, number, wrong);
    }
    if (in.error.status != STATUS_OK)
        *e = in.error;
    input_close(&in);
    return right && in.error.status == STATUS_OK;
}

bool users_send(struct users *users, const struct address *to, uint64_t *count, struct error *e)
{
    struct line own = {0}; /* goes last: it may lock this connection out */
    redisContext *c = address_connect(to, e);
    bool right = c != NULL;
    size_t at = 0;
    for (unsigned number = 1; right && at < users->lines.size; number++) {
        const struct line line = {(char *)buf_data(&users->lines) + at, number};
        at += strlen(line.text) + 1;
        if (is_of_user(line.text, *to->user == '\0' ? "default" : to->user)) {
            own = line;
        } else if (*line.text != '\0') {
            right = send_user(c, line, users->path, e);
            *count += right;
        }
    }
    if (right && own.text != NULL) {
        right = send_user(c, own, users->path, e);
        *count += right;
    }
    redisFree(c);
    return right;
}
