#include "raft/outbox.h"

#include "common/assert.h"
#include "common/list.h"
#include "common/reached.h"
#include "raft/peer_codec.h"
#include "raft/replica_internal.h"

#include <stdlib.h>
#include <string.h>

struct kv_outbox_item {
    struct kv_outbox_item *next;
    uint64_t gate_sequence;
    bool is_append;
    bool sent_some;
    bool is_repeated; /* a probe from where the peer stood before: one piece is enough */
    bool may_gather;  /* it has only the entries that follow those sent */
    struct raft_append_entries append; /* entries not used; prev moves on as pieces are sent */
    uint64_t last_index;
    size_t size;
    uint8_t head[];
};

enum pump { PUMP_DONE, PUMP_BLOCKED };

void kv_outbox_init(struct kv_outbox *outbox, struct kv_replica *replica, uint64_t peer_id)
{
    *outbox = (struct kv_outbox){.replica = replica, .peer_id = peer_id};
}

void kv_outbox_clear(struct kv_outbox *outbox)
{
    for (int cls = 0; cls < 2; cls++) {
        struct kv_outbox_item *item = outbox->queues[cls].first;

        while (item) {
            struct kv_outbox_item *next = item->next;

            free(item);
            item = next;
        }
        outbox->queues[cls].first = outbox->queues[cls].last = NULL;
    }
    outbox->n_items = 0;
    outbox->sent.term = 0;
}

void kv_outbox_note_rejection(struct kv_outbox *outbox)
{
    outbox->sent.term = 0;
}

void kv_outbox_deinit(struct kv_outbox *outbox)
{
    kv_outbox_clear(outbox);
    if (outbox->reading) {
        kv_wal_read_deinit(&outbox->read); /* its worker has ended */
    }
}

static bool gate_is_open(const struct kv_outbox *outbox, uint64_t gate_sequence)
{
    return outbox->replica->synced_sequence >= gate_sequence;
}

static void push(struct kv_outbox *outbox, enum kv_net_class cls, struct kv_outbox_item *item)
{
    item->next = NULL;
    if (outbox->queues[cls].last) {
        outbox->queues[cls].last->next = item;
    } else {
        outbox->queues[cls].first = item;
    }
    outbox->queues[cls].last = item;
    outbox->n_items++;
}

static void pop(struct kv_outbox *outbox, enum kv_net_class cls)
{
    struct kv_outbox_item *item = outbox->queues[cls].first;

    outbox->queues[cls].first = item->next;
    if (!item->next) {
        outbox->queues[cls].last = NULL;
    }
    outbox->n_items--;
    free(item);
}

/* A message that the network does not take is lost: raft's own repetition covers that. */
static int net_send(struct kv_outbox *outbox,
                    enum kv_net_class cls,
                    struct kv_slice head,
                    const struct kv_slice *bulk,
                    size_t n_bulk)
{
    const struct kv_net *net = &outbox->replica->env.net;

    return net->ops->send(net->net, outbox->peer_id, cls, head, bulk, n_bulk);
}

void kv_outbox_send(struct kv_outbox *outbox, enum kv_net_class cls, struct kv_slice head)
{
    uint64_t gate = outbox->replica->gate_sequence;
    struct kv_outbox_item *item;

    if (!outbox->queues[cls].first && gate_is_open(outbox, gate)) {
        (void)net_send(outbox, cls, head, NULL, 0);
        return;
    }
    if (outbox->n_items >= KV_OUTBOX_ITEMS_MAX) {
        return;
    }
    item = malloc(sizeof *item + head.size);
    if (!item) {
        return;
    }
    *item = (struct kv_outbox_item){.gate_sequence = gate, .size = head.size};
    KV_REACHED("term-gate-waits");
    memcpy(item->head, head.data, head.size);
    push(outbox, cls, item);
}

static bool continues_sent(const struct kv_outbox *outbox, const struct raft_append_entries *append)
{
    return append->term == outbox->sent.term && append->prev_log_index >= outbox->sent.prev_index &&
           append->prev_log_index <= outbox->sent.last_index;
}

static void note_sent(struct kv_outbox *outbox, const struct raft_append_entries *append, size_t n)
{
    const uint64_t prev = append->prev_log_index;

    if (!continues_sent(outbox, append)) {
        outbox->sent = (struct kv_outbox_sent){append->term, prev, prev + n};
    } else if (outbox->sent.last_index < prev + n) {
        outbox->sent.last_index = prev + n;
    }
}

/* The core repeats unconfirmed entries at each heartbeat of a silent peer. On a slow link the
 * copies would delay the answer that ends them. So the message begins after the entries that are on
 * their way. A peer that has dropped those rejects it. */
static void skip_sent(const struct kv_outbox *outbox, struct kv_outbox_item *item)
{
    const uint64_t index =
        item->last_index < outbox->sent.last_index ? item->last_index : outbox->sent.last_index;
    uint64_t term;

    if (!continues_sent(outbox, &item->append) || index == item->append.prev_log_index) {
        return;
    }
    term = kv_terms_of(&outbox->replica->terms, index);
    if (term != 0) {
        KV_REACHED("outbox-skips-sent");
        item->append.prev_log_index = index;
        item->append.prev_log_term = term;
    }
}

/* Sends entries (n may be 0) that follow item->append.prev_log_index, and moves prev behind them.
 */
static int send_piece(struct kv_outbox *outbox,
                      struct kv_outbox_item *item,
                      const struct kv_wal_entry *entries,
                      unsigned n_entries)
{
    struct kv_replica *r = outbox->replica;
    struct kv_slice bulk[KV_APPEND_ENTRIES_MAX];
    int status;

    for (unsigned i = 0; i < n_entries; i++) {
        bulk[i] = entries[i].data;
    }
    kv_buf_clear(&r->buf);
    status = kv_peer_encode_append(&r->buf, &item->append, entries, n_entries);
    if (status == 0) {
        status = net_send(
            outbox, KV_NET_ORDERED, kv_slice_of(r->buf.data, r->buf.size), bulk, n_entries);
    }
    if (status == 0 && n_entries > 0) {
        note_sent(outbox, &item->append, n_entries);
        outbox->entries_ms = r->last_now_ms;
    }
    if (n_entries > 0) {
        item->append.prev_log_index += n_entries;
        item->append.prev_log_term = entries[n_entries - 1].term;
    }
    item->sent_some = true;
    outbox->piece_ms = kv_replica_now_ms(r);
    return status;
}

/* How many of the entries from `first` on are cached and fit one message. */
static unsigned
gather(const struct kv_replica *r, uint64_t first, uint64_t last, struct kv_wal_entry *ret_entries)
{
    size_t bytes = 0;
    unsigned n = 0;

    for (uint64_t i = first; i <= last && n < KV_APPEND_ENTRIES_MAX; i++) {
        const struct kv_cached_entry *entry = kv_entry_cache_get(&r->cache, i);

        if (!entry || (n > 0 && bytes + entry->data.size > KV_APPEND_BYTES_MAX)) {
            break;
        }
        bytes += entry->data.size;
        ret_entries[n++] = (struct kv_wal_entry){entry->term, entry->type, entry->data};
    }
    return n;
}

/* Leadership may have come and gone while the log was read, or a snapshot have released what was:
 * same index and term is the same entry. */
static bool still_current(const struct kv_replica *r, const struct kv_wal_read *read)
{
    for (size_t i = 0; i < read->n_entries; i++) {
        if (kv_terms_of(&r->terms, read->first_index + i) != read->entries[i].term) {
            /* unreached: a snapshot seldom releases these terms during the read */
            return false;
        }
    }
    return read->n_entries > 0;
}

static int
send_read(struct kv_outbox *outbox, struct kv_outbox_item *item, const struct kv_wal_read *read)
{
    int status = 0;

    for (size_t at = 0; status == 0 && at < read->n_entries; at += KV_APPEND_ENTRIES_MAX) {
        const size_t left = read->n_entries - at;

        status = send_piece(outbox,
                            item,
                            read->entries + at,
                            left < KV_APPEND_ENTRIES_MAX ? (unsigned)left : KV_APPEND_ENTRIES_MAX);
    }
    return status;
}

static void on_read(struct kv_wal_read *read, int status)
{
    struct kv_outbox *outbox = read->arg;
    struct kv_replica *r = outbox->replica;
    struct kv_outbox_item *item = outbox->queues[KV_NET_ORDERED].first;

    outbox->reading = false;
    if (status != 0 && status != KV_NOT_FOUND) {
        kv_replica_die(r,
                       status,
                       "entries from index %llu on cannot be read back from the log: %s",
                       (unsigned long long)read->first_index,
                       kv_status_text(status));
    } else if (item && item->is_append && item->append.prev_log_index + 1 == read->first_index) {
        if (status != 0 || !still_current(r, read) || send_read(outbox, item, read) != 0 ||
            item->is_repeated) {
            pop(outbox, KV_NET_ORDERED);
        }
    }
    kv_wal_read_deinit(read);
    kv_outbox_pump(outbox);
}

static void start_read(struct kv_outbox *outbox, const struct kv_outbox_item *item, uint64_t first)
{
    const uint64_t piece_end = first + KV_APPEND_ENTRIES_MAX - 1;

    KV_REACHED("outbox-read-back");
    outbox->reading = true;
    outbox->read = (struct kv_wal_read){
        .first_index = first,
        .last_index =
            item->is_repeated && piece_end < item->last_index ? piece_end : item->last_index,
        .max_bytes = KV_APPEND_BYTES_MAX,
        .done = on_read,
        .arg = outbox,
    };
    kv_wal_read(outbox->replica->wal, &outbox->read);
}

static bool may_copy_large(const struct kv_outbox *outbox, size_t size)
{
    struct kv_replica *r = outbox->replica;

    if (r->has_copied_large) {
        return false;
    }
    r->has_copied_large = true;
    return kv_replica_prepare(r, outbox->peer_id, size);
}

/* Heartbeats wait behind the item, so an empty piece of it takes their place. */
static void keep_contact(struct kv_outbox *outbox, struct kv_outbox_item *item)
{
    struct kv_replica *r = outbox->replica;

    if (kv_replica_now_ms(r) - outbox->piece_ms >= r->options.heartbeat_ms) {
        (void)send_piece(outbox, item, NULL, 0);
    }
}

/* Sends as much of the item as can be sent now. */
static enum pump pump_append(struct kv_outbox *outbox, struct kv_outbox_item *item)
{
    struct kv_replica *r = outbox->replica;
    struct kv_wal_entry entries[KV_APPEND_ENTRIES_MAX];

    /* The log may be cut as soon as another leads: what was meant for our term is void then. */
    if (!outbox->connected || !kv_replica_is_leader(r) ||
        item->append.term != raft_current_term(&r->raft)) {
        return PUMP_DONE;
    }
    skip_sent(outbox, item);
    while (item->append.prev_log_index < item->last_index || !item->sent_some) {
        uint64_t first = item->append.prev_log_index + 1;
        unsigned n = gather(r, first, item->last_index, entries);

        if (n == 0 && first <= item->last_index) {
            if (!outbox->reading) {
                start_read(outbox, item, first);
            }
            return PUMP_BLOCKED;
        }
        if (n > 0 && entries[0].data.size > KV_APPEND_BYTES_MAX &&
            !may_copy_large(outbox, entries[0].data.size)) {
            r->large_waits = true;
            keep_contact(outbox, item);
            return PUMP_BLOCKED;
        }
        if (send_piece(outbox, item, entries, n) != 0 || item->is_repeated) {
            return PUMP_DONE;
        }
    }
    return PUMP_DONE;
}

/* ---------------------------------------------------------------- spare peers */

/* Tells whether nobody waits for the peer to get the item's entries, and they are few. */
static bool gathers(const struct kv_outbox *outbox, const struct kv_outbox_item *item)
{
    struct kv_replica *r = outbox->replica;
    const struct kv_peer *peer = KV_CONTAINER_OF(outbox, struct kv_peer, outbox);
    const uint64_t first = item->append.prev_log_index + 1;
    size_t bytes = 0;

    if (!item->may_gather || item->next || !peer->is_spare || peer->awaits_commits ||
        r->last_now_ms < peer->reads_until_ms ||
        r->last_now_ms >= kv_outbox_gather_end_ms(outbox) ||
        item->last_index - first + 1 >= KV_GATHERED_ENTRIES_MAX || !kv_replica_is_leader(r) ||
        raft_transferee(&r->raft) != 0 || kv_wal_overlaps(r->wal)) {
        return false;
    }
    for (uint64_t i = first; i <= item->last_index; i++) {
        const struct kv_cached_entry *entry = kv_entry_cache_get(&r->cache, i);

        bytes += entry ? entry->data.size : KV_GATHERED_BYTES_MAX;
    }
    return bytes < KV_GATHERED_BYTES_MAX;
}

/* Adds the entries to the item that gathers, if they follow its own. */
static bool extend(struct kv_outbox *outbox, const struct raft_append_entries *append)
{
    struct kv_outbox_item *item = outbox->queues[KV_NET_ORDERED].last;

    if (!item || !item->may_gather || append->n_entries == 0 || append->term != item->append.term ||
        append->prev_log_index != item->last_index) {
        return false;
    }
    KV_REACHED("outbox-gathers");
    item->last_index += append->n_entries;
    item->append.leader_commit = append->leader_commit;
    item->gate_sequence = outbox->replica->gate_sequence;
    outbox->last_prev_index = append->prev_log_index;
    return true;
}

bool kv_outbox_is_gathering(const struct kv_outbox *outbox)
{
    const struct kv_outbox_item *item = outbox->queues[KV_NET_ORDERED].first;

    return item && item->may_gather;
}

uint64_t kv_outbox_gather_end_ms(const struct kv_outbox *outbox)
{
    return outbox->entries_ms + KV_GATHER_MS;
}

/* ---------------------------------------------------------------- the queues */

void kv_outbox_send_append(struct kv_outbox *outbox, const struct raft_append_entries *append)
{
    struct kv_outbox_item *item;

    if (!outbox->connected || outbox->n_items >= KV_OUTBOX_ITEMS_MAX) {
        return;
    }
    if (extend(outbox, append)) {
        kv_outbox_pump(outbox);
        return;
    }
    item = malloc(sizeof *item);
    if (!item) {
        return;
    }
    *item = (struct kv_outbox_item){
        .gate_sequence = outbox->replica->gate_sequence,
        .is_append = true,
        .is_repeated = append->n_entries > 0 && append->prev_log_index == outbox->last_prev_index,
        .may_gather = append->n_entries > 0 && !outbox->queues[KV_NET_ORDERED].first &&
                      gate_is_open(outbox, outbox->replica->gate_sequence) &&
                      append->term == outbox->sent.term &&
                      append->prev_log_index == outbox->sent.last_index,
        .append = *append,
        .last_index = append->prev_log_index + append->n_entries,
    };
    if (append->n_entries > 0) {
        outbox->last_prev_index = append->prev_log_index;
    }
    push(outbox, KV_NET_ORDERED, item);
    kv_outbox_pump(outbox);
}

void kv_outbox_pump(struct kv_outbox *outbox)
{
    for (int cls = 0; cls < 2; cls++) {
        struct kv_outbox_item *item;

        while ((item = outbox->queues[cls].first) && gate_is_open(outbox, item->gate_sequence)) {
            item->may_gather = gathers(outbox, item);
            if (!item->is_append) {
                (void)net_send(outbox, cls, kv_slice_of(item->head, item->size), NULL, 0);
            } else if (item->may_gather || pump_append(outbox, item) == PUMP_BLOCKED) {
                break;
            }
            pop(outbox, cls);
        }
    }
}
