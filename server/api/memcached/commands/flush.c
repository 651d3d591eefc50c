/* flush_all, in pieces of bounded work. Without a delay each piece deletes the first keys below the
 * prefix. With a delay each piece shortens the lives of the keys that the piece before has listed,
 * and lists the next ones. So the delay is in the log, and survives the node. */
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/api/memcached/commands/command.h"

#include <string.h>

static void finish(struct kv_memcached_call *call, bool goes_on, struct kv_memcached_out *out)
{
    if (goes_on && call->flush->n_pieces < KV_MEMCACHED_FLUSH_PIECES_MAX) {
        call->outcome = KV_MEMCACHED_GOES_ON;
    } else if (goes_on) {
        kv_memcached_write_problem(
            out, KV_MEMCACHED_STATUS_INTERNAL, "", "items are added as fast as they are flushed");
    } else {
        call->finds[KV_MEMCACHED_HIT]++;
        kv_memcached_write_either(out, KV_MEMCACHED_STATUS_OK, "OK\r\n");
    }
}

/* ---------------------------------------------------------------- at once */

static void
render_delete(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    struct kv_memcached_flush *flush = call->flush;

    if (reply->code != KV__CODE__OK) {
        /* Too large: the elements of collections count against the work limit, too. */
        flush->limit = (flush->limit + 1) / 2;
        finish(call, true, out);
        return;
    }
    flush->has_changed = true;
    finish(call, reply->delete_->deleted == flush->limit, out);
}

static void ask_to_delete(struct kv_memcached_step *step)
{
    struct {
        Kv__Request request;
        Kv__Delete command;
        Kv__KeyRange range, *ranges[1];
    } *all = kv_memcached_alloc(step, sizeof *all);

    if (!all) {
        return;
    }
    kv__key_range__init(&all->range);
    all->range.start = kv_proto_of_slice(step->host->prefix);
    all->range.special = KV__KEY_RANGE__SPECIAL__PREFIX;
    all->ranges[0] = &all->range;
    kv__delete__init(&all->command);
    all->command.ranges = all->ranges;
    all->command.n_ranges = 1;
    all->command.limit = step->call->flush->limit;
    all->command.keep_protected = step->host->can_protect;
    kv__request__init(&all->request);
    all->request.command_case = KV__REQUEST__COMMAND_DELETE;
    all->request.delete_ = &all->command;
    step->call->expects_too_large = all->command.limit > 1;
    kv_memcached_ask(step, &all->request, render_delete);
}

/* ---------------------------------------------------------------- after a delay */

/* Passes the listed keys on, each with its size before it. */
static void
render_list(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    const Kv__RangeResult *list = reply->txn->replies[reply->txn->n_replies - 1]->range;

    call->flush->has_changed |= reply->txn->n_replies > 1;
    call->flush->n_listed = (uint32_t)list->n_kvs;
    finish(call, list->n_kvs > 0, out);
    for (size_t i = 0; i < list->n_kvs && call->outcome == KV_MEMCACHED_GOES_ON; i++) {
        const ProtobufCBinaryData key = list->kvs[i]->key;
        uint8_t size[4];

        kv_put_u32(size, (uint32_t)key.len);
        kv_memcached_write(out, kv_slice_of(size, sizeof size));
        kv_memcached_write(out, kv_slice_of_proto(key));
    }
}

/* The keys from `start` up to the end of the prefix. */
static bool set_range(struct kv_memcached_step *step, struct kv_slice start, Kv__KeyRange *range)
{
    struct kv_slice end = step->host->prefix;

    while (end.size > 0 && end.data[end.size - 1] == UINT8_MAX) {
        end.size--;
    }
    kv__key_range__init(range);
    range->start = kv_proto_of_slice(start);
    if (end.size == 0) {
        range->special = KV__KEY_RANGE__SPECIAL__FROM_KEY;
    } else if (kv_memcached_copy(step, &end)) {
        range->end = kv_proto_of_slice(end);
        range->end.data[end.size - 1]++;
    }
    return !step->lacks_memory;
}

/* Lists the keys after `last`. */
static Kv__Request *list_after(struct kv_memcached_step *step, struct kv_slice last)
{
    struct {
        Kv__Request request;
        Kv__Range command;
        Kv__KeyRange range;
        uint8_t start[];
    } *all = kv_memcached_alloc(step, sizeof *all + last.size + 1);

    if (!all || !set_range(step, kv_slice_of(all->start, last.size + 1), &all->range)) {
        return NULL;
    }
    memcpy(all->start, last.data, last.size);
    all->start[last.size] = 0;
    kv__range__init(&all->command);
    all->command.range = &all->range;
    all->command.limit = step->call->flush->limit;
    all->command.keys_only = true;
    kv__request__init(&all->request);
    all->request.command_case = KV__REQUEST__COMMAND_RANGE;
    all->request.range = &all->command;
    return &all->request;
}

static void ask_to_expire(struct kv_memcached_step *step, struct kv_slice listed)
{
    const struct kv_memcached_flush *flush = step->call->flush;
    const uint32_t n = flush->n_listed;
    Kv__Request **operations = kv_memcached_alloc(step, (n + 1) * sizeof(Kv__Request *));
    struct kv_slice key = step->host->prefix; /* no item has the empty name */
    Kv__Request *request;

    if (!operations || !kv_memcached_copy(step, &listed) || !kv_memcached_reserve(step, n + 1)) {
        return;
    }
    for (uint32_t i = 0; i < n; i++) {
        key = kv_slice_of(listed.data + 4, kv_get_u32(listed.data));
        listed.data = key.data + key.size;
        operations[i] = kv_memcached_expire(step, key, &flush->life);
        operations[i]->expire->if_earlier = true;
        operations[i]->expire->if_unprotected = step->host->can_protect;
    }
    operations[n] = list_after(step, key);
    request = kv_memcached_txn(step);
    request->txn->then = operations;
    request->txn->n_then = n + 1;
    request->txn->each_alone = true;
    kv_memcached_ask(step, request, render_list);
}

/* ---------------------------------------------------------------- the command */

static void ask_for_piece(struct kv_memcached_step *step,
                          const struct kv_memcached_flush *flush,
                          struct kv_slice listed)
{
    struct kv_memcached_call *call = step->call;

    call->flush = kv_memcached_alloc(step, sizeof *flush);
    if (!call->flush) {
        return;
    }
    *call->flush = *flush;
    call->flush->n_pieces++;
    call->is_alone = true;
    if (flush->life.seconds > 0) {
        ask_to_expire(step, listed);
    } else {
        ask_to_delete(step);
    }
}

void kv_memcached_ask_flush(struct kv_memcached_step *step, int64_t delay)
{
    const uint64_t work = step->host->work_elements / 4 + 1;
    struct kv_memcached_flush flush = {.life = kv_memcached_life_of(step->host, delay)};

    flush.limit =
        flush.life.seconds > 0 ? KV_MEMCACHED_GET_KEYS_MAX : KV_MEMCACHED_FLUSH_PIECE_KEYS;
    flush.limit = kv_min_u64(flush.limit, work);
    ask_for_piece(step, &flush, kv_slice_of(NULL, 0));
}

void kv_memcached_translate_flush(struct kv_memcached_step *step)
{
    int64_t delay = 0;

    kv_memcached_note_noreply(step);
    if (step->n_words > 1u + step->call->is_silent &&
        !kv_memcached_parse_signed(step->words[1], &delay)) {
        kv_memcached_answer(step, "CLIENT_ERROR invalid exptime argument\r\n");
        return;
    }
    kv_memcached_ask_flush(step, delay);
}

void kv_memcached_continue_flush(struct kv_memcached_step *step,
                                 const struct kv_memcached_call *former,
                                 struct kv_slice bytes)
{
    ask_for_piece(step, former->flush, bytes);
}
