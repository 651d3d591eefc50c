/* Sorted sets: spans of members by rank, score or name, and their ends. */
#include "common/assert.h"
#include "common/fiber.h"
#include "server/machine/commands/command.h"
#include "server/machine/commands/types/removals.h"
#include "server/machine/store/zset_index.h"
#include "server/machine/types/zset.h"

#include <math.h>

/* Bytes of a member on the wire besides itself, at most. */
enum { MEMBER_OVERHEAD_BYTES = 24 };
/* Of what a removed member leaves: header, number of the set. */
enum { TOMBSTONE_OVERHEAD_BYTES = 48 };
enum { UNSEARCHED_MEMBERS_MAX = 64 };

/* ---------------------------------------------------------------- checks */

static int check_scores(const Kv__ZSetSpan__Scores *scores, struct kv_error *ret_error)
{
    const Kv__ScoreBound *min = scores->min, *max = scores->max;

    if ((min && isnan(min->score)) || (max && isnan(max->score))) {
        return kv_error_set(ret_error, KV_INVALID, "a bound of the scores is not a number (NaN)");
    }
    if (min && max && min->score > max->score) {
        return kv_error_set(ret_error, KV_INVALID, "the range of scores ends before it starts");
    }
    return 0;
}

static int check_span(const Kv__ZSetSpan *span,
                      const struct kv_machine_settings *settings,
                      struct kv_error *ret_error)
{
    switch (span ? span->span_case : KV__ZSET_SPAN__SPAN__NOT_SET) {
    case KV__ZSET_SPAN__SPAN_RANKS:
        return 0;
    case KV__ZSET_SPAN__SPAN_SCORES:
        return check_scores(span->scores, ret_error);
    case KV__ZSET_SPAN__SPAN_MEMBERS:
        return kv_check_members_range(span->members, settings, ret_error);
    default:
        return kv_error_set(
            ret_error, KV_INVALID, "the span is missing: by ranks, scores or members");
    }
}

int kv_validate_zset_range(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    const Kv__ZSetRange *command = request->zset_range;
    int status = kv_check_key(command->key, settings, ret_error);

    if (status == 0 && command->store.len > 0) {
        status = kv_check_key(command->store, settings, ret_error);
    }
    return status ? status : check_span(command->span, settings, ret_error);
}

KV_VALIDATE_KEY(zset_random)

int kv_validate_zset_count(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    const Kv__ZSetCount *command = request->zset_count;
    int status = kv_check_key(command->key, settings, ret_error);

    return status || !command->span ? status : check_span(command->span, settings, ret_error);
}

int kv_validate_zset_pop(const Kv__Request *request,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    int status = kv_pop_check_keys(request, settings, ret_error);

    return status ? status : kv_pop_check_time(request, settings, ret_error);
}

int kv_validate_zset_remove_range(const Kv__Request *request,
                                  const struct kv_machine_settings *settings,
                                  struct kv_error *ret_error)
{
    int status = kv_check_key(request->zset_remove_range->key, settings, ret_error);

    return status ? status : check_span(request->zset_remove_range->span, settings, ret_error);
}

/* ---------------------------------------------------------------- spans */

/* A part of a set in one of its orders: positions [from, to). */
struct part {
    struct kv_collection zset;
    struct kv_machine_zset_view view;
    uint64_t from, to;
    bool descending;
};

static void resolve_ranks(const Kv__ZSetSpan__Ranks *ranks, struct part *part)
{
    const int64_t n = (int64_t)part->view.n;
    int64_t first = ranks->first, last = ranks->last;

    /* No overflow: only negative ones get larger. */
    first = first < 0 ? first + n : first;
    last = last < 0 ? last + n : last;
    first = first < 0 ? 0 : first;
    last = last >= n ? n - 1 : last;
    if (first > last) {
        part->from = part->to = 0;
        return;
    }
    part->from = (uint64_t)(part->descending ? n - 1 - last : first);
    part->to = (uint64_t)(part->descending ? n - first : last + 1);
}

static void resolve_scores(const Kv__ZSetSpan__Scores *scores, struct part *part)
{
    const Kv__ScoreBound *min = scores->min, *max = scores->max;
    const struct kv_slice none = {0};

    /* The order of a score and 1 lies behind all members of the score. */
    part->from = min ? kv_machine_zset_view_rank(
                           &part->view, kv_score_order(min->score) + min->exclusive, none)
                     : 0;
    part->to = max ? kv_machine_zset_view_rank(
                         &part->view, kv_score_order(max->score) + !max->exclusive, none)
                   : part->view.n;
}

static void resolve_members(const Kv__KeyRange *range, struct part *part)
{
    struct kv_bounds bounds;

    kv_bounds_of(range, &bounds);
    part->from = kv_machine_zset_view_rank(&part->view, 0, bounds.start);
    part->to =
        bounds.has_end ? kv_machine_zset_view_rank(&part->view, 0, bounds.end) : part->view.n;
}

static void resolve(const Kv__ZSetSpan *span, bool descending, struct part *part)
{
    part->descending = descending;
    part->from = 0;
    part->to = part->view.n;
    if (span && span->span_case == KV__ZSET_SPAN__SPAN_MEMBERS) {
        resolve_members(span->members, part);
    } else if (span && span->span_case == KV__ZSET_SPAN__SPAN_RANKS) {
        resolve_ranks(span->ranks, part);
    } else if (span && span->span_case == KV__ZSET_SPAN__SPAN_SCORES) {
        resolve_scores(span->scores, part);
    }
    if (part->to < part->from) {
        part->to = part->from;
    }
}

/* Opens the set at the revision and finds the part; without a span all of it. */
static int open_part(struct kv_machine *machine,
                     const Kv__ZSetRange *range,
                     struct kv_answer *answer,
                     struct part *ret_part)
{
    const Kv__ZSetSpan *span = range->span;
    bool by_member = span && span->span_case == KV__ZSET_SPAN__SPAN_MEMBERS;
    int status = kv_collection_open(&machine->store,
                                    kv_slice_of_proto(range->key),
                                    KV_MACHINE_TYPE_ZSET,
                                    range->at_revision,
                                    &answer->refusal,
                                    &ret_part->zset);

    if (status == 0) {
        status = kv_machine_zset_view_open(
            &ret_part->zset, by_member, &answer->refusal, &ret_part->view);
    }
    if (status == 0) {
        resolve(span, range->descending, ret_part);
    }
    return status;
}

/* To its first member. */
static void seek_part(const struct part *part, struct kv_machine_zset_cursor *ret_cursor)
{
    kv_machine_zset_seek(
        &part->view, part->descending ? part->to - 1 : part->from, part->descending, ret_cursor);
}

static void add_member(Kv__ZSetMembersResult *result,
                       Kv__ZSetMember *message,
                       const struct kv_machine_zset_member *member)
{
    kv__zset_member__init(message);
    message->member = kv_proto_of_slice(member->member);
    message->score = member->score;
    result->members[result->n_members++] = message;
}

/* Gives members of the part as long as they fit. */
static int
give_members(struct kv_machine *machine, const struct part *part, struct kv_answer *answer)
{
    Kv__ZSetMembersResult *result = &answer->result.zset_members;
    uint64_t room = kv_reply_room(machine);
    uint64_t n = part->to - part->from;
    struct kv_machine_zset_cursor cursor;
    struct kv_machine_zset_member member;
    Kv__ZSetMember *members;

    if (n > room / MEMBER_OVERHEAD_BYTES) {
        n = room / MEMBER_OVERHEAD_BYTES;
    }
    if (kv_store_gives_up(&machine->store, n)) {
        return kv_machine_work(machine, n, answer);
    }
    /* One more than the work limit is enough to be refused. */
    if (n > machine->store.work_max) {
        n = machine->store.work_max + 1;
    }
    members = kv_reply_alloc(machine, n * sizeof *members);
    result->members = kv_reply_alloc(machine, n * sizeof *result->members);
    if (n > 0) {
        seek_part(part, &cursor);
    }
    for (uint64_t i = 0; i < n; i++) {
        uint64_t cost;

        kv_fiber_step();
        kv_machine_zset_next(&cursor, &member);
        cost = member.member.size + MEMBER_OVERHEAD_BYTES;
        if (i > 0 && cost > room) {
            break;
        }
        room -= cost < room ? cost : room;
        add_member(result, &members[i], &member);
    }
    result->more = result->n_members < part->to - part->from;
    return kv_machine_work(machine, result->n_members, answer);
}

/* Leaves only so many of its first ones. */
static void cut_part(struct part *part, uint64_t limit)
{
    if (limit >= part->to - part->from) {
        return;
    }
    if (part->descending) {
        part->from = part->to - limit;
    } else {
        part->to = part->from + limit;
    }
}

/* Takes the members out; all of them at once count as one. */
static int remove_part(struct kv_machine *machine, struct part *part, struct kv_answer *answer)
{
    const uint64_t n = part->to - part->from;
    struct kv_machine_zset_cursor cursor;
    struct kv_machine_zset_member *members;
    uint64_t bytes = 0;
    int status;

    if (n == 0) {
        return 0;
    }
    if (n == part->view.n) {
        kv_store_delete(&machine->store, part->zset.key);
        return 0;
    }
    status = kv_machine_work(machine, n, answer);
    if (status != 0) {
        return status;
    }
    members = kv_reply_alloc(machine, n * sizeof *members);
    seek_part(part, &cursor);
    /* Each that goes is written down by name; the names are in memory until then. */
    for (uint64_t i = 0; i < n && status == 0; i++) {
        kv_fiber_step();
        kv_machine_zset_next(&cursor, &members[i]);
        bytes += members[i].member.size + TOMBSTONE_OVERHEAD_BYTES;
        status = kv_machine_check_written(machine, bytes, answer);
    }
    if (status != 0) {
        return status;
    }
    for (uint64_t i = 0; i < n; i++) {
        (void)kv_machine_zset_remove(&part->zset, members[i].member);
    }
    kv_collection_commit(&part->zset);
    return 0;
}

static int store_part(struct kv_machine *machine,
                      const struct part *part,
                      ProtobufCBinaryData key,
                      struct kv_answer *answer)
{
    const uint64_t n = part->to - part->from;
    struct kv_machine_zset_cursor cursor;
    struct kv_machine_zset_item *members;
    int status = 0;

    if (n > machine->settings.work_elements) {
        return kv_machine_work(machine, n, answer);
    }
    status = kv_held_check(&machine->store.held, n * KV_HELD_ELEMENT_BYTES, &answer->refusal);
    if (status != 0) {
        return status;
    }
    members = kv_reply_alloc(machine, n * sizeof *members);
    if (n > 0) {
        seek_part(part, &cursor);
    }
    for (uint64_t i = 0; i < n && status == 0; i++) {
        kv_fiber_step();
        kv_machine_zset_next_item(&cursor, &members[i]);
        status = kv_held_check(&machine->store.held, 0, &answer->refusal);
    }
    return status ? status : kv_store_zset(machine, key, members, n, answer);
}

/* ---------------------------------------------------------------- commands */

int kv_run_zset_range(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__ZSetRange *command = request->zset_range;
    const uint64_t most = command->store.len > 0 ? UINT64_MAX : kv_page_elements(machine) / 2;
    uint64_t limit = command->limit > 0 && command->limit < most ? command->limit : most;
    uint64_t offset, n;
    struct part part;
    int status = open_part(machine, command, answer, &part);

    if (status != 0) {
        return status;
    }
    n = part.to - part.from;
    offset = command->offset < n ? command->offset : n;
    if (part.descending) {
        part.to -= offset;
    } else {
        part.from += offset;
    }
    cut_part(&part, limit);
    kv__zset_members_result__init(&answer->result.zset_members);
    if (command->store.len > 0) {
        status = store_part(machine, &part, command->store, answer);
    } else {
        Kv__ZSetMembersResult *result = &answer->result.zset_members;

        status = give_members(machine, &part, answer);
        result->more = result->n_members < n - offset;
        result->rest = command->with_rest ? n - offset - result->n_members : 0;
    }
    if (status == 0) {
        KV_ANSWER(answer, ZSET_RANGE, zset_range, zset_members);
    }
    return status;
}

int kv_run_zset_count(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__ZSetCount *command = request->zset_count;
    Kv__ZSetRange range = KV__ZSET_RANGE__INIT;
    struct kv_collection zset;
    struct part part;
    int status;

    range.key = command->key;
    range.span = command->span;
    range.at_revision = command->at_revision;
    kv__count_result__init(&answer->result.count);
    if (!command->span) {
        status = kv_collection_open(&machine->store,
                                    kv_slice_of_proto(command->key),
                                    KV_MACHINE_TYPE_ZSET,
                                    command->at_revision,
                                    &answer->refusal,
                                    &zset);
        answer->result.count.count = status == 0 ? kv_collection_count(&zset) : 0;
    } else {
        status = open_part(machine, &range, answer, &part);
        answer->result.count.count = status == 0 ? part.to - part.from : 0;
    }
    if (status == 0) {
        KV_ANSWER(answer, ZSET_COUNT, zset_count, count);
    }
    return status;
}

int kv_run_zset_pop(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__ZSetPop *command = request->zset_pop;
    Kv__ZSetRange range = KV__ZSET_RANGE__INIT;
    struct part part;
    int status = kv_pop_choose(machine, request, answer, &range.key);

    range.descending = command->greatest;
    kv__zset_members_result__init(&answer->result.zset_members);
    if (status == 0) {
        status = open_part(machine, &range, answer, &part);
    }
    if (status != 0) {
        return status;
    }
    cut_part(&part, command->count > 0 ? command->count : 1);
    if (part.to - part.from > machine->settings.work_elements) {
        return kv_machine_work(machine, part.to - part.from, answer);
    }
    status = give_members(machine, &part, answer);
    if (status == 0 && answer->result.zset_members.more) {
        status = kv_reply_too_large(machine, answer, "take fewer members at once");
    }
    if (status == 0) {
        status = remove_part(machine, &part, answer);
    }
    if (status == 0) {
        if (command->n_keys > 0 && answer->result.zset_members.n_members > 0) {
            answer->result.zset_members.key = range.key;
        }
        KV_ANSWER(answer, ZSET_POP, zset_pop, zset_members);
    }
    return status;
}

uint64_t kv_estimate_zset_remove_range(const struct kv_store *store,
                                       const Kv__ZSetRemoveRange *command)
{
    const struct kv_record *record = kv_store_peek(store, kv_slice_of_proto(command->key));
    const uint64_t count = record ? kv_record_elements(record) : 0;
    const Kv__ZSetSpan *span = command->span;
    struct kv_refusal refusal;
    struct part part;

    /* A search costs more than a small set's wrong estimate, and one for a name may take memory. */
    if (count <= UNSEARCHED_MEMBERS_MAX || !record->is_large ||
        record->type != KV_MACHINE_TYPE_ZSET || !span ||
        span->span_case == KV__ZSET_SPAN__SPAN_MEMBERS) {
        return count;
    }
    kv_collection_view((struct kv_store *)(uintptr_t)store, record, &part.zset);
    KV_ASSERT(kv_machine_zset_view_open(&part.zset, false, &refusal, &part.view) == 0);
    resolve(span, false, &part);
    return part.to - part.from;
}

int kv_run_zset_remove_range(struct kv_machine *machine,
                             const Kv__Request *request,
                             struct kv_answer *answer)
{
    const Kv__ZSetRemoveRange *command = request->zset_remove_range;
    Kv__ZSetRange range = KV__ZSET_RANGE__INIT;
    struct part part;
    int status;

    range.key = command->key;
    range.span = command->span;
    status = open_part(machine, &range, answer, &part);
    if (status == 0) {
        status = remove_part(machine, &part, answer);
    }
    if (status == 0) {
        kv_answer_count(answer, part.to - part.from);
        KV_ANSWER(answer, ZSET_REMOVE_RANGE, zset_remove_range, count);
    }
    return status;
}

int kv_run_zset_random(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__ZSetRandom *command = request->zset_random;
    Kv__ZSetMembersResult *result = &answer->result.zset_members;
    struct kv_choice choice = {.n = command->count, .repeats = command->repeats};
    Kv__ZSetRange range = KV__ZSET_RANGE__INIT;
    uint64_t bytes = 0;
    struct part part;
    int status;

    range.key = command->key;
    status = open_part(machine, &range, answer, &part);
    if (status == 0) {
        status = kv_choose(machine, part.view.n, &choice, answer);
    }
    if (status != 0) {
        return status;
    }
    kv__zset_members_result__init(result);
    result->members = kv_reply_alloc(machine, choice.n * sizeof *result->members);
    for (size_t i = 0; i < choice.n && bytes <= kv_reply_room(machine); i++) {
        struct kv_machine_zset_cursor cursor;
        struct kv_machine_zset_member member;

        kv_fiber_step();
        kv_machine_zset_seek(&part.view, choice.positions[i], false, &cursor);
        kv_machine_zset_next(&cursor, &member);
        add_member(result, kv_reply_alloc(machine, sizeof(Kv__ZSetMember)), &member);
        bytes += member.member.size + MEMBER_OVERHEAD_BYTES;
    }
    if (bytes > kv_reply_room(machine)) {
        return kv_reply_too_large(machine, answer, "ask for fewer members at once");
    }
    KV_ANSWER(answer, ZSET_RANDOM, zset_random, zset_members);
    return 0;
}
