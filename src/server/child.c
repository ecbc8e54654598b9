#include "server/child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/log.h"
#include "command/acl_user.h"
#include "resp/resp_write.h"
#include "server/server.h"

#define CHILD_FD 3 /* as import/parent.h has it */

extern char **environ;

/* This very program, so that both are of one version; with nothing of ours but its socket. */
static int spawn(int fd, char *argument, pid_t *pid)
{
    static char name[] = "avow-server";
    char *const argv[] = {name, argument, NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none, all;
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawn_file_actions_init(&actions);
    posix_spawnattr_init(&attributes);
    posix_spawn_file_actions_adddup2(&actions, fd, CHILD_FD);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    const int error = posix_spawn(pid, "/proc/self/exe", &actions, &attributes, argv, environ);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    return error;
}

static struct conn *cannot(const char *task, int error)
{
    log_error("server", "a process of this node cannot be started", "task=\"%s\" error=\"%s\"",
              task, strerror(error));
    return NULL;
}

/* A container's first process inherits the sidecars (import/sidecar.h) of children that ended. */
static void reap_orphans(void)
{
    while (getpid() == 1 && waitpid(-1, NULL, WNOHANG) > 0)
        continue;
}

struct conn *child_start(struct server *s, struct child *c, char *argument, const char *task)
{
    int pair[2];
    reap_orphans();
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
        return cannot(task, errno);
    int error = fcntl(pair[0], F_SETFL, O_NONBLOCK) == 0 ? 0 : errno;
    if (error == 0)
        error = spawn(pair[1], argument, &c->pid);
    close(pair[1]);
    if (error != 0) {
        c->pid = 0;
        close(pair[0]);
        return cannot(task, error);
    }
    struct conn *conn = conn_new(s, pair[0]);
    conn->session.is_authenticated = true;
    conn->session.user = ACL_NODE_USER;
    c->conn = conn->id;
    return conn;
}

static void close_conn(struct server *s, const struct child *c)
{
    struct conn *conn = conn_by_id(s, c->conn);
    if (conn != NULL && conn->state != CONN_CLOSED)
        conn_close(conn, "a process of this node ends");
}

bool child_has_ended(struct server *s, struct child *c)
{
    if (c->pid == 0 || waitpid(c->pid, NULL, WNOHANG) == 0)
        return false;
    c->pid = 0;
    close_conn(s, c);
    return true;
}

void child_end(struct server *s, struct child *c)
{
    if (c->pid == 0)
        return;
    kill(c->pid, SIGKILL);
    waitpid(c->pid, NULL, 0);
    c->pid = 0;
    close_conn(s, c);
}

void child_tell(struct buf *to, const char *word)
{
    resp_bulk(to, bytes_from_string(word));
}

void child_tell_tls(const struct server *s, struct buf *to)
{
    const struct tls_options *o = &s->config.tls;
    const bool is_client = *o->client_cert_file != '\0';
    child_tell(to, o->ca_file);
    child_tell(to, o->ca_dir);
    child_tell(to, is_client ? o->client_cert_file : o->cert_file);
    child_tell(to, is_client ? o->client_key_file : o->key_file);
    child_tell(to, is_client ? o->client_key_pass : o->key_pass);
}
