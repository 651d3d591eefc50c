#include "client/kvctl/admin/wait.h"
#include "client/kvctl/cli/login.h"
#include "common/format.h"
#include "common/limits.h"

#include <inttypes.h>
#include <string.h>

enum {
    LOOK_MS = 1000,         /* between two questions for the bar */
    QUIET_LOOK_MS = 5000,   /* without a terminal */
    ASK_DEADLINE_MS = 1000, /* the wait can do without the answer */
    STILL_MS = 10000,       /* then the bar says that there is no progress */
    PHASES_MAX = 32,        /* work that fails and begins again for ever makes no progress */
};

static int64_t timeout_ms(const struct kvctl_wait *wait)
{
    return wait->kvctl->args.numbers[KVCTL_TIMEOUT];
}

static int64_t left_ms(const struct kvctl_wait *wait)
{
    return wait->begun_ms + timeout_ms(wait) - kvctl_now_ms();
}

void kvctl_wait_begin(struct kvctl_wait *wait, struct kvctl *kvctl)
{
    const int64_t now_ms = kvctl_now_ms();

    *wait = (struct kvctl_wait){
        .kvctl = kvctl, .begun_ms = now_ms, .advanced_ms = now_ms, .look_ms = now_ms + LOOK_MS};
    kvctl_progress_begin(&wait->bar, kvctl, wait->what);
}

void kvctl_wait_end(struct kvctl_wait *wait)
{
    kvctl_progress_end(&wait->bar);
}

void kvctl_wait_renew(struct kvctl_wait *wait)
{
    wait->begun_ms = kvctl_now_ms();
}

/* ---------------------------------------------------------------- progress */

void kvctl_wait_advance(struct kvctl_wait *wait)
{
    wait->advanced_ms = kvctl_now_ms();
}

void kvctl_wait_note(struct kvctl_wait *wait,
                     const char *what,
                     uint64_t done_bytes,
                     uint64_t total_bytes)
{
    struct kvctl_progress *bar = &wait->bar;
    const bool is_new = strcmp(what, wait->what) != 0 || done_bytes < bar->done_bytes;
    int64_t still_ms;

    wait->n_phases += is_new;
    if ((is_new || done_bytes != bar->done_bytes) && wait->n_phases <= PHASES_MAX) {
        kvctl_wait_advance(wait);
    }
    if (is_new) {
        kv_format(wait->what, sizeof wait->what, "%s", what);
        bar->begin_ms = kvctl_now_ms();
        bar->first = done_bytes / KV_MIB;
    }
    still_ms = kvctl_now_ms() - wait->advanced_ms;
    bar->still_ms = still_ms >= STILL_MS ? still_ms : 0;
    bar->done_bytes = done_bytes;
    bar->total_bytes = total_bytes;
    bar->total = total_bytes / KV_MIB;
    kvctl_progress_tell(bar, done_bytes / KV_MIB);
}

static void
note_snapshot(struct kvctl_wait *wait, uint64_t id, const Kv__SnapshotProgress *progress)
{
    char what[sizeof wait->what];

    kv_format(what, sizeof what, "MiB %.16s by node %" PRIu64, progress->phase, id);
    kvctl_wait_note(wait, what, progress->done_bytes, progress->total_bytes);
}

/* ---------------------------------------------------------------- questions */

static bool is_shown(const struct kvctl_wait *wait)
{
    return wait->bar.next_ms != 0;
}

static void pause_looks(struct kvctl_wait *wait)
{
    wait->look_ms = kvctl_now_ms() + (is_shown(wait) ? LOOK_MS : QUIET_LOOK_MS);
}

/* Returns an owned reply, or NULL. */
static Kv__Reply *ask(struct kvctl_wait *wait, const char *address, const Kv__Request *request)
{
    const struct kv_client_options client_options = kvctl_client_options(wait->kvctl, address);
    const struct kv_call_options options = {.deadline_ms = ASK_DEADLINE_MS};
    struct kv_client *client = NULL;
    Kv__Reply *reply = NULL;
    struct kv_error error;

    if (kv_client_open(&client_options, &client, &error) == 0) {
        (void)!kvctl_ask(client, request, &options, &reply, &error);
    }
    kv_client_close(client);
    return reply;
}

void kvctl_wait_show_node(struct kvctl_wait *wait, const char *address)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Status command = KV__STATUS__INIT;
    Kv__Reply *reply;

    if (!is_shown(wait) || kvctl_now_ms() < wait->look_ms) {
        return;
    }
    request.command_case = KV__REQUEST__COMMAND_STATUS;
    request.status = &command;
    reply = ask(wait, address, &request);
    if (reply && reply->status->snapshot_progress) {
        note_snapshot(wait, reply->status->node_id, reply->status->snapshot_progress);
    }
    kv_reply_free(reply);
    pause_looks(wait);
}

/* A member is behind if it lacks entries that the leader had at the look before. The others only
 * follow new writes, which is no progress of the wait. False: this is not the leader's list. */
static bool note_logs(struct kvctl_wait *wait, const Kv__MemberListResult *list)
{
    uint64_t top_index = 0, lag_sum = 0;

    for (size_t i = 0; i < list->n_members; i++) {
        const uint64_t index = list->members[i]->match_index;

        top_index = index > top_index ? index : top_index;
        lag_sum += index < wait->top_index ? index : 0;
    }
    if (top_index == 0) {
        return false;
    }
    if (lag_sum > wait->lag_sum && wait->lag_sum > 0) {
        kvctl_wait_advance(wait);
    }
    wait->top_index = top_index;
    wait->lag_sum = lag_sum;
    return true;
}

/* What one look at the members has found. */
struct found {
    bool logs;
    bool snapshot; /* of several, the wait follows the first */
};

static void note_list(struct kvctl_wait *wait, const Kv__Reply *reply, struct found *found)
{
    const Kv__MemberListResult *list = reply->member_list;

    found->logs = found->logs || note_logs(wait, list);
    for (size_t i = 0; i < list->n_members && !found->snapshot; i++) {
        if (list->members[i]->snapshot_progress) {
            note_snapshot(wait, list->members[i]->node_id, list->members[i]->snapshot_progress);
            found->snapshot = true;
        }
    }
}

/* A new node knows no users yet, so the voters are asked. A former leader may be the sender. */
void kvctl_wait_follow_members(struct kvctl_wait *wait)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__MemberList command = KV__MEMBER_LIST__INIT;
    struct found found = {false, false};
    size_t n_others = 0;
    Kv__Reply *first;

    if (kvctl_now_ms() < wait->look_ms) {
        return;
    }
    request.command_case = KV__REQUEST__COMMAND_MEMBER_LIST;
    request.member_list = &command;
    first = ask(wait, wait->kvctl->endpoints, &request);
    if (first) {
        note_list(wait, first, &found);
        /* --local reaches only one node. */
        n_others = wait->kvctl->login->local_dir ? 0 : first->member_list->n_members;
    }
    for (size_t i = 0; i < n_others && !found.snapshot; i++) {
        const Kv__Member *member = first->member_list->members[i];
        Kv__Reply *reply = member->reachable && strcmp(member->role, "voter") == 0
                               ? ask(wait, member->client_address, &request)
                               : NULL;

        if (reply) {
            note_list(wait, reply, &found);
        }
        kv_reply_free(reply);
    }
    if (!found.snapshot) {
        wait->bar.total_bytes = 0;
        kvctl_wait_end(wait);
    }
    kv_reply_free(first);
    pause_looks(wait);
}

/* ---------------------------------------------------------------- the end */

unsigned kvctl_wait_deadline_ms(const struct kvctl_wait *wait)
{
    const int64_t ms = timeout_ms(wait) == 0 ? KV_DEADLINE_OPEN_MS : left_ms(wait);

    return ms < 1 ? 1 : ms < KV_DEADLINE_OPEN_MS ? (unsigned)ms : KV_DEADLINE_OPEN_MS;
}

bool kvctl_wait_asks_again(const struct kvctl_wait *wait, int status)
{
    return status == KV_DEADLINE && timeout_ms(wait) > KV_DEADLINE_MAX_MS &&
           left_ms(wait) > ASK_DEADLINE_MS;
}

bool kvctl_wait_gives_up(struct kvctl_wait *wait)
{
    if (timeout_ms(wait) != 0) {
        return left_ms(wait) <= 0;
    }
    if (kvctl_now_ms() - wait->advanced_ms < KVCTL_PATIENCE_MS) {
        return false;
    }
    kvctl_wait_end(wait);
    fprintf(wait->kvctl->err,
            "kvctl %s: no progress for %d minutes",
            wait->kvctl->args.command->name,
            KVCTL_PATIENCE_MS / 60000);
    if (wait->bar.done_bytes < wait->bar.total_bytes) {
        fprintf(wait->kvctl->err,
                " after %" PRIu64 " of %" PRIu64 " %s: check its disk and its network",
                (uint64_t)(wait->bar.done_bytes / KV_MIB),
                wait->bar.total,
                wait->what);
    }
    fputc('\n', wait->kvctl->err);
    return true;
}
