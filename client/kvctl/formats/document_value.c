/* Typed values out of a file: {"$counter": 5} and the like, and plain lists. */
#include "client/kvctl/formats/document_stream.h"
#include "common/limits.h"

#include <ctype.h>
#include <errno.h>
#include <kv/keys.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#define BASE64_MARK "$base64:"
enum { NUMBER_BYTES = 64 }; /* of a number's text */

struct reader {
    struct kvctl_document *document;
    const struct kvctl_reading *reading;
};

/* ---------------------------------------------------------------- names and values */

int kvctl_decode_text(struct kvctl_document *document,
                      size_t line,
                      struct kv_bytes text,
                      struct kv_bytes *ret_bytes)
{
    const char *from = text.data;
    uint8_t *bytes = kv_arena_alloc(document->arena, text.size / 4 * 3 + 3);
    char *packed = kv_arena_alloc(document->arena, text.size + 1);
    size_t n = 0;
    size_t size;

    if (!bytes || !packed) {
        return KV_NO_MEMORY;
    }
    for (size_t i = 0; i < text.size; i++) {
        if (!from[i] || !strchr(" \t\r\n", from[i])) {
            packed[n++] = from[i];
        }
    }
    if (!kv_base64_decode(kv_slice_of(packed, n), KV_BASE64_STANDARD, bytes, &size)) {
        return kvctl_wrong(document, line, "this is not base64");
    }
    *ret_bytes = kv_bytes_of(bytes, size);
    return 0;
}

static const char *const marks[] = {"$string",
                                    "$base64",
                                    "$counter",
                                    "$hash",
                                    "$list",
                                    "$set",
                                    "$zset",
                                    "$stream",
                                    "$limiter",
                                    "$ttl_ms",
                                    "$lease",
                                    "$flags"};

static const char *mark_at(size_t i)
{
    return marks[i];
}

/* Tells whether the name is a member of typed values, or a misspelling of one. Other names that
 * begin with $ are those of other programs, such as $ref and $id. */
static bool is_mark(struct kv_bytes name)
{
    char text[16];
    const char *nearest;

    /* Only exports have it, so a similar name is no misspelling. */
    if (kvctl_bytes_equal(name, kv_bytes_str("$pieces"))) {
        return true;
    }
    if (name.size < 2 || name.size >= sizeof text || *(const char *)name.data != '$') {
        return false;
    }
    snprintf(text, sizeof text, "%.*s", (int)name.size, (const char *)name.data);
    nearest = kvctl_nearest(text, mark_at, sizeof marks / sizeof marks[0]);
    return nearest && nearest[1] == tolower((unsigned char)text[1]);
}

static int unknown_type(struct kvctl_document *document, const struct kvctl_node *node)
{
    struct kv_bytes name =
        kv_bytes_of(node->name.data, node->name.size > 40 ? 40 : node->name.size);
    char text[64];

    text[kv_base64_encode(kv_slice_of(name.data, name.size), KV_BASE64_STANDARD, text)] = '\0';
    return kvctl_wrong(document,
                       node->line,
                       "\"%.*s\" is not a type (types: $string $counter $hash $list $set $zset "
                       "$stream $base64 $ttl_ms); write a key of this name as %s%s%s",
                       (int)name.size,
                       (const char *)name.data,
                       BASE64_MARK,
                       text,
                       name.size < node->name.size ? "..." : "");
}

int kvctl_read_name(struct kvctl_document *document,
                    const struct kvctl_node *node,
                    struct kv_bytes *ret_name)
{
    struct kv_bytes mark = kv_bytes_of(BASE64_MARK, strlen(BASE64_MARK));

    if (kvctl_has_prefix(node->name, mark)) {
        const char *text = node->name.data;

        return kvctl_decode_text(document,
                                 node->line,
                                 kv_bytes_of(text + mark.size, node->name.size - mark.size),
                                 ret_name);
    }
    if (is_mark(node->name)) {
        return unknown_type(document, node);
    }
    *ret_name = node->name;
    return 0;
}

bool kvctl_is_schema(const struct kvctl_node *node)
{
    return node->kind == KVCTL_SCALAR && kvctl_bytes_equal(node->name, kv_bytes_str("$schema"));
}

bool kvctl_is_typed(const struct kvctl_reading *reading, const struct kvctl_node *node)
{
    const struct kvctl_node *first = node->kind == KVCTL_MAPPING ? node->first : NULL;

    first = first && kvctl_is_schema(first) ? first->next : first;
    if (!first || kvctl_has_prefix(first->name, kv_bytes_str(BASE64_MARK))) {
        return false;
    }
    /* An export encodes every other name with a $, so there it is a type of a later release. */
    return reading->exported ? kvctl_has_prefix(first->name, kv_bytes_str("$"))
                             : is_mark(first->name);
}

static bool is_scalar(const struct kvctl_node *node)
{
    return node->kind == KVCTL_SCALAR || node->kind == KVCTL_BARE_SCALAR;
}

static bool is_named(const struct kvctl_node *node, const char *name)
{
    return kvctl_bytes_equal(node->name, kv_bytes_str(name));
}

/* A text, or {"$base64": text}. */
static int
read_bytes(struct reader *reader, const struct kvctl_node *node, struct kv_bytes *ret_bytes)
{
    if (is_scalar(node)) {
        *ret_bytes = node->text;
        return 0;
    }
    if (node->kind == KVCTL_MAPPING && node->n_children == 1 && is_named(node->first, "$base64") &&
        is_scalar(node->first)) {
        return kvctl_decode_text(reader->document, node->line, node->first->text, ret_bytes);
    }
    if (node->kind == KVCTL_NULL && node->text.size > 0 &&
        reader->reading->nulls == KVCTL_NULLS_REFUSED) {
        return kvctl_wrong(
            reader->document,
            node->line,
            "null is not a value: write \"\" for an empty one, or import with --null "
            "empty or --null skip");
    }
    if (node->kind == KVCTL_NULL) {
        *ret_bytes = kv_bytes_of("", 0);
        return 0;
    }
    return kvctl_wrong(reader->document, node->line, "expected a text or {$base64: ...}");
}

/* 5.0 and 5e3 are whole, too: some programs write all numbers so. */
static bool parse_whole(const char *text, int64_t min, int64_t *ret)
{
    double number;

    if (kvctl_parse_number(text, min, INT64_MAX, ret)) {
        return true;
    }
    if (!kvctl_is_json_number(kv_bytes_str(text)) || !strpbrk(text, ".eE")) {
        return false;
    }
    number = strtod(text, NULL);
    /* Up to here each whole number has a double of its own. */
    if (fabs(number) > 9007199254740992.0 || number != floor(number) || number < (double)min) {
        return false;
    }
    *ret = (int64_t)number;
    return true;
}

/* A scalar's text with a zero; "": it is longer than a number, or no scalar. */
static void number_text(const struct kvctl_node *node, char text[NUMBER_BYTES])
{
    size_t size = is_scalar(node) && node->text.size < NUMBER_BYTES ? node->text.size : 0;

    snprintf(text, NUMBER_BYTES, "%.*s", (int)size, size ? (const char *)node->text.data : "");
}

static int read_integer(struct reader *reader,
                        const struct kvctl_node *node,
                        int64_t min,
                        const char *what,
                        int64_t *ret)
{
    char text[NUMBER_BYTES];

    number_text(node, text);
    if (!parse_whole(text, min, ret)) {
        return kvctl_wrong(reader->document,
                           node->line,
                           "%s must be a whole number%s, not \"%.*s\"",
                           what,
                           min > 0 ? " above zero" : "",
                           node->text.size > 60 ? 60 : (int)node->text.size,
                           node->text.size ? (const char *)node->text.data : "");
    }
    return 0;
}

static int read_score(struct reader *reader, const struct kvctl_node *node, double *ret_score)
{
    char text[NUMBER_BYTES];

    number_text(node, text);
    if (!kvctl_parse_score(text, ret_score)) {
        return kvctl_wrong(reader->document,
                           node->line,
                           "a score must be a number, inf or -inf, not \"%.*s\"",
                           node->text.size > 60 ? 60 : (int)node->text.size,
                           node->text.size ? (const char *)node->text.data : "");
    }
    return 0;
}

/* ---------------------------------------------------------------- streams */

static const struct kvctl_node *find_member(const struct kvctl_node *node, const char *name)
{
    const struct kvctl_node *child = node->kind == KVCTL_MAPPING ? node->first : NULL;

    while (child && !is_named(child, name)) {
        child = child->next;
    }
    return child;
}

static int read_id(struct reader *reader, const struct kvctl_node *node, struct kv_xid *ret_id)
{
    char text[NUMBER_BYTES];

    number_text(node, text);
    if (!kv_xid_parse(text, ret_id)) {
        return kvctl_wrong(reader->document,
                           node->line,
                           "expected an id such as \"1700000000000-0\", not \"%.60s\"",
                           text);
    }
    return 0;
}

static int read_pairs(struct reader *reader, const struct kvctl_node *node, struct kv_bytes *ret)
{
    ProtobufCBinaryData *pairs;
    size_t n = 0;
    int status = 0;

    if (node->kind != KVCTL_SEQUENCE || node->n_children == 0 || node->n_children % 2 != 0) {
        return kvctl_wrong(reader->document, node->line, "pairs must be [NAME, VALUE, ...]");
    }
    pairs = calloc(node->n_children, sizeof *pairs);
    if (!pairs) {
        return KV_NO_MEMORY;
    }
    for (const struct kvctl_node *child = node->first; child && status == 0; child = child->next) {
        struct kv_bytes bytes = {0};

        status = read_bytes(reader, child, &bytes);
        pairs[n++] = (ProtobufCBinaryData){bytes.size, (uint8_t *)bytes.data};
    }
    status = status ? status : kvctl_record_pack_pairs(reader->document->arena, pairs, n, ret);
    free(pairs);
    return status;
}

static int read_member(struct reader *reader,
                       const struct kvctl_node *node,
                       const struct kvctl_record_member *member,
                       struct kvctl_record *record)
{
    void *field = (char *)record + member->offset;

    switch (member->type) {
    case KVCTL_MEMBER_ID:
        return read_id(reader, node, field);
    case KVCTL_MEMBER_NUMBER:
        return read_integer(reader, node, member->min, member->name, field);
    case KVCTL_MEMBER_BYTES:
        return read_bytes(reader, node, field);
    case KVCTL_MEMBER_PAIRS:
        break;
    }
    return read_pairs(reader, node, field);
}

static enum kvctl_record_kind kind_of_record(const struct kvctl_node *node)
{
    if (!find_member(node, "group")) {
        return find_member(node, "id") || find_member(node, "pairs") ? KVCTL_RECORD_ENTRY
                                                                     : KVCTL_RECORD_COUNTERS;
    }
    return find_member(node, "id")         ? KVCTL_RECORD_PENDING
           : find_member(node, "consumer") ? KVCTL_RECORD_CONSUMER
                                           : KVCTL_RECORD_GROUP;
}

static int
read_record(struct reader *reader, const struct kvctl_node *node, struct kvctl_entry *entry)
{
    struct kvctl_record record = {.kind = kind_of_record(node)};
    const struct kvctl_record_member *member = kvctl_record_members(record.kind);
    size_t n = 0;
    int status = 0;

    for (; member->name && status == 0; member++, n++) {
        const struct kvctl_node *child = find_member(node, member->name);

        status = child ? read_member(reader, child, member, &record)
                       : kvctl_wrong(reader->document,
                                     node->line,
                                     "this record of a stream lacks \"%s\"",
                                     member->name);
    }
    if (status == 0 && n != node->n_children) {
        return kvctl_wrong(reader->document,
                           node->line,
                           "this record of a stream has a member too many: an entry is {id: ID, "
                           "pairs: [NAME, VALUE, ...]}");
    }
    return status ? status : kvctl_stream_add(reader->document, entry, &record);
}

static int
read_stream(struct reader *reader, const struct kvctl_node *node, struct kvctl_entry *entry)
{
    int status = 0;

    for (const struct kvctl_node *child = node->first; child && status == 0; child = child->next) {
        status = read_record(reader, child, entry);
    }
    return status ? status : kvctl_stream_finish(reader->document, entry);
}

/* ---------------------------------------------------------------- typed values */

static const struct {
    const char *name;
    enum kv_type type;
    enum kvctl_node_kind kind;
} types[] = {
    {"$string", KV_TYPE_STRING, KVCTL_SCALAR},
    {"$base64", KV_TYPE_STRING, KVCTL_SCALAR},
    {"$pieces", KV_TYPE_STRING, KVCTL_MAPPING},
    {"$counter", KV_TYPE_COUNTER, KVCTL_SCALAR},
    {"$hash", KV_TYPE_HASH, KVCTL_MAPPING},
    {"$list", KV_TYPE_LIST, KVCTL_SEQUENCE},
    {"$set", KV_TYPE_SET, KVCTL_SEQUENCE},
    {"$zset", KV_TYPE_ZSET, KVCTL_MAPPING},
    {"$stream", KV_TYPE_STREAM, KVCTL_SEQUENCE},
};

/* A value, or {$string or $base64: value, $ttl_ms: N}. */
static int
read_field(struct reader *reader, const struct kvctl_node *node, struct kvctl_element *element)
{
    const struct kvctl_node *value = NULL;
    const struct kvctl_node *ttl = NULL;
    int status = 0;

    for (const struct kvctl_node *child = node->first; child; child = child->next) {
        if (is_named(child, "$ttl_ms") && !ttl) {
            ttl = child;
        } else if ((is_named(child, "$string") || is_named(child, "$base64")) && !value) {
            value = child;
        } else {
            value = NULL;
            break;
        }
    }
    if (node->kind != KVCTL_MAPPING || (!ttl && value && is_named(value, "$base64"))) {
        return read_bytes(reader, node, &element->value);
    }
    if (!value) {
        return kvctl_wrong(reader->document,
                           node->line,
                           "a field is a text, {$string: ...} or {$base64: ...}, the last two also "
                           "with $ttl_ms");
    }
    if (ttl) {
        status = read_integer(reader, ttl, 1, "$ttl_ms", &element->ttl_ms);
    }
    if (status == 0 && is_named(value, "$base64") && is_scalar(value)) {
        return kvctl_decode_text(reader->document, value->line, value->text, &element->value);
    }
    return status < 0 ? status : read_bytes(reader, value, &element->value);
}

static int
read_element(struct reader *reader, const struct kvctl_node *node, struct kvctl_entry *entry)
{
    struct kvctl_element *element = kvctl_entry_add(reader->document, entry);
    bool member = entry->type == KV_TYPE_LIST || entry->type == KV_TYPE_SET;
    int status;

    if (!element) {
        return KV_NO_MEMORY;
    }
    status = member ? read_bytes(reader, node, &element->name)
                    : kvctl_read_name(reader->document, node, &element->name);
    if (status == 0 && entry->type == KV_TYPE_HASH) {
        status = read_field(reader, node, element);
    } else if (status == 0 && entry->type == KV_TYPE_ZSET) {
        status = read_score(reader, node, &element->score);
    }
    if (status == 0 && entry->type != KV_TYPE_LIST &&
        element->name.size > (unsigned)KV_VALUE_BYTES_MAX) {
        return kvctl_wrong(reader->document,
                           node->line,
                           "a field name or member has at most %u bytes",
                           (unsigned)KV_VALUE_BYTES_MAX);
    }
    return status;
}

static int
read_piece(struct reader *reader, const struct kvctl_node *node, struct kvctl_entry *entry)
{
    const struct kvctl_node name = {.kind = KVCTL_SCALAR, .text = node->name, .line = node->line};
    struct kv_bytes bytes = {0};
    int64_t offset = 0;
    int status = read_integer(reader, &name, 0, "the offset of a piece", &offset);

    status = status ? status : read_bytes(reader, node, &bytes);
    if (status != 0) {
        return status;
    }
    if (bytes.size == 0 || (uint64_t)offset < kvctl_pieces_end(entry) ||
        (uint64_t)offset + bytes.size > KV_STRING_BYTES_MAX) {
        return kvctl_wrong(
            reader->document,
            node->line,
            "the piece at %lld must have bytes, follow the piece before it, and end within 512 MiB",
            (long long)offset);
    }
    return kvctl_entry_add_piece(reader->document, entry, (uint64_t)offset, bytes);
}

static int
read_pieces(struct reader *reader, const struct kvctl_node *node, struct kvctl_entry *entry)
{
    int status = 0;

    for (const struct kvctl_node *child = node->first; child && status == 0; child = child->next) {
        status = read_piece(reader, child, entry);
    }
    return status;
}

static int
read_elements(struct reader *reader, const struct kvctl_node *node, struct kvctl_entry *entry)
{
    if (node->n_children == 0) {
        return kvctl_wrong(reader->document,
                           node->line,
                           "a %s cannot be empty: remove the key",
                           kv_type_name(entry->type));
    }
    for (const struct kvctl_node *child = node->first; child; child = child->next) {
        int status = read_element(reader, child, entry);

        if (status < 0) {
            return status;
        }
    }
    return 0;
}

/* A limiter is the time until its bucket is full. */
static int
read_limiter(struct reader *reader, const struct kvctl_node *node, struct kvctl_entry *entry)
{
    const int status = read_integer(reader, node, 1, "$limiter", &entry->ttl_ms);

    entry->type = KV_TYPE_LIMITER;
    if (status == 0 && (uint64_t)entry->ttl_ms > KV_LIMITER_FULL_MS_MAX) {
        return kvctl_wrong(reader->document,
                           node->line,
                           "$limiter is at most %llu ms",
                           (unsigned long long)KV_LIMITER_FULL_MS_MAX);
    }
    return status;
}

/* The member of a typed value that says which type it has. */
static int
read_content(struct reader *reader, const struct kvctl_node *node, struct kvctl_entry *entry)
{
    size_t i = 0;

    if (reader->document->has_limiters && entry->type == KV_TYPE_NONE &&
        is_named(node, "$limiter")) {
        return read_limiter(reader, node, entry);
    }
    while (i < sizeof types / sizeof types[0] && !is_named(node, types[i].name)) {
        i++;
    }
    if (i == sizeof types / sizeof types[0] && node->name.size > 0 &&
        ((const char *)node->name.data)[0] == '$') {
        return unknown_type(reader->document, node);
    }
    if (i == sizeof types / sizeof types[0] || entry->type != KV_TYPE_NONE) {
        return kvctl_wrong(
            reader->document,
            node->line,
            "expected one of $string, $counter, $hash, $list, $set, $zset, $stream and "
            "$base64, and perhaps $ttl_ms, found \"%.*s\"",
            node->name.size > 40 ? 40 : (int)node->name.size,
            (const char *)node->name.data);
    }
    if (node->kind != types[i].kind &&
        (types[i].kind != KVCTL_SCALAR || !(is_scalar(node) || i == 0))) {
        return kvctl_wrong(reader->document,
                           node->line,
                           "%s must be %s",
                           types[i].name,
                           types[i].kind == KVCTL_MAPPING    ? "a mapping"
                           : types[i].kind == KVCTL_SEQUENCE ? "a sequence"
                                                             : "one value");
    }
    entry->type = types[i].type;
    switch (entry->type) {
    case KV_TYPE_STRING:
        if (types[i].kind == KVCTL_MAPPING) {
            return read_pieces(reader, node, entry);
        }
        return i == 0 ? read_bytes(reader, node, &entry->value)
                      : kvctl_decode_text(reader->document, node->line, node->text, &entry->value);
    case KV_TYPE_COUNTER:
        return read_integer(reader, node, INT64_MIN, "$counter", &entry->counter);
    case KV_TYPE_STREAM:
        return read_stream(reader, node, entry);
    default:
        return read_elements(reader, node, entry);
    }
}

static int read_flags(struct reader *reader, const struct kvctl_node *node, uint64_t *ret_flags)
{
    char text[NUMBER_BYTES];

    number_text(node, text);
    errno = 0;
    *ret_flags = strtoull(text, NULL, 10);
    if (text[0] == '\0' || text[strspn(text, "0123456789")] != '\0' || errno != 0) {
        return kvctl_wrong(reader->document,
                           node->line,
                           "$flags must be a whole number of 64 bits, 0 or more, not \"%.60s\"",
                           text);
    }
    return 0;
}

static int
read_typed(struct reader *reader, const struct kvctl_node *node, struct kvctl_entry *entry)
{
    int status = 0;

    for (const struct kvctl_node *child = node->first; child && status == 0; child = child->next) {
        if (is_named(child, "$ttl_ms")) {
            status = read_integer(reader, child, 1, "$ttl_ms", &entry->ttl_ms);
        } else if (is_named(child, "$lease")) {
            status = read_integer(reader, child, INT64_MIN, "$lease", &entry->lease_id);
        } else if (is_named(child, "$flags")) {
            status = read_flags(reader, child, &entry->flags);
        } else {
            status = read_content(reader, child, entry);
        }
    }
    if (status == 0 && entry->type == KV_TYPE_NONE) {
        return kvctl_wrong(reader->document, node->line, "this key has no value");
    }
    if (status == 0 && entry->flags != 0 && entry->type != KV_TYPE_STRING) {
        return kvctl_wrong(reader->document, node->line, "only a string has $flags");
    }
    return status;
}

/* ---------------------------------------------------------------- plain lists */

static int write_json(struct reader *reader, const struct kvctl_node *node, struct kv_bytes *ret)
{
    struct kv_buf text;
    struct kv_json_writer writer = {.to = &text, .escapes = KV_JSON_MINIMAL, .is_spaced = true};
    void *memory = NULL;

    kv_buf_init(&text, KVCTL_DOCUMENT_BYTES_MAX);
    kvctl_node_put_json(&writer, node);
    if (writer.status == 0) {
        memory = kv_arena_copy(reader->document->arena, text.data, text.size);
    }
    *ret = kv_bytes_of(memory, text.size);
    kv_buf_deinit(&text);
    return memory ? 0 : KV_NO_MEMORY;
}

/* A mapping or list within a list is an element as well: its JSON. */
static int
read_list(struct reader *reader, const struct kvctl_node *node, struct kvctl_entry *entry)
{
    int status = 0;

    for (const struct kvctl_node *child = node->first; child && status == 0; child = child->next) {
        bool nested = (child->kind == KVCTL_MAPPING || child->kind == KVCTL_SEQUENCE) &&
                      !kvctl_is_typed(reader->reading, child);

        if (child->kind == KVCTL_NULL && child->text.size > 0 &&
            reader->reading->nulls == KVCTL_NULLS_SKIPPED) {
            continue;
        }
        if (!nested) {
            status = read_element(reader, child, entry);
            continue;
        }
        if (!kvctl_entry_add(reader->document, entry)) {
            return KV_NO_MEMORY;
        }
        status = write_json(reader, child, &entry->elements[entry->n_elements - 1].name);
    }
    return status;
}

static int
read_commas(struct reader *reader, const struct kvctl_node *node, struct kv_bytes *ret_value)
{
    size_t size = 0;
    char *out;

    for (const struct kvctl_node *child = node->first; child; child = child->next) {
        if (!is_scalar(child) ||
            (child->text.size > 0 && memchr(child->text.data, ',', child->text.size))) {
            return kvctl_wrong(reader->document,
                               child->line,
                               "an element has a comma: use --lists json instead of comma");
        }
        size += child->text.size + 1;
    }
    out = kv_arena_alloc(reader->document->arena, size + 1);
    if (!out) {
        return KV_NO_MEMORY;
    }
    *ret_value = kv_bytes_of(out, size ? size - 1 : 0);
    for (const struct kvctl_node *child = node->first; child; child = child->next) {
        if (child->text.size > 0) {
            memcpy(out, child->text.data, child->text.size);
        }
        out += child->text.size;
        *out++ = ',';
    }
    return 0;
}

static int
read_plain_list(struct reader *reader, const struct kvctl_node *node, struct kvctl_entry *entry)
{
    switch (reader->reading->lists) {
    case KVCTL_LISTS_JSON:
        entry->type = KV_TYPE_STRING;
        return write_json(reader, node, &entry->value);
    case KVCTL_LISTS_COMMA:
        entry->type = KV_TYPE_STRING;
        return read_commas(reader, node, &entry->value);
    case KVCTL_LISTS_SET:
        entry->type = KV_TYPE_SET;
        return read_list(reader, node, entry);
    default:
        entry->type = KV_TYPE_LIST;
        return read_list(reader, node, entry);
    }
}

int kvctl_read_entry(struct kvctl_document *document,
                     const struct kvctl_reading *reading,
                     const struct kvctl_node *node,
                     struct kvctl_entry *entry)
{
    struct reader reader = {document, reading};

    if (node->kind == KVCTL_MAPPING) {
        return read_typed(&reader, node, entry);
    }
    if (node->kind == KVCTL_SEQUENCE) {
        return read_plain_list(&reader, node, entry);
    }
    entry->type = KV_TYPE_STRING;
    return read_bytes(&reader, node, &entry->value);
}
