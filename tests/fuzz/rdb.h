/* A part of fuzz_redis: an RDB file, and the same bytes after the magic as the body of a payload.
 * The size of the blocks changes nothing, and a value that is written reads back the same. */
#ifndef KV_FUZZ_RDB_H
#define KV_FUZZ_RDB_H

#include "common/assert.h"
#include "common/limits.h"
#include "proto/redis/rdb/rdb.h"

#include <string.h>

struct rdb_run {
    struct kv_slice rest;
    size_t block_bytes;
    struct kv_arena arena;
    struct kv_rdb_sink sink;
    struct kv_buf written; /* the payloads of all pieces */
};

static int rdb_write_piece(void *arg, Kv__Content *piece, bool is_last, struct kv_error *ret_error)
{
    (void)is_last;
    return kv_rdb_write_value(piece, arg) == 0 ? 0 : kv_error_set(ret_error, KV_TOO_LARGE, "full");
}

static void rdb_check_payload(struct kv_slice payload)
{
    struct kv_arena arena;
    struct kv_buf again;
    const struct kv_rdb_sink sink = {
        &arena, SIZE_MAX, SIZE_MAX, rdb_write_piece, &again, false, true};
    struct kv_error error;
    struct kv_slice body;
    unsigned version;

    kv_arena_init(&arena, 1024 * KV_MIB);
    kv_buf_init(&again, payload.size);
    KV_ASSERT(kv_rdb_open_payload(payload, &body, &version, &error) == 0);
    KV_ASSERT(kv_rdb_read_value(body, version, 0, &sink, NULL, &error) == 0);
    KV_ASSERT(kv_slice_equal(payload, kv_slice_of(again.data, again.size)));
    kv_buf_deinit(&again);
    kv_arena_deinit(&arena);
}

static int rdb_take(void *arg, Kv__Content *piece, bool is_last, struct kv_error *ret_error)
{
    struct rdb_run *run = arg;
    const size_t start = run->written.size;
    const int status = rdb_write_piece(&run->written, piece, is_last, ret_error);

    /* The pending entries of a piece may belong to the consumers of another. */
    if (status == 0 && (!piece->stream || piece->stream->n_groups == 0)) {
        rdb_check_payload(kv_slice_of(run->written.data + start, run->written.size - start));
    }
    kv_arena_reset(&run->arena);
    return status;
}

static int rdb_read(void *arg, struct kv_slice *ret_block, struct kv_error *ret_error)
{
    struct rdb_run *run = arg;
    const size_t size = run->rest.size < run->block_bytes ? run->rest.size : run->block_bytes;

    (void)ret_error;
    *ret_block = kv_slice_of(run->rest.data, size);
    run->rest = kv_slice_of(run->rest.data + size, run->rest.size - size);
    return 0;
}

static int rdb_key(void *arg,
                   const struct kv_rdb_key *key,
                   const struct kv_rdb_sink **ret_sink,
                   struct kv_error *ret_error)
{
    struct rdb_run *run = arg;

    (void)ret_error;
    *ret_sink = key->expires ? NULL : &run->sink;
    return 0;
}

static int rdb_note(void *arg, const char *text, struct kv_error *ret_error)
{
    (void)arg;
    (void)ret_error;
    KV_ASSERT(strlen(text) > 0);
    return 0;
}

static int rdb_library(void *arg, struct kv_slice code, struct kv_error *ret_error)
{
    struct rdb_run *run = arg;
    const int status = kv_rdb_write_libraries(&code, 1, &run->written);

    return status ? kv_error_set(ret_error, status, "full") : 0;
}

static int rdb_run_file(struct rdb_run *run, struct kv_slice in, size_t block_bytes)
{
    const struct kv_rdb_visitor visitor = {
        rdb_read, NULL, rdb_key, rdb_note, rdb_library, rdb_note, run};
    struct kv_error error;

    *run = (struct rdb_run){.rest = in, .block_bytes = block_bytes};
    run->sink = (struct kv_rdb_sink){&run->arena, 3, 1000, rdb_take, run, false, true};
    kv_arena_init(&run->arena, 16 * KV_MIB);
    kv_buf_init(&run->written, 16 * KV_MIB);
    return kv_rdb_read_file(&visitor, &error);
}

/* False: the input does not begin as such a file. */
static bool fuzz_rdb(struct kv_slice in)
{
    enum { MAGIC_BYTES = 9 };
    struct rdb_run runs[2];
    struct kv_error error;
    int status;

    if (in.size < MAGIC_BYTES ||
        (memcmp(in.data, "REDIS", 5) != 0 && memcmp(in.data, "VALKEY", 6) != 0)) {
        return false;
    }
    status = rdb_run_file(&runs[0], in, 7);
    KV_ASSERT(rdb_run_file(&runs[1], in, in.size) == status);
    KV_ASSERT(kv_slice_equal(kv_slice_of(runs[0].written.data, runs[0].written.size),
                             kv_slice_of(runs[1].written.data, runs[1].written.size)));
    in = kv_slice_of(in.data + MAGIC_BYTES, in.size - MAGIC_BYTES);
    status = kv_rdb_read_value(in, KV_RDB_REDIS_8_8, KV_MIB, &runs[0].sink, NULL, &error);
    KV_ASSERT(status == 0 || error.message[0] != '\0');
    for (size_t i = 0; i < 2; i++) {
        kv_arena_deinit(&runs[i].arena);
        kv_buf_deinit(&runs[i].written);
    }
    return true;
}

#endif
