/* Reads typed JSON into trees of values, in one pass. */
#include "server/api/dynamodb/documents/item.h"

#include "server/api/dynamodb/documents/number.h"
#include "server/api/dynamodb/documents/value.h"

const char *const kv_dynamo_type_names[] = {
    "S", "N", "B", "SS", "NS", "BS", "BOOL", "NULL", "L", "M", NULL};

/* A container is a set, list or map. */
struct reader {
    struct kv_dynamo_work *work;
    struct kv_json_reader json;
    /* Each open container, followed by the elements that it has so far. */
    struct kv_dynamo_value *stack;
    size_t count, capacity;
    /* The position of the open container of each level. An item is level 0. */
    uint32_t open[KV_DYNAMO_DEPTH_MAX + 1];
    size_t level; /* of the next value */
    size_t n_values;
    struct kv_slice attribute; /* of level 1, for messages */
};

bool kv_dynamo_type_named(struct kv_slice name, enum kv_dynamo_type *ret_type)
{
    for (enum kv_dynamo_type type = 0; name.size > 0 && kv_dynamo_type_names[type]; type++) {
        const char *known = kv_dynamo_type_names[type];

        if (name.data[0] == (uint8_t)known[0] && kv_slice_equal(name, kv_slice_str(known))) {
            *ret_type = type;
            return true;
        }
    }
    return false;
}

static void refuse(struct reader *reader, const char *problem)
{
    kv_dynamo_refuse(reader->work,
                     KV_DYNAMO_INVALID "%s; attribute: %.*s",
                     problem,
                     KV_DYNAMO_SHOW(reader->attribute));
}

static struct kv_json_token next(struct reader *reader)
{
    return kv_dynamo_json_next(reader->work, &reader->json);
}

static enum kv_json_kind kind_of(enum kv_dynamo_type type)
{
    if (kv_dynamo_has_elements(type)) {
        return type == KV_DYNAMO_M ? KV_JSON_OBJECT : KV_JSON_ARRAY;
    }
    return kv_dynamo_is_ordered(type) ? KV_JSON_STRING : KV_JSON_TRUE;
}

static struct kv_slice
read_bytes(struct reader *reader, enum kv_dynamo_type type, const struct kv_json_token *token)
{
    const struct kv_slice text = kv_dynamo_json_content(reader->work, token);
    uint8_t *bytes;
    size_t size = 0;

    if (type == KV_DYNAMO_N) {
        return kv_dynamo_number_read(reader->work, text);
    }
    if (type == KV_DYNAMO_S || text.size == 0) {
        return text;
    }
    bytes = kv_dynamo_alloc(reader->work, text.size / 4 + 1, 3);
    if (bytes && !kv_base64_decode(text, KV_BASE64_STANDARD, bytes, &size)) {
        kv_dynamo_fail(reader->work,
                       KV_DYNAMO_SERIALIZATION,
                       "Expected Base64 at '%.*s'",
                       KV_DYNAMO_SHOW(reader->attribute));
    }
    return kv_slice_of(bytes, size);
}

/* Pushes the scalar, or opens the container, that begins with the token. */
static void push(struct reader *reader,
                 enum kv_dynamo_type type,
                 struct kv_slice name,
                 const struct kv_json_token *token)
{
    struct kv_dynamo_value value = {.type = type, .name = name};

    if (!kv_dynamo_json_expect(reader->work, reader->attribute, token->kind, kind_of(type))) {
        return;
    }
    if (kv_dynamo_has_elements(type)) {
        reader->open[reader->level++] = (uint32_t)reader->count;
    } else if (kv_dynamo_is_ordered(type)) {
        value.bytes = read_bytes(reader, type, token);
    } else if (token->kind == KV_JSON_TRUE) {
        value.is_true = true;
    } else if (type == KV_DYNAMO_NULL) {
        refuse(reader, "Null attribute value types must have the value of true");
    }
    /* No item has more values than bytes, so a larger tree is not worth its memory. */
    if (++reader->n_values > KV_DYNAMO_ITEM_BYTES_MAX) {
        kv_dynamo_refuse_exactly(reader->work, KV_DYNAMO_TOO_LARGE);
    }
    reader->stack =
        kv_dynamo_grow(reader->work, reader->stack, reader->count, sizeof value, &reader->capacity);
    if (reader->stack) {
        reader->stack[reader->count++] = value;
    }
}

/* Reads to the next member of a typed value that names a type and is not null. False: none is left.
 */
static bool
find_type(struct reader *reader, enum kv_dynamo_type *ret_type, struct kv_json_token *ret_token)
{
    for (struct kv_json_token name; (name = next(reader)).kind == KV_JSON_NAME;) {
        const struct kv_json_token token = next(reader);

        if (token.kind != KV_JSON_NULL &&
            kv_dynamo_type_named(kv_dynamo_json_content(reader->work, &name), ret_type)) {
            *ret_token = token;
            return true;
        }
        kv_dynamo_json_skip(reader->work, &reader->json, token.kind);
    }
    return false;
}

static void end_typed(struct reader *reader)
{
    enum kv_dynamo_type type;
    struct kv_json_token token;

    if (find_type(reader, &type, &token)) {
        refuse(reader, "Supplied AttributeValue has more than one datatypes set");
    }
}

static void begin_typed(struct reader *reader, struct kv_slice name, struct kv_json_token token)
{
    enum kv_dynamo_type type;

    if (!kv_dynamo_json_expect(reader->work, reader->attribute, token.kind, KV_JSON_OBJECT)) {
        return;
    }
    if (reader->level > KV_DYNAMO_DEPTH_MAX) {
        kv_dynamo_refuse_exactly(reader->work, KV_DYNAMO_TOO_DEEP);
    } else if (!find_type(reader, &type, &token)) {
        refuse(reader, "Supplied AttributeValue is empty");
    } else {
        push(reader, type, name, &token);
        if (!kv_dynamo_has_elements(type)) {
            end_typed(reader);
        }
    }
}

static void begin_member(struct reader *reader, struct kv_slice name)
{
    if (reader->level == 1) {
        reader->attribute = name;
    }
    if (name.size == 0) {
        refuse(reader, "Empty attribute name");
    } else if (name.size > KV_DYNAMO_ATTRIBUTE_NAME_BYTES_MAX) {
        refuse(reader, "Attribute name is too large, must be less than 65536 bytes");
    }
    begin_typed(reader, name, next(reader));
}

static void sort_elements(struct reader *reader,
                          enum kv_dynamo_type type,
                          struct kv_dynamo_value *elements,
                          size_t count)
{
    if (type == KV_DYNAMO_M) {
        const struct kv_dynamo_value *twice =
            kv_dynamo_sort(elements, count, sizeof *elements, kv_dynamo_compare_names);

        if (twice) {
            reader->attribute = twice->name;
            refuse(reader, "Duplicate attribute name");
        }
    } else if (count == 0) {
        kv_dynamo_refuse_exactly(reader->work,
                                 KV_DYNAMO_INVALID "%s",
                                 type == KV_DYNAMO_SS   ? "An string set  may not be empty"
                                 : type == KV_DYNAMO_NS ? "An number set  may not be empty"
                                                        : "Binary sets should not be empty");
    } else if (kv_dynamo_sort(elements, count, sizeof *elements, kv_dynamo_compare_values)) {
        refuse(reader, "Input collection contains duplicates");
    }
}

static void close_container(struct reader *reader)
{
    const size_t position = reader->open[--reader->level];
    struct kv_dynamo_value *container = &reader->stack[position];

    container->elements = container + 1;
    container->count = reader->count - position - 1;
    reader->count = position + 1;
    if (container->type != KV_DYNAMO_L) {
        sort_elements(reader, container->type, container + 1, container->count);
    }
    /* Nothing overwrites the elements of the outermost container, so these stay on the stack. */
    if (position > 0) {
        struct kv_dynamo_value *moved =
            kv_dynamo_alloc(reader->work, container->count, sizeof *moved);

        for (size_t i = 0; moved && i < container->count; i++) {
            moved[i] = container->elements[i];
            kv_fiber_step();
        }
        container->elements = moved;
    }
    if (reader->level > 0) {
        end_typed(reader);
    }
}

/* Reads until all containers are closed, and returns the outermost value. */
static const struct kv_dynamo_value *finish(struct reader *reader)
{
    while (kv_dynamo_ok(reader->work) && reader->stack && reader->json.depth > 0) {
        const enum kv_dynamo_type type = reader->stack[reader->open[reader->level - 1]].type;
        const struct kv_json_token token = next(reader);

        if (token.kind == KV_JSON_END) {
            close_container(reader);
        } else if (type == KV_DYNAMO_M) {
            begin_member(reader, kv_dynamo_json_content(reader->work, &token));
        } else if (type == KV_DYNAMO_L) {
            begin_typed(reader, (struct kv_slice){0}, token);
        } else {
            push(reader, kv_dynamo_element_type(type), (struct kv_slice){0}, &token);
        }
    }
    return kv_dynamo_json_end(reader->work, &reader->json) ? reader->stack : NULL;
}

/* Reads a map or list that has no type around it. */
static const struct kv_dynamo_value *read_bare(struct kv_dynamo_work *work,
                                               enum kv_dynamo_type type,
                                               struct kv_slice name,
                                               struct kv_slice text)
{
    struct reader reader = {.work = work, .json = kv_dynamo_json_reader(text), .attribute = name};
    const struct kv_json_token token = next(&reader);

    push(&reader, type, (struct kv_slice){0}, &token);
    return finish(&reader);
}

const struct kv_dynamo_value *kv_dynamo_item_read(struct kv_dynamo_work *work, struct kv_slice text)
{
    return read_bare(work, KV_DYNAMO_M, kv_slice_str("Item"), text);
}

const struct kv_dynamo_value *kv_dynamo_item(struct kv_dynamo_work *work,
                                             const struct kv_dynamo_json *json)
{
    if (!json || !kv_dynamo_json_expect(work, json->name, json->kind, KV_JSON_OBJECT)) {
        return NULL;
    }
    return kv_dynamo_item_read(work, json->text);
}

const struct kv_dynamo_value *kv_dynamo_value_read(struct kv_dynamo_work *work,
                                                   const struct kv_dynamo_json *json,
                                                   struct kv_slice name)
{
    struct reader reader = {.work = work, .level = 1, .attribute = name};

    if (!json || !kv_dynamo_json_expect(work, name, json->kind, KV_JSON_OBJECT)) {
        return NULL;
    }
    reader.json = kv_dynamo_json_reader(json->text);
    begin_typed(&reader, name, next(&reader));
    return finish(&reader);
}

const struct kv_dynamo_value *kv_dynamo_values_read(struct kv_dynamo_work *work,
                                                    const struct kv_dynamo_json *json)
{
    if (!json || !kv_dynamo_json_expect(work, json->name, json->kind, KV_JSON_ARRAY)) {
        return NULL;
    }
    return read_bare(work, KV_DYNAMO_L, json->name, json->text);
}
