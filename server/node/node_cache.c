/* Reports: writes of the node itself, which go the way of a client's. No read waits for one, and a
 * report that fails is not sent again. Most tell the reads of cache keys
 * (docs/internals/eviction.md). The node's own reads are here, too. */
#include "common/reached.h"
#include "proto/bytes.h"
#include "proto/pack.h"
#include "proto/unpack.h"
#include "server/node/node_internal.h"

bool kv_node_may_report(const struct kv_node *node, const struct kv_node_report *report)
{
    return report->op.state == KV_OP_NONE && !node->stopping;
}

void kv_node_report_again(struct kv_node *node, struct kv_node_report *report)
{
    report->op = (struct kv_op){
        .request = report->op.request,
        .bytes = report->op.bytes,
        .cls = KV_COMMAND_WRITE,
        .deadline_ns = kv_node_now_ns(node) + KV_DEADLINE_DEFAULT_MS * 1000000ull,
        .is_report = true,
    };
    kv_node_submit(node, &report->op);
    node->again = true;
}

bool kv_node_report(struct kv_node *node, struct kv_node_report *report, const Kv__Request *request)
{
    ProtobufCAllocator allocator;
    struct kv_slice bytes;

    kv_arena_reset(&report->arena);
    kv_arena_protobuf_allocator(&report->arena, &allocator);
    bytes = report->op.bytes = kv_proto_pack_in(&report->arena, &request->base);
    report->op.request =
        bytes.data ? kv__request__unpack(&allocator, bytes.size, bytes.data) : NULL;
    if (report->op.request) {
        kv_node_report_again(node, report);
    }
    return report->op.request != NULL;
}

static bool can_peek(const struct kv_node *node)
{
    return !node->dead && !node->memory.has_no_state && !kv_node_is_paused(node);
}

/* The node asks for no next page at the same revision, so its reads must hold no history. */
static void end_peek(struct kv_node *node)
{
    (void)kv_machine_take_needed_revision(node->machine);
}

bool kv_node_peek(struct kv_node *node,
                  const Kv__Request *request,
                  kv_machine_reply_fn fn,
                  void *arg)
{
    if (!can_peek(node)) {
        return false;
    }
    kv_hold_note_reads(node);
    kv_machine_read(node->machine, request, fn, arg);
    end_peek(node);
    return true;
}

static void ignore_piece(void *arg, Kv__RangeResult *result, int64_t revision)
{
    (void)arg;
    (void)result;
    (void)revision;
}

/* A piece is not checked for its slots, so a trial of shards does not report it. */
bool kv_node_may_have_prefix(struct kv_node *node, struct kv_slice prefix)
{
    Kv__KeyRange keys = KV__KEY_RANGE__INIT;
    Kv__Range range = KV__RANGE__INIT;
    struct kv_range_stream stream = {0};
    struct kv_error error;
    int status;

    keys.start = kv_proto_of_slice(prefix);
    keys.special = KV__KEY_RANGE__SPECIAL__PREFIX;
    range.range = &keys;
    range.limit = 1;
    range.keys_only = true;
    if (!can_peek(node)) {
        return true;
    }
    kv_hold_note_reads(node);
    status = kv_machine_range_piece(node->machine, &range, &stream, 1, ignore_piece, NULL, &error);
    end_peek(node);
    return status != 0 || stream.returned > 0;
}

/* A follower has the cluster time only from entries, so it counts on from the last one. */
static void tell_time(struct kv_node *node)
{
    struct kv_node_reads *reads = &node->reads;
    const int64_t entry_ms = kv_machine_cluster_time_ms(node->machine);
    const uint64_t now_ms = kv_node_now_ns(node) / 1000000;

    if (entry_ms != reads->entry_ms) {
        reads->entry_ms = entry_ms;
        reads->entry_seen_ms = now_ms;
    }
    kv_machine_set_cache_time(node->machine, entry_ms + (int64_t)(now_ms - reads->entry_seen_ms));
}

void kv_node_cache_begin_turn(struct kv_node *node)
{
    struct kv_node_report *report = &node->reads.report;

    if (node->reads.is_reporting && report->op.state == KV_OP_NONE) {
        const Kv__Reply *reply =
            report->reply.data
                ? kv_proto_unpack_in(&report->arena, &kv__reply__descriptor, report->reply)
                : NULL;

        node->reads.is_reporting = false;
        kv_machine_end_cache_report(node->machine, reply && reply->code == KV__CODE__OK);
    }
    if (kv_machine_records_idle_times(node->machine)) {
        tell_time(node);
    }
}

/* Sets a timer only for idle times. Only writes evict, and each causes a turn on every node. */
void kv_node_cache_turn(struct kv_node *node)
{
    struct kv_node_reads *reads = &node->reads;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__CacheUse use;
    uint64_t now_ms;

    if (!kv_machine_has_cache_reads(node->machine) || reads->is_reporting || node->stopping) {
        return;
    }
    now_ms = kv_node_now_ns(node) / 1000000;
    if (now_ms < reads->due_ms &&
        !kv_machine_cache_reads_are_urgent(node->machine, reads->revision)) {
        reads->wake_ms = kv_machine_records_idle_times(node->machine) ? reads->due_ms : 0;
        return;
    }
    reads->due_ms = now_ms + KV_CACHE_REPORT_MS;
    reads->revision = kv_machine_revision(node->machine);
    kv_machine_take_cache_reads(node->machine, &use);
    request.command_case = KV__REQUEST__COMMAND_CACHE_USE;
    request.cache_use = &use;
    KV_REACHED("cache-reads-reported");
    reads->report.keeps_reply = reads->is_reporting = true;
    reads->report.reply = kv_slice_of(NULL, 0);
    (void)kv_node_report(node, &reads->report, &request);
}
