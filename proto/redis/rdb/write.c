/* Payloads. Nothing is compressed or packed, except the entries of streams, which have no other
 * form. A redis that loads a payload chooses its own encoding. */
#include "proto/bytes.h"
#include "proto/redis/rdb/internal.h"

#include <stdlib.h>
#include <string.h>

/* Of a listpack of a stream: redis's defaults. */
enum { NODE_ENTRIES = 100, NODE_BYTES = 4096 };

/* Keeps its first error, after which it writes nothing. */
struct writer {
    struct kv_buf *out;
    size_t start; /* of the payload */
    int status;
    uint64_t n_packed; /* entries of the listpack that is being written */
};

static void put_bytes(struct writer *writer, const void *data, size_t size)
{
    if (writer->status == 0 && size > 0) {
        writer->status = kv_buf_append(writer->out, data, size);
    }
}

/* Writes a number of 1 to 8 bytes, little endian. */
static void put_fixed(struct writer *writer, uint64_t number, size_t size)
{
    uint8_t bytes[8];

    kv_put_u64(bytes, number);
    put_bytes(writer, bytes, size);
}

static void put_long_length(struct writer *writer, uint32_t length)
{
    put_fixed(writer, 0x80, 1);
    put_fixed(writer, __builtin_bswap32(length), 4);
}

static void put_length(struct writer *writer, uint64_t length)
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

static void put_string(struct writer *writer, ProtobufCBinaryData string)
{
    put_length(writer, string.len);
    put_bytes(writer, string.data, string.len);
}

static int end_payload(struct writer *writer, unsigned version)
{
    struct kv_buf *out = writer->out;

    put_fixed(writer, version, 2);
    if (writer->status == 0) {
        put_fixed(writer,
                  kv_rdb_crc(0, kv_slice_of(out->data + writer->start, out->size - writer->start)),
                  8);
    }
    if (writer->status != 0) {
        out->size = writer->start;
    }
    return writer->status;
}

/* ---------------------------------------------------------------- listpacks */

static void end_packed(struct writer *writer, size_t start)
{
    const uint64_t size = writer->out->size - start;
    /* Seven bits in each byte. From the third byte on, redis needs one more a number earlier. */
    const size_t n = (size_t)1 + (size > 127) + (size >= 16383) + (size >= 2097151);

    for (size_t i = 0; i < n; i++) {
        put_fixed(writer, (size >> 7 * (n - 1 - i) & 0x7f) | (i > 0 ? 0x80 : 0), 1);
    }
    writer->n_packed++;
}

static void pack_integer(struct writer *writer, uint64_t bits)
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

static void pack_string(struct writer *writer, ProtobufCBinaryData string)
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

static void put_id(struct writer *writer, const Kv__StreamId *id)
{
    put_length(writer, id_of(id).ms);
    put_length(writer, id_of(id).sequence);
}

static void put_raw_id(struct writer *writer, const Kv__StreamId *id)
{
    put_fixed(writer, __builtin_bswap64(id_of(id).ms), 8);
    put_fixed(writer, __builtin_bswap64(id_of(id).sequence), 8);
}

static int compare_names(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return kv_slice_compare(kv_slice_of_proto(a), kv_slice_of_proto(b));
}

static void
pack_entry(struct writer *writer, const Kv__StreamEntry *entry, const Kv__StreamEntry *first)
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

/* Returns how many entries from this one on share a listpack. */
static size_t count_node(const Kv__StreamContent *stream, size_t first)
{
    size_t n = 0;

    for (size_t bytes = 0; first + n < stream->n_entries && n < NODE_ENTRIES && bytes < NODE_BYTES;
         n++) {
        for (size_t i = 0; i < stream->entries[first + n]->n_pairs; i++) {
            bytes += stream->entries[first + n]->pairs[i].len;
        }
    }
    return n;
}

static void put_node(struct writer *writer, Kv__StreamEntry *const *entries, size_t n)
{
    const Kv__StreamEntry *first = entries[0];
    size_t start;

    put_length(writer, KV_RDB_ID_BYTES);
    put_raw_id(writer, first->id);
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
static void put_consumers(struct writer *writer, const Kv__StreamGroup *group)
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
    put_length(writer, group->n_consumers);
    for (size_t i = 0; i < group->n_consumers; i++) {
        const Kv__StreamConsumer *consumer = group->consumers[i];
        size_t end = at;

        while (end < group->n_pending &&
               compare_names(shares[end].pending->consumer, consumer->name) == 0) {
            end++;
        }
        put_string(writer, consumer->name);
        put_fixed(writer, (uint64_t)consumer->seen_ms, 8);
        put_length(writer, end - at);
        for (; at < end; at++) {
            put_raw_id(writer, shares[at].pending->id);
        }
    }
    free(shares);
}

static void put_group(struct writer *writer, const Kv__StreamGroup *group)
{
    put_string(writer, group->name);
    put_id(writer, group->last_id);
    put_length(writer, (uint64_t)group->entries_read);
    put_length(writer, group->n_pending);
    for (size_t i = 0; i < group->n_pending; i++) {
        put_raw_id(writer, group->pending[i]->id);
        put_fixed(writer, (uint64_t)group->pending[i]->delivered_ms, 8);
        put_length(writer, group->pending[i]->deliveries);
    }
    put_consumers(writer, group);
}

/* The form of redis 7.0 lacks only the time at which a consumer last got an entry. */
static void put_stream(struct writer *writer, const Kv__StreamContent *stream)
{
    size_t n_nodes = 0;

    for (size_t i = 0; i < stream->n_entries; i += count_node(stream, i)) {
        n_nodes++;
    }
    put_fixed(writer, KV_RDB_STREAM_2, 1);
    put_length(writer, n_nodes);
    for (size_t i = 0, n; i < stream->n_entries; i += n) {
        n = count_node(stream, i);
        put_node(writer, stream->entries + i, n);
    }
    put_length(writer, stream->n_entries);
    put_id(writer, stream->last_id);
    put_id(writer, stream->n_entries > 0 ? stream->entries[0]->id : NULL);
    put_id(writer, stream->max_deleted_id);
    put_length(writer, stream->entries_added);
    put_length(writer, stream->n_groups);
    for (size_t i = 0; i < stream->n_groups; i++) {
        put_group(writer, stream->groups[i]);
    }
}

/* ---------------------------------------------------------------- the other types */

/* Returns the version that the hash needs. */
static unsigned put_hash(struct writer *writer, const Kv__Content *hash)
{
    uint64_t earliest_ms = 0;

    for (size_t i = 0; i < hash->n_fields; i++) {
        const uint64_t until_ms = hash->fields[i]->until_ms;

        if (until_ms > 0 && (earliest_ms == 0 || until_ms < earliest_ms)) {
            earliest_ms = until_ms;
        }
    }
    put_fixed(writer, earliest_ms ? KV_RDB_HASH_EXPIRING : KV_RDB_HASH, 1);
    put_fixed(writer, earliest_ms, earliest_ms ? 8 : 0);
    put_length(writer, hash->n_fields);
    for (size_t i = 0; i < hash->n_fields; i++) {
        const Kv__FieldContent *field = hash->fields[i];

        if (earliest_ms) {
            put_length(writer, field->until_ms ? field->until_ms - earliest_ms + 1 : 0);
        }
        put_string(writer, field->name);
        put_string(writer, field->value);
    }
    return earliest_ms ? KV_RDB_REDIS_7_4 : KV_RDB_REDIS_5;
}

static void put_zset(struct writer *writer, const Kv__Content *zset)
{
    put_fixed(writer, KV_RDB_ZSET, 1);
    put_length(writer, zset->n_members);
    for (size_t i = 0; i < zset->n_members; i++) {
        uint64_t bits;

        memcpy(&bits, &zset->members[i]->score, sizeof bits);
        put_string(writer, zset->members[i]->member);
        put_fixed(writer, bits, 8);
    }
}

int kv_rdb_write_value(const Kv__Content *content, struct kv_buf *out)
{
    struct writer writer = {.out = out, .start = out->size};

    switch (content->type) {
    case KV__TYPE__TYPE_STRING:
        put_fixed(&writer, KV_RDB_STRING, 1);
        put_string(&writer, content->value);
        return end_payload(&writer, KV_RDB_REDIS_5);
    case KV__TYPE__TYPE_LIST:
    case KV__TYPE__TYPE_SET:
        put_fixed(&writer, content->type == KV__TYPE__TYPE_LIST ? KV_RDB_LIST : KV_RDB_SET, 1);
        put_length(&writer, content->n_elements);
        for (size_t i = 0; i < content->n_elements; i++) {
            put_string(&writer, content->elements[i]);
        }
        return end_payload(&writer, KV_RDB_REDIS_5);
    case KV__TYPE__TYPE_HASH:
        return end_payload(&writer, put_hash(&writer, content));
    case KV__TYPE__TYPE_ZSET:
        put_zset(&writer, content);
        return end_payload(&writer, KV_RDB_REDIS_5);
    case KV__TYPE__TYPE_STREAM:
        put_stream(&writer, content->stream);
        return end_payload(&writer, KV_RDB_REDIS_7_0);
    default:
        return KV_UNSUPPORTED;
    }
}

int kv_rdb_write_libraries(const struct kv_slice *codes, size_t n, struct kv_buf *out)
{
    struct writer writer = {.out = out, .start = out->size};

    for (size_t i = 0; i < n; i++) {
        put_fixed(&writer, KV_RDB_LIBRARY, 1);
        put_length(&writer, codes[i].size);
        put_bytes(&writer, codes[i].data, codes[i].size);
    }
    return end_payload(&writer, KV_RDB_REDIS_7_0);
}
