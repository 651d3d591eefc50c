/* A command under a lock: started with the fencing token, ended when the lock is in doubt. */
#include "client/kvctl/process/hold.h"
#include "client/kvctl/cli/login.h"
#include "client/kvctl/process/child.h"
#include "client/kvctl/process/job.h"
#include "client/kvctl/process/process.h"

#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    GRACE_MIN_MS = 100, /* between TERM and KILL; the lease may end within: then tokens protect */
    RENEWED_MS = 2000,  /* for an answer after a pause: older servers take half a second */
};

/* ---------------------------------------------------------------- ctrl-Z while it is acquired */

/* Ignored, it would come all the same if it were blocked. */
static sigset_t stops(void)
{
    struct sigaction action;
    sigset_t set;

    sigemptyset(&set);
    if (sigaction(SIGTSTP, NULL, &action) == 0 && action.sa_handler != SIG_IGN) {
        sigaddset(&set, SIGTSTP);
    }
    return set;
}

void kvctl_hold_begin(sigset_t *ret_before)
{
    sigset_t blocked = stops();

    pthread_sigmask(SIG_BLOCK, &blocked, ret_before);
}

void kvctl_hold_end(const sigset_t *before)
{
    pthread_sigmask(SIG_SETMASK, before, NULL);
}

/* Was ctrl-Z pressed? */
static bool took_stop(void)
{
    const struct timespec at_once = {0};
    sigset_t awaited = stops();

    return sigtimedwait(&awaited, NULL, &at_once) == SIGTSTP;
}

static bool stop(void *arg)
{
    struct kvctl_job none = {0};

    if (took_stop()) {
        kvctl_job_stop(&none);
    }
    return kvctl_stop(arg);
}

/* ---------------------------------------------------------------- acquiring */

struct kv_lock_options kvctl_lock_options(const struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;

    return (struct kv_lock_options){
        .name = kvctl_argument(kvctl, 0),
        .ttl_ms = (uint64_t)args->numbers[KVCTL_TTL],
        .no_wait = args->set[KVCTL_TRY],
        .timeout_ms = (uint64_t)args->numbers[KVCTL_TIMEOUT],
        .stop = stop,
    };
}

bool kvctl_lock_again(struct kvctl *kvctl,
                      struct kv_lock_options *options,
                      int64_t since_ms,
                      const struct kv_error *error)
{
    int64_t timeout_ms = kvctl->args.numbers[KVCTL_TIMEOUT];
    int64_t left_ms = since_ms + timeout_ms - kvctl_now_ms();

    if (error->status != KV_NOT_FOUND || !kvctl_interrupt_continued()) {
        return false;
    }
    fprintf(kvctl->err,
            "kvctl %s: it lost its place in the queue while it was stopped, and waits at the end\n",
            kvctl->args.command->name);
    if (timeout_ms > 0) {
        options->timeout_ms = left_ms > 0 ? (uint64_t)left_ms : 1;
    }
    return true;
}

int kvctl_lock_failed(struct kvctl *kvctl, const struct kv_error *error)
{
    int code = kvctl_fail(kvctl, error);

    if (kvctl_interrupted()) {
        return kvctl_interrupt_code();
    }
    return error->status == KV_DEADLINE ? KVCTL_NOT_MET : code;
}

static int64_t ttl_ms(const struct kvctl *kvctl)
{
    int64_t given_ms = kvctl->args.numbers[KVCTL_TTL];

    return given_ms ? given_ms : KV_LOCK_TTL_DEFAULT_MS;
}

void kvctl_tell_release(struct kvctl *kvctl, int status)
{
    if (status < 0) {
        fprintf(kvctl->err,
                "kvctl %s: the lock could not be released: it is free when its lease expires, in "
                "%lld ms "
                "at most\n",
                kvctl->args.command->name,
                (long long)ttl_ms(kvctl));
    }
}

/* ---------------------------------------------------------------- a child under a lock */

struct holding {
    struct kvctl *kvctl;
    struct kv_lock *lock;
    struct kvctl_job job;
    pid_t keeper; /* keeps the lease while this process is stopped; 0: none */
    bool lost;    /* or in doubt: the command is ended */
};

static int start(struct holding *holding, size_t first_word)
{
    struct kvctl *kvctl = holding->kvctl;
    struct kvctl_variables variables;
    int code = KVCTL_LOCAL;

    kvctl_variables_init(&variables);
    kvctl_variables_set_number(&variables, "KV_FENCING_TOKEN", kv_lock_token(holding->lock));
    kvctl_variables_set_number(&variables, "KV_LEASE_ID", kv_lock_lease_id(holding->lock));
    kvctl_variables_set(&variables, "KV_LOCK_KEY", kv_lock_key(holding->lock));
    if (variables.no_memory) {
        fprintf(kvctl->err, "kvctl %s: out of memory\n", kvctl->args.command->name);
    } else {
        fflush(kvctl->out);
        code =
            kvctl_job_start(&holding->job, kvctl->args.arguments + first_word, variables.list, -1);
    }
    kvctl_variables_deinit(&variables);
    return code;
}

static void say(struct holding *holding, const char *what)
{
    fprintf(holding->kvctl->err, "kvctl %s: %s\n", holding->kvctl->args.command->name, what);
}

/* The lease may end within its margin: the command has half of that to end by itself. */
static void end_when_in_doubt(struct holding *holding)
{
    enum kv_lease_state state = kv_lock_state(holding->lock);
    int64_t grace_ms = ttl_ms(holding->kvctl) / 8;

    if (holding->lost || state == KV_LEASE_HELD) {
        return;
    }
    say(holding,
        state == KV_LEASE_LOST ? "the lock is lost: the command is ended"
                               : "the lock cannot be renewed: the command is ended");
    holding->lost = true;
    grace_ms = grace_ms > GRACE_MIN_MS ? grace_ms : (int64_t)GRACE_MIN_MS;
    kvctl_job_end(&holding->job,
                  grace_ms < holding->job.grace_ms ? grace_ms : holding->job.grace_ms);
}

/* ---------------------------------------------------------------- ctrl-Z */

/* In a process of its own, which is killed when it is not needed any more. */
static void keep_lease(const struct holding *holding, pid_t parent)
{
    struct kv_client_options client_options =
        kvctl_client_options(holding->kvctl, holding->kvctl->endpoints);
    struct kv_lease_options options = {.existing = true,
                                       .lease_id = kv_lock_lease_id(holding->lock)};
    const struct timespec again = {.tv_nsec = KVCTL_LOOK_MS * 1000000L};
    struct kv_client *client;
    struct kv_lease *lease;
    int status;

    client_options.impatient = false;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    /* The terminal's signals are not for it. */
    (void)setpgid(0, 0);
    if (getppid() == parent && kv_client_open(&client_options, &client, NULL) == 0) {
        while ((status = kv_lease_hold(client, &options, &lease, NULL)) < 0 &&
               status != KV_NOT_FOUND) {
            (void)nanosleep(&again, NULL);
        }
        for (;;) {
            (void)pause();
        }
    }
    _exit(KVCTL_LOCAL);
}

/* A lock is not lost by a pause: others wait, as they would for a command that takes long. */
static void on_pause(void *arg, bool pauses)
{
    struct holding *holding = arg;
    pid_t parent = getpid();

    if (pauses) {
        say(holding, "stopped: the lock is kept");
        fflush(holding->kvctl->err);
        holding->keeper = fork();
        if (holding->keeper == 0) {
            keep_lease(holding, parent);
        }
        return;
    }
    if (holding->keeper > 0) {
        (void)kill(holding->keeper, SIGKILL);
        while (waitpid(holding->keeper, NULL, 0) < 0 && errno == EINTR) {
            /* once more */
        }
        holding->keeper = 0;
    }
    /* Its own renewals begin again: the first answer says whether it is still ours. */
    (void)kv_lock_wait(holding->lock, KV_LEASE_IN_DOUBT, RENEWED_MS);
}

/* Until the command, and all that it started, has ended: its exit code. */
static int supervise(struct holding *holding)
{
    while (holding->job.running) {
        end_when_in_doubt(holding);
        kvctl_job_wait(&holding->job, KVCTL_LOOK_MS);
    }
    return holding->lost ? KVCTL_UNAVAILABLE : kvctl_child_code(holding->job.status);
}

/* ---------------------------------------------------------------- without a command */

static int wait_for_signal(struct holding *holding)
{
    enum kv_lease_state state = KV_LEASE_HELD;

    while (!kvctl_interrupted() && state == KV_LEASE_HELD) {
        if (took_stop()) {
            kvctl_job_stop(&holding->job);
        }
        state = kv_lock_wait(holding->lock, KV_LEASE_HELD, KVCTL_LOOK_MS);
    }
    if (state != KV_LEASE_HELD) {
        say(holding, state == KV_LEASE_LOST ? "the lock is lost" : "the lock cannot be renewed");
        return KVCTL_UNAVAILABLE;
    }
    return kvctl_interrupt_code();
}

/* In `elect E -- sleep 8` the word sleep is the VALUE, and in `lock -- sleep 8` the NAME. */
static void tell_taken(const struct kvctl *kvctl, size_t first_word)
{
    const char *name = kvctl->args.command->name;

    kvctl_print_line(
        kvctl->err,
        "kvctl %s: \"%.100s\" was taken as %s; to run it, write kvctl %s %s -- COMMAND",
        name,
        kvctl->args.arguments[first_word - 1],
        first_word > 1 ? "VALUE" : "NAME",
        name,
        first_word > 1 ? "NAME VALUE" : "NAME");
}

/* Careful scripts write `lock -- "$name" COMMAND`, and a word with a dash needs the --. */
static bool has_early_dashes(const struct kvctl_args *args, size_t first_word)
{
    const char *taken = args->arguments[first_word - 1];

    return taken == args->after_dashes && taken[0] != '-' &&
           (first_word > 1 || args->n_arguments == 1);
}

int kvctl_hold(struct kvctl *kvctl, struct kv_lock *lock, size_t first_word)
{
    const struct kvctl_args *args = &kvctl->args;
    struct holding holding = {
        .kvctl = kvctl,
        .lock = lock,
        .job = {.kvctl = kvctl,
                .grace_ms = args->set[KVCTL_GRACE] ? args->numbers[KVCTL_GRACE]
                                                   : (int64_t)KVCTL_GRACE_DEFAULT_MS,
                .on_pause = on_pause},
    };
    int code;

    holding.job.rest_ms = holding.job.grace_ms;
    holding.job.arg = &holding;
    if (has_early_dashes(args, first_word)) {
        tell_taken(kvctl, first_word);
    }
    if (args->n_arguments <= first_word) {
        return wait_for_signal(&holding);
    }
    code = kvctl_job_open(&holding.job);
    if (code != KVCTL_OK) {
        return code;
    }
    code = start(&holding, first_word);
    if (code == KVCTL_OK) {
        code = supervise(&holding);
    } else if ((code == KVCTL_NO_COMMAND || code == KVCTL_CANNOT_RUN) &&
               args->arguments[first_word] != args->after_dashes &&
               !has_early_dashes(args, first_word)) {
        tell_taken(kvctl, first_word);
    }
    kvctl_job_close(&holding.job);
    return code;
}
