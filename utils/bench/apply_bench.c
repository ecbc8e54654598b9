/* apply_bench.c -- what a request costs without network, log and other threads: read as RESP and
 * encoded for the log (codec); checked, decoded, run and answered (apply), in entries of ENTRY
 * requests. Reads are run between entries, as at a node that has confirmed its leader. Not part of
 * make check.
 *
 *   make utils/bench/apply_bench && utils/bench/apply_bench [keys [part of a line's name]] */

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/panic.h"
#include "base/prng.h"
#include "keyspace/keyspace.h"
#include "machine/machine.h"
#include "resp/resp_read.h"
#include "bench.h"

#define ENTRY 25 /* as with 50 clients */
#define VALUE_SIZE 64
#define MEMBERS 100 /* of one collection */
#define SELF 1

/* Of a line's words some are made anew for each request:
 *   name@   one of the keys of that name     name%   one of a collection for each MEMBERS keys
 *   #       one of its members               .       a number               $   a value */
static const struct workload {
    const char *name, *words;
    bool is_read;
} workloads[] = {
    {"SET, new and old keys", "SET string@ $", false},
    {"SET", "SET string@ $", false},
    {"MSET of 4", "MSET string@ $ string@ $ string@ $ string@ $", false},
    {"INCR", "INCR counter@", false},
    {"LPUSH", "LPUSH list% $", false},
    {"HSET", "HSET hash% # $", false},
    {"SADD", "SADD set% #", false},
    {"ZADD", "ZADD zset% . #", false},
    {"XADD", "XADD stream% * field $", false},
    {"SADD, one large set", "SADD set member@", false},
    {"ZADD, one large set", "ZADD zset . member@", false},
    {"ZADD, its old members", "ZADD zset . member@", false},
    {"ZADD, equal scores", "ZADD names 0 member@", false},
    {"GET", "GET string@", true},
    {"LRANGE of 100", "LRANGE list% 0 99", true},
    {"HGETALL of up to 100", "HGETALL hash%", true},
    {"ZRANGE of up to 100", "ZRANGE zset% 0 -1", true},
};

struct bench {
    struct cache *cache;
    struct keyspace *keyspace;
    struct machine *machine;
    struct prng prng;
    uint64_t keys, index;
    struct buf input, requests, payload, replies;
    struct arena arena;
    double codec_s, apply_s;
};

/* --- requests --------------------------------------------------------------------------------- */

static void add_word(struct bench *b, const char *word, size_t size)
{
    char text[VALUE_SIZE + 1];
    const char last = word[size - 1];
    const int name_size = (int)size - 1;
    const uint64_t key = prng_below(&b->prng, last == '%' ? b->keys / MEMBERS + 1 : b->keys);
    if (last == '@' || last == '%')
        snprintf(text, sizeof(text), "%.*s:%012" PRIu64, name_size, word, key);
    else if (last == '#')
        snprintf(text, sizeof(text), "member:%04" PRIu64, key % MEMBERS);
    else if (last == '.')
        snprintf(text, sizeof(text), "%" PRIu64, key);
    else if (last == '$')
        snprintf(text, sizeof(text), "%0*" PRIu64, VALUE_SIZE, key);
    else
        snprintf(text, sizeof(text), "%.*s", (int)size, word);
    buf_printf(&b->input, "$%zu\r\n%s\r\n", strlen(text), text);
}

static void add_request(struct bench *b, const char *words)
{
    size_t count = 1;
    for (const char *c = words; *c != 0; c++)
        count += *c == ' ';
    buf_printf(&b->input, "*%zu\r\n", count);
    for (size_t size; count > 0; count--, words += size + 1) {
        size = strcspn(words, " ");
        add_word(b, words, size);
    }
}

static void encode_requests(struct bench *b)
{
    struct resp_reader reader = {0};
    const struct resp_limits limits = RESP_LIMITS_DEFAULT;
    struct resp_request r;
    for (size_t at = 0; at < b->input.size; at += r.consumed) {
        const struct bytes input = bytes_of(buf_data(&b->input) + at, b->input.size - at);
        if (resp_read_next(&reader, input, &limits, &r) != RESP_REQUEST)
            panic("the benchmark's own request is not understood");
        const struct request request = {.kind = REQ_COMMAND, .args = r.args,
                                        .arg_count = (uint32_t)r.arg_count};
        request_encode(&b->requests, &request);
    }
    resp_reader_clear(&reader);
}

/* --- the machine ------------------------------------------------------------------------------ */

static bool reply_begin(void *context, uint64_t batch, uint32_t ordinal, struct reply *reply,
                        void **client)
{
    (void)batch, (void)ordinal;
    struct bench *b = context;
    reply->out = &b->replies;
    reply->protocol = 2;
    *client = b;
    return true;
}

static void reply_end(void *context, uint64_t batch, uint32_t ordinal, const struct reply *reply,
                      const struct command *command)
{
    (void)context, (void)batch, (void)ordinal, (void)command;
    if (reply->errors > 0)
        panic("the benchmark's own request was refused: %s", reply->error_code);
}

static void changed(void *context, const struct exec *x, const struct key_change *change)
{
    (void)context, (void)x, (void)change;
}

static void flushed(void *context, const struct exec *x, int64_t db)
{
    (void)context, (void)x, (void)db;
}

/* Neither is any of the commands above. */
static void local(void *context, struct exec *x)
{
    (void)context, (void)x;
    panic("a command of the host's");
}

static void *waits(void *context, uint64_t batch, uint32_t ordinal, uint64_t waiter,
                   uint64_t timeout_ms)
{
    (void)context, (void)batch, (void)ordinal, (void)waiter, (void)timeout_ms;
    panic("a command that waits");
}

static const struct machine_host host = {
    .reply_begin = reply_begin,
    .reply_end = reply_end,
    .waits = waits,
    .exec = {.changed = changed, .flushed = flushed, .local = local},
};

static void apply(struct bench *b)
{
    const struct entry_head head = {.format = ENTRY_FORMAT, .count = ENTRY, .origin = SELF,
                                    .boot = 1, .batch = b->index, .clock_ms = 1000000 + b->index,
                                    .seed = b->index};
    entry_encode(&b->payload, &head, buf_bytes(&b->requests));
    const struct machine_entry entry = {.index = b->index++, .term = 1, .kind = 1,
                                        .payload = buf_bytes(&b->payload)};
    machine_apply(b->machine, &entry);
}

static void read_all(struct bench *b)
{
    struct reader requests;
    struct request r;
    struct buf names = {0};
    reader_init(&requests, buf_bytes(&b->requests));
    while (reader_left(&requests) > 0) {
        if (!request_decode(&requests, &b->arena, &r))
            panic("the benchmark's own request is not understood");
        struct reply reply = {.out = &b->replies, .protocol = 2};
        struct read_run run = {.request = &r, .now_ms = 1000000 + b->index, .reply = &reply,
                               .client = b, .names = &names};
        if (machine_read(b->machine, &run) != READ_DONE || reply.errors > 0)
            panic("the benchmark's own read was not answered");
    }
    buf_clear(&names);
}

/* --- measuring -------------------------------------------------------------------------------- */

static void run_entry(struct bench *b, const struct workload *w)
{
    buf_reset(&b->input);
    buf_reset(&b->requests);
    buf_reset(&b->payload);
    buf_reset(&b->replies);
    arena_reset(&b->arena);
    for (int i = 0; i < ENTRY; i++)
        add_request(b, w->words);
    const double start = cpu_s();
    encode_requests(b);
    const double encoded = cpu_s();
    if (w->is_read)
        read_all(b);
    else
        apply(b);
    b->codec_s += encoded - start;
    b->apply_s += cpu_s() - encoded;
    cache_turn(b->cache);
}

static void measure(struct bench *b, const struct workload *w)
{
    const uint64_t entries = b->keys / ENTRY + 1;
    b->codec_s = b->apply_s = 0;
    for (uint64_t i = 0; i < entries; i++)
        run_entry(b, w);
    const double scale = 1e6 / (double)(entries * ENTRY);
    printf("%-24s %7.2f %7.2f\n", w->name, b->codec_s * scale, b->apply_s * scale);
}

int main(int argc, char **argv)
{
    [[gnu::nonstring]] static const uint8_t hash_key[SIPHASH_KEY_SIZE] = "sixteen bytes...";
    struct bench b = {.keys = argc > 1 ? strtoull(argv[1], NULL, 10) : 500000, .index = 1};
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = open_state(disk);
    prng_seed(&b.prng, 1);
    arena_init(&b.arena);
    b.cache = cache_new(kv, (size_t)4 << 30);
    b.keyspace = keyspace_open(b.cache, hash_key);
    b.machine = machine_new(&(struct machine_options){
        .keyspace = b.keyspace, .self = SELF, .boot = 1, .host = &host, .context = &b,
        .exec_context = &b});
    printf("us of CPU a request        codec   apply\n");
    for (size_t i = 0; i < ARRAY_COUNT(workloads); i++)
        if (argc <= 2 || strstr(workloads[i].name, argv[2]) != NULL)
            measure(&b, &workloads[i]);

    machine_free(b.machine);
    keyspace_close(b.keyspace);
    cache_free(b.cache);
    kv_close(kv);
    kv_mem_disk_free(disk);
    arena_clear(&b.arena);
    buf_clear(&b.input);
    buf_clear(&b.requests);
    buf_clear(&b.payload);
    buf_clear(&b.replies);
    return 0;
}
