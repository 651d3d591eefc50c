/* Holds on short history, for this node's watches, for those that have ended in the last hour, and
 * for its reads of the last minute (docs/internals/history/classes.md). A hold that fails is
 * proposed again with the next look. */
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/node/node_internal.h"

#include <stdlib.h>
#include <string.h>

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

/* A watch that is behind may lose events as soon as its range becomes busy. A live one has them. */
static bool needs_hold(const struct kv_node *node, const struct kv_watch *watch, bool is_live)
{
    const struct kv_key_span span = kv_event_query_span(&watch->group->query);

    return (is_live ? kv_machine_is_busy : kv_machine_is_open)(node->machine, &span);
}

void kv_hold_note_watch(struct kv_node *node, const struct kv_watch *watch, int64_t revision)
{
    if (revision < kv_machine_revision(node->machine) && needs_hold(node, watch, false)) {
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
        if (needed < lowest && sub->kind->floor &&
            needs_hold(node, (const struct kv_watch *)sub, state == KV_OP_LIVE)) {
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

/* ---------------------------------------------------------------- watches that have ended */

static struct kv_key_span span_of(const struct kv_gone_watch *gone)
{
    return (struct kv_key_span){kv_slice_of(gone->start, gone->start_size),
                                kv_slice_of(gone->end, gone->end_size),
                                gone->has_end,
                                gone->is_key};
}

/* If the watch's range is busy, the lasting hold takes its place. One that is compacted needs none.
 */
static void hold_if_busy(struct kv_node *node, struct kv_gone_watch *gone)
{
    struct kv_hold_proposer *holds = &node->watches.holds;
    const struct kv_key_span span = span_of(gone);

    if (!kv_machine_is_busy(node->machine, &span)) {
        return;
    }
    if (kv_machine_floor_of(node->machine, &span).start_revision <= gone->revision + 1) {
        if (holds->lasting_until_ms == 0 || gone->revision < holds->lasting_revision) {
            holds->lasting_revision = gone->revision;
        }
        holds->lasting_until_ms = kv_max_u64(holds->lasting_until_ms, gone->until_ms);
    }
    gone->until_ms = 0;
}

static uint8_t copy_bound(uint8_t to[KV_PATTERN_KEY_BYTES + 1], struct kv_slice bound)
{
    const size_t size = kv_min_size(bound.size, KV_PATTERN_KEY_BYTES + 1);

    if (size > 0) {
        memcpy(to, bound.data, size);
    }
    return (uint8_t)size;
}

/* A new watch takes the place of the oldest one, unless only that one has seen short writes. */
static void remember(struct kv_hold_proposer *holds, const struct kv_gone_watch *gone)
{
    struct kv_gone_watch *place;

    if (!holds->gone) {
        holds->gone = calloc(KV_GONE_WATCHES_MAX, sizeof *holds->gone);
    }
    place = holds->gone ? &holds->gone[holds->n_gone++ % KV_GONE_WATCHES_MAX] : NULL;
    if (place && (gone->was_open || !place->was_open ||
                  place->until_ms + KV_HOLD_WATCHER_MS < gone->until_ms)) {
        *place = *gone;
    }
}

void kv_hold_note_gone(struct kv_node *node, const struct kv_watch *watch)
{
    const struct kv_key_span span = kv_event_query_span(&watch->group->query);
    struct kv_gone_watch gone;

    if (!watch->sub.begun || watch->is_brief || node->stopping ||
        !kv_machine_has(node->machine, KV_SINCE_QUIET_HISTORY)) {
        return;
    }
    gone = (struct kv_gone_watch){
        .revision = watch->sub.next_revision - 1,
        .until_ms = kv_node_now_ns(node) / 1000000 + KV_HOLD_WATCHER_MS,
        .has_end = span.has_end,
        .is_key = span.is_key,
        .was_open = kv_machine_is_open(node->machine, &span),
    };
    if (gone.revision > kv_machine_revision(node->machine)) {
        gone.revision = kv_machine_revision(node->machine);
    }
    gone.start_size = copy_bound(gone.start, span.start);
    gone.end_size = copy_bound(gone.end, span.has_end ? span.end : kv_slice_of(NULL, 0));
    hold_if_busy(node, &gone);
    if (gone.until_ms != 0) {
        remember(&node->watches.holds, &gone);
    } else {
        node->watches.holds.checks_lasting = true;
    }
}

/* Fills in the lasting hold that the machine lacks. False: there is none. */
static bool find_lasting(struct kv_node *node, uint64_t now_ms, Kv__HistoryHold *hold)
{
    struct kv_hold_proposer *holds = &node->watches.holds;
    int64_t revision;

    holds->checks_lasting = false;
    for (size_t i = 0; holds->gone && i < kv_min_size(holds->n_gone, KV_GONE_WATCHES_MAX); i++) {
        if (holds->gone[i].until_ms > now_ms) {
            hold_if_busy(node, &holds->gone[i]);
        }
    }
    revision = holds->lasting_revision > base_of(node) ? holds->lasting_revision : base_of(node);
    if (holds->lasting_until_ms <= now_ms ||
        kv_machine_holds_for(node->machine, revision, holds->lasting_until_ms - now_ms)) {
        holds->lasting_until_ms = 0;
        return false;
    }
    hold->revision = revision;
    hold->lasts_ms = (uint32_t)(holds->lasting_until_ms - now_ms);
    return true;
}

/* ---------------------------------------------------------------- proposing */

/* Fills in the plain hold that is due. False: there is none. */
static bool find_plain(struct kv_node *node, uint64_t now_ms, Kv__HistoryHold *hold)
{
    struct kv_hold_proposer *holds = &node->watches.holds;
    const int64_t revision = lowest_needed(node, now_ms);

    /* A cluster without writes gets no entries for watches that have all events. */
    if (revision == INT64_MAX ||
        (revision >= holds->proposed_at &&
         holds->proposed_at == kv_machine_revision(node->machine)) ||
        (revision >= kv_machine_held_revision(node->machine) &&
         now_ms < holds->proposed_ms + KV_HOLD_SLOT_MS)) {
        return false;
    }
    holds->proposed_ms = now_ms;
    holds->proposed_at = kv_machine_revision(node->machine);
    hold->revision = revision;
    return true;
}

/* Sets no timer: only entries cut history, and each of them causes a turn on every node. */
void kv_hold_turn(struct kv_node *node)
{
    struct kv_hold_proposer *holds = &node->watches.holds;
    Kv__HistoryHold hold = KV__HISTORY_HOLD__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    uint64_t now_ms;
    bool looks;

    kv_hold_note_reads(node);
    if (!kv_machine_wants_holds(node->machine) || !kv_node_may_report(node, &node->hold_report)) {
        return;
    }
    now_ms = kv_node_now_ns(node) / 1000000;
    /* After a range has become busy, the next entry may be the one that cuts its history. */
    looks = now_ms >= holds->looked_ms + LOOK_MS ||
            holds->choice_ms != kv_machine_busy_choice_ms(node->machine);
    if (looks) {
        holds->looked_ms = now_ms;
        holds->choice_ms = kv_machine_busy_choice_ms(node->machine);
        holds->checks_lasting = true;
    }
    if (!(looks && find_plain(node, now_ms, &hold)) &&
        !(holds->checks_lasting && find_lasting(node, now_ms, &hold))) {
        return;
    }
    KV_REACHED("history-held");
    request.command_case = KV__REQUEST__COMMAND_HISTORY_HOLD;
    request.history_hold = &hold;
    (void)kv_node_report(node, &node->hold_report, &request);
}
