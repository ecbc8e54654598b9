#include "server/client_filter.h"

#include "server/listen.h"
#include "server/local.h"

void client_flags(const struct conn *c, char flags[static CLIENT_FLAGS_MAX])
{
    const struct {
        bool is_set;
        char letter;
    } all[] = {
        {c->is_monitor, 'O'}, {conn_class(c) == CLIENT_REPLICA, 'S'},
        {pubsub_is_subscriber(c), 'P'}, {c->session.in_multi, 'x'},
        {c->is_paused || c->blocked != NULL, 'b'}, {c->tracker.is_on, 't'},
        {c->tracker.is_broken, 'R'}, {c->tracker.is_bcast, 'B'}, {c->state == CONN_CLOSING, 'c'},
        {c->is_unix, 'U'}, {c->session.no_evict, 'e'}, {c->session.no_touch, 'T'},
        {c->session.imports, 'I'},
    };
    size_t n = 0;
    for (size_t i = 0; i < ARRAY_COUNT(all); i++)
        if (all[i].is_set)
            flags[n++] = all[i].letter;
    if (n == 0)
        flags[n++] = 'N';
    flags[n] = '\0';
}

/* CLIENT_CLASSES: the reader of a REPLICAOF, as the link to a primary in Redis. -1: unknown. */
static int type_of(struct bytes name)
{
    static const struct {
        const char *name;
        int type;
    } types[] = {{"normal", CLIENT_NORMAL}, {"slave", CLIENT_REPLICA}, {"replica", CLIENT_REPLICA},
                 {"pubsub", CLIENT_PUBSUB}, {"master", CLIENT_CLASSES},
                 {"primary", CLIENT_CLASSES}};
    for (size_t i = 0; i < ARRAY_COUNT(types); i++)
        if (bytes_equal_nocase_string(name, types[i].name))
            return types[i].type;
    return -1;
}

/* --- parsing ---------------------------------------------------------------------------------- */

static const struct {
    const char *name;
    enum client_trait trait;
    bool can_be_not;
} options[] = {
    {"id", TRAIT_ID, true}, {"type", TRAIT_TYPE, true}, {"user", TRAIT_USER, true},
    {"addr", TRAIT_ADDRESS, true}, {"laddr", TRAIT_LOCAL_ADDRESS, true}, {"ip", TRAIT_IP, true},
    {"name", TRAIT_NAME, true}, {"lib-name", TRAIT_LIBRARY, true},
    {"lib-ver", TRAIT_LIBRARY_VERSION, true}, {"db", TRAIT_DB, true},
    {"flags", TRAIT_FLAGS, true}, {"capa", TRAIT_CAPABILITIES, true}, {"maxage", TRAIT_AGE, false},
    {"idle", TRAIT_IDLE, false},
};

/* The option at argument i; ARRAY_COUNT: none. */
static size_t option_at(const struct exec *x, uint32_t i, bool *is_not)
{
    struct bytes word = x->args[i];
    *is_not = word.size > 4 && bytes_equal_nocase(bytes_of(word.data, 4), BYTES("not-"));
    if (*is_not)
        word = bytes_from(word, 4);
    for (size_t n = 0; n < ARRAY_COUNT(options); n++)
        if (bytes_equal_nocase_string(word, options[n].name) &&
            (!*is_not || options[n].can_be_not))
            return n;
    return ARRAY_COUNT(options);
}

/* As many as follow; the first has to be one. */
static bool parse_ids(struct exec *x, uint32_t i, const char *bad_id, struct client_term *term)
{
    int64_t id;
    term->ids = x->args + i;
    while (i + term->id_count < x->arg_count &&
           bytes_to_int64(x->args[i + term->id_count], &id)) {
        if (id <= 0)
            break;
        term->id_count++;
    }
    const uint32_t next = i + term->id_count;
    bool is_not;
    const bool ends = next == x->arg_count || option_at(x, next, &is_not) < ARRAY_COUNT(options) ||
                      arg_is(x, next, "skipme");
    if (term->id_count > 0 && ends)
        return true;
    reply_error(x, bad_id);
    return false;
}

static bool parse_seconds(struct exec *x, const char *name, struct client_term *term)
{
    if (!bytes_to_int64(term->text, &term->number))
        reply_errorf(x, "ERR %s is not an integer or out of range", name);
    else if (term->number <= 0)
        reply_errorf(x, "ERR %s should be greater than 0", name);
    else
        return true;
    return false;
}

static bool has_only(struct exec *x, struct bytes text, const char *letters, const char *what)
{
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = bytes_data(text)[i];
        if (c != '\0' && strchr(letters, c) != NULL)
            continue;
        reply_errorf(x, "ERR Unknown %s found in the provided filter: %.*s", what,
                     (int)MIN(text.size, 128), (const char *)text.data);
        return false;
    }
    return true;
}

static bool parse_db(const struct server *s, struct exec *x, struct client_term *term)
{
    if (!bytes_to_int64(term->text, &term->number))
        reply_error(x, "ERR DB is not an integer or out of range");
    else if (term->number < 0 || (uint64_t)term->number >= s->settings->databases)
        reply_errorf(x, "ERR DB number should be between 0 and %llu",
                     (unsigned long long)s->settings->databases - 1);
    else
        return true;
    return false;
}

static bool parse_value(const struct server *s, struct exec *x, enum client_trait trait,
                        struct client_term *term)
{
    const struct acl_user *user;
    switch (trait) {
    case TRAIT_TYPE:
        term->number = type_of(term->text);
        if (term->number < 0)
            reply_errorf(x, "ERR Unknown client type '%.*s'", (int)MIN(term->text.size, 128),
                         (const char *)term->text.data);
        return term->number >= 0;
    case TRAIT_USER:
        user = acl_user_by_name(s->acl, term->text);
        if (user == NULL)
            reply_errorf(x, "ERR No such user '%.*s'", (int)MIN(term->text.size, 128),
                         (const char *)term->text.data);
        else
            term->number = user->id;
        return user != NULL;
    case TRAIT_AGE: return parse_seconds(x, "maxage", term);
    case TRAIT_IDLE: return parse_seconds(x, "idle", term);
    case TRAIT_DB: return parse_db(s, x, term);
    case TRAIT_FLAGS: return has_only(x, term->text, "AbBcdeEiIMNOPrRStTuUx", "flags");
    case TRAIT_CAPABILITIES: return has_only(x, term->text, "r", "capa");
    default: return true;
    }
}

bool client_filter_parse(const struct server *s, struct exec *x, uint32_t i, const char *bad_id,
                         struct client_filter *f)
{
    while (i < x->arg_count) {
        bool is_not;
        const size_t n = option_at(x, i, &is_not);
        const bool has_value = i + 1 < x->arg_count;
        if (has_value && arg_is(x, i, "skipme") &&
            (arg_is(x, i + 1, "yes") || arg_is(x, i + 1, "no"))) {
            f->skip_me = arg_is(x, i + 1, "yes");
            i += 2;
            continue;
        }
        if (!has_value || n == ARRAY_COUNT(options)) {
            reply_syntax_error(x);
            return false;
        }
        struct client_term *term = &f->terms[is_not][options[n].trait];
        *term = (struct client_term){.is_set = true, .text = x->args[i + 1]};
        if (options[n].trait == TRAIT_ID ? !parse_ids(x, i + 1, bad_id, term)
                                         : !parse_value(s, x, options[n].trait, term))
            return false;
        i += 1 + MAX(term->id_count, 1u);
    }
    return true;
}

/* --- fitting ---------------------------------------------------------------------------------- */

static bool is_text(struct bytes wanted, const char *text)
{
    return text != NULL && bytes_equal(wanted, bytes_from_string(text));
}

static bool is_one_of(const struct client_term *ids, uint64_t wanted)
{
    int64_t id;
    for (uint32_t i = 0; i < ids->id_count; i++)
        if (bytes_to_int64(ids->ids[i], &id) && (uint64_t)id == wanted)
            return true;
    return false;
}

static bool has_flags(struct bytes wanted, const struct conn *c)
{
    char flags[CLIENT_FLAGS_MAX];
    client_flags(c, flags);
    for (size_t i = 0; i < wanted.size; i++)
        if (strchr(flags, bytes_data(wanted)[i]) == NULL)
            return false;
    return true;
}

static bool has_lasted(const struct conn *c, uint64_t since_ms, int64_t seconds)
{
    const uint64_t now_ms = c->server->now_ms;
    return (now_ms - MIN(now_ms, since_ms)) / 1000 >= (uint64_t)seconds;
}

static bool fits(const struct client_term *term, enum client_trait trait, const struct conn *c)
{
    const struct session *session = &c->session;
    switch (trait) {
    case TRAIT_ID: return is_one_of(term, c->id);
    case TRAIT_TYPE:
        return term->number == (int64_t)(c->is_follower ? CLIENT_CLASSES : conn_class(c));
    case TRAIT_USER: return term->number == session->user;
    case TRAIT_ADDRESS: return is_text(term->text, c->address);
    case TRAIT_LOCAL_ADDRESS: return is_text(term->text, c->local_address);
    case TRAIT_IP: return bytes_equal(term->text, address_host(c->address));
    case TRAIT_NAME: return is_text(term->text, session->name);
    case TRAIT_LIBRARY: return is_text(term->text, session->library_name);
    case TRAIT_LIBRARY_VERSION: return is_text(term->text, session->library_version);
    case TRAIT_DB: return term->number == session->db;
    case TRAIT_FLAGS: return has_flags(term->text, c);
    case TRAIT_CAPABILITIES: return term->text.size == 0 || session->can_redirect;
    case TRAIT_AGE: return has_lasted(c, c->created_ms, term->number);
    case TRAIT_IDLE: return has_lasted(c, c->active_ms, term->number);
    case CLIENT_TRAITS: break;
    }
    return false;
}

bool client_filter_fits(const struct client_filter *f, const struct conn *c)
{
    for (int is_not = 0; is_not < 2; is_not++)
        for (int trait = 0; trait < CLIENT_TRAITS; trait++) {
            const struct client_term *term = &f->terms[is_not][trait];
            if (term->is_set && fits(term, (enum client_trait)trait, c) == (is_not == 1))
                return false;
        }
    return true;
}
