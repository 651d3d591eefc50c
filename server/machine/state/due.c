/* Finds the due keys of a request by its needs (proto/needs.h), so no handler looks at a deadline.
 * A read waits for these keys, and a write expires them first (docs/adr/0035). */
#include "server/machine/state/due.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "server/machine/state/internal.h"
#include "server/machine/store/bounds.h"
#include "server/machine/store/deadlines.h"
#include "server/machine/store/shards/moves.h"

/* A longer range counts as all keys. It changes only with a version of the machine. */
enum { SEARCHED_KEYS_MAX = 128 };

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

static int visit_record(const struct visit *visit, struct kv_record *record)
{
    kv_fiber_step();
    return kv_due_is_key(visit->machine, record, visit->passed_ms)
               ? visit->fn(visit->machine, record)
               : 0;
}

static int visit_range(const struct visit *visit, const Kv__KeyRange *range)
{
    const struct kv_tree *tree = &visit->machine->store.tree;
    struct kv_bounds bounds;
    uint64_t first, end;
    int status = 0;

    kv_bounds_of(range, &bounds);
    first = kv_tree_rank(tree, bounds.start);
    end = bounds.has_end ? kv_tree_rank(tree, bounds.end) : kv_tree_count(tree);
    if (end > first + SEARCHED_KEYS_MAX) {
        return visit->fn(visit->machine, NULL);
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
    const struct visit *visit = arg;

    if (need->kind == KV_NEED_KEY) {
        return visit_record(visit, kv_store_peek(&visit->machine->store, need->name));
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

static bool is_any_due(const struct kv_machine *machine, int64_t passed_ms)
{
    const struct kv_machine_lease *lease = kv_leases_first(&machine->leases);
    struct kv_slice key;
    int64_t due_ms;

    return (lease && lease->item.deadline_ms <= passed_ms) ||
           (kv_deadlines_first(&machine->store, &due_ms, &key) && due_ms <= passed_ms);
}

/* Tells whether the read sees keys or leases that it does not name. Validation bounds the depth. */
static bool sees_unnamed(const Kv__Request *request)
{
    if (request->command_case == KV__REQUEST__COMMAND_TXN) {
        const Kv__Txn *txn = request->txn;

        for (size_t i = 0; i < txn->n_then + txn->n_otherwise; i++) {
            if (sees_unnamed(i < txn->n_then ? txn->then[i] : txn->otherwise[i - txn->n_then])) {
                return true;
            }
        }
    }
    return request->command_case == KV__REQUEST__COMMAND_SCRIPT_READ ||
           request->command_case == KV__REQUEST__COMMAND_LEASE_INFO ||
           request->command_case == KV__REQUEST__COMMAND_LEASE_LIST;
}

static int stop(struct kv_machine *machine, struct kv_record *record)
{
    (void)machine;
    (void)record;
    return 1;
}

KV_INLINE bool
kv_machine_meets_due(struct kv_machine *machine, const Kv__Request *request, int64_t now_ms)
{
    if (!is_any_due(machine, now_ms - 1) ||
        (request->command_case == KV__REQUEST__COMMAND_RANGE && request->range->at_revision != 0)) {
        return false;
    }
    return sees_unnamed(request) || kv_due_visit(machine, request, now_ms - 1, stop) != 0;
}

void kv_machine_set_read_time(struct kv_machine *machine, int64_t now_ms)
{
    machine->read_time_ms = now_ms;
}
