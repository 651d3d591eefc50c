#include "server/node/reads/pages.h"

#include "common/assert.h"
#include "common/math/min_max.h"
#include "server/machine/reader.h"

#include <string.h>

/* The structs of a page, and its copies of packed records, take at most about 500 KiB. */
enum { PAGE_ITEMS = 1024 };

_Static_assert(PAGE_ITEMS > KV_INLINE_ELEMENTS_MAX, "a small collection is one page");
_Static_assert(KV_ELEMENT_CURSOR_BYTES_MAX >= KV_LONG_KEY_BYTES_MAX, "a key is a cursor");

static uint64_t next_limit(const struct kv_pages *pages)
{
    return kv_min_u64(pages->n_left, PAGE_ITEMS);
}

/* ---------------------------------------------------------------- the first page */

static void begin_hash(struct kv_pages *pages, const Kv__HashGetAll *whole)
{
    kv__hash_scan__init(&pages->hash_scan);
    pages->hash_scan.key = whole->key;
    pages->hash_scan.at_revision = whole->at_revision;
    pages->hash_scan.limit = PAGE_ITEMS;
    pages->request.command_case = KV__REQUEST__COMMAND_HASH_SCAN;
    pages->request.hash_scan = &pages->hash_scan;
}

static void
begin_list(struct kv_pages *pages, const Kv__ListRange *whole, struct kv_machine_reader *reader)
{
    Kv__ListRange *range = &pages->list_range;
    uint64_t span[2];

    *range = *whole;
    pages->request.list_range = range;
    kv_machine_reader_clamp(
        reader, kv_slice_of(whole->key.data, whole->key.len), whole->first, whole->last, span);
    pages->n_left = span[1] - span[0];
    if (pages->n_left > 0) {
        range->first = (int64_t)span[0];
        range->last = (int64_t)(span[0] + next_limit(pages) - 1);
    }
}

static bool begin_keys(struct kv_pages *pages, const Kv__Request *whole)
{
    const bool is_txn = whole->command_case == KV__REQUEST__COMMAND_TXN;
    const size_t n = is_txn ? whole->txn->n_then : 1;

    if (n > KV_PAGES_RANGES_MAX) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        const Kv__Request *operation = is_txn ? whole->txn->then[i] : whole;

        if (operation->command_case != KV__REQUEST__COMMAND_RANGE || operation->range->limit != 0) {
            return false;
        }
        pages->keys.ranges[i] = *operation->range;
        pages->keys.ranges[i].limit = PAGE_ITEMS;
        pages->keys.operations[i] = *operation;
        pages->keys.operations[i].range = &pages->keys.ranges[i];
        pages->keys.then[i] = &pages->keys.operations[i];
    }
    pages->keys.n_ranges = n;
    if (is_txn) {
        pages->keys.txn = *whole->txn;
        pages->keys.txn.then = pages->keys.then;
        pages->request.txn = &pages->keys.txn;
    } else {
        pages->request.range = &pages->keys.ranges[0];
    }
    return true;
}

bool kv_pages_begin(struct kv_pages *pages,
                    const Kv__Request *whole,
                    struct kv_machine_reader *reader)
{
    pages->request = *whole;
    pages->n_left = UINT64_MAX;
    switch (whole->command_case) {
    case KV__REQUEST__COMMAND_HASH_GET_ALL:
        begin_hash(pages, whole->hash_get_all);
        return true;
    case KV__REQUEST__COMMAND_HASH_NAMES:
        pages->hash_names = *whole->hash_names;
        pages->hash_names.limit = PAGE_ITEMS;
        pages->request.hash_names = &pages->hash_names;
        return whole->hash_names->limit == 0;
    case KV__REQUEST__COMMAND_SET_MEMBERS:
        pages->set_members = *whole->set_members;
        pages->set_members.limit = PAGE_ITEMS;
        pages->request.set_members = &pages->set_members;
        return whole->set_members->limit == 0;
    case KV__REQUEST__COMMAND_LIST_RANGE:
        begin_list(pages, whole->list_range, reader);
        return whole->list_range->at_revision == 0;
    case KV__REQUEST__COMMAND_ZSET_RANGE:
        pages->zset_range = *whole->zset_range;
        pages->n_left = pages->zset_range.limit ? pages->zset_range.limit : UINT64_MAX;
        pages->zset_range.limit = next_limit(pages);
        pages->request.zset_range = &pages->zset_range;
        return true;
    case KV__REQUEST__COMMAND_STREAM_RANGE:
        pages->stream.range = *whole->stream_range;
        pages->n_left = pages->stream.range.limit ? pages->stream.range.limit : UINT64_MAX;
        pages->stream.range.limit = next_limit(pages);
        pages->request.stream_range = &pages->stream.range;
        return true;
    case KV__REQUEST__COMMAND_RANGE:
    case KV__REQUEST__COMMAND_TXN:
        return begin_keys(pages, whole);
    default:
        return false;
    }
}

/* ---------------------------------------------------------------- the next page */

/* Clears *more, and returns what it was. Copies the cursor of the result into *ret_cursor. */
static bool take_cursor(struct kv_pages *pages,
                        protobuf_c_boolean *more,
                        ProtobufCBinaryData cursor,
                        ProtobufCBinaryData *ret_cursor)
{
    if (!*more) {
        return false;
    }
    KV_ASSERT(cursor.len > 0 && cursor.len <= sizeof pages->cursor);
    memmove(pages->cursor, cursor.data, cursor.len);
    *ret_cursor = (ProtobufCBinaryData){cursor.len, pages->cursor};
    *more = false;
    return true;
}

static bool advance_list(struct kv_pages *pages)
{
    pages->n_left -= next_limit(pages);
    if (pages->n_left > 0) {
        pages->list_range.first = pages->list_range.last + 1;
        pages->list_range.last += (int64_t)next_limit(pages);
    }
    return pages->n_left > 0;
}

static bool advance_zset(struct kv_pages *pages, Kv__ZSetMembersResult *result)
{
    const bool more = result->more;

    result->more = false;
    pages->n_left -= result->n_members;
    pages->zset_range.offset += result->n_members;
    pages->zset_range.limit = next_limit(pages);
    return more && pages->n_left > 0;
}

static bool advance_stream(struct kv_pages *pages, Kv__StreamEntries *result)
{
    Kv__StreamRange *range = &pages->stream.range;
    Kv__StreamId *id = &pages->stream.bound;
    const bool is_full = result->more || result->n_entries == range->limit;
    const uint64_t end = range->descending ? 0 : UINT64_MAX;
    const uint64_t step = range->descending ? UINT64_MAX : 1;

    result->more = false;
    pages->n_left -= result->n_entries;
    if (!is_full || pages->n_left == 0) {
        return false;
    }
    *id = *result->entries[result->n_entries - 1]->id;
    if (id->ms == end && id->sequence == end) {
        return false;
    }
    id->ms += id->sequence == end ? step : 0;
    id->sequence += step;
    *(range->descending ? &range->max : &range->min) = id;
    range->limit = next_limit(pages);
    return true;
}

/* The ranges ascend, so one cursor serves all. The page ends with the first range that has more. */
static enum kv_page advance_keys(struct kv_pages *pages, Kv__Reply *reply)
{
    const bool is_txn = reply->result_case == KV__REPLY__RESULT_TXN;
    Kv__Reply **replies = is_txn ? reply->txn->replies : &reply;
    Kv__Range *ranges = pages->keys.ranges;

    for (size_t i = 0; i < pages->keys.n_ranges; i++) {
        if (replies[i]->code != KV__CODE__OK) {
            return KV_PAGE_FAILED;
        }
    }
    for (size_t i = 0; i < pages->keys.n_ranges; i++) {
        Kv__RangeResult *result = replies[i]->range;

        if (take_cursor(pages, &result->more, result->cursor, &ranges[0].cursor)) {
            ranges[pages->keys.n_ranges - 1].cursor = ranges[0].cursor;
            if (is_txn) {
                reply->txn->n_replies = i + 1;
            }
            return KV_PAGE_MORE;
        }
    }
    return KV_PAGE_LAST;
}

enum kv_page kv_pages_advance(struct kv_pages *pages, Kv__Reply *reply)
{
    bool more;

    if (reply->code != KV__CODE__OK) {
        return KV_PAGE_FAILED;
    }
    switch (pages->request.command_case) {
    case KV__REQUEST__COMMAND_HASH_SCAN:
        more = take_cursor(
            pages, &reply->hash_scan->more, reply->hash_scan->cursor, &pages->hash_scan.cursor);
        break;
    case KV__REQUEST__COMMAND_HASH_NAMES:
        more = take_cursor(
            pages, &reply->hash_names->more, reply->hash_names->cursor, &pages->hash_names.cursor);
        break;
    case KV__REQUEST__COMMAND_SET_MEMBERS:
        more = take_cursor(pages,
                           &reply->set_members->more,
                           reply->set_members->cursor,
                           &pages->set_members.cursor);
        break;
    case KV__REQUEST__COMMAND_LIST_RANGE:
        more = advance_list(pages);
        break;
    case KV__REQUEST__COMMAND_ZSET_RANGE:
        more = advance_zset(pages, reply->zset_range);
        break;
    case KV__REQUEST__COMMAND_STREAM_RANGE:
        more = advance_stream(pages, reply->stream_range);
        break;
    default:
        return advance_keys(pages, reply);
    }
    return more ? KV_PAGE_MORE : KV_PAGE_LAST;
}
