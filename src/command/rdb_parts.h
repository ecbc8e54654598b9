/* rdb_parts.h -- what the files that read and write payloads (rdb.h) share: lengths and strings. */

#ifndef COMMAND_RDB_PARTS_H
#define COMMAND_RDB_PARTS_H

#include "command/rdb.h"

enum rdb_type { /* as the first byte says; modules' are none of ours */
    RDB_STRING = 0, RDB_LIST = 1, RDB_SET = 2, RDB_ZSET = 3, RDB_HASH = 4, RDB_ZSET_2 = 5,
    RDB_HASH_ZIPMAP = 9, RDB_LIST_ZIPLIST = 10, RDB_SET_INTSET = 11, RDB_ZSET_ZIPLIST = 12,
    RDB_HASH_ZIPLIST = 13, RDB_LIST_QUICKLIST = 14, RDB_STREAM = 15, RDB_HASH_LISTPACK = 16,
    RDB_ZSET_LISTPACK = 17, RDB_LIST_QUICKLIST_2 = 18, RDB_STREAM_2 = 19,
    RDB_SET_LISTPACK = 20, RDB_STREAM_3 = 21,          /* of Redis 7.2 */
    RDB_HASH_VALKEY = 22,                              /* of Valkey 9: fields with deadlines */
    RDB_HASH_TIMED = 24, RDB_HASH_TIMED_LISTPACK = 25, /* of 7.4: the same */
    RDB_STREAM_4 = 26, RDB_STREAM_5 = 27,              /* of 8.6 and 8.8 */
    RDB_ARRAY = 28,                                    /* of 8.8 */
    RDB_HASH_NAMES_LISTPACK = 29, RDB_HASH_TEMPLATE_LISTPACK = 30, /* of 8.10; those that name */
    RDB_HASH_NAMES_STRINGS = 31, RDB_HASH_TEMPLATE_STRINGS = 32,   /* a template are of files */
    RDB_LIBRARY = 245,
};

enum rdb_opcode { /* in a file, in the place of a type; libraries: RDB_LIBRARY */
    RDB_OPCODE_TEMPLATE = 242,
    RDB_OPCODE_SLOT_IMPORT = 243, /* of Valkey; in Redis: KEY_META, for modules */
    RDB_OPCODE_SLOT_INFO = 244,
    RDB_OPCODE_MODULE_AUX = 247,
    RDB_OPCODE_IDLE = 248,
    RDB_OPCODE_FREQUENCY = 249,
    RDB_OPCODE_AUX = 250,
    RDB_OPCODE_SIZES = 251,
    RDB_OPCODE_EXPIRE_MS = 252,
    RDB_OPCODE_EXPIRE_S = 253,
    RDB_OPCODE_SELECT = 254,
    RDB_OPCODE_END = 255,
};

enum rdb_names { RDB_NAMES_IN_LISTPACK, RDB_NAMES_AS_STRINGS }; /* of RDB_HASH_NAMES_... */
enum rdb_node { RDB_NODE_PLAIN = 1, RDB_NODE_LISTPACK = 2 }; /* of RDB_LIST_QUICKLIST_2 */

/* A length's first byte: its two highest bits, or all of it. */
#define RDB_LENGTH_14 0x40
#define RDB_LENGTH_32 0x80
#define RDB_LENGTH_64 0x81
#define RDB_NO_LENGTH 0xc0 /* and in its other bits: */
enum rdb_string { RDB_INT8, RDB_INT16, RDB_INT32, RDB_COMPRESSED };

/* --- reading ---------------------------------------------------------------------------------- */

struct rdb_source {
    struct reader bytes;
    struct arena *arena;
    const struct rdb_limits *limits;
    struct rdb_value *value;
    enum rdb_result result; /* the first thing that was wrong */
    uint64_t unpacked;
    bool has_deadlines;     /* fields are told with them */
    char *numbers;          /* room for numbers as text */
    size_t numbers_left;
};

/* Each returns false when something is wrong, and has noted what. */
bool rdb_give_up(struct rdb_source *s, enum rdb_result result);
bool rdb_corrupt_unless(struct rdb_source *s, bool right);
bool rdb_read_length(struct rdb_source *s, uint64_t *length);
bool rdb_read_string(struct rdb_source *s, struct bytes *string);
/* Memory for what the payload tells in fewer bytes. */
bool rdb_unpack(struct rdb_source *s, uint64_t size, uint8_t **memory);

/* One more element of the value; of an array its place in indexes is still to be set. */
bool rdb_add(struct rdb_source *s, struct bytes element);
bool rdb_read_array(struct rdb_source *s);
/* The value of a stream in its first to fifth form. */
bool rdb_read_stream(struct rdb_source *s, int form);

/* --- writing ---------------------------------------------------------------------------------- */

void rdb_put_length(struct buf *out, uint64_t length);
void rdb_put_string(struct buf *out, struct bytes s);

/* Where a value goes: into a payload, which is held whole, or piece by piece into a file. */
struct rdb_target {
    struct buf *out;
    /* Of a file alone. drain is called between elements, and may take what out holds; false, from
     * then on: nobody wants the rest. */
    struct bytes key;
    bool (*drain)(void *context);
    void *context;
};

static inline bool rdb_goes_on(const struct rdb_target *t)
{
    return t->drain == NULL || t->drain(t->context);
}

/* In a file the key follows it. */
void rdb_put_type(const struct rdb_target *t, enum rdb_type type);
/* Each of these puts the type and the value. timed: as for rdb_write(). */
void rdb_put_object(struct object *o, const struct settings *settings, bool timed,
                    const struct rdb_target *t);
/* The oldest form that says all of it, but for when consumers were active. */
void rdb_put_stream(struct object *o, const struct rdb_target *t);
void rdb_put_array(struct object *o, const struct rdb_target *t);

#endif
