/* The writes of the console, except the edit of a string. Each is one transaction, which compares
 * the revision and the type of its key. For a new key that revision is 0. */
#include "common/assert.h"
#include "common/text/number.h"
#include "proto/bytes.h"
#include "proto/redis/redis.h"
#include "server/api/admin/console/making.h"
#include "server/net/http/http_parse.h"

enum verb { CREATE, ADD, REPLACE, REMOVE, DELETE };

/* A transaction that is being made, and the parts of the body that fill it. */
struct draft {
    struct making *making;
    struct kv_console_change *change;
    ProtobufCBinaryData key;
    ProtobufCBinaryData *parts;
};

static Kv__Compare *
add_compare(struct draft *draft, Kv__Comparison comparison, Kv__Compare__OperandCase operand)
{
    struct kv_console_change *change = draft->change;
    const size_t i = change->txn.n_compares++;

    KV_ASSERT(i < KV_CONSOLE_COMPARES_MAX);
    kv__compare__init(&change->compares[i]);
    change->compares[i].range = &draft->making->query->keys;
    change->compares[i].comparison = comparison;
    change->compares[i].operand_case = operand;
    return change->compare_list[i] = &change->compares[i];
}

/* Returns the command of a new operation, with its defaults. */
static void *add_operation(struct draft *draft,
                           Kv__Request__CommandCase command,
                           const ProtobufCMessageDescriptor *type)
{
    struct kv_console_change *change = draft->change;
    const size_t i = change->txn.n_then++;

    KV_ASSERT(i < KV_CONSOLE_OPERATIONS_MAX && type->sizeof_message <= sizeof change->commands[i]);
    type->message_init(&change->commands[i].base);
    kv__request__init(&change->operations[i]);
    change->operations[i].command_case = command;
    /* All commands are pointers in one union. */
    change->operations[i].put = &change->commands[i].put;
    change->operation_list[i] = &change->operations[i];
    return &change->commands[i];
}

#define OPERATION(draft, tag, name) \
    add_operation(draft, KV__REQUEST__COMMAND_##tag, &kv__##name##__descriptor)

/* ---------------------------------------------------------------- whole keys */

static int put_string(struct draft *draft)
{
    Kv__Put *put = OPERATION(draft, PUT, put);

    put->key = draft->key;
    put->value = draft->parts[0];
    return 0;
}

static int put_json(struct draft *draft)
{
    static uint8_t root[] = {'$'};
    Kv__JsonEdit *edit = OPERATION(draft, JSON_EDIT, json_edit);

    edit->key = draft->key;
    edit->path = (ProtobufCBinaryData){sizeof root, root};
    edit->n_values = 1;
    edit->values = draft->parts;
    return 0;
}

static int put_counter(struct draft *draft)
{
    Kv__CounterSet *set = OPERATION(draft, COUNTER_SET, counter_set);

    set->key = draft->key;
    if (!kv_int64_parse(kv_slice_of_proto(draft->parts[0]), &set->value)) {
        return kv_error_set(draft->making->error,
                            KV_INVALID,
                            "a counter is a whole number of 64 bits, such as 42 or -7");
    }
    return 0;
}

static int delete_key(struct draft *draft)
{
    Kv__Delete *command = OPERATION(draft, DELETE, delete);

    command->n_keys = 1;
    command->keys = &draft->making->query->keys.start;
    return 0;
}

/* ---------------------------------------------------------------- hashes */

static Kv__HashSet *set_field(struct draft *draft)
{
    struct kv_console_change *change = draft->change;
    Kv__HashSet *set = OPERATION(draft, HASH_SET, hash_set);

    kv__hash_field__init(&change->field);
    change->field.name = draft->parts[0];
    change->field.value = draft->parts[1];
    change->field_list = &change->field;
    set->key = draft->key;
    set->n_fields = 1;
    set->fields = &change->field_list;
    return set;
}

static int add_field(struct draft *draft)
{
    set_field(draft)->if_absent = true;
    return 0;
}

static int replace_field(struct draft *draft)
{
    Kv__HashSet *set = set_field(draft);

    set->if_present = set->keep_ttl = true;
    return 0;
}

static int remove_field(struct draft *draft)
{
    Kv__HashDelete *command = OPERATION(draft, HASH_DELETE, hash_delete);

    command->key = draft->key;
    command->n_fields = 1;
    command->fields = draft->parts;
    return 0;
}

/* ---------------------------------------------------------------- lists */

static int add_element(struct draft *draft)
{
    Kv__ListPush *push = OPERATION(draft, LIST_PUSH, list_push);
    const bool is_front = kv_http_parameter(draft->making->parameters, "front").size > 0;

    push->key = draft->key;
    push->end = is_front ? KV__LIST_END__LIST_LEFT : KV__LIST_END__LIST_RIGHT;
    push->n_elements = 1;
    push->elements = draft->parts;
    return 0;
}

static int replace_element(struct draft *draft)
{
    Kv__ListSet *set = OPERATION(draft, LIST_SET, list_set);

    set->key = draft->key;
    set->element = draft->parts[0];
    return kv_console_take_signed(draft->making, "index", &set->index);
}

/* No command removes by index, and the list may have equal elements. So the element is first
 * replaced by the page's random mark. The search for it begins at the end that the index counts
 * from. */
static int remove_element(struct draft *draft)
{
    const int status = replace_element(draft);
    Kv__ListRemove *command = OPERATION(draft, LIST_REMOVE, list_remove);

    command->key = draft->key;
    command->element = draft->parts[0];
    command->count = draft->change->operations[0].list_set->index < 0 ? -1 : 1;
    return status;
}

/* ---------------------------------------------------------------- sets */

static void add_set_member(struct draft *draft, ProtobufCBinaryData *member)
{
    Kv__SetAdd *add = OPERATION(draft, SET_ADD, set_add);

    add->key = draft->key;
    add->n_members = 1;
    add->members = member;
}

static int add_member(struct draft *draft)
{
    add_set_member(draft, draft->parts);
    return 0;
}

static int remove_member(struct draft *draft)
{
    Kv__SetRemove *command = OPERATION(draft, SET_REMOVE, set_remove);

    command->key = draft->key;
    command->n_members = 1;
    command->members = draft->parts;
    return 0;
}

/* The new member comes first: a set that became empty would lose its expiry. */
static int replace_member(struct draft *draft)
{
    add_compare(draft, KV__COMPARISON__COMPARE_NOT_EQUAL, KV__COMPARE__OPERAND_SET_MEMBER)
        ->set_member = draft->parts[1];
    add_set_member(draft, draft->parts + 1);
    return remove_member(draft);
}

/* ---------------------------------------------------------------- sorted sets */

static int set_score(struct draft *draft, bool is_new)
{
    struct kv_console_change *change = draft->change;
    Kv__ZSetAdd *add = OPERATION(draft, ZSET_ADD, zset_add);

    kv__zset_member__init(&change->member);
    change->member.member = draft->parts[0];
    change->member_list = &change->member;
    add->key = draft->key;
    add->n_members = 1;
    add->members = &change->member_list;
    add->if_absent = is_new;
    add->if_present = !is_new;
    if (!kv_redis_parse_double(kv_slice_of_proto(draft->parts[1]), &change->member.score)) {
        return kv_error_set(
            draft->making->error, KV_INVALID, "a score is a number, such as 1.5, -2e3 or inf");
    }
    return 0;
}

static int add_scored(struct draft *draft)
{
    return set_score(draft, true);
}

static int replace_score(struct draft *draft)
{
    return set_score(draft, false);
}

static int remove_scored(struct draft *draft)
{
    Kv__ZSetRemove *command = OPERATION(draft, ZSET_REMOVE, zset_remove);

    command->key = draft->key;
    command->n_members = 1;
    command->members = draft->parts;
    return 0;
}

/* ---------------------------------------------------------------- streams */

static int add_entry(struct draft *draft)
{
    Kv__StreamAdd *add = OPERATION(draft, STREAM_ADD, stream_add);

    add->key = draft->key;
    add->n_pairs = draft->making->query->n_parts;
    add->pairs = draft->parts;
    return 0;
}

static int remove_entry(struct draft *draft)
{
    struct kv_console_query *query = draft->making->query;
    Kv__StreamDelete *command = OPERATION(draft, STREAM_DELETE, stream_delete);

    draft->change->id_list = &query->id;
    command->key = draft->key;
    command->n_ids = 1;
    command->ids = &draft->change->id_list;
    return kv_console_take_id(draft->making, &query->id);
}

/* ---------------------------------------------------------------- the table */

/* The parts of a step that takes one or more pairs. */
enum { PAIRS = KV_CONSOLE_ROWS_MAX };

struct step {
    int (*fill)(struct draft *draft); /* NULL: the type has no such change */
    size_t n_parts;
};

/* The first is the default. A collection is created by its step ADD. */
static const struct kind {
    const char *name;
    Kv__Type type;
    struct step steps[DELETE];
} kinds[] = {
    {"string", KV__TYPE__TYPE_STRING, {[CREATE] = {put_string, 1}}},
    {"json", KV__TYPE__TYPE_STRING, {[CREATE] = {put_json, 1}}},
    {"counter", KV__TYPE__TYPE_COUNTER, {[CREATE] = {put_counter, 1}}},
    {"hash", KV__TYPE__TYPE_HASH, {[ADD] = {add_field, 2}, {replace_field, 2}, {remove_field, 1}}},
    {"list",
     KV__TYPE__TYPE_LIST,
     {[ADD] = {add_element, 1}, {replace_element, 1}, {remove_element, 1}}},
    {"set", KV__TYPE__TYPE_SET, {[ADD] = {add_member, 1}, {replace_member, 2}, {remove_member, 1}}},
    {"zset",
     KV__TYPE__TYPE_ZSET,
     {[ADD] = {add_scored, 2}, {replace_score, 2}, {remove_scored, 1}}},
    {"stream", KV__TYPE__TYPE_STREAM, {[ADD] = {add_entry, PAIRS}, [REMOVE] = {remove_entry, 0}}},
};

static const struct kind *kind_of(struct kv_slice name)
{
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (name.size == 0 || kv_slice_equal(name, kv_slice_str(kinds[i].name))) {
            return &kinds[i];
        }
    }
    return NULL;
}

static struct step step_of(const struct kind *kind, enum verb verb)
{
    if (verb == DELETE) {
        return (struct step){delete_key, 0};
    }
    return kind->steps[verb == CREATE && !kind->steps[CREATE].fill ? ADD : verb];
}

static int make_change(struct making *making, enum verb verb)
{
    struct kv_console_query *query = making->query;
    const struct kind *kind = kind_of(kv_http_parameter(making->parameters, "type"));
    const struct step step = kind ? step_of(kind, verb) : (struct step){};
    struct draft draft = {.making = making, .change = &query->change};
    int64_t revision = 0;
    int status = verb == CREATE ? kv_console_take_key(making, &draft.key)
                                : kv_console_take_version(making, &draft.key, &revision);

    if (status == 0 && !step.fill) {
        return kv_error_set(
            making->error, KV_INVALID, "the parameter type names no type that has this change");
    }
    if (status == 0 && step.n_parts > 0) {
        status =
            kv_console_take_parts(making, step.n_parts == PAIRS ? 2 : step.n_parts, step.n_parts);
    }
    if (status != 0) {
        return status;
    }
    draft.parts = query->parts;
    query->keys.start = draft.key;
    query->request.txn = &query->change.txn;
    kv__txn__init(&query->change.txn);
    query->change.txn.compares = query->change.compare_list;
    query->change.txn.then = query->change.operation_list;
    add_compare(&draft, KV__COMPARISON__COMPARE_EQUAL, KV__COMPARE__OPERAND_MOD_REVISION)
        ->mod_revision = revision;
    add_compare(&draft, KV__COMPARISON__COMPARE_EQUAL, KV__COMPARE__OPERAND_TYPE)->type =
        verb == CREATE ? KV__TYPE__TYPE_NONE : kind->type;
    return step.fill(&draft);
}

int kv_console_make_create(struct making *making)
{
    return make_change(making, CREATE);
}

int kv_console_make_add(struct making *making)
{
    return make_change(making, ADD);
}

int kv_console_make_replace(struct making *making)
{
    return make_change(making, REPLACE);
}

int kv_console_make_remove(struct making *making)
{
    return make_change(making, REMOVE);
}

int kv_console_make_delete(struct making *making)
{
    return make_change(making, DELETE);
}
