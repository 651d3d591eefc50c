/* Range and RangeStream. A result that exceeds one reply is read in pages, all at one revision. */
#include "server/api/etcd/services/kv.h"

#include "common/assert.h"
#include "common/limits.h"
#include "common/math/min_max.h"
#include "common/memory/blocks.h"
#include "proto/pack.h"
#include "server/api/etcd/services/sort.h"

#include <string.h>

enum {
    /* Of a key in a response besides its name and value, about. */
    KEY_OVERHEAD_BYTES = 32,
    /* A stream adapts the keys of a piece to this size, from a small first piece on. */
    PIECE_BYTES = 1024 * 1024,
    FIRST_PIECE_KEYS = 16,
    PIECE_GROWTH = 4,
    PART_SIZE_BYTES = 4,
    INLINE_BYTES = 192,
    /* Keys that enter a sort in one page after the first: about 5 ms. */
    SORT_PAGE_KEYS = 16384,
};

#define BY_KEY ETCD__RANGE_REQUEST__SORT_TARGET__KEY

/* --- the command --- */

enum kv_etcd_error kv_etcd_range_check(const struct kv_net_call *call,
                                       const Etcd__RangeRequest *request)
{
    const enum kv_etcd_error error = kv_etcd_keys_check(call, request->key, request->range_end);

    if (error != KV_ETCD_OK) {
        return error;
    }
    if ((unsigned)request->sort_order > ETCD__RANGE_REQUEST__SORT_ORDER__DESCEND ||
        (unsigned)request->sort_target > ETCD__RANGE_REQUEST__SORT_TARGET__VALUE) {
        return KV_ETCD_INVALID_SORT;
    }
    return KV_ETCD_OK;
}

static bool has_filter(const Etcd__RangeRequest *request)
{
    return request->min_mod_revision != 0 || request->max_mod_revision != 0 ||
           request->min_create_revision != 0 || request->max_create_revision != 0;
}

static bool excludes_all(int64_t min, int64_t max)
{
    return max < 0 || (max > 0 && min > max);
}

static int64_t at_least_zero(int64_t number)
{
    return number > 0 ? number : 0;
}

/* The keys to ask the machine for; 0: all. One key above the limit shows whether more keys pass the
 * filters. It also takes part in the front's sort, as in etcd. */
static uint64_t keys_wanted(const struct kv_etcd_range_plan *plan)
{
    return plan->limit + (plan->limit > 0 && (plan->has_filter || plan->sort_by != BY_KEY));
}

static void
set_order(const Etcd__RangeRequest *request, struct kv_etcd_range_plan *plan, Kv__Range *range)
{
    static const Kv__RangeOrder orders[] = {
        [ETCD__RANGE_REQUEST__SORT_TARGET__KEY] = KV__RANGE_ORDER__ORDER_KEY,
        [ETCD__RANGE_REQUEST__SORT_TARGET__VERSION] = KV__RANGE_ORDER__ORDER_VERSION,
        [ETCD__RANGE_REQUEST__SORT_TARGET__CREATE] = KV__RANGE_ORDER__ORDER_CREATE,
        [ETCD__RANGE_REQUEST__SORT_TARGET__MOD] = KV__RANGE_ORDER__ORDER_MOD,
        [ETCD__RANGE_REQUEST__SORT_TARGET__VALUE] = KV__RANGE_ORDER__ORDER_VALUE,
    };

    /* With a target but no order, etcd sorts only the first keys of the range. */
    if (request->sort_order == ETCD__RANGE_REQUEST__SORT_ORDER__NONE && plan->limit > 0 &&
        !plan->has_filter) {
        plan->sort_by = (uint8_t)request->sort_target;
        return;
    }
    range->order_by = orders[request->sort_target];
    range->descending = request->sort_order == ETCD__RANGE_REQUEST__SORT_ORDER__DESCEND;
}

struct kv_etcd_range_plan kv_etcd_range_command(const Etcd__RangeRequest *request,
                                                struct kv_etcd_range_command *ret_command)
{
    struct kv_etcd_range_plan plan = {.keys_only = request->keys_only};
    Kv__Range *range = &ret_command->range;

    *range = (Kv__Range)KV__RANGE__INIT;
    ret_command->keys = kv_etcd_key_range(request->key, request->range_end);
    range->range = &ret_command->keys;
    range->at_revision = at_least_zero(request->revision);
    if (request->count_only || excludes_all(request->min_mod_revision, request->max_mod_revision) ||
        excludes_all(request->min_create_revision, request->max_create_revision)) {
        range->count_only = plan.count_only = true;
        range->with_total = plan.has_total = range->at_revision != 0;
        return plan;
    }
    plan.has_filter = has_filter(request);
    range->min_mod_revision = at_least_zero(request->min_mod_revision);
    range->max_mod_revision = request->max_mod_revision;
    range->min_create_revision = at_least_zero(request->min_create_revision);
    range->max_create_revision = request->max_create_revision;
    if (request->range_end.len > 0) {
        plan.limit = (uint64_t)at_least_zero(request->limit);
        set_order(request, &plan, range);
    }
    range->limit = keys_wanted(&plan);
    range->keys_only = plan.keys_only && plan.sort_by != ETCD__RANGE_REQUEST__SORT_TARGET__VALUE;
    range->with_total = plan.has_total = plan.limit > 0 || plan.has_filter;
    return plan;
}

/* --- the response --- */

bool kv_etcd_range_is_partial(const struct kv_etcd_range_plan *plan,
                              const Kv__RangeResult *result,
                              uint64_t found)
{
    return result->more && !plan->count_only && (plan->limit == 0 || found < keys_wanted(plan));
}

Etcd__KeyValue **kv_etcd_key_values(struct kv_net_call *call,
                                    Kv__KeyValue *const *kvs,
                                    size_t count,
                                    bool with_values)
{
    Etcd__KeyValue **list =
        kv_call_alloc(call, count, sizeof(Etcd__KeyValue *) + sizeof(Etcd__KeyValue));

    if (list == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        list[i] = (Etcd__KeyValue *)(void *)(list + count) + i;
        if (!kv_etcd_key_value(call->scratch, kvs[i], with_values, list[i])) {
            kv_call_fail_memory(call);
            return NULL;
        }
    }
    return list;
}

/* Cuts the keys of all pages. total: of the first page. */
static void finish(const struct kv_etcd_range_plan *plan,
                   Etcd__KeyValue **kvs,
                   size_t count,
                   uint64_t total,
                   Etcd__RangeResponse *ret_response)
{
    *ret_response = (Etcd__RangeResponse)ETCD__RANGE_RESPONSE__INIT;
    ret_response->count = (int64_t)(plan->has_total || plan->count_only ? total : count);
    ret_response->more = plan->limit > 0 && (plan->has_filter ? count : total) > plan->limit;
    ret_response->n_kvs = plan->limit > 0 && count > plan->limit ? plan->limit : count;
    ret_response->kvs = kvs;
}

static uint64_t total_of(const struct kv_etcd_range_plan *plan, const Kv__RangeResult *result)
{
    return plan->has_total ? result->total : result->count;
}

static bool needs_values(const struct kv_etcd_range_plan *plan)
{
    return !plan->keys_only || plan->sort_by == ETCD__RANGE_REQUEST__SORT_TARGET__VALUE;
}

bool kv_etcd_range_response(struct kv_net_call *call,
                            const struct kv_etcd_range_plan *plan,
                            const Kv__RangeResult *result,
                            Etcd__RangeResponse *ret_response)
{
    Etcd__KeyValue **kvs = kv_etcd_key_values(call, result->kvs, result->n_kvs, needs_values(plan));

    if (kvs == NULL) {
        return false;
    }
    if (plan->sort_by != BY_KEY) {
        kv_etcd_sort(plan->sort_by, kvs, result->n_kvs);
        for (size_t i = 0; plan->keys_only && i < result->n_kvs; i++) {
            kvs[i]->value.len = 0;
        }
    }
    finish(plan, kvs, result->n_kvs, total_of(plan, result), ret_response);
    return true;
}

/* --- pages --- */

/* What exists only after a first page that was large, or not the last. */
struct pages {
    int64_t header_revision;
    uint64_t total;
    uint64_t found;
    uint64_t bytes;
    struct kv_buf packed; /* the response so far: packed parts of a message add up to it */
    struct kv_etcd_sorter sorter;
    uint64_t sorted; /* keys that have gone from there into the response */
    /* Of a response in parts. `packed` then has the parts of one page, each after its size. */
    enum { MEASURING, SENDING, SENDING_LAST } pass;
    size_t next_part;    /* in `packed` */
    uint64_t left_bytes; /* measured, and not yet sent */
    bool has_several;
    bool waits_for_room;
    uint8_t cursor[KV_LONG_KEY_BYTES_MAX + 1];
};

struct reading {
    struct kv_etcd_range_plan plan;
    struct kv_etcd_range_command command;
    struct pages *pages;
    uint8_t bounds[INLINE_BYTES]; /* of the range, if they fit */
};

/* Copies the bounds of the range, for later pages. False has ended the call. */
static bool keep_bounds(struct kv_net_call *call, struct reading *reading)
{
    Kv__KeyRange *keys = &reading->command.keys;
    const size_t size = keys->start.len + keys->end.len;
    uint8_t *copy = size <= INLINE_BYTES ? reading->bounds : kv_call_keep(call, NULL, size);

    if (copy == NULL) {
        return false;
    }
    keys->start.data = memcpy(copy, keys->start.data, keys->start.len);
    if (keys->end.len > 0) {
        keys->end.data = memcpy(copy + keys->start.len, keys->end.data, keys->end.len);
    }
    return true;
}

static void submit(struct kv_net_call *call, struct reading *reading, bool serializable)
{
    Kv__Request request = KV__REQUEST__INIT;

    request.serializable = serializable;
    request.command_case = KV__REQUEST__COMMAND_RANGE;
    request.range = &reading->command.range;
    kv_call_submit(call, 0, &request);
}

/* Checks and translates the request. False has ended the call. */
static bool begin(struct kv_net_call *call, const Etcd__RangeRequest *request)
{
    struct reading *reading = KV_CALL_STATE(call, struct reading);
    const enum kv_etcd_error error = kv_etcd_range_check(call, request);

    if (error != KV_ETCD_OK) {
        kv_etcd_fail(call, error);
        return false;
    }
    reading->plan = kv_etcd_range_command(request, &reading->command);
    /* A single key has no second page. */
    return request->range_end.len == 0 || keep_bounds(call, reading);
}

/* Notes a page, and makes the command ask for the next one. NULL has ended the call. */
static struct pages *turn_page(struct kv_net_call *call, const Kv__Reply *reply)
{
    struct reading *reading = KV_CALL_STATE(call, struct reading);
    const Kv__RangeResult *result = reply->range;
    Kv__Range *range = &reading->command.range;
    struct pages *pages = reading->pages;

    if (pages == NULL) {
        pages = reading->pages = kv_call_keep(call, NULL, sizeof *pages);
        if (pages == NULL) {
            return NULL;
        }
        *pages = (struct pages){
            .header_revision = reply->revision,
            .total = total_of(&reading->plan, result),
            .has_several = kv_etcd_range_is_partial(&reading->plan, result, result->n_kvs)};
        kv_buf_init(&pages->packed, KV_CALL_KEPT_BYTES_MAX);
        kv_etcd_sorter_init(&pages->sorter, reading->plan.sort_by);
        range->at_revision = result->revision;
        range->with_total = false;
    }
    KV_ASSERT(result->cursor.len <= sizeof pages->cursor);
    if (result->cursor.len > 0) {
        memcpy(pages->cursor, result->cursor.data, result->cursor.len);
    }
    range->cursor = (ProtobufCBinaryData){result->cursor.len, pages->cursor};
    pages->found += result->n_kvs;
    return pages;
}

static uint64_t size_of(const Etcd__KeyValue *kv)
{
    return KEY_OVERHEAD_BYTES + kv->key.len + kv->value.len;
}

/* A buffer that grows is copied in one turn. So a large response of several pages gets all its room
 * at once, which takes no memory until it is written. */
static uint8_t *reserve(struct pages *pages, size_t size)
{
    const size_t needed = pages->packed.size + size;
    const bool takes_all =
        pages->has_several && needed > KV_COPY_BYTES_MAX && needed < KV_ETCD_SORTED_BYTES_MAX;

    return kv_buf_reserve(&pages->packed,
                          takes_all ? KV_ETCD_SORTED_BYTES_MAX - pages->packed.size : size);
}

/* False has ended the call. */
static bool
pack_part(struct kv_net_call *call, struct pages *pages, const Etcd__RangeResponse *part)
{
    const size_t before = pages->packed.size == 0 ? KV_CALL_HEADROOM_BYTES : 0;
    const size_t size = before + kv_proto_size(&part->base);
    uint8_t *place = kv_call_hold(call, (int64_t)size) ? reserve(pages, size) : NULL;

    if (place == NULL) {
        kv_call_fail_memory(call);
        return false;
    }
    kv_proto_pack_large(&part->base, size - before, place + before);
    pages->packed.size += size;
    return true;
}

/* False has ended the call. */
static bool pack_keys(struct kv_net_call *call, struct pages *pages, Etcd__KeyValue **kvs, size_t n)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, pages->header_revision);
    Etcd__RangeResponse part = ETCD__RANGE_RESPONSE__INIT;

    part.header = pages->packed.size == 0 ? &header : NULL;
    part.kvs = kvs;
    part.n_kvs = n;
    return pack_part(call, pages, &part);
}

/* kvs: the newest of the keys that were found. False has ended the call. */
static bool
keep_page(struct kv_net_call *call, struct reading *reading, Etcd__KeyValue **kvs, size_t n)
{
    const struct kv_etcd_range_plan *plan = &reading->plan;
    struct pages *pages = reading->pages;

    for (size_t i = 0; i < n; i++) {
        pages->bytes += size_of(kvs[i]);
    }
    if (pages->bytes > KV_ETCD_SORTED_BYTES_MAX && pages->found > n) {
        kv_call_end(call,
                    KV_GRPC_RESOURCE_EXHAUSTED,
                    "kvd: the keys to sort exceed 64 MiB; name a sort order, or lower the limit");
        return false;
    }
    if (plan->sort_by != BY_KEY) {
        return kv_etcd_sorter_add(&pages->sorter, call, kvs, n);
    }
    /* The key above the limit is only needed for a sort. */
    return pack_keys(
        call, pages, kvs, n - (n > 0 && plan->limit > 0 && pages->found > plan->limit));
}

/* Packs the next keys of a sort, of `count` in all. False has ended the call. */
static bool pack_sorted(struct kv_net_call *call, const struct reading *reading, uint64_t count)
{
    struct pages *pages = reading->pages;
    Etcd__KeyValue **kvs = kv_call_alloc(call, KV_ETCD_PIECE_KEYS, sizeof(Etcd__KeyValue *));
    uint64_t bytes = 0;
    size_t n = 0;

    if (kvs == NULL) {
        return false;
    }
    for (; pages->sorted < count && n < KV_ETCD_PIECE_KEYS && bytes < PIECE_BYTES;
         pages->sorted++, n++) {
        kvs[n] = kv_etcd_sorter_take(&pages->sorter, call);
        bytes += size_of(kvs[n]);
        kvs[n]->value.len = reading->plan.keys_only ? 0 : kvs[n]->value.len;
    }
    return pack_keys(call, pages, kvs, n);
}

/* Lets the thread serve others: the call goes on with any reply to a read that costs nothing. */
static void pause_sort(struct kv_net_call *call, struct reading *reading)
{
    struct kv_etcd_range_command *command = &reading->command;

    command->keys = kv_etcd_key_range(command->keys.start, (ProtobufCBinaryData){0, NULL});
    command->range = (Kv__Range)KV__RANGE__INIT;
    command->range.range = &command->keys;
    command->range.count_only = true;
    submit(call, reading, true);
}

/* One copy of the whole response would hold the thread for too long, so its memory changes hands.
 */
static void answer_pages(struct kv_net_call *call, struct reading *reading)
{
    struct pages *pages = reading->pages;
    Etcd__RangeResponse last;

    finish(&reading->plan, NULL, pages->found, pages->total, &last);
    if (reading->plan.sort_by != BY_KEY) {
        if (!pack_sorted(call, reading, last.n_kvs)) {
            return;
        }
        if (pages->sorted < last.n_kvs) {
            pause_sort(call, reading);
            return;
        }
    }
    last.n_kvs = 0;
    if (pack_part(call, pages, &last)) {
        (void)kv_call_hold(call, -(int64_t)pages->packed.size);
        if (pages->has_several) {
            kv_buf_shrink(&pages->packed); /* the transport is charged for unused room too */
        }
        kv_call_answer_large(call, &pages->packed);
    }
}

static void take_page(struct kv_net_call *call, struct reading *reading, const Kv__Reply *reply)
{
    const struct kv_etcd_range_plan *plan = &reading->plan;
    const Kv__RangeResult *result = reply->range;
    Etcd__KeyValue **kvs = kv_etcd_key_values(call, result->kvs, result->n_kvs, needs_values(plan));
    struct pages *pages = kvs != NULL ? turn_page(call, reply) : NULL;

    if (pages == NULL || !keep_page(call, reading, kvs, result->n_kvs)) {
        return;
    }
    if (!kv_etcd_range_is_partial(plan, result, pages->found)) {
        answer_pages(call, reading);
        return;
    }
    reading->command.range.limit = kv_min_u64(keys_wanted(plan) - pages->found, SORT_PAGE_KEYS);
    /* This node has the revision already. */
    submit(call, reading, true);
}

static bool is_large(const Kv__RangeResult *result)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < result->n_kvs && bytes <= PIECE_BYTES; i++) {
        bytes += KEY_OVERHEAD_BYTES + result->kvs[i]->key.len + result->kvs[i]->value.len;
    }
    return bytes > PIECE_BYTES;
}

/* --- a response in parts (ADR 0036) ---
 * gRPC sends the size of a message first. So the call reads a pinned view twice: it measures the
 * parts, and then sends them as fast as the client takes them. */

static uint64_t next_piece_keys(uint64_t asked, const Etcd__RangeResponse *piece)
{
    uint64_t bytes = 0;
    uint64_t keys = kv_min_u64(asked * PIECE_GROWTH, KV_ETCD_PIECE_KEYS);

    for (size_t i = 0; i < piece->n_kvs; i++) {
        bytes += size_of(piece->kvs[i]);
    }
    return bytes > 0 ? kv_min_u64(keys, 1 + piece->n_kvs * PIECE_BYTES / bytes) : keys;
}

/* A page in another order than by key looks at the whole range, so it is as large as can be. */
static void limit_piece(struct reading *reading, uint64_t keys, uint64_t found)
{
    Kv__Range *range = &reading->command.range;

    keys = range->order_by == KV__RANGE_ORDER__ORDER_KEY ? keys : UINT32_MAX;
    range->limit =
        reading->plan.limit > 0 ? kv_min_u64(keys, keys_wanted(&reading->plan) - found) : keys;
}

/* Measures the part, or packs it. Ends the call if there is no memory. */
static void add_part(struct kv_net_call *call, struct pages *pages, const Etcd__RangeResponse *part)
{
    const size_t size = kv_proto_size(&part->base);
    const size_t whole = PART_SIZE_BYTES + size;
    uint8_t *place;

    if (pages->pass == MEASURING || size == 0) {
        pages->left_bytes += size;
        return;
    }
    place = kv_call_hold(call, (int64_t)whole) ? kv_buf_reserve(&pages->packed, whole) : NULL;
    if (place == NULL) {
        kv_call_fail_memory(call);
        return;
    }
    kv_put_u32(place, (uint32_t)size);
    kv_proto_pack_large(&part->base, size, place + PART_SIZE_BYTES);
    pages->packed.size += whole;
}

static void add_keys(struct kv_net_call *call, struct pages *pages, Etcd__KeyValue **kvs, size_t n)
{
    for (size_t i = 0; i < n && !call->is_ended;) {
        Etcd__RangeResponse part = ETCD__RANGE_RESPONSE__INIT;

        part.kvs = kvs + i;
        for (uint64_t bytes = 0;
             i < n && part.n_kvs < KV_ETCD_PIECE_KEYS && bytes < KV_NET_WRITE_BYTES;
             part.n_kvs++) {
            bytes += size_of(kvs[i++]);
        }
        add_part(call, pages, &part);
    }
}

static void begin_sending(struct kv_net_call *call, struct reading *reading)
{
    struct pages *pages = reading->pages;
    Etcd__ResponseHeader header = kv_etcd_header(call, pages->header_revision);
    Etcd__RangeResponse first = ETCD__RANGE_RESPONSE__INIT;

    first.header = &header;
    pages->left_bytes += kv_proto_size(&first.base);
    pages->pass = SENDING;
    pages->found = 0;
    reading->command.range.cursor.len = 0;
    limit_piece(reading, 1, 0);
    add_part(call, pages, &first);
}

/* Sends the parts of the page while there is room. Then reads the next page, or ends the call. */
static void send_parts(struct kv_net_call *call, struct reading *reading)
{
    struct pages *pages = reading->pages;

    while (kv_call_has_room(call) && pages->next_part < pages->packed.size) {
        const uint8_t *at = pages->packed.data + pages->next_part;
        const struct kv_slice part = kv_slice_of(at + PART_SIZE_BYTES, kv_get_u32(at));
        bool is_last;

        pages->next_part += PART_SIZE_BYTES + part.size;
        is_last = pages->pass == SENDING_LAST && pages->next_part == pages->packed.size;
        if (part.size > pages->left_bytes || (is_last && part.size < pages->left_bytes)) {
            kv_call_end(call, KV_GRPC_INTERNAL, "kvd: the response differs from its measured size");
            return;
        }
        pages->left_bytes -= part.size;
        kv_call_send_part(call, part, pages->left_bytes);
    }
    pages->waits_for_room = pages->next_part < pages->packed.size;
    if (pages->waits_for_room || call->is_ended) {
        return;
    }
    (void)kv_call_hold(call, -(int64_t)pages->packed.size);
    kv_buf_deinit_later(&pages->packed);
    pages->next_part = 0;
    if (pages->pass == SENDING_LAST) {
        kv_call_end(call, KV_GRPC_OK, "");
    } else {
        submit(call, reading, true);
    }
}

static void take_parts(struct kv_net_call *call, struct reading *reading, const Kv__Reply *reply)
{
    const struct kv_etcd_range_plan *plan = &reading->plan;
    Etcd__RangeResponse page = ETCD__RANGE_RESPONSE__INIT;
    struct pages *pages;

    page.n_kvs = reply->range->n_kvs;
    page.kvs = kv_etcd_key_values(call, reply->range->kvs, page.n_kvs, !plan->keys_only);
    if (page.kvs == NULL || (pages = turn_page(call, reply)) == NULL) {
        return;
    }
    add_keys(call, pages, page.kvs, page.n_kvs - (plan->limit > 0 && pages->found > plan->limit));
    if (kv_etcd_range_is_partial(plan, reply->range, pages->found)) {
        limit_piece(reading, next_piece_keys(reading->command.range.limit, &page), pages->found);
    } else {
        finish(plan, NULL, pages->found, pages->total, &page);
        page.n_kvs = 0;
        add_part(call, pages, &page);
        if (pages->pass == MEASURING) {
            begin_sending(call, reading);
        } else {
            pages->pass = SENDING_LAST;
        }
    }
    if (pages->left_bytes > KV_ETCD_ANSWER_BYTES_MAX) {
        kv_call_end(call,
                    KV_GRPC_RESOURCE_EXHAUSTED,
                    "kvd: the response would exceed 2 GiB; read the range in pages, with a limit");
    }
    send_parts(call, reading);
}

/* --- Range --- */

void kv_etcd_range_message(struct kv_net_call *call, const ProtobufCMessage *request)
{
    const Etcd__RangeRequest *range = (const Etcd__RangeRequest *)request;

    if (begin(call, range)) {
        submit(call, KV_CALL_STATE(call, struct reading), range->serializable);
    }
}

void kv_etcd_range_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    struct reading *reading = KV_CALL_STATE(call, struct reading);
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__RangeResponse response;
    bool is_partial;

    (void)tag;
    if (reading->pages != NULL && reading->pages->sorted > 0) {
        answer_pages(call, reading);
        return;
    }
    if (kv_etcd_failed(call, reply)) {
        return;
    }
    is_partial = kv_etcd_range_is_partial(&reading->plan, reply->range, reply->range->n_kvs);
    if (call->pins_view) {
        take_parts(call, reading, reply);
    } else if (is_partial && reading->plan.sort_by == BY_KEY) {
        /* The view is at least as new as this reply, so it needs no read index. */
        call->pins_view = true;
        limit_piece(reading, 1, 0);
        submit(call, reading, true);
    } else if (reading->pages != NULL || is_partial || is_large(reply->range)) {
        take_page(call, reading, reply);
    } else if (kv_etcd_range_response(call, &reading->plan, reply->range, &response)) {
        response.header = &header;
        kv_call_answer(call, &response.base);
    }
}

void kv_etcd_range_room(struct kv_net_call *call)
{
    struct reading *reading = KV_CALL_STATE(call, struct reading);

    if (reading->pages != NULL && reading->pages->waits_for_room) {
        send_parts(call, reading);
    }
}

void kv_etcd_range_deinit(struct kv_net_call *call)
{
    struct pages *pages = KV_CALL_STATE(call, struct reading)->pages;

    if (pages != NULL) {
        kv_buf_deinit_later(&pages->packed);
        kv_etcd_sorter_deinit(&pages->sorter);
    }
}

/* --- RangeStream: the next piece is read when the client has taken the last one --- */

void kv_etcd_range_stream_message(struct kv_net_call *call, const ProtobufCMessage *request)
{
    struct reading *reading = KV_CALL_STATE(call, struct reading);
    Etcd__RangeRequest range = *(const Etcd__RangeRequest *)request;
    const enum kv_etcd_error error = kv_etcd_range_check(call, &range);

    if (error != KV_ETCD_OK) {
        kv_etcd_fail(call, error);
        return;
    }
    if (range.sort_order == ETCD__RANGE_REQUEST__SORT_ORDER__NONE) {
        range.sort_target = BY_KEY;
    }
    if (range.sort_order == ETCD__RANGE_REQUEST__SORT_ORDER__DESCEND ||
        range.sort_target != BY_KEY) {
        kv_call_end(call, KV_GRPC_UNIMPLEMENTED, "RangeStream does not support custom sort orders");
    } else if (has_filter(&range)) {
        kv_call_end(call, KV_GRPC_UNIMPLEMENTED, "RangeStream does not support revision filters");
    } else if (begin(call, &range)) {
        if (!reading->plan.count_only) {
            limit_piece(reading, FIRST_PIECE_KEYS, 0);
        }
        submit(call, reading, range.serializable);
    }
}

void kv_etcd_range_stream_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    struct reading *reading = KV_CALL_STATE(call, struct reading);
    const struct kv_etcd_range_plan *plan = &reading->plan;
    Etcd__RangeStreamResponse response = ETCD__RANGE_STREAM_RESPONSE__INIT;
    Etcd__RangeResponse piece = ETCD__RANGE_RESPONSE__INIT;
    struct pages *pages;

    (void)tag;
    if (kv_etcd_failed(call, reply) || (pages = turn_page(call, reply)) == NULL) {
        return;
    }
    response.range_response = &piece;
    piece.n_kvs = reply->range->n_kvs;
    piece.kvs = kv_etcd_key_values(call, reply->range->kvs, piece.n_kvs, !plan->keys_only);
    if (piece.kvs == NULL) {
        return;
    }
    if (!kv_etcd_range_is_partial(plan, reply->range, pages->found)) {
        Etcd__ResponseHeader header = kv_etcd_header(call, pages->header_revision);

        piece.header = &header;
        piece.count = (int64_t)(plan->has_total || plan->count_only ? pages->total : pages->found);
        piece.more = plan->limit > 0 && pages->total > plan->limit;
        kv_call_answer(call, &response.base);
        return;
    }
    if (piece.n_kvs > 0) {
        kv_call_send(call, &response.base);
    }
    limit_piece(reading, next_piece_keys(reading->command.range.limit, &piece), pages->found);
    pages->waits_for_room = true;
    kv_etcd_range_stream_room(call);
}

void kv_etcd_range_stream_room(struct kv_net_call *call)
{
    struct reading *reading = KV_CALL_STATE(call, struct reading);

    if (reading->pages != NULL && reading->pages->waits_for_room && kv_call_has_room(call)) {
        reading->pages->waits_for_room = false;
        submit(call, reading, true);
    }
}
