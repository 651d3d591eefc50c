/* What the elements of a stream must look like: each alone for the loader of snapshots, all
 * together for tests. */
#include "common/assert.h"
#include "server/machine/types/stream_group.h"

static bool is_entry(struct kv_slice value)
{
    size_t at = 4;
    uint32_t n = value.size >= at ? kv_get_u32(value.data) : 0;

    if (n == 0 || n % 2 != 0) {
        return false;
    }
    for (; n > 0 && value.size - at >= 4; n--) {
        const size_t size = kv_get_u32(value.data + at);

        if (size > value.size - at - 4) {
            return false;
        }
        at += 4 + size;
    }
    return n == 0 && at == value.size;
}

static bool is_of_group(struct kv_slice name, struct kv_slice value)
{
    const size_t fixed = KV_STREAMS_GROUP_PREFIX_BYTES + 1;
    size_t size;

    if (name.size < fixed) {
        return false;
    }
    size = name.size - fixed;
    switch (name.data[fixed - 1]) {
    case KV_STREAMS_CONSUMER:
        return size <= KV_STREAM_NAME_BYTES_MAX && value.size == KV_STREAMS_CONSUMER_VALUE_BYTES;
    case KV_STREAMS_PENDING:
        return size == KV_STREAMS_ID_BYTES && value.size >= KV_STREAMS_PENDING_FIXED_BYTES &&
               value.size - KV_STREAMS_PENDING_FIXED_BYTES <= KV_STREAM_NAME_BYTES_MAX;
    case KV_STREAMS_OWNED:
        return size >= 2 && size <= 2 + KV_STREAM_NAME_BYTES_MAX + KV_STREAMS_ID_BYTES &&
               size == 2 + (size_t)kv_get_u16_be(name.data + fixed) + KV_STREAMS_ID_BYTES &&
               value.size == 0;
    default:
        return false;
    }
}

bool kv_streams_element_is_sound(struct kv_slice name, struct kv_slice value)
{
    switch (name.size > 0 ? name.data[0] : 0) {
    case KV_STREAMS_ENTRY:
        return name.size == 1 + KV_STREAMS_ID_BYTES && is_entry(value);
    case KV_STREAMS_GROUP:
        return name.size <= 1 + KV_STREAM_NAME_BYTES_MAX &&
               value.size == KV_STREAMS_GROUP_VALUE_BYTES;
    case KV_STREAMS_OF_GROUP:
        return is_of_group(name, value);
    case KV_STREAMS_DESTROYED:
        return name.size == KV_STREAMS_GROUP_PREFIX_BYTES && value.size == 0;
    default:
        return false;
    }
}

bool kv_streams_has_all_entries(const struct kv_store *store, const struct kv_record *record)
{
    struct kv_machine_stream stream;
    const struct kv_streams_head *head = &stream.head;
    const struct kv_record *newest;

    kv_streams_view(store, record, &stream);
    if (head->length == 0) {
        return kv_streams_id_is_zero(head->first_id);
    }
    newest = kv_streams_newest(&stream);
    return newest && kv_streams_find(&stream, head->first_id) &&
           head->length <= head->entries_added &&
           kv_streams_rank(&stream, kv_streams_id_of_element(newest)) == head->length - 1;
}

/* C5. Returns how many elements the group has, with its own. */
static uint64_t check_group(const struct kv_machine_group *group)
{
    const uint64_t n_pending = kv_groups_count_pending(group, NULL);
    const struct kv_record *element;
    struct kv_streams_walk consumers, owned;
    struct kv_groups_pending pending;
    uint64_t n_owned = 0;

    KV_ASSERT(group->number <= group->stream->head.last_group);
    kv_groups_walk_consumers(group, &consumers);
    while ((element = kv_streams_next(&consumers))) {
        const struct kv_slice name = kv_groups_consumer_of(element).name;

        kv_groups_walk_pending(group, &name, KV_STREAMS_ID_MIN, &owned);
        for (; kv_groups_next_pending(group, &owned, &pending); n_owned++) {
            KV_ASSERT(kv_slice_equal(pending.consumer, name));
        }
    }
    KV_ASSERT(n_owned == n_pending);
    return 1 + kv_groups_count_consumers(group) + 2 * n_pending;
}

/* C4 */
static void check_entries(struct kv_machine_stream *stream)
{
    const struct kv_streams_head *head = &stream->head;
    const struct kv_record *entry;
    struct kv_streams_walk walk;
    uint64_t n = 0;

    kv_streams_walk_entries(stream, KV_STREAMS_ID_MIN, KV_STREAMS_ID_MAX, false, &walk);
    for (; (entry = kv_streams_next(&walk)); n++) {
        KV_ASSERT(kv_streams_element_is_sound(kv_element_name(entry), kv_record_value(entry)));
        KV_ASSERT(n > 0 ||
                  kv_streams_id_compare(kv_streams_id_of_element(entry), head->first_id) == 0);
    }
    KV_ASSERT(n == head->length && n <= head->entries_added);
    KV_ASSERT(n > 0 || kv_streams_id_is_zero(head->first_id));
}

void kv_streams_check_invariants(const struct kv_store *store, const struct kv_record *record)
{
    struct kv_machine_stream stream;
    const struct kv_record *element;
    struct kv_streams_walk walk;
    uint64_t n_used = kv_record_elements(record);

    kv_streams_view(store, record, &stream);
    check_entries(&stream);
    kv_groups_walk(&stream, kv_slice_of(NULL, 0), &walk);
    while ((element = kv_streams_next(&walk))) {
        const struct kv_machine_group group = kv_groups_of_element(&stream, element);

        n_used += check_group(&group);
    }
    /* C6 */
    KV_ASSERT(record->has_fields == (stream.collection.large.count > n_used));
}
