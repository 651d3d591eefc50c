/* Signals that end what stays: noted, and looked at by its loop. */
#define _GNU_SOURCE /* SI_KERNEL */
#include "client/kvctl/cli/cli.h"

#include <signal.h>
#include <unistd.h>

/* All that would end it at once, and leave behind what it holds. */
static const int watched[] = {SIGINT,
                              SIGTERM,
                              SIGHUP,
                              SIGQUIT,
                              SIGUSR1,
                              SIGUSR2,
                              SIGALRM,
                              SIGVTALRM,
                              SIGPROF,
                              SIGPOLL,
                              SIGPWR,
                              SIGSTKFLT,
                              SIGXCPU};
enum { N_WATCHED = sizeof watched / sizeof watched[0] };

static volatile sig_atomic_t noted;
static volatile sig_atomic_t typed; /* ctrl-C has come from the terminal */
static volatile sig_atomic_t continued;
static struct sigaction before[N_WATCHED];
static struct sigaction before_continued;
static int depth;

static void note(int number, siginfo_t *info, void *context)
{
    (void)context;
    kvctl_interrupt_note(number, info->si_code == SI_KERNEL);
}

static void note_continued(int number)
{
    (void)number;
    continued = 1;
}

void kvctl_interrupt_note(int number, bool at_terminal)
{
    noted = number;
    typed = number == SIGINT && at_terminal;
}

void kvctl_interrupts_begin(void)
{
    /* Calls that wait are to end: no SA_RESTART. */
    struct sigaction action = {.sa_sigaction = note, .sa_flags = SA_SIGINFO};

    if (depth++ > 0) {
        return;
    }
    noted = 0;
    continued = 0;
    sigaction(SIGCONT,
              &(struct sigaction){.sa_handler = note_continued, .sa_flags = SA_RESTART},
              &before_continued);
    sigemptyset(&action.sa_mask);
    for (int i = 0; i < N_WATCHED; i++) {
        sigaction(watched[i], &action, &before[i]);
        if (before[i].sa_handler == SIG_IGN) {
            /* nohup and the like. */
            sigaction(watched[i], &before[i], NULL);
        }
    }
}

void kvctl_interrupts_end(void)
{
    if (--depth > 0) {
        noted = noted == SIGINT ? 0 : noted;
        return;
    }
    noted = 0;
    sigaction(SIGCONT, &before_continued, NULL);
    for (int i = 0; i < N_WATCHED; i++) {
        sigaction(watched[i], &before[i], NULL);
    }
}

bool kvctl_interrupt_continued(void)
{
    bool since = continued != 0;

    continued = 0;
    return since;
}

bool kvctl_interrupted(void)
{
    return noted != 0;
}

bool kvctl_stop(void *arg)
{
    (void)arg;
    return kvctl_interrupted();
}

int kvctl_interrupt_code(void)
{
    return 128 + noted;
}

int kvctl_failed_write_code(void)
{
    return kvctl_interrupted() ? kvctl_interrupt_code() : KVCTL_LOCAL;
}

void kvctl_interrupt_pass(int code)
{
    if (code == KVCTL_SIGNALED + SIGINT && typed && getpgid(getppid()) == getpgrp()) {
        (void)signal(SIGINT, SIG_DFL);
        (void)raise(SIGINT);
    }
}
