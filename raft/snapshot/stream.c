#include "raft/snapshot/stream.h"

#include "raft/snapshot/internal.h"

#include <errno.h>
#include <stdlib.h>

/* Less than a piece is left when the largest block and the trailer are added. */
#define UNREAD_BYTES_MAX (2 * KV_SNAPSHOT_PIECE_BYTES + KV_SNAPSHOT_BLOCK_BYTES_MAX)

struct kv_snapshot_stream {
    struct kv_disk pipe;
    struct kv_snapshot_writer *writer;
    int (*read)(void *view, struct kv_buf *buf, size_t max_bytes);
    void *view;
    struct kv_buf raw;
    struct kv_buf unread;
    bool is_finished;
};

/* ---------------------------------------------------------------- the writer's disk */

/* The writer only appends, to one file. */
static int
pipe_write(void *arg, struct kv_file *file, const void *data, size_t size, uint64_t offset)
{
    struct kv_snapshot_stream *stream = arg;

    (void)file, (void)offset;
    return kv_buf_append(&stream->unread, data, size) == 0 ? 0 : -ENOMEM;
}

static int pipe_open(void *arg, const char *path, unsigned flags, struct kv_file **ret_file)
{
    (void)path, (void)flags;
    *ret_file = arg;
    return 0;
}

static void pipe_close(void *arg, struct kv_file *file)
{
    (void)arg, (void)file;
}

static int pipe_sync(void *arg, struct kv_file *file)
{
    (void)arg, (void)file;
    return 0;
}

static int pipe_write_out(void *arg, struct kv_file *file, uint64_t offset, uint64_t size)
{
    (void)arg, (void)file, (void)offset, (void)size;
    return 0;
}

static int pipe_rename(void *arg, const char *from, const char *to)
{
    (void)arg, (void)from, (void)to;
    return 0;
}

static int ignore_path(void *arg, const char *path)
{
    (void)arg, (void)path;
    return 0;
}

static const struct kv_disk_ops pipe_ops = {
    .open = pipe_open,
    .close = pipe_close,
    .pwrite = pipe_write,
    .sync = pipe_sync,
    .write_out = pipe_write_out,
    .rename = pipe_rename,
    .unlink = ignore_path,
    .mkdir = ignore_path,
    .sync_dir = ignore_path,
};

/* ---------------------------------------------------------------- the stream */

int kv_snapshot_stream_open(const struct kv_snapshot_meta *meta,
                            int (*read)(void *view, struct kv_buf *buf, size_t max_bytes),
                            void *view,
                            struct kv_snapshot_stream **ret_stream,
                            struct kv_error *ret_error)
{
    struct kv_snapshot_stream *stream = malloc(sizeof *stream);
    struct kv_snapshot_meta replacing = *meta;
    int status;

    if (!stream) {
        return kv_snapshot_no_memory(ret_error);
    }
    *stream = (struct kv_snapshot_stream){
        .pipe = {.ops = &pipe_ops, .disk = stream, .name = "memory"}, .read = read, .view = view};
    kv_buf_init(&stream->raw, KV_SNAPSHOT_BLOCK_BYTES_MAX);
    kv_buf_init(&stream->unread, UNREAD_BYTES_MAX);
    replacing.replaces = true;
    status = kv_snapshot_writer_open(&stream->pipe, &replacing, &stream->writer, ret_error);
    if (status != 0) {
        kv_snapshot_stream_close(stream);
        return status;
    }
    *ret_stream = stream;
    return 0;
}

static int write_block(struct kv_snapshot_stream *stream, struct kv_error *ret_error)
{
    struct kv_snapshot_descriptor descriptor;
    int more, status;

    kv_buf_clear(&stream->raw);
    more = stream->read(stream->view, &stream->raw, KV_SNAPSHOT_BLOCK_BYTES);
    if (more < 0) {
        return kv_snapshot_no_memory(ret_error);
    }
    status = kv_snapshot_writer_append(
        stream->writer, kv_slice_of(stream->raw.data, stream->raw.size), ret_error);
    stream->is_finished = more == 0;
    return status == 0 && stream->is_finished
               ? kv_snapshot_writer_finish(stream->writer, &descriptor, ret_error)
               : status;
}

int kv_snapshot_stream_read(struct kv_snapshot_stream *stream,
                            struct kv_buf *piece,
                            struct kv_error *ret_error)
{
    struct kv_buf *unread = &stream->unread;
    size_t size;

    while (!stream->is_finished && unread->size < KV_SNAPSHOT_PIECE_BYTES) {
        const int status = write_block(stream, ret_error);

        if (status != 0) {
            return status;
        }
    }
    size = unread->size < KV_SNAPSHOT_PIECE_BYTES ? unread->size : KV_SNAPSHOT_PIECE_BYTES;
    if (kv_buf_append(piece, unread->data, size) != 0) {
        return kv_snapshot_no_memory(ret_error);
    }
    kv_buf_consume(unread, size);
    return 0;
}

void kv_snapshot_stream_close(struct kv_snapshot_stream *stream)
{
    if (stream) {
        kv_snapshot_writer_close(stream->writer);
        kv_buf_deinit(&stream->raw);
        kv_buf_deinit(&stream->unread);
        free(stream);
    }
}
