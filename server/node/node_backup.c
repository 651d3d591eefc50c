/* Backups: the file of a snapshot, streamed to a client as it is. A node keeps a snapshot for a
 * client as it does for a peer that fetches one. The snapshot worker reads the pieces.
 *
 * A backup without history has no file, nor has a node whose data directory is gone. The node then
 * makes the bytes twice, from two views of one state: to learn their number, which the first piece
 * states, and to send them. */
#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/bytes.h"
#include "raft/snapshot/stream.h"
#include "server/node/node_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* One pass over a view, in place of a file. */
struct pass {
    struct kv_snapshot_stream *stream; /* NULL: none */
    void *view;                        /* that the stream reads */
};

/* One that is being streamed. Its op may end while a piece is read; then the job frees it. */
struct kv_node_backup {
    struct kv_job job;
    struct kv_node *node;
    struct kv_op *op;             /* NULL: it has ended */
    uint64_t wanted_index;        /* the snapshot has all up to here */
    struct kv_held_snapshot file; /* index 0: there is none yet */
    struct kv_slice head;         /* of the copy that is resumed; empty: checked, or a new one */
    uint64_t offset;              /* of the next piece */
    uint64_t next_ns;             /* no piece before */
    uint64_t advanced_ms;         /* when it began, or a piece was last read or sent */
    struct kv_buf piece;          /* read, and not sent yet */
    struct pass pass;             /* that is being read */
    struct pass second_pass;      /* while the first one measures */
    bool without_history;
    bool is_reading;
    int status; /* of the last job */
    struct kv_error error;
};

/* ---------------------------------------------------------------- on the worker */

static void run_read(struct kv_job *job)
{
    struct kv_node_backup *backup = (struct kv_node_backup *)job;
    const bool is_check = backup->head.size > 0;
    char name[KV_SNAPSHOT_NAME_BYTES];

    kv_snapshot_name(name, backup->file.index, backup->file.term, KV_SNAPSHOT_COMPLETE);
    backup->status =
        kv_snapshot_piece_read(&backup->node->env.disk,
                               name,
                               is_check ? 0 : backup->offset,
                               is_check ? KV_SNAPSHOT_HEAD_BYTES : KV_SNAPSHOT_PIECE_BYTES,
                               &backup->piece,
                               &backup->error);
}

static void run_stream(struct kv_job *job)
{
    struct kv_node_backup *backup = (struct kv_node_backup *)job;

    backup->status = kv_snapshot_stream_read(backup->pass.stream, &backup->piece, &backup->error);
}

/* ---------------------------------------------------------------- on the core */

static void close_pass(struct kv_node *node, struct pass *pass)
{
    kv_snapshot_stream_close(pass->stream);
    if (pass->view) {
        kv_node_snapshot_close(node, pass->view);
    }
    *pass = (struct pass){0};
}

static void free_backup(struct kv_node_backup *backup)
{
    close_pass(backup->node, &backup->pass);
    close_pass(backup->node, &backup->second_pass);
    kv_buf_deinit(&backup->piece);
    free(backup);
}

void kv_node_backup_end(struct kv_op *op)
{
    struct kv_node_backup *backup = op->backup;

    op->backup = NULL;
    backup->op = NULL;
    if (!backup->is_reading) {
        free_backup(backup);
    }
}

static void read_done(struct kv_job *job)
{
    struct kv_node_backup *backup = (struct kv_node_backup *)job;

    backup->is_reading = false;
    backup->advanced_ms = kv_node_now_ns(backup->node) / 1000000;
    backup->node->n_backup_reads--;
    backup->node->again = true;
    if (!backup->op) {
        free_backup(backup);
    }
}

static void read_piece(struct kv_node *node, struct kv_node_backup *backup)
{
    backup->is_reading = true;
    node->n_backup_reads++;
    backup->job.run = backup->pass.stream ? run_stream : run_read;
    backup->job.done = read_done;
    node->env.snapshot_worker.ops->submit(node->env.snapshot_worker.worker, &backup->job);
}

static void fail_gone(struct kv_node *node, struct kv_op *op)
{
    kv_node_fail(node,
                 op,
                 KV_NOT_FOUND,
                 "node %" PRIu64 " does not have that copy any more: begin a new one",
                 node->options.node_id);
}

/* False: there is no snapshot yet, or the op has ended. */
static bool choose_file(struct kv_node *node, struct kv_op *op)
{
    struct kv_node_backup *backup = op->backup;
    struct kv_held_snapshot newest = {0};
    int status;

    if (backup->head.size > 0) {
        if (!kv_replica_hold_snapshot(node->replica, &backup->file)) {
            fail_gone(node, op);
            return false;
        }
        return true;
    }
    if (kv_replica_hold_snapshot(node->replica, &newest) && newest.index >= backup->wanted_index) {
        backup->file = newest;
        return true;
    }
    status = kv_replica_take_snapshot(node->replica);
    if (status != 0) {
        kv_node_fail(node,
                     op,
                     KV_BUSY,
                     status == KV_BUSY ? "node %" PRIu64 " cannot take a snapshot now: it installs "
                                         "one, or the last try has failed; see its log"
                                       : "node %" PRIu64 " has no data yet",
                     node->options.node_id);
    }
    return false;
}

/* False: no memory. */
static bool
open_pass(struct kv_node_backup *backup, const struct kv_snapshot_meta *meta, struct pass *pass)
{
    pass->view = kv_node_snapshot_open(backup->node, backup->without_history);
    return pass->view &&
           kv_snapshot_stream_open(
               meta, kv_node_snapshot_read, pass->view, &pass->stream, &backup->error) == 0;
}

/* False: not in this turn, or the op has ended. */
static bool open_passes(struct kv_node *node, struct kv_op *op)
{
    struct kv_node_backup *backup = op->backup;
    struct kv_snapshot_meta meta = {0};

    if (!kv_replica_describe_applied(node->replica, &meta)) {
        /* A running node comes to the end of its entry, or of its install. */
        if (node->replica_status.is_data_gone) {
            kv_node_fail(
                node, op, KV_CORRUPT, "node %" PRIu64 " has no sound state", node->options.node_id);
        }
        return false;
    }
    if (!open_pass(backup, &meta, &backup->pass) ||
        !open_pass(backup, &meta, &backup->second_pass)) {
        kv_node_fail(node, op, KV_BUSY, "no memory for a backup");
        return false;
    }
    return true;
}

/* Takes one step of the first pass. False: the size is not known yet, or the op has ended. */
static bool measure_stream(struct kv_node *node, struct kv_op *op)
{
    struct kv_node_backup *backup = op->backup;

    if (backup->head.size > 0) {
        fail_gone(node, op);
        return false;
    }
    if (backup->pass.stream && backup->piece.size == 0) {
        backup->file.size_bytes = backup->offset;
        backup->offset = 0;
        close_pass(node, &backup->pass);
        backup->pass = backup->second_pass;
        backup->second_pass = (struct pass){0};
        return true;
    }
    if (backup->pass.stream || open_passes(node, op)) {
        backup->offset += backup->piece.size;
        kv_buf_clear(&backup->piece);
        read_piece(node, backup);
    }
    return false;
}

/* Is it the same file? Another one may have the same index. */
static void check_head(struct kv_node *node, struct kv_op *op)
{
    struct kv_node_backup *backup = op->backup;
    const bool is_same = backup->piece.size == backup->head.size &&
                         memcmp(backup->piece.data, backup->head.data, backup->head.size) == 0;

    kv_buf_clear(&backup->piece);
    backup->head = kv_slice_of(NULL, 0);
    if (!is_same || backup->offset > backup->file.size_bytes) {
        fail_gone(node, op);
    }
}

static void send_piece(struct kv_node *node, struct kv_op *op)
{
    const uint64_t rate = node->options.backup_bytes_per_s;
    const uint64_t now_ns = kv_node_now_ns(node);
    struct kv_node_backup *backup = op->backup;
    const uint64_t piece_ns = rate ? backup->piece.size * UINT64_C(1000000000) / rate : 0;
    Kv__StreamItem item = KV__STREAM_ITEM__INIT;
    Kv__BackupPiece piece = KV__BACKUP_PIECE__INIT;
    size_t taken;

    piece.data = (ProtobufCBinaryData){backup->piece.size, backup->piece.data};
    piece.offset = backup->offset;
    piece.total = backup->file.size_bytes;
    piece.without_history = backup->without_history;
    item.id = op->request->id;
    item.item_case = KV__STREAM_ITEM__ITEM_BACKUP;
    item.backup = &piece;
    item.revision = kv_machine_revision(node->machine);
    taken = node->options.ops->stream_item(node->options.arg, op, &item);
    op->credit -= taken < op->credit ? taken : op->credit;
    backup->offset += backup->piece.size;
    backup->advanced_ms = now_ns / 1000000;
    /* A piece that is late, by the timer or the disk, does not delay the next one. */
    backup->next_ns = backup->next_ns + piece_ns > now_ns ? backup->next_ns + piece_ns : now_ns;
    kv_buf_clear(&backup->piece);
}

static void end_stream(struct kv_node *node, struct kv_op *op)
{
    Kv__StreamItem item = KV__STREAM_ITEM__INIT;

    KV_REACHED("backup");
    item.id = op->request->id;
    item.end = true;
    item.revision = kv_machine_revision(node->machine);
    kv_node_release(node, op);
    node->options.ops->stream_item(node->options.arg, op, &item);
}

static bool may_send(struct kv_node *node, struct kv_op *op)
{
    return op->credit > 0 && node->options.ops->stream_has_room(node->options.arg, op);
}

static void serve(struct kv_node *node, struct kv_op *op)
{
    struct kv_node_backup *backup = op->backup;
    const bool has_no_file = backup->without_history || node->replica_status.is_data_gone;

    if (backup->pass.view && !node->replica_status.is_data_gone &&
        kv_flow_views(node).exceed_limit) {
        kv_node_fail(node,
                     op,
                     KV_BUSY,
                     "node %" PRIu64
                     " has given up the backup, since too much changed while it was "
                     "read: read it faster, or save it with history",
                     node->options.node_id);
        return;
    }
    if (backup->is_reading) {
        /* A slow disk may take longer for a piece than the file is held. The worker reads
         * backup->file, so the hold fills a copy. */
        struct kv_held_snapshot file = backup->file;

        if (!backup->pass.stream) {
            (void)kv_replica_hold_snapshot(node->replica, &file);
        }
        return;
    }
    if (backup->status != 0) {
        /* The client may ask another node; this one checks the file when a peer wants it. */
        kv_node_fail(node, op, KV_CORRUPT, "the backup cannot be read: %s", backup->error.message);
        return;
    }
    if (backup->file.size_bytes == 0 &&
        !(has_no_file ? measure_stream(node, op) : choose_file(node, op))) {
        return;
    }
    if (backup->head.size > 0 && backup->piece.size > 0) {
        check_head(node, op);
        if (!op->backup) {
            return;
        }
    }
    if (backup->piece.size > 0 && may_send(node, op)) {
        send_piece(node, op);
    }
    if (backup->piece.size > 0) {
        return;
    }
    if (backup->offset == backup->file.size_bytes && backup->head.size == 0) {
        end_stream(node, op);
    } else if (kv_node_now_ns(node) >= backup->next_ns) {
        /* It is kept for as long as pieces are asked for. */
        if (!backup->pass.stream) {
            (void)kv_replica_hold_snapshot(node->replica, &backup->file);
        }
        read_piece(node, backup);
    }
}

void kv_node_backups_turn(struct kv_node *node)
{
    struct kv_op *op = node->lists[KV_OP_BACKUP].first;

    while (op) {
        struct kv_op *next = op->next;

        if (kv_node_still_permits(node, op)) {
            serve(node, op);
        }
        op = next;
    }
}

uint64_t kv_node_backups_wake_ms(const struct kv_node *node)
{
    uint64_t wake_ms = UINT64_MAX;

    for (const struct kv_op *op = node->lists[KV_OP_BACKUP].first; op; op = op->next) {
        const struct kv_node_backup *backup = op->backup;
        const uint64_t at_ms = (backup->next_ns + 999999) / 1000000;

        if (backup->next_ns > 0 && !backup->is_reading && backup->piece.size == 0 &&
            at_ms < wake_ms) {
            wake_ms = at_ms;
        }
    }
    return wake_ms;
}

/* ---------------------------------------------------------------- progress */

Kv__SnapshotProgress *
kv_node_snapshot_progress(struct kv_node *node, uint64_t member_id, Kv__SnapshotProgress *message)
{
    const struct kv_snapshot_progress progress =
        kv_replica_snapshot_progress(node->replica, member_id);

    kv__snapshot_progress__init(message);
    message->phase = (char *)(uintptr_t)progress.phase;
    message->done_bytes = progress.done_bytes;
    message->total_bytes = progress.total_bytes;
    return progress.phase ? message : NULL;
}

void kv_node_long_work_is_due(struct kv_node *node, struct kv_op *op)
{
    const struct kv_node_backup *backup = op->backup;
    const bool awaits_client = backup && !backup->is_reading && backup->piece.size > 0;
    /* The worker writes a snapshot for this op, or before it reads the op's next piece. */
    const uint64_t advanced_ms =
        kv_max_u64(backup ? backup->advanced_ms : 0,
                   awaits_client ? 0 : kv_replica_snapshot_advanced_ms(node->replica));
    const uint64_t deadline_ns = (advanced_ms + KV_DEADLINE_MAX_MS) * 1000000;

    if (op->request->deadline_ms <= KV_DEADLINE_MAX_MS) {
        kv_node_fail(node,
                     op,
                     KV_DEADLINE,
                     backup ? "the stream's deadline has passed before its end"
                            : "the snapshot is not written in time; it goes on being written");
    } else if (kv_node_now_ns(node) < deadline_ns) {
        op->deadline_ns = deadline_ns;
        node->earliest_deadline_ns = kv_min_u64(node->earliest_deadline_ns, deadline_ns);
    } else {
        kv_node_fail(node,
                     op,
                     KV_DEADLINE,
                     "the %s of node %" PRIu64 " has made no progress for %d minutes: %s",
                     backup ? "backup" : "snapshot",
                     node->options.node_id,
                     KV_DEADLINE_MAX_MS / 60000,
                     awaits_client ? "the client does not read it"
                                   : "check the disk of that node, or use another node");
    }
}

/* ---------------------------------------------------------------- the beginning */

/* False: what the client gave is no head of a snapshot. */
static bool take_resume(struct kv_node_backup *backup, const Kv__BackupResume *resume)
{
    struct kv_snapshot_head head;

    if (resume->head.len != KV_SNAPSHOT_HEAD_BYTES ||
        kv_snapshot_head_decode(resume->head.data, &head) != NULL) {
        return false;
    }
    backup->file = (struct kv_held_snapshot){head.index, head.term, 0};
    backup->head = kv_slice_of_proto(resume->head);
    backup->offset = resume->offset;
    return true;
}

void kv_node_backup_begin(struct kv_node *node, struct kv_op *op)
{
    const Kv__Request *request = op->request;
    const bool is_resumed = request->command_case == KV__REQUEST__COMMAND_BACKUP_RESUME;
    struct kv_node_backup *backup;

    /* The snapshot would wait for this disk, and the leader can make one. */
    if (kv_node_is_stalled(node) && node->led_term == 0 && !is_resumed &&
        !request->backup->without_history && !request->serializable) {
        kv_node_fail_stalled(node, op);
        return;
    }
    if (node->lists[KV_OP_BACKUP].count >= KV_BACKUPS_MAX ||
        !(backup = calloc(1, sizeof *backup))) {
        kv_node_fail(node, op, KV_BUSY, "%u backups are under way here", KV_BACKUPS_MAX);
        return;
    }
    backup->node = node;
    backup->op = op;
    backup->advanced_ms = kv_node_now_ns(node) / 1000000;
    backup->without_history = !is_resumed && request->backup->without_history;
    backup->wanted_index = node->replica_status.applied_index;
    kv_buf_init(&backup->piece, KV_SNAPSHOT_PIECE_BYTES);
    op->backup = backup;
    if (is_resumed && !take_resume(backup, request->backup_resume)) {
        kv_node_fail(node, op, KV_INVALID, "head must be the first 64 bytes of a copy");
        return;
    }
    kv_node_credit(node, op, is_resumed ? request->backup_resume->credit : request->backup->credit);
    kv_node_move(node, op, KV_OP_BACKUP);
    node->again = true;
}
