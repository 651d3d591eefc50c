#define _GNU_SOURCE /* signalfd, SI_KERNEL */
#include "client/kvctl/process/job.h"
#include "client/kvctl/process/child.h"
#include "client/kvctl/process/job_tree.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

/* What was killed may have started something at that moment: it is looked for again. */
enum { KILL_AGAIN_MS = 200 };

/* ---------------------------------------------------------------- whom signals go to */

/* To all that comes from the command, of one group or (0) of any. Returns how many there are, and
 * the first of them. */
static size_t
signal_tree(const struct kvctl_job *job, int number, pid_t group, struct kvctl_process *ret_first)
{
    struct kvctl_tree tree;
    size_t n = 0;

    if (!kvctl_tree_read(&tree)) {
        /* Without /proc the command is all that is known. */
        if (job->pid > 0) {
            (void)kill(job->pid, number);
        }
        return job->pid > 0 || job->n_others == 0;
    }
    for (size_t i = 0; i < tree.n; i++) {
        const struct kvctl_process *process = &tree.processes[i];

        if ((group == 0 || process->group == group) &&
            kvctl_tree_is_ours(&tree, process, job->others, job->n_others)) {
            (void)kill(process->pid, number);
            if (n++ == 0 && ret_first) {
                *ret_first = *process;
            }
        }
    }
    kvctl_tree_free(&tree);
    return n;
}

/* The command's group, which may be kvctl's, too. */
static pid_t group_of(const struct kvctl_job *job)
{
    return job->pid > 0 ? getpgid(job->pid) : 0;
}

void kvctl_job_signal(struct kvctl_job *job, int number)
{
    pid_t group = group_of(job);

    if (!job->running) {
        return;
    }
    if (group <= 0 || group == getpgrp()) {
        (void)signal_tree(job, number, group > 0 ? group : 0, NULL);
    } else {
        (void)kill(-group, number);
    }
}

void kvctl_job_end(struct kvctl_job *job, int64_t grace_ms)
{
    int64_t kill_ms = kvctl_now_ms() + grace_ms;

    if (!job->running) {
        return;
    }
    if (job->kill_ms == 0 || kill_ms < job->kill_ms) {
        job->kill_ms = kill_ms;
        job->last_ms = grace_ms;
    }
    job->told = true;
    job->term_ms = 0;
    kvctl_job_signal(job, SIGTERM);
    /* One that is stopped hears it only then. */
    kvctl_job_signal(job, SIGCONT);
}

/* ---------------------------------------------------------------- ends */

static void give_terminal(const struct kvctl_job *job, pid_t group)
{
    if (job->terminal >= 0) {
        (void)tcsetpgrp(job->terminal, group);
    }
}

/* awaited: a group that is stopped until it is in front of the terminal; 0: none. */
static void stop_until_continued(struct kvctl_job *job, pid_t awaited)
{
    if (job->on_pause) {
        job->on_pause(job->arg, true);
    }
    /* Brought to the front meanwhile, it has what it stopped for. */
    if (awaited == 0 || tcgetpgrp(job->terminal) != awaited) {
        (void)raise(SIGSTOP);
    }
    if (job->on_pause) {
        job->on_pause(job->arg, false);
    }
}

void kvctl_job_stop(struct kvctl_job *job)
{
    if (kvctl_tree_has_shell()) {
        stop_until_continued(job, 0);
    }
}

/* Stopped at the terminal (ctrl-Z): so are we, for the shell that waits for us, and it goes on with
 * us. Without a terminal or a shell nobody waits, and kvctl looks after it as ever. */
static void on_stop(struct kvctl_job *job, int number)
{
    bool wants_terminal = number == SIGTTIN || number == SIGTTOU;
    pid_t group = group_of(job);
    bool in_front = job->terminal >= 0 && tcgetpgrp(job->terminal) == group;

    if (job->terminal < 0 || !kvctl_tree_has_shell()) {
        if (in_front && number == SIGTSTP) {
            /* In a group that it made: nobody would continue it, either. */
            kvctl_job_signal(job, SIGCONT);
        }
        return;
    }
    if (in_front && !wants_terminal) {
        give_terminal(job, getpgrp());
    }
    stop_until_continued(job, wants_terminal ? group : 0);
    if (in_front && tcgetpgrp(job->terminal) == getpgrp()) {
        give_terminal(job, group);
    }
    kvctl_job_signal(job, SIGCONT);
}

static void forget_other(struct kvctl_job *job, pid_t pid)
{
    for (size_t i = 0; i < job->n_others; i++) {
        if (job->others[i] == pid) {
            job->others[i] = job->others[--job->n_others];
            return;
        }
    }
}

/* The command has ended. children: this process has some. */
static void look_for_rest(struct kvctl_job *job, bool children)
{
    bool stays = job->leaves_rest && !job->told;

    if (stays || !children || (job->n_others > 0 && signal_tree(job, 0, 0, NULL) == 0)) {
        job->running = false;
        job->term_ms = job->kill_ms = 0;
        return;
    }
    if (job->rest) {
        return;
    }
    job->rest = true;
    if (job->told) {
        (void)signal_tree(job, SIGTERM, 0, NULL);
    } else {
        /* It may have something to finish: what it reads from the command, say. */
        job->term_ms = kvctl_now_ms() + job->rest_ms;
    }
}

/* As PID 1 of a container, and for what was orphaned, also of processes that are not ours. */
static void reap(struct kvctl_job *job)
{
    int status;
    pid_t pid;

    while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0 || (pid < 0 && errno == EINTR)) {
        if (pid > 0 && pid != job->pid && !WIFSTOPPED(status)) {
            forget_other(job, pid);
        } else if (pid > 0 && pid == job->pid && WIFSTOPPED(status)) {
            on_stop(job, WSTOPSIG(status));
        } else if (pid > 0 && pid == job->pid) {
            job->pid = 0;
            job->status = status;
        }
    }
    if (job->running && job->pid == 0) {
        look_for_rest(job, pid == 0);
    }
}

/* ---------------------------------------------------------------- times */

static void end_rest(struct kvctl_job *job)
{
    struct kvctl_process first = {0};

    job->term_ms = 0;
    job->told = true;
    job->kill_ms = kvctl_now_ms() + job->grace_ms;
    job->last_ms = job->grace_ms;
    if (signal_tree(job, SIGTERM, 0, &first) > 0) {
        fprintf(job->kvctl->err,
                "kvctl %s: %s has ended, but a process that it started has not: %s (%d) is ended\n",
                job->kvctl->args.command->name,
                job->name,
                first.name,
                (int)first.pid);
    }
}

static void kill_all(struct kvctl_job *job)
{
    if (!job->killed) {
        fprintf(job->kvctl->err,
                "kvctl %s: %s did not end within %lld ms and is killed\n",
                job->kvctl->args.command->name,
                job->name,
                (long long)job->last_ms);
    }
    job->killed = true;
    job->kill_ms = kvctl_now_ms() + KILL_AGAIN_MS;
    (void)signal_tree(job, SIGKILL, 0, NULL);
}

int kvctl_job_left_ms(const struct kvctl_job *job)
{
    const int64_t times_ms[] = {job->term_ms, job->kill_ms, job->spare_ms};
    int64_t next_ms = 0;
    int64_t left_ms;

    for (size_t i = 0; i < sizeof times_ms / sizeof times_ms[0]; i++) {
        if (times_ms[i] != 0 && (next_ms == 0 || times_ms[i] < next_ms)) {
            next_ms = times_ms[i];
        }
    }
    if (next_ms == 0) {
        return -1;
    }
    left_ms = next_ms - kvctl_now_ms();
    return left_ms <= 0 ? 0 : left_ms < INT32_MAX ? (int)left_ms : INT32_MAX;
}

/* ---------------------------------------------------------------- signals */

/* `kill 0` in a script is for its own group, and not to end who looks after it. */
static bool is_from_within(const struct kvctl_job *job, const struct signalfd_siginfo *info)
{
    struct kvctl_process sender = {.pid = (pid_t)info->ssi_pid};
    struct kvctl_tree tree;
    bool within = false;

    if (info->ssi_code != SI_USER || group_of(job) != getpgrp()) {
        return false;
    }
    if (sender.pid == job->pid) {
        return true;
    }
    if (kvctl_tree_read(&tree)) {
        for (size_t i = 0; i < tree.n && !within; i++) {
            within = tree.processes[i].pid == sender.pid &&
                     kvctl_tree_is_ours(&tree, &tree.processes[i], job->others, job->n_others);
        }
        kvctl_tree_free(&tree);
    }
    return within;
}

static void on_signal(struct kvctl_job *job, const struct signalfd_siginfo *info)
{
    int number = (int)info->ssi_signo;
    /* By the terminal: to each process of the group in front, but that it hangs up only to the
     * session's leader. */
    bool typed = info->ssi_code == SI_KERNEL && (number != SIGHUP || getsid(0) != getpid());

    if (number == SIGCHLD || is_from_within(job, info)) {
        return;
    }
    if (number == SIGTSTP && job->pid == 0) {
        /* Otherwise it stops when the command has. */
        kvctl_job_stop(job);
        return;
    }
    if (number == SIGTERM || number == SIGINT || number == SIGQUIT ||
        (number == SIGHUP && !job->running)) {
        job->ending = number;
        job->typed = typed;
        /* Many programs go on after ctrl-C. */
        job->spare_ms = number != SIGTERM && job->running ? kvctl_now_ms() + job->grace_ms : 0;
    }
    if (number == SIGTERM) {
        kvctl_job_end(job, job->grace_ms);
    } else if (!typed || group_of(job) != getpgrp()) {
        kvctl_job_signal(job, number);
    }
}

static void take_signals(struct kvctl_job *job)
{
    struct signalfd_siginfo info;

    while (read(job->signal_fd, &info, sizeof info) == sizeof info) {
        job->hung_up = job->hung_up || info.ssi_signo == SIGHUP;
        on_signal(job, &info);
    }
}

void kvctl_job_turn(struct kvctl_job *job)
{
    take_signals(job);
    reap(job);
    if (!job->running && job->hung_up && WIFSIGNALED(job->status) &&
        WTERMSIG(job->status) == SIGHUP) {
        job->ending = SIGHUP;
    }
    if (job->term_ms != 0 && job->term_ms <= kvctl_now_ms()) {
        end_rest(job);
    }
    if (job->kill_ms != 0 && job->kill_ms <= kvctl_now_ms()) {
        kill_all(job);
    }
    if (job->spare_ms != 0 && job->spare_ms <= kvctl_now_ms()) {
        job->spare_ms = 0;
        job->ending = 0;
    }
}

void kvctl_job_wait(struct kvctl_job *job, int timeout_ms)
{
    struct pollfd fd = {.fd = job->signal_fd, .events = POLLIN};
    int left_ms = kvctl_job_left_ms(job);

    if (timeout_ms < 0 || (left_ms >= 0 && left_ms < timeout_ms)) {
        timeout_ms = left_ms;
    }
    fflush(job->kvctl->err);
    (void)poll(&fd, 1, timeout_ms);
    kvctl_job_turn(job);
}

/* ---------------------------------------------------------------- open, start, close */

/* All that would end or stop this process, but for faults of its own. What it was told to ignore
 * (nohup, a script's &) stays so, for the command, too. */
static void choose_signals(sigset_t *ret_signals)
{
    static const int numbers[] = {SIGHUP,
                                  SIGINT,
                                  SIGQUIT,
                                  SIGUSR1,
                                  SIGUSR2,
                                  SIGALRM,
                                  SIGTERM,
                                  SIGSTKFLT,
                                  SIGCONT,
                                  SIGTSTP,
                                  SIGTTIN,
                                  SIGXCPU,
                                  SIGXFSZ,
                                  SIGVTALRM,
                                  SIGPROF,
                                  SIGPOLL,
                                  SIGPWR,
                                  SIGWINCH};
    struct sigaction action;

    sigemptyset(ret_signals);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN) {
            sigaddset(ret_signals, numbers[i]);
        }
    }
    for (int i = SIGRTMIN; i <= SIGRTMAX; i++) {
        sigaddset(ret_signals, i);
    }
    /* Ignored, its children would end without a word. */
    (void)signal(SIGCHLD, SIG_DFL);
    sigaddset(ret_signals, SIGCHLD);
}

/* `sh -c "helper & exec kvctl ..."` gives us children that are not the command's. */
static bool note_others(struct kvctl_job *job)
{
    siginfo_t none;
    struct kvctl_tree tree;

    if (waitid(P_ALL, 0, &none, WEXITED | WNOHANG | WNOWAIT) < 0 || !kvctl_tree_read(&tree)) {
        return true;
    }
    job->others = calloc(tree.n, sizeof *job->others);
    for (size_t i = 0; job->others && i < tree.n; i++) {
        if (tree.processes[i].parent == getpid()) {
            job->others[job->n_others++] = tree.processes[i].pid;
        }
    }
    kvctl_tree_free(&tree);
    return job->others != NULL;
}

int kvctl_job_open(struct kvctl_job *job)
{
    sigset_t blocked;

    choose_signals(&job->signals);
    job->signal_fd = signalfd(-1, &job->signals, SFD_CLOEXEC | SFD_NONBLOCK);
    if (job->signal_fd < 0 || !note_others(job)) {
        fprintf(job->kvctl->err,
                "kvctl %s: cannot start a command: no file descriptor or memory is left\n",
                job->kvctl->args.command->name);
        return KVCTL_LOCAL;
    }
    blocked = job->signals;
    /* The terminal is taken back from a group behind which we are. */
    sigaddset(&blocked, SIGTTOU);
    (void)pthread_sigmask(SIG_BLOCK, &blocked, &job->before);
    (void)prctl(PR_GET_CHILD_SUBREAPER, &job->reaper_before);
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    job->terminal = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY);
    job->had_terminal = job->terminal >= 0 && tcgetpgrp(job->terminal) == getpgrp();
    return KVCTL_OK;
}

/* From a group that is there no more, too: a shell that was killed. */
static void take_terminal(const struct kvctl_job *job)
{
    pid_t front = job->terminal >= 0 ? tcgetpgrp(job->terminal) : -1;

    if (job->had_terminal && front != getpgrp() &&
        (front <= 0 || (kill(-front, 0) < 0 && errno == ESRCH))) {
        give_terminal(job, getpgrp());
    }
}

int kvctl_job_start(struct kvctl_job *job,
                    const char *const *argv,
                    char *const *environment,
                    int input)
{
    struct kvctl_child child = {
        .argv = argv, .environment = environment, .input = input, .own_group = job->terminal < 0};
    struct kv_error error;
    int nothing = -1;
    int code;

    /* A signal that came before would miss the command. */
    take_signals(job);
    if (job->ending != 0 || kvctl_interrupted()) {
        return job->ending != 0 ? KVCTL_SIGNALED + job->ending : kvctl_interrupt_code();
    }
    /* The one before had it. */
    take_terminal(job);
    if (input < 0 && job->kvctl->in_shell && !isatty(STDIN_FILENO)) {
        /* The lines that the shell has still to read are not the command's. */
        child.input = nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
    }
    code = kvctl_child_start(&child, &job->pid, &error);
    if (nothing >= 0) {
        close(nothing);
    }
    job->name = argv[0];
    job->running = code == KVCTL_OK;
    job->rest = job->told = job->killed = job->hung_up = false;
    job->term_ms = job->kill_ms = 0;
    if (code != KVCTL_OK) {
        job->pid = 0;
        fprintf(job->kvctl->err, "kvctl %s: %s\n", job->kvctl->args.command->name, error.message);
    }
    return code;
}

void kvctl_job_close(struct kvctl_job *job)
{
    take_terminal(job);
    if (job->terminal >= 0) {
        close(job->terminal);
    }
    close(job->signal_fd);
    free(job->others);
    (void)prctl(PR_SET_CHILD_SUBREAPER, job->reaper_before);
    if (job->ending != 0) {
        kvctl_interrupt_note(job->ending, job->typed);
    }
    (void)pthread_sigmask(SIG_SETMASK, &job->before, NULL);
}
