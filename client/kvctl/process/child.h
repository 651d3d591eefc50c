/* Inside kvctl: other programs. */
#ifndef KV_KVCTL_CHILD_H
#define KV_KVCTL_CHILD_H

#include "client/kvctl/output/output.h"

#include <signal.h>
#include <sys/types.h>

struct kvctl_child {
    const char *const *argv;
    char *const *environment;
    int input;      /* its standard input; -1: that of this process */
    bool own_group; /* a process group of its own */
};
/* Starts it, with signals at their usual ways but for those that are ignored here. When the thread
 * that calls ends, kill -9 not excepted, it gets SIGTERM: it alone, not its children, and not when
 * it is a program that gets other rights by its exec (setuid, setgid, capabilities), for which the
 * kernel forgets that. 0, or KVCTL_NO_COMMAND or KVCTL_CANNOT_RUN with a message. */
int kvctl_child_start(const struct kvctl_child *child, pid_t *ret_pid, struct kv_error *ret_error);
/* What a shell would exit with: the code, or 128 and the signal. */
int kvctl_child_code(int wait_status);
/* TERM, HUP, SIGUSR1, 15; 0: no such signal. */
int kvctl_signal_number(const char *name);

#endif
