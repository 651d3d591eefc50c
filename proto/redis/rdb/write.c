/* Files and payloads. Nothing is compressed or packed, except the entries of streams, which have no
 * other form. A redis that loads a value chooses its own encoding. */
#include "proto/redis/rdb/write.h"

#include "proto/bytes.h"
#include "proto/redis/rdb/internal.h"

#include <stdlib.h>
#include <string.h>

static const struct {
    const char *name;
    const char *magic;
    enum kv_rdb_type expiring_hash, stream;
} targets[] = {
    [KV_RDB_FOR_ANY] = {"any", "REDIS0010", KV_RDB_HASH, KV_RDB_STREAM_2},
    [KV_RDB_FOR_OLDER] = {"older", "REDIS0010", KV_RDB_HASH, KV_RDB_STREAM_2},
    [KV_RDB_FOR_REDIS] = {"redis", "REDIS0012", KV_RDB_HASH_EXPIRING, KV_RDB_STREAM_3},
    [KV_RDB_FOR_VALKEY] = {"valkey", "VALKEY080", KV_RDB_HASH_EXPIRING_EARLY, KV_RDB_STREAM_3},
};

bool kv_rdb_parse_target(struct kv_slice word, enum kv_rdb_target *ret_target, bool *ret_has_json)
{
    const struct kv_slice suffix = kv_slice_str("+json");
    const bool has_json = word.size > suffix.size &&
                          kv_slice_equal(kv_slice_after(word, word.size - suffix.size), suffix);

    word.size -= has_json ? suffix.size : 0;
    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++) {
        if (kv_slice_equal(word, kv_slice_str(targets[i].name))) {
            *ret_target = (enum kv_rdb_target)i;
            *ret_has_json = has_json;
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- numbers and strings */

static void put_bytes(struct kv_rdb_writer *writer, const void *data, size_t size)
{
    if (writer->status == 0 && size > 0) {
        writer->status = kv_buf_append(writer->out, data, size);
    }
}

/* Writes a number of 1 to 8 bytes, little endian. */
static void put_fixed(struct kv_rdb_writer *writer, uint64_t number, size_t size)
{
    uint8_t bytes[8];

    kv_put_u64(bytes, number);
    put_bytes(writer, bytes, size);
}

static void put_long_length(struct kv_rdb_writer *writer, uint32_t length)
{
    put_fixed(writer, 0x80, 1);
    put_fixed(writer, __builtin_bswap32(length), 4);
}

void kv_rdb_put_length(struct kv_rdb_writer *writer, uint64_t length)
{
    if (length < 0x40) {
        put_fixed(writer, length, 1);
    } else if (length < 0x4000) {
        put_fixed(writer, __builtin_bswap16((uint16_t)(0x4000 | length)), 2);
    } else if (length <= UINT32_MAX) {
        put_long_length(writer, (uint32_t)length);
    } else {
        put_fixed(writer, 0x81, 1);
        put_fixed(writer, __builtin_bswap64(length), 8);
    }
}

void kv_rdb_put_string(struct kv_rdb_writer *writer, struct kv_slice string)
{
    kv_rdb_put_length(writer, string.size);
    put_bytes(writer, string.data, string.size);
}

uint8_t *kv_rdb_put_room(struct kv_rdb_writer *writer, size_t size)
{
    uint8_t *room = writer->status == 0 ? kv_buf_reserve(writer->out, size) : NULL;

    if (room) {
        writer->out->size += size;
    } else if (writer->status == 0) {
        writer->status = KV_NO_MEMORY;
    }
    return room;
}

/* Adds the bytes of the piece to the checksum. */
static void update_crc(struct kv_rdb_writer *writer)
{
    const struct kv_slice piece = kv_buf_slice(writer->out);

    if (piece.size > writer->start) {
        writer->crc = kv_rdb_crc(writer->crc, kv_slice_after(piece, writer->start));
        writer->start = piece.size;
    }
}

/* ---------------------------------------------------------------- listpacks */

static void end_packed(struct kv_rdb_writer *writer, size_t start)
{
    const uint64_t size = writer->out->size - start;
    const bool is_disputed = size == 16383 || size == 2097151;
    /* Seven bits in each byte. */
    size_t n = (size_t)1 + (size > 127) + (size > 16383) + (size > 2097151);

    if (writer->target == KV_RDB_FOR_OLDER) {
        n += is_disputed;
    } else {
        writer->n_disputed += is_disputed;
    }
    for (size_t i = 0; i < n; i++) {
        put_fixed(writer, (size >> 7 * (n - 1 - i) & 0x7f) | (i > 0 ? 0x80 : 0), 1);
    }
    writer->n_packed++;
}

static void pack_integer(struct kv_rdb_writer *writer, uint64_t bits)
{
    const size_t start = writer->out->size;

    if (bits < 0x80) {
        put_fixed(writer, bits, 1);
    } else {
        put_fixed(writer, bits <= INT16_MAX ? 0xf1 : 0xf4, 1);
        put_fixed(writer, bits, bits <= INT16_MAX ? 2 : 8);
    }
    end_packed(writer, start);
}

static void pack_string(struct kv_rdb_writer *writer, ProtobufCBinaryData string)
{
    const size_t start = writer->out->size;

    if (string.len < 0x40) {
        put_fixed(writer, 0x80 | string.len, 1);
    } else if (string.len < 0x1000) {
        put_fixed(writer, __builtin_bswap16((uint16_t)(0xe000 | string.len)), 2);
    } else {
        put_fixed(writer, 0xf0, 1);
        put_fixed(writer, string.len, 4);
    }
    put_bytes(writer, string.data, string.len);
    end_packed(writer, start);
}

/* ---------------------------------------------------------------- streams */

static Kv__StreamId id_of(const Kv__StreamId *id)
{
    return id ? *id : (Kv__StreamId)KV__STREAM_ID__INIT;
}

static void put_id_lengths(struct kv_rdb_writer *writer, const Kv__StreamId *id)
{
    kv_rdb_put_length(writer, id_of(id).ms);
    kv_rdb_put_length(writer, id_of(id).sequence);
}

void kv_rdb_put_id(struct kv_rdb_writer *writer, const Kv__StreamId *id)
{
    put_fixed(writer, __builtin_bswap64(id_of(id).ms), 8);
    put_fixed(writer, __builtin_bswap64(id_of(id).sequence), 8);
}

static int compare_names(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return kv_slice_compare(kv_slice_of_proto(a), kv_slice_of_proto(b));
}

static void
pack_entry(struct kv_rdb_writer *writer, const Kv__StreamEntry *entry, const Kv__StreamEntry *first)
{
    const uint64_t n_before = writer->n_packed;
    bool shares = entry->n_pairs == first->n_pairs;

    for (size_t i = 0; shares && i < entry->n_pairs; i += 2) {
        shares = compare_names(entry->pairs[i], first->pairs[i]) == 0;
    }
    pack_integer(writer, shares ? KV_RDB_ENTRY_SAME_FIELDS : 0);
    pack_integer(writer, id_of(entry->id).ms - id_of(first->id).ms);
    pack_integer(writer, id_of(entry->id).sequence - id_of(first->id).sequence);
    if (!shares) {
        pack_integer(writer, entry->n_pairs / 2);
    }
    for (size_t i = shares; i < entry->n_pairs; i += 1 + (size_t)shares) {
        pack_string(writer, entry->pairs[i]);
    }
    pack_integer(writer, writer->n_packed - n_before);
}

void kv_rdb_put_node(struct kv_rdb_writer *writer, Kv__StreamEntry *const *entries, size_t n)
{
    const Kv__StreamEntry *first = entries[0];
    size_t start;

    kv_rdb_put_length(writer, KV_RDB_ID_BYTES);
    kv_rdb_put_id(writer, first->id);
    /* The length of the string and the head of the listpack are filled in below. */
    put_long_length(writer, 0);
    start = writer->out->size;
    put_fixed(writer, 0, KV_RDB_LISTPACK_HEAD_BYTES);
    writer->n_packed = 0;
    pack_integer(writer, n);
    pack_integer(writer, 0); /* deleted entries */
    pack_integer(writer, first->n_pairs / 2);
    for (size_t i = 0; i < first->n_pairs; i += 2) {
        pack_string(writer, first->pairs[i]);
    }
    pack_integer(writer, 0);
    for (size_t i = 0; i < n; i++) {
        pack_entry(writer, entries[i], first);
    }
    put_fixed(writer, KV_RDB_PACK_END, 1);
    if (writer->status == 0) {
        uint8_t *head = writer->out->data + start;
        const uint32_t size = (uint32_t)(writer->out->size - start);

        kv_put_u32_be(head - 4, size);
        kv_put_u32(head, size);
        kv_put_u16(head + 4,
                   writer->n_packed < KV_RDB_PACK_UNCOUNTED ? (uint16_t)writer->n_packed
                                                            : KV_RDB_PACK_UNCOUNTED);
    }
}

void kv_rdb_put_stream(struct kv_rdb_writer *writer, const struct kv_rdb_stream *stream)
{
    kv_rdb_put_length(writer, stream->length);
    put_id_lengths(writer, stream->last_id);
    put_id_lengths(writer, stream->first_id);
    put_id_lengths(writer, stream->max_deleted_id);
    kv_rdb_put_length(writer, stream->entries_added);
    kv_rdb_put_length(writer, stream->n_groups);
}

void kv_rdb_put_group(struct kv_rdb_writer *writer,
                      const Kv__StreamGroup *group,
                      uint64_t n_pending)
{
    kv_rdb_put_string(writer, kv_slice_of_proto(group->name));
    put_id_lengths(writer, group->last_id);
    kv_rdb_put_length(writer, (uint64_t)group->entries_read);
    kv_rdb_put_length(writer, n_pending);
}

void kv_rdb_put_pending(struct kv_rdb_writer *writer, const Kv__StreamPending *pending)
{
    kv_rdb_put_id(writer, pending->id);
    put_fixed(writer, (uint64_t)pending->delivered_ms, 8);
    kv_rdb_put_length(writer, pending->deliveries);
}

void kv_rdb_put_consumer(struct kv_rdb_writer *writer,
                         const Kv__StreamConsumer *consumer,
                         uint64_t n_pending)
{
    kv_rdb_put_string(writer, kv_slice_of_proto(consumer->name));
    put_fixed(writer, (uint64_t)consumer->seen_ms, 8);
    if (kv_rdb_target_has_times(writer->target)) {
        put_fixed(writer, (uint64_t)consumer->active_ms, 8);
    }
    kv_rdb_put_length(writer, n_pending);
}

/* ---------------------------------------------------------------- the other types */

static enum kv_rdb_type type_of(const struct kv_rdb_writer *writer, const struct kv_rdb_head *head)
{
    switch (head->type) {
    case KV__TYPE__TYPE_LIST:
        return KV_RDB_LIST;
    case KV__TYPE__TYPE_SET:
        return KV_RDB_SET;
    case KV__TYPE__TYPE_ZSET:
        return KV_RDB_ZSET;
    case KV__TYPE__TYPE_HASH:
        return head->earliest_ms ? targets[writer->target].expiring_hash : KV_RDB_HASH;
    case KV__TYPE__TYPE_STREAM:
        return targets[writer->target].stream;
    default:
        return head->is_document ? KV_RDB_MODULE : KV_RDB_STRING;
    }
}

/* In a file, the name of the key lies between the type and the rest. NULL: in a payload. */
static void
put_head(struct kv_rdb_writer *writer, const struct kv_rdb_head *head, const struct kv_slice *name)
{
    const enum kv_rdb_type type = type_of(writer, head);

    put_fixed(writer, type, 1);
    if (name) {
        kv_rdb_put_string(writer, *name);
    }
    writer->earliest_ms = head->earliest_ms;
    if (type == KV_RDB_HASH_EXPIRING) {
        put_fixed(writer, head->earliest_ms, 8);
    } else if (type == KV_RDB_MODULE) {
        kv_rdb_put_length(writer, KV_RDB_JSON_TEXT_ID);
        kv_rdb_put_length(writer, KV_RDB_TAG_STRING);
    }
    kv_rdb_put_length(writer, head->count);
}

void kv_rdb_end_document(struct kv_rdb_writer *writer)
{
    kv_rdb_put_length(writer, KV_RDB_TAG_END);
}

void kv_rdb_put_field(struct kv_rdb_writer *writer,
                      struct kv_slice name,
                      struct kv_slice value,
                      uint64_t until_ms)
{
    if (writer->earliest_ms && writer->target == KV_RDB_FOR_REDIS) {
        kv_rdb_put_length(writer, until_ms ? until_ms - writer->earliest_ms + 1 : 0);
    }
    kv_rdb_put_string(writer, name);
    kv_rdb_put_string(writer, value);
    if (writer->earliest_ms && writer->target == KV_RDB_FOR_VALKEY) {
        put_fixed(writer, until_ms ? until_ms : UINT64_MAX, 8);
    }
}

void kv_rdb_put_member(struct kv_rdb_writer *writer, struct kv_slice member, double score)
{
    uint64_t bits;

    memcpy(&bits, &score, sizeof bits);
    kv_rdb_put_string(writer, member);
    put_fixed(writer, bits, 8);
}

/* ---------------------------------------------------------------- files */

void kv_rdb_begin_piece(struct kv_rdb_writer *writer, struct kv_buf *out)
{
    writer->out = out;
    writer->start = out->size;
}

int kv_rdb_end_piece(struct kv_rdb_writer *writer)
{
    update_crc(writer);
    return writer->status;
}

void kv_rdb_put_magic(struct kv_rdb_writer *writer)
{
    put_bytes(writer, targets[writer->target].magic, strlen(targets[writer->target].magic));
}

void kv_rdb_put_library(struct kv_rdb_writer *writer, struct kv_slice code)
{
    put_fixed(writer, KV_RDB_LIBRARY, 1);
    kv_rdb_put_string(writer, code);
}

void kv_rdb_put_note(struct kv_rdb_writer *writer, const char *name, const char *text)
{
    put_fixed(writer, KV_RDB_AUXILIARY, 1);
    kv_rdb_put_string(writer, kv_slice_str(name));
    kv_rdb_put_string(writer, kv_slice_str(text));
}

void kv_rdb_put_key(struct kv_rdb_writer *writer,
                    const struct kv_rdb_key *key,
                    const struct kv_rdb_head *head)
{
    if (key->database != writer->database) {
        writer->database = key->database;
        put_fixed(writer, KV_RDB_DATABASE, 1);
        kv_rdb_put_length(writer, key->database);
    }
    if (key->expires) {
        put_fixed(writer, KV_RDB_EXPIRY_MS, 1);
        put_fixed(writer, (uint64_t)key->until_ms, 8);
    }
    put_head(writer, head, &key->name);
}

void kv_rdb_put_end(struct kv_rdb_writer *writer)
{
    put_fixed(writer, KV_RDB_END, 1);
    update_crc(writer);
    put_fixed(writer, writer->crc, 8);
}

/* ---------------------------------------------------------------- payloads */

static int end_payload(struct kv_rdb_writer *writer, unsigned version)
{
    const size_t start = writer->start;

    put_fixed(writer, version, 2);
    update_crc(writer);
    put_fixed(writer, writer->crc, 8);
    if (writer->status != 0) {
        writer->out->size = start;
    }
    return writer->status;
}

/* Returns how many entries from this one on share a listpack. */
static size_t count_node(const Kv__StreamContent *stream, size_t first)
{
    size_t n = 0;

    for (size_t bytes = 0;
         first + n < stream->n_entries && n < KV_RDB_NODE_ENTRIES && bytes < KV_RDB_NODE_BYTES;
         n++) {
        for (size_t i = 0; i < stream->entries[first + n]->n_pairs; i++) {
            bytes += stream->entries[first + n]->pairs[i].len;
        }
    }
    return n;
}

/* A pending entry with its position by id. */
struct share {
    const Kv__StreamPending *pending;
    size_t position;
};

static int compare_shares(const void *a, const void *b)
{
    const struct share *x = a;
    const struct share *y = b;
    const int order = compare_names(x->pending->consumer, y->pending->consumer);

    return order ? order : (x->position > y->position) - (x->position < y->position);
}

/* The consumers ascend by name. */
static void put_consumers(struct kv_rdb_writer *writer, const Kv__StreamGroup *group)
{
    struct share *shares = calloc(group->n_pending + 1, sizeof *shares);
    size_t at = 0;

    if (!shares) {
        writer->status = KV_NO_MEMORY;
        return;
    }
    for (size_t i = 0; i < group->n_pending; i++) {
        shares[i] = (struct share){group->pending[i], i};
    }
    qsort(shares, group->n_pending, sizeof *shares, compare_shares);
    kv_rdb_put_length(writer, group->n_consumers);
    for (size_t i = 0; i < group->n_consumers; i++) {
        const Kv__StreamConsumer *consumer = group->consumers[i];
        size_t end = at;

        while (end < group->n_pending &&
               compare_names(shares[end].pending->consumer, consumer->name) == 0) {
            end++;
        }
        kv_rdb_put_consumer(writer, consumer, end - at);
        for (; at < end; at++) {
            kv_rdb_put_id(writer, shares[at].pending->id);
        }
    }
    free(shares);
}

/* The form of redis 7.0 lacks only the time at which a consumer last got an entry. */
static void put_whole_stream(struct kv_rdb_writer *writer, const Kv__StreamContent *stream)
{
    struct kv_rdb_head head = {.type = KV__TYPE__TYPE_STREAM};

    for (size_t i = 0; i < stream->n_entries; i += count_node(stream, i)) {
        head.count++;
    }
    put_head(writer, &head, NULL);
    for (size_t i = 0, n; i < stream->n_entries; i += n) {
        n = count_node(stream, i);
        kv_rdb_put_node(writer, stream->entries + i, n);
    }
    kv_rdb_put_stream(writer,
                      &(struct kv_rdb_stream){
                          .length = stream->n_entries,
                          .first_id = stream->n_entries > 0 ? stream->entries[0]->id : NULL,
                          .last_id = stream->last_id,
                          .max_deleted_id = stream->max_deleted_id,
                          .entries_added = stream->entries_added,
                          .n_groups = stream->n_groups,
                      });
    for (size_t i = 0; i < stream->n_groups; i++) {
        const Kv__StreamGroup *group = stream->groups[i];

        kv_rdb_put_group(writer, group, group->n_pending);
        for (size_t k = 0; k < group->n_pending; k++) {
            kv_rdb_put_pending(writer, group->pending[k]);
        }
        put_consumers(writer, group);
    }
}

/* Returns the version that the hash needs. */
static unsigned put_whole_hash(struct kv_rdb_writer *writer, const Kv__Content *hash)
{
    struct kv_rdb_head head = {.type = KV__TYPE__TYPE_HASH, .count = hash->n_fields};

    for (size_t i = 0; i < hash->n_fields; i++) {
        const uint64_t until_ms = hash->fields[i]->until_ms;

        if (until_ms > 0 && (head.earliest_ms == 0 || until_ms < head.earliest_ms)) {
            head.earliest_ms = until_ms;
        }
    }
    writer->target = KV_RDB_FOR_REDIS;
    put_head(writer, &head, NULL);
    for (size_t i = 0; i < hash->n_fields; i++) {
        const Kv__FieldContent *field = hash->fields[i];

        kv_rdb_put_field(writer,
                         kv_slice_of_proto(field->name),
                         kv_slice_of_proto(field->value),
                         field->until_ms);
    }
    return head.earliest_ms ? KV_RDB_REDIS_7_4 : KV_RDB_REDIS_5;
}

int kv_rdb_write_value(const Kv__Content *content, struct kv_buf *out)
{
    struct kv_rdb_writer writer = {.target = KV_RDB_FOR_OLDER, .out = out, .start = out->size};
    struct kv_rdb_head head = {.type = content->type};

    switch (content->type) {
    case KV__TYPE__TYPE_STRING:
        head.count = content->value.len;
        head.is_document =
            content->is_json && kv_rdb_is_document(kv_slice_of_proto(content->value));
        put_head(&writer, &head, NULL);
        put_bytes(&writer, content->value.data, content->value.len);
        if (head.is_document) {
            kv_rdb_end_document(&writer);
        }
        return end_payload(&writer, KV_RDB_REDIS_5);
    case KV__TYPE__TYPE_LIST:
    case KV__TYPE__TYPE_SET:
        head.count = content->n_elements;
        put_head(&writer, &head, NULL);
        for (size_t i = 0; i < content->n_elements; i++) {
            kv_rdb_put_string(&writer, kv_slice_of_proto(content->elements[i]));
        }
        return end_payload(&writer, KV_RDB_REDIS_5);
    case KV__TYPE__TYPE_HASH:
        return end_payload(&writer, put_whole_hash(&writer, content));
    case KV__TYPE__TYPE_ZSET:
        head.count = content->n_members;
        put_head(&writer, &head, NULL);
        for (size_t i = 0; i < content->n_members; i++) {
            kv_rdb_put_member(&writer,
                              kv_slice_of_proto(content->members[i]->member),
                              content->members[i]->score);
        }
        return end_payload(&writer, KV_RDB_REDIS_5);
    case KV__TYPE__TYPE_STREAM:
        put_whole_stream(&writer, content->stream);
        return end_payload(&writer, KV_RDB_REDIS_7_0);
    default:
        return KV_UNSUPPORTED;
    }
}

int kv_rdb_write_libraries(const struct kv_slice *codes, size_t n, struct kv_buf *out)
{
    struct kv_rdb_writer writer = {.out = out, .start = out->size};

    for (size_t i = 0; i < n; i++) {
        kv_rdb_put_library(&writer, codes[i]);
    }
    return end_payload(&writer, KV_RDB_REDIS_7_0);
}
