/* The machine's active version (server/machine/state/state.h): part of the state, so that all
 * members give an entry the same meaning whatever they know besides. It rises by an entry
 * with the next number, which the leader proposes when every member has said that it knows it, but
 * for those that an operator gives up. An entry with a lower stamp behind it runs as the active
 * version, so a race of leaders decides nothing. */
#include "common/format.h"
#include "common/reached.h"
#include "proto/entry.h"
#include "proto/gates.h"
#include "server/node/node_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static uint32_t newest_known(const struct kv_node *node)
{
    return node->options.machine_version ? node->options.machine_version : KV_MACHINE_VERSION;
}

/* The members that an upgrade gives up; NULL: none. */
static const Kv__UpgradeWithout *without_of(const struct kv_op *op)
{
    return op->request->command_case == KV__REQUEST__COMMAND_UPGRADE_WITHOUT
               ? op->request->upgrade_without
               : NULL;
}

/* Does the version wait for this peer? */
static bool counts(const struct kv_node *node,
                   const struct kv_node_peer *peer,
                   const Kv__UpgradeWithout *given_up)
{
    for (size_t i = 0; given_up && i < given_up->n_node_ids; i++) {
        if (given_up->node_ids[i] == peer->id) {
            return false;
        }
    }
    return kv_node_is_member(node, peer);
}

/* The newest that all members know that are not given up; 0: not all have said it. */
static uint32_t known_by_all(const struct kv_node *node, const Kv__UpgradeWithout *given_up)
{
    uint64_t version = newest_known(node);

    for (size_t i = 0; i < node->n_peers; i++) {
        if (node->peers[i].machine_version < version && counts(node, &node->peers[i], given_up)) {
            version = node->peers[i].machine_version;
        }
    }
    return (uint32_t)version;
}

static uint64_t
who_lacks(const struct kv_node *node, uint32_t version, const Kv__UpgradeWithout *given_up)
{
    for (size_t i = 0; i < node->n_peers; i++) {
        if (node->peers[i].machine_version < version && counts(node, &node->peers[i], given_up)) {
            return node->peers[i].id;
        }
    }
    return newest_known(node) < version ? node->options.node_id : 0;
}

uint64_t kv_node_who_lacks(const struct kv_node *node, uint32_t version)
{
    return who_lacks(node, version, NULL);
}

/* Those that lack it and are not connected: "3,4". */
static void list_away(const struct kv_node *node, uint32_t version, char *text, size_t size)
{
    size_t used = 0;

    for (size_t i = 0; i < node->n_peers && used < size; i++) {
        const struct kv_node_peer *peer = &node->peers[i];

        if (peer->machine_version < version && kv_node_is_member(node, peer) &&
            !kv_replica_is_connected(node->replica, peer->id)) {
            used += (size_t)snprintf(
                text + used, size - used, "%s%" PRIu64, used > 0 ? "," : "", peer->id);
        }
    }
}

const char *kv_node_say_who_lacks(const struct kv_node *node,
                                  uint64_t id,
                                  uint32_t version,
                                  char text[KV_LACKS_BYTES])
{
    char away[64] = "";

    if (kv_replica_is_connected(node->replica, id)) {
        (void)snprintf(text,
                       KV_LACKS_BYTES,
                       "node %" PRIu64 " does not run kvd %s or newer",
                       id,
                       kv_machine_release(version));
        return text;
    }
    list_away(node, version, away, sizeof away);
    (void)snprintf(text,
                   KV_LACKS_BYTES,
                   "node %" PRIu64 " is not connected. If it is lost for good: `kvctl cluster "
                   "upgrade --without %s`",
                   id,
                   away);
    return text;
}

static uint64_t who_is_away(const struct kv_node *node)
{
    for (size_t i = 0; i < node->n_peers; i++) {
        if (kv_node_is_member(node, &node->peers[i]) &&
            !kv_replica_is_connected(node->replica, node->peers[i].id)) {
            return node->peers[i].id;
        }
    }
    return 0;
}

uint32_t kv_node_stamp(const struct kv_node *node)
{
    return kv_machine_has_version(node->machine) ? kv_machine_version(node->machine) : 0;
}

/* The state before this entry is that of the lost cluster, with its revisions and sessions. */
static void note_restored(struct kv_node *node, struct kv_entry_reader reader)
{
    /* Field 55 of a request without an id, as `kvd restore` writes it. */
    static const uint8_t tag[] = {0xba, 0x03};
    struct kv_slice bytes;
    Kv__Request *request;

    if (kv_entry_read_request(&reader, &bytes) != 1 || bytes.size < sizeof tag ||
        memcmp(bytes.data, tag, sizeof tag) != 0) {
        return;
    }
    request = kv__request__unpack(NULL, bytes.size, bytes.data);
    if (request && request->command_case == KV__REQUEST__COMMAND_RESTORED) {
        node->restored_index = request->restored->boundary + 1;
    }
    kv__request__free_unpacked(request, NULL);
}

int kv_node_check_version(void *arg, struct kv_slice data, struct kv_error *ret_error)
{
    struct kv_entry_reader reader;

    /* What is malformed changes nothing, on every node alike. */
    if (kv_entry_read_head(data, &reader) != 0) {
        return 0;
    }
    note_restored(arg, reader);
    return kv_node_check_active(arg, reader.machine_version, ret_error);
}

int kv_node_check_active(const struct kv_node *node, uint32_t version, struct kv_error *ret_error)
{
    if (version <= newest_known(node)) {
        return 0;
    }
    return kv_error_set(ret_error,
                        KV_UNSUPPORTED,
                        "the cluster is at machine version %" PRIu32 ", this kvd (%s) knows "
                        "versions up to %" PRIu32 ": start this node with a newer kvd",
                        version,
                        node->options.version ? node->options.version : "",
                        newest_known(node));
}

/* ---------------------------------------------------------------- the rise */

void kv_node_version_heard(struct kv_node *node)
{
    const uint32_t version = known_by_all(node, NULL);

    if (version != node->versions.known_by_all) {
        node->versions.known_by_all = version;
        node->versions.known_since_ns = kv_node_now_ns(node);
    }
}

static uint64_t wait_ms(const struct kv_node *node)
{
    const uint64_t wait_ms =
        node->options.upgrade_wait_ms ? node->options.upgrade_wait_ms : KV_UPGRADE_WAIT_MS;
    const uint64_t passed_ms = (kv_node_now_ns(node) - node->versions.known_since_ns) / 1000000;

    return passed_ms < wait_ms ? wait_ms - passed_ms : 0;
}

static bool is_held(const struct kv_node *node)
{
    return kv_machine_settings_of(node->machine)->upgrade_hold != 0 ||
           kv_machine_has_key(node->machine, kv_slice_str(KV_UPGRADE_HOLD_KEY));
}

/* Returns the version after the active one, if the members know a newer one. Version 11 counts some
 * keys twice as high as versions 10 and 12, so its first entry could evict the cache. */
static uint32_t successor(const struct kv_node *node, uint32_t known)
{
    const uint32_t next = kv_machine_version(node->machine) + 1;

    return next == KV_WEIGHT_VERSION && known > next ? KV_MEMORY_ROOM_VERSION : next;
}

/* Tells whether the successor would leave the store nearly full, by a higher count or a lower
 * limit. If so, the text says why. */
static bool lacks_room(const struct kv_node *node, uint32_t known, char text[KV_LACKS_BYTES])
{
    const struct kv_machine *machine = node->machine;
    const uint32_t active = kv_machine_version(machine), next = successor(node, known);
    uint64_t held, room, limit;

    if (active + 1 != KV_WEIGHT_VERSION || known <= active) {
        return false;
    }
    held = kv_machine_held_bytes_in(machine, next);
    room = kv_machine_data_room_in(machine, next, kv_node_memory_room(node));
    limit = room != 0 ? room : kv_machine_settings_of(machine)->data_bytes;
    if (limit == 0 || held <= limit - limit / KV_CACHE_HISTORY_SHARE) {
        return false;
    }
    if (room != 0) {
        kv_format(text,
                  KV_LACKS_BYTES,
                  "the data has %llu MiB, and the node's memory is for %llu MiB: add memory, "
                  "delete data, or set data-limit below that",
                  held / KV_MIB,
                  room / KV_MIB);
        return true;
    }
    kv_format(text,
              KV_LACKS_BYTES,
              "version %" PRIu32 " would count %" PRIu64
              " %% of data-limit: run kvd %s or newer on all members",
              next,
              100 * held / limit,
              kv_machine_release(KV_MEMORY_ROOM_VERSION));
    return held > kv_machine_held_bytes_in(machine, active);
}

/* Returns the successor, or 0 while the store lacks room for it. */
static uint32_t successor_with_room(const struct kv_node *node, uint32_t known)
{
    char unused[KV_LACKS_BYTES];

    return lacks_room(node, known, unused) ? 0 : successor(node, known);
}

/* The version that the next entry is to make active; 0: none. */
static uint32_t next_version(const struct kv_node *node)
{
    const uint32_t version = kv_machine_version(node->machine);
    const uint32_t known = known_by_all(node, NULL);

    /* Entries of former leaders may say more. */
    if (node->replica_status.applied_index < node->led_index) {
        return 0;
    }
    for (const struct kv_op *op = node->lists[KV_OP_UPGRADE].first; op; op = op->next) {
        if (known_by_all(node, without_of(op)) > version) {
            return successor_with_room(node, known_by_all(node, without_of(op)));
        }
    }
    /* Nothing older than the first members has ever been one: there is nothing to go back to. */
    if (!kv_machine_has_version(node->machine)) {
        return known;
    }
    return known > version && wait_ms(node) == 0 && who_is_away(node) == 0 && !is_held(node)
               ? successor_with_room(node, known)
               : 0;
}

static void finish_upgrade(struct kv_node *node, struct kv_op *op)
{
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__ClusterUpgradeResult result = KV__CLUSTER_UPGRADE_RESULT__INIT;

    result.previous_version = op->index;
    result.machine_version = kv_machine_version(node->machine);
    if (without_of(op)) {
        reply.result_case = KV__REPLY__RESULT_UPGRADE_WITHOUT;
        reply.upgrade_without = &result;
    } else {
        reply.result_case = KV__REPLY__RESULT_CLUSTER_UPGRADE;
        reply.cluster_upgrade = &result;
    }
    reply.revision = kv_machine_revision(node->machine);
    kv_node_finish(node, op, &reply);
}

static void finish_upgrades(struct kv_node *node)
{
    const uint32_t version = kv_machine_version(node->machine);
    const bool may_be_rising =
        node->replica_status.applied_index < node->led_index ||
        (node->versions.rise_term == node->led_term && node->versions.rise_version > version);
    struct kv_op *op = node->lists[KV_OP_UPGRADE].first;
    char text[KV_LACKS_BYTES];

    while (op) {
        struct kv_op *next = op->next;
        const uint32_t known = known_by_all(node, without_of(op));

        if (version >= known) {
            finish_upgrade(node, op);
        } else if (!may_be_rising && lacks_room(node, known, text)) {
            kv_node_fail(node,
                         op,
                         KV_CONDITION_FAILED,
                         "the cluster stays at machine version %" PRIu32 ": %s",
                         version,
                         text);
        }
        op = next;
    }
}

void kv_node_version_turn(struct kv_node *node)
{
    const uint32_t version = next_version(node);

    finish_upgrades(node);
    if (version == 0 ||
        (node->versions.rise_term == node->led_term && node->versions.rise_version == version)) {
        return;
    }
    if (kv_machine_has_version(node->machine) ? kv_node_propose_version(node, version)
                                              : kv_node_propose_first_version(node, version)) {
        KV_REACHED("version-rises");
        node->versions.rise_term = node->led_term;
        node->versions.rise_version = version;
    }
}

void kv_node_version_follow(struct kv_node *node)
{
    while (node->lists[KV_OP_UPGRADE].first) {
        kv_node_fail(node,
                     node->lists[KV_OP_UPGRADE].first,
                     KV_NOT_LEADER,
                     "only the leader raises the cluster's version");
    }
}

/* Only a member that does not answer may be given up: another one can be upgraded. */
static int check_given_up(const struct kv_node *node,
                          const Kv__UpgradeWithout *given_up,
                          struct kv_error *ret_error)
{
    for (size_t i = 0; i < given_up->n_node_ids; i++) {
        const uint64_t id = given_up->node_ids[i];

        if (!kv_members_find(kv_replica_members(node->replica), id)) {
            return kv_error_set(ret_error, KV_NOT_FOUND, "node %" PRIu64 " is not a member", id);
        }
        if (kv_replica_is_connected(node->replica, id)) {
            return kv_error_set(ret_error,
                                KV_CONDITION_FAILED,
                                "node %" PRIu64 " is connected, and not lost: upgrade it instead",
                                id);
        }
    }
    return 0;
}

static int check_upgrade(const struct kv_node *node,
                         const Kv__UpgradeWithout *given_up,
                         struct kv_error *ret_error)
{
    const uint32_t version = kv_machine_version(node->machine);
    const uint64_t id = who_lacks(node, version + 1, given_up);
    const int status = given_up ? check_given_up(node, given_up, ret_error) : 0;
    char text[KV_LACKS_BYTES];

    if (status != 0 || id == 0 || version >= newest_known(node)) {
        return status;
    }
    return kv_error_set(ret_error,
                        KV_CONDITION_FAILED,
                        "the cluster stays at machine version %" PRIu32 ": %s",
                        version,
                        kv_node_say_who_lacks(node, id, version + 1, text));
}

void kv_node_upgrade(struct kv_node *node, struct kv_op *op)
{
    const uint32_t version = kv_machine_version(node->machine);
    struct kv_error error;

    if (node->replica_status.role == KV_ROLE_LEADER &&
        check_upgrade(node, without_of(op), &error) != 0) {
        kv_node_fail(node, op, error.status, "%s", error.message);
        return;
    }
    op->index = version;
    kv_node_move(node, op, KV_OP_UPGRADE);
    node->again = true;
}

void kv_node_upgrade_waits(const struct kv_node *node, char *text, size_t size)
{
    const uint32_t version = kv_machine_version(node->machine);
    const uint64_t lacks = kv_node_who_lacks(node, version + 1);
    const uint64_t away = who_is_away(node);
    char lacks_text[KV_LACKS_BYTES];

    text[0] = '\0';
    if (!kv_machine_has_version(node->machine) || version >= newest_known(node)) {
        return;
    }
    if (lacks != 0) {
        (void)snprintf(
            text, size, "%s", kv_node_say_who_lacks(node, lacks, version + 1, lacks_text));
    } else if (away != 0) {
        (void)snprintf(text, size, "node %" PRIu64 " is not connected", away);
    } else if (lacks_room(node, known_by_all(node, NULL), lacks_text)) {
        (void)snprintf(text, size, "%s", lacks_text);
    } else if (is_held(node)) {
        (void)snprintf(text, size, "held; `kvctl cluster upgrade` does it now");
    } else {
        (void)snprintf(text,
                       size,
                       "%" PRIu64 " min; `kvctl cluster upgrade` does it now",
                       (wait_ms(node) + 59999) / 60000);
    }
}

void kv_node_look_at_members(struct kv_node *node, struct kv_node_status *ret_status)
{
    ret_status->n_members = kv_replica_look_at_members(node->replica, ret_status->members);
    for (size_t i = 0; i < ret_status->n_members; i++) {
        const uint64_t id = ret_status->members[i].id;
        const struct kv_node_peer *peer = kv_node_peer(node, id);

        snprintf(ret_status->redis_addresses[i],
                 KV_PEER_ADDRESS_BYTES,
                 "%s",
                 peer ? peer->redis_address : "");
        ret_status->sentinel_ports[i] = peer ? peer->sentinel_port : 0;
        ret_status->member_versions[i] = id == node->options.node_id ? newest_known(node)
                                         : peer                      ? peer->machine_version
                                                                     : 0;
    }
}

/* ---------------------------------------------------------------- gates */

static void refuse(struct kv_node *node, struct kv_op *op)
{
    const struct kv_gate *gate = op->gate;
    const bool is_command = gate->descriptor == &kv__request__descriptor;
    const uint64_t id = kv_node_who_lacks(node, gate->since);
    char why[96];

    if (id != 0) {
        (void)snprintf(why, sizeof why, "node %" PRIu64 " does not", id);
    } else {
        (void)snprintf(why, sizeof why, "they do, and `kvctl cluster upgrade` makes it work now");
    }
    KV_REACHED("gate-refused");
    kv_node_fail(node,
                 op,
                 KV_UNSUPPORTED,
                 "%s%s%s works when all members run kvd %s or newer: %s",
                 is_command ? "" : gate->message,
                 is_command ? "" : ".",
                 gate->name,
                 kv_machine_release(gate->since),
                 why);
}

static bool is_active(const struct kv_node *node, const struct kv_op *op)
{
    return op->gate->since <= kv_machine_version(node->machine);
}

/* A leader that knows only version 1 never proposes one. Nor does one that has not heard from a
 * member, which this node may have heard before that member was lost. */
bool kv_node_expects_version(const struct kv_node *node)
{
    const struct kv_members *members;

    if (kv_machine_has_version(node->machine) || node->versions.known_by_all <= 1) {
        return false;
    }
    members = kv_replica_members(node->replica);
    for (size_t i = 0; i < members->n; i++) {
        if (members->list[i].id != node->options.node_id &&
            !kv_replica_is_connected(node->replica, members->list[i].id)) {
            return false;
        }
    }
    return true;
}

/* The leader may have heard from all members before this node has. */
bool kv_node_awaits_version(const struct kv_node *node)
{
    return !kv_machine_has_version(node->machine) &&
           (kv_node_expects_version(node) || node->versions.due_ns == 0 ||
            kv_node_now_ns(node) < node->versions.due_ns);
}

/* Has all been applied that may have made the version active before the op came? op->index is the
 * end of the cluster's log when a leader first told it; a log can become shorter again. */
static bool is_up_to_date(const struct kv_node *node, struct kv_op *op)
{
    const struct kv_replica_status *status = &node->replica_status;
    const uint64_t end = status->last_index > status->cluster_commit_index
                             ? status->last_index
                             : status->cluster_commit_index;

    if (status->leader_id == 0) {
        return false;
    }
    op->index = end < op->index ? end : op->index;
    return status->applied_index >= op->index && !kv_node_awaits_version(node);
}

bool kv_node_passes_gate(struct kv_node *node, struct kv_op *op)
{
    /* What another node sent has passed there. */
    if (!op->gate || op->remote || is_active(node, op)) {
        return true;
    }
    op->index = UINT64_MAX;
    if (is_up_to_date(node, op)) {
        refuse(node, op);
    } else {
        KV_REACHED("gate-waits");
        kv_node_move(node, op, KV_OP_GATED);
    }
    return false;
}

void kv_node_gates_turn(struct kv_node *node)
{
    struct kv_op *op = node->lists[KV_OP_GATED].first;

    if (node->versions.due_ns == 0 && node->replica_status.leader_id != 0) {
        node->versions.due_ns = kv_node_now_ns(node) + KV_FIRST_VERSION_WAIT_MS * UINT64_C(1000000);
    }
    while (op) {
        struct kv_op *next = op->next;

        if (is_active(node, op) && op->subscription) {
            op->index = 0;
            kv_node_move(node, op, KV_OP_INDEXED);
        } else if (is_active(node, op)) {
            kv_node_move(node, op, KV_OP_NONE);
            kv_node_dispatch(node, op);
        } else if (is_up_to_date(node, op)) {
            refuse(node, op);
        }
        op = next;
    }
}
