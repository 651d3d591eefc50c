#include "server/machine/commands/shards/slots.h"

#include "server/machine/commands/command.h"
#include "server/machine/store/deadlines.h"

enum {
    EXAMPLE_LOOKS_MAX = 4096, /* at leased keys, for a report */
    /* Values of routed_slot. */
    NOT_ROUTED_YET = KV_ALL_SLOTS,
    NO_SLOT_YET,
    REPORTED, /* on trial a request counts once */
};

const struct kv_shards *kv_machine_shards(const struct kv_machine *machine)
{
    return machine->store.shards;
}

const struct kv_shard_table *kv_machine_shard_table(const struct kv_machine *machine)
{
    return machine->store.shards ? machine->store.shards->table : NULL;
}

void kv_machine_on_slot_trial(struct kv_machine *machine, kv_slot_trial_fn fn, void *arg)
{
    machine->on_slot_trial = fn;
    machine->on_slot_trial_arg = arg;
}

int kv_check_listed_range(const Kv__KeyRange *range,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    struct kv_slot_set slots;
    Kv__KeyRange bare;

    if (!range || !kv_range_lists_slots(range)) {
        return kv_check_range(range, settings, ret_error);
    }
    if (!kv_slot_set_of(range->slots, &slots)) {
        return kv_error_set(
            ret_error, KV_INVALID, "a range lists slots from 0 to %d", KV_HOME_SLOT);
    }
    bare = *range;
    bare.slots.len = 0;
    bare.served_slots = false;
    return kv_check_range(&bare, settings, ret_error);
}

/* ---------------------------------------------------------------- the check */

struct check {
    const struct kv_shard_table *table;
    struct kv_refusal *refusal;
    /* For the report of a trial. */
    struct kv_machine *machine; /* NULL: none is made */
    uint64_t identity;
    const struct kv_slot_count *counts; /* that the request is about to change; may be NULL */
};

static int check_slot(const struct check *check, unsigned slot)
{
    if (check->counts) {
        __builtin_prefetch(&check->counts[slot], 1);
    }
    return kv_shard_table_serves(check->table, slot)
               ? 0
               : kv_shard_table_moved(
                     check->table, slot, &check->refusal->hint, &check->refusal->error);
}

static int check_listed(void *arg, const struct kv_need *need)
{
    const struct check *check = arg;
    const ProtobufCBinaryData slots = need->range->slots;

    for (unsigned i = 0; i < slots.len && i < KV_SLOT_SET_BYTES; i++) {
        const unsigned lacking = slots.data[i] & ~(unsigned)check->table->served.bits[i];

        if (lacking != 0) {
            const unsigned slot = 8 * i + (unsigned)__builtin_ctz(lacking);

            return slot < KV_ALL_SLOTS ? check_slot(check, slot) : 0;
        }
    }
    /* An empty answer would say that the keys of its slots are gone. */
    return check->table->needs_repair ? check_slot(check, 0) : 0;
}

static void
report(const struct check *check, Kv__Request__CommandCase command, const struct kv_route *route)
{
    struct kv_machine *machine = check->machine;
    const struct kv_user *user = kv_users_identify(&machine->users, check->identity);

    machine->on_slot_trial(machine->on_slot_trial_arg,
                           &(struct kv_slot_refusal){.reason = kv_spread_name(route->spread),
                                                     .user = user ? user->record->name : "",
                                                     .command = command,
                                                     .example = route->name,
                                                     .other = route->other,
                                                     .count = 1});
}

/* A shard on trial serves all slots. */
static int check_route(const struct check *check,
                       Kv__Request__CommandCase command,
                       const struct kv_route *route)
{
    if (route->kind != KV_ROUTE_SPREAD) {
        return route->kind == KV_ROUTE_SLOT ? check_slot(check, route->slot) : 0;
    }
    if (kv_shard_table_is_on(check->table)) {
        return kv_route_refuse(route, &check->refusal->error);
    }
    if (check->machine && check->machine->on_slot_trial) {
        report(check, command, route);
    }
    return 0;
}

static struct kv_route route_of(const struct kv_shard_table *table, const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_TXN && kv_slots_share_messages(table)
               ? kv_linked_txn_slot(&table->homes, request)
               : kv_command_slot(&table->homes, request);
}

/* Validation has bounded the depth. */
static int check_request(struct check *check, const Kv__Request *request)
{
    struct kv_route route;
    int status = 0;

    if (!check->table) {
        return 0;
    }
    if (request->command_case == KV__REQUEST__COMMAND_TXN && request->txn->is_group) {
        for (size_t i = 0; i < request->txn->n_then && status == 0; i++) {
            status = check_request(check, request->txn->then[i]);
            check->refusal->hint.operation = status != 0 ? (uint32_t)i : 0;
        }
        return status;
    }
    route = route_of(check->table, request);
    return route.kind == KV_ROUTE_LISTED ? kv_command_needs(request, check_listed, check)
                                         : check_route(check, request->command_case, &route);
}

static int
check_need(struct check *check, Kv__Request__CommandCase command, const struct kv_need *need)
{
    struct kv_route route;

    if (!check->table) {
        return 0;
    }
    route = kv_need_slot(&check->table->homes, need);
    return route.kind == KV_ROUTE_LISTED ? check_listed(check, need)
                                         : check_route(check, command, &route);
}

int kv_slots_judge(const struct kv_shard_table *table,
                   const Kv__Request *request,
                   struct kv_refusal *refusal)
{
    return check_request(&(struct check){.table = table, .refusal = refusal}, request);
}

int kv_slots_judge_need(const struct kv_shard_table *table,
                        const struct kv_need *need,
                        struct kv_refusal *refusal)
{
    return check_need(
        &(struct check){.table = table, .refusal = refusal}, KV__REQUEST__COMMAND__NOT_SET, need);
}

int kv_machine_check_slots(struct kv_machine *machine,
                           const Kv__Request *request,
                           struct kv_refusal *refusal)
{
    struct check check = {
        kv_machine_shard_table(machine), refusal, machine, request->identity, NULL};

    return check_request(&check, request);
}

int kv_machine_check_need_slot(struct kv_machine *machine,
                               uint64_t identity,
                               Kv__Request__CommandCase command,
                               const struct kv_need *need,
                               struct kv_refusal *refusal)
{
    struct check check = {kv_machine_shard_table(machine), refusal, machine, identity, NULL};

    return check_need(&check, command, need);
}

/* ---------------------------------------------------------------- the running command */

static struct check check_of_caller(struct kv_machine *machine, struct kv_refusal *refusal)
{
    return (struct check){machine->store.shards->table,
                          refusal,
                          machine->is_asked ? machine : NULL,
                          machine->caller.identity,
                          machine->reading ? NULL : machine->store.shards->counts};
}

int kv_slots_check(struct kv_machine *machine,
                   const Kv__Request *request,
                   struct kv_refusal *refusal)
{
    struct check check = check_of_caller(machine, refusal);

    return check_request(&check, request);
}

void kv_slots_enter(struct kv_machine *machine, const Kv__Request *request)
{
    machine->routed = request;
    machine->routed_slot = NOT_ROUTED_YET;
}

/* Only a request with a script or a message comes here, so no other one is folded twice. */
static unsigned routed_slot(struct kv_machine *machine)
{
    if (machine->routed_slot == NOT_ROUTED_YET) {
        const struct kv_route route = route_of(machine->store.shards->table, machine->routed);

        machine->routed_slot = route.kind == KV_ROUTE_SLOT  ? route.slot
                               : route.kind == KV_ROUTE_ANY ? NO_SLOT_YET
                                                            : REPORTED;
    }
    return machine->routed_slot;
}

bool kv_slots_is_stray(struct kv_machine *machine, const Kv__Request *publish)
{
    const struct kv_shard_table *table = machine->store.shards->table;
    const struct kv_slice name = kv_slice_of_proto(publish->publish->topic);

    return publish != machine->routed && kv_slots_share_messages(table) &&
           kv_message_is_plain(publish->publish) && routed_slot(machine) < KV_ALL_SLOTS &&
           routed_slot(machine) != kv_slot_of(&table->homes, name) && !kv_channel_is_local(name);
}

int kv_slots_check_call(struct kv_machine *machine,
                        const Kv__Request *call,
                        struct kv_refusal *refusal)
{
    const struct check check = check_of_caller(machine, refusal);
    const unsigned slot = routed_slot(machine);
    struct kv_route route = kv_operation_slot(&check.table->homes, call);

    if (slot == REPORTED || route.kind == KV_ROUTE_ANY ||
        (call->command_case == KV__REQUEST__COMMAND_PUBLISH && kv_slots_is_stray(machine, call))) {
        return 0;
    }
    if (route.kind == KV_ROUTE_SLOT && slot == NO_SLOT_YET) {
        machine->routed_slot = route.slot;
    } else if (route.kind == KV_ROUTE_SLOT && route.slot != slot) {
        route.kind = KV_ROUTE_SPREAD;
        route.spread = KV_SPREAD_CALL;
        route.other_slot = slot;
    }
    if (route.kind == KV_ROUTE_SPREAD && !kv_shard_table_is_on(check.table)) {
        machine->routed_slot = REPORTED;
        if (route.spread == KV_SPREAD_CALL) {
            route.other = kv_command_slot(&check.table->homes, machine->routed).name;
        }
    }
    return check_route(&check, KV__REQUEST__COMMAND_SCRIPT, &route);
}

/* ---------------------------------------------------------------- the report */

/* Looks at entries that are spread evenly over the index. */
static struct kv_slice find_leased_example(const struct kv_store *store)
{
    const uint64_t n = kv_tree_count(&store->lease_keys);

    for (uint64_t i = 0; i < n; i += 1 + n / EXAMPLE_LOOKS_MAX) {
        const struct kv_slice key = kv_deadlines_key(kv_tree_nth(&store->lease_keys, i));

        if (!kv_homes_have(&store->shards->table->homes, key)) {
            return key;
        }
    }
    return kv_slice_str("");
}

void kv_machine_find_outside_home(struct kv_machine *machine, kv_slot_trial_fn fn, void *arg)
{
    const struct kv_shards *shards = machine->store.shards;
    const size_t mark = kv_copies_mark(&machine->store.copies);
    struct kv_slot_refusal leased = {.reason = "leased-keys", .user = ""};
    struct kv_slot_refusal topics = {.reason = "retained-topics", .user = ""};
    const struct kv_record *topic;
    struct kv_tree_cursor cursor;

    if (!shards) {
        return;
    }
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        leased.count += shards->counts[slot].leased_keys;
    }
    if (leased.count > 0) {
        leased.example = find_leased_example(&machine->store);
        fn(arg, &leased);
    }
    kv_copies_rewind(&machine->store.copies, mark);
    /* The setting topic-limit bounds this walk. */
    kv_tree_seek_first(&machine->topics.names, &cursor);
    for (; (topic = kv_tree_cursor_get(&cursor)); kv_tree_next(&cursor)) {
        if (!kv_homes_have(&shards->table->homes, kv_record_key(topic))) {
            topics.example = kv_record_key(topic);
            topics.count++;
        }
    }
    if (topics.count > 0) {
        fn(arg, &topics);
    }
}
