#include "server/machine/types/stream.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "proto/bytes.h"

#include <string.h>

enum { SIZE_BYTES = 4 }; /* in the value of an entry */

bool kv_streams_id_advance(struct kv_streams_id *id)
{
    if (kv_streams_id_compare(*id, KV_STREAMS_ID_MAX) == 0) {
        return false;
    }
    id->sequence++;
    id->ms += id->sequence == 0;
    return true;
}

/* ---------------------------------------------------------------- the whole */

struct kv_streams_head kv_streams_head_of(const struct kv_record *record)
{
    const uint8_t *p = kv_record_value(record).data + KV_LARGE_BYTES;

    return (struct kv_streams_head){
        .length = kv_get_u64(p),
        .first_id = {kv_get_u64(p + 8), kv_get_u64(p + 16)},
        .last_id = {kv_get_u64(p + 24), kv_get_u64(p + 32)},
        .max_deleted_id = {kv_get_u64(p + 40), kv_get_u64(p + 48)},
        .entries_added = kv_get_u64(p + 56),
        .last_group = kv_get_u64(p + 64),
        .born_revision = (int64_t)kv_get_u64(p + 72),
    };
}

int kv_streams_open(struct kv_store *store,
                    struct kv_slice key,
                    int64_t revision,
                    struct kv_refusal *refusal,
                    struct kv_machine_stream *ret_stream)
{
    struct kv_collection *collection = &ret_stream->collection;
    int status =
        kv_collection_open(store, key, KV_MACHINE_TYPE_STREAM, revision, refusal, collection);

    if (status != 0) {
        return status;
    }
    if (!collection->record) {
        collection->large = (struct kv_large){0};
    }
    ret_stream->head =
        collection->record ? kv_streams_head_of(collection->record) : (struct kv_streams_head){0};
    ret_stream->has_garbage = collection->life.fields_due_ms != 0;
    return 0;
}

void kv_streams_view(const struct kv_store *store,
                     const struct kv_record *record,
                     struct kv_machine_stream *ret_stream)
{
    struct kv_collection *collection = &ret_stream->collection;

    kv_streams_absent((struct kv_store *)(uintptr_t)store, kv_record_key(record), ret_stream);
    collection->is_large = true;
    collection->large = kv_record_large(record);
    ret_stream->head = kv_streams_head_of(record);
}

void kv_streams_absent(struct kv_store *store,
                       struct kv_slice key,
                       struct kv_machine_stream *ret_stream)
{
    kv_collection_create(store, key, KV_MACHINE_TYPE_STREAM, &ret_stream->collection);
    ret_stream->head = (struct kv_streams_head){0};
    ret_stream->has_garbage = false;
}

void kv_streams_create(struct kv_machine_stream *stream)
{
    (void)kv_collection_enlarge(&stream->collection);
    stream->head.born_revision = stream->collection.store->revision + 1;
}

void kv_streams_commit(struct kv_machine_stream *stream, int64_t now_ms)
{
    struct kv_collection *collection = &stream->collection;
    const struct kv_streams_head *head = &stream->head;
    const uint64_t numbers[] = {collection->large.id,
                                collection->large.count,
                                collection->large.bytes,
                                collection->large.hash,
                                head->length,
                                head->first_id.ms,
                                head->first_id.sequence,
                                head->last_id.ms,
                                head->last_id.sequence,
                                head->max_deleted_id.ms,
                                head->max_deleted_id.sequence,
                                head->entries_added,
                                head->last_group,
                                (uint64_t)head->born_revision};
    struct kv_record *record;

    _Static_assert(sizeof numbers == KV_LARGE_BYTES + KV_STREAM_HEAD_BYTES, "they are the value");
    if (!collection->changed) {
        return;
    }
    collection->changed = false;
    if (!stream->has_garbage) {
        collection->life.fields_due_ms = 0;
    } else if (collection->life.fields_due_ms == 0) {
        collection->life.fields_due_ms = now_ms > 0 ? now_ms : 1;
    }
    record = kv_store_begin(collection->store,
                            collection->key,
                            KV_MACHINE_TYPE_STREAM,
                            sizeof numbers,
                            &collection->life);
    record->is_large = true;
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        kv_put_u64(record->bytes + collection->key.size + 8 * i, numbers[i]);
    }
    kv_store_commit(collection->store, record);
}

/* ---------------------------------------------------------------- names */

void kv_streams_name_begin(struct kv_streams_name *name, enum kv_streams_kind kind)
{
    name->bytes[0] = (uint8_t)kind;
    name->size = 1;
}

void kv_streams_name_add(struct kv_streams_name *name, struct kv_slice bytes)
{
    KV_ASSERT(bytes.size <= sizeof name->bytes - name->size);
    if (bytes.size > 0) {
        memcpy(name->bytes + name->size, bytes.data, bytes.size);
    }
    name->size += bytes.size;
}

void kv_streams_name_add_number(struct kv_streams_name *name, uint64_t number)
{
    uint8_t bytes[8];

    kv_put_u64_be(bytes, number);
    kv_streams_name_add(name, kv_slice_of(bytes, sizeof bytes));
}

void kv_streams_name_add_id(struct kv_streams_name *name, struct kv_streams_id id)
{
    kv_streams_name_add_number(name, id.ms);
    kv_streams_name_add_number(name, id.sequence);
}

static struct kv_slice name_entry(struct kv_streams_name *name, struct kv_streams_id id)
{
    kv_streams_name_begin(name, KV_STREAMS_ENTRY);
    kv_streams_name_add_id(name, id);
    return kv_streams_name_bytes(name);
}

struct kv_streams_id kv_streams_id_of_element(const struct kv_record *element)
{
    const uint8_t *p = element->bytes + kv_record_key_size(element) - KV_STREAMS_ID_BYTES;

    return (struct kv_streams_id){kv_get_u64_be(p), kv_get_u64_be(p + 8)};
}

/* Counts the live elements of all collections before the name. */
static uint64_t rank_of(struct kv_machine_stream *stream, struct kv_slice name)
{
    struct kv_collection *collection = &stream->collection;

    KV_ASSERT(collection->revision == 0);
    return kv_tree_rank(&collection->store->elements, kv_element_key(collection, name));
}

uint64_t kv_streams_count(struct kv_machine_stream *stream, const struct kv_streams_name *prefix)
{
    struct kv_streams_name after = *prefix;

    /* The kind at the beginning ends this loop. */
    while (after.bytes[after.size - 1] == UINT8_MAX) {
        after.size--;
    }
    after.bytes[after.size - 1]++;
    return rank_of(stream, kv_streams_name_bytes(&after)) -
           rank_of(stream, kv_streams_name_bytes(prefix));
}

/* ---------------------------------------------------------------- walks */

void kv_streams_walk(struct kv_machine_stream *stream,
                     const struct kv_streams_name *from,
                     const struct kv_streams_name *end,
                     struct kv_streams_walk *ret_walk)
{
    struct kv_collection *collection = &stream->collection;

    ret_walk->stream = stream;
    ret_walk->descending = false;
    ret_walk->is_over = false;
    ret_walk->end.size = 0;
    kv_streams_name_add(&ret_walk->end, kv_streams_name_bytes(end));
    kv_tree_seek(&collection->store->elements,
                 kv_element_key(collection, kv_streams_name_bytes(from)),
                 &ret_walk->cursor);
}

void kv_streams_walk_entries(struct kv_machine_stream *stream,
                             struct kv_streams_id min,
                             struct kv_streams_id max,
                             bool descending,
                             struct kv_streams_walk *ret_walk)
{
    struct kv_collection *collection = &stream->collection;
    const struct kv_streams_head *head = &stream->head;
    struct kv_streams_name from;

    /* This leaves out garbage, and at a past revision the entries that were added later. */
    min = kv_streams_id_compare(min, head->first_id) > 0 ? min : head->first_id;
    max = kv_streams_id_compare(max, head->last_id) < 0 ? max : head->last_id;
    ret_walk->stream = stream;
    ret_walk->descending = descending;
    ret_walk->is_over = head->length == 0 || kv_streams_id_compare(min, max) > 0;
    if (ret_walk->is_over) {
        return;
    }
    (void)name_entry(&ret_walk->end, descending ? min : max);
    if (descending) {
        (void)name_entry(&from, max);
        from.bytes[from.size++] = 0; /* the least name after it */
        kv_tree_seek_before(&collection->store->elements,
                            kv_element_key(collection, kv_streams_name_bytes(&from)),
                            true,
                            &ret_walk->cursor);
    } else {
        kv_tree_seek(&collection->store->elements,
                     kv_element_key(collection, name_entry(&from, min)),
                     &ret_walk->cursor);
    }
}

static bool is_beyond(const struct kv_streams_walk *walk, const struct kv_record *element)
{
    struct kv_slice name = kv_element_name(element);
    int order;

    if (kv_get_u64_be(element->bytes) != walk->stream->collection.large.id) {
        return true;
    }
    name.size = name.size < walk->end.size ? name.size : walk->end.size;
    order = kv_slice_compare(name, kv_streams_name_bytes(&walk->end));
    return walk->descending ? order < 0 : order > 0;
}

const struct kv_record *kv_streams_step(struct kv_streams_walk *walk,
                                        const struct kv_record **ret_live)
{
    const struct kv_collection *collection = &walk->stream->collection;

    while (!walk->is_over) {
        const struct kv_record *newest;

        kv_fiber_step();
        if (collection->revision == 0) {
            kv_tree_skip_dead(&walk->cursor, !walk->descending);
        }
        newest = kv_tree_cursor_get(&walk->cursor);
        if (!newest || is_beyond(walk, newest)) {
            walk->is_over = true;
            break;
        }
        (walk->descending ? kv_tree_previous : kv_tree_next)(&walk->cursor);
        /* How many of the dead are still there must decide nothing (M10). */
        if (!kv_store_is_dead(collection->store, newest)) {
            *ret_live = collection->revision == 0
                            ? newest
                            : kv_store_record_at(collection->store, newest, collection->revision);
            return newest;
        }
    }
    *ret_live = NULL;
    return NULL;
}

const struct kv_record *kv_streams_next(struct kv_streams_walk *walk)
{
    const struct kv_record *live;

    KV_ASSERT(walk->stream->collection.revision == 0);
    return kv_streams_step(walk, &live);
}

/* Returns the first element from the name on that begins with `end`, or is before it. */
static const struct kv_record *first_of(struct kv_machine_stream *stream,
                                        const struct kv_streams_name *from,
                                        const struct kv_streams_name *end)
{
    struct kv_streams_walk walk;

    kv_streams_walk(stream, from, end, &walk);
    return kv_streams_next(&walk);
}

/* ---------------------------------------------------------------- entries */

uint64_t kv_streams_entry_bytes(const ProtobufCBinaryData *pairs, size_t n)
{
    uint64_t size = SIZE_BYTES;

    for (size_t i = 0; i < n; i++) {
        size += SIZE_BYTES + pairs[i].len;
    }
    return size;
}

void kv_streams_entry_unpack(struct kv_slice value, ProtobufCBinaryData *ret_pairs)
{
    const size_t n = kv_streams_entry_strings(value);
    const uint8_t *p = value.data + SIZE_BYTES;

    for (size_t i = 0; i < n; i++) {
        ret_pairs[i] = kv_proto_of((p + SIZE_BYTES), kv_get_u32(p));
        p += SIZE_BYTES + ret_pairs[i].len;
    }
}

static bool is_trimmed(const struct kv_machine_stream *stream, struct kv_streams_id id)
{
    return stream->head.length == 0 || kv_streams_id_compare(id, stream->head.first_id) < 0;
}

const struct kv_record *kv_streams_find(struct kv_machine_stream *stream, struct kv_streams_id id)
{
    struct kv_streams_name name;

    return is_trimmed(stream, id) ? NULL
                                  : kv_element_find(&stream->collection, name_entry(&name, id));
}

const struct kv_record *kv_streams_newest(struct kv_machine_stream *stream)
{
    struct kv_streams_walk walk;

    kv_streams_walk_entries(stream, KV_STREAMS_ID_MIN, KV_STREAMS_ID_MAX, true, &walk);
    return kv_streams_next(&walk);
}

static const struct kv_record *first_from(struct kv_machine_stream *stream, struct kv_streams_id id)
{
    struct kv_streams_walk walk;

    kv_streams_walk_entries(stream, id, KV_STREAMS_ID_MAX, false, &walk);
    return kv_streams_next(&walk);
}

bool kv_streams_has_after(struct kv_machine_stream *stream, struct kv_streams_id id)
{
    return kv_streams_id_advance(&id) && first_from(stream, id);
}

/* Returns the first trimmed entry from the id on, or NULL. */
static const struct kv_record *trimmed_from(struct kv_machine_stream *stream,
                                            struct kv_streams_id id)
{
    struct kv_streams_name from, end;
    const struct kv_record *entry;

    (void)name_entry(&from, id);
    kv_streams_name_begin(&end, KV_STREAMS_ENTRY);
    entry = first_of(stream, &from, &end);
    return entry && is_trimmed(stream, kv_streams_id_of_element(entry)) ? entry : NULL;
}

bool kv_streams_has_garbage_from(struct kv_machine_stream *stream, struct kv_streams_id id)
{
    return stream->has_garbage && trimmed_from(stream, id);
}

void kv_streams_append(struct kv_machine_stream *stream,
                       struct kv_streams_id id,
                       const ProtobufCBinaryData *pairs,
                       size_t n)
{
    struct kv_streams_name name;
    struct kv_record *entry = kv_element_begin(
        &stream->collection, name_entry(&name, id), (size_t)kv_streams_entry_bytes(pairs, n));
    uint8_t *p = entry->bytes + kv_record_key_size(entry);

    kv_put_u32(p, (uint32_t)n);
    p += SIZE_BYTES;
    for (size_t i = 0; i < n; i++) {
        kv_put_u32(p, (uint32_t)pairs[i].len);
        if (pairs[i].len > 0) {
            memcpy(p + SIZE_BYTES, pairs[i].data, pairs[i].len);
        }
        p += SIZE_BYTES + pairs[i].len;
    }
    (void)kv_element_commit(&stream->collection, entry);
    if (stream->head.length++ == 0) {
        stream->head.first_id = id;
    }
}

static void set_first(struct kv_machine_stream *stream, const struct kv_record *entry)
{
    stream->head.first_id = entry ? kv_streams_id_of_element(entry) : KV_STREAMS_ID_MIN;
}

bool kv_streams_delete(struct kv_machine_stream *stream, struct kv_streams_id id)
{
    struct kv_streams_head *head = &stream->head;
    struct kv_streams_name name;

    if (is_trimmed(stream, id) || !kv_element_remove(&stream->collection, name_entry(&name, id))) {
        return false;
    }
    head->length--;
    if (kv_streams_id_compare(id, head->first_id) == 0) {
        set_first(stream, first_from(stream, id));
    }
    if (kv_streams_id_compare(id, head->max_deleted_id) > 0) {
        head->max_deleted_id = id;
    }
    return true;
}

uint64_t kv_streams_rank(struct kv_machine_stream *stream, struct kv_streams_id id)
{
    struct kv_streams_name name;
    uint64_t first;

    if (is_trimmed(stream, id)) {
        return 0;
    }
    first = rank_of(stream, name_entry(&name, stream->head.first_id));
    return rank_of(stream, name_entry(&name, id)) - first;
}

/* ---------------------------------------------------------------- garbage */

/* Returns the n-th entry, from 0, or NULL. A few steps cost less than a rank. */
static const struct kv_record *nth_entry(struct kv_machine_stream *stream, uint64_t n)
{
    enum { STEPS_MAX = 16 };
    struct kv_streams_name name;
    struct kv_streams_walk walk;

    if (n >= stream->head.length) {
        return NULL;
    }
    if (n > STEPS_MAX) {
        return kv_tree_nth(&stream->collection.store->elements,
                           rank_of(stream, name_entry(&name, stream->head.first_id)) + n);
    }
    kv_streams_walk_entries(stream, KV_STREAMS_ID_MIN, KV_STREAMS_ID_MAX, false, &walk);
    for (; n > 0; n--) {
        (void)kv_streams_next(&walk);
    }
    return kv_streams_next(&walk);
}

void kv_streams_trim(struct kv_machine_stream *stream, uint64_t n)
{
    set_first(stream, nth_entry(stream, n));
    stream->head.length -= n;
    stream->has_garbage = true;
    stream->collection.changed = true;
}

/* Returns an element that is garbage, or NULL. The mark of a destroyed group comes after the
 * group's other elements. */
static const struct kv_record *next_garbage(struct kv_machine_stream *stream)
{
    const struct kv_record *element = trimmed_from(stream, KV_STREAMS_ID_MIN);
    const struct kv_record *mark;
    struct kv_streams_name name;

    if (element || stream->head.last_group == 0) {
        return element;
    }
    kv_streams_name_begin(&name, KV_STREAMS_DESTROYED);
    mark = first_of(stream, &name, &name);
    if (!mark) {
        return NULL;
    }
    kv_streams_name_begin(&name, KV_STREAMS_OF_GROUP);
    kv_streams_name_add_number(&name, kv_get_u64_be(kv_element_name(mark).data + 1));
    element = first_of(stream, &name, &name);
    return element ? element : mark;
}

uint64_t kv_streams_sweep(struct kv_machine_stream *stream, uint64_t n)
{
    struct kv_copies *copies = &stream->collection.store->copies;
    const size_t mark = kv_copies_mark(copies);
    const struct kv_record *element;
    uint64_t done = 0;

    if (!stream->has_garbage) {
        return 0;
    }
    for (; (element = next_garbage(stream)) && done < n; done++) {
        (void)kv_element_remove(&stream->collection, kv_element_name(element));
        kv_copies_rewind(copies, mark);
    }
    stream->has_garbage = element != NULL;
    stream->collection.changed = true;
    return done;
}
