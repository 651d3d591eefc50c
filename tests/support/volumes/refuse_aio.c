/* Runs a command under a seccomp filter that refuses Linux AIO and io_uring, as container runtimes
 * and systemd can.
 *
 * usage: refuse_aio COMMAND [ARGUMENT]... */
#define _GNU_SOURCE /* syscall */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool refuse(unsigned call)
{
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog filter = {sizeof steps / sizeof steps[0], steps};

    /* Without the filter, these arguments would give another error. */
    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0 &&
           syscall(call, 0L, 0L, 0L) < 0 && errno == EPERM;
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        (void)fputs("usage: refuse_aio COMMAND [ARGUMENT]...\n", stderr);
        return 2;
    }
    if (prctl(PR_SET_NO_NEW_PRIVS, 1UL, 0UL, 0UL, 0UL) != 0 || !refuse(SYS_io_setup) ||
        !refuse(SYS_io_submit) || !refuse(SYS_io_uring_setup)) {
        perror("the seccomp filter");
        return 1;
    }
    execvp(argv[1], argv + 1);
    perror(argv[1]);
    return 1;
}
