/* reply.h -- where a command's answer goes: a client's buffer, or nowhere.
 *
 * Replicas and replays run every command with the null sink (out == NULL), where these functions do
 * nothing but count errors. The functions take the exec, as commands have nothing else in hand. */

#ifndef COMMAND_REPLY_H
#define COMMAND_REPLY_H

#include "base/buf.h"
#include "base/bytes.h"

struct exec;
struct object;

#define ERROR_CODE_MAX 24

struct reply {
    struct buf *out;                 /* NULL: the null sink */
    int protocol;                    /* RESP 2 or 3 */
    uint32_t errors;                 /* error replies written, also into the null sink */
    uint32_t errors_counted;         /* of them, those that were told to the host before (ran) */
    char error_code[ERROR_CODE_MAX]; /* of the last one: "ERR", "WRONGTYPE" ... for errorstats */
    bool is_scripts_code;            /* it is a word that a script has chosen */
    size_t size_max;                 /* of *out, of plain reads alone: in apply it would decide on
                                        one node what others do otherwise. 0: no bound */
    size_t size_beside;              /* of the client's limit, what lies outside of *out */
    bool is_cut;                     /* that was not enough */
};

/* limit: bytes that the client may leave unsent, 0: any; beside of them are not in *out. */
static inline void reply_set_limit(struct reply *r, size_t limit, size_t beside)
{
    r->size_beside = limit == 0 ? 0 : MIN(beside, limit - 1);
    r->size_max = limit - r->size_beside;
}

/* Bytes of *out from that position on; 0 if it lies beyond the end. */
static inline size_t reply_size_from(const struct reply *r, size_t from)
{
    return r->out == NULL ? 0 : r->out->size - MIN(r->out->size, from);
}

/* The errors of a part that was made apart, and whether it was cut. */
void reply_add_outcome(struct reply *r, const struct reply *part);

/* True when somebody reads the answer: work that only makes reply bytes may be left out if not. */
bool reply_is_wanted(const struct exec *x);

/* True also where nobody reads, but the elements of the reply are charged (room.h): then they have
 * to be gone through, as they are where somebody does. */
bool reply_is_charged(const struct exec *x);

/* Behind a read whose reply began at begin of out: where it was cut, an error takes its place. */
void reply_end_cut(struct exec *x, size_t begin);

void reply_ok(struct exec *x);
void reply_simple(struct exec *x, const char *text); /* "+text" */
void reply_error(struct exec *x, const char *text);  /* "ERR ...": with its code */
void reply_errorf(struct exec *x, const char *format, ...) PRINTF_LIKE(2, 3);
void reply_error_bytes(struct exec *x, struct bytes text);
void reply_int64(struct exec *x, int64_t value);
void reply_bulk(struct exec *x, struct bytes value);
void reply_string(struct exec *x, struct object *o); /* a string's value, if it has to be read */
/* The same for count of its bytes. A script pays for these even where they are not read. */
void reply_string_range(struct exec *x, struct object *o, size_t offset, size_t count);
void reply_paid(struct exec *x, struct bytes value); /* a bulk that was charged for before */
void reply_bulk_string(struct exec *x, const char *text);
void reply_bulk_int64(struct exec *x, int64_t value);
void reply_big_number(struct exec *x, uint64_t value); /* RESP2: a bulk */
void reply_null(struct exec *x);       /* RESP2: null bulk */
void reply_null_array(struct exec *x); /* RESP2: null array */
void reply_array(struct exec *x, size_t count);
void reply_map(struct exec *x, size_t pairs); /* RESP2: array of 2 * pairs */
void reply_set(struct exec *x, size_t count); /* RESP2: array */
void reply_double(struct exec *x, double value);
void reply_decimal(struct exec *x, struct bytes digits); /* a double that is text already */
void reply_double_plain(struct exec *x, double value); /* no exponent; < 1e9 */
void reply_bool(struct exec *x, bool value);
void reply_verbatim(struct exec *x, const char *extension, struct bytes text);

/* An array whose count is known only after its elements: begin, elements, end. */
size_t reply_array_begin(struct exec *x);
void reply_array_end(struct exec *x, size_t begun, size_t count);
/* The same; begun by reply_array_begin, ends as a set or map. */
void reply_set_end(struct exec *x, size_t begun, size_t count);
void reply_map_end(struct exec *x, size_t begun, size_t pairs);

/* HELP: the head "NAME <subcommand> ...", the given lines (up to a NULL), and HELP itself. */
void reply_help(struct exec *x, const char *const *lines);

/* Errors that many commands share, word for word as Redis 7.0. */
void reply_wrong_type(struct exec *x);
void reply_syntax_error(struct exec *x);
void reply_not_an_integer(struct exec *x); /* ERR value is not an integer or out of range */
void reply_wrong_arity(struct exec *x);
void reply_subcommand_error(struct exec *x); /* what a container says where arguments do not fit */
void reply_no_such_key(struct exec *x);

#endif
