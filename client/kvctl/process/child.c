/* Other programs. They are forked, since posix_spawn knows nothing of a parent's death. */
#define _GNU_SOURCE /* sigabbrev_np, execvpe, pipe2 */
#include "client/kvctl/process/child.h"
#include "client/kvctl/cli/cli.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <strings.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* What the child needs; prepared before the fork, since after it nothing may be allocated. */
struct start {
    const struct kvctl_child *child;
    pid_t parent;
    int report; /* where errno goes when it cannot be started; closed by exec */
};

/* main ignores SIGPIPE for itself alone. */
static void reset_signals(void)
{
    const struct sigaction usual = {.sa_handler = SIG_DFL};
    struct sigaction action;
    sigset_t none;

    for (int i = 1; i < NSIG; i++) {
        if (sigaction(i, NULL, &action) == 0 && (i == SIGPIPE || action.sa_handler != SIG_IGN)) {
            (void)sigaction(i, &usual, NULL);
        }
    }
    sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
}

/* In the child, all signals blocked: async-signal-safe calls alone, since other threads' locks may
 * be held for ever. */
static void become(const struct start *start)
{
    const struct kvctl_child *child = start->child;
    int number;

    if (child->own_group) {
        (void)setpgid(0, 0);
    }
    if (child->input >= 0) {
        (void)dup2(child->input, STDIN_FILENO);
    }
    reset_signals();
    /* However we end, kill -9 too, it is told to. */
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != start->parent) {
        /* Too late for that: the parent is gone. */
        (void)raise(SIGTERM);
    }
    execvpe(child->argv[0], (char *const *)child->argv, child->environment);
    number = errno;
    if (write(start->report, &number, sizeof number) < 0) {
        /* Nobody hears it. */
        _exit(KVCTL_NO_COMMAND);
    }
    _exit(KVCTL_CANNOT_RUN);
}

/* 0, or errno of the fork, or of the child's exec. */
static int start_child(struct start *start, pid_t *ret_pid)
{
    sigset_t all;
    sigset_t before;
    int number = 0;
    int ends[2];
    ssize_t size;
    pid_t pid;

    if (pipe2(ends, O_CLOEXEC) < 0) {
        return errno;
    }
    start->parent = getpid();
    start->report = ends[1];
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    pid = fork();
    if (pid == 0) {
        become(start);
    }
    number = pid < 0 ? errno : 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    close(ends[1]);
    if (pid > 0) {
        while ((size = read(ends[0], &number, sizeof number)) < 0 && errno == EINTR) {
            /* once more */
        }
        if (size == (ssize_t)sizeof number) {
            (void)waitpid(pid, NULL, 0);
        } else {
            number = 0;
            *ret_pid = pid;
        }
    }
    close(ends[0]);
    return number;
}

int kvctl_child_start(const struct kvctl_child *child, pid_t *ret_pid, struct kv_error *ret_error)
{
    struct start start = {.child = child};
    int number = start_child(&start, ret_pid);

    if (number == 0) {
        return 0;
    }
    kv_error_set(ret_error, KV_IO, "cannot start %.200s: %s", child->argv[0], strerror(number));
    return number == ENOENT ? KVCTL_NO_COMMAND : KVCTL_CANNOT_RUN;
}

int kvctl_child_code(int wait_status)
{
    return WIFEXITED(wait_status) ? WEXITSTATUS(wait_status)
                                  : KVCTL_SIGNALED + WTERMSIG(wait_status);
}

int kvctl_signal_number(const char *name)
{
    int64_t number;

    if (kvctl_parse_number(name, 1, NSIG - 1, &number)) {
        return (int)number;
    }
    name += strncasecmp(name, "SIG", 3) == 0 ? 3 : 0;
    for (int i = 1; i < NSIG; i++) {
        const char *known = sigabbrev_np(i);

        if (known && strcasecmp(known, name) == 0) {
            return i;
        }
    }
    return 0;
}
