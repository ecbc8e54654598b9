/* users.c -- an ACL file: "user NAME RULE ...", a line each. */

#include "import/users.h"

#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/panic.h"
#include "import/input.h"

#define BLANKS " \t"

struct line {
    char *text; /* owned; NULL: none */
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

/* A line tells all of its user, so one that is there is reset. The server joins the words of a
 * selector. */
static bool send_user(redisContext *c, struct line line, const char *path, struct error *e)
{
    char *rest;
    const char *first = strtok_r(line.text, BLANKS, &rest), *name = strtok_r(NULL, BLANKS, &rest);
    if (name == NULL || strcasecmp(first, "user") != 0) {
        (void)!fail(e, STATUS_INVALID, "%s, line %u: 'user NAME RULES' is expected", path,
                    line.number);
        return false;
    }
    const char *const head[] = {"ACL", "SETUSER", name, "reset"};
    const char **words = xmalloc(sizeof(head) + (strlen(rest) / 2 + 2) * sizeof(*words));
    int count = ARRAY_COUNT(head);
    memcpy(words, head, sizeof(head));
    while ((words[count] = strtok_r(NULL, BLANKS, &rest)) != NULL)
        count++;
    redisReply *reply = redisCommandArgv(c, count, words, NULL);
    const bool right = reply != NULL && reply->type == REDIS_REPLY_STATUS;
    if (!right)
        (void)!fail(e, STATUS_INVALID, "%s, line %u, user '%s': %s", path, line.number, name,
                    reply == NULL ? c->errstr : reply->str);
    freeReplyObject(reply);
    free(words);
    return right;
}

bool import_users(const char *path, const struct address *to, uint64_t *count, struct error *e)
{
    struct input in;
    struct bytes bytes;
    struct line own = {0}; /* goes last: it may lock this connection out */
    bool right = input_open(&in, path);
    redisContext *c = right ? address_connect(to, e) : NULL;
    for (unsigned number = 1; c != NULL && right && !input_at_end(&in); number++) {
        right = input_line(&in, &bytes);
        if (!right)
            break;
        const char *text = bytes.data;
        if (number == 1 && bytes.size >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0)
            bytes = bytes_from(bytes, 3); /* a byte order mark */
        const struct line line = {strndup(bytes.data, bytes.size), number};
        const char first = line.text[strspn(line.text, BLANKS)];
        if (first != '#' && is_of_user(line.text, *to->user == '\0' ? "default" : to->user)) {
            free(own.text);
            own = line;
            continue;
        }
        if (first != '\0' && first != '#') {
            right = send_user(c, line, path, e);
            *count += right;
        }
        free(line.text);
    }
    if (right && own.text != NULL && in.error.status == STATUS_OK) {
        right = send_user(c, own, path, e);
        *count += right;
    }
    free(own.text);
    if (in.error.status != STATUS_OK)
        *e = in.error;
    redisFree(c);
    right = right && c != NULL && in.error.status == STATUS_OK;
    input_close(&in);
    return right;
}
