/* A diff as one transaction: on the condition that what it was made from is still there. */
#include "client/kvctl/cli/routing.h"
#include "client/kvctl/config/diff.h"
#include "client/kvctl/formats/document_stream.h"
#include "client/lib/bytes.h"
#include "common/limits.h"

#include <string.h>

/* The messages around what one request may carry: 100 bytes for a field, of one byte at least. */
#define ARENA_BYTES_MAX (128 * (size_t)KV_REQUEST_BYTES_MAX)
/* Operations of one change: two at most, and one that sets its time. Pieces come on top. */
enum { OPERATIONS_PER_CHANGE = 4 };

struct builder {
    const struct kvctl_plan *plan;
    struct kv_arena arena;
    Kv__Txn *txn;
    Kv__Delete *removal;
    struct kvctl_call root;
};

/* ---------------------------------------------------------------- operations */

/* The message of a new operation at the end. */
static void *add_operation(struct builder *builder, Kv__Request__CommandCase number)
{
    struct kvctl_call call = {.kvctl = builder->plan->kvctl, .arena = &builder->arena};
    Kv__Request *request = kvctl_alloc(&builder->root, sizeof *request);
    void *message;

    kv__request__init(&call.request);
    message = kvctl_begin(&call, number);
    *request = call.request;
    builder->txn->then[builder->txn->n_then++] = request;
    return message;
}

static void remove_key(struct builder *builder, const struct kvctl_entry *entry)
{
    builder->removal->keys[builder->removal->n_keys++] = kv_bytes_to_proto(entry->key);
}

static const struct kvctl_element *find(const struct kvctl_entry *entry, struct kv_bytes name)
{
    size_t low = 0;
    size_t high = entry ? entry->n_elements : 0;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = kvctl_bytes_compare(entry->elements[middle].name, name);

        if (order == 0) {
            return &entry->elements[middle];
        }
        *(order < 0 ? &low : &high) = order < 0 ? middle + 1 : middle;
    }
    return NULL;
}

static bool is_there(const struct kvctl_entry *entry, const struct kvctl_element *element)
{
    const struct kvctl_element *found = find(entry, element->name);

    return found && kvctl_element_equal(found, element);
}

/* Names that `from` has and `to` has not. */
static ProtobufCBinaryData *list_gone(struct builder *builder,
                                      const struct kvctl_entry *from,
                                      const struct kvctl_entry *to,
                                      size_t *ret_n)
{
    size_t n_from = from ? from->n_elements : 0;
    ProtobufCBinaryData *names = kvctl_alloc(&builder->root, n_from * sizeof *names);
    size_t n = 0;

    for (size_t i = 0; i < n_from; i++) {
        if (!find(to, from->elements[i].name)) {
            names[n++] = kv_bytes_to_proto(from->elements[i].name);
        }
    }
    *ret_n = n;
    return names;
}

/* Only the fields that are different, with the time to live that they have in the document, if any:
 * others keep theirs. */
static void
set_hash(struct builder *builder, const struct kvctl_entry *from, const struct kvctl_entry *to)
{
    Kv__HashField **fields = kvctl_alloc(&builder->root, to->n_elements * sizeof(Kv__HashField *));
    ProtobufCBinaryData *gone;
    size_t n_gone;
    size_t n = 0;

    for (size_t i = 0; i < to->n_elements; i++) {
        if (!is_there(from, &to->elements[i])) {
            fields[n] = kvctl_alloc(&builder->root, sizeof *fields[n]);
            kv__hash_field__init(fields[n]);
            fields[n]->name = kv_bytes_to_proto(to->elements[i].name);
            fields[n]->ttl_ms = (uint64_t)to->elements[i].ttl_ms;
            fields[n++]->value = kv_bytes_to_proto(to->elements[i].value);
        }
    }
    if (n > 0) {
        Kv__HashSet *set = add_operation(builder, KV__REQUEST__COMMAND_HASH_SET);

        set->key = kv_bytes_to_proto(to->key);
        set->fields = fields;
        set->n_fields = n;
    }
    gone = list_gone(builder, from, to, &n_gone);
    if (n_gone > 0) {
        Kv__HashDelete *delete = add_operation(builder, KV__REQUEST__COMMAND_HASH_DELETE);

        delete->key = kv_bytes_to_proto(to->key);
        delete->fields = gone;
        delete->n_fields = n_gone;
    }
}

static void
set_zset(struct builder *builder, const struct kvctl_entry *from, const struct kvctl_entry *to)
{
    Kv__ZSetMember **members =
        kvctl_alloc(&builder->root, to->n_elements * sizeof(Kv__ZSetMember *));
    ProtobufCBinaryData *gone;
    size_t n_gone;
    size_t n = 0;

    for (size_t i = 0; i < to->n_elements; i++) {
        if (!is_there(from, &to->elements[i])) {
            members[n] = kvctl_alloc(&builder->root, sizeof *members[n]);
            kv__zset_member__init(members[n]);
            members[n]->member = kv_bytes_to_proto(to->elements[i].name);
            members[n++]->score = to->elements[i].score;
        }
    }
    if (n > 0) {
        Kv__ZSetAdd *add = add_operation(builder, KV__REQUEST__COMMAND_ZSET_ADD);

        add->key = kv_bytes_to_proto(to->key);
        add->members = members;
        add->n_members = n;
    }
    gone = list_gone(builder, from, to, &n_gone);
    if (n_gone > 0) {
        Kv__ZSetRemove *remove = add_operation(builder, KV__REQUEST__COMMAND_ZSET_REMOVE);

        remove->key = kv_bytes_to_proto(to->key);
        remove->members = gone;
        remove->n_members = n_gone;
    }
}

static void
set_set(struct builder *builder, const struct kvctl_entry *from, const struct kvctl_entry *to)
{
    ProtobufCBinaryData *list;
    size_t n = 0;

    if (from) {
        list = list_gone(builder, to, from, &n);
    } else {
        list = kvctl_alloc(&builder->root, to->n_elements * sizeof *list);
        for (; n < to->n_elements; n++) {
            list[n] = kv_bytes_to_proto(to->elements[n].name);
        }
    }
    if (n > 0) {
        Kv__SetAdd *add = add_operation(builder, KV__REQUEST__COMMAND_SET_ADD);

        add->key = kv_bytes_to_proto(to->key);
        add->members = list;
        add->n_members = n;
    }
    list = list_gone(builder, from, to, &n);
    if (n > 0) {
        Kv__SetRemove *remove = add_operation(builder, KV__REQUEST__COMMAND_SET_REMOVE);

        remove->key = kv_bytes_to_proto(to->key);
        remove->members = list;
        remove->n_members = n;
    }
}

/* Pushes what comes behind the common beginning, or everything and takes the old ones off: the list
 * is never empty, so that it keeps its time to live. */
static void set_list(struct builder *builder,
                     const struct kvctl_entry *from,
                     const struct kvctl_entry *to,
                     const struct kvctl_change *change)
{
    size_t old = from ? from->n_elements : 0;
    size_t common = 0;
    ProtobufCBinaryData *elements;
    Kv__ListPush *push;

    while (!change->slice && common < old && common < to->n_elements &&
           kvctl_bytes_equal(from->elements[common].name, to->elements[common].name)) {
        common++;
    }
    if (change->slice) {
        old = change->trim;
    } else if (common < old) {
        common = 0;
    } else {
        old = 0;
    }
    elements = kvctl_alloc(&builder->root, to->n_elements * sizeof *elements);
    for (size_t i = common; i < to->n_elements; i++) {
        elements[i - common] = kv_bytes_to_proto(to->elements[i].name);
    }
    push = add_operation(builder, KV__REQUEST__COMMAND_LIST_PUSH);
    push->key = kv_bytes_to_proto(to->key);
    push->end = KV__LIST_END__LIST_RIGHT;
    push->elements = elements;
    push->n_elements = to->n_elements - common;
    if (old > 0) {
        Kv__ListTrim *trim = add_operation(builder, KV__REQUEST__COMMAND_LIST_TRIM);

        trim->key = kv_bytes_to_proto(to->key);
        trim->first = (int64_t)old;
        trim->last = -1;
    }
}

static void set_stream(struct builder *builder, const struct kvctl_change *change)
{
    Kv__StreamLoad *load = add_operation(builder, KV__REQUEST__COMMAND_STREAM_LOAD);

    load->key = kv_bytes_to_proto(change->to->key);
    load->content = kvctl_stream_content(
        &builder->root, change->whole ? change->whole : change->to, change->to);
}

static void
set_string(struct builder *builder, const struct kvctl_entry *from, const struct kvctl_entry *to)
{
    Kv__Put *put = add_operation(builder, KV__REQUEST__COMMAND_PUT);

    put->key = kv_bytes_to_proto(to->key);
    put->value = kv_bytes_to_proto(to->value);
    put->flags = to->flags;
    if (from && (from->ttl_ms || from->lease_id)) {
        put->expiry_case = KV__PUT__EXPIRY_KEEP;
        put->keep = true;
    }
}

/* A string's first pieces come after the put that empties it. */
static void set_pieces(struct builder *builder,
                       const struct kvctl_entry *from,
                       const struct kvctl_change *change)
{
    const struct kvctl_entry *to = change->to;

    if (!change->whole || to->elements == change->whole->elements) {
        set_string(builder, from, to);
    }
    for (size_t i = 0; i < to->n_elements; i++) {
        Kv__SetRange *set = add_operation(builder, KV__REQUEST__COMMAND_SET_RANGE);

        set->key = kv_bytes_to_proto(to->key);
        set->offset = kvctl_piece_offset(&to->elements[i]);
        set->value = kv_bytes_to_proto(to->elements[i].value);
    }
}

/* The lease of a file is not that of this cluster. */
static void
set_expiry(struct builder *builder, struct kv_bytes key, const struct kvctl_entry *expiring)
{
    bool leased = expiring->lease_id != 0 && expiring->mod_revision != 0;
    Kv__Expire *expire;

    if (!leased && expiring->ttl_ms == 0) {
        return;
    }
    expire = add_operation(builder, KV__REQUEST__COMMAND_EXPIRE);
    expire->key = kv_bytes_to_proto(key);
    if (leased) {
        expire->expiry_case = KV__EXPIRE__EXPIRY_LEASE_ID;
        expire->lease_id = expiring->lease_id;
    } else {
        expire->expiry_case = KV__EXPIRE__EXPIRY_TTL_MS;
        expire->ttl_ms = (uint64_t)expiring->ttl_ms;
    }
}

/* The cluster deletes a key whose deadline has passed meanwhile. */
static void set_deadline(struct builder *builder, const struct kvctl_entry *to)
{
    Kv__Expire *expire = add_operation(builder, KV__REQUEST__COMMAND_EXPIRE);

    expire->key = kv_bytes_to_proto(to->key);
    if (to->until_ms == KVCTL_NO_DEADLINE) {
        expire->expiry_case = KV__EXPIRE__EXPIRY_PERSIST;
        expire->persist = true;
    } else {
        expire->expiry_case = KV__EXPIRE__EXPIRY_UNTIL_MS;
        expire->until_ms = (uint64_t)to->until_ms;
    }
}

/* Books the time until the bucket is full, by one call with permits that take as long. */
static void set_limiter(struct builder *builder, const struct kvctl_entry *to)
{
    Kv__LimiterAcquire *acquire = add_operation(builder, KV__REQUEST__COMMAND_LIMITER_ACQUIRE);
    const uint64_t full_ms = (uint64_t)to->ttl_ms;

    acquire->key = kv_bytes_to_proto(to->key);
    acquire->rate = 1;
    acquire->burst = full_ms / KV_LIMITER_PERIOD_MS_MAX + 1;
    acquire->n = acquire->burst;
    acquire->period_ms = full_ms / acquire->burst;
}

/* False: the key is removed first. It has another type, or a stream is built from its start. */
static bool builds_on(const struct kvctl_change *change)
{
    const struct kvctl_entry *to = change->to;

    return change->from && to && change->from->type == to->type &&
           (to->type != KV_TYPE_STREAM ||
            (change->whole && to->elements != change->whole->elements));
}

static void add_change(struct builder *builder, const struct kvctl_change *change)
{
    const struct kvctl_entry *to = change->to;
    const struct kvctl_entry *from = builds_on(change) ? change->from : NULL;

    if (change->is_deadline_only) {
        set_deadline(builder, to);
        return;
    }
    if (change->from && !from) {
        remove_key(builder, change->from);
    }
    if (!to) {
        return;
    }
    switch (to->type) {
    case KV_TYPE_LIMITER:
        set_limiter(builder, to);
        return; /* its time to live is its state */
    case KV_TYPE_COUNTER: {
        Kv__CounterSet *set = add_operation(builder, KV__REQUEST__COMMAND_COUNTER_SET);

        set->key = kv_bytes_to_proto(to->key);
        set->value = to->counter;
        break;
    }
    case KV_TYPE_HASH:
        set_hash(builder, from, to);
        break;
    case KV_TYPE_LIST:
        set_list(builder, from, to, change);
        break;
    case KV_TYPE_SET:
        set_set(builder, from, to);
        break;
    case KV_TYPE_ZSET:
        set_zset(builder, from, to);
        break;
    case KV_TYPE_STREAM:
        set_stream(builder, change);
        break;
    default:
        set_pieces(builder, from, change);
    }
    if (to->until_ms != 0) {
        set_deadline(builder, to);
    } else if (!from) {
        /* A key that is replaced by one of another type keeps its time as well, but for that of a
         * rate limiter, which is its state. */
        bool keeps = change->from && change->from->type != KV_TYPE_LIMITER;

        set_expiry(builder, to->key, keeps ? change->from : to);
    }
}

/* ---------------------------------------------------------------- compares */

static Kv__Compare *
add_compare(struct builder *builder, Kv__Comparison comparison, int64_t revision)
{
    Kv__Compare *compare = kvctl_alloc(&builder->root, sizeof *compare);

    kv__compare__init(compare);
    compare->range = kvctl_alloc(&builder->root, sizeof *compare->range);
    kv__key_range__init(compare->range);
    compare->comparison = comparison;
    compare->operand_case = KV__COMPARE__OPERAND_MOD_REVISION;
    compare->mod_revision = revision;
    builder->txn->compares[builder->txn->n_compares++] = compare;
    return compare;
}

static void add_compares(struct builder *builder)
{
    static const Kv__KeyRange__Special specials[] = {
        [KV_RANGE_KEY] = KV__KEY_RANGE__SPECIAL__NONE,
        [KV_RANGE_PREFIX] = KV__KEY_RANGE__SPECIAL__PREFIX,
        [KV_RANGE_ALL] = KV__KEY_RANGE__SPECIAL__ALL,
    };
    const struct kvctl_plan *plan = builder->plan;
    const struct kv_range_spec *scope = plan->scope;

    for (size_t i = 0; i < plan->diff->n_changes; i++) {
        const struct kvctl_change *change = &plan->diff->changes[i];
        const struct kvctl_entry *from = change->from;

        add_compare(builder, KV__COMPARISON__COMPARE_EQUAL, from ? from->mod_revision : 0)
            ->range->start = kv_bytes_to_proto(from ? from->key : change->to->key);
    }
    if (scope) {
        Kv__KeyRange *range =
            add_compare(builder, KV__COMPARISON__COMPARE_LESS_EQUAL, plan->revision)->range;

        range->special = specials[scope->kind];
        range->start = kv_bytes_to_proto(scope->start);
    }
}

/* ---------------------------------------------------------------- the transaction */

static void tell_too_large(const struct kvctl_plan *plan)
{
    const struct kvctl_change *change = &plan->diff->changes[0];
    FILE *err = plan->kvctl->err;

    fprintf(err, "kvctl %s: ", plan->kvctl->args.command->name);
    if (plan->too_large) {
        fprintf(err, "nothing was applied: %s\n", plan->too_large);
        return;
    }
    fputs("the change of ", err);
    kvctl_print_key(
        err, (change->to ? change->to : change->from)->key, kvctl_shows_names(plan->kvctl));
    fputs(" is too large for a transaction\n", err);
}

static int refuse_size(const struct kvctl_plan *plan, const char *what, size_t number, size_t limit)
{
    if (plan->may_split) {
        return KVCTL_SPLIT;
    }
    fprintf(plan->kvctl->err,
            "kvctl %s: the transaction has %zu %s, the limit is %zu\n",
            plan->kvctl->args.command->name,
            number,
            what,
            limit);
    tell_too_large(plan);
    return KVCTL_REFUSED;
}

/* Keys, values and elements, at their least size in a request. */
static size_t count_bytes(const struct kvctl_diff *diff)
{
    size_t bytes = 0;

    for (size_t i = 0; i < diff->n_changes; i++) {
        const struct kvctl_entry *to = diff->changes[i].to;

        bytes += diff->changes[i].from ? diff->changes[i].from->key.size : to->key.size;
        if (!to || diff->changes[i].is_deadline_only ||
            (diff->changes[i].from && to->type != KV_TYPE_STRING && to->type != KV_TYPE_STREAM)) {
            continue; /* only what is different is sent, which is counted afterwards */
        }
        bytes += to->value.size;
        for (size_t k = 0; k < to->n_elements; k++) {
            bytes += to->elements[k].name.size + to->elements[k].value.size;
        }
    }
    return bytes;
}

static void build(struct builder *builder)
{
    const struct kvctl_diff *diff = builder->plan->diff;
    Kv__Txn *txn = kvctl_begin(&builder->root, KV__REQUEST__COMMAND_TXN);
    size_t n = OPERATIONS_PER_CHANGE * diff->n_changes + 1;

    for (size_t i = 0; i < diff->n_changes; i++) {
        const struct kvctl_entry *to = diff->changes[i].to;

        n += to && kvctl_has_pieces(to) ? to->n_elements : 0;
    }
    builder->txn = txn;
    txn->compares = kvctl_alloc(&builder->root, (diff->n_changes + 1) * sizeof(Kv__Compare *));
    txn->then = kvctl_alloc(&builder->root, n * sizeof(Kv__Request *));
    builder->removal = add_operation(builder, KV__REQUEST__COMMAND_DELETE);
    builder->removal->keys =
        kvctl_alloc(&builder->root, (diff->n_changes + 1) * sizeof(ProtobufCBinaryData));
    add_compares(builder);
    for (size_t i = 0; i < diff->n_changes; i++) {
        add_change(builder, &diff->changes[i]);
    }
    if (builder->removal->n_keys == 0) {
        memmove(txn->then, txn->then + 1, --txn->n_then * sizeof(Kv__Request *));
    }
}

static bool is_conflict(const struct kvctl_plan *plan, const struct kvctl_entry *entry)
{
    return entry->mod_revision > plan->revision && entry->lease_id == 0;
}

/* Tells whether all keys of the scope that are newer than the diff have leases. */
static bool has_only_new_leases(const struct kvctl_plan *plan)
{
    struct kvctl_source source = *plan->source;
    struct kv_arena arena;
    struct kvctl_document now = {.arena = &arena};
    struct kv_error error;
    bool result;

    source.no_content = true;
    kv_arena_init(&arena, KVCTL_DOCUMENT_BYTES_MAX);
    result = kvctl_fetch_range(&source, plan->scope, 0, &now, NULL, &error) == 0;
    for (size_t i = 0; i < now.n_entries && result; i++) {
        result = !is_conflict(plan, &now.entries[i]);
    }
    kv_arena_deinit(&arena);
    return result;
}

/* Names the keys that are not what the diff was made from. */
static int tell_changed(const struct kvctl_plan *plan)
{
    struct kv_arena arena;
    struct kvctl_document keys = {.arena = &arena};
    struct kvctl_document now = {.arena = &arena};
    FILE *err = plan->kvctl->err;
    struct kv_error error;
    int status = 0;

    fprintf(err,
            "kvctl %s: another client changed these keys first, nothing%s was applied:\n",
            plan->kvctl->args.command->name,
            plan->partly ? " more" : "");
    kv_arena_init(&arena, KVCTL_DOCUMENT_BYTES_MAX);
    for (size_t i = 0; i < plan->diff->n_changes && status == 0; i++) {
        const struct kvctl_change *change = &plan->diff->changes[i];
        struct kvctl_entry *entry = kvctl_document_add(&keys);

        if (entry) {
            *entry = change->from ? *change->from : *change->to;
            entry->mod_revision = change->from ? change->from->mod_revision : 0;
        }
    }
    status = plan->scope ? kvctl_fetch_range(plan->source, plan->scope, 0, &now, NULL, &error)
                         : kvctl_fetch_keys(plan->source, &keys, 0, &now, &error);
    if (status == 0) {
        status = kvctl_document_sort(&now, &error);
    }
    for (size_t i = 0; i < keys.n_entries && status == 0; i++) {
        const struct kvctl_entry *found = kvctl_document_find(&now, keys.entries[i].key);

        if ((found ? found->mod_revision : 0) != keys.entries[i].mod_revision) {
            fputs("  ", err);
            kvctl_print_key(err, keys.entries[i].key, kvctl_shows_names(plan->kvctl));
            fputc('\n', err);
        }
    }
    for (size_t i = 0; i < now.n_entries && status == 0 && plan->scope; i++) {
        if (is_conflict(plan, &now.entries[i]) && !kvctl_document_find(&keys, now.entries[i].key)) {
            fputs("  ", err);
            kvctl_print_key(err, now.entries[i].key, kvctl_shows_names(plan->kvctl));
            fputc('\n', err);
        }
    }
    if (status < 0) {
        fprintf(err, "  (they cannot be listed: %s)\n", error.message);
    }
    kv_arena_deinit(&arena);
    return KVCTL_NOT_MET;
}

/* Returns the exit code of a transaction's outcome, and says it. */
static int judge(const struct kvctl_plan *plan, const Kv__Reply *reply, struct kv_error *error)
{
    if (error->status == 0 && reply->result_case != KV__REPLY__RESULT_TXN) {
        kv_error_set(error, KV_INTERNAL, "the reply of the server has no result");
    }
    if (error->status < 0) {
        int code = kvctl_fail(plan->kvctl, error);

        if (error->status == KV_TOO_LARGE) {
            tell_too_large(plan);
        }
        return code;
    }
    return reply->txn->succeeded ? KVCTL_OK : tell_changed(plan);
}

static int send(struct builder *builder, int64_t *ret_revision)
{
    const struct kvctl_plan *plan = builder->plan;
    struct kv_error error = {0};
    Kv__Reply *reply;
    const struct kvctl_source *source = plan->source;
    int status = kv_call(source->client, &builder->root.request, &source->options, &reply, &error);
    int code;

    /* A busy lock in the scope would fail the last compare each time. The others suffice then. */
    if (status == 0 && plan->scope && reply->result_case == KV__REPLY__RESULT_TXN &&
        !reply->txn->succeeded && has_only_new_leases(plan)) {
        builder->txn->n_compares--;
        kv_reply_free(reply);
        status = kv_call(source->client, &builder->root.request, &source->options, &reply, &error);
    }
    code = status == KV_SPREAD ? KVCTL_SPREAD : KVCTL_SPLIT;
    if (status == 0) {
        *ret_revision = reply->revision;
    }
    if (!plan->may_split || (status != KV_TOO_LARGE && status != KV_SPREAD)) {
        code = judge(plan, reply, &error);
    }
    kv_reply_free(reply);
    return code;
}

int kvctl_plan_apply_each(const struct kvctl_plan *plan, size_t *ret_n_applied)
{
    const size_t n = plan->diff->n_changes;
    struct kvctl_diff diff = {.n_changes = 1};
    struct kvctl_plan one = {
        .kvctl = plan->kvctl, .source = plan->source, .diff = &diff, .partly = true};
    struct builder builder = {.plan = &one,
                              .root = {.kvctl = plan->kvctl, .arena = &builder.arena}};
    Kv__Txn all = KV__TXN__INIT;
    Kv__Reply *reply = NULL;
    struct kv_error error;
    int code = KVCTL_OK;

    kv_arena_init(&builder.arena, ARENA_BYTES_MAX);
    all.then = kvctl_alloc(&builder.root, n * sizeof(Kv__Request *));
    for (; all.n_then < n; all.n_then++) {
        diff.changes = &plan->diff->changes[all.n_then];
        kv__request__init(&builder.root.request);
        build(&builder);
        all.then[all.n_then] = kvctl_alloc(&builder.root, sizeof(Kv__Request));
        *all.then[all.n_then] = builder.root.request;
    }
    *ret_n_applied = 0;
    if (kvctl_ask_each(plan->source->client, &all, &plan->source->options, &reply, &error) < 0) {
        error.status = KV_OUTCOME_UNKNOWN;
        code = kvctl_fail(plan->kvctl, &error);
    }
    for (size_t i = 0; reply && i < n; i++) {
        const Kv__Reply *each = reply->txn->replies[i];

        if (each->result_case == KV__REPLY__RESULT_TXN && each->txn->succeeded) {
            ++*ret_n_applied;
        } else if (code == KVCTL_OK || kv_status_retry((int)each->code) == KV_RETRY_UNKNOWN) {
            diff.changes = &plan->diff->changes[i];
            kv_error_set(&error, -(int)each->code, "%s", each->message);
            code = code == KVCTL_OK ? judge(&one, each, &error) : KVCTL_UNKNOWN;
        }
    }
    kv_reply_free(reply);
    kv_arena_deinit(&builder.arena);
    return code;
}

int kvctl_plan_apply(const struct kvctl_plan *plan, int64_t *ret_revision)
{
    struct builder builder = {.plan = plan,
                              .root = {.kvctl = plan->kvctl, .arena = &builder.arena}};
    size_t bytes = count_bytes(plan->diff);
    int code;

    if (bytes > KV_REQUEST_BYTES_MAX) {
        return refuse_size(plan, "bytes", bytes, KV_REQUEST_BYTES_MAX);
    }
    if (plan->diff->n_changes > KV_TXN_OPERATIONS_MAX) {
        return refuse_size(plan, "keys", plan->diff->n_changes, KV_TXN_OPERATIONS_MAX);
    }
    kv_arena_init(&builder.arena, ARENA_BYTES_MAX);
    kv__request__init(&builder.root.request);
    build(&builder);
    bytes = kv__request__get_packed_size(&builder.root.request);
    if (bytes > KV_REQUEST_BYTES_MAX) {
        code = refuse_size(plan, "bytes", bytes, KV_REQUEST_BYTES_MAX);
    } else if (builder.txn->n_then > KV_TXN_OPERATIONS_MAX) {
        code = refuse_size(plan, "operations", builder.txn->n_then, KV_TXN_OPERATIONS_MAX);
    } else {
        code = send(&builder, ret_revision);
    }
    kv_arena_deinit(&builder.arena);
    return code;
}
