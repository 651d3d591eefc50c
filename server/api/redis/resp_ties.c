/* Ties: CLIENT TRACKING with a REDIRECT to a connection of another node.
 *
 * The tracking connection is the source. Its node opens a tie by a question, and both nodes keep
 * one end of it. Then each end sends notes, at least one in each tick. An end that misses a note,
 * or hears none for KV_TRACKING_LEADER_MS, is lost (T20 in docs/internals/channels.md).
 *
 *   'T'  the tie's number, the source's node, the target's id (u64 each), the user's name.
 *        The answer is not empty if the tie is open.
 *   'N'  notes, each after its size (u32): the tie's number and the note's (u64 each), its kind
 *        (u8), and an item of node/subscriptions/push.h.
 *
 * Static functions that take a tie run under the host's lock. */
#include "common/budget.h"
#include "common/format.h"
#include "server/api/redis/resp_conn.h"

#include <stdlib.h>
#include <string.h>

enum {
    OPENING = 'T',
    NOTES = 'N',
    OPENING_HEAD_BYTES = 25,
    NOTE_HEAD_BYTES = 17,
    TIES_MAX = 1 << 18,           /* of a node: more than its peers have connections */
    MESSAGE_BYTES = 256 * KV_KIB, /* its last note may exceed that */
};

#define QUIET_NS UINT64_C(400000000) /* a tick may come much more often than twice a second */
#define SILENCE_NS (KV_TRACKING_LEADER_MS * UINT64_C(1000000))

enum note_kind { NOTE_ITEM, NOTE_ALIVE, NOTE_ENDED, NOTE_LOST };

struct tie {
    struct kv_name name; /* first; its scope is the number */
    struct kv_dlink link;
    struct resp_conn *resp;
    uint64_t peer_id;
    bool is_target, is_lost;
    uint64_t n_sent, n_received;
    uint64_t sent_ns, heard_ns;
    char user_name[KV_USER_NAME_BYTES_MAX + 1];
};

static struct kv_resp_ties *ties_of(const struct kv_redis_host *host)
{
    return &kv_resp_server_of(host->arg)->ties;
}

/* ---------------------------------------------------------------- the table */

static struct tie *find(const struct kv_redis_host *host, uint64_t number)
{
    return (struct tie *)kv_names_find(&ties_of(host)->by_number, number, kv_slice_str(""));
}

/* NULL: no memory, or too many ties. */
static struct tie *add(struct kv_redis_client *client, uint64_t number, uint64_t peer_id)
{
    struct kv_names *table = &ties_of(client->host)->by_number;
    struct tie *tie =
        table->n < TIES_MAX && kv_budget_may_hold(sizeof *tie) ? malloc(sizeof *tie) : NULL;

    if (!tie) {
        return NULL;
    }
    *tie = (struct tie){.name = {.scope = number, .text = kv_slice_str("")},
                        .resp = KV_CONTAINER_OF(client, struct resp_conn, client),
                        .peer_id = peer_id,
                        .heard_ns = client->host->now_ns()};
    if (kv_names_add(table, &tie->name) != 0) {
        free(tie);
        return NULL;
    }
    kv_format(tie->user_name, sizeof tie->user_name, "%s", client->user_name);
    kv_dlist_append(&tie->resp->ties, &tie->link);
    tie->resp->has_ties = true;
    kv_budget_charge(KV_BUDGET_CONNECTIONS, sizeof *tie);
    return tie;
}

static void forget(struct tie *tie)
{
    kv_names_remove(&ties_of(tie->resp->client.host)->by_number, &tie->name);
    kv_dlist_remove(&tie->resp->ties, &tie->link);
    kv_budget_charge(KV_BUDGET_CONNECTIONS, -(int64_t)sizeof *tie);
    free(tie);
}

/* The next tick of its connection ends it. */
static void lose(struct tie *tie)
{
    const struct kv_redis_host *host = tie->resp->client.host;

    if (!tie->is_lost) {
        tie->is_lost = true;
        host->wake(host->arg);
    }
}

/* Names of keys pass only while both connections have the user that has opened the tie. */
static bool is_sound(struct tie *tie)
{
    if (strcmp(tie->user_name, tie->resp->client.user_name) != 0) {
        lose(tie);
    }
    return !tie->is_lost;
}

/* ---------------------------------------------------------------- sending */

/* NULL: all belong to other peers. */
static struct kv_resp_outbox *outbox_for(struct kv_resp_ties *ties, uint64_t peer_id)
{
    struct kv_resp_outbox *empty = NULL;

    for (struct kv_resp_outbox *box = ties->outboxes; box < ties->outboxes + KV_PEERS_MAX; box++) {
        if (box->notes.size == 0) {
            empty = empty ? empty : box;
        } else if (box->peer_id == peer_id) {
            return box;
        }
    }
    return empty;
}

static void queue_note(struct tie *tie, enum note_kind kind, struct kv_slice item)
{
    const struct kv_redis_host *host = tie->resp->client.host;
    struct kv_resp_ties *ties = ties_of(host);
    struct kv_resp_outbox *box = outbox_for(ties, tie->peer_id);
    const size_t size = NOTE_HEAD_BYTES + item.size;
    /* The byte before the notes is for NOTES. */
    const size_t start = box && box->notes.size == 0;
    uint8_t *p = box ? kv_budget_reserve(&box->notes, start + 4 + size) : NULL;

    tie->n_sent++;
    if (!p) {
        lose(tie);
        return;
    }
    p += start;
    kv_put_u32(p, (uint32_t)size);
    kv_put_u64(p + 4, tie->name.scope);
    kv_put_u64(p + 12, tie->n_sent);
    p[20] = (uint8_t)kind;
    memcpy(p + 4 + NOTE_HEAD_BYTES, item.data, item.size);
    box->notes.size += start + 4 + size;
    box->peer_id = tie->peer_id;
    if (!atomic_exchange(&ties->has_notes, true)) {
        kv_wakeup_send(&tie->resp->conn.thread->server->wake);
    }
}

static void end_tie(struct tie *tie, bool ends_other)
{
    queue_note(tie, ends_other || tie->is_lost ? NOTE_LOST : NOTE_ENDED, kv_slice_str(""));
    forget(tie);
}

/* Removes the notes that have gone. Errors of kv_node_send_note(). */
static int send_box(struct kv_node *node, struct kv_resp_outbox *box)
{
    struct kv_buf *notes = &box->notes;
    size_t at = 1;
    int status = 0;

    while (status == 0 && at < notes->size) {
        size_t end = at;

        while (end < notes->size && end - at < MESSAGE_BYTES) {
            end += 4 + kv_get_u32(notes->data + end);
        }
        notes->data[at - 1] = NOTES;
        status =
            kv_node_send_note(node, box->peer_id, kv_slice_of(notes->data + at - 1, end - at + 1));
        at = status == 0 ? end : at;
    }
    if (status != KV_BUSY) {
        kv_budget_release(notes);
    } else if (at > 1) {
        memmove(notes->data + 1, notes->data + at, notes->size - at);
        notes->size -= at - 1;
    }
    return status;
}

static void lose_peer(const struct kv_resp_ties *ties, uint64_t peer_id)
{
    for (struct kv_name *name = kv_names_next(&ties->by_number, NULL); name;
         name = kv_names_next(&ties->by_number, name)) {
        if (((struct tie *)name)->peer_id == peer_id) {
            lose((struct tie *)name);
        }
    }
}

void kv_resp_ties_send(struct kv_server *server)
{
    const struct kv_redis_host *host = &kv_resp_server_of(server)->host;
    struct kv_resp_ties *ties = ties_of(host);

    host->lock(host->arg);
    ties->has_notes = false;
    for (struct kv_resp_outbox *box = ties->outboxes; box < ties->outboxes + KV_PEERS_MAX; box++) {
        const int status = box->notes.size > 0 ? send_box(server->node, box) : 0;

        /* What a full queue has refused goes with the next note, after a tick at the latest. */
        if (status != 0 && status != KV_BUSY) {
            lose_peer(ties, box->peer_id);
        }
    }
    host->unlock(host->arg);
}

/* ---------------------------------------------------------------- a connection */

/* NULL: no other member gives out such ids. */
static const struct kv_member_status *member_of(const struct kv_node_status *status, uint64_t id)
{
    for (size_t i = 0; i < status->n_members; i++) {
        const struct kv_member_status *member = &status->members[i];

        if (member->id != status->node_id && (member->id ^ id) % (1u << KV_CLIENT_NODE_BITS) == 0) {
            return member;
        }
    }
    return NULL;
}

static uint64_t open_tie(struct kv_redis_call *call, uint64_t target_id, const char **ret_why)
{
    struct kv_redis_client *client = call->client;
    const struct kv_node_status *status =
        kv_net_thread_status(KV_CONTAINER_OF(client, struct resp_conn, client)->conn.thread);
    const struct kv_member_status *member = member_of(status, target_id);
    const size_t name_size = strlen(client->user_name);
    uint8_t *question = kv_arena_alloc(call->arena, OPENING_HEAD_BYTES + name_size);
    uint64_t number;

    if (!member) {
        return 0;
    }
    const uint64_t newest = status->member_versions[member - status->members];

    if (client->runs_exec || (newest != 0 && newest < KV_SINCE_NOTES)) {
        *ret_why = client->runs_exec ? " at this node: send the command outside of MULTI"
                                     : " at this node, and its node is older than 0.13.0";
        return 0;
    }
    call->host->lock(call->host->arg);
    /* The random start keeps the numbers of all nodes and their runs apart. */
    number = (call->host->run + 2 * ties_of(call->host)->n_made++) | 1;
    number = question && add(client, number, member->id) ? number : 0;
    call->host->unlock(call->host->arg);
    if (number == 0) {
        *ret_why = " at this node, which has no memory to ask another one";
        return 0;
    }
    question[0] = OPENING;
    kv_put_u64(question + 1, number);
    kv_put_u64(question + 9, status->node_id);
    kv_put_u64(question + 17, target_id);
    memcpy(question + OPENING_HEAD_BYTES, client->user_name, name_size);
    call->question = kv_slice_of(question, OPENING_HEAD_BYTES + name_size);
    call->asked_id = member->id;
    return number;
}

static void untie(struct kv_redis_host *host, uint64_t number)
{
    host->lock(host->arg);
    struct tie *tie = find(host, number);

    if (tie) {
        end_tie(tie, false);
    }
    host->unlock(host->arg);
}

bool kv_resp_tie_pass(struct resp_conn *resp, struct kv_slice item)
{
    const struct kv_redis_host *host = resp->client.host;

    host->lock(host->arg);
    struct tie *tie = find(host, resp->client.tracking.tie);
    const bool passes = tie && is_sound(tie);

    if (passes) {
        queue_note(tie, NOTE_ITEM, item);
    }
    host->unlock(host->arg);
    return passes;
}

bool kv_resp_ties_hold(struct resp_conn *resp)
{
    const struct kv_redis_host *host = resp->client.host;
    const uint64_t now_ns = resp->conn.thread->now_ns;
    bool holds = true;

    if (!resp->has_ties) {
        return true;
    }
    host->lock(host->arg);
    KV_DLIST_FOR_EACH (tie, &resp->ties, struct tie, link) {
        if (!tie->is_target && tie->name.scope != resp->client.tracking.tie) {
            tie->heard_ns = now_ns; /* its question has no answer yet */
            continue;
        }
        tie->is_lost |= now_ns > tie->heard_ns + SILENCE_NS;
        if (is_sound(tie) && now_ns >= tie->sent_ns + QUIET_NS) {
            tie->sent_ns = now_ns;
            queue_note(tie, NOTE_ALIVE, kv_slice_str(""));
        }
        holds = holds && !tie->is_lost;
    }
    host->unlock(host->arg);
    return holds;
}

void kv_resp_ties_end(struct resp_conn *resp, bool ends_others)
{
    const struct kv_redis_host *host = resp->client.host;

    host->lock(host->arg);
    resp->client.tracking.has_left = true; /* so it gets no new tie */
    KV_DLIST_FOR_EACH_SAFE (tie, &resp->ties, struct tie, link) {
        end_tie(tie, ends_others);
    }
    host->unlock(host->arg);
}

/* ---------------------------------------------------------------- receiving */

/* Takes the next part of a list, in which each follows its size (u32). False: none is whole. */
static bool take_part(struct kv_slice *list, struct kv_slice *ret_part)
{
    return list->size >= 4 && kv_get_u32(list->data) <= list->size - 4 &&
           kv_slice_take_sized(list, ret_part);
}

static bool is_item(struct kv_slice item)
{
    struct kv_slice names, name;

    if (item.size < KV_PUSH_HEAD_BYTES ||
        kv_get_u32(item.data + 1) > item.size - KV_PUSH_HEAD_BYTES) {
        return false;
    }
    for (names = kv_push_of(item).payload; take_part(&names, &name);) {
    }
    return names.size == 0;
}

static void take_note(struct tie *tie, struct kv_slice note, uint64_t now_ns)
{
    const struct kv_slice item = kv_slice_after(note, NOTE_HEAD_BYTES);
    const uint8_t kind = note.data[16];
    const bool is_next = kv_get_u64(note.data + 8) == ++tie->n_received && !tie->is_lost;

    tie->heard_ns = now_ns;
    if (is_next && kind == NOTE_ENDED) {
        forget(tie);
    } else if (is_next && kind == NOTE_ITEM && tie->is_target && is_item(item) && is_sound(tie)) {
        kv_resp_post(tie->resp, item);
    } else if (!is_next || kind != NOTE_ALIVE) {
        lose(tie);
    }
}

static void take_notes(const struct kv_redis_host *host, struct kv_slice notes)
{
    const uint64_t now_ns = host->now_ns();
    struct kv_slice note;

    while (take_part(&notes, &note) && note.size >= NOTE_HEAD_BYTES) {
        struct tie *tie = find(host, kv_get_u64(note.data));

        if (tie) {
            take_note(tie, note, now_ns);
        }
    }
}

static void
take_opening(struct kv_redis_host *host, struct kv_slice question, struct kv_buf *answer)
{
    const struct kv_slice name = kv_slice_after(question, OPENING_HEAD_BYTES);
    const uint64_t number = kv_get_u64(question.data + 1);
    char user_name[KV_USER_NAME_BYTES_MAX + 1] = "";
    struct kv_redis_client *target;
    struct tie *tie;

    if (name.size >= sizeof user_name || find(host, number) || !kv_buf_reserve(answer, 1)) {
        return;
    }
    memcpy(user_name, name.data, name.size);
    target = kv_redis_tracking_find_target(host, kv_get_u64(question.data + 17), user_name);
    tie = target ? add(target, number, kv_get_u64(question.data + 9)) : NULL;
    if (tie) {
        tie->is_target = true;
        answer->data[answer->size++] = OPENING;
    }
}

bool kv_resp_ties_receive(struct kv_server *server, struct kv_slice bytes, struct kv_buf *answer)
{
    struct kv_redis_host *host = &kv_resp_server_of(server)->host;
    const bool opens = bytes.size >= OPENING_HEAD_BYTES && bytes.data[0] == OPENING;

    if (!opens && (bytes.size == 0 || bytes.data[0] != NOTES)) {
        return false;
    }
    host->lock(host->arg);
    if (opens) {
        take_opening(host, bytes, answer);
    } else {
        take_notes(host, kv_slice_after(bytes, 1));
    }
    host->unlock(host->arg);
    return true;
}

/* ---------------------------------------------------------------- life */

void kv_resp_offer_ties(struct kv_redis_host *host)
{
    host->tie = open_tie;
    host->untie = untie;
    for (size_t i = 0; i < KV_PEERS_MAX; i++) {
        kv_buf_init(&ties_of(host)->outboxes[i].notes, KV_CHANNEL_UNREAD_BYTES_MAX);
    }
}

void kv_resp_ties_deinit(struct kv_resp_ties *ties)
{
    for (size_t i = 0; i < KV_PEERS_MAX; i++) {
        kv_budget_release(&ties->outboxes[i].notes);
    }
}
