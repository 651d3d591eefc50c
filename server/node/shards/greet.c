#include "server/node/shards/greet.h"

#include "common/format.h"
#include "common/log.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/machine/store/shards/table.h"
#include "server/node/node_internal.h"

#include <stdlib.h>

enum {
    HELLO_DEADLINE_MS = 2000, /* also what silent shards delay the start of a node */
    HELLO_INTERVAL_MS = 1000, /* between two hellos, whatever the number of shards */
};

enum outcome { UNKNOWN, REACHED, FAILED };

/* A shard that is greeted. */
struct target {
    uint64_t cluster_id;
    enum outcome outcome;
    bool is_asked; /* a hello is in progress, ... */
    bool is_stale; /* ... with another secret or to another cluster */
    char error[KV_ERROR_MESSAGE_SIZE];
};

struct kv_greeter {
    struct kv_link_secret secret; /* the newest one; all outcomes are about it */
    uint64_t table_hash;          /* at the last look at the targets */
    bool has_news;
    uint64_t patient_until_ms; /* a starting node waits so long for its hellos; 0: no longer */
    uint64_t next_ms;
    size_t n_regular; /* hellos so far */
    bool is_replaced;
    uint64_t fenced_term; /* in which this node has proposed the fence as the leader */
    struct kv_node_report fence;
    struct target targets[KV_SHARDS_MAX + 1];
};

static bool has_links(const struct kv_node *node)
{
    return kv_shard_table_has_secret(node->shards.table) && node->options.ops->link_call;
}

/* NULL: no hello was sent with the shard's present secret. */
static struct kv_greeter *greeter_of(const struct kv_node *node)
{
    struct kv_greeter *greeter = node->greeting.greeter;

    return greeter && has_links(node) &&
                   kv_link_is_newest(&node->shards.table->links.secrets, &greeter->secret)
               ? greeter
               : NULL;
}

bool kv_node_doubts_shard(const struct kv_node *node)
{
    const struct kv_greeter *greeter = node->greeting.greeter;

    if (node->greeting.has_started) {
        return greeter && greeter->is_replaced && greeter_of(node);
    }
    greeter = greeter_of(node);
    return greeter ? greeter->is_replaced || greeter->patient_until_ms != 0 : has_links(node);
}

/* The secret may still be in the log. A leader that cannot write only refuses. */
bool kv_node_withholds_writes(const struct kv_node *node)
{
    return node->options.ops->link_call && node->replica_status.can_write &&
           (!node->greeting.has_started || kv_node_doubts_shard(node));
}

/* ---------------------------------------------------------------- one hello */

static void note_failure(struct target *target, unsigned shard, const char *why)
{
    kv_format(target->error, sizeof target->error, "%s", why);
    if (target->outcome != FAILED) {
        KV_LOG(INFO, "link", "broken", "shard=%u error=\"%s\"", shard, target->error);
    }
    target->outcome = FAILED;
}

static void on_hello(struct kv_node *node, void *arg, int status, const Kv__Reply *reply)
{
    struct kv_greeter *greeter = node->greeting.greeter;
    struct target *target = arg;
    const unsigned shard = (unsigned)(target - greeter->targets);

    target->is_asked = false;
    greeter->has_news = true;
    if (target->is_stale || node->dead) {
        return;
    }
    if (status != 0) {
        note_failure(target, shard, reply->message);
        return;
    }
    if (target->outcome == FAILED) {
        KV_LOG(INFO, "link", "reached", "shard=%u", shard);
    }
    target->outcome = REACHED;
    if (reply->link_hello->is_replaced && !greeter->is_replaced) {
        KV_LOG(WARN,
               "link",
               "replaced",
               "says_shard=%u remedy=\"another cluster has taken the place of this shard, which "
               "serves nothing more: stop its nodes\"",
               shard);
        greeter->is_replaced = true;
    }
}

/* The owner of the node adds the challenge, and checks the proof. */
static void greet(struct kv_node *node, uint32_t shard)
{
    struct target *target = &node->greeting.greeter->targets[shard];
    Kv__LinkHello hello = KV__LINK_HELLO__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    int status;

    if (target->is_asked) {
        return;
    }
    request.deadline_ms = HELLO_DEADLINE_MS;
    request.command_case = KV__REQUEST__COMMAND_LINK_HELLO;
    request.link_hello = &hello;
    status = kv_node_link_call(node, shard, &request, on_hello, target);
    target->is_asked = status == 0;
    target->is_stale = false;
    if (status != 0) {
        note_failure(target, shard, kv_status_text(status));
    }
}

/* ---------------------------------------------------------------- turns */

static void forget(struct target *target)
{
    target->outcome = UNKNOWN;
    target->is_stale = true;
}

/* Has all shards greeted at once. NULL: there is no memory. */
static struct kv_greeter *begin_round(struct kv_node *node, uint64_t now_ms)
{
    const bool has_same_secret = greeter_of(node) != NULL;
    struct kv_greeter *greeter = node->greeting.greeter;

    if (!greeter) {
        greeter = node->greeting.greeter = calloc(1, sizeof *greeter);
        if (!greeter) {
            return NULL;
        }
        kv_arena_init(&greeter->fence.arena, KV_DECODED_BYTES_MAX);
    }
    for (size_t i = 0; i <= KV_SHARDS_MAX; i++) {
        forget(&greeter->targets[i]);
    }
    greeter->secret = *kv_link_newest(&node->shards.table->links.secrets);
    greeter->is_replaced &= has_same_secret;
    greeter->fenced_term = 0;
    greeter->has_news = true;
    greeter->patient_until_ms = node->greeting.has_started ? 0 : now_ms + HELLO_DEADLINE_MS;
    greeter->next_ms = now_ms + HELLO_INTERVAL_MS;
    return greeter;
}

static void greet_unknown(struct kv_node *node, struct kv_greeter *greeter)
{
    const struct kv_shard_table *table = node->shards.table;
    bool awaits_other = false;

    for (size_t i = 0; i < table->n_shards; i++) {
        const Kv__Shard *entry = table->shards[i];
        struct target *target = &greeter->targets[entry->number];

        if (target->cluster_id != entry->cluster_id) {
            target->cluster_id = entry->cluster_id;
            forget(target);
        }
        if (target->outcome == UNKNOWN) {
            greet(node, entry->number);
        }
        awaits_other |= target->outcome == UNKNOWN && entry->number != table->number;
    }
    greeter->patient_until_ms = awaits_other ? greeter->patient_until_ms : 0;
    greeter->table_hash = table->hash;
    greeter->has_news = false;
}

/* The leader withholds the writes in its queue, so they follow the fence and get MOVED. */
static void propose_fence(struct kv_node *node, struct kv_greeter *greeter, bool is_due)
{
    Kv__ShardSet set = KV__SHARD_SET__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    set.sharded_id = node->shards.table->sharded_id;
    set.shard = node->shards.table->number;
    set.change_case = KV__SHARD_SET__CHANGE_LINK_FENCE;
    set.link_fence = kv_proto_of(&greeter->secret, sizeof greeter->secret);
    request.identity = KV_IDENTITY_ADMINISTRATOR;
    request.command_case = KV__REQUEST__COMMAND_SHARD_SET;
    request.shard_set = &set;
    if (node->led_term == 0) {
        if (is_due && kv_node_may_report(node, &greeter->fence)) {
            (void)kv_node_report(node, &greeter->fence, &request);
        }
    } else if (greeter->fenced_term != node->led_term && kv_node_propose_own(node, &request)) {
        greeter->fenced_term = node->led_term;
        node->again = true;
    }
}

/* Returns whether a starting node must still wait. */
static bool greet_shards(struct kv_node *node, bool has_just_replayed)
{
    const struct kv_shard_table *table = node->shards.table;
    const uint64_t now_ms = kv_node_now_ns(node) / 1000000;
    struct kv_greeter *greeter = greeter_of(node);
    bool is_due;

    /* The log may have brought newer addresses than the snapshot. */
    if (!greeter || (has_just_replayed && greeter->table_hash != table->hash)) {
        greeter = begin_round(node, now_ms);
    }
    if (!greeter) {
        return false;
    }
    is_due = now_ms >= greeter->next_ms;
    if (greeter->is_replaced) {
        propose_fence(node, greeter, is_due || greeter->has_news);
    }
    if (greeter->has_news || greeter->table_hash != table->hash) {
        greet_unknown(node, greeter);
    }
    if (is_due && table->n_shards > 0) {
        greet(node, table->shards[greeter->n_regular++ % table->n_shards]->number);
    }
    node->greeting.wake_ms = greeter->next_ms =
        is_due ? now_ms + HELLO_INTERVAL_MS : greeter->next_ms;
    if (now_ms >= greeter->patient_until_ms) {
        greeter->patient_until_ms = 0;
    }
    return greeter->patient_until_ms != 0;
}

/* The log is known only when consensus has started, and a leader may cut its end. */
static bool has_replayed(struct kv_node *node)
{
    struct kv_node_greeting *greeting = &node->greeting;
    struct kv_replica_status *status = &node->replica_status;

    kv_replica_status(node->replica, status);
    if (status->role == KV_ROLE_STARTING) {
        return false;
    }
    greeting->start_index = greeting->start_index ? greeting->start_index : status->last_index;
    return status->applied_index >= kv_min_u64(greeting->start_index, status->last_index);
}

void kv_node_greet_turn(struct kv_node *node)
{
    struct kv_node_greeting *greeting = &node->greeting;
    const bool had_replayed = greeting->has_replayed;
    bool waits;

    if (!node->options.ops->link_call) {
        return;
    }
    if (!had_replayed) {
        greeting->has_replayed = has_replayed(node);
    }
    greeting->wake_ms = 0;
    waits = kv_node_can_link(node) && greet_shards(node, greeting->has_replayed && !had_replayed);
    if (!greeting->has_started && greeting->has_replayed && !waits) {
        greeting->has_started = node->again = true;
    }
    /* The fence is applied, and the withheld writes go on. */
    if (greeting->greeter && greeting->greeter->is_replaced && !has_links(node)) {
        greeting->greeter->is_replaced = false;
        node->again = true;
    }
}

void kv_node_greet_close(struct kv_node *node)
{
    if (node->greeting.greeter) {
        kv_arena_deinit(&node->greeting.greeter->fence.arena);
        free(node->greeting.greeter);
    }
}

/* ---------------------------------------------------------------- what others see */

/* NULL: the outcome is not known. */
static struct target *target_of(const struct kv_node *node, const Kv__Shard *entry)
{
    struct kv_greeter *greeter = greeter_of(node);
    struct target *target = greeter ? &greeter->targets[entry->number] : NULL;

    return target && target->cluster_id == entry->cluster_id ? target : NULL;
}

uint64_t kv_node_count_broken_links(const struct kv_node *node)
{
    uint64_t n = 0;

    for (size_t i = 0; has_links(node) && i < node->shards.table->n_shards; i++) {
        const struct target *target = target_of(node, node->shards.table->shards[i]);

        n += target && target->outcome == FAILED;
    }
    return n;
}

void kv_node_answer_link_report(struct kv_node *node, struct kv_op *op)
{
    Kv__LinkState states[KV_SHARDS_MAX], *pointers[KV_SHARDS_MAX];
    Kv__LinkReportResult result = KV__LINK_REPORT_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;

    result.links = pointers;
    result.n_links = has_links(node) ? node->shards.table->n_shards : 0;
    for (size_t i = 0; i < result.n_links; i++) {
        const Kv__Shard *entry = node->shards.table->shards[i];
        struct target *target = target_of(node, entry);

        pointers[i] = &states[i];
        kv__link_state__init(&states[i]);
        states[i].shard = entry->number;
        states[i].is_reached = target && target->outcome == REACHED;
        if (target && target->outcome == FAILED) {
            states[i].error = target->error;
            greet(node, entry->number);
        }
    }
    reply.result_case = KV__REPLY__RESULT_LINK_REPORT;
    reply.link_report = &result;
    kv_node_finish(node, op, &reply);
}
