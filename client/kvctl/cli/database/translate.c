/* Names to stored keys and back. The fields that hold keys are found by their names in kv.proto.
 * The needs of the result (proto/needs.h) then show whether a field was missed. */
#include "client/kvctl/cli/database/database.h"
#include "proto/bytes.h"
#include "proto/keyspace.h"
#include "proto/needs.h"

#include <stdlib.h>

/* The keys of databases 1 to 15 lie from `reserved` to before `empty_key`. */
static const struct kv_slice reserved = {(const uint8_t *)KV_DATABASE_PREFIX, KV_RESERVED_BYTES};
static const struct kv_slice empty_key = {(const uint8_t *)KV_EMPTY_KEY, sizeof KV_EMPTY_KEY - 1};

/* After a failure, the functions below leave what they get as it is. */
struct translation {
    uint8_t number;
    struct kv_arena *arena;
    struct kv_error error; /* the first one */
};

static void refuse(struct translation *t, const char *why)
{
    if (t->error.status == 0) {
        kv_error_set(&t->error, KV_INVALID, "in database %u, %s", t->number, why);
    }
}

/* Returns memory of `size` bytes that begins with a copy of `from`, or NULL. */
static void *copy(struct translation *t, struct kv_slice from, size_t size)
{
    void *memory = t->error.status == 0 ? kv_arena_alloc(t->arena, size) : NULL;

    if (!memory && t->error.status == 0) {
        kv_error_set(&t->error, KV_NO_MEMORY, "out of memory for the keys of the request");
    }
    return memory && from.size > 0 ? memcpy(memory, from.data, from.size) : memory;
}

/* ---------------------------------------------------------------- keys and ranges */

static ProtobufCBinaryData with_prefix(struct translation *t, ProtobufCBinaryData name)
{
    uint8_t *key =
        copy(t, kv_slice_of(KV_DATABASE_PREFIX, KV_DATABASE_BYTES), KV_DATABASE_BYTES + name.len);

    if (!key) {
        return name;
    }
    key[KV_DATABASE_BYTES - 1] = t->number;
    if (name.len > 0) {
        memcpy(key + KV_DATABASE_BYTES, name.data, name.len);
    }
    return kv_proto_of(key, KV_DATABASE_BYTES + name.len);
}

static ProtobufCBinaryData stored_key(struct translation *t, ProtobufCBinaryData name)
{
    if (t->number > 0) {
        return with_prefix(t, name);
    }
    if (kv_slice_has_prefix(kv_slice_of_proto(name), reserved)) {
        refuse(t, "no key begins with \\xff\\xffkvd\\x00: such keys are of the other databases");
    }
    return name.len > 0 ? name : kv_proto_of_slice(empty_key);
}

static bool is_one_key(const Kv__KeyRange *range)
{
    return range->special == KV__KEY_RANGE__SPECIAL__NONE && range->end.len == 0;
}

static void translate_range(struct translation *t, Kv__KeyRange *range)
{
    if (t->number == 0 && !is_one_key(range)) {
        (void)stored_key(t, range->start);
        return;
    }
    range->start = stored_key(t, range->start);
    if (range->special == KV__KEY_RANGE__SPECIAL__ALL) {
        range->special = KV__KEY_RANGE__SPECIAL__PREFIX;
    } else if (range->special == KV__KEY_RANGE__SPECIAL__FROM_KEY) {
        range->special = KV__KEY_RANGE__SPECIAL__NONE;
        t->number++;
        range->end = with_prefix(t, (ProtobufCBinaryData){});
        t->number--;
    } else if (range->end.len > 0) {
        range->end = with_prefix(t, range->end);
    }
}

/* Tells whether a range of database 0 has keys of the other databases. */
static bool spans_others(uint8_t number, const Kv__KeyRange *range)
{
    if (number > 0 || !range || kv_slice_compare(kv_slice_of_proto(range->start), reserved) >= 0) {
        return false;
    }
    if (range->special == KV__KEY_RANGE__SPECIAL__PREFIX) {
        return kv_slice_has_prefix(reserved, kv_slice_of_proto(range->start));
    }
    return range->special != KV__KEY_RANGE__SPECIAL__NONE ||
           kv_slice_compare(kv_slice_of_proto(range->end), reserved) > 0;
}

/* Gives the parts of such a range before and after the other databases. Returns their number. */
static size_t split(struct translation *t, const Kv__KeyRange *range, Kv__KeyRange ret_parts[2])
{
    const struct kv_slice start = kv_slice_of_proto(range->start);
    ProtobufCBinaryData end = range->end;

    (void)kv_database_ranges(0, ret_parts);
    ret_parts[0].start = start.size > 0 ? range->start : ret_parts[0].start;
    /* A prefix of `reserved` has no end, or ends with a letter. */
    if (range->special == KV__KEY_RANGE__SPECIAL__PREFIX && start.size > 0 &&
        start.data[start.size - 1] != 0xff && (end.data = copy(t, start, start.size))) {
        end.len = start.size;
        end.data[end.len - 1]++;
    }
    if (end.len == 0) {
        return 2;
    }
    ret_parts[1].special = KV__KEY_RANGE__SPECIAL__NONE;
    ret_parts[1].end = end;
    return kv_slice_compare(kv_slice_of_proto(end), empty_key) > 0 ? 2 : 1;
}

static void split_all(struct translation *t, Kv__KeyRange ***ranges, size_t *n_ranges)
{
    Kv__KeyRange **list = copy(t, (struct kv_slice){}, (2 * *n_ranges + 1) * sizeof *list);
    size_t n = 0;

    for (size_t i = 0; list && i < *n_ranges; i++) {
        Kv__KeyRange *range = (*ranges)[i];
        Kv__KeyRange *parts =
            spans_others(t->number, range) ? copy(t, (struct kv_slice){}, 2 * sizeof *parts) : NULL;
        const size_t n_parts = parts ? split(t, range, parts) : 1;

        for (size_t k = 0; k < n_parts; k++) {
            list[n++] = parts ? &parts[k] : range;
        }
    }
    if (list) {
        *ranges = list;
        *n_ranges = n;
    }
}

/* ---------------------------------------------------------------- requests */

/* The values of a field: none, one, or those of a repeated one. */
struct values {
    void *first;
    size_t n;
};

static struct values values_of(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    void *member = (char *)message + field->offset;
    const void *quantifier = (char *)message + field->quantifier_offset;

    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        return (struct values){*(void **)member, *(const size_t *)quantifier};
    }
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF && *(const uint32_t *)quantifier != field->id) {
        return (struct values){};
    }
    return (struct values){member, field->type != PROTOBUF_C_TYPE_MESSAGE || *(void **)member};
}

/* The same for values that may be changed: an array is replaced by a copy. */
static struct values own_values(struct translation *t,
                                ProtobufCMessage *message,
                                const ProtobufCFieldDescriptor *field,
                                size_t value_size)
{
    struct values values = values_of(message, field);

    if (field->label == PROTOBUF_C_LABEL_REPEATED && values.n > 0) {
        const size_t size = values.n * value_size;

        values.first = copy(t, kv_slice_of(values.first, size), size);
        values.n = values.first ? values.n : 0;
        *(void **)((char *)message + field->offset) = values.first;
    }
    return values;
}

static bool is_named(const ProtobufCFieldDescriptor *field, const char *name)
{
    return strcmp(field->name, name) == 0;
}

static void
translate_keys(struct translation *t, ProtobufCMessage *message, const ProtobufCFieldDescriptor *f)
{
    const ProtobufCFieldDescriptor *list =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, "keys");
    /* An empty one of these is absent. A pop has `key` or `keys`. */
    const bool is_optional = is_named(f, "store") || is_named(f, "by") ||
                             (is_named(f, "key") && list && values_of(message, list).n > 0);
    const bool is_pattern = is_named(f, "get");

    if (!is_optional && !is_pattern && !is_named(f, "key") && !is_named(f, "keys") &&
        !is_named(f, "to") && !is_named(f, "sources")) {
        return;
    }
    const struct values values = own_values(t, message, f, sizeof(ProtobufCBinaryData));

    for (size_t i = 0; i < values.n; i++) {
        ProtobufCBinaryData *key = (ProtobufCBinaryData *)values.first + i;

        if (!(is_optional && key->len == 0) &&
            !(is_pattern && kv_slice_equal(kv_slice_of_proto(*key), kv_slice_str("#")))) {
            *key = stored_key(t, *key);
        }
    }
}

/* A compare holds for a range if it holds for each key. */
static void split_compares(struct translation *t, Kv__Txn *txn)
{
    const size_t n = txn->n_compares, size = n * sizeof(Kv__Compare *);
    Kv__Compare **list = n > 0 ? copy(t, kv_slice_of(txn->compares, size), 2 * size) : NULL;

    for (size_t i = 0; list && i < n; i++) {
        if (!spans_others(0, list[i]->range)) {
            continue;
        }
        Kv__KeyRange *parts = copy(t, (struct kv_slice){}, 2 * sizeof *parts);
        Kv__Compare *second = copy(t, kv_slice_of(list[i], sizeof *second), sizeof *second);

        if (!parts || !second) {
            return;
        }
        txn->compares = list;
        if (split(t, list[i]->range, parts) == 2) {
            second->range = &parts[1];
            list[txn->n_compares++] = second;
        }
        list[i]->range = &parts[0];
    }
}

/* Keeps a command of database 0 away from the others. A listing loses their rows in its reply. */
static void confine(struct translation *t, ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    const Kv__KeyRange *whole = NULL; /* a range that cannot be split or filtered */

    if (type == &kv__delete__descriptor) {
        split_all(t, &((Kv__Delete *)message)->ranges, &((Kv__Delete *)message)->n_ranges);
    } else if (type == &kv__key_random__descriptor) {
        split_all(t, &((Kv__KeyRandom *)message)->ranges, &((Kv__KeyRandom *)message)->n_ranges);
    } else if (type == &kv__range__descriptor) {
        const Kv__Range *list = (Kv__Range *)message;

        whole = list->count_only || list->with_total ? list->range : NULL;
    } else if (type == &kv__count__descriptor) {
        whole = ((Kv__Count *)message)->range;
    } else if (type == &kv__digest__descriptor) {
        whole = ((Kv__Digest *)message)->range;
    } else if (type == &kv__txn__descriptor) {
        split_compares(t, (Kv__Txn *)message);
    }
    if (spans_others(0, whole)) {
        refuse(t, "this range would include the other databases: name a prefix");
    }
}

static bool may_have_keys(const ProtobufCMessage *parent, const ProtobufCFieldDescriptor *field)
{
    if (parent->descriptor == &kv__request__descriptor) {
        return field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF;
    }
    return field->descriptor == &kv__request__descriptor ||
           field->descriptor == &kv__compare__descriptor ||
           field->descriptor == &kv__string_pair__descriptor ||
           field->descriptor == &kv__key_range__descriptor;
}

/* Returns a translated copy. The depth is that of kvctl's own transactions. */
static void *translate(struct translation *t, const ProtobufCMessage *from)
{
    const ProtobufCMessageDescriptor *type = from->descriptor;
    ProtobufCMessage *message =
        copy(t, kv_slice_of(from, type->sizeof_message), type->sizeof_message);

    if (!message) {
        return NULL;
    }
    if (type == &kv__key_range__descriptor) {
        translate_range(t, (Kv__KeyRange *)message);
        return message;
    }
    if (type == &kv__script__descriptor) {
        ((Kv__Script *)message)->database = t->number;
        return message;
    }
    for (const ProtobufCFieldDescriptor *f = type->fields; f < type->fields + type->n_fields; f++) {
        if (f->type == PROTOBUF_C_TYPE_BYTES) {
            translate_keys(t, message, f);
        } else if (f->type == PROTOBUF_C_TYPE_MESSAGE && may_have_keys(message, f)) {
            const struct values values = own_values(t, message, f, sizeof(void *));

            for (size_t i = 0; i < values.n; i++) {
                ((void **)values.first)[i] = translate(t, ((void **)values.first)[i]);
            }
        }
    }
    if (t->number == 0 && t->error.status == 0) {
        confine(t, message);
    }
    return message;
}

static int check_need(void *arg, const struct kv_need *need)
{
    struct translation *t = arg;
    struct kv_slice key = need->name;

    if ((need->kind == KV_NEED_KEY || need->kind == KV_NEED_KEYS) &&
        kv_keyspace_split(&key) != t->number) {
        refuse(t, "this request would reach another database: run it without --db");
    }
    return t->error.status;
}

static int result_of(const struct translation *t, struct kv_error *ret_error)
{
    if (t->error.status < 0 && ret_error) {
        *ret_error = t->error;
    }
    return t->error.status;
}

int kvctl_database_request(const struct kvctl_database *database,
                           struct kv_arena *arena,
                           const Kv__Request **request,
                           struct kv_error *ret_error)
{
    if (!database) {
        return 0;
    }
    struct translation t = {.number = database->number, .arena = arena};
    const Kv__Request *stored = translate(&t, &(*request)->base);

    if (t.error.status == 0 && kv_command_needs(stored, check_need, &t) == 0) {
        *request = stored;
    }
    return result_of(&t, ret_error);
}

int kvctl_database_range(const struct kvctl_database *database,
                         struct kv_arena *arena,
                         struct kv_range_spec *spec,
                         struct kv_error *ret_error)
{
    if (!database) {
        return 0;
    }
    struct translation t = {.number = database->number, .arena = arena};
    Kv__KeyRange range;

    if (kv_range_to_proto(spec, &range, &t.error) == 0) {
        translate_range(&t, &range);
        spec->start = kv_bytes_of_proto(range.start);
        spec->end = kv_bytes_of_proto(range.end);
        spec->kind = range.special == KV__KEY_RANGE__SPECIAL__PREFIX ? KV_RANGE_PREFIX
                     : range.end.len > 0                             ? KV_RANGE_BETWEEN
                                                                     : spec->kind;
    }
    return result_of(&t, ret_error);
}

/* ---------------------------------------------------------------- replies */

bool kvctl_database_name(const struct kvctl_database *database, struct kv_bytes *key)
{
    struct kv_slice name = kv_slice_of(key->data, key->size);

    if (!database) {
        return true;
    }
    if (database->number == 0 ? kv_slice_has_prefix(name, reserved)
                              : kv_keyspace_split(&name) != database->number) {
        return false;
    }
    key->size = database->number == 0 && kv_keyspace_is_empty_key(name) ? 0 : name.size;
    key->data = name.data;
    return true;
}

static void name_key(const struct kvctl_database *database, ProtobufCBinaryData *key)
{
    struct kv_bytes name = kv_bytes_of_proto(*key);

    if (key->len > 0 && kvctl_database_name(database, &name)) {
        memmove(key->data, name.data, name.size);
        key->len = name.size;
    }
}

static void drop_other_rows(const struct kvctl_database *database, Kv__RangeResult *page)
{
    size_t n = 0;

    for (size_t i = 0; i < page->n_kvs; i++) {
        struct kv_bytes key = kv_bytes_of_proto(page->kvs[i]->key);

        if (kvctl_database_name(database, &key)) {
            page->kvs[n++] = page->kvs[i];
        } else {
            protobuf_c_message_free_unpacked(&page->kvs[i]->base, NULL);
        }
    }
    page->count -= page->n_kvs - n;
    page->n_kvs = n;
}

/* The depth is that of the reply, which libkv has checked before it unpacked it. */
static void name_keys(const struct kvctl_database *database, ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;

    if (type == &kv__range_result__descriptor) {
        drop_other_rows(database, (Kv__RangeResult *)message);
    }
    for (const ProtobufCFieldDescriptor *f = type->fields; f < type->fields + type->n_fields; f++) {
        const struct values values = values_of(message, f);

        for (size_t i = 0; f->type == PROTOBUF_C_TYPE_MESSAGE && i < values.n; i++) {
            name_keys(database, ((void **)values.first)[i]);
        }
        if (f->type == PROTOBUF_C_TYPE_BYTES && is_named(f, "key") && values.n > 0) {
            name_key(database, values.first);
        }
    }
    if (type == &kv__reply__descriptor) {
        const Kv__Reply *reply = (Kv__Reply *)message;

        if (reply->result_case == KV__REPLY__RESULT_KEY_RANDOM && reply->key_random->n_elements) {
            name_key(database, reply->key_random->elements);
        }
    }
}

void kvctl_database_reply(const struct kvctl_database *database, Kv__Reply *reply)
{
    if (database && reply) {
        name_keys(database, &reply->base);
    }
}

/* ---------------------------------------------------------------- the filter */

/* A count has one range, so that of database 0 takes a request for each part. */
static int count_parts(struct translation *t,
                       struct kv_client *client,
                       const Kv__Count *whole,
                       const struct kv_call_options *options,
                       Kv__Reply **ret_reply)
{
    Kv__KeyRange parts[2];
    Kv__Count command = *whole;
    uint64_t count = 0;

    for (size_t n = split(t, whole->range, parts); n > 0 && t->error.status == 0; n--) {
        kv_reply_free(*ret_reply);
        command.range = &parts[n - 1];
        if (kv_call_unfiltered(
                client, KVCTL_REQUEST(COUNT, count, &command), options, ret_reply, &t->error) ==
                0 &&
            (*ret_reply)->result_case == KV__REPLY__RESULT_COUNT) {
            count += (*ret_reply)->count->count;
            (*ret_reply)->count->count = count;
        }
    }
    return t->error.status;
}

/* Reads a page of such a range from one of its parts. The cursor gets one more byte at its end: the
 * number of parts that are complete. */
static int list_part(struct translation *t,
                     struct kv_client *client,
                     const Kv__Range *whole,
                     const struct kv_call_options *options,
                     Kv__Reply **ret_reply)
{
    Kv__KeyRange parts[2];
    Kv__Range command = *whole;
    const size_t n = split(t, whole->range, parts);
    const size_t n_done = command.cursor.len > 0 && command.cursor.data[--command.cursor.len] > 0;

    command.range = &parts[whole->descending ? n - 1 - n_done : n_done];
    if (t->error.status < 0 ||
        kv_call_unfiltered(
            client, KVCTL_REQUEST(RANGE, range, &command), options, ret_reply, &t->error) < 0 ||
        (*ret_reply)->result_case != KV__REPLY__RESULT_RANGE) {
        return t->error.status;
    }
    Kv__RangeResult *page = (*ret_reply)->range;
    const size_t size = page->more ? page->cursor.len : 0;

    if (page->more || n_done + 1 < n) {
        uint8_t *cursor = realloc(page->cursor.data, size + 1);

        if (!cursor) {
            return kv_error_set(&t->error, KV_NO_MEMORY, "out of memory for the reply");
        }
        cursor[size] = (uint8_t)(n_done + !page->more);
        page->cursor = (ProtobufCBinaryData){size + 1, cursor};
        page->more = true;
    }
    return 0;
}

static bool is_listed_in_parts(uint8_t number, const Kv__Range *list)
{
    return spans_others(number, list->range) && list->order_by == KV__RANGE_ORDER__ORDER_KEY &&
           !list->count_only && !list->with_total;
}

static int call(const struct kv_call_filter *filter,
                struct kv_client *client,
                const Kv__Request *request,
                const struct kv_call_options *options,
                Kv__Reply **ret_reply,
                struct kv_error *ret_error)
{
    const struct kvctl_database *database = (const struct kvctl_database *)filter;
    struct kv_arena arena;
    struct translation t = {.number = database->number, .arena = &arena};
    Kv__Reply *reply = NULL;

    kv_arena_init(&arena, KVCTL_DATABASE_ARENA_BYTES_MAX);
    if (request->command_case == KV__REQUEST__COMMAND_COUNT &&
        spans_others(t.number, request->count->range)) {
        t.error.status = count_parts(&t, client, request->count, options, &reply);
    } else if (request->command_case == KV__REQUEST__COMMAND_RANGE &&
               is_listed_in_parts(t.number, request->range)) {
        t.error.status = list_part(&t, client, request->range, options, &reply);
    } else if (kvctl_database_request(database, &arena, &request, &t.error) == 0) {
        t.error.status = kv_call_unfiltered(client, request, options, &reply, &t.error);
    }
    kvctl_database_reply(database, reply);
    kv_arena_deinit(&arena);
    if (ret_reply) {
        *ret_reply = reply;
    } else {
        kv_reply_free(reply);
    }
    return result_of(&t, ret_error);
}

struct kvctl_database kvctl_database_make(uint8_t number)
{
    return (struct kvctl_database){.filter.call = call, .number = number};
}
