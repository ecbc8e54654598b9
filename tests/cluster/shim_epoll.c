/* shim_epoll.c -- a kernel without room to watch more sockets (fs.epoll.max_user_watches), for one
 * process: preloaded (LD_PRELOAD) into a node by watch_tests.py.
 *
 *   SHIM_EPOLL_CONTROL  a file of struct control, mapped; the test writes to it meanwhile */

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NAME_SIZE 16

struct control {
    _Atomic uint32_t refusals; /* so many additions fail, */
    _Atomic uint32_t passes;   /* after so many others, */
    char thread[NAME_SIZE];    /* in the thread of this name */
    _Atomic uint32_t strays;   /* counted here: close() of what is closed */
};

static struct control *control;

__attribute__((constructor)) static void shim_open(void)
{
    const char *path = getenv("SHIM_EPOLL_CONTROL");
    const int fd = path == NULL ? -1 : open(path, O_RDWR | O_CLOEXEC);
    control = mmap(NULL, sizeof(*control), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (control == MAP_FAILED)
        abort();
    close(fd);
}

int epoll_ctl(int set, int operation, int fd, struct epoll_event *event)
{
    char name[NAME_SIZE];
    if (operation == EPOLL_CTL_ADD && control->refusals > 0 && prctl(PR_GET_NAME, name) == 0 &&
        strcmp(name, control->thread) == 0) {
        if (control->passes == 0) {
            control->refusals--;
            errno = ENOSPC;
            return -1;
        }
        control->passes--;
    }
    return (int)syscall(SYS_epoll_ctl, set, operation, fd, event);
}

int close(int fd)
{
    const int result = (int)syscall(SYS_close, fd);
    if (result != 0 && errno == EBADF && fd >= 0 && control != NULL)
        control->strays++;
    return result;
}
