/* acl_user.h -- users and what each may do: Redis 7.0's rules, parsed, and asked.
 *
 *   rows "A" name -> format:1 id:4 (size:4 rule)*      replicated; written by apply alone
 *        |  acl_refresh(): when the setting row "users" says that they changed
 *        v
 *   struct acl -> struct acl_user -> selectors: commands, keys, channels
 *
 * Rows hold rules, not what they come to: a build with more commands reads the same row, and no
 * digest depends on the table of commands. A user has a number (id) that no other ever gets; it
 * travels with each request (entry.h), so that apply asks the same question on every node. The
 * default user is 0, and has a row only when it was changed.
 *
 * A selector allows a command when it allows the command itself, its databases, keys and channels;
 * a user, when one of its selectors does. The first selector is the root: that of rules outside of
 * parentheses. */

#ifndef COMMAND_ACL_USER_H
#define COMMAND_ACL_USER_H

#include "base/sha256.h"
#include "command/command.h"
#include "keyspace/keyspace.h"

#define ACL_DEFAULT_USER 0
#define ACL_NODE_USER UINT32_MAX /* a request of the node itself: may do everything */
/* The default user as long as it needs no password: who was asked for none. In the log from
 * FEATURE_LEVEL_OPEN_USER on, and of reads, which only their origin runs. */
#define ACL_OPEN_USER (UINT32_MAX - 1)
#define ACL_USERS_SETTING "users" /* changes:8 last_id:4, of all rows of users */
#define ACL_USERS_SETTING_SIZE 12
#define ACL_USERS_MAX 10000
#define ACL_USER_BYTES_MAX ((size_t)256 << 10) /* of a user's row */
#define ACL_LEVEL_RULE_BYTES 21 /* feature level from which on it bounds one ACL SETUSER, too */
#define ACL_NAME_MAX 1024

struct acl_item {
    struct bytes text; /* owned */
    uint32_t mark;     /* keys: enum acl_permission; commands: see acl_rules.c */
};
struct acl_list {
    struct acl_item *items;
    uint32_t count, capacity;
    uint32_t *slots;  /* NULL, or a hash table of 2 * capacity: an item's index + 1 */
    uint32_t indexed; /* so many of the first items are in it */
};

enum acl_permission { ACL_MAY_READ = 1, ACL_MAY_WRITE = 2, ACL_MAY_BOTH = 3 };

struct acl_selector {
    bool all_keys, all_channels;
    bool all_commands; /* nothing was taken away since +@all */
    bool future;       /* commands of later builds too: it began with +@all */
    bool some_databases; /* databases alone; else all */
    uint64_t databases[DATABASES_MAX / 64]; /* by their number */
    uint64_t allowed[COMMAND_NUMBERS_MAX / 64]; /* by command_number() */
    struct acl_list keys, channels;
    struct acl_list rules;      /* of commands, that together give allowed and first_args */
    struct acl_list first_args; /* mark: the command of which this argument alone is allowed */
};

#define ACL_WRONG_RULE_TEXT "Error in ACL SETUSER modifier '" /* the rule follows */

struct acl_user {
    struct bytes name; /* owned */
    uint32_t id;
    uint64_t version; /* acl_version() since which it is as it is */
    bool is_on, has_no_password;
    bool skips_sanitize, wants_sanitize; /* was told so; both false: never */
    struct acl_list passwords; /* SHA-256 in hex */
    struct acl_selector *selectors;
    uint32_t selector_count; /* 1 at least */
};

/* --- one user (acl_rules.c) ------------------------------------------------------------------- */

/* As a new one: off, no password, no right but to channels if the setting says so. */
struct acl_user *acl_user_new(struct bytes name, bool all_channels);
struct acl_user *acl_user_copy(const struct acl_user *u);
void acl_user_free(struct acl_user *u);

/* Applies rules in order, as ACL SETUSER takes them. false: *error says why, without "ERR"; *u is
 * half changed. */
bool acl_user_apply(struct acl_user *u, const struct bytes *rules, uint32_t count,
                    bool all_channels, struct buf *error);

/* Whether rules name a command that is not there yet at a feature level: builds that do not know it
 * refuse them, and ACL SETUSER has to come to the same on every node. Then *error says so, as
 * acl_user_apply() does. */
bool acl_rules_are_ahead(const struct bytes *rules, uint32_t count, uint32_t level,
                         struct buf *error);

/* The value of its row, and back; NULL: malformed. */
void acl_user_encode(const struct acl_user *u, struct buf *row);
struct acl_user *acl_user_decode(struct bytes name, struct bytes row);

/* Rules of ACL SETUSER that make any user into u, each behind its size (le32). Unlike the words
 * of ACL LIST they name the commands and categories that u was given, and no others. */
void acl_user_rules(const struct acl_user *u, struct buf *rules);

/* Whether password opens it: takes equally long wherever it differs. */
bool acl_user_opens(const struct acl_user *u, struct bytes password);

/* --- in words (acl_describe.c) ---------------------------------------------------------------- */

/* Many users may do the same: the words of the last few sets of commands. Zeroed at first. */
#define ACL_PHRASES 16
struct acl_phrases {
    struct acl_phrase {
        uint64_t allowed[COMMAND_NUMBERS_MAX / 64];
        bool future;
        struct buf words;
    } at[ACL_PHRASES];
    uint32_t count; /* that were ever kept */
};
void acl_phrases_clear(struct acl_phrases *p);

/* As ACL LIST behind "user NAME ". */
void acl_user_describe(const struct acl_user *u, struct acl_phrases *known, struct buf *text);
/* As ACL GETUSER: "+@all -get", "~a %R~b", "&c". */
void acl_describe_commands(const struct acl_selector *s, struct buf *text);
void acl_describe_keys(const struct acl_selector *s, struct buf *text);
void acl_describe_channels(const struct acl_selector *s, struct buf *text);

/* Of one selector, by acl_rules.c: as the rules "+cmd" and "+@category" (its number) do. */
void acl_selector_change(struct acl_selector *s, uint32_t number, bool allow);
void acl_selector_change_category(struct acl_selector *s, size_t category, bool allow);
bool acl_selector_allows(const struct acl_selector *s, uint32_t number);

/* --- databases (acl_databases.c) -------------------------------------------------------------- */

/* "alldbs", "resetdbs", "db=1,2": of feature level ACL_LEVEL_DATABASES. */
#define ACL_LEVEL_DATABASES 6
bool acl_rule_is_of_databases(struct bytes rule);
/* NULL: done; else why not. */
const char *acl_selector_set_databases(struct acl_selector *s, struct bytes rule);
/* As ACL GETUSER, for one with some_databases. */
void acl_describe_databases(const struct acl_selector *s, struct buf *text);
bool acl_selector_allows_databases(const struct acl_selector *s, const struct exec *x,
                                   uint32_t *position);

/* --- may it? (acl_check.c) -------------------------------------------------------------------- */

enum acl_verdict { ACL_ALLOWED, ACL_NO_COMMAND, ACL_NO_DATABASE, ACL_NO_KEY, ACL_NO_LOGIN,
                   ACL_NO_CHANNEL, ACL_NO_CERTIFICATE };

struct acl_denial {
    enum acl_verdict verdict;
    uint32_t position; /* in args: of the key, the channel, the database (0: the selected one) */
};

/* x's command, args, db, settings and arena alone. u NULL, a user that is gone: nothing. false:
 * *denial says what is missing. */
bool acl_check(const struct acl_user *u, const struct exec *x, struct acl_denial *denial);
/* The same by x's user as of now. true where x->acl is NULL. */
bool acl_allows(const struct exec *x, struct acl_denial *denial);
/* x's user may run its command and read any key: SORT BY, GET. */
bool acl_reads_all_keys(const struct exec *x);
/* Nothing at all is forbidden to it. */
bool acl_user_is_free(const struct acl_user *u);
/* is_pattern: of PSUBSCRIBE, which has to be given literally. */
bool acl_allows_channel(const struct acl_user *u, struct bytes channel, bool is_pattern);

/* "-NOPERM ..." without the '-', as clients are told. */
void acl_denial_text(const struct acl_denial *d, const struct command *c, struct buf *text);

/* --- all users (acl_table.c) ------------------------------------------------------------------ */

struct acl *acl_new(void); /* the default user, who may do everything */
/* For another thread: it judges the user of that id as a does now. */
struct acl *acl_copy_for(const struct acl *a, uint32_t id);
void acl_free(struct acl *a);
/* Reads the rows again if they are others than those that *a was made from; cheap when not. */
void acl_refresh(struct acl *a, struct keyspace *k);
/* Rises with every change: what was found before may be gone. */
uint64_t acl_version(const struct acl *a);
uint32_t acl_count(const struct acl *a);

const struct acl_user *acl_user_at(const struct acl *a, uint32_t n); /* by name */
const struct acl_user *acl_user_by_id(const struct acl *a, uint32_t id); /* NULL: gone */
const struct acl_user *acl_user_by_name(const struct acl *a, struct bytes name);

/* In apply: row and table together. put takes u: a new one gets its number. */
void acl_put(struct acl *a, struct keyspace *k, struct acl_user *u);
bool acl_delete(struct acl *a, struct keyspace *k, struct bytes name); /* false: there is none */
/* requirepass was set: the default user's one password, or "#" and its hash; none if empty. */
void acl_set_default_password(struct acl *a, struct keyspace *k, struct bytes password,
                              bool is_hashed);

#endif
