/* Values of all types but streams, and the pieces in which they leave. */
#include "proto/redis/rdb/internal.h"

#include "common/math/decimal.h"
#include "proto/bytes.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

enum {
    FIRST_CAPACITY = 4,    /* of a repeated field; it doubles */
    SCORE_BYTES_MAX = 255, /* of a score as text */
    NODE_PLAIN = 1,        /* a node of a list that is one element ... */
    NODE_PACKED = 2,       /* ... or a listpack */
};

/* ---------------------------------------------------------------- pieces */

static bool is_building(const struct kv_rdb_builder *builder)
{
    return builder->sink && kv_rdb_is_ok(builder->reader) && builder->reader->refusal.status == 0;
}

void *kv_rdb_alloc(struct kv_rdb_builder *builder, size_t size)
{
    const struct kv_arena *arena;
    void *memory;

    if (!is_building(builder)) {
        return NULL;
    }
    arena = builder->sink->arena;
    memory = kv_arena_alloc(builder->sink->arena, size);
    if (!memory && size + arena->chunk_bytes < arena->max_bytes - arena->used_bytes) {
        kv_rdb_fail(builder->reader, KV_NO_MEMORY, "no memory for its elements");
    } else if (!memory) {
        kv_rdb_refuse(builder->reader, KV_TOO_LARGE, "it is too large for one request");
    }
    return memory;
}

ProtobufCBinaryData kv_rdb_keep(struct kv_rdb_builder *builder, struct kv_slice bytes)
{
    uint8_t *copy = bytes.size > 0 ? kv_rdb_alloc(builder, bytes.size) : NULL;

    if (!copy) {
        return (ProtobufCBinaryData){0, NULL};
    }
    memcpy(copy, bytes.data, bytes.size);
    builder->size_bytes += bytes.size;
    builder->reader->steps += bytes.size / KV_RDB_COPIED_PER_STEP;
    return (ProtobufCBinaryData){bytes.size, copy};
}

/* Appends an item to the array that `field` points to. Its capacity follows from *n. */
static bool
push(struct kv_rdb_builder *builder, void *field, size_t *n, const void *item, size_t item_size)
{
    uint8_t *items;

    memcpy(&items, field, sizeof items);
    if (*n == 0 || (*n >= FIRST_CAPACITY && (*n & (*n - 1)) == 0)) {
        uint8_t *larger = kv_rdb_alloc(builder, (*n > 0 ? 2 * *n : FIRST_CAPACITY) * item_size);

        if (!larger) {
            return false;
        }
        if (*n > 0) {
            memcpy(larger, items, *n * item_size);
        }
        items = larger;
        memcpy(field, &items, sizeof items);
    }
    memcpy(items + (*n)++ * item_size, item, item_size);
    return true;
}

void *kv_rdb_append(struct kv_rdb_builder *builder,
                    const ProtobufCMessageDescriptor *descriptor,
                    void *field,
                    size_t *n)
{
    void *message = kv_rdb_alloc(builder, descriptor->sizeof_message);

    if (!message) {
        return NULL;
    }
    descriptor->message_init(message);
    return push(builder, field, n, &message, sizeof message) ? message : NULL;
}

static void give_piece(struct kv_rdb_builder *builder, bool is_last)
{
    const struct kv_rdb_sink *sink = builder->sink;
    struct kv_error *error = &builder->reader->error;

    error->status = sink->take(sink->arg, builder->piece, is_last, error);
    builder->piece = NULL;
    builder->n_elements = 0;
    builder->size_bytes = 0;
}

Kv__Content *kv_rdb_add_element(struct kv_rdb_builder *builder)
{
    if (is_building(builder) && builder->piece &&
        (builder->n_elements >= builder->sink->piece_elements ||
         builder->size_bytes >= builder->sink->piece_bytes)) {
        give_piece(builder, false);
    }
    if (!builder->piece && (builder->piece = kv_rdb_alloc(builder, sizeof *builder->piece))) {
        kv__content__init(builder->piece);
        builder->piece->type = builder->type;
    }
    builder->n_elements++;
    return is_building(builder) ? builder->piece : NULL;
}

/* ---------------------------------------------------------------- elements */

/* Where the parts of an element come from. */
struct source {
    struct kv_rdb_builder *builder;
    struct kv_rdb_pack *pack; /* NULL: the reader */
    unsigned type;
    int64_t earliest_ms; /* the expiries of KV_RDB_HASH_EXPIRING count from it */
};

static struct kv_slice next_string(const struct source *source)
{
    return source->pack ? kv_rdb_pack_next(source->pack)
                        : kv_rdb_get_string(source->builder->reader, KV_VALUE_BYTES_MAX);
}

static double parse_score(struct kv_slice text)
{
    char copy[SCORE_BYTES_MAX + 1];
    char *end;
    double score;

    if (text.size == 0 || text.size > SCORE_BYTES_MAX) {
        return NAN;
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    score = kv_decimal_reader(copy, &end);
    return end == copy + text.size ? score : NAN;
}

static double next_score(const struct source *source)
{
    enum { NOT_A_NUMBER = 253, PLUS_INFINITY, MINUS_INFINITY };
    struct kv_rdb_reader *reader = source->builder->reader;
    uint8_t text[SCORE_BYTES_MAX] = {0};
    uint64_t number;
    double score;

    if (source->pack) {
        return parse_score(kv_rdb_pack_next(source->pack));
    }
    if (source->type == KV_RDB_ZSET) {
        number = kv_rdb_get_fixed(reader, 8);
        memcpy(&score, &number, sizeof score);
        return score;
    }
    number = kv_rdb_get_fixed(reader, 1);
    if (number >= NOT_A_NUMBER) {
        return number == NOT_A_NUMBER ? NAN : number == PLUS_INFINITY ? INFINITY : -INFINITY;
    }
    kv_rdb_get_bytes(reader, text, number);
    return parse_score(kv_slice_of(text, number));
}

static void get_member(const struct source *source, Kv__Content *piece)
{
    struct kv_rdb_builder *builder = source->builder;
    const ProtobufCBinaryData name = kv_rdb_keep(builder, next_string(source));
    const double score = next_score(source);
    Kv__ZSetMember *member =
        piece ? kv_rdb_append(
                    builder, &kv__zset_member__descriptor, &piece->members, &piece->n_members)
              : NULL;

    if (isnan(score)) {
        kv_rdb_fail(builder->reader, KV_CORRUPT, "a score is not a number");
    } else if (member) {
        member->member = name;
        member->score = score;
    }
}

static bool is_of_valkey(const struct source *source)
{
    return source->builder->reader->version >= KV_RDB_VALKEY_9;
}

/* Both return the Unix time at which a field expires; 0: there is none in this place. */
static uint64_t expiry_before_field(const struct source *source)
{
    struct kv_rdb_reader *reader = source->builder->reader;
    uint64_t number;

    if (source->type == KV_RDB_HASH_EXPIRING) {
        number = kv_rdb_get_length(reader);
        return number > 0 ? (uint64_t)source->earliest_ms + number - 1 : 0;
    }
    return source->type == KV_RDB_HASH_EXPIRING_EARLY && !is_of_valkey(source)
               ? kv_rdb_get_length(reader)
               : 0;
}

static uint64_t expiry_after_field(const struct source *source)
{
    uint64_t number;

    if (source->type == KV_RDB_HASH_EXPIRING_EARLY && is_of_valkey(source)) {
        /* -1 is never, and 0 has passed. */
        number = kv_rdb_get_fixed(source->builder->reader, 8);
        return number == UINT64_MAX ? 0 : number + (number == 0);
    }
    return source->pack && source->type >= KV_RDB_HASH_LISTPACK_EXPIRING_EARLY
               ? (uint64_t)kv_rdb_pack_integer(source->pack)
               : 0;
}

static void get_field(const struct source *source, Kv__Content *piece)
{
    struct kv_rdb_builder *builder = source->builder;
    const uint64_t before = expiry_before_field(source);
    const ProtobufCBinaryData name = kv_rdb_keep(builder, next_string(source));
    const ProtobufCBinaryData value = kv_rdb_keep(builder, next_string(source));
    const uint64_t after = expiry_after_field(source);
    Kv__FieldContent *field =
        piece ? kv_rdb_append(
                    builder, &kv__field_content__descriptor, &piece->fields, &piece->n_fields)
              : NULL;

    if (field) {
        field->name = name;
        field->value = value;
        field->until_ms = before ? before : after;
    }
}

static void get_element(const struct source *source)
{
    struct kv_rdb_builder *builder = source->builder;
    Kv__Content *piece = kv_rdb_add_element(builder);
    ProtobufCBinaryData bytes;

    if (builder->type == KV__TYPE__TYPE_HASH) {
        get_field(source, piece);
        return;
    }
    if (builder->type == KV__TYPE__TYPE_ZSET) {
        get_member(source, piece);
        return;
    }
    bytes = kv_rdb_keep(builder, next_string(source));
    if (piece) {
        (void)push(builder, &piece->elements, &piece->n_elements, &bytes, sizeof bytes);
    }
}

static void get_single(struct kv_rdb_builder *builder)
{
    Kv__Content *piece = kv_rdb_add_element(builder);
    const bool may_be_long = piece && builder->sink->takes_long_strings;
    const struct kv_slice text =
        kv_rdb_get_string(builder->reader, may_be_long ? KV_STRING_BYTES_MAX : KV_VALUE_BYTES_MAX);

    if (piece && text.size > KV_VALUE_BYTES_MAX) {
        piece->value = kv_proto_of_slice(text);
        builder->reader->steps += text.size / KV_RDB_COPIED_PER_STEP; /* by the sink */
    } else if (piece) {
        piece->value = kv_rdb_keep(builder, text);
    }
}

/* ---------------------------------------------------------------- layouts */

enum layout { UNKNOWN, SINGLE, COUNTED, ZIPLIST, LISTPACK, INTSET, NODES, STREAM, SKIPPED };

static const struct {
    enum layout layout;
    Kv__Type type;
} types[] = {
    [KV_RDB_STRING] = {SINGLE, KV__TYPE__TYPE_STRING},
    [KV_RDB_LIST] = {COUNTED, KV__TYPE__TYPE_LIST},
    [KV_RDB_SET] = {COUNTED, KV__TYPE__TYPE_SET},
    [KV_RDB_ZSET_TEXT] = {COUNTED, KV__TYPE__TYPE_ZSET},
    [KV_RDB_HASH] = {COUNTED, KV__TYPE__TYPE_HASH},
    [KV_RDB_ZSET] = {COUNTED, KV__TYPE__TYPE_ZSET},
    [KV_RDB_MODULE] = {SKIPPED, KV__TYPE__TYPE_NONE},
    [KV_RDB_LIST_ZIPLIST] = {ZIPLIST, KV__TYPE__TYPE_LIST},
    [KV_RDB_SET_INTSET] = {INTSET, KV__TYPE__TYPE_SET},
    [KV_RDB_ZSET_ZIPLIST] = {ZIPLIST, KV__TYPE__TYPE_ZSET},
    [KV_RDB_HASH_ZIPLIST] = {ZIPLIST, KV__TYPE__TYPE_HASH},
    [KV_RDB_LIST_OF_ZIPLISTS] = {NODES, KV__TYPE__TYPE_LIST},
    [KV_RDB_STREAM_1] = {STREAM, KV__TYPE__TYPE_STREAM},
    [KV_RDB_HASH_LISTPACK] = {LISTPACK, KV__TYPE__TYPE_HASH},
    [KV_RDB_ZSET_LISTPACK] = {LISTPACK, KV__TYPE__TYPE_ZSET},
    [KV_RDB_LIST_OF_LISTPACKS] = {NODES, KV__TYPE__TYPE_LIST},
    [KV_RDB_STREAM_2] = {STREAM, KV__TYPE__TYPE_STREAM},
    [KV_RDB_SET_LISTPACK] = {LISTPACK, KV__TYPE__TYPE_SET},
    [KV_RDB_STREAM_3] = {STREAM, KV__TYPE__TYPE_STREAM},
    [KV_RDB_HASH_EXPIRING_EARLY] = {COUNTED, KV__TYPE__TYPE_HASH},
    [KV_RDB_HASH_LISTPACK_EXPIRING_EARLY] = {LISTPACK, KV__TYPE__TYPE_HASH},
    [KV_RDB_HASH_EXPIRING] = {COUNTED, KV__TYPE__TYPE_HASH},
    [KV_RDB_HASH_LISTPACK_EXPIRING] = {LISTPACK, KV__TYPE__TYPE_HASH},
    [KV_RDB_STREAM_4] = {STREAM, KV__TYPE__TYPE_STREAM},
    [KV_RDB_STREAM_5] = {STREAM, KV__TYPE__TYPE_STREAM},
    [KV_RDB_ARRAY] = {SKIPPED, KV__TYPE__TYPE_NONE},
};

bool kv_rdb_is_known_type(unsigned version, unsigned type)
{
    unsigned last = KV_RDB_HASH_LISTPACK_EXPIRING;

    if (version > KV_RDB_VALKEY_9) {
        last = KV_RDB_HASH_EXPIRING_EARLY; /* valkey gives the next numbers to types of its own */
    } else if (version >= KV_RDB_REDIS_8_6 && version < KV_RDB_VALKEY_9) {
        last = KV_RDB_ARRAY;
    }
    return type <= last && types[type].layout != UNKNOWN;
}

static void get_packed(const struct source *source, enum kv_rdb_pack_kind kind)
{
    struct kv_rdb_pack pack;
    struct source packed = *source;

    packed.pack = &pack;
    kv_rdb_pack_open(source->builder->reader, kind, &pack);
    while (kv_rdb_pack_has_more(&pack)) {
        get_element(&packed);
    }
}

static void get_node(const struct source *source)
{
    struct kv_rdb_reader *reader = source->builder->reader;
    uint64_t container;

    if (source->type == KV_RDB_LIST_OF_ZIPLISTS) {
        get_packed(source, KV_RDB_ZIPLIST);
        return;
    }
    container = kv_rdb_get_length(reader);
    if (container == NODE_PLAIN) {
        get_element(source);
    } else if (container == NODE_PACKED) {
        get_packed(source, KV_RDB_LISTPACK);
    } else {
        kv_rdb_fail(reader, KV_CORRUPT, "a node of a list has an unknown form");
    }
}

static void get_counted(const struct source *source, void (*get)(const struct source *))
{
    struct kv_rdb_reader *reader = source->builder->reader;

    for (uint64_t n = kv_rdb_get_length(reader); n > 0 && kv_rdb_is_ok(reader); n--) {
        get(source);
    }
}

static void get_known(struct kv_rdb_builder *builder, unsigned type)
{
    const enum layout layout = types[type].layout;
    struct source source = {.builder = builder, .type = type};

    builder->type = types[type].type;
    if (type == KV_RDB_HASH_EXPIRING || type == KV_RDB_HASH_LISTPACK_EXPIRING) {
        source.earliest_ms = (int64_t)kv_rdb_get_fixed(builder->reader, 8);
    }
    if (layout == SINGLE) {
        get_single(builder);
    } else if (layout == COUNTED || layout == NODES) {
        get_counted(&source, layout == NODES ? get_node : get_element);
    } else if (layout == STREAM) {
        kv_rdb_get_stream(builder, type);
    } else {
        get_packed(&source,
                   layout == ZIPLIST  ? KV_RDB_ZIPLIST
                   : layout == INTSET ? KV_RDB_INTSET
                                      : KV_RDB_LISTPACK);
    }
}

/* An array has a count and an optional cursor. Each element has its index and a tag. */
static void skip_array(struct kv_rdb_reader *reader)
{
    enum tag { STRING, INTEGER, DOUBLE, SHORT_STRING };
    uint64_t n = kv_rdb_get_length(reader);

    kv_rdb_skip_lengths(reader, kv_rdb_get_length(reader) != 0);
    for (; n > 0 && kv_rdb_is_ok(reader); n--) {
        uint64_t tag;

        kv_rdb_skip_lengths(reader, 1);
        tag = kv_rdb_get_length(reader);
        if (tag == STRING || tag == SHORT_STRING) {
            kv_rdb_skip_string(reader);
        } else if (tag == INTEGER || tag == DOUBLE) {
            kv_rdb_get_bytes(reader, NULL, 8);
        } else {
            kv_rdb_fail(reader, KV_CORRUPT, "an element of an array has an unknown form");
        }
    }
}

static void expect_tag(struct kv_rdb_reader *reader, enum kv_rdb_tag tag)
{
    if (kv_rdb_get_length(reader) != tag) {
        kv_rdb_fail(reader, KV_CORRUPT, "a JSON document is not one string");
    }
}

static void get_document(struct kv_rdb_builder *builder)
{
    struct kv_rdb_reader *reader = builder->reader;
    struct kv_slice text;
    Kv__Content *piece;

    builder->type = KV__TYPE__TYPE_STRING;
    expect_tag(reader, KV_RDB_TAG_STRING);
    text = kv_rdb_get_string(reader, KV_VALUE_BYTES_MAX);
    piece = kv_rdb_add_element(builder);
    reader->steps += text.size * KV_RDB_DOCUMENT_BYTE_STEPS;
    if (piece && kv_rdb_is_document(text)) {
        piece->value = kv_rdb_keep(builder, text);
        piece->is_json = true;
    } else if (piece) {
        kv_rdb_refuse(reader, KV_CORRUPT, KV_RDB_NO_DOCUMENT);
    }
    expect_tag(reader, KV_RDB_TAG_END);
}

static void get_module(struct kv_rdb_builder *builder)
{
    struct kv_rdb_reader *reader = builder->reader;
    const uint64_t id = kv_rdb_get_length(reader);
    const bool is_json = kv_rdb_is_json_id(id) && (reader->file || builder->sink->takes_documents);
    char name[KV_RDB_MODULE_NAME_BYTES];

    if (is_json && id == KV_RDB_JSON_TEXT_ID) {
        get_document(builder);
        return;
    }
    (void)kv_rdb_skip_module(reader, id, name);
    if (is_json) {
        kv_rdb_refuse(reader,
                      KV_UNSUPPORTED,
                      "it is a JSON document in encoding %u, and kvd reads only 3: copy it from a "
                      "running server with kvctl import --from-redis",
                      (unsigned)(id % KV_RDB_ENCODINGS));
    } else {
        kv_rdb_refuse(
            reader, KV_UNSUPPORTED, "it has the type %s of a module; kvd has no modules", name);
    }
}

void kv_rdb_get_value(struct kv_rdb_reader *reader, unsigned type, const struct kv_rdb_sink *sink)
{
    struct kv_rdb_builder builder = {.reader = reader, .sink = sink};

    if (type == KV_RDB_MODULE) {
        get_module(&builder);
    } else if (!kv_rdb_is_known_type(reader->version, type)) {
        kv_rdb_fail(reader, KV_UNSUPPORTED, "the type %u of a value is unknown", type);
    } else if (type == KV_RDB_ARRAY) {
        kv_rdb_refuse(reader, KV_UNSUPPORTED, "it is an array; kvd has no arrays");
        skip_array(reader);
    } else {
        get_known(&builder, type);
    }
    if (!reader->file && reader->at < reader->block.size) {
        kv_rdb_fail(reader, KV_CORRUPT, "bytes follow the value");
    }
    if (builder.n_elements == 0) {
        kv_rdb_refuse(reader, KV_CORRUPT, "it is a collection without elements");
    }
    if (is_building(&builder)) {
        give_piece(&builder, true);
    }
}
