/* Inside kvctl: a command that is looked after, as `lock`, `elect`, `run` and --exec do. It ends
 * with all that it started, wherever that went, and signals and the terminal are its own.
 *
 * At a terminal the command stays in kvctl's process group: the terminal's signals, ctrl-Z,
 * pipelines and scripts are as they are without kvctl. Elsewhere it has a group of its own. */
#ifndef KV_KVCTL_JOB_H
#define KV_KVCTL_JOB_H

#include "client/kvctl/cli/cli.h"

#include <signal.h>
#include <sys/types.h>

/* Between TERM and KILL. */
enum { KVCTL_GRACE_DEFAULT_MS = 10000 };

struct kvctl_job {
    struct kvctl *kvctl;
    int64_t grace_ms;
    bool leaves_rest; /* what the command started may outlive it, unless it was told to end */
    int64_t rest_ms;  /* for what it started to end by itself, once it has ended; then as told */
    /* Before this process is stopped (ctrl-Z), with the command if there is one, and after. May be
     * NULL. */
    void (*on_pause)(void *arg, bool pauses);
    void *arg;

    int signal_fd; /* readable when kvctl_job_turn has something to do */
    bool running;  /* the command, or what it started */
    int ending;    /* the signal that is to end kvctl, too; 0: none */
    bool typed;    /* that signal: at the terminal */
    int status;    /* of the command, as of waitpid */

    /* job.c's own */
    const char *name; /* of the command */
    sigset_t signals;
    sigset_t before;
    int reaper_before;
    int terminal;      /* -1: none */
    bool had_terminal; /* kvctl's group was in front */
    pid_t *others;     /* children that were there before */
    size_t n_others;
    pid_t pid; /* 0: it has ended */
    bool rest; /* only what it started is there */
    bool told; /* to end */
    bool killed;
    bool hung_up;     /* HUP has come */
    int64_t last_ms;  /* between TERM and KILL */
    int64_t term_ms;  /* when; 0: never */
    int64_t kill_ms;  /* likewise */
    int64_t spare_ms; /* when INT or QUIT have turned out not to end it */
};

/* The first five are the caller's to set before. Blocks signals, which come by signal_fd from then
 * on; other threads must have them blocked. KVCTL_OK or KVCTL_LOCAL, said. */
int kvctl_job_open(struct kvctl_job *job);
/* Starts the words with this environment and, unless it is -1, this standard input. KVCTL_OK, or
 * the exit code of a command that cannot be started, said; after a signal that is to end kvctl
 * nothing is started, and the code is 128 and the signal. */
int kvctl_job_start(struct kvctl_job *job,
                    const char *const *argv,
                    char *const *environment,
                    int input);
/* TERM now, KILL after the time. What is told so already keeps the earlier end. */
void kvctl_job_end(struct kvctl_job *job, int64_t grace_ms);
/* Stops this process as ctrl-Z does, with on_pause before and after. Without a shell that would
 * continue it nothing is done. */
void kvctl_job_stop(struct kvctl_job *job);
/* To the command and its process group. */
void kvctl_job_signal(struct kvctl_job *job, int number);
/* Waits for a signal, at most so long (-1: until there is one), then does what is due. */
void kvctl_job_wait(struct kvctl_job *job, int timeout_ms);
/* What is due: signals, ends, times. */
void kvctl_job_turn(struct kvctl_job *job);
/* Until the next turn is due without a signal; -1: never. */
int kvctl_job_left_ms(const struct kvctl_job *job);
/* Takes the terminal back, and signals are as before; one that is to end kvctl is noted as
 * interrupt. */
void kvctl_job_close(struct kvctl_job *job);

#endif
