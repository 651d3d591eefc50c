/* The side that lacks a snapshot. The file is fetched from the leader in pieces, checked, and
 * loaded into a new state, while the core knows nothing; then the replica installs it. */
#include "common/assert.h"
#include "common/log.h"
#include "common/reached.h"
#include "raft/snapshot/snapshots.h"

#include <inttypes.h>
#include <string.h>

enum { OFFER_BYTES_MAX = 128 }; /* encoded, without its configuration */

/* ---------------------------------------------------------------- states */

#define MOVE_TO(state) (1u << KV_FETCH_##state)

/* What goes on in a state, and the states that may follow it. */
static const struct {
    bool has_job;
    bool awaits_piece;
    unsigned next;
} states[KV_FETCH_STATES] = {
    [KV_FETCH_NONE] = {.next = MOVE_TO(OPENING)},
    [KV_FETCH_OPENING] = {.has_job = true,
                          .next = MOVE_TO(ASKING) | MOVE_TO(LOADING) | MOVE_TO(CANCELLED) |
                                  MOVE_TO(NONE)},
    [KV_FETCH_ASKING] = {.awaits_piece = true,
                         .next = MOVE_TO(STREAMING) | MOVE_TO(WRITING) | MOVE_TO(DISCARDING)},
    [KV_FETCH_STREAMING] = {.has_job = true,
                            .awaits_piece = true,
                            .next = MOVE_TO(ASKING) | MOVE_TO(WRITING) | MOVE_TO(CANCELLED) |
                                    MOVE_TO(NONE)},
    [KV_FETCH_WRITING] = {.has_job = true,
                          .next = MOVE_TO(STREAMING) | MOVE_TO(WRITING) | MOVE_TO(LOADING) |
                                  MOVE_TO(CANCELLED) | MOVE_TO(NONE)},
    [KV_FETCH_LOADING] = {.has_job = true,
                          .next = MOVE_TO(READY) | MOVE_TO(CANCELLED) | MOVE_TO(NONE)},
    [KV_FETCH_READY] = {.next = MOVE_TO(DISCARDING) | MOVE_TO(NONE)},
    [KV_FETCH_CANCELLED] = {.has_job = true, .next = MOVE_TO(DISCARDING) | MOVE_TO(NONE)},
    [KV_FETCH_DISCARDING] = {.has_job = true, .next = MOVE_TO(NONE)},
};

bool kv_fetch_has_job(const struct kv_fetch *fetch)
{
    return states[fetch->state].has_job;
}

bool kv_fetch_is_receiving(const struct kv_fetch *fetch)
{
    return fetch->state >= KV_FETCH_OPENING && fetch->state <= KV_FETCH_WRITING;
}

bool kv_fetch_has_all(const struct kv_fetch *fetch)
{
    return fetch->state >= KV_FETCH_LOADING;
}

static bool is_cancelled(const struct kv_fetch *fetch)
{
    return fetch->state >= KV_FETCH_CANCELLED;
}

/* Looks at nothing that a job may be writing. */
static void check_invariants(const struct kv_fetch *fetch)
{
    switch (fetch->state) {
    case KV_FETCH_NONE:
        KV_ASSERT(!fetch->receiver && !fetch->load.state && fetch->n_pieces == 0);
        break;
    case KV_FETCH_ASKING:
        KV_ASSERT(fetch->receiver && fetch->n_pieces == 0);
        KV_ASSERT(fetch->next_offset == fetch->written_offset);
        KV_ASSERT(fetch->next_offset < fetch->descriptor.size_bytes);
        break;
    case KV_FETCH_STREAMING:
        KV_ASSERT(fetch->n_pieces > 0 && fetch->n_pieces < KV_SNAPSHOT_PIECES_AHEAD);
        KV_ASSERT(fetch->next_offset < fetch->descriptor.size_bytes);
        break;
    case KV_FETCH_WRITING:
        KV_ASSERT(fetch->n_pieces > 0);
        break;
    case KV_FETCH_LOADING:
        KV_ASSERT(fetch->n_pieces == 0);
        KV_ASSERT(fetch->written_offset == fetch->descriptor.size_bytes);
        break;
    case KV_FETCH_READY:
        KV_ASSERT(!fetch->receiver && fetch->load.restore);
        break;
    default:
        break;
    }
}

static void move(struct kv_fetch *fetch, enum kv_fetch_state to)
{
    KV_ASSERT(states[fetch->state].next & 1u << to);
    fetch->state = to;
    check_invariants(fetch);
}

/* ---------------------------------------------------------------- life of a fetch */

void kv_fetch_init(struct kv_fetch *fetch, struct kv_snapshots *s)
{
    fetch->snapshots = s;
    fetch->patience_ms = KV_SNAPSHOT_FETCH_TIMEOUT_MS;
    fetch->piece_bytes = KV_SNAPSHOT_PIECE_BYTES;
    kv_buf_init(&fetch->configuration, KV_CONFIGURATION_BYTES_MAX);
    kv_buf_init(&fetch->missed, KV_CONFIGURATION_BYTES_MAX + OFFER_BYTES_MAX);
    for (size_t i = 0; i < KV_SNAPSHOT_PIECES_AHEAD; i++) {
        kv_buf_init(&fetch->pieces[i].data, KV_SNAPSHOT_PIECE_BYTES);
    }
}

static uint64_t now_ms(const struct kv_fetch *fetch)
{
    return fetch->snapshots->options.ops->now_ms(fetch->snapshots->options.arg);
}

static void close_load(struct kv_fetch *fetch)
{
    if (fetch->load.state) {
        fetch->load.state->restore_close(fetch->load.restore);
        fetch->load.restore = NULL;
        kv_snapshot_load_close(&fetch->load);
    }
}

static void close_files(struct kv_fetch *fetch)
{
    kv_snapshot_receiver_close(fetch->receiver);
    fetch->receiver = NULL;
    close_load(fetch);
}

static void free_pieces(struct kv_fetch *fetch)
{
    for (size_t i = 0; i < KV_SNAPSHOT_PIECES_AHEAD; i++) {
        kv_buf_deinit(&fetch->pieces[i].data);
    }
    fetch->n_pieces = 0;
}

/* No job is under way. */
static void clear(struct kv_fetch *fetch)
{
    close_files(fetch);
    free_pieces(fetch);
    move(fetch, KV_FETCH_NONE);
}

void kv_fetch_deinit(struct kv_fetch *fetch)
{
    close_files(fetch);
    kv_buf_deinit(&fetch->configuration);
    kv_buf_deinit(&fetch->missed);
    free_pieces(fetch);
}

void kv_fetch_installed(struct kv_fetch *fetch)
{
    KV_ASSERT(fetch->state == KV_FETCH_READY);
    fetch->load.restore = NULL;
    clear(fetch);
}

static void
submit(struct kv_fetch *fetch, void (*run)(struct kv_job *), void (*done)(struct kv_job *))
{
    fetch->job.run = run;
    fetch->job.done = done;
    kv_snapshots_submit(fetch->snapshots, &fetch->job);
}

static void run_discard(struct kv_job *job)
{
    close_files((struct kv_fetch *)job);
}

static void discard_done(struct kv_job *job)
{
    clear((struct kv_fetch *)job);
}

/* Ends a fetch. What was synced of a part is kept for the next try; a whole file that is not
 * installed is one too many. */
static void discard(struct kv_fetch *fetch, bool is_whole)
{
    if (is_whole) {
        kv_snapshots_remove(fetch->snapshots, fetch->descriptor.index, fetch->descriptor.term);
    }
    move(fetch, KV_FETCH_DISCARDING);
    submit(fetch, run_discard, discard_done);
}

void kv_fetch_cancel(struct kv_fetch *fetch)
{
    if (fetch->state == KV_FETCH_NONE || is_cancelled(fetch)) {
        return;
    }
    if (kv_fetch_has_job(fetch)) {
        move(fetch, KV_FETCH_CANCELLED);
    } else {
        discard(fetch, fetch->state == KV_FETCH_READY);
    }
}

/* ---------------------------------------------------------------- failures */

static void log_failure(const struct kv_fetch *fetch, const char *message)
{
    KV_REACHED("snapshot-fetch-failed");
    KV_LOG(WARN,
           "raft",
           "snapshot_not_fetched",
           "index=%" PRIu64 " from=%" PRIu64 " error=\"%s\" next=\"tried again in %d s\"",
           fetch->descriptor.index,
           fetch->from_id,
           message,
           KV_SNAPSHOT_RETRY_MS / 1000);
}

static void send_fetch(struct kv_fetch *fetch, const Kv__SnapshotFetch *wanted)
{
    const struct kv_snapshots_options *options = &fetch->snapshots->options;
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__SnapshotFetch body = *wanted;

    fetch->asked_ms = now_ms(fetch);
    body.last_index = fetch->descriptor.index;
    body.last_term = fetch->descriptor.term;
    message.body_case = KV__PEER_MESSAGE__BODY_SNAPSHOT_FETCH;
    message.snapshot_fetch = &body;
    options->ops->send(options->arg, fetch->from_id, &message, kv_slice_of(NULL, 0));
}

static void note_refused(struct kv_fetch *fetch)
{
    fetch->refused = (struct kv_snapshot_id){fetch->descriptor.index, fetch->descriptor.term, 0};
}

/* The sender looks at its file, and drops it if that is corrupt. */
static void refuse(struct kv_fetch *fetch)
{
    Kv__SnapshotFetch refusal = KV__SNAPSHOT_FETCH__INIT;

    refusal.refused = true;
    send_fetch(fetch, &refusal);
    note_refused(fetch);
}

static void fetch_failed(struct kv_fetch *fetch)
{
    const struct kv_snapshots_options *options = &fetch->snapshots->options;

    log_failure(fetch, fetch->error.message);
    if (fetch->status == KV_UNSUPPORTED) {
        struct kv_error error;

        (void)!kv_error_set(
            &error, KV_UNSUPPORTED, "the leader's snapshot: %s", fetch->error.message);
        options->ops->die(options->arg, &error);
    }
    fetch->retry_ms = now_ms(fetch) + KV_SNAPSHOT_RETRY_MS;
    fetch->refused = (struct kv_snapshot_id){0};
    if (fetch->status == KV_CORRUPT) {
        refuse(fetch);
    }
    clear(fetch);
}

/* A job may be under way, and writes fetch->error. */
static void sender_failed(struct kv_fetch *fetch, int status)
{
    struct kv_error error;

    (void)!kv_error_set(&error,
                        status,
                        "node %" PRIu64 " cannot send it any more (%s)",
                        fetch->from_id,
                        kv_status_text(status));
    log_failure(fetch, error.message);
    fetch->retry_ms = now_ms(fetch) + KV_SNAPSHOT_RETRY_MS;
    note_refused(fetch);
    kv_fetch_cancel(fetch);
}

/* The node has ended, the fetch was cancelled, or the job has failed. True: nothing more is to do
 * after this job. */
static bool is_over(struct kv_fetch *fetch, bool is_whole)
{
    const struct kv_snapshots_options *options = &fetch->snapshots->options;

    if (options->ops->has_ended(options->arg)) {
        clear(fetch);
    } else if (fetch->state == KV_FETCH_CANCELLED) {
        discard(fetch, is_whole);
    } else if (fetch->status < 0) {
        fetch_failed(fetch);
    } else {
        return false;
    }
    return true;
}

/* ---------------------------------------------------------------- loading */

static int open_load(struct kv_fetch *fetch)
{
    const struct kv_snapshot_id id = {fetch->descriptor.index, fetch->descriptor.term, 0};
    int status =
        kv_snapshot_load_open(&fetch->load, fetch->snapshots, fetch->receiver, &id, &fetch->error);

    return status == 0 ? 1 : status;
}

/* Else it would be found, and refused, again and again. */
static void remove_unsound(struct kv_fetch *fetch)
{
    struct kv_error error;

    if (fetch->receiver) {
        kv_snapshot_receiver_reject(fetch->receiver);
    } else {
        (void)!kv_snapshot_remove(&fetch->snapshots->options.env->disk,
                                  fetch->descriptor.index,
                                  fetch->descriptor.term,
                                  &error);
    }
}

/* What was received is checked by being loaded, and has its final name once it is whole. */
static void run_load(struct kv_job *job)
{
    struct kv_fetch *fetch = (struct kv_fetch *)job;

    fetch->status =
        fetch->load.state ? kv_snapshot_load_some(&fetch->load, &fetch->error) : open_load(fetch);
    if (fetch->status == 0 && fetch->receiver) {
        fetch->status =
            kv_snapshot_receiver_finish(fetch->receiver, fetch->load.reader, &fetch->error);
    }
    if (fetch->status == KV_CORRUPT || (fetch->status == KV_WRONG_NODE && fetch->receiver)) {
        remove_unsound(fetch);
    }
    if (fetch->status != 1) {
        kv_snapshot_receiver_close(fetch->receiver);
        fetch->receiver = NULL;
    }
    if (fetch->status < 0) {
        close_load(fetch);
    }
}

/* Lets the jobs go first that free memory. */
static void run_nothing(struct kv_job *job)
{
    (void)job;
}

static void load_done(struct kv_job *job)
{
    struct kv_fetch *fetch = (struct kv_fetch *)job;
    const struct kv_snapshots_options *options = &fetch->snapshots->options;

    if (is_over(fetch, true)) {
        return;
    }
    if (fetch->status == 1) {
        const struct kv_state_ops *state = options->state;
        const bool waits = state->is_making_room && state->is_making_room(options->state_arg);

        fetch->loaded_offset = kv_snapshot_reader_offset(fetch->load.reader);
        submit(fetch, waits ? run_nothing : run_load, load_done);
        return;
    }
    /* As it is here: it may be one that was here before. */
    fetch->descriptor = kv_snapshot_descriptor_of(fetch->load.reader);
    fetch->heard_ms = now_ms(fetch);
    move(fetch, KV_FETCH_READY);
    options->ops->loaded(options->arg);
}

/* ---------------------------------------------------------------- pieces */

static void ask(struct kv_fetch *fetch)
{
    Kv__SnapshotFetch piece = KV__SNAPSHOT_FETCH__INIT;

    piece.offset = fetch->next_offset;
    piece.size = (uint32_t)kv_snapshots_slice_bytes(fetch->snapshots, fetch->piece_bytes);
    send_fetch(fetch, &piece);
}

/* It did not come in time: lost, or the network is slow. There each piece that is asked for twice
 * also comes twice, so less is asked for, then less often: also by the next fetch, until it is
 * quick. */
static void ask_again(struct kv_fetch *fetch)
{
    KV_REACHED("snapshot-piece-asked-again");
    if (fetch->piece_bytes > KV_SNAPSHOT_PIECE_BYTES_MIN) {
        fetch->piece_bytes /= 2;
    } else if (fetch->patience_ms < KV_SNAPSHOT_FETCH_TIMEOUT_MAX_MS) {
        fetch->patience_ms *= 2;
    }
    ask(fetch);
}

/* One that comes soon after it was asked for shows that there is room for more. */
static void quicken(struct kv_fetch *fetch)
{
    if (fetch->heard_ms - fetch->asked_ms >= KV_SNAPSHOT_FETCH_TIMEOUT_MS / 4) {
        return;
    }
    fetch->patience_ms = KV_SNAPSHOT_FETCH_TIMEOUT_MS;
    if (fetch->piece_bytes < KV_SNAPSHOT_PIECE_BYTES) {
        fetch->piece_bytes *= 2;
    }
}

static void run_write(struct kv_job *job)
{
    struct kv_fetch *fetch = (struct kv_fetch *)job;
    const struct kv_fetched_piece *piece = &fetch->pieces[0];

    fetch->status = kv_snapshot_receiver_add(fetch->receiver,
                                             piece->offset,
                                             kv_slice_of(piece->data.data, piece->data.size),
                                             &fetch->error);
}

static void write_done(struct kv_job *job);

/* Gives the worker and the sender their next, after a piece came or was written. */
static void go_on(struct kv_fetch *fetch, bool is_writing, bool is_awaited)
{
    uint64_t size_bytes = fetch->descriptor.size_bytes;
    bool writes = !is_writing && fetch->n_pieces > 0;
    bool asks = !is_awaited && fetch->n_pieces < KV_SNAPSHOT_PIECES_AHEAD &&
                fetch->next_offset < size_bytes;

    if (fetch->n_pieces == 0 && fetch->written_offset == size_bytes) {
        move(fetch, KV_FETCH_LOADING);
        submit(fetch, run_load, load_done);
        return;
    }
    move(fetch,
         !is_writing && !writes ? KV_FETCH_ASKING
         : is_awaited || asks   ? KV_FETCH_STREAMING
                                : KV_FETCH_WRITING);
    if (writes) {
        submit(fetch, run_write, write_done);
    }
    if (asks) {
        /* The sender had nothing to answer while the own disk was slow. */
        fetch->heard_ms = now_ms(fetch);
        ask(fetch);
    }
}

static void write_done(struct kv_job *job)
{
    struct kv_fetch *fetch = (struct kv_fetch *)job;
    struct kv_fetched_piece written = fetch->pieces[0];

    if (is_over(fetch, false)) {
        return;
    }
    fetch->written_offset = kv_snapshot_receiver_offset(fetch->receiver);
    fetch->n_pieces--;
    memmove(fetch->pieces, fetch->pieces + 1, fetch->n_pieces * sizeof fetch->pieces[0]);
    fetch->pieces[fetch->n_pieces] = written;
    go_on(fetch, false, states[fetch->state].awaits_piece);
}

void kv_fetch_receive(struct kv_fetch *fetch,
                      uint64_t from_id,
                      const Kv__SnapshotPiece *piece,
                      struct kv_slice bulk)
{
    struct kv_fetched_piece *place;

    if (!states[fetch->state].awaits_piece || fetch->from_id != from_id ||
        piece->last_index != fetch->descriptor.index ||
        piece->last_term != fetch->descriptor.term || piece->offset != fetch->next_offset) {
        return;
    }
    if (piece->status != 0 || bulk.size == 0) {
        KV_REACHED("snapshot-fetch-refused");
        sender_failed(fetch, piece->status != 0 ? -piece->status : KV_INVALID);
        return;
    }
    place = &fetch->pieces[fetch->n_pieces];
    kv_buf_clear(&place->data);
    place->offset = piece->offset;
    if (bulk.size > KV_SNAPSHOT_PIECE_BYTES ||
        kv_buf_append(&place->data, bulk.data, bulk.size) != 0) {
        return;
    }
    fetch->n_pieces++;
    fetch->next_offset += bulk.size;
    fetch->heard_ms = now_ms(fetch);
    quicken(fetch);
    go_on(fetch, kv_fetch_has_job(fetch), false);
}

/* ---------------------------------------------------------------- offers */

struct kv_snapshot_descriptor kv_snapshot_offered(const Kv__InstallSnapshot *offer)
{
    return (struct kv_snapshot_descriptor){
        .index = offer->last_index,
        .term = offer->last_term,
        .configuration_index = offer->configuration_index,
        .size_bytes = offer->size_bytes,
        .hash = offer->hash,
    };
}

static void run_open(struct kv_job *job)
{
    struct kv_fetch *fetch = (struct kv_fetch *)job;

    fetch->status = kv_snapshot_receiver_open(
        &fetch->snapshots->options.env->disk, &fetch->descriptor, &fetch->receiver, &fetch->error);
}

static void open_done(struct kv_job *job)
{
    struct kv_fetch *fetch = (struct kv_fetch *)job;
    bool is_complete = fetch->status == KV_EXISTS;

    fetch->status = is_complete ? 0 : fetch->status;
    if (is_over(fetch, false)) {
        return;
    }
    if (is_complete) {
        /* From an earlier life that did not come to the install. */
        KV_REACHED("snapshot-found-complete");
        fetch->written_offset = fetch->descriptor.size_bytes;
    } else {
        fetch->written_offset = kv_snapshot_receiver_offset(fetch->receiver);
        if (fetch->written_offset > 0) {
            KV_REACHED("snapshot-part-resumed");
        }
    }
    fetch->next_offset = fetch->written_offset;
    go_on(fetch, false, false);
}

static void start_fetch(struct kv_fetch *fetch, uint64_t from_id, const Kv__InstallSnapshot *offer)
{
    kv_buf_clear(&fetch->configuration);
    if (kv_buf_append(&fetch->configuration, offer->configuration.data, offer->configuration.len) !=
        0) {
        return;
    }
    fetch->descriptor = kv_snapshot_offered(offer);
    fetch->from_id = fetch->leader_id = from_id;
    fetch->term = offer->term;
    fetch->refused = (struct kv_snapshot_id){0};
    kv_buf_clear(&fetch->missed);
    fetch->next_offset = fetch->written_offset = fetch->loaded_offset = 0;
    fetch->heard_ms = now_ms(fetch);
    KV_LOG(INFO,
           "raft",
           "snapshot_fetch",
           "index=%" PRIu64 " bytes=%" PRIu64 " from=%" PRIu64,
           offer->last_index,
           offer->size_bytes,
           from_id);
    move(fetch, KV_FETCH_OPENING);
    submit(fetch, run_open, open_done);
}

static bool is_sender_there(const struct kv_fetch *fetch)
{
    return !states[fetch->state].awaits_piece ||
           now_ms(fetch) < fetch->heard_ms + fetch->patience_ms;
}

/* An offer while a fetch goes on. False: what is offered is to be fetched instead. A new leader
 * offers a snapshot of its own, and the former one still sends. What it sends is committed, and the
 * log of the new one usually goes back to it. Otherwise a large state would never come while the
 * leadership changes. */
static bool goes_on(struct kv_fetch *fetch, uint64_t from_id, const Kv__InstallSnapshot *offer)
{
    const struct kv_snapshots_options *options = &fetch->snapshots->options;

    if (from_id != fetch->from_id && !is_sender_there(fetch)) {
        return false;
    }
    if (from_id != fetch->leader_id) {
        KV_REACHED("snapshot-fetch-outlives-leader");
    }
    fetch->leader_id = from_id;
    fetch->term = offer->term > fetch->term ? offer->term : fetch->term;
    if (fetch->state == KV_FETCH_READY) {
        options->ops->loaded(options->arg);
    }
    return true;
}

/* After a failure not at once again, but for another one in place of one that was not sound. */
static bool may_fetch(const struct kv_fetch *fetch, const Kv__InstallSnapshot *offer)
{
    const struct kv_snapshot_id *refused = &fetch->refused;

    return now_ms(fetch) >= fetch->retry_ms ||
           (refused->index != 0 &&
            (offer->last_index != refused->index || offer->last_term != refused->term));
}

/* An own snapshot, a file that is removed and a short disk are in the way. */
static bool may_begin(const struct kv_fetch *fetch)
{
    const struct kv_snapshots *s = fetch->snapshots;

    return fetch->state == KV_FETCH_NONE && !s->is_quiescing && !s->take.under_way &&
           !kv_snapshots_is_removing(s) && s->options.ops->has_room(s->options.arg);
}

static void keep_offer(struct kv_fetch *fetch, uint64_t from_id, const Kv__InstallSnapshot *offer)
{
    uint8_t *to;

    kv_buf_clear(&fetch->missed);
    to = kv_buf_reserve(&fetch->missed, kv__install_snapshot__get_packed_size(offer));
    if (to) {
        fetch->missed.size = kv__install_snapshot__pack(offer, to);
        fetch->missed_from_id = from_id;
    }
}

void kv_fetch_offer(struct kv_fetch *fetch, uint64_t from_id, const Kv__InstallSnapshot *offer)
{
    struct kv_snapshots *s = fetch->snapshots;

    if (fetch->state != KV_FETCH_NONE && !is_cancelled(fetch) && goes_on(fetch, from_id, offer)) {
        return;
    }
    if (fetch->state != KV_FETCH_NONE) {
        KV_REACHED("snapshot-fetch-replaced");
        kv_fetch_cancel(fetch);
    }
    if (may_begin(fetch) && may_fetch(fetch, offer)) {
        start_fetch(fetch, from_id, offer);
        return;
    }
    keep_offer(fetch, from_id, offer);
    if (s->take.under_way) {
        /* What comes from the leader is newer; ours must not begin anew before the fetch has. */
        kv_snapshots_cancel_take(s);
    }
}

/* The leader may take KV_SNAPSHOT_OFFER_MS to repeat the offer. */
static void begin_missed(struct kv_fetch *fetch)
{
    const struct kv_snapshots_options *options = &fetch->snapshots->options;
    Kv__InstallSnapshot *offer =
        kv__install_snapshot__unpack(NULL, fetch->missed.size, fetch->missed.data);

    if (!offer || options->ops->has_entry(options->arg, offer->last_index, offer->last_term)) {
        kv_buf_clear(&fetch->missed);
    } else if (may_fetch(fetch, offer)) {
        KV_REACHED("snapshot-offer-missed");
        start_fetch(fetch, fetch->missed_from_id, offer);
    }
    kv__install_snapshot__free_unpacked(offer, NULL);
}

/* ---------------------------------------------------------------- time */

/* Nothing more is wanted of the file for now, but of the log behind it: the sender keeps both for a
 * peer that fetches, so a byte is asked for now and then. Nothing waits for the answer. */
static void stay_in_mind(struct kv_fetch *fetch, uint64_t now)
{
    Kv__SnapshotFetch a_byte = KV__SNAPSHOT_FETCH__INIT;

    if (!states[fetch->state].awaits_piece &&
        now >= fetch->asked_ms + KV_SNAPSHOT_FETCH_TIMEOUT_MS) {
        KV_REACHED("snapshot-stays-in-mind");
        a_byte.size = 1;
        a_byte.loaded_bytes = fetch->loaded_offset;
        send_fetch(fetch, &a_byte);
    }
}

void kv_fetch_on_time(struct kv_fetch *fetch, uint64_t now)
{
    const struct kv_snapshots_options *options = &fetch->snapshots->options;
    /* The own disk may take any time. */
    const bool waits_for_peer = states[fetch->state].awaits_piece || !kv_fetch_has_job(fetch);

    if (fetch->missed.size > 0 && may_begin(fetch)) {
        begin_missed(fetch);
        return;
    }
    if (fetch->state == KV_FETCH_NONE || is_cancelled(fetch)) {
        return;
    }
    /* The log has caught up, or nobody offers it any more. */
    if (options->ops->has_entry(options->arg, fetch->descriptor.index, fetch->descriptor.term) ||
        (waits_for_peer && now >= fetch->heard_ms + KV_SNAPSHOT_FETCH_IDLE_MS)) {
        KV_REACHED("snapshot-fetch-given-up");
        kv_fetch_cancel(fetch);
        return;
    }
    if (states[fetch->state].awaits_piece && now >= fetch->asked_ms + fetch->patience_ms) {
        ask_again(fetch);
    }
    stay_in_mind(fetch, now);
}
