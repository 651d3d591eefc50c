/* When queued writes wait for a later entry (docs/internals/write-path.md, "Pacing"). */
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/node/flow/policy.h"

enum {
    MS_NS = 1000000,
    /* A longer sync counts as a stall: the followers may commit without this disk. */
    SYNC_NS_MAX = 5 * MS_NS,
    /* The average follows about so many syncs. */
    SYNC_SAMPLES = 8,
    /* A larger entry gains little from further writes. */
    GATHERED_BYTES_MAX = 64 * KV_KIB,
    /* A client is prompt after it has returned in time so often in a row. */
    PROMPT_RETURNS = 3,
    /* In time is within so many syncs after the sync of its write. */
    RETURN_SYNCS = 3,
    /* The rate of writes is measured over so many entries. */
    PERIOD_ENTRIES = 32,
    /* Waiting for clients must raise that rate by so much. */
    GAIN_PERCENT = 5,
    /* After so many equal results, one period in 2^this is a trial. */
    CONFIDENCE_MAX = 6,
};

static bool is_prompt(const struct kv_listener *client)
{
    return client->n_returns == PROMPT_RETURNS;
}

void kv_flow_pace_arrived(struct kv_flow_pace *pace, struct kv_listener *client, uint64_t now_ns)
{
    if (client->n_queued == 0) {
        const uint64_t round_ns =
            kv_max_u64(pace->last_sync_ns, pace->sync_ns) + RETURN_SYNCS * pace->sync_ns;

        if (client->awaited_after == pace->n_entries && pace->n_awaited > 0) {
            pace->n_awaited--;
        }
        client->awaited_after = 0;
        if (client->n_writes > 0 || now_ns - client->proposed_ns > round_ns) {
            client->n_returns = 0;
        } else if (!is_prompt(client)) {
            client->n_returns++;
        }
    }
    pace->n_prompt_writes += is_prompt(client);
}

/* Compares a trial with the period before it. */
static void judge(struct kv_gathering *gathering, uint64_t trial_rate)
{
    const uint64_t with = gathering->pays ? gathering->rate : trial_rate;
    const uint64_t without = gathering->pays ? trial_rate : gathering->rate;
    const bool pays = with * 100 > without * (100 + GAIN_PERCENT);

    if (pays == gathering->pays) {
        gathering->confidence += gathering->confidence < CONFIDENCE_MAX;
    } else if (gathering->confidence > 0) {
        gathering->confidence /= 2;
    } else {
        gathering->pays = pays;
    }
}

static void end_period(struct kv_gathering *gathering, uint64_t now_ns)
{
    const uint64_t rate = gathering->n_writes * 1000 * MS_NS / (now_ns - gathering->began_ns + 1);

    if (gathering->is_trial) {
        judge(gathering, rate);
        gathering->is_trial = false;
        gathering->n_periods = 0;
    } else if (gathering->had_choice) {
        gathering->is_trial = ++gathering->n_periods >= 1u << gathering->confidence;
    }
    gathering->rate = rate;
    gathering->began_ns = now_ns;
    gathering->n_writes = 0;
    gathering->had_choice = false;
}

void kv_flow_pace_proposed(struct kv_flow_pace *pace,
                           struct kv_op *const *writes,
                           size_t n,
                           uint64_t now_ns)
{
    pace->n_entries++;
    pace->proposed_ns = now_ns;
    pace->is_syncing = true;
    pace->n_awaited = pace->n_prompt_writes = 0;
    pace->gathering.n_writes += n;
    if (pace->n_entries % PERIOD_ENTRIES == 0) {
        end_period(&pace->gathering, pace->proposed_ns);
    }
    for (size_t i = 0; i < n; i++) {
        struct kv_listener *client = writes[i]->listener;

        if (!client) {
            continue;
        }
        client->proposed_ns = pace->proposed_ns;
        if (is_prompt(client) && client->awaited_after != pace->n_entries) {
            client->awaited_after = pace->n_entries;
            pace->n_awaited++;
        }
    }
}

void kv_flow_pace_synced(struct kv_flow_pace *pace, uint64_t now_ns)
{
    pace->is_syncing = false;
    pace->last_sync_ns = kv_min_u64(now_ns - pace->proposed_ns, SYNC_NS_MAX);
    pace->sync_ns = (pace->sync_ns * (SYNC_SAMPLES - 1) + pace->last_sync_ns) / SYNC_SAMPLES;
}

struct kv_flow_wait
kv_flow_pace_decide(struct kv_flow_pace *pace, const struct kv_flow_batch *batch, uint64_t now_ns)
{
    const uint64_t gap_ms = pace->commit_took_ms / (KV_INFLIGHT_ENTRIES_MAX - KV_UNPACED_ENTRIES);
    const uint64_t spread_ns = (pace->proposed_ns / MS_NS + gap_ms) * MS_NS;
    const uint64_t returned_ns =
        pace->proposed_ns + pace->last_sync_ns + RETURN_SYNCS * pace->sync_ns;

    /* Small entries would fill the window at once, and later writes would wait for a whole round
     * trip. So the second half of the window is spread over the time that a commit takes. */
    if (batch->n_proposals >= KV_UNPACED_ENTRIES && now_ns < spread_ns) {
        KV_REACHED("entry-paced");
        return (struct kv_flow_wait){spread_ns, KV_FLOW_COMMIT};
    }
    if (batch->bytes > GATHERED_BYTES_MAX) {
        return (struct kv_flow_wait){0};
    }
    /* Another entry would only wait in the log of each node. */
    if (pace->is_syncing) {
        const uint64_t gap_ns = pace->gap_ns > 0 ? pace->gap_ns : SYNC_NS_MAX;

        return (struct kv_flow_wait){pace->proposed_ns + kv_min_u64(gap_ns, SYNC_NS_MAX),
                                     KV_FLOW_SYNC};
    }
    if (pace->n_awaited == 0 || pace->n_prompt_writes * 2 <= batch->n_writes) {
        return (struct kv_flow_wait){0};
    }
    /* Clients that wait for their answers fall into two groups, and each waits for the sync of the
     * other. One wait joins the groups. But it also leaves the disk idle, so trials decide. */
    pace->gathering.had_choice = true;
    return (struct kv_flow_wait){pace->gathering.pays != pace->gathering.is_trial ? returned_ns : 0,
                                 KV_FLOW_GATHERING};
}
