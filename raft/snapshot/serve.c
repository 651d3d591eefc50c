/* Reads pieces of a snapshot for the peers that fetch it. */
#include "common/assert.h"
#include "common/log.h"
#include "common/reached.h"
#include "raft/snapshot/snapshots.h"

#include <inttypes.h>

static void send_piece(const struct kv_snapshot_serve *serve, int status)
{
    const struct kv_snapshots_options *options = &serve->snapshots->options;
    Kv__PeerMessage message = KV__PEER_MESSAGE__INIT;
    Kv__SnapshotPiece piece = KV__SNAPSHOT_PIECE__INIT;

    piece.last_index = serve->index;
    piece.last_term = serve->term;
    piece.offset = serve->offset;
    piece.status = -status;
    message.body_case = KV__PEER_MESSAGE__BODY_SNAPSHOT_PIECE;
    message.snapshot_piece = &piece;
    options->ops->send(options->arg,
                       serve->peer_id,
                       &message,
                       kv_slice_of(serve->data.data, status == 0 ? serve->data.size : 0));
}

static void run_serve(struct kv_job *job)
{
    struct kv_snapshot_serve *serve = (struct kv_snapshot_serve *)job;
    char name[KV_SNAPSHOT_NAME_BYTES];
    struct kv_error error;

    kv_snapshot_name(name, serve->index, serve->term, KV_SNAPSHOT_COMPLETE);
    kv_buf_clear(&serve->data);
    serve->status = kv_snapshot_piece_read(&serve->snapshots->options.env->disk,
                                           name,
                                           serve->offset,
                                           serve->size,
                                           &serve->data,
                                           &error);
}

static void serve_done(struct kv_job *job)
{
    struct kv_snapshot_serve *serve = (struct kv_snapshot_serve *)job;
    struct kv_snapshots *s = serve->snapshots;

    serve->under_way = false;
    if (s->options.ops->has_ended(s->options.arg)) {
        return;
    }
    if (serve->status != 0 && serve->status != KV_NO_MEMORY) {
        kv_snapshots_check(s, serve->index, serve->term);
    }
    send_piece(serve, serve->status);
    kv_buf_deinit(&serve->data);
}

/* Beside writes a piece is shorter than was asked for, unless the network is slow. */
static void rest_or_read(struct kv_snapshots *s, struct kv_snapshot_serve *serve)
{
    const size_t least =
        serve->size < KV_SNAPSHOT_BLOCK_BYTES ? serve->size : (size_t)KV_SNAPSHOT_BLOCK_BYTES;
    uint64_t allowed;

    if (kv_pace_rest(&serve->pace, s, least)) {
        return;
    }
    allowed = kv_pace_allowed_bytes(&serve->pace, s);
    if (allowed >= least && allowed < serve->size && kv_snapshots_give_way(s)) {
        serve->size = (size_t)(allowed - allowed % least);
    }
    kv_pace_step(&serve->pace, s);
    kv_snapshots_submit(s, &serve->job);
}

void kv_snapshots_serve_turn(struct kv_snapshots *s)
{
    for (size_t i = 0; i < KV_MEMBERS_MAX; i++) {
        if (s->serves[i].pace.is_resting) {
            rest_or_read(s, &s->serves[i]);
        }
    }
}

/* Each peer has one of its own, unless it takes over that of a peer that reads nothing now: members
 * come and go. NULL: all are busy. */
static struct kv_snapshot_serve *serve_of(struct kv_snapshots *s, uint64_t peer_id)
{
    struct kv_snapshot_serve *idle = NULL;

    for (size_t i = 0; i < KV_MEMBERS_MAX; i++) {
        if (s->serves[i].peer_id == peer_id) {
            return &s->serves[i];
        }
        if (!s->serves[i].under_way && (!idle || s->serves[i].peer_id == 0)) {
            idle = &s->serves[i];
        }
    }
    if (idle && idle->peer_id == 0) {
        idle->snapshots = s;
        idle->pace.rest_ms = KV_SNAPSHOT_SERVE_REST_MS;
        kv_buf_init(&idle->data, KV_SNAPSHOT_PIECE_BYTES);
    }
    if (idle) {
        idle->peer_id = peer_id;
        idle->progress = (struct kv_snapshot_progress){0};
    }
    return idle;
}

/* A request for one byte only keeps the file here, so its offset says nothing. */
static void
note_progress(struct kv_snapshot_serve *serve, const Kv__SnapshotFetch *fetch, uint64_t size_bytes)
{
    const struct kv_snapshots_options *options = &serve->snapshots->options;

    serve->asked_ms = options->ops->now_ms(options->arg);
    if (fetch->loaded_bytes > 0) {
        serve->progress = (struct kv_snapshot_progress){"loaded", fetch->loaded_bytes, size_bytes};
    } else if (fetch->size > 1) {
        serve->progress = (struct kv_snapshot_progress){"fetched", fetch->offset, size_bytes};
    }
}

struct kv_snapshot_progress kv_snapshots_peer_progress(const struct kv_snapshots *s,
                                                       uint64_t peer_id)
{
    const uint64_t now_ms = s->options.ops->now_ms(s->options.arg);

    for (size_t i = 0; i < KV_MEMBERS_MAX; i++) {
        const struct kv_snapshot_serve *serve = &s->serves[i];

        if (serve->peer_id == peer_id && now_ms < serve->asked_ms + KV_SNAPSHOT_FETCH_IDLE_MS) {
            return serve->progress;
        }
    }
    return (struct kv_snapshot_progress){0};
}

void kv_snapshots_serve(struct kv_snapshots *s,
                        uint64_t peer_id,
                        const Kv__SnapshotFetch *fetch,
                        bool is_unfit)
{
    struct kv_snapshot_serve *serve = serve_of(s, peer_id);
    struct kv_kept_snapshot *kept = kv_snapshots_find(s, fetch->last_index, fetch->last_term);

    if (fetch->refused) {
        KV_LOG(WARN,
               "raft",
               "snapshot_refused_by_peer",
               "index=%" PRIu64 " peer=%" PRIu64 " next=\"it is checked here\"",
               fetch->last_index,
               peer_id);
        kv_snapshots_check(s, fetch->last_index, fetch->last_term);
        return;
    }
    if (serve && kept) {
        note_progress(serve, fetch, kept->descriptor.size_bytes);
    }
    if (!serve || serve->under_way) {
        return; /* one at a time: it asks again */
    }
    serve->index = fetch->last_index;
    serve->term = fetch->last_term;
    serve->offset = fetch->offset;
    serve->size =
        fetch->size < KV_SNAPSHOT_PIECE_BYTES ? fetch->size : (size_t)KV_SNAPSHOT_PIECE_BYTES;
    if (!kept || fetch->size == 0 || is_unfit) {
        KV_REACHED("snapshot-not-served");
        send_piece(serve, KV_NOT_FOUND);
        return;
    }
    kept->fetched_ms = s->options.ops->now_ms(s->options.arg);
    serve->under_way = true;
    serve->job.run = run_serve;
    serve->job.done = serve_done;
    rest_or_read(s, serve);
}
