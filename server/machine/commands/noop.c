/* N1 An operation that writes runs dry only with a *proof*: a condition on the state under which
 *    its handler changes nothing. Transactions and scripts need none, but their operations do.
 * N2 A dry run does not see a due key or lease, because an entry would expire it first.
 * N3 A dry run uses no random number, and its scripts do not read the clock. A second draw in the
 *    log would bias the choice, and a time that is not logged can go back with a new leader.
 * N4 Testing a proof counts no work and no memory, so a script of the log may do it, too. */
#include "server/machine/commands/noop.h"

#include "common/assert.h"
#include "common/inline.h"
#include "server/machine/commands/command.h"
#include "server/machine/commands/notices.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/state/due.h"
#include "server/machine/types/map.h"
#include "server/machine/types/zset.h"

enum {
    READ_TIME_VERSION = 11, /* of the machine: from then on, a read index has a time */
    NAMES_MAX = 16,         /* keys or elements of a proof: bounds the look-ups before a change */
    LOOK_WORK_MAX = 256,    /* operations and compared keys of a look */
    LOOK_MISSES_MAX = 16,   /* in a row; then a connection gets ... */
    LOOK_PERIOD = 16,       /* ... one look for so many writes */
    /* A script has a saturating counter of failed dry runs, as a branch predictor has. */
    SCRIPT_MISSES_MAX = 3,
    SCRIPT_MISSES_DRY = 1, /* up to this count it runs dry */
};

/* ---------------------------------------------------------------- proofs */

enum proof_kind {
    PROOF_NONE,
    PROOF_KEYS_ABSENT,
    PROOF_KEY_PRESENT,
    PROOF_NAMES_ABSENT, /* in the collection */
    PROOF_NAMES_PRESENT,
    PROOF_PUT,    /* its condition fails */
    PROOF_DELETE, /* its keys are absent, and its ranges are empty */
};

/* Borrows from the request. */
struct proof {
    enum proof_kind kind;
    enum kv_machine_type type; /* of the collection */
    const ProtobufCBinaryData *key;
    const ProtobufCBinaryData *names; /* of PROOF_KEYS_ABSENT: the keys */
    size_t n;
};

static struct proof key_absent(const ProtobufCBinaryData *key, bool applies)
{
    return (struct proof){.kind = applies ? PROOF_KEYS_ABSENT : PROOF_NONE, .names = key, .n = 1};
}

static struct proof names_absent(enum kv_machine_type type,
                                 const ProtobufCBinaryData *key,
                                 const ProtobufCBinaryData *names,
                                 size_t n)
{
    return (struct proof){PROOF_NAMES_ABSENT, type, key, names, n};
}

static struct proof proof_of_pop(const Kv__Request *request)
{
    const struct kv_command_wait pop = kv_command_wait(request);

    return (struct proof){.kind = pop.block_ms == 0 ? PROOF_KEYS_ABSENT : PROOF_NONE,
                          .names = pop.keys,
                          .n = pop.n_keys};
}

/* One field decides for all. */
static struct proof proof_of_hash_set(const Kv__HashSet *set)
{
    if (set->n_fields == 0 || !(set->if_absent || set->if_present)) {
        return (struct proof){};
    }
    return (struct proof){set->if_absent ? PROOF_NAMES_PRESENT : PROOF_NAMES_ABSENT,
                          KV_MACHINE_TYPE_HASH,
                          &set->key,
                          &set->fields[0]->name,
                          1};
}

static struct proof proof_of_zset_add(const Kv__ZSetAdd *add)
{
    if (add->n_members != 1 || !(add->if_absent || add->if_present)) {
        return (struct proof){};
    }
    return (struct proof){add->if_absent ? PROOF_NAMES_PRESENT : PROOF_NAMES_ABSENT,
                          KV_MACHINE_TYPE_ZSET,
                          &add->key,
                          &add->members[0]->member,
                          1};
}

static struct proof proof_of_collection(const Kv__Request *request)
{
    const Kv__HashDelete *hash = request->hash_delete;
    const Kv__SetAdd *add = request->set_add;
    const Kv__SetRemove *set = request->set_remove;
    const Kv__ZSetRemove *zset = request->zset_remove;

    switch (request->command_case) {
    case KV__REQUEST__COMMAND_HASH_SET:
        return proof_of_hash_set(request->hash_set);
    case KV__REQUEST__COMMAND_HASH_DELETE:
        return names_absent(KV_MACHINE_TYPE_HASH, &hash->key, hash->fields, hash->n_fields);
    case KV__REQUEST__COMMAND_LIST_POP:
    case KV__REQUEST__COMMAND_LIST_MOVE:
    case KV__REQUEST__COMMAND_ZSET_POP:
        return proof_of_pop(request);
    case KV__REQUEST__COMMAND_LIST_PUSH:
        return key_absent(&request->list_push->key, request->list_push->if_present);
    case KV__REQUEST__COMMAND_LIST_REMOVE:
        return key_absent(&request->list_remove->key, true);
    case KV__REQUEST__COMMAND_LIST_TRIM:
        return key_absent(&request->list_trim->key, true);
    case KV__REQUEST__COMMAND_SET_ADD:
        return (struct proof){
            PROOF_NAMES_PRESENT, KV_MACHINE_TYPE_SET, &add->key, add->members, add->n_members};
    case KV__REQUEST__COMMAND_SET_REMOVE:
        return names_absent(KV_MACHINE_TYPE_SET, &set->key, set->members, set->n_members);
    case KV__REQUEST__COMMAND_SET_POP:
        return key_absent(&request->set_pop->key, true);
    case KV__REQUEST__COMMAND_ZSET_ADD:
        return proof_of_zset_add(request->zset_add);
    case KV__REQUEST__COMMAND_ZSET_REMOVE:
        return names_absent(KV_MACHINE_TYPE_ZSET, &zset->key, zset->members, zset->n_members);
    case KV__REQUEST__COMMAND_ZSET_REMOVE_RANGE:
        return key_absent(&request->zset_remove_range->key, true);
    default:
        return (struct proof){};
    }
}

static KV_INLINE struct proof proof_of(const Kv__Request *request)
{
    const Kv__PutMany *many = request->put_many;

    switch (request->command_case) {
    case KV__REQUEST__COMMAND_PUT:
        return (struct proof){.kind = request->put->condition_case == KV__PUT__CONDITION__NOT_SET
                                          ? PROOF_NONE
                                          : PROOF_PUT};
    case KV__REQUEST__COMMAND_PUT_MANY:
        return (struct proof){.kind = many->if_absent ? PROOF_KEY_PRESENT : PROOF_NONE,
                              .key = &many->pairs[0]->key};
    case KV__REQUEST__COMMAND_APPEND:
        return key_absent(&request->append->key, request->append->if_present);
    case KV__REQUEST__COMMAND_COUNTER_ADD:
        return key_absent(&request->counter_add->key, request->counter_add->if_present);
    case KV__REQUEST__COMMAND_GETDEL:
        return key_absent(&request->getdel->key, true);
    case KV__REQUEST__COMMAND_DELETE:
        return (struct proof){.kind = PROOF_DELETE};
    case KV__REQUEST__COMMAND_RENAME:
        return key_absent(&request->rename->key, true);
    case KV__REQUEST__COMMAND_EXPIRE:
        return key_absent(&request->expire->key, true);
    case KV__REQUEST__COMMAND_PERSIST:
        return key_absent(&request->persist->key, true);
    default:
        return proof_of_collection(request);
    }
}

static bool are_absent(const struct kv_store *store, const ProtobufCBinaryData *keys, size_t n)
{
    bool result = n <= NAMES_MAX;

    for (size_t i = 0; i < n && result; i++) {
        result = !kv_store_peek(store, kv_slice_of_proto(keys[i]));
    }
    return result;
}

static bool names_hold(struct kv_store *store, const struct proof *proof)
{
    const struct kv_record *record = kv_store_peek(store, kv_slice_of_proto(*proof->key));
    const bool is_wanted = proof->kind == PROOF_NAMES_PRESENT;
    struct kv_collection collection;
    bool result = proof->n <= NAMES_MAX;
    double score;

    if (!record || record->type != proof->type) {
        return !record && !is_wanted;
    }
    kv_collection_view(store, record, &collection);
    for (size_t i = 0; i < proof->n && result; i++) {
        const struct kv_slice name = kv_slice_of_proto(proof->names[i]);

        /* N4: the look-up of a longer name counts memory. */
        result = name.size <= KV_KEY_BYTES_MAX &&
                 is_wanted == (proof->type == KV_MACHINE_TYPE_ZSET
                                   ? kv_machine_zset_find(&collection, name, &score)
                                   : kv_map_has(&collection, name));
    }
    return result;
}

static bool
has_other_value(struct kv_store *store, const struct kv_record *record, struct kv_slice value)
{
    struct kv_string string;

    if (!record || record->type != KV_MACHINE_TYPE_STRING) {
        return !record;
    }
    string = kv_string_open(store, record);
    return !kv_string_is_paged(&string) &&
           !kv_slice_equal(kv_slice_of(string.flat, string.size), value);
}

static bool put_fails(struct kv_machine *machine, const Kv__Put *put)
{
    const struct kv_record *record = kv_store_peek(&machine->store, kv_slice_of_proto(put->key));

    /* N2: a due lease gives another error. */
    if (put->expiry_case == KV__PUT__EXPIRY_LEASE_ID &&
        kv_leases_deadline_ms(&machine->leases, put->lease_id, INT64_MAX) <
            machine->cluster_time_ms) {
        return false;
    }
    switch (put->condition_case) {
    case KV__PUT__CONDITION_IF_ABSENT:
        return put->if_absent && record;
    case KV__PUT__CONDITION_IF_PRESENT:
        return put->if_present && !record;
    case KV__PUT__CONDITION_IF_MOD_REVISION:
        return put->if_mod_revision != (record ? record->mod_revision : 0);
    case KV__PUT__CONDITION_IF_VALUE:
        return has_other_value(&machine->store, record, kv_slice_of_proto(put->if_value));
    default:
        return false;
    }
}

/* The flush of an empty database still notifies the clients of all nodes. */
static bool deletes_nothing(const struct kv_machine *machine, const Kv__Delete *command)
{
    bool result = !command->gradual && !command->only_asks && command->n_ranges <= 1 &&
                  are_absent(&machine->store, command->keys, command->n_keys);
    uint64_t first;

    return result &&
           (command->n_ranges == 0 || (!kv_notices_is_flush(command, false) &&
                                       kv_count_keys(machine, command->ranges[0], &first) == 0));
}

static bool holds(struct kv_machine *machine, const Kv__Request *request, const struct proof *proof)
{
    struct kv_store *store = &machine->store;
    const size_t mark = kv_copies_mark(&store->copies);
    bool result = false;

    switch (proof->kind) {
    case PROOF_KEYS_ABSENT:
        result = are_absent(store, proof->names, proof->n);
        break;
    case PROOF_KEY_PRESENT:
        result = !are_absent(store, proof->key, 1);
        break;
    case PROOF_NAMES_ABSENT:
    case PROOF_NAMES_PRESENT:
        result = names_hold(store, proof);
        break;
    case PROOF_PUT:
        result = put_fails(machine, request->put);
        break;
    case PROOF_DELETE:
        result = deletes_nothing(machine, request->delete_);
        break;
    case PROOF_NONE:
        break;
    }
    kv_copies_rewind(&store->copies, mark);
    return result;
}

/* Tells whether an operation may run dry, apart from the operations within it. */
static bool may_run_dry(struct kv_machine *machine, const Kv__Request *operation)
{
    struct proof proof;

    switch (operation->command_case) {
    case KV__REQUEST__COMMAND_TXN:
        /* A long one makes room in the history before it begins. */
        return operation->txn->n_then <= KV_READ_ELEMENTS;
    case KV__REQUEST__COMMAND_SCRIPT:
        return true;
    case KV__REQUEST__COMMAND_KEY_RANDOM:
    case KV__REQUEST__COMMAND_HASH_RANDOM:
    case KV__REQUEST__COMMAND_SET_RANDOM:
    case KV__REQUEST__COMMAND_ZSET_RANDOM:
        return false; /* N3 */
    default:
        proof = proof_of(operation);
        return proof.kind == PROOF_NONE ? !kv_command_writes(operation)
                                        : holds(machine, operation, &proof);
    }
}

/* ---------------------------------------------------------------- looks */

/* Scripts that share a counter spoil only each other's looks. */
static uint8_t *misses_of(struct kv_machine *machine, const Kv__Script *script)
{
    /* The SHA1 and the name of a function lie in the same union. */
    return &machine->script_misses[XXH3_64bits(script->text.data, script->text.len) %
                                   sizeof machine->script_misses];
}

/* Validation bounds the depth. */
static bool look(struct kv_machine *machine, const Kv__Request *request)
{
    const Kv__Txn *txn = request->txn;
    bool result = ++machine->store.work <= LOOK_WORK_MAX && may_run_dry(machine, request);
    bool succeeds = true;
    struct kv_answer unused;

    if (request->command_case == KV__REQUEST__COMMAND_SCRIPT) {
        return result && *misses_of(machine, request->script) <= SCRIPT_MISSES_DRY;
    }
    if (request->command_case != KV__REQUEST__COMMAND_TXN) {
        return result;
    }
    for (size_t i = 0; i < txn->n_compares && succeeds && result; i++) {
        /* A digest reads all of a long string before its work is counted. */
        result = txn->compares[i]->operand_case != KV__COMPARE__OPERAND_DIGEST &&
                 kv_compare(machine, txn->compares[i], &unused, &succeeds) == 0;
    }
    for (size_t i = 0; i < (succeeds ? txn->n_then : txn->n_otherwise) && result; i++) {
        result = look(machine, succeeds ? txn->then[i] : txn->otherwise[i]);
    }
    return result;
}

/* On trial, users and shards count their refusals, and would count those of a failed dry run twice.
 */
static bool allows_dry_runs(const struct kv_machine *machine)
{
    const struct kv_shard_table *table = kv_machine_shard_table(machine);

    return kv_machine_version(machine) >= READ_TIME_VERSION && !kv_machine_is_flushing(machine) &&
           machine->users.mode != KV__AUTH_MODE__AUTH_TRIAL &&
           (!table || kv_shard_table_is_on(table));
}

KV_INLINE bool kv_machine_looks_like_noop(struct kv_machine *machine,
                                          const Kv__Request *request,
                                          uint8_t *n_misses)
{
    const bool is_script = request->command_case == KV__REQUEST__COMMAND_SCRIPT;
    const bool is_txn = request->command_case == KV__REQUEST__COMMAND_TXN;
    const struct proof proof = proof_of(request);

    if (is_script) {
        return *misses_of(machine, request->script) <= SCRIPT_MISSES_DRY &&
               allows_dry_runs(machine);
    }
    if (proof.kind == PROOF_NONE && !is_txn) {
        return false;
    }
    if (++*n_misses > LOOK_MISSES_MAX) {
        if (*n_misses < LOOK_MISSES_MAX + LOOK_PERIOD) {
            return false;
        }
        *n_misses = LOOK_MISSES_MAX;
    }
    if (is_txn) {
        kv_store_start_command(&machine->store, LOOK_WORK_MAX);
    }
    if (!(is_txn ? look(machine, request) : holds(machine, request, &proof))) {
        return false;
    }
    *n_misses = 0;
    return allows_dry_runs(machine);
}

/* ---------------------------------------------------------------- dry runs */

/* Returns false if a dry run gives up by that. */
static bool note_need_of_log(struct kv_machine *machine)
{
    if (machine->dry == KV_DRY_ON) {
        machine->store.gave_up = true;
        return false;
    }
    machine->dry = KV_DRY_OFF;
    return true;
}

bool kv_noop_admits(struct kv_machine *machine, const Kv__Request *operation)
{
    return may_run_dry(machine, operation) || note_need_of_log(machine);
}

void kv_noop_begin_script(struct kv_machine *machine)
{
    if (machine->dry == KV_DRY_OFF) {
        machine->dry = KV_DRY_PREDICTS;
    }
}

/* A dry run that fails is not counted: the run in the log follows. */
bool kv_noop_end_script(struct kv_machine *machine, const Kv__Script *script, bool needs_log)
{
    uint8_t *misses = misses_of(machine, script);

    if (((needs_log || machine->store.work > KV_READ_ELEMENTS) && !note_need_of_log(machine)) ||
        machine->store.gave_up) {
        return false;
    }
    if (machine->dry == KV_DRY_OFF && *misses < SCRIPT_MISSES_MAX) {
        ++*misses;
    } else if (machine->dry != KV_DRY_OFF && *misses > 0) {
        --*misses;
    }
    machine->dry = machine->dry == KV_DRY_ON ? KV_DRY_ON : KV_DRY_OFF;
    return true;
}

/* Only the log renews a session, and its owner counts on three quarters of its life after each
 * answer (server/net/pipeline/pipeline_sessions.c). */
static bool needs_renewal(const struct kv_machine *machine, const Kv__SessionStamp *stamp)
{
    const struct kv_sessions_one *one = kv_sessions_find(&machine->sessions, stamp->session_id);

    return !one || one->due.deadline_ms - machine->cluster_time_ms < (int64_t)(one->ttl_ms / 4 * 3);
}

static bool
run_dry(struct kv_machine *machine, const Kv__Request *request, kv_machine_reply_fn fn, void *arg)
{
    const struct kv_due_read read = {
        .request = request, .now_ms = machine->cluster_time_ms, .is_trial = true};
    bool is_answered;

    if ((request->session && needs_renewal(machine, request->session)) ||
        kv_machine_read_waits(machine, &read)) {
        return false;
    }
    kv_caller_open(machine, request->identity, &machine->caller);
    machine->is_asked = true;
    machine->trial_elements = KV_READ_ELEMENTS;
    machine->dry = KV_DRY_ON;
    is_answered = kv_machine_answer(machine, request, KV_COMMAND_WRITE, fn, arg);
    machine->dry = KV_DRY_OFF;
    kv_caller_close(&machine->caller);
    return is_answered;
}

bool kv_machine_answer_noop(struct kv_machine *machine,
                            const Kv__Request *request,
                            int64_t now_ms,
                            kv_machine_reply_fn fn,
                            void *arg)
{
    struct kv_store *store = &machine->store;
    const int64_t revision = store->revision, logged_ms = machine->cluster_time_ms;
    const uint64_t operation = machine->operation, state_hash = store->state_hash;
    const struct kv_scripts *scripts = machine->scripts;
    const uint64_t hits = store->counts.hits, misses = store->counts.misses;
    bool is_answered;

    machine->cluster_time_ms = now_ms > logged_ms ? now_ms : logged_ms;
    is_answered = now_ms > 0 && allows_dry_runs(machine) && run_dry(machine, request, fn, arg);
    machine->cluster_time_ms = logged_ms;
    /* The rest of an entry derives lease ids and random choices from it, on all nodes alike. */
    machine->operation = operation;
    if (!is_answered) {
        store->counts.hits = hits;
        store->counts.misses = misses;
    }
    KV_ASSERT(store->revision == revision && store->state_hash == state_hash && !store->changed &&
              machine->scripts == scripts);
    return is_answered;
}
