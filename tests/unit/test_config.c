/* test_config.c -- settings: the words of a line, rows and their limits, file and command line,
 * and that docs/CONFIG.md tells all of it. */

#include "test.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "command/secrets.h"
#include "command/settings.h"
#include "server/cluster_secret.h"
#include "server/config.h"
#include "server/config_file.h"
#include "server/config_users.h"

/* --- words ------------------------------------------------------------------------------------ */

static void check_words(const char *line, const char *const *want)
{
    struct buf words = {0};
    size_t count = 0;
    const bool is_good = config_split(bytes_from_string(line), &words, &count);
    if (want == NULL) {
        assert_false(is_good);
        buf_clear(&words);
        return;
    }
    assert_true(is_good);
    struct reader r;
    reader_init(&r, buf_bytes(&words));
    size_t i = 0;
    for (; want[i] != NULL; i++) {
        assert_true(i < count);
        const uint32_t size = reader_le32(&r);
        const struct bytes word = reader_bytes(&r, size);
        assert_true(bytes_equal(word, bytes_from_string(want[i])));
    }
    assert_int_equal(count, i);
    buf_clear(&words);
}

/* Redis's sdssplitargs: the cases of its own comment and of its test. */
static void words_are_split_as_redis_does(void **state)
{
    (void)state;
    check_words("port 7001", (const char *[]){"port", "7001", NULL});
    check_words("  a\t b  ", (const char *[]){"a", "b", NULL});
    check_words("", (const char *[]){NULL});
    check_words("save \"\"", (const char *[]){"save", "", NULL});
    check_words("x \"a b\" 'c d'", (const char *[]){"x", "a b", "c d", NULL});
    check_words("x \"\\x41\\n\\t\\\"\\\\\"", (const char *[]){"x", "A\n\t\"\\", NULL});
    check_words("x 'it\\'s \\n'", (const char *[]){"x", "it's \\n", NULL});
    check_words("x \"open", NULL);
    check_words("x 'open", NULL);
    check_words("x \"a\"b", NULL);
}

/* --- rows ------------------------------------------------------------------------------------- */

static void check_refused(const char *name, const char *value, const char *why)
{
    struct buf canonical = {0};
    struct error e = {0};
    const struct config_row *row = config_find(bytes_from_string(name));
    assert_non_null(row);
    assert_int_equal(config_check(row, bytes_from_string(value), &canonical, &e), STATUS_INVALID);
    assert_string_equal(e.text, why);
    buf_clear(&canonical);
}

/* The texts are those of redis-server 7.0.15. */
static void bad_values_are_refused_in_redis_words(void **state)
{
    (void)state;
    check_refused("maxclients", "zz", "argument couldn't be parsed into an integer");
    check_refused("maxclients", "0", "argument must be between 1 and 4294967295 inclusive");
    check_refused("timeout", "-1", "argument must be between 0 and 2147483647 inclusive");
    check_refused("protected-mode", "maybe", "argument must be 'yes' or 'no'");
    check_refused("repl-backlog-size", "1x", "argument must be a memory value");
    check_refused("maxmemory-clients", "101%",
                  "percentage argument must be less or equal to 100");
    check_refused("loglevel", "x", "argument(s) must be one of the following: debug, verbose, "
                                   "notice, warning");
    check_refused("shutdown-on-sigint", "now x", "argument(s) must be one of the following: "
                                                 "default, save, nosave, now, force");
    check_refused("save", "900", "Invalid save parameters");
    check_refused("client-output-buffer-limit", "normal 0 0",
                  "Wrong number of arguments in buffer limit configuration.");
    check_refused("client-output-buffer-limit", "nobody 0 0 0",
                  "Invalid client class specified in buffer limit configuration.");
    check_refused("lua-time-limit", "-1",
                  "argument must be between 0 and 9223372036854775807 inclusive");
}

static void set(struct config *c, const char *name, const char *value)
{
    struct buf canonical = {0};
    struct error e = {0};
    const struct config_row *row = config_find(bytes_from_string(name));
    assert_non_null(row);
    assert_int_equal(config_check(row, bytes_from_string(value), &canonical, &e), STATUS_OK);
    config_assign(c, row, buf_bytes(&canonical));
    buf_clear(&canonical);
}

static const char *get(const struct config *c, const char *name)
{
    return config_text(c, config_find(bytes_from_string(name)));
}

static void values_are_kept_in_canonical_form(void **state)
{
    (void)state;
    struct config c;
    config_init(&c);
    assert_int_equal(c.port, 6379);
    set(&c, "CACHE-SIZE", "1mb");
    assert_int_equal(c.cache_size, 1 << 20);
    assert_string_equal(get(&c, "cache-size"), "1048576");
    set(&c, "cache-size", "1m");
    assert_int_equal(c.cache_size, 1000000);
    set(&c, "protected-mode", "NO");
    assert_false(c.protected_mode);
    set(&c, "loglevel", "Nothing");
    assert_int_equal(config_log_level(&c), LOG_ERROR);
    set(&c, "shutdown-on-sigterm", "NOSAVE  now force");
    assert_string_equal(get(&c, "shutdown-on-sigterm"), "nosave now force");
    set(&c, "slave-priority", "7"); /* an alias: one value under two names */
    set(&c, "primaryauth", "x"); /* Valkey 9 writes masterauth so */
    assert_string_equal(get(&c, "replica-priority"), "7");
    set(&c, "client-output-buffer-limit", "pubsub 1mb 512kb 5");
    assert_string_equal(get(&c, "client-output-buffer-limit"),
                        "normal 0 0 0 slave 268435456 67108864 60 pubsub 1048576 524288 5");
    assert_int_equal(c.output_limits[CLIENT_PUBSUB].soft_bytes, 524288);
    config_clear(&c);
}

/* --- file and command line -------------------------------------------------------------------- */

static void write_bytes(char path[static 32], struct bytes content)
{
    strcpy(path, "/tmp/avow-config-XXXXXX");
    const int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, content.data, content.size), (ssize_t)content.size);
    close(fd);
}

static void write_file(char path[static 32], const char *text)
{
    write_bytes(path, bytes_from_string(text));
}

static enum status read_all(struct config *c, struct error *e, int argc, const char *const *argv)
{
    config_init(c);
    enum status status = config_read_arguments(c, argc, (char **)argv, e);
    return status == STATUS_OK ? config_finish(c, e) : status;
}

static void the_command_line_wins_over_the_file(void **state)
{
    (void)state;
    char path[32];
    write_file(path, "# a comment\n\nport 7001\n  bind 127.0.0.1 -::1\r\nlogfile \"/x y\"\n"
                     "requirepass secret\nmaxclients 5");
    struct config c;
    struct error e = {0};
    const char *argv[] = {path, "--port", "7002", "--cluster-init", "--maxclients", "7"};
    assert_int_equal(read_all(&c, &e, 6, argv), STATUS_OK);
    assert_int_equal(c.port, 7002);
    assert_int_equal(c.peer_port, 17002);
    assert_int_equal(c.maxclients, 7);
    assert_true(c.cluster_init);
    assert_string_equal(c.bind, "127.0.0.1 -::1");
    assert_string_equal(c.logfile, "/x y");
    assert_int_equal(c.initial_count, 1); /* replicated: for a new cluster */
    assert_string_equal(c.initial[0].name, "requirepass");
    assert_string_equal(c.initial[0].value, "secret");
    config_clear(&c);
    unlink(path);
}

static void a_device_is_no_file_to_rewrite(void **state)
{
    (void)state;
    struct config c;
    struct error e = {0};
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){"/dev/null"}), STATUS_OK);
    assert_null(c.file);
    assert_false(c.is_from_stream);
    config_clear(&c);
}

static void the_command_line_is_taken_in_the_forms_of_redis(void **state)
{
    (void)state;
    struct config c;
    struct error e = {0};
    const char *argv[] = {"--save 60 1", "--save", "--port 7002", "--logfile '/x y'",
                          "--bind 127.0.0.1", "-::1", "--masterauth", "a \"b"};
    assert_int_equal(read_all(&c, &e, ARRAY_COUNT(argv), argv), STATUS_OK);
    assert_string_equal(get(&c, "save"), "");
    assert_int_equal(c.port, 7002);
    assert_string_equal(c.logfile, "/x y");
    assert_string_equal(c.bind, "127.0.0.1 -::1");
    assert_string_equal(c.masterauth, "a \"b");
    config_clear(&c);
    assert_int_not_equal(read_all(&c, &e, 1, (const char *[]){"--masterauth 'secret"}), STATUS_OK);
    assert_string_equal(e.text, "--masterauth: unbalanced quotes");
    config_clear(&c);
    assert_int_not_equal(read_all(&c, &e, 1, (const char *[]){"--"}), STATUS_OK);
    config_clear(&c);
}

static void check_bytes_error(struct bytes content, const char *behind_path)
{
    char path[32];
    write_bytes(path, content);
    struct config c;
    struct error e = {0};
    assert_int_not_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
    assert_int_equal(strncmp(e.text, path, strlen(path)), 0);
    assert_string_equal(e.text + strlen(path), behind_path);
    config_clear(&c);
    unlink(path);
}

static void check_file_error(const char *text, const char *behind_path)
{
    check_bytes_error(bytes_from_string(text), behind_path);
}

static void what_is_no_text_is_refused_by_its_line(void **state)
{
    (void)state;
    static const char zero[] = ": a zero byte: save the file as UTF-8 text, not as UTF-16";
    char long_line[CONFIG_LINE_MAX + 10], want[128];
    snprintf(want, sizeof(want), ":2%s", zero);
    check_bytes_error(BYTES("port 1\nport\0 2\n"), want);
    check_bytes_error(BYTES("port 1\n\0"), want);
    check_bytes_error(BYTES("port 1\n# \0\n"), want);
    snprintf(want, sizeof(want), ":1%s", zero);
    check_bytes_error(BYTES("\xff\xfep\0o\0r\0t\0 \0001\0\n\0"), want);
    check_bytes_error(BYTES("\0p\0o\0r\0t\0 \0001\0\n"), want);
    check_file_error("port 1\rmaxclients 5\r",
                     ":1: a carriage return within the line: end lines with LF or CRLF");
    memset(long_line, 'x', sizeof(long_line) - 1);
    long_line[sizeof(long_line) - 1] = '\0';
    check_file_error(long_line, ":1: line is longer than 262144 bytes");
}

static void a_file_of_an_editor_for_windows_is_read(void **state)
{
    (void)state;
    char path[32];
    write_file(path, "\xef\xbb\xbfport 7001\r\n\r\nmaxclients 5\r\naclfile \"\"\r\n");
    struct config c;
    struct error e = {0};
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
    assert_int_equal(c.port, 7001);
    assert_int_equal(c.maxclients, 5);
    assert_int_equal(config_rewrite(&c, &e), STATUS_OK);
    config_clear(&c);
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
    assert_int_equal(c.port, 7001);
    config_clear(&c);
    unlink(path);
}

/* Its source is the cluster's matter now; under the older name it is told as well. */
static void the_file_of_a_replica_is_taken_and_told(void **state)
{
    (void)state;
    static const char *const lines[] = {"replicaof 10.0.0.1 6379\n", "slaveof 10.0.0.1 6379\n"};
    for (size_t i = 0; i < ARRAY_COUNT(lines); i++) {
        char path[32];
        struct config c;
        struct error e = {0};
        write_file(path, lines[i]);
        assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
        buf_append_u8(&c.notes, '\0');
        assert_non_null(strstr((const char *)buf_data(&c.notes), "'replicaof' has no effect"));
        config_clear(&c);
        unlink(path);
    }
}

static void lines_of_save_add_up_and_percentiles_have_an_effect(void **state)
{
    (void)state;
    char path[32];
    struct config c;
    struct error e = {0};
    write_file(path, "save 1 2\nsave \"\"\nsave 900 1\nsave 300 10 60 10000\n"
                     "latency-tracking-info-percentiles 90 99\n");
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
    assert_string_equal(get(&c, "save"), "900 1 300 10 60 10000");
    assert_string_equal(c.latency_percentiles, "90 99");
    buf_append_u8(&c.notes, '\0');
    assert_null(strstr((const char *)buf_data(&c.notes), "percentiles"));
    config_clear(&c);
    unlink(path);
}

static void errors_name_line_and_directive(void **state)
{
    (void)state;
    check_file_error("port 1\nmaxclient 5\n", ":2: unknown directive 'maxclient'");
    check_file_error("port\n", ":1: wrong number of values for 'port'");
    check_file_error("port 1 2\n", ":1: wrong number of values for 'port'");
    check_file_error("\n\nport x\n",
                     ":3: 'port': argument couldn't be parsed into an integer");
    check_file_error("dir \"x\n", ":1: unbalanced quotes");
    check_file_error("maxmemory lots\n", ":1: 'maxmemory': argument must be a memory value");
}

static void check_argument_error(int argc, const char *const *argv, const char *text)
{
    struct config c;
    struct error e = {0};
    assert_int_not_equal(read_all(&c, &e, argc, argv), STATUS_OK);
    assert_non_null(strstr(e.text, text));
    config_clear(&c);
}

static void settings_that_cannot_be_are_refused(void **state)
{
    (void)state;
    check_argument_error(1, (const char *[]){"/nonexistent/avow.conf"}, "cannot open");
    check_argument_error(2, (const char *[]){"--prot", "1"}, "unknown directive 'prot'");
    check_argument_error(2, (const char *[]){"--aclfile", "/nonexistent/users.acl"}, "cannot open");
    check_argument_error(2, (const char *[]){"--dbfilename", "a/b"}, "dbfilename");
    check_argument_error(3, (const char *[]){"--rename-command", "nothing", "x"}, "no command");
    check_argument_error(4, (const char *[]){"--port", "5", "--peer-port", "5"}, "both 5");
    check_argument_error(2, (const char *[]){"--port", "60000"}, "set peer-port");
    check_argument_error(2, (const char *[]){"--heartbeat-ticks", "20"}, "election-ticks");
    check_argument_error(4, (const char *[]){"--cluster-secret", "a", "--cluster-secret-file", "b"},
                         "not both");
}

static void check_warning(const char *option, const char *value, bool is_warned)
{
    struct config c;
    struct error e = {0};
    assert_int_equal(read_all(&c, &e, 2, (const char *[]){option, value}), STATUS_OK);
    struct bytes rest = buf_bytes(&c.warnings), line;
    if (config_cut_line(&rest, &line) != is_warned || rest.size > 0)
        fail_msg("%s %s", option, value);
    config_clear(&c);
}

static void what_is_no_host_is_taken_with_a_warning(void **state)
{
    (void)state;
    static const char *const good[] = {"", "db", "Db_1.example-a.org.", "10.0.0.1", "::1", "fd::",
                                       "fe80::1%eth0", "1:2:3:4:5:6:7:8", "::ffff:10.0.0.1"};
    static const char *const bad[] = {"db:7000", "10.0.0.1:7000", "http://db", "a,b", "a b", "a\nb",
                                      "[::1]", "[::1]:7000", "db:", ":", "a:1:2", "node::1", "*"};
    for (size_t i = 0; i < ARRAY_COUNT(good); i++)
        check_warning("--announce-host", good[i], false);
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        check_warning("--announce-host", bad[i], true);
        check_warning("--announce-http-host", bad[i], true);
    }
    char too_long[300] = "";
    memset(too_long, 'a', sizeof(too_long) - 1);
    check_warning("--announce-host", too_long, true);
    check_warning("--peer", "a:1 [::1]:2  ::1:3", false);
    check_warning("--peer", "a:1,b:2", true);
    check_warning("--peer", "a:1 tcp://b:2", true);
}

static void write_user_file(char path[static 32])
{
    write_file(path, "# people\r\nuser ann on >secret ~a:* +@read (~b:* +@write)\r\n\r\n"
                     "user default off\r\n");
}

static void users_of_files_are_what_a_cluster_begins_with(void **state)
{
    (void)state;
    char path[32], users[32], text[128];
    struct config c;
    struct error e = {0};
    write_user_file(users);
    snprintf(text, sizeof(text), "aclfile %s\n", users);
    write_file(path, text);
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
    assert_int_equal(c.user_count, 2);
    struct buf command = {0};
    struct bytes words[32];
    config_user_command(&c, 0, &command);
    const size_t count = config_words(buf_bytes(&command), words, ARRAY_COUNT(words));
    assert_true(count >= 8);
    assert_true(bytes_equal(words[1], BYTES("setuser")) && bytes_equal(words[2], BYTES("ann")));
    for (size_t i = 0; i < count; i++) /* a password travels as its hash */
        assert_false(bytes_equal(words[i], BYTES(">secret")));
    assert_true(*bytes_data(words[count - 1]) == '(');
    buf_clear(&command);
    config_clear(&c);

    snprintf(text, sizeof(text), "user bob on nopass\naclfile %s\n", users);
    unlink(path);
    write_file(path, text);
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_INVALID);
    assert_non_null(strstr(e.text, "only one of them"));
    config_clear(&c);
    unlink(path);
    unlink(users);

    write_file(users, "# who may come\n"); /* a failed export: it would open the database unheard */
    snprintf(text, sizeof(text), "aclfile %s\n", users);
    write_file(path, text);
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
    buf_append_u8(&c.notes, 0);
    assert_non_null(strstr((const char *)buf_data(&c.notes), "names no user"));
    config_clear(&c);
    unlink(path);
    unlink(users);
    check_file_error("user ann +nothing\n",
                     ":1: user 'ann': Error in ACL SETUSER modifier '+nothing': Unknown command or "
                     "category name in ACL");
    check_file_error("user ann on secret\n", ":1: user 'ann': a word is no rule, or a wrong "
                                             "password or hash; a password begins with '>'");
}

/* The words behind ACL SETUSER for the user of a line of aclfile. */
static void check_user(const char *line, const char *want)
{
    struct config c;
    struct error e = {0};
    struct buf command = {0}, text = {0};
    struct bytes words[16];
    config_init(&c);
    assert_int_equal(config_add_acl_line(&c, bytes_from_string(line), "here", &e), STATUS_OK);
    config_user_command(&c, 0, &command);
    const size_t count = config_words(buf_bytes(&command), words, ARRAY_COUNT(words));
    for (size_t i = 2; i < count; i++)
        buf_printf(&text, "%s%.*s", i > 2 ? " " : "", (int)words[i].size,
                   (const char *)words[i].data);
    buf_append_u8(&text, 0);
    assert_string_equal((const char *)buf_data(&text), want);
    buf_clear(&text);
    buf_clear(&command);
    config_clear(&c);
}

#define FIRST_RULES " reset resetchannels sanitize-payload "

/* With +@hyperloglog it would get the commands that a later version adds there. */
static void a_user_of_a_file_gets_no_category_that_it_does_not_name(void **state)
{
    (void)state;
    check_user("user ann +pfadd +pfcount +pfmerge", "ann" FIRST_RULES "+pfadd +pfcount +pfmerge");
}

static void lines_of_an_acl_file_mean_what_they_mean_to_redis(void **state)
{
    (void)state;
    check_user("user o'neil ~it's &\"a\"", "o'neil" FIRST_RULES "%RW~it's &\"a\"");
    check_user("user ann >pa\"ss\"",
               "ann" FIRST_RULES
               "#94719754927f4de069c1e970d2caccabdf25d7afaa71e54e6af096d8048c6e7e");
    check_user("user ann \"(+get ~a)\"", "ann" FIRST_RULES "(resetchannels %RW~a +get)");

    struct buf line = {0};
    buf_append_string(&line, "user ann");
    for (int i = 0; i < 5000; i++)
        buf_append_string(&line, " ~a");
    buf_append_u8(&line, 0);
    check_user((const char *)buf_data(&line), "ann" FIRST_RULES "%RW~a");
    buf_clear(&line);
}

static void rules_that_only_other_servers_know_are_left_out_and_named(void **state)
{
    (void)state;
    check_user("user ann +@all -VADD -json.set -@search +ft.config|get -get",
               "ann" FIRST_RULES "+@all -get");
    check_user("user ann (+vadd +get ~a -@json) +set",
               "ann" FIRST_RULES "+set (resetchannels %RW~a +get)");
    check_user("user ann \"(+vadd +get -@json)\" (+vsim)",
               "ann" FIRST_RULES "(resetchannels +get) (resetchannels)");
    check_user("user -vadd ~-vadd &(+vadd)", "-vadd" FIRST_RULES "%RW~-vadd &(+vadd)");
    check_file_error("user ann +@all -vadd -flushal\n",
                     ":1: user 'ann': Error in ACL SETUSER modifier '-flushal': Unknown command or "
                     "category name in ACL");

    static const char *const wrong[] = {"-vad",   "-@serch",    "-@vadd",  "-json",     "-json.",
                                        "-js.set", "-config|vadd", "-vadd)", "(-vadd", "vadd",
                                        "-json.set,-flushall", "-vadd|a,-flushall"};
    struct config c;
    struct error e = {0};
    config_init(&c);
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        const struct bytes words[] = {BYTES("ann"), BYTES("-vrem"), bytes_from_string(wrong[i])};
        if (config_add_user(&c, words, ARRAY_COUNT(words), "here", &e) != STATUS_INVALID)
            fail_msg("%s", wrong[i]);
    }
    const struct bytes line = BYTES("user ann -trimslots \">a -vadd\" \"(+get +@bloom)\"");
    assert_int_equal(config_add_acl_line(&c, line, "here", &e), STATUS_OK);
    buf_append_u8(&c.notes, 0);
    assert_string_equal((const char *)buf_data(&c.notes),
                        "here: user 'ann': left out, as there is no such command or category "
                        "here: -trimslots +@bloom\n");
    config_clear(&c);

    const char *arguments[] = {"--rename-command", "JSON.DEBUG", "x"};
    assert_int_equal(read_all(&c, &e, 3, arguments), STATUS_OK);
    assert_int_equal(c.rename_count, 0);
    buf_append_u8(&c.notes, 0);
    assert_non_null(strstr((const char *)buf_data(&c.notes), "'JSON.DEBUG' is not renamed"));
    config_clear(&c);
}

static void all_mistakes_of_a_file_are_told_at_once(void **state)
{
    (void)state;
    char path[32], want[256];
    struct config c;
    struct error e = {0};
    write_file(path, "port x\nappendfsync no\nlookahead 16\nmaxclient 5\nloadmodule a.so\n");
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_INVALID);
    snprintf(want, sizeof(want), "%s:1: 'port': argument couldn't be parsed into an integer\n"
             "%s:4: unknown directive 'maxclient'\n"
             "%s:5: 'loadmodule': there are no modules here: leave it out\n", path, path, path);
    assert_true(bytes_equal(buf_bytes(&c.mistakes), bytes_from_string(want)));
    snprintf(want, sizeof(want), "%s:2: 'appendfsync' has no effect: every acknowledged write is "
             "on disk on a majority\n%s:3: 'lookahead' is of a later version of Redis or Valkey, "
             "and has no effect\n", path, path);
    assert_true(bytes_equal(buf_bytes(&c.notes), bytes_from_string(want)));
    config_clear(&c);
    unlink(path);
}

static void files_include_others(void **state)
{
    (void)state;
    char path[32], other[32], text[128];
    struct config c;
    struct error e = {0};
    write_file(other, "port 7009\nrename-command FLUSHALL \"\"\nrename-command get fetch\n");
    snprintf(text, sizeof(text), "port 7001\ninclude %s\ninclude /nonexistent/*.conf\n", other);
    write_file(path, text);
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
    assert_int_equal(c.port, 7009);
    struct bytes meant;
    assert_false(config_meant_command(&c, BYTES("flushall"), &meant));
    assert_false(config_meant_command(&c, BYTES("GET"), &meant));
    assert_true(config_meant_command(&c, BYTES("Fetch"), &meant));
    assert_true(bytes_equal(meant, BYTES("get")));
    assert_true(config_meant_command(&c, BYTES("set"), &meant));
    config_clear(&c);
    snprintf(text, sizeof(text), "include %s\n", path);
    FILE *f = fopen(path, "w"); /* a circle */
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_INVALID);
    assert_non_null(strstr(e.text, "include each other"));
    config_clear(&c);
    unlink(path);
    unlink(other);
}

/* A link to itself: rights would not keep root out. */
static void a_folder_that_cannot_be_read_is_not_taken_for_empty(void **state)
{
    (void)state;
    char folder[32], text[64], want[128];
    write_file(folder, "");
    unlink(folder);
    assert_int_equal(symlink(folder, folder), 0);
    snprintf(text, sizeof(text), "include %s/*.conf\n", folder);
    snprintf(want, sizeof(want), ":1: cannot look for %s/*.conf: a folder cannot be read", folder);
    check_file_error(text, want);
    snprintf(text, sizeof(text), "include %s/a.conf\n", folder);
    snprintf(want, sizeof(want), ":1: cannot open %s/a.conf: %s", folder, strerror(ELOOP));
    check_file_error(text, want);
    unlink(folder);
}

static bool listings_fail;

/* What it opens for a listing is no folder any more. */
DIR *opendir(const char *path)
{
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    if (folder != NULL && listings_fail) {
        const int other = open("/dev/null", O_RDONLY | O_CLOEXEC);
        assert_int_equal(dup2(other, fd), fd);
        close(other);
    }
    return folder;
}

static void a_listing_that_fails_has_not_ended(void **state)
{
    (void)state;
    listings_fail = true;
    check_file_error("include /*.none\n", ":1: cannot look for /*.none: a folder cannot be read");
    listings_fail = false;
}

static void percentiles_are_shown_as_they_were_written(void **state)
{
    (void)state;
    struct config c;
    config_init(&c);
    assert_string_equal(get(&c, "latency-tracking-info-percentiles"), "50 99 99.9");
    config_clear(&c);
}

static void check_text(const char *path, const char *want)
{
    char text[256] = "";
    FILE *f = fopen(path, "r");
    assert_non_null(f);
    text[fread(text, 1, sizeof(text) - 1, f)] = '\0';
    fclose(f);
    assert_string_equal(text, want);
}

/* What was not touched stays as it was written; what changed is replaced; the rest is appended. */
static void rewrite_keeps_comments_and_order(void **state)
{
    (void)state;
    char path[32];
    write_file(path, "# mine\nport 7001\ntimeout 3\ntimeout 4\nrequirepass x\n");
    struct config c;
    struct error e = {0};
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
    set(&c, "timeout", "9");
    set(&c, "proc-title-template", "a \"b\"");
    assert_int_equal(config_rewrite(&c, &e), STATUS_OK);
    config_clear(&c);

    check_text(path, "# mine\nport 7001\ntimeout 9\nrequirepass x\n"
                     "proc-title-template \"a \\\"b\\\"\"\n");
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
    assert_string_equal(get(&c, "proc-title-template"), "a \"b\"");
    config_clear(&c);
    unlink(path);
}

static bool stat_fails;

int stat(const char *path, struct stat *info)
{
    if (!stat_fails)
        return fstatat(AT_FDCWD, path, info, 0);
    errno = EIO;
    return -1;
}

static void rewrite_fails_where_it_cannot_keep_the_rights(void **state)
{
    (void)state;
    char path[32];
    struct config c;
    struct error e = {0};
    write_file(path, "requirepass x\n");
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
    set(&c, "timeout", "9");
    stat_fails = true;
    const enum status status = config_rewrite(&c, &e);
    stat_fails = false;
    assert_int_equal(status, STATUS_IO);
    assert_non_null(strstr(e.text, strerror(EIO)));
    check_text(path, "requirepass x\n");
    config_clear(&c);
    unlink(path);
}

static void rewrite_wins_over_included_files_and_copies_nothing_of_them(void **state)
{
    (void)state;
    char path[32], other[32], text[256];
    struct config c;
    struct error e = {0};
    write_file(other, "timeout 5\nhz 5\nprotected-mode no\nmasterauth secret\n");
    snprintf(text, sizeof(text), "timeout 3\nhz 3\nmasterauth x\ninclude %s\nhz 4\n", other);
    write_file(path, text);
    snprintf(text, sizeof(text), "timeout 9\nhz 3\nmasterauth x\ninclude %s\nhz 4\n"
                                 "timeout 9\nprotected-mode yes\n", other);
    assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
    set(&c, "timeout", "9");
    set(&c, "protected-mode", "yes");
    for (int i = 0; i < 2; i++) {
        assert_int_equal(config_rewrite(&c, &e), STATUS_OK);
        config_clear(&c);
        assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
        assert_int_equal(c.timeout, 9);
        assert_true(c.protected_mode);
        assert_string_equal(get(&c, "hz"), "4");
        check_text(path, text);
    }
    config_clear(&c);
    unlink(path);
    unlink(other);
}

static void rewrite_takes_the_command_line_but_for_cluster_init(void **state)
{
    (void)state;
    char path[32];
    struct config c;
    struct error e = {0};
    write_file(path, "cluster-init no\n");
    const char *argv[] = {path, "--cluster-init", "--port", "7001", "--peer-port", "7002"};
    assert_int_equal(read_all(&c, &e, ARRAY_COUNT(argv), argv), STATUS_OK);
    assert_int_equal(config_rewrite(&c, &e), STATUS_OK);
    check_text(path, "cluster-init no\nport 7001\npeer-port 7002\n");
    config_clear(&c);
    unlink(path);
}

/* What REWRITE leaves alone, and what is looked at together with other settings or with files. */
static bool is_for_others(const struct config_row *row)
{
    static const char *const names[] = {
        "save", "peer-port", "cluster-init", "port", "tls-port", "tls-replication", "aclfile",
        "heartbeat-ticks", "dbfilename", "tls-cluster"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(row->name, names[i]) == 0)
            return true;
    return (row->flags & CONFIG_ALIAS) != 0;
}

/* Whatever CONFIG SET takes, or a command line, the next start reads, and to the same. */
static void what_rewrite_writes_is_read_again(void **state)
{
    (void)state;
    char path[32], much[100000];
    const char *const values[] = {
        "", " ", "a b", "\"", "\\", "'", "#", "x\n", "a\r\ny 1", "\t", "\x01",
        "\x7f", "\xc3\xa4", "\xff",
        "0", "1", "-1", "100%", "1gb", "yes", "no", "a'b\"c", "a #b", "-x", "--port", "700", "644",
        "{title} {listen-addr}", "900 1", "50 99 99.9", "0 200 800", "normal 0 0 0", "\"\"",
        much,
    };
    struct error e = {0};
    const struct config_row *row;
    memset(much, 'x', sizeof(much) - 1);
    much[sizeof(much) - 1] = '\0';
    for (size_t n = 0; (row = config_row_at(n)) != NULL; n++) {
        for (size_t i = 0; i < ARRAY_COUNT(values); i++) {
            struct buf canonical = {0};
            struct config c;
            if (is_for_others(row) ||
                config_check(row, bytes_from_string(values[i]), &canonical, &e) != STATUS_OK) {
                buf_clear(&canonical);
                continue;
            }
            write_file(path, "port 7001\n");
            assert_int_equal(read_all(&c, &e, 1, (const char *[]){path}), STATUS_OK);
            config_assign(&c, row, buf_bytes(&canonical));
            buf_clear(&canonical);
            char want[512];
            snprintf(want, sizeof(want), "%s", config_text(&c, row));
            const enum status status = config_rewrite(&c, &e);
            config_clear(&c);
            assert_true(status == STATUS_OK || values[i] == much);
            if (read_all(&c, &e, 1, (const char *[]){path}) != STATUS_OK)
                fail_msg("%s '%s': %s", row->name, values[i], e.text);
            if (status == STATUS_OK && *want != ' ' &&
                strncmp(config_text(&c, row), want, sizeof(want) - 1) != 0)
                fail_msg("%s '%s' -> '%s'", row->name, want, config_text(&c, row));
            config_clear(&c);
            unlink(path);
        }
    }
}

/* The log store's folder is DIR/log: a log file there was refused by RocksDB in riddles. */
static void a_log_file_may_not_lie_where_the_node_keeps_its_data(void **state)
{
    (void)state;
    struct config c;
    struct error e = {0};
    char dir[] = "/tmp/avow-config-XXXXXX", path[64], roundabout[64];
    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof(path), "%s/log", dir);
    snprintf(roundabout, sizeof(roundabout), "%s/../%s/log", dir, strrchr(dir, '/') + 1);
    const char *const refused[][2] = {{"--logfile", path},
                                      {"--logfile", roundabout},
                                      {"--pidfile", path}};
    for (size_t i = 0; i < ARRAY_COUNT(refused); i++) {
        const char *const words[] = {"--dir", dir, refused[i][0], refused[i][1]};
        assert_int_equal(read_all(&c, &e, 4, words), STATUS_INVALID);
        assert_non_null(strstr(e.text, refused[i][0] + 2));
        assert_non_null(strstr(e.text, "the node keeps its own data under 'log' in dir"));
        config_clear(&c);
    }
    snprintf(path, sizeof(path), "%s/avow.log", dir);
    assert_int_equal(read_all(&c, &e, 4, (const char *[]){"--dir", dir, "--logfile", path}),
                     STATUS_OK);
    config_clear(&c);
    assert_int_equal(read_all(&c, &e, 4, (const char *[]){"--dir", dir, "--logfile", "/x/log"}),
                     STATUS_OK);
    config_clear(&c);
    assert_int_equal(read_all(&c, &e, 2, (const char *[]){"--logfile", "log"}), STATUS_INVALID);
    config_clear(&c);
    rmdir(dir);
}

/* --- docs/CONFIG.md, of which avow.conf(5) is made -------------------------------------------- */

struct page {
    char *text;
    char section[64]; /* the last "## heading" seen */
    char *line, *rest;
};

static void page_open(struct page *p)
{
    char path[512];
    const char *srcdir = getenv("srcdir");
    snprintf(path, sizeof(path), "%s/docs/CONFIG.md", srcdir == NULL ? "." : srcdir);
    FILE *f = fopen(path, "re");
    assert_non_null(f);
    *p = (struct page){.text = calloc(1, 1 << 16)};
    assert_in_range(fread(p->text, 1, (1 << 16) - 1, f), 1, (1 << 16) - 2);
    fclose(f);
    p->rest = p->text;
}

static bool page_line(struct page *p)
{
    p->line = strsep(&p->rest, "\n");
    if (p->line != NULL && strncmp(p->line, "## ", 3) == 0)
        snprintf(p->section, sizeof(p->section), "%s", p->line + 3);
    return p->line != NULL;
}

/* The next "| name | default | meaning |" below "## section"; a star behind the name is kept. */
static bool page_row(struct page *p, const char *section, char **name, char **value)
{
    while (page_line(p)) {
        if (strcmp(p->section, section) != 0 || strncmp(p->line, "| ", 2) != 0 ||
            strncmp(p->line, "| directive ", 12) == 0)
            continue;
        *name = p->line + 2;
        char *end = strstr(*name, " | ");
        assert_non_null(end);
        *end = '\0';
        *value = end + 3;
        end = strstr(*value, " | ");
        assert_non_null(end);
        *end = '\0';
        if (**value == '`') {
            (*value)++;
            end[-1] = '\0';
        }
        if (strcmp(*value, "none") == 0)
            *value = end;
        return true;
    }
    free(p->text);
    return false;
}

static void look_at_section(const char *section, bool seen[static CONFIG_ROWS_MAX])
{
    struct page p;
    char *name, *value;
    page_open(&p);
    while (page_row(&p, section, &name, &value)) {
        char *star = strchr(name, '*');
        if (star != NULL)
            *star = '\0';
        const struct config_row *row = config_find(bytes_from_string(name));
        if (row == NULL || row->flags & (CONFIG_ALIAS | CONFIG_REMEMBERED))
            fail_msg("CONFIG.md has a row '%s', which is no local directive", name);
        seen[config_row_number(row)] = true;
        const bool may_be_set = (row->flags & (CONFIG_FIXED | CONFIG_PROTECTED)) == 0;
        if (may_be_set != (star != NULL))
            fail_msg("CONFIG.md: '%s' %s by CONFIG SET", name,
                     may_be_set ? "can be changed" : "cannot be changed");
        struct buf canonical = {0};
        struct error e = {0};
        if (config_check(row, bytes_from_string(value), &canonical, &e) != STATUS_OK ||
            !bytes_equal(buf_bytes(&canonical), bytes_from_string(row->text)))
            fail_msg("CONFIG.md: the default of '%s' is '%s', not '%s'", name, row->text, value);
        buf_clear(&canonical);
    }
}

static void the_page_lists_every_local_directive(void **state)
{
    (void)state;
    bool seen[CONFIG_ROWS_MAX] = {false};
    look_at_section("Local directives", seen);
    look_at_section("TLS", seen);
    const struct config_row *row;
    for (size_t n = 0; (row = config_row_at(n)) != NULL; n++)
        if (!seen[n] && !(row->flags & (CONFIG_ALIAS | CONFIG_REMEMBERED)))
            fail_msg("CONFIG.md lacks the local directive '%s'", row->name);
}

static bool setting_value_is(const struct setting *setting, const char *a, const char *b)
{
    struct settings parsed;
    struct buf printed[2] = {{0}, {0}};
    const char *const texts[] = {a, b};
    bool is_good = true;
    for (int i = 0; i < 2 && is_good; i++) {
        void *field = (char *)&parsed + setting->field;
        settings_init(&parsed);
        is_good = setting->parse(bytes_from_string(texts[i]), field);
        if (is_good)
            setting->print(field, &printed[i]);
    }
    is_good = is_good && bytes_equal(buf_bytes(&printed[0]), buf_bytes(&printed[1]));
    buf_clear(&printed[0]);
    buf_clear(&printed[1]);
    return is_good;
}

static void the_page_lists_every_replicated_directive(void **state)
{
    (void)state;
    size_t listed = 0, count = 0;
    struct page p;
    char *name, *value;
    page_open(&p);
    while (page_row(&p, "Replicated directives", &name, &value)) {
        const struct setting *setting = setting_find(bytes_from_string(name));
        if (setting == NULL || strcmp(setting->name, name) != 0)
            fail_msg("CONFIG.md has a row '%s', which is no replicated directive", name);
        else if (!setting_value_is(setting, setting->default_value, value))
            fail_msg("CONFIG.md: the default of '%s' is '%s', not '%s'", name,
                     setting->default_value, value);
        listed++;
    }
    while (setting_at(count) != NULL)
        count++;
    assert_int_equal(listed, count);
}

static void the_page_lists_every_remembered_directive(void **state)
{
    (void)state;
    size_t listed = 0, count = 0;
    struct page p;
    page_open(&p);
    while (page_line(&p)) {
        if (strcmp(p.section, "Remembered directives") != 0 || strchr(p.line, '`') != NULL ||
            strchr(p.line, '-') == NULL) /* the list is the lines that are names and commas */
            continue;
        for (char *name; (name = strsep(&p.line, ", .")) != NULL;) {
            if (*name == '\0')
                continue;
            const struct config_row *row = config_find(bytes_from_string(name));
            if (row == NULL || !(row->flags & CONFIG_REMEMBERED))
                fail_msg("CONFIG.md lists '%s', which is no remembered directive", name);
            listed++;
        }
    }
    free(p.text);
    const struct config_row *row;
    for (size_t n = 0; (row = config_row_at(n)) != NULL; n++)
        count += (row->flags & CONFIG_REMEMBERED) != 0;
    assert_int_equal(listed, count);
}

static bool ends_in(const char *name, const char *end)
{
    return strlen(name) >= strlen(end) && strcmp(name + strlen(name) - strlen(end), end) == 0;
}

/* CONFIG SET is shown to others without them. */
static void settings_that_are_passwords_are_known_as_such(void **state)
{
    (void)state;
    const struct config_row *row;
    for (size_t n = 0; (row = config_row_at(n)) != NULL; n++) {
        const bool is_secret = row->flags & CONFIG_SECRET || ends_in(row->name, "auth") ||
                               ends_in(row->name, "-pass") || ends_in(row->name, "secret");
        if (secrets_is_setting(bytes_from_string(row->name)) != is_secret)
            fail_msg("%s", row->name);
    }
}

static bool chmod_fails;

int chmod(const char *path, mode_t mode)
{
    if (!chmod_fails)
        return fchmodat(AT_FDCWD, path, mode, 0);
    errno = EIO;
    return -1;
}

static void a_secret_is_protected_although_the_first_start_failed(void **state)
{
    (void)state;
    char dir[] = "secret-test-XXXXXX", path[64], secret[PEER_SECRET_MAX];
    struct config c;
    struct error e = {0};
    struct stat info;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(read_all(&c, &e, 2, (const char *[]){"--dir", dir}), STATUS_OK);
    chmod_fails = true;
    const enum status status = cluster_secret_find(&c, true, secret, &e);
    chmod_fails = false;
    assert_int_equal(status, STATUS_IO);
    assert_int_equal(cluster_secret_find(&c, true, secret, &e), STATUS_OK);
    snprintf(path, sizeof(path), "%s/secret", dir);
    assert_int_equal(stat(path, &info), 0);
    assert_int_equal(info.st_mode & 0777, 0600);
    unlink(path);
    assert_int_equal(rmdir(dir), 0);
    config_clear(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_that_are_passwords_are_known_as_such),
        cmocka_unit_test(words_are_split_as_redis_does),
        cmocka_unit_test(bad_values_are_refused_in_redis_words),
        cmocka_unit_test(values_are_kept_in_canonical_form),
        cmocka_unit_test(the_command_line_wins_over_the_file),
        cmocka_unit_test(a_device_is_no_file_to_rewrite),
        cmocka_unit_test(the_command_line_is_taken_in_the_forms_of_redis),
        cmocka_unit_test(what_is_no_text_is_refused_by_its_line),
        cmocka_unit_test(a_file_of_an_editor_for_windows_is_read),
        cmocka_unit_test(the_file_of_a_replica_is_taken_and_told),
        cmocka_unit_test(lines_of_save_add_up_and_percentiles_have_an_effect),
        cmocka_unit_test(errors_name_line_and_directive),
        cmocka_unit_test(settings_that_cannot_be_are_refused),
        cmocka_unit_test(what_is_no_host_is_taken_with_a_warning),
        cmocka_unit_test(users_of_files_are_what_a_cluster_begins_with),
        cmocka_unit_test(a_user_of_a_file_gets_no_category_that_it_does_not_name),
        cmocka_unit_test(lines_of_an_acl_file_mean_what_they_mean_to_redis),
        cmocka_unit_test(rules_that_only_other_servers_know_are_left_out_and_named),
        cmocka_unit_test(all_mistakes_of_a_file_are_told_at_once),
        cmocka_unit_test(files_include_others),
        cmocka_unit_test(percentiles_are_shown_as_they_were_written),
        cmocka_unit_test(a_folder_that_cannot_be_read_is_not_taken_for_empty),
        cmocka_unit_test(a_listing_that_fails_has_not_ended),
        cmocka_unit_test(a_secret_is_protected_although_the_first_start_failed),
        cmocka_unit_test(rewrite_keeps_comments_and_order),
        cmocka_unit_test(rewrite_fails_where_it_cannot_keep_the_rights),
        cmocka_unit_test(rewrite_takes_the_command_line_but_for_cluster_init),
        cmocka_unit_test(rewrite_wins_over_included_files_and_copies_nothing_of_them),
        cmocka_unit_test(what_rewrite_writes_is_read_again),
        cmocka_unit_test(a_log_file_may_not_lie_where_the_node_keeps_its_data),
        cmocka_unit_test(the_page_lists_every_local_directive),
        cmocka_unit_test(the_page_lists_every_replicated_directive),
        cmocka_unit_test(the_page_lists_every_remembered_directive),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
