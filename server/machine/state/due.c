/* Finds the due keys of a request by its needs (proto/needs.h), so no handler looks at a deadline.
 * A read waits for these keys, and a write expires them first (docs/adr/0035). */
#include "server/machine/state/due.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "server/machine/state/allowance.h"
#include "server/machine/state/flush.h"
#include "server/machine/state/internal.h"
#include "server/machine/state/walk.h"
#include "server/machine/store/bounds.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/index_key.h"
#include "server/machine/store/shards/filter.h"
#include "server/machine/store/shards/moves.h"

#include <stdlib.h>
#include <string.h>

/* These change only with a version of the machine. */
enum {
    SEARCHED_KEYS_MAX = 128, /* before version 13, a write's longer range counts as all keys */
    LOOKS_PER_EXPIRY = 16,   /* take as long as the expiry of a key */
};
/* Of one try of a read: about 0.1 ms, and four times the keys that an entry expires. */
enum { READ_LOOKS_MAX = 1024 };

struct visit {
    struct kv_machine *machine;
    int64_t passed_ms;
    kv_due_fn fn;
};

bool kv_due_is_key(const struct kv_machine *machine,
                   const struct kv_record *record,
                   int64_t passed_ms)
{
    const struct kv_life life = kv_record_life(record);

    /* Its source may still extend the deadline. */
    if (!record || kv_moves_has_key(&machine->store, KV_MOVE_RECEIVING, kv_record_key(record))) {
        return false;
    }
    /* The fields_due_ms of a stream is that of its garbage, which no command sees. */
    return (life.expires_at_ms != 0 && life.expires_at_ms <= passed_ms) ||
           (life.fields_due_ms != 0 && life.fields_due_ms <= passed_ms &&
            record->type == KV_MACHINE_TYPE_HASH) ||
           (life.lease_id != 0 &&
            kv_leases_deadline_ms(&machine->leases, life.lease_id, INT64_MAX) <= passed_ms);
}

static bool has_due_lease(const struct kv_machine *machine, int64_t passed_ms)
{
    const struct kv_machine_lease *lease = kv_leases_first(&machine->leases);

    return lease && lease->item.deadline_ms <= passed_ms;
}

/* ---------------------------------------------------------------- writes */

static int visit_record(const struct visit *visit, struct kv_record *record)
{
    kv_fiber_step();
    return kv_due_is_key(visit->machine, record, visit->passed_ms)
               ? visit->fn(visit->machine, record)
               : 0;
}

/* Returns an upper bound. */
static uint64_t count_due(const struct kv_machine *machine, int64_t passed_ms)
{
    const struct kv_store *store = &machine->store;
    const uint64_t later_ms = (uint64_t)passed_ms + 1;
    struct kv_index_key memory;
    const struct kv_slice later = kv_index_key_init(&memory, &later_ms, 1, kv_slice_of(NULL, 0));
    const uint64_t n =
        kv_tree_rank(&store->deadlines, later) + kv_tree_rank(&store->moved_deadlines, later);

    kv_index_key_deinit(&memory);
    return n + (has_due_lease(machine, passed_ms) ? kv_tree_count(&store->lease_keys) : 0);
}

static int visit_walked(void *arg, const struct kv_record *record)
{
    const struct visit *visit = arg;

    if (!kv_due_is_key(visit->machine, record, visit->passed_ms)) {
        return 0;
    }
    return kv_allowance_take_backlog(visit->machine, 1)
               ? visit->fn(visit->machine, (struct kv_record *)(uintptr_t)record)
               : 1;
}

/* Searches the range, until the searches of the entry cost more than the expiry of all due keys. */
static int visit_long_range(struct visit *visit, const Kv__KeyRange *range, uint64_t n_keys)
{
    struct kv_machine *machine = visit->machine;
    const struct kv_walk walk = {.range = range, .fn = visit_walked, .arg = visit};
    const uint64_t n_due = count_due(machine, visit->passed_ms);

    machine->store.backlog.looks += n_keys;
    if (machine->store.backlog.looks < n_due * LOOKS_PER_EXPIRY) {
        return kv_walk_keys(&machine->store, &walk);
    }
    return kv_allowance_take_backlog(machine, n_due) ? visit->fn(machine, NULL) : 1;
}

static int visit_range(struct visit *visit, const Kv__KeyRange *range)
{
    const struct kv_tree *tree = &visit->machine->store.tree;
    struct kv_bounds bounds;
    uint64_t first, end;
    int status = 0;

    kv_bounds_of(range, &bounds);
    first = kv_tree_rank(tree, bounds.start);
    end = bounds.has_end ? kv_tree_rank(tree, bounds.end) : kv_tree_count(tree);
    if (end > first + SEARCHED_KEYS_MAX) {
        return kv_machine_has(visit->machine, KV_SINCE_LEAN_DELETIONS)
                   ? visit_long_range(visit, range, end - first)
                   : visit->fn(visit->machine, NULL);
    }
    /* Backwards, because a deletion changes the ranks after it. */
    while (end > first && status == 0) {
        const size_t mark = kv_copies_mark(tree->copies);

        status = visit_record(visit, kv_tree_nth(tree, --end));
        kv_copies_rewind(tree->copies, mark);
    }
    return status;
}

static int visit_need(void *arg, const struct kv_need *need)
{
    struct visit *visit = arg;
    struct kv_store *store = &visit->machine->store;

    if (need->kind == KV_NEED_KEY) {
        const size_t mark = kv_copies_mark(&store->copies);
        const int status = visit_record(visit, kv_store_peek(store, need->name));

        kv_copies_rewind(&store->copies, mark);
        return status;
    }
    return need->kind == KV_NEED_KEYS ? visit_range(visit, need->range) : 0;
}

int kv_due_visit(struct kv_machine *machine,
                 const Kv__Request *request,
                 int64_t passed_ms,
                 kv_due_fn fn)
{
    return kv_command_needs(request, visit_need, &(struct visit){machine, passed_ms, fn});
}

/* ---------------------------------------------------------------- reads */

/* A *part* is a compare or an operation of a transaction. Any other request is one part. */
struct kv_due_progress {
    int64_t passed_ms;
    bool is_trial;
    size_t n_parts; /* that are searched to their end */
    size_t n_needs; /* the same for the keys and ranges of the next part */
    size_t size;
    uint8_t from[]; /* the next range is searched up to this key */
};

/* One try of a read. Its functions return 1 if the read waits. */
struct search {
    struct kv_machine *machine;
    const struct kv_due_read *read;
    const struct kv_due_progress *resumed; /* of the current part; NULL: it is searched whole */
    int64_t passed_ms;
    size_t n_looks;
    size_t n_searched;  /* keys and ranges */
    size_t n_parts;     /* before the current one */
    size_t n_needs;     /* of the current part, which were met */
    uint64_t page_keys; /* that are left of the page that is searched; 0: a whole range is */
};
enum { PAGE_ENDS = 2 };

static bool is_any_due(const struct kv_machine *machine, int64_t passed_ms)
{
    struct kv_slice key;
    int64_t due_ms;

    return has_due_lease(machine, passed_ms) ||
           (kv_deadlines_first(&machine->store, &due_ms, &key) && due_ms <= passed_ms);
}

/* What was searched stays free of due keys once the log has reached the read's time, because later
 * writes set later deadlines. Only a move brings earlier ones. */
static void keep_progress(const struct search *search, struct kv_slice key)
{
    const struct kv_shards *shards = search->machine->store.shards;
    struct kv_due_progress *progress;

    if (!search->read->progress || search->machine->cluster_time_ms <= search->passed_ms ||
        (shards && shards->table->is_moving)) {
        return;
    }
    /* Without memory the next try repeats this one. */
    progress = malloc(sizeof *progress + key.size);
    if (progress) {
        *progress = (struct kv_due_progress){.passed_ms = search->passed_ms,
                                             .is_trial = search->read->is_trial,
                                             .n_parts = search->n_parts,
                                             .n_needs = search->n_needs - 1,
                                             .size = key.size};
        if (key.size > 0) {
            memcpy(progress->from, key.data, key.size);
        }
        free(*search->read->progress);
        *search->read->progress = progress;
    }
}

static int search_at(void *arg, const struct kv_record *record)
{
    struct search *search = arg;

    if (++search->n_looks <= READ_LOOKS_MAX &&
        !kv_due_is_key(search->machine, record, search->passed_ms)) {
        return search->page_keys > 0 && --search->page_keys == 0 ? PAGE_ENDS : 0;
    }
    if (search->page_keys == 0) {
        keep_progress(search, kv_record_key(record));
    }
    return 1;
}

/* Counts a key or range. Tells whether an earlier try has searched all of it. */
static bool was_searched(struct search *search)
{
    return ++search->n_needs <= (search->resumed ? search->resumed->n_needs : 0);
}

static int search_range(struct search *search, const Kv__KeyRange *range, struct kv_slice from)
{
    const struct kv_due_progress *resumed = search->resumed;
    Kv__KeyRange unfiltered = *range;
    struct kv_walk walk = {.range = &unfiltered, .from = from, .fn = search_at, .arg = search};

    /* Keys that a filter of slots leaves out count as looks, too. */
    unfiltered.served_slots = false;
    unfiltered.slots.len = 0;
    if (search->page_keys == 0) {
        if (was_searched(search)) {
            return 0;
        }
        if (resumed && search->n_needs == resumed->n_needs + 1) {
            walk.from = kv_slice_of(resumed->from, resumed->size);
        }
        if (++search->n_searched > KV_DUE_NEEDS_MAX) {
            keep_progress(search, walk.from);
            return 1;
        }
    }
    return kv_walk_keys(&search->machine->store, &walk) == 1;
}

static int search_key(struct search *search, struct kv_slice key)
{
    struct kv_store *store = &search->machine->store;
    const size_t mark = kv_copies_mark(&store->copies);
    bool waits;

    if (was_searched(search)) {
        return 0;
    }
    waits = ++search->n_searched > KV_DUE_NEEDS_MAX ||
            kv_due_is_key(search->machine, kv_store_peek(store, key), search->passed_ms);
    kv_copies_rewind(&store->copies, mark);
    if (waits) {
        keep_progress(search, kv_slice_of(NULL, 0));
    }
    return waits;
}

static int search_needed(void *arg, const struct kv_need *need)
{
    if (need->kind == KV_NEED_KEY) {
        return search_key(arg, need->name);
    }
    return need->kind == KV_NEED_KEYS ? search_range(arg, need->range, kv_slice_of(NULL, 0)) : 0;
}

/* Tells whether a Range returns just the first `limit` keys after its cursor. */
static bool is_plain_page(const struct kv_machine *machine, const Kv__Range *range)
{
    return range->limit > 0 && !range->count_only && !range->permitted_only &&
           (range->min_mod_revision | range->max_mod_revision | range->min_create_revision |
            range->max_create_revision) == 0 &&
           !kv_slot_filter_of(&machine->store, range->range, 0).homes;
}

static int search_listing(struct search *search, const Kv__Range *range)
{
    /* The key of the cursor, and the key that tells whether there are more. */
    enum { KEYS_BESIDE = 2 };
    const bool ascends =
        !range->descending && !range->with_total && range->order_by == KV__RANGE_ORDER__ORDER_KEY;
    int waits;

    if (range->at_revision != 0) {
        return 0;
    }
    if (ascends && is_plain_page(search->machine, range) &&
        range->limit <= READ_LOOKS_MAX - KEYS_BESIDE) {
        search->page_keys = range->limit + KEYS_BESIDE;
    }
    waits = search_range(
        search, range->range, ascends ? kv_slice_of_proto(range->cursor) : kv_slice_of(NULL, 0));
    search->page_keys = 0;
    return waits;
}

/* Tells whether a due key may belong to the lease, although the lease is not due. A hash ends with
 * its last field. */
static bool may_have_due_hash(const struct kv_store *store, int64_t lease_id)
{
    return kv_tree_count(&store->fields) > 0 && kv_lease_keys_count(store, lease_id) > 0;
}

static int search_request(struct search *search, const Kv__Request *request);

static size_t count_parts(const Kv__Txn *txn)
{
    return txn->n_compares + txn->n_then + txn->n_otherwise;
}

static int search_part(struct search *search, const Kv__Txn *txn, size_t i)
{
    if (i < txn->n_compares) {
        return search_range(search, txn->compares[i]->range, kv_slice_of(NULL, 0));
    }
    i -= txn->n_compares;
    return search_request(search, i < txn->n_then ? txn->then[i] : txn->otherwise[i - txn->n_then]);
}

/* Validation bounds the depth. */
static int search_request(struct search *search, const Kv__Request *request)
{
    const struct kv_machine *machine = search->machine;
    int waits = 0;

    switch (request->command_case) {
    case KV__REQUEST__COMMAND_RANGE:
        return search_listing(search, request->range);
    case KV__REQUEST__COMMAND_LEASE_INFO:
        return kv_leases_deadline_ms(&machine->leases, request->lease_info->lease_id, INT64_MAX) <=
                   search->passed_ms ||
               may_have_due_hash(&machine->store, request->lease_info->lease_id);
    case KV__REQUEST__COMMAND_LEASE_LIST:
        return has_due_lease(machine, search->passed_ms);
    case KV__REQUEST__COMMAND_TXN:
        for (size_t i = 0; i < count_parts(request->txn) && !waits; i++) {
            waits = search_part(search, request->txn, i);
        }
        return waits;
    default:
        return kv_command_needs(request, search_needed, search);
    }
}

/* Begins at the part at which the last try has ended. */
static int search_rest(struct search *search, const Kv__Request *request)
{
    if (request->command_case != KV__REQUEST__COMMAND_TXN) {
        return search_request(search, request);
    }
    search->n_parts = search->resumed ? search->resumed->n_parts : 0;
    for (; search->n_parts < count_parts(request->txn); search->n_parts++) {
        if (search_part(search, request->txn, search->n_parts)) {
            return 1;
        }
        search->resumed = NULL;
        search->n_needs = 0;
    }
    return 0;
}

/* Validation bounds the depth. */
static bool has_script(const Kv__Request *request)
{
    if (request->command_case == KV__REQUEST__COMMAND_TXN) {
        const Kv__Txn *txn = request->txn;

        for (size_t i = 0; i < txn->n_then + txn->n_otherwise; i++) {
            if (has_script(i < txn->n_then ? txn->then[i] : txn->otherwise[i - txn->n_then])) {
                return true;
            }
        }
    }
    return request->command_case == KV__REQUEST__COMMAND_SCRIPT_READ;
}

static bool waits_for_flush(struct kv_store *store, const struct kv_due_read *read)
{
    const Kv__Request *request = read->request;

    if (request->command_case == KV__REQUEST__COMMAND_LEASE_INFO) {
        return kv_lease_keys_count(store, request->lease_info->lease_id) > 0;
    }
    return (request->command_case != KV__REQUEST__COMMAND_RANGE ||
            request->range->at_revision == 0) &&
           kv_flush_meets(store, request, read->is_trial);
}

static KV_APART bool waits(struct kv_machine *machine, const struct kv_due_read *read, bool has_due)
{
    const struct kv_due_progress *progress = read->progress ? *read->progress : NULL;
    struct search search = {.machine = machine, .read = read, .passed_ms = read->now_ms - 1};

    if (progress && progress->passed_ms == search.passed_ms &&
        progress->is_trial == read->is_trial) {
        search.resumed = progress;
    }
    /* An earlier try that has made progress has found no script. */
    return (kv_machine_is_flushing(machine) && waits_for_flush(&machine->store, read)) ||
           (!read->is_trial && !search.resumed && has_script(read->request)) ||
           (has_due && search_rest(&search, read->request));
}

KV_INLINE bool kv_machine_read_waits(struct kv_machine *machine, const struct kv_due_read *read)
{
    const bool has_due = is_any_due(machine, read->now_ms - 1);

    return (has_due || kv_machine_is_flushing(machine)) && waits(machine, read, has_due);
}

bool kv_machine_meets_due(struct kv_machine *machine, const Kv__Request *request, int64_t now_ms)
{
    return kv_machine_read_waits(machine,
                                 &(struct kv_due_read){.request = request, .now_ms = now_ms});
}

KV_INLINE bool kv_machine_is_flushing(const struct kv_machine *machine)
{
    return machine->store.flushed.n > 0;
}

void kv_machine_set_read_time(struct kv_machine *machine, int64_t now_ms)
{
    machine->read_time_ms = now_ms;
}
