/* Holds on short history, for this node's watches and for its reads of the last minute
 * (docs/internals/history/classes.md). A hold that fails is proposed again with the next look. */
#include "common/reached.h"
#include "server/node/node_internal.h"

/* Far below the second of short history that is always kept. */
enum { LOOK_MS = 100 };

static int64_t base_of(const struct kv_node *node)
{
    return kv_machine_oldest_start_revision(node->machine) - 1;
}

static void note_need(struct kv_node *node, int64_t revision)
{
    kv_holds_add(&node->watches.holds.needs,
                 revision,
                 (int64_t)(kv_node_now_ns(node) / 1000000),
                 base_of(node));
}

void kv_hold_note_reads(struct kv_node *node)
{
    const int64_t read = kv_machine_take_needed_revision(node->machine);

    if (read != 0) {
        note_need(node, read);
    }
}

static bool is_open(const struct kv_node *node, const struct kv_watch *watch)
{
    const struct kv_key_span span = kv_event_query_span(&watch->group->query);

    return kv_machine_is_open(node->machine, &span);
}

void kv_hold_note_watch(struct kv_node *node, const struct kv_watch *watch, int64_t revision)
{
    if (revision < kv_machine_revision(node->machine) && is_open(node, watch)) {
        note_need(node, revision);
    }
}

/* Returns the lower one of `lowest` and what the watches in this state need. */
static int64_t lower_for(const struct kv_node *node, enum kv_op_state state, int64_t lowest)
{
    const int64_t base = base_of(node), newest = kv_machine_revision(node->machine);

    for (const struct kv_op *op = node->lists[state].first; op; op = op->next) {
        const struct kv_subscription *sub = op->subscription;
        const int64_t needed = state == KV_OP_LIVE ? newest : sub->next_revision - 1;

        if (state == KV_OP_LIVE && lowest <= newest) {
            break;
        }
        if (needed < lowest && sub->kind->floor && is_open(node, (const struct kv_watch *)sub)) {
            /* A watch that still reads the archive needs all that the history has. */
            lowest = needed > base ? needed : base;
        }
    }
    return lowest;
}

/* Returns INT64_MAX if nothing is needed. */
static int64_t lowest_needed(const struct kv_node *node, uint64_t now_ms)
{
    static const enum kv_op_state states[] = {
        KV_OP_BEHIND, KV_OP_NO_CREDIT, KV_OP_NO_ROOM, KV_OP_LIVE};
    int64_t lowest = kv_holds_lowest(&node->watches.holds.needs, (int64_t)now_ms, base_of(node));

    for (size_t i = 0; i < sizeof states / sizeof states[0] && node->watches.n > 0; i++) {
        lowest = lower_for(node, states[i], lowest);
    }
    return lowest;
}

/* Sets no timer: only entries cut history, and each of them causes a turn on every node. */
void kv_hold_turn(struct kv_node *node)
{
    struct kv_hold_proposer *holds = &node->watches.holds;
    Kv__HistoryHold hold = KV__HISTORY_HOLD__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    uint64_t now_ms;

    kv_hold_note_reads(node);
    if (!kv_machine_wants_holds(node->machine) || !kv_node_may_report(node, &node->reads.report)) {
        return;
    }
    now_ms = kv_node_now_ns(node) / 1000000;
    if (now_ms < holds->looked_ms + LOOK_MS) {
        return;
    }
    holds->looked_ms = now_ms;
    hold.revision = lowest_needed(node, now_ms);
    /* A cluster without writes gets no entries for watches that have all events. */
    if (hold.revision == INT64_MAX ||
        (hold.revision >= holds->proposed_at &&
         holds->proposed_at == kv_machine_revision(node->machine)) ||
        (hold.revision >= kv_machine_held_revision(node->machine) &&
         now_ms < holds->proposed_ms + KV_HOLD_SLOT_MS)) {
        return;
    }
    KV_REACHED("history-held");
    holds->proposed_ms = now_ms;
    holds->proposed_at = kv_machine_revision(node->machine);
    request.command_case = KV__REQUEST__COMMAND_HISTORY_HOLD;
    request.history_hold = &hold;
    (void)kv_node_report(node, &node->reads.report, &request);
}
