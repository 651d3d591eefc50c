/* A request to all shards: it is sent in parts, whose answers add up to one.
 *
 * In a round each slot is in exactly one part that is answered (RT3). Only a Range has several
 * rounds, each from the cursor of the one before. */
#include "client/lib/shards/merge.h"
#include "client/lib/shards/router_internal.h"
#include "common/math/min_max.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    ITEM_KEYS = 2000,        /* of a streamed range, in one round */
    SPARE_KEYS = 16,         /* a shard is asked for so many more than its share, and a quarter */
    PAGE_BYTES = 8 * KV_MIB, /* of a merged page: no more than one reply holds */
};

struct part {
    struct kv_dlink link;
    struct kv_gather *gather;
    uint64_t id;
    unsigned redirects;
    unsigned shard; /* that it is meant for */
    struct kv_slot_set slots;
};

struct kv_gather {
    struct kv_router *router;
    struct kv_routed *whole; /* NULL: it has ended */
    Kv__Request *request;    /* owned; its slots, limit and cursor are changed for each part */
    struct kv_dlist parts;
    struct kv_slot_set unasked;
    bool is_busy;      /* a function further up will go on with it */
    bool asks_for_all; /* the keys are not spread evenly: a shard's share is too little */
    uint64_t limit;    /* of the caller, less what is streamed; UINT64_MAX: none */

    struct kv_error error;
    uint64_t count; /* for KeyRandom: of the slots of shards that have a key */
    uint64_t total;
    struct kv_merge merge;
    Kv__Reply *chosen; /* owned: an answer that stands for all */
};

static Kv__KeyRange **ranges_of(const Kv__Request *request, size_t *ret_n)
{
    *ret_n = 1;
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_RANGE:
        return &request->range->range;
    case KV__REQUEST__COMMAND_COUNT:
        return &request->count->range;
    case KV__REQUEST__COMMAND_WATCH:
        return &request->watch->range;
    case KV__REQUEST__COMMAND_DELETE:
        *ret_n = request->delete_->n_keys > 0 ? 0 : request->delete_->n_ranges;
        return request->delete_->ranges;
    case KV__REQUEST__COMMAND_KEY_RANDOM:
        *ret_n = request->key_random->n_ranges;
        return request->key_random->ranges;
    default:
        *ret_n = 0;
        return NULL;
    }
}

const Kv__KeyRange *kv_gather_first_range(const Kv__Request *request)
{
    size_t n;
    Kv__KeyRange **ranges = ranges_of(request, &n);

    return n > 0 ? ranges[0] : NULL;
}

bool kv_gather_is_possible(const Kv__Request *request)
{
    size_t n;
    Kv__KeyRange **ranges = ranges_of(request, &n);

    for (size_t i = 0; i < n; i++) {
        if (!ranges[i] || ranges[i]->slots.len > 0 || ranges[i]->served_slots) {
            return false;
        }
    }
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_RANGE:
        return request->range->at_revision == 0 &&
               request->range->order_by == KV__RANGE_ORDER__ORDER_KEY;
    case KV__REQUEST__COMMAND_COUNT:
        return request->count->at_revision == 0;
    case KV__REQUEST__COMMAND_WATCH:
        return false;
    default:
        return n > 0;
    }
}

const Kv__Request *kv_router_narrow(const Kv__Request *request, struct kv_narrowed *copy)
{
    const Kv__KeyRange *keys = kv_gather_first_range(request);

    if (!keys || keys->slots.len > 0 ||
        (keys->special == KV__KEY_RANGE__SPECIAL__NONE && keys->end.len == 0)) {
        return request;
    }
    copy->request = *request;
    copy->keys = *keys;
    copy->keys.served_slots = true;
    if (request->command_case == KV__REQUEST__COMMAND_RANGE) {
        copy->range = *request->range;
        copy->range.range = &copy->keys;
        copy->request.range = &copy->range;
    } else if (request->command_case == KV__REQUEST__COMMAND_COUNT) {
        copy->count = *request->count;
        copy->count.range = &copy->keys;
        copy->request.count = &copy->count;
    } else if (request->command_case == KV__REQUEST__COMMAND_WATCH) {
        copy->watch = *request->watch;
        copy->watch.range = &copy->keys;
        copy->request.watch = &copy->watch;
    }
    return &copy->request;
}

static bool lists_keys(const struct kv_gather *gather)
{
    return gather->request->command_case == KV__REQUEST__COMMAND_RANGE &&
           !gather->request->range->count_only;
}

/* A deletion with a limit asks one shard after the other. */
static bool is_serial(const struct kv_gather *gather)
{
    return gather->request->command_case == KV__REQUEST__COMMAND_DELETE &&
           gather->limit != UINT64_MAX;
}

/* Keeps the first error, or one that leaves an outcome unknown. */
static void note_error(struct kv_gather *gather, unsigned shard, int status, const char *text)
{
    if (gather->error.status == 0 || kv_status_retry(status) == KV_RETRY_UNKNOWN) {
        kv_error_set(&gather->error, status, "shard %u: %s", shard, text);
    }
}

/* ---------------------------------------------------------------- asking */

static void on_part(void *arg, const struct kv_session_answer *answer);

static void set_slots(Kv__Request *request, ProtobufCBinaryData slots)
{
    size_t n;
    Kv__KeyRange **ranges = ranges_of(request, &n);

    for (size_t i = 0; i < n; i++) {
        ranges[i]->slots = slots;
    }
}

static void set_limit(struct kv_gather *gather, const struct kv_slot_set *slots)
{
    if (is_serial(gather)) {
        gather->request->delete_->limit = gather->limit - gather->count;
    } else if (lists_keys(gather) && gather->merge.max_keys <= UINT32_MAX) {
        const uint64_t wanted = gather->merge.max_keys;
        const uint64_t share = wanted * kv_slot_set_count(slots) / KV_SLOTS;

        gather->request->range->limit =
            gather->asks_for_all ? wanted : kv_min_u64(wanted, share + share / 4 + SPARE_KEYS);
    }
}

static void ask(struct kv_gather *gather, const struct part *wanted)
{
    struct part *part = malloc(sizeof *part);
    const struct kv_part_options options = {
        .whole = gather->whole,
        .shard = gather->whole->way == KV_WAY_SHARDS ? wanted->shard : 0,
        .redirects = wanted->redirects,
        .end_fn = on_part,
        .arg = part,
    };
    int status = KV_NO_MEMORY;

    if (part) {
        *part = *wanted;
        part->gather = gather;
        set_limit(gather, &part->slots);
        set_slots(gather->request, kv_slot_set_field(&part->slots));
        status = kv_router_submit_part(gather->router, gather->request, &options, &part->id);
        set_slots(gather->request, (ProtobufCBinaryData){0});
    }
    if (status < 0) {
        note_error(gather, wanted->shard, status, kv_status_text(status));
        free(part);
        return;
    }
    kv_dlist_append(&gather->parts, &part->link);
}

static void ask_owners(struct kv_gather *gather, unsigned redirects)
{
    struct part part = {.redirects = redirects};

    while (gather->error.status == 0 &&
           !(is_serial(gather) && (gather->parts.first || gather->count >= gather->limit)) &&
           (part.shard = kv_router_divide(gather->router, &gather->unasked, &part.slots)) != 0) {
        ask(gather, &part);
    }
}

static void begin_round(struct kv_gather *gather)
{
    const bool is_stream = gather->whole->request->item_fn;

    gather->merge.max_keys = is_stream ? kv_min_u64(gather->limit, ITEM_KEYS) : gather->limit;
    kv_router_all_slots(&gather->unasked);
    ask_owners(gather, 0);
}

/* ---------------------------------------------------------------- the result */

static void fill_range(const struct kv_gather *gather, Kv__RangeResult *ret_result)
{
    kv__range_result__init(ret_result);
    ret_result->n_kvs = gather->merge.n_kvs;
    ret_result->kvs = gather->merge.kvs;
    ret_result->more = gather->merge.cursor.len > 0;
    ret_result->cursor = gather->merge.cursor;
    ret_result->count =
        lists_keys(gather) ? gather->merge.n_kvs : kv_min_u64(gather->count, gather->limit);
    ret_result->total = gather->total;
}

/* A code of the classes "never" and "later" would say that nothing was done. */
static void explain_partial_write(struct kv_gather *gather)
{
    const struct kv_error why = gather->error;

    if (gather->request->command_case == KV__REQUEST__COMMAND_DELETE && gather->count > 0) {
        kv_error_set(&gather->error,
                     KV_OUTCOME_UNKNOWN,
                     "done in part, %" PRIu64 " keys are deleted; %s",
                     gather->count,
                     why.message);
    } else if (gather->chosen && gather->request->command_case != KV__REQUEST__COMMAND_KEY_RANDOM) {
        kv_error_set(&gather->error,
                     KV_OUTCOME_UNKNOWN,
                     "done at some shards only, send it again; %s",
                     why.message);
    }
}

static void tell(struct kv_gather *gather, const struct kv_session_answer *answer)
{
    struct kv_routed *whole = gather->whole;

    gather->whole = NULL;
    if (whole) {
        kv_router_end(gather->router, whole, answer);
    }
}

static void finish(struct kv_gather *gather)
{
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__CountResult count = KV__COUNT_RESULT__INIT;
    Kv__DeleteResult deleted = KV__DELETE_RESULT__INIT;
    Kv__RangeResult range;
    struct kv_session_answer answer = {.reply = &reply, .error = &gather->error};

    if (gather->error.status < 0) {
        explain_partial_write(gather);
        answer.status = gather->error.status;
        answer.reply = NULL;
    } else if (gather->chosen) {
        gather->chosen->revision = 0;
        answer.reply = gather->chosen;
    } else if (gather->request->command_case == KV__REQUEST__COMMAND_COUNT) {
        count.count = gather->count;
        reply.result_case = KV__REPLY__RESULT_COUNT;
        reply.count = &count;
    } else if (gather->request->command_case == KV__REQUEST__COMMAND_DELETE) {
        deleted.deleted = gather->count;
        deleted.n_previous = gather->merge.n_kvs;
        deleted.previous = gather->merge.kvs;
        reply.result_case = KV__REPLY__RESULT_DELETE;
        reply.delete_ = &deleted;
    } else if (!gather->whole->request->item_fn) {
        fill_range(gather, &range);
        reply.result_case = KV__REPLY__RESULT_RANGE;
        reply.range = &range;
    }
    tell(gather, &answer);
    kv_merge_clear(&gather->merge);
    free(gather->merge.cursor.data);
    kv__reply__free_unpacked(gather->chosen, NULL);
    kv__request__free_unpacked(gather->request, NULL);
    free(gather);
}

static void emit_item(struct kv_gather *gather, bool is_last)
{
    const struct kv_request *request = gather->whole->request;
    Kv__StreamItem item = KV__STREAM_ITEM__INIT;
    Kv__RangeResult range;

    fill_range(gather, &range);
    item.end = is_last;
    item.item_case = KV__STREAM_ITEM__ITEM_RANGE;
    item.range = &range;
    gather->is_busy = true;
    request->item_fn(request->arg, &item);
    gather->is_busy = false;
    gather->limit -= gather->merge.n_kvs;
    kv_merge_clear(&gather->merge);
}

/* Goes on at the cursor: in a stream, or once where the shares have not filled a page. */
static void end_round(struct kv_gather *gather)
{
    struct kv_merge *merge = &gather->merge;
    Kv__Range *range = gather->request->range;
    const bool is_short = !merge->is_full && merge->n_kvs < merge->max_keys;
    bool goes_on = merge->cursor.len > 0 && merge->n_kvs < gather->limit;

    if (gather->whole->request->item_fn) {
        emit_item(gather, !goes_on);
    } else {
        goes_on = goes_on && is_short && !gather->asks_for_all && gather->limit <= UINT32_MAX;
    }
    if (goes_on && gather->whole) {
        gather->asks_for_all = is_short;
        free(range->cursor.data);
        range->cursor = merge->cursor;
        range->with_total = false;
        merge->cursor = (ProtobufCBinaryData){0};
        begin_round(gather);
    }
}

static void go_on(struct kv_gather *gather)
{
    if (gather->is_busy || !kv_dlist_is_empty(&gather->parts)) {
        return;
    }
    if (gather->error.status == 0 && lists_keys(gather)) {
        end_round(gather);
    }
    if (kv_dlist_is_empty(&gather->parts)) {
        finish(gather);
    }
}

/* ---------------------------------------------------------------- answers */

static int choose(struct kv_gather *gather, struct kv_slice packed)
{
    kv__reply__free_unpacked(gather->chosen, NULL);
    gather->chosen = kv__reply__unpack(NULL, packed.size, packed.data);
    return gather->chosen ? 0 : KV_NO_MEMORY;
}

static int
add_up(struct kv_gather *gather, const struct part *part, const struct kv_session_answer *answer)
{
    const Kv__Reply *reply = answer->reply;
    const ProtobufCBinaryData none = {0};
    unsigned weight = 0;

    if ((int)reply->result_case != (int)gather->request->command_case) {
        return KV_INTERNAL;
    }
    switch (reply->result_case) {
    case KV__REPLY__RESULT_RANGE:
        gather->count += reply->range->count;
        gather->total += reply->range->total;
        return kv_merge_add(&gather->merge,
                            reply->range->kvs,
                            reply->range->n_kvs,
                            reply->range->more && lists_keys(gather) ? reply->range->cursor : none);
    case KV__REPLY__RESULT_COUNT:
        gather->count += reply->count->count;
        return 0;
    case KV__REPLY__RESULT_DELETE:
        gather->count += reply->delete_->deleted;
        return kv_merge_add(
            &gather->merge, reply->delete_->previous, reply->delete_->n_previous, none);
    case KV__REPLY__RESULT_KEY_RANDOM:
        weight = reply->key_random->n_elements > 0 ? kv_slot_set_count(&part->slots) : 0;
        gather->count += weight;
        break;
    default:
        break;
    }
    if (!gather->chosen ||
        (weight > 0 && kv_session_random(gather->router->outer) % gather->count < weight)) {
        return choose(gather, answer->packed);
    }
    return 0;
}

static void on_part(void *arg, const struct kv_session_answer *answer)
{
    struct part *part = arg;
    struct kv_gather *gather = part->gather;
    const bool is_moved = answer->status == KV_MOVED && gather->whole->way == KV_WAY_SLOTS &&
                          gather->router->outer->now_ns < gather->whole->request->deadline_ns;
    const int status = answer->status == 0 ? add_up(gather, part, answer) : answer->status;

    kv_dlist_remove(&gather->parts, &part->link);
    if (is_moved) {
        for (size_t i = 0; i < KV_SLOT_SET_BYTES; i++) {
            gather->unasked.bits[i] |= part->slots.bits[i];
        }
    } else if (status < 0) {
        note_error(gather,
                   part->shard,
                   status,
                   answer->status ? answer->error->message : kv_status_text(status));
    }
    ask_owners(gather, is_moved ? part->redirects + 1 : 0);
    free(part);
    go_on(gather);
}

/* ---------------------------------------------------------------- start and cancel */

int kv_gather_start(struct kv_router *router, struct kv_routed *whole)
{
    Kv__Request *request =
        kv__request__unpack(NULL, whole->request->body_size, whole->request->body);
    struct kv_gather *gather = request ? malloc(sizeof *gather) : NULL;

    if (!gather) {
        kv__request__free_unpacked(request, NULL);
        return KV_NO_MEMORY;
    }
    *gather = (struct kv_gather){
        .router = router, .whole = whole, .request = request, .merge.max_bytes = SIZE_MAX};
    whole->gather = gather;
    if (request->command_case == KV__REQUEST__COMMAND_RANGE) {
        request->range->stream = false;
        gather->limit = request->range->limit;
        gather->merge.descending = request->range->descending;
        gather->merge.max_bytes = PAGE_BYTES;
    } else if (request->command_case == KV__REQUEST__COMMAND_DELETE) {
        gather->limit = request->delete_->limit;
    }
    gather->limit = gather->limit ? gather->limit : UINT64_MAX;
    if (whole->way == KV_WAY_SLOTS) {
        begin_round(gather);
    }
    for (unsigned shard = 1; whole->way == KV_WAY_SHARDS && shard <= KV_SHARDS_MAX; shard++) {
        if (router->shards[shard].cluster_id != 0) {
            ask(gather, &(struct part){.shard = shard});
        }
    }
    go_on(gather);
    return 0;
}

void kv_gather_cancel(struct kv_gather *gather)
{
    struct kv_session *outer = gather->router->outer;
    const bool was_busy = gather->is_busy;

    if (gather->error.status == 0) {
        kv_error_set(&gather->error, KV_CLOSED, "stopped by the caller");
    }
    gather->is_busy = true;
    while (!kv_dlist_is_empty(&gather->parts)) {
        kv_session_cancel(
            outer, outer->now_ns, KV_DLIST_FIRST(&gather->parts, struct part, link)->id);
    }
    gather->is_busy = was_busy;
    if (was_busy) {
        /* From the callback of an item: the caller has its answer before the cancel returns. */
        tell(gather,
             &(struct kv_session_answer){.status = gather->error.status, .error = &gather->error});
    }
    go_on(gather);
}
