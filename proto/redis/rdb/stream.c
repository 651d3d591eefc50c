/* Streams. The entries lie in listpacks, with ids that count from the listpack's key. The counters
 * follow them, then each group with its pending entries, and last the group's consumers, each with
 * the ids of its share. Newer forms add the released entries to each group, and the idempotent
 * producers to the end. */
#include "proto/redis/rdb/internal.h"

#include <stdlib.h>
#include <string.h>

struct id {
    uint64_t ms, sequence;
};

/* A pending entry that waits for the name of its consumer. */
struct pending {
    struct id id;
    int64_t delivered_ms;
    uint64_t deliveries;
    size_t name_at, name_size; /* in `names` */
    bool has_consumer;
};

struct stream {
    struct kv_rdb_builder *builder;
    struct kv_rdb_reader *reader;
    unsigned type;
    uint64_t length;
    struct id first_id;
    /* Until the counters are read, they are those of the entries so far. */
    struct id last_id, max_deleted_id;
    uint64_t entries_added;
    /* The group that is being read. */
    struct kv_buf names; /* its own, then those of its consumers */
    size_t name_size;
    struct id group_id;
    int64_t entries_read;
    struct kv_buf pending; /* struct pending, by id */
    bool has_nameless_consumer;
    bool is_in_piece;
};

static int compare_ids(const void *a, const void *b)
{
    const struct id *x = a;
    const struct id *y = b;

    if (x->ms != y->ms) {
        return x->ms < y->ms ? -1 : 1;
    }
    return (x->sequence > y->sequence) - (x->sequence < y->sequence);
}

static struct id id_of(const uint8_t bytes[KV_RDB_ID_BYTES])
{
    return (struct id){kv_get_u64_be(bytes), kv_get_u64_be(bytes + 8)};
}

static struct id get_raw_id(struct kv_rdb_reader *reader)
{
    uint8_t bytes[KV_RDB_ID_BYTES] = {0};

    kv_rdb_get_bytes(reader, bytes, sizeof bytes);
    return id_of(bytes);
}

static struct id get_id(struct kv_rdb_reader *reader)
{
    const uint64_t ms = kv_rdb_get_length(reader);

    return (struct id){ms, kv_rdb_get_length(reader)};
}

static void set_id(struct stream *stream, Kv__StreamId **field, struct id id)
{
    if (*field || (*field = kv_rdb_alloc(stream->builder, sizeof **field))) {
        kv__stream_id__init(*field);
        (*field)->ms = id.ms;
        (*field)->sequence = id.sequence;
    }
}

/* As kv_rdb_add_element(). Each piece has the counters. */
static Kv__StreamContent *add_element(struct stream *stream)
{
    Kv__Content *piece = kv_rdb_add_element(stream->builder);

    if (piece && !piece->stream &&
        (piece->stream = kv_rdb_alloc(stream->builder, sizeof *piece->stream))) {
        kv__stream_content__init(piece->stream);
        stream->is_in_piece = false;
    }
    if (!piece || !piece->stream) {
        return NULL;
    }
    set_id(stream, &piece->stream->last_id, stream->last_id);
    set_id(stream, &piece->stream->max_deleted_id, stream->max_deleted_id);
    piece->stream->entries_added = stream->entries_added;
    return piece->stream;
}

/* ---------------------------------------------------------------- entries */

/* A listpack of entries. */
struct node {
    struct kv_rdb_pack pack;
    struct id id;
    struct kv_rdb_pack names; /* at the names that its entries may share */
    uint64_t n_names;
};

/* Reads the number of things that follow in the pack, each of which takes a byte at least. */
static uint64_t get_count(struct kv_rdb_pack *pack)
{
    const uint64_t n = (uint64_t)kv_rdb_pack_integer(pack);

    if (n > pack->rest.size) {
        kv_rdb_fail(pack->reader, KV_CORRUPT, "an entry of a stream exceeds its listpack");
        return 0;
    }
    return n;
}

static Kv__StreamEntry *add_entry(struct stream *stream, struct id id, uint64_t n_names)
{
    Kv__StreamContent *content;
    Kv__StreamEntry *entry;

    if (n_names == 0 || compare_ids(&id, &stream->last_id) <= 0) {
        kv_rdb_fail(stream->reader, KV_CORRUPT, "an entry of a stream is empty or out of order");
    }
    stream->first_id = stream->length == 0 ? id : stream->first_id;
    stream->last_id = id;
    stream->entries_added = ++stream->length;
    content = add_element(stream);
    entry = content ? kv_rdb_append(stream->builder,
                                    &kv__stream_entry__descriptor,
                                    &content->entries,
                                    &content->n_entries)
                    : NULL;
    if (!entry) {
        return NULL;
    }
    set_id(stream, &entry->id, id);
    entry->n_pairs = 2 * n_names;
    entry->pairs = kv_rdb_alloc(stream->builder, entry->n_pairs * sizeof *entry->pairs);
    stream->builder->size_bytes += entry->n_pairs * sizeof *entry->pairs;
    return entry->pairs ? entry : NULL;
}

static void get_entry(struct stream *stream, struct node *node)
{
    struct kv_rdb_pack *pack = &node->pack;
    const int64_t flags = kv_rdb_pack_integer(pack);
    const uint64_t ms = node->id.ms + (uint64_t)kv_rdb_pack_integer(pack);
    const struct id id = {ms, node->id.sequence + (uint64_t)kv_rdb_pack_integer(pack)};
    const bool shares = flags & KV_RDB_ENTRY_SAME_FIELDS;
    const uint64_t n = shares ? node->n_names : get_count(pack);
    struct kv_rdb_pack shared = node->names;
    Kv__StreamEntry *entry = flags & KV_RDB_ENTRY_DELETED ? NULL : add_entry(stream, id, n);

    for (uint64_t i = 0; i < 2 * n && kv_rdb_is_ok(stream->reader); i++) {
        const struct kv_slice bytes = kv_rdb_pack_next(shares && i % 2 == 0 ? &shared : pack);

        if (entry) {
            entry->pairs[i] = kv_rdb_keep(stream->builder, bytes);
        }
    }
    (void)kv_rdb_pack_integer(pack); /* the way back to the flags */
}

static void get_node(struct stream *stream)
{
    const struct kv_slice key = kv_rdb_get_string(stream->reader, KV_RDB_ID_BYTES);
    struct node node;

    if (key.size != KV_RDB_ID_BYTES) {
        kv_rdb_fail(stream->reader, KV_CORRUPT, "a listpack of a stream has no id");
        return;
    }
    node.id = id_of(key.data);
    kv_rdb_pack_open(stream->reader, KV_RDB_LISTPACK, &node.pack);
    if (!kv_rdb_pack_has_more(&node.pack)) {
        return;
    }
    /* The numbers of its live and deleted entries. */
    (void)kv_rdb_pack_integer(&node.pack);
    (void)kv_rdb_pack_integer(&node.pack);
    node.n_names = get_count(&node.pack);
    node.names = node.pack;
    /* A zero follows the names. */
    for (uint64_t i = 0; i <= node.n_names && kv_rdb_is_ok(stream->reader); i++) {
        (void)kv_rdb_pack_next(&node.pack);
    }
    while (kv_rdb_pack_has_more(&node.pack)) {
        get_entry(stream, &node);
    }
}

static void get_counters(struct stream *stream)
{
    struct kv_rdb_reader *reader = stream->reader;
    const uint64_t length = kv_rdb_get_length(reader);
    const struct id last_id = get_id(reader);

    if (reader->refusal.status == 0 &&
        (length != stream->length || compare_ids(&last_id, &stream->last_id) < 0)) {
        kv_rdb_fail(reader, KV_CORRUPT, "the counters of a stream contradict its entries");
    }
    stream->last_id = last_id;
    if (stream->type != KV_RDB_STREAM_1) {
        (void)get_id(reader); /* of the first entry */
        stream->max_deleted_id = get_id(reader);
        stream->entries_added = kv_rdb_get_length(reader);
    }
    (void)add_element(stream);
}

/* ---------------------------------------------------------------- groups */

/* Keeps bytes until the end of the group. */
static void hold(struct stream *stream, struct kv_buf *buf, const void *data, size_t size)
{
    const int status =
        size > 0 && stream->reader->refusal.status == 0 ? kv_buf_append(buf, data, size) : 0;

    if (status == KV_NO_MEMORY) {
        kv_rdb_fail(stream->reader, status, "no memory for a group");
    } else if (status != 0) {
        kv_rdb_refuse(
            stream->reader, KV_TOO_LARGE, "a group has too many consumers or pending entries");
    }
}

static ProtobufCBinaryData keep_name(struct stream *stream, size_t at, size_t size)
{
    const bool is_held = size > 0 && at + size <= stream->names.size;

    return kv_rdb_keep(stream->builder,
                       is_held ? kv_slice_of(stream->names.data + at, size) : kv_slice_of(NULL, 0));
}

/* Counts one more element, and returns the group within the piece for it. */
static Kv__StreamGroup *add_to_group(struct stream *stream)
{
    Kv__StreamContent *content = add_element(stream);
    Kv__StreamGroup *group;

    if (!content || stream->is_in_piece) {
        return content ? content->groups[content->n_groups - 1] : NULL;
    }
    group = kv_rdb_append(
        stream->builder, &kv__stream_group__descriptor, &content->groups, &content->n_groups);
    if (group) {
        group->name = keep_name(stream, 0, stream->name_size);
        group->entries_read = stream->entries_read;
        set_id(stream, &group->last_id, stream->group_id);
        stream->is_in_piece = true;
    }
    return group;
}

static struct pending *pending_of(const struct stream *stream, size_t *ret_n)
{
    *ret_n = stream->pending.size / sizeof(struct pending);
    return (struct pending *)(void *)stream->pending.data;
}

static void get_pending(struct stream *stream)
{
    struct kv_rdb_reader *reader = stream->reader;

    for (uint64_t n = kv_rdb_get_length(reader); n > 0 && kv_rdb_is_ok(reader); n--) {
        struct pending pending = {.id = get_raw_id(reader)};

        pending.delivered_ms = (int64_t)kv_rdb_get_fixed(reader, 8);
        pending.deliveries = kv_rdb_get_length(reader);
        hold(stream, &stream->pending, &pending, sizeof pending);
    }
}

static void get_share(struct stream *stream, uint64_t n, size_t name_at, size_t name_size)
{
    struct kv_rdb_reader *reader = stream->reader;
    size_t n_all;
    struct pending *all = pending_of(stream, &n_all);

    for (; n > 0 && kv_rdb_is_ok(reader); n--) {
        const struct id id = get_raw_id(reader);
        struct pending *found =
            n_all > 0 ? bsearch(&id, all, n_all, sizeof *all, compare_ids) : NULL;

        if (found && !found->has_consumer) {
            found->has_consumer = true;
            found->name_at = name_at;
            found->name_size = name_size;
        } else if (reader->refusal.status == 0) {
            kv_rdb_fail(reader, KV_CORRUPT, "a consumer has an entry that is not pending for it");
        }
    }
}

static Kv__StreamConsumer *add_consumer(struct stream *stream)
{
    Kv__StreamGroup *group = add_to_group(stream);

    return group ? kv_rdb_append(stream->builder,
                                 &kv__stream_consumer__descriptor,
                                 &group->consumers,
                                 &group->n_consumers)
                 : NULL;
}

static void get_consumer(struct stream *stream)
{
    struct kv_rdb_reader *reader = stream->reader;
    const struct kv_slice name = kv_rdb_get_string(reader, KV_VALUE_BYTES_MAX);
    const size_t name_at = stream->names.size;
    Kv__StreamConsumer *consumer;
    int64_t seen_ms, active_ms;

    hold(stream, &stream->names, name.data, name.size);
    seen_ms = (int64_t)kv_rdb_get_fixed(reader, 8);
    active_ms = stream->type >= KV_RDB_STREAM_3 ? (int64_t)kv_rdb_get_fixed(reader, 8) : seen_ms;
    consumer = add_consumer(stream);
    if (consumer) {
        consumer->name = keep_name(stream, name_at, name.size);
        consumer->seen_ms = seen_ms;
        consumer->active_ms = active_ms;
    }
    stream->has_nameless_consumer |= name.size == 0;
    get_share(stream, kv_rdb_get_length(reader), name_at, name.size);
}

/* Reads the entries that XNACK has released. In kvd each pending entry has a consumer, so they get
 * the empty name, which redis shows for them too. Their delivery time is 0: any claim takes them.
 */
static void get_released(struct stream *stream)
{
    const uint64_t n = kv_rdb_get_length(stream->reader);

    if (n > 0 && !stream->has_nameless_consumer) {
        (void)add_consumer(stream);
    }
    get_share(stream, n, 0, 0);
}

static void add_pending(struct stream *stream, const struct pending *held)
{
    Kv__StreamGroup *group = add_to_group(stream);
    Kv__StreamPending *pending = group ? kv_rdb_append(stream->builder,
                                                       &kv__stream_pending__descriptor,
                                                       &group->pending,
                                                       &group->n_pending)
                                       : NULL;

    if (!held->has_consumer && stream->reader->refusal.status == 0) {
        kv_rdb_fail(stream->reader, KV_CORRUPT, "a pending entry has no consumer");
    } else if (pending) {
        set_id(stream, &pending->id, held->id);
        pending->consumer = keep_name(stream, held->name_at, held->name_size);
        pending->delivered_ms = held->delivered_ms;
        pending->deliveries = held->deliveries;
    }
}

/* The first form lacks this count of a group, which is known at the ends of the stream. */
static int64_t guess_entries_read(const struct stream *stream)
{
    const int from_first = compare_ids(&stream->group_id, &stream->first_id);
    const int from_last = compare_ids(&stream->group_id, &stream->last_id);

    if (stream->length == 0 || from_last == 0) {
        return (int64_t)stream->length;
    }
    return from_first <= 0 ? from_first + 1 : -1;
}

static void get_group(struct stream *stream)
{
    struct kv_rdb_reader *reader = stream->reader;
    const struct kv_slice name = kv_rdb_get_string(reader, KV_VALUE_BYTES_MAX);
    const struct pending *pending;
    size_t n_pending;

    kv_buf_clear(&stream->names);
    kv_buf_clear(&stream->pending);
    hold(stream, &stream->names, name.data, name.size);
    stream->name_size = name.size;
    stream->group_id = get_id(reader);
    stream->entries_read = stream->type == KV_RDB_STREAM_1 ? guess_entries_read(stream)
                                                           : (int64_t)kv_rdb_get_length(reader);
    stream->is_in_piece = stream->has_nameless_consumer = false;
    (void)add_to_group(stream);
    get_pending(stream);
    for (uint64_t n = kv_rdb_get_length(reader); n > 0 && kv_rdb_is_ok(reader); n--) {
        get_consumer(stream);
    }
    if (stream->type >= KV_RDB_STREAM_5) {
        get_released(stream);
    }
    pending = pending_of(stream, &n_pending);
    for (size_t i = 0; i < n_pending && kv_rdb_is_ok(reader); i++) {
        add_pending(stream, &pending[i]);
    }
}

/* Skips what XADD IDMP remembers to find duplicates. */
static void skip_producers(struct kv_rdb_reader *reader)
{
    kv_rdb_skip_lengths(reader, 2); /* for how long ids are kept, and how many */
    for (uint64_t n = kv_rdb_get_length(reader); n > 0 && kv_rdb_is_ok(reader); n--) {
        kv_rdb_skip_string(reader);
        for (uint64_t k = kv_rdb_get_length(reader); k > 0 && kv_rdb_is_ok(reader); k--) {
            kv_rdb_skip_string(reader);
            (void)get_id(reader);
        }
    }
    kv_rdb_skip_lengths(reader, 2); /* the counts of ids and of duplicates */
}

void kv_rdb_get_stream(struct kv_rdb_builder *builder, unsigned type)
{
    struct kv_rdb_reader *reader = builder->reader;
    struct stream stream = {.builder = builder, .reader = reader, .type = type};

    kv_buf_init(&stream.names, KV_RDB_GROUP_BYTES_MAX);
    kv_buf_init(&stream.pending, KV_RDB_GROUP_BYTES_MAX);
    for (uint64_t n = kv_rdb_get_length(reader); n > 0 && kv_rdb_is_ok(reader); n--) {
        get_node(&stream);
    }
    get_counters(&stream);
    for (uint64_t n = kv_rdb_get_length(reader); n > 0 && kv_rdb_is_ok(reader); n--) {
        get_group(&stream);
    }
    if (type >= KV_RDB_STREAM_4) {
        skip_producers(reader);
    }
    kv_buf_deinit(&stream.names);
    kv_buf_deinit(&stream.pending);
}
