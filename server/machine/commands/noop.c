#include "server/machine/commands/noop.h"

#include "common/assert.h"
#include "server/machine/commands/command.h"
#include "server/machine/commands/shards/slots.h"

/* Bounds the look-ups that are wasted on a write whose last key exists. */
enum { KEYS_MAX = 16 };

static bool are_absent(const struct kv_store *store, const ProtobufCBinaryData *keys, size_t n)
{
    const size_t mark = kv_copies_mark(store->tree.copies);
    bool result = n <= KEYS_MAX;

    for (size_t i = 0; i < n && result; i++) {
        result = !kv_store_peek(store, kv_slice_of_proto(keys[i]));
    }
    kv_copies_rewind(store->tree.copies, mark);
    return result;
}

static bool finds_nothing(const struct kv_store *store, const Kv__Request *request)
{
    struct kv_command_wait pop;

    /* Each blocking pop has a stamp. */
    if (request->session) {
        return false;
    }
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_LIST_POP:
    case KV__REQUEST__COMMAND_LIST_MOVE:
    case KV__REQUEST__COMMAND_ZSET_POP:
        pop = kv_command_wait(request);
        return are_absent(store, pop.keys, pop.n_keys);
    case KV__REQUEST__COMMAND_SET_POP:
        return are_absent(store, &request->set_pop->key, 1);
    case KV__REQUEST__COMMAND_GETDEL:
        return are_absent(store, &request->getdel->key, 1);
    case KV__REQUEST__COMMAND_DELETE:
        return request->delete_->n_ranges == 0 &&
               are_absent(store, request->delete_->keys, request->delete_->n_keys);
    default:
        return false;
    }
}

bool kv_machine_is_noop(const struct kv_machine *machine, const Kv__Request *request)
{
    struct kv_refusal unused;

    /* A write gets MOVED only from the log. */
    return finds_nothing(&machine->store, request) &&
           kv_slots_judge(kv_machine_shard_table(machine), request, &unused) == 0;
}

void kv_machine_answer_noop(struct kv_machine *machine,
                            const Kv__Request *request,
                            kv_machine_reply_fn fn,
                            void *arg)
{
    const int64_t revision = machine->store.revision;
    const uint64_t operation = machine->operation;

    kv_caller_open(machine, request->identity, &machine->caller);
    machine->is_asked = true;
    (void)kv_machine_answer(machine, request, KV_COMMAND_WRITE, fn, arg);
    kv_caller_close(&machine->caller);
    /* The rest of an entry derives lease ids and random choices from it, on all nodes alike. */
    machine->operation = operation;
    KV_ASSERT(machine->store.revision == revision);
}
