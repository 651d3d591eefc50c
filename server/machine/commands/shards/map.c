/* ShardGet and ShardSet: a shard's identity and its hints. Only `init` and `repair` give it slots
 * outside a move. */
#include "common/assert.h"
#include "common/math/min_max.h"
#include "server/machine/commands/shards/move.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/state/flush.h"

#include <inttypes.h>
#include <string.h>

/* ---------------------------------------------------------------- ShardGet */

/* The map has `self` itself, so it also shows what the node adds to that. */
static void describe_map(struct kv_machine *machine, Kv__ShardState *state)
{
    const struct kv_shard_table *table = machine->store.shards->table;
    Kv__ShardMap *map = state->map;

    if (table->number != 0) {
        map->shards = kv_reply_alloc(machine, KV_SHARDS_MAX * sizeof(Kv__Shard *));
        map->n_shards = kv_shard_table_list_with(table, table->number, state->self, map->shards);
    }
}

static void describe_counts(struct kv_machine *machine, Kv__ShardState *state)
{
    const struct kv_slot_count *counts = machine->store.shards->counts;

    state->n_slot_keys = state->n_slot_bytes = state->n_slot_leased_keys = KV_ALL_SLOTS;
    state->slot_keys = kv_reply_alloc(machine, KV_ALL_SLOTS * sizeof(uint64_t));
    state->slot_bytes = kv_reply_alloc(machine, KV_ALL_SLOTS * sizeof(uint64_t));
    state->slot_leased_keys = kv_reply_alloc(machine, KV_ALL_SLOTS * sizeof(uint64_t));
    for (unsigned slot = 0; slot < KV_ALL_SLOTS; slot++) {
        state->slot_keys[slot] = counts[slot].keys;
        state->slot_bytes[slot] = counts[slot].bytes;
        state->slot_leased_keys[slot] = counts[slot].leased_keys;
    }
}

KV_VALIDATE_NOTHING(shard_get)

int kv_run_shard_get(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const struct kv_shards *shards = machine->store.shards;
    struct kv_shards_message *message = kv_reply_alloc(machine, sizeof *message);
    Kv__ShardState *state = &message->state;

    kv_shards_describe(shards, message);
    state->machine_version = kv_machine_version(machine);
    answer->reply.result_case = KV__REPLY__RESULT_SHARD_GET;
    answer->reply.shard_get = state;
    if (!shards || shards->cursor) {
        state->self->keys = kv_tree_count(&machine->store.tree);
    }
    if (!shards) {
        return 0;
    }
    /* The time of an idle cluster stands still. */
    state->controller_ago_ms =
        kv_max_u64((uint64_t)machine->read_time_ms, (uint64_t)machine->cluster_time_ms) -
        (uint64_t)shards->controller_ms;
    describe_map(machine, state);
    kv_move_describe(machine, state);
    if (request->shard_get->with_counts) {
        describe_counts(machine, state);
        state->space = kv_move_space(machine);
    }
    return 0;
}

/* ---------------------------------------------------------------- ShardSet, without the state */

static int check_homes(const Kv__HomePrefixes *list, struct kv_error *ret_error)
{
    struct kv_homes homes;

    return kv_homes_of(list->prefixes, list->n_prefixes, &homes, ret_error);
}

static int require(bool holds, const char *message, struct kv_error *ret_error)
{
    return holds ? 0 : kv_error_set(ret_error, KV_INVALID, "%s", message);
}

int kv_validate_shard_set(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    const Kv__ShardSet *set = request->shard_set;
    const bool is_home = set->shard == KV_HOME_SHARD;
    struct kv_slot_set slots;
    int status;

    (void)settings;
    switch (set->change_case) {
    case KV__SHARD_SET__CHANGE_INIT:
        status = require(
            set->sharded_id != 0 && is_home, "init needs a sharded_id, and shard 1", ret_error);
        return status ? status : check_homes(set->init, ret_error);
    case KV__SHARD_SET__CHANGE_JOIN:
        status = require(set->sharded_id != 0, "join needs the sharded_id of shard 1", ret_error);
        status = status ? status : kv_shard_check_number(set->shard, ret_error);
        return status ? status : check_homes(set->join, ret_error);
    case KV__SHARD_SET__CHANGE_MODE:
        return require((unsigned)set->mode <= KV__SHARD_MODE__SHARDS_ON,
                       "the mode is off, trial or on",
                       ret_error);
    case KV__SHARD_SET__CHANGE_HOMES:
        return check_homes(set->homes, ret_error);
    case KV__SHARD_SET__CHANGE_HINTS:
        return kv_shard_check_map(set->hints, ret_error);
    case KV__SHARD_SET__CHANGE_ADD:
        return kv_shard_check_entry(set->add, ret_error);
    case KV__SHARD_SET__CHANGE_REPLACE:
        return kv_shard_check_entry(set->replace, ret_error);
    case KV__SHARD_SET__CHANGE_REMOVE:
        status = require(set->remove != KV_HOME_SHARD,
                         "shard 1 has the home slot: remove another shard",
                         ret_error);
        return status ? status : kv_shard_check_number(set->remove, ret_error);
    case KV__SHARD_SET__CHANGE_LEAVE:
        return require(
            set->leave && !is_home, "leave must be true, and is not for shard 1", ret_error);
    case KV__SHARD_SET__CHANGE_REPAIR:
        return require(kv_slot_set_of(set->repair, &slots) &&
                           (is_home || !kv_slot_set_has(&slots, KV_HOME_SLOT)),
                       "a repair gives slots from 0 to 16383",
                       ret_error);
    case KV__SHARD_SET__CHANGE_AT_BOOTSTRAP:
        return require(set->at_bootstrap, "at_bootstrap must be true", ret_error);
    case KV__SHARD_SET__CHANGE_LINK_OFFER:
    case KV__SHARD_SET__CHANGE_LINK_KEEP:
    case KV__SHARD_SET__CHANGE_LINK_FENCE:
        /* The changes of one type are at the same place. */
        return require(set->link_offer.len == KV_LINK_SECRET_BYTES,
                       "a secret of links has 32 bytes",
                       ret_error);
    case KV__SHARD_SET__CHANGE_LINK_ON:
        return require(set->link_on, "link_on must be true", ret_error);
    case KV__SHARD_SET__CHANGE_LINK_REPLACED:
        return require(set->link_replaced != 0, "link_replaced needs a cluster id", ret_error);
    default:
        return kv_error_set(ret_error, KV_INVALID, "the command names no change");
    }
}

/* ---------------------------------------------------------------- becoming a shard */

static void read_homes(const Kv__HomePrefixes *list, struct kv_homes *ret_homes)
{
    struct kv_error unused;
    const int status = kv_homes_of(list->prefixes, list->n_prefixes, ret_homes, &unused);

    KV_ASSERT(status == 0);
}

/* Takes a table that gives the keys other slots. A small store is counted at once. */
static void commit_and_count(struct kv_machine *machine, struct kv_shard_table *table)
{
    struct kv_store *store = &machine->store;

    if (store->shards) {
        kv_shards_commit(store->shards, table);
    } else {
        store->shards = kv_shards_open(table);
    }
    kv_shards_recount(store->shards, kv_slice_str(""));
    kv_shards_count(store->shards, &store->tree, machine->count_per_entry);
}

static bool is_named(const struct kv_shard_table *table, const Kv__ShardSet *set)
{
    return table && table->sharded_id != 0 && table->sharded_id == set->sharded_id &&
           table->number == set->shard;
}

static int refuse_other(const struct kv_shard_table *table,
                        const Kv__ShardSet *set,
                        struct kv_error *ret_error)
{
    if (!table || table->sharded_id == 0) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "this cluster is no shard: run kvctl shard init, or kvctl shard add");
    }
    if (table->number == 0) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "this shard was removed: kvctl shard add takes it again");
    }
    return kv_error_set(ret_error,
                        KV_CONDITION_FAILED,
                        "this is shard %u of the sharded cluster %016" PRIx64
                        ", not shard %u of %016" PRIx64 ": check the endpoints",
                        table->number,
                        table->sharded_id,
                        set->shard,
                        set->sharded_id);
}

/* A shard without slots would delete the keys, and never serve the waiters. */
static bool is_unused(const struct kv_machine *machine)
{
    return kv_tree_count(&machine->store.tree) == 0 && machine->waiters.n == 0;
}

static int
become_shard(struct kv_machine *machine, const Kv__ShardSet *set, struct kv_error *ret_error)
{
    const struct kv_shard_table *former = kv_machine_shard_table(machine);
    const bool is_init = set->change_case == KV__SHARD_SET__CHANGE_INIT;
    struct kv_shard_table *table;

    if (is_named(former, set)) {
        return 0;
    }
    if (former && (is_init ? former->sharded_id : former->number) != 0) {
        return refuse_other(former, set, ret_error);
    }
    if (former && !is_unused(machine)) {
        return kv_error_set(ret_error,
                            KV_BUSY,
                            "this cluster still deletes the keys of its former slots: try again");
    }
    if (!is_init && !is_unused(machine)) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "this cluster has %" PRIu64
                            " keys and %zu waiting clients: take an empty one as shard %u",
                            kv_tree_count(&machine->store.tree),
                            machine->waiters.n,
                            set->shard);
    }
    table = kv_shard_table_copy(NULL);
    table->sharded_id = set->sharded_id;
    table->number = set->shard;
    read_homes(is_init ? set->init : set->join, &table->homes);
    if (is_init) {
        table->mode = former ? KV__SHARD_MODE__SHARDS_ON : KV__SHARD_MODE__SHARDS_TRIAL;
        memset(table->states, KV__SLOT_STATE__SLOT_OWNED, sizeof table->states);
    }
    commit_and_count(machine, table);
    machine->store.shards->controller_ms = machine->cluster_time_ms;
    return 0;
}

static void found_without_slots(struct kv_machine *machine)
{
    if ((machine->is_first_entry || machine->is_founding_entry) && !machine->store.shards &&
        is_unused(machine)) {
        machine->store.shards = kv_shards_open(kv_shard_table_copy(NULL));
    }
}

/* ---------------------------------------------------------------- the only shard */

static int check_alone(const struct kv_store *store, struct kv_error *ret_error)
{
    if (kv_shard_table_is_alone(store->shards->table)) {
        return kv_moves_is_merging(store)
                   ? kv_error_set(
                         ret_error, KV_BUSY, "shard 1 still clears up after a move: try again")
                   : 0;
    }
    return kv_error_set(ret_error,
                        KV_CONDITION_FAILED,
                        "the mode and the home prefixes change only while shard 1 is alone and has "
                        "all slots: run kvctl shard remove for the others");
}

static int refuse_counting(struct kv_error *ret_error)
{
    return kv_error_set(ret_error, KV_BUSY, "shard 1 still counts its keys: try again");
}

static int set_mode(struct kv_machine *machine, Kv__ShardMode mode, struct kv_error *ret_error)
{
    struct kv_shards *shards = machine->store.shards;
    struct kv_shard_table *table;

    if (mode == shards->table->mode) {
        return 0;
    }
    if (check_alone(&machine->store, ret_error) != 0) {
        return ret_error->status;
    }
    if (mode == KV__SHARD_MODE__SHARDS_OFF) {
        kv_shards_close(shards);
        machine->store.shards = NULL;
        return 0;
    }
    if (mode == KV__SHARD_MODE__SHARDS_ON && shards->cursor) {
        return refuse_counting(ret_error);
    }
    table = kv_shard_table_copy(shards->table);
    table->mode = mode;
    kv_shards_commit(shards, table);
    return 0;
}

static int
set_homes(struct kv_machine *machine, const Kv__HomePrefixes *list, struct kv_error *ret_error)
{
    const struct kv_shard_table *former = kv_machine_shard_table(machine);
    struct kv_shard_table *table;
    struct kv_homes homes;

    read_homes(list, &homes);
    if (memcmp(&homes, &former->homes, sizeof homes) == 0) {
        return 0;
    }
    if (check_alone(&machine->store, ret_error) != 0) {
        return ret_error->status;
    }
    table = kv_shard_table_copy(former);
    table->homes = homes;
    commit_and_count(machine, table);
    return 0;
}

/* ---------------------------------------------------------------- the list and the hints */

/* A controller's list may be older than an `add` or `remove`. The machine does not know its own
 * cluster id. */
static void refresh_list(struct kv_shard_table *table, const Kv__ShardMap *hints)
{
    const bool has_own = hints->n_shards > 0 && hints->shards[0]->number == KV_HOME_SHARD;
    Kv__Shard *list[KV_SHARDS_MAX];
    const size_t n = has_own
                         ? kv_shard_table_list_with(table, KV_HOME_SHARD, hints->shards[0], list)
                         : kv_shard_table_list_with(table, 0, NULL, list);

    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < hints->n_shards; k++) {
            if (hints->shards[k]->number == list[i]->number &&
                hints->shards[k]->cluster_id == list[i]->cluster_id) {
                list[i] = hints->shards[k];
            }
        }
    }
    kv_shard_table_set_list(table, list, n);
}

static void set_hints(struct kv_machine *machine, const Kv__ShardSet *set)
{
    struct kv_shards *shards = machine->store.shards;
    struct kv_shard_table *table = kv_shard_table_copy(shards->table);
    const Kv__ShardMap *hints = set->hints;

    /* The shard knows more of its own slots and of its move. */
    for (size_t slot = 0; slot < hints->owners.len; slot++) {
        const uint8_t owner = hints->owners.data[slot];

        if (table->states[slot] == KV__SLOT_STATE__SLOT_AWAY && owner != 0 &&
            owner != table->number) {
            table->owners[slot] = owner;
        }
    }
    if (table->number == KV_HOME_SHARD) {
        refresh_list(table, hints);
    } else {
        kv_shard_table_set_list(table, hints->shards, hints->n_shards);
    }
    kv_shards_commit(shards, table);
    if (set->by_controller) {
        shards->controller_ms = machine->cluster_time_ms;
    }
}

/* NULL: they have none in common. */
static const char *shared_address(const Kv__Shard *a, const Kv__Shard *b)
{
    for (size_t i = 0; i < a->n_members; i++) {
        const char *address = a->members[i]->client_address;

        for (size_t k = 0; k < b->n_members && address[0] != '\0'; k++) {
            if (strcmp(address, b->members[k]->client_address) == 0) {
                return address;
            }
        }
    }
    return NULL;
}

/* Restored shards may have exchanged their addresses, and are replaced one by one. */
static int check_new_entry(const struct kv_shard_table *table,
                           const Kv__Shard *entry,
                           bool replaces,
                           struct kv_error *ret_error)
{
    const Kv__Shard *former = kv_shard_table_find(table, entry->number);

    for (size_t i = 0; i < table->n_shards; i++) {
        const Kv__Shard *other = table->shards[i];
        const bool is_same = other->cluster_id == entry->cluster_id;
        const char *address = replaces || is_same ? NULL : shared_address(other, entry);

        if (is_same && other != former) {
            return kv_error_set(ret_error,
                                KV_EXISTS,
                                "this cluster is shard %u already: see kvctl shard list",
                                other->number);
        }
        if (address) {
            return kv_error_set(ret_error,
                                KV_EXISTS,
                                "shard %u has the address %s: if it was restored or has lost its "
                                "data, run kvctl shard repair",
                                other->number,
                                address);
        }
    }
    if (!replaces &&
        (former ? former->cluster_id != entry->cluster_id : entry->number == KV_HOME_SHARD)) {
        return kv_error_set(ret_error,
                            KV_EXISTS,
                            "another cluster is shard %u: take another number",
                            entry->number);
    }
    return 0;
}

static int
change_list(struct kv_shards *shards, const Kv__ShardSet *set, struct kv_error *ret_error)
{
    const bool replaces = set->change_case == KV__SHARD_SET__CHANGE_REPLACE;
    Kv__Shard *entry = replaces                                        ? set->replace
                       : set->change_case == KV__SHARD_SET__CHANGE_ADD ? set->add
                                                                       : NULL;
    const uint32_t number = entry ? entry->number : set->remove;
    Kv__Shard *list[KV_SHARDS_MAX];
    struct kv_shard_table *table;

    if (shards->table->number != KV_HOME_SHARD) {
        return kv_error_set(
            ret_error, KV_CONDITION_FAILED, "shard 1 keeps the list of shards: ask it");
    }
    if (number != KV_HOME_SHARD && !kv_shard_table_is_on(shards->table)) {
        return kv_error_set(
            ret_error, KV_CONDITION_FAILED, "shard 1 is on trial: run kvctl shard on first");
    }
    if (entry && check_new_entry(shards->table, entry, replaces, ret_error) != 0) {
        return KV_EXISTS;
    }
    table = kv_shard_table_copy(shards->table);
    kv_shard_table_set_list(table, list, kv_shard_table_list_with(table, number, entry, list));
    for (unsigned slot = 0; slot < KV_SLOTS && !entry; slot++) {
        table->owners[slot] = table->owners[slot] == number ? 0 : table->owners[slot];
    }
    kv_shards_commit(shards, table);
    return 0;
}

static int leave(struct kv_shards *shards, struct kv_error *ret_error)
{
    Kv__Shard *list[KV_SHARDS_MAX];
    struct kv_shard_table *table;

    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (shards->table->states[slot] != KV__SLOT_STATE__SLOT_AWAY) {
            return kv_error_set(ret_error,
                                KV_CONDITION_FAILED,
                                "shard %u has slot %u, or moves it: run kvctl shard remove again",
                                shards->table->number,
                                slot);
        }
    }
    table = kv_shard_table_copy(shards->table);
    kv_shard_table_set_list(
        table, list, kv_shard_table_list_with(table, table->number, NULL, list));
    table->number = 0;
    kv_shard_table_unlink(table);
    table->needs_repair = false;
    kv_shards_commit(shards, table);
    return 0;
}

/* ---------------------------------------------------------------- repair */

/* The keys of such a slot are incomplete or old. */
static bool is_foreign(unsigned state)
{
    return state == KV__SLOT_STATE__SLOT_AWAY || state == KV__SLOT_STATE__SLOT_INCOMING;
}

static int repair(struct kv_machine *machine, ProtobufCBinaryData slots, struct kv_error *ret_error)
{
    struct kv_store *store = &machine->store;
    struct kv_shards *shards = store->shards;
    struct kv_shard_table *table;
    bool gains = false;

    if (!kv_shard_table_is_on(shards->table)) {
        return 0;
    }
    if (shards->cursor) {
        return refuse_counting(ret_error);
    }
    /* Even if the rest has to wait: only then does the sweep take the incoming keys. */
    if (kv_moves_stage(store) == KV_MOVE_RECEIVING) {
        kv_move_close(store, KV__MOVE_OUTCOME__MOVE_REFUSED);
    }
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (kv_slot_is_listed(slots, slot) && is_foreign(shards->table->states[slot]) &&
            shards->counts[slot].keys > 0) {
            return kv_error_set(ret_error,
                                KV_BUSY,
                                "shard %u still deletes old keys of slot %u: try again",
                                shards->table->number,
                                slot);
        }
    }
    if (shards->table->needs_repair) {
        kv_leases_resume(&machine->leases, machine->cluster_time_ms);
    }
    table = kv_shard_table_copy(shards->table);
    for (unsigned slot = 0; slot < KV_ALL_SLOTS; slot++) {
        const bool owns =
            slot == KV_HOME_SLOT ? table->number == KV_HOME_SHARD : kv_slot_is_listed(slots, slot);

        gains |= owns && is_foreign(table->states[slot]);
        table->states[slot] = owns ? KV__SLOT_STATE__SLOT_OWNED : KV__SLOT_STATE__SLOT_AWAY;
    }
    table->needs_repair = table->is_replaced = false;
    shards->handovers += memcmp(table->states, shards->table->states, sizeof table->states) != 0;
    kv_shards_commit(shards, table);
    kv_move_abandon(machine);
    kv_wait_end_moved(machine);
    /* As after a takeover: the past of these slots was hidden. */
    if (gains) {
        kv_past_compact(store, store->revision, false);
        kv_deletions_forget_before(&store->deletions, store->revision + 1);
    }
    return 0;
}

/* ---------------------------------------------------------------- links */

static const struct kv_link_secret *secret_of(ProtobufCBinaryData field)
{
    return (const struct kv_link_secret *)field.data;
}

/* False: the shard lacks the secret for the change. */
static bool change_links(struct kv_shard_table *table, const Kv__ShardSet *set)
{
    struct kv_link_secrets *secrets = &table->links.secrets;

    switch (set->change_case) {
    case KV__SHARD_SET__CHANGE_LINK_OFFER:
        kv_link_add_secret(secrets, secret_of(set->link_offer));
        return true;
    case KV__SHARD_SET__CHANGE_LINK_KEEP:
        if (!kv_link_has_secret(secrets, secret_of(set->link_keep))) {
            return false;
        }
        *secrets = (struct kv_link_secrets){1, {*secret_of(set->link_keep)}};
        return true;
    case KV__SHARD_SET__CHANGE_LINK_ON:
        table->is_linked = true;
        return secrets->n > 0;
    default:
        kv_link_add_replaced(&table->links, set->link_replaced);
        return true;
    }
}

static int set_links(struct kv_shards *shards, const Kv__ShardSet *set, struct kv_error *ret_error)
{
    struct kv_shard_table *table;

    if (shards->table->needs_repair) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "shard %u %s",
                            set->shard,
                            kv_shard_stop_text(shards->table->is_replaced));
    }
    table = kv_shard_table_copy(shards->table);
    if (!change_links(table, set)) {
        kv_shard_table_release(table);
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "shard %u lacks this secret of links: run kvctl shard link again",
                            set->shard);
    }
    kv_shards_commit(shards, table);
    return 0;
}

/* A repair gives other secrets, so a late request cannot stop a shard that was taken back. */
static void fence(struct kv_machine *machine, const struct kv_link_secret *secret)
{
    struct kv_shards *shards = machine->store.shards;

    if (kv_shard_table_is_on(shards->table) &&
        kv_link_has_secret(&shards->table->links.secrets, secret)) {
        struct kv_shard_table *table = kv_shard_table_copy(shards->table);

        kv_shard_table_unlink(table);
        table->needs_repair = table->is_replaced = true;
        kv_shards_commit(shards, table);
        kv_wait_end_moved(machine);
    }
}

/* ---------------------------------------------------------------- ShardSet */

/* Tells whether the change is done, and has taken the name from the shard. */
static bool has_ended_shard(const struct kv_shard_table *table, const Kv__ShardSet *set)
{
    if (!table) {
        return set->change_case == KV__SHARD_SET__CHANGE_MODE &&
               set->mode == KV__SHARD_MODE__SHARDS_OFF;
    }
    return set->change_case == KV__SHARD_SET__CHANGE_LEAVE && table->number == 0 &&
           table->sharded_id == set->sharded_id;
}

int kv_run_shard_set(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__ShardSet *set = request->shard_set;
    const struct kv_shard_table *table = kv_machine_shard_table(machine);
    struct kv_error *error = &answer->refusal.error;

    if (kv_machine_version(machine) < KV_SHARDS_VERSION) {
        return kv_error_set(
            error, KV_UNSUPPORTED, "shards are not active yet: upgrade the cluster");
    }
    if (kv_flush_check_idle(&machine->store, error) != 0) {
        return KV_BUSY;
    }
    if (set->change_case == KV__SHARD_SET__CHANGE_AT_BOOTSTRAP) {
        found_without_slots(machine);
        return 0;
    }
    if (set->change_case == KV__SHARD_SET__CHANGE_INIT ||
        set->change_case == KV__SHARD_SET__CHANGE_JOIN) {
        return become_shard(machine, set, error);
    }
    if (has_ended_shard(table, set)) {
        return 0;
    }
    if (!is_named(table, set) ||
        (table->number == 0 && set->change_case != KV__SHARD_SET__CHANGE_HINTS)) {
        return refuse_other(table, set, error);
    }
    switch (set->change_case) {
    case KV__SHARD_SET__CHANGE_MODE:
        return set_mode(machine, set->mode, error);
    case KV__SHARD_SET__CHANGE_HOMES:
        return set_homes(machine, set->homes, error);
    case KV__SHARD_SET__CHANGE_HINTS:
        set_hints(machine, set);
        return 0;
    case KV__SHARD_SET__CHANGE_LEAVE:
        return leave(machine->store.shards, error);
    case KV__SHARD_SET__CHANGE_REPAIR:
        if (set->handovers_below != 0 && machine->store.shards->handovers >= set->handovers_below) {
            return kv_error_set(
                error,
                KV_CONDITION_FAILED,
                "the slots of shard %u have changed since the plan: run kvctl shard repair again",
                table->number);
        }
        return repair(machine, set->repair, error);
    case KV__SHARD_SET__CHANGE_LINK_OFFER:
    case KV__SHARD_SET__CHANGE_LINK_KEEP:
    case KV__SHARD_SET__CHANGE_LINK_ON:
    case KV__SHARD_SET__CHANGE_LINK_REPLACED:
        return set_links(machine->store.shards, set, error);
    case KV__SHARD_SET__CHANGE_LINK_FENCE:
        fence(machine, secret_of(set->link_fence));
        return 0;
    default:
        return change_list(machine->store.shards, set, error);
    }
}
