/* kvctl's commands of coordination: lock, elect. */
#include "client/kvctl/data/data.h"
#include "client/kvctl/process/hold.h"

#include <kv/election.h>
#include <string.h>
#include <unistd.h>

/* Who we are, for those who look. */
static struct kv_bytes own_name(char name[64])
{
    name[0] = '\0';
    (void)gethostname(name, 63);
    name[63] = '\0';
    snprintf(name + strlen(name), 64 - strlen(name), ":%d", (int)getpid());
    return kv_bytes_str(name);
}

/* ---------------------------------------------------------------- lock */

static int choose_mode(struct kvctl *kvctl, struct kv_lock_options *options)
{
    const struct kvctl_args *args = &kvctl->args;

    if (args->set[KVCTL_SHARED] && args->set[KVCTL_PERMITS]) {
        return kvctl_usage(kvctl, "lock takes one of --shared and --permits");
    }
    if (args->set[KVCTL_TRY] && args->set[KVCTL_TIMEOUT]) {
        return kvctl_usage(kvctl, "lock takes one of --try and --timeout");
    }
    if (args->set[KVCTL_SHARED]) {
        options->mode = KV_LOCK_SHARED;
    } else if (args->set[KVCTL_PERMITS]) {
        options->mode = KV_LOCK_PERMIT;
        options->permits = args->numbers[KVCTL_PERMITS] > KV_LOCK_PERMITS_MAX
                               ? KV_LOCK_PERMITS_MAX + 1U
                               : (unsigned)args->numbers[KVCTL_PERMITS];
    }
    return KVCTL_OK;
}

static int run_lock(struct kvctl *kvctl)
{
    struct kv_lock_options options = kvctl_lock_options(kvctl);
    int64_t since_ms = kvctl_now_ms();
    struct kv_lock *lock;
    struct kv_error error;
    sigset_t before;
    char name[64];
    int status;
    int code = choose_mode(kvctl, &options);

    if (code != KVCTL_OK) {
        return code;
    }
    options.value = own_name(name);
    kvctl_interrupts_begin();
    kvctl_hold_begin(&before);
    do {
        status = kv_lock_acquire(kvctl->client, &options, &lock, &error);
    } while (status < 0 && kvctl_lock_again(kvctl, &options, since_ms, &error));
    if (status < 0) {
        code = kvctl_lock_failed(kvctl, &error);
    } else {
        if (kvctl->args.n_arguments == 1) {
            kvctl_print_number(kvctl, "token", (uint64_t)kv_lock_token(lock));
            fflush(kvctl->out);
        }
        code = kvctl_hold(kvctl, lock, 1);
        kvctl_tell_release(kvctl, kv_lock_release(lock));
    }
    kvctl_hold_end(&before);
    kvctl_interrupts_end();
    return code;
}

/* ---------------------------------------------------------------- elect */

static void show_leader(struct kvctl *kvctl, const struct kv_leader *leader)
{
    struct kvctl_out out = kvctl_out_of(kvctl);

    kvctl_out_begin(&out, NULL);
    if (leader->present) {
        kvctl_out_begin(&out, "leader");
        kvctl_out_bytes(&out, "value", leader->value);
        kvctl_out_show(&out, KVCTL_IN_JSON);
        kvctl_out_key(&out, "key", leader->key);
        kvctl_out_show(&out, KVCTL_IN_JSON_AND_TEXT);
        kvctl_out_i64(&out, "token", leader->token);
        kvctl_out_end(&out);
    } else {
        kvctl_out_null(&out, "leader", out.format == KVCTL_TEXT ? "(none)" : "");
    }
    kvctl_out_show(&out, KVCTL_IN_JSON);
    kvctl_out_i64(&out, "revision", leader->revision);
    kvctl_out_end(&out);
}

static int observe(struct kvctl *kvctl)
{
    struct kvctl_stream_goal goal = kvctl_stream_goal_of(kvctl);
    struct kv_election_observer *observer;
    struct kv_leader leader;
    struct kv_error error;
    int code = KVCTL_OK;
    struct kv_call_options options = kvctl_call_options(kvctl);
    int status =
        kv_election_observe(kvctl->client, kvctl_argument(kvctl, 0), &options, &observer, &error);

    if (status < 0) {
        return kvctl_fail(kvctl, &error);
    }
    while (code == KVCTL_OK && goal.n_left > 0) {
        status = kv_election_observe_next(observer, KVCTL_LOOK_MS, &leader, &error);
        if (kvctl_interrupted()) {
            code = kvctl_interrupt_code();
        } else if (status < 0) {
            code = kvctl_stream_trouble(kvctl, &error);
        }
        if (status == 1) {
            show_leader(kvctl, &leader);
            kv_leader_free(&leader);
            goal.n_left--;
            if (fflush(kvctl->out) != 0) {
                code = kvctl_failed_write_code();
            }
        }
        code = code ? code : kvctl_stream_check(kvctl, &goal);
    }
    kv_election_observe_close(observer);
    return code;
}

static int campaign(struct kvctl *kvctl)
{
    struct kv_lock_options options = kvctl_lock_options(kvctl);
    int64_t since_ms = kvctl_now_ms();
    struct kv_election *election;
    struct kv_error error;
    sigset_t before;
    int status;
    int code;

    options.value = kvctl_argument(kvctl, 1);
    kvctl_hold_begin(&before);
    do {
        status = kv_election_campaign(kvctl->client, &options, &election, &error);
    } while (status < 0 && kvctl_lock_again(kvctl, &options, since_ms, &error));
    if (status < 0) {
        kvctl_hold_end(&before);
        return kvctl_lock_failed(kvctl, &error);
    }
    if (kvctl->args.n_arguments == 2) {
        struct kv_lock *lock = kv_election_lock(election);
        struct kv_leader own = {.present = true,
                                .value = options.value,
                                .key = kv_lock_key(lock),
                                .token = kv_lock_token(lock),
                                .revision = kv_lock_token(lock)};

        show_leader(kvctl, &own);
        fflush(kvctl->out);
    }
    code = kvctl_hold(kvctl, kv_election_lock(election), 2);
    kvctl_tell_release(kvctl, kv_election_resign(election));
    kvctl_hold_end(&before);
    return code;
}

static int run_elect(struct kvctl *kvctl)
{
    bool observes = kvctl->args.set[KVCTL_OBSERVE];
    int code;

    if (observes == (kvctl->args.n_arguments > 1)) {
        return kvctl_usage(kvctl, "elect needs NAME VALUE [-- COMMAND] or NAME --observe");
    }
    if (kvctl->args.set[KVCTL_COUNT] && !observes) {
        return kvctl_usage(kvctl, "elect: --count needs --observe");
    }
    kvctl_interrupts_begin();
    code = observes ? observe(kvctl) : campaign(kvctl);
    kvctl_interrupts_end();
    return code;
}

/* ---------------------------------------------------------------- the table */

static const struct kvctl_command lock_commands[] = {
    {.name = "lock",
     .arguments = "NAME [--] [COMMAND...]",
     .min_arguments = 1,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_TRY, KVCTL_TTL, KVCTL_SHARED, KVCTL_PERMITS, KVCTL_GRACE),
     .waits = true,
     .stays = true,
     .session = true,
     .summary = "run a command while a lock is held",
     .details =
         "Waits for the lock, runs COMMAND, and releases the lock after COMMAND and all processes "
         "that it started have\nended. The exit code is that of COMMAND. --try does not wait, and "
         "--timeout (such as 12h) limits the wait: then\nthe exit code is 2. COMMAND has "
         "KV_FENCING_TOKEN, KV_LOCK_KEY and KV_LEASE_ID in its environment, and gets the\nsignals "
         "that kvctl gets. If the lock is lost or cannot be renewed, COMMAND gets TERM, then KILL, "
         "and the exit\ncode is 3. Processes that outlive COMMAND have --grace to end, then get "
         "TERM, and KILL after the same time\nagain. Without COMMAND the token is printed, and the "
         "lock is held until ctrl-C. After a crash of kvctl the lock\nis free after --ttl (default "
         "10s). The keys below NAME/ are the holders and the waiting clients, in the order\nof "
         "their create revisions: see docs/guide/coordination.md.",
     .example = "kvctl lock backup -- sh -c \"tar czf backup.tgz data\"",
     .run = run_lock},
    {.name = "elect",
     .arguments = "NAME [VALUE] [--] [COMMAND...]",
     .min_arguments = 1,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_TRY, KVCTL_TTL, KVCTL_OBSERVE, KVCTL_COUNT, KVCTL_GRACE),
     .waits = true,
     .stays = true,
     .session = true,
     .summary = "take part in an election, or observe it",
     .details = "Waits until this candidate is the leader, then runs COMMAND as `kvctl lock` does. "
                "Without COMMAND it prints\nVALUE and token, and leads until ctrl-C. --observe "
                "prints VALUE and token of the current leader and of each\nnew one, or (none) "
                "while there is no leader.",
     .example = "kvctl elect scheduler host-a -- run-scheduler",
     .run = run_elect},
};
const struct kvctl_group kvctl_lock_group = KVCTL_GROUP("locks", "coordination", lock_commands);
