#include "client/kvbench/in_order.h"
#include "client/kvbench/support.h"
#include "common/text/number.h"
#include "proto/shards/slot.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const names[] = {
    [OPERATION_PUT] = "SET",
    [OPERATION_GET] = "GET",
    [OPERATION_COUNTER_ADD] = "INCRBY",
    [OPERATION_HASH_SET] = "HSET",
    [OPERATION_ZSET_ADD] = "ZADD",
    [OPERATION_ZSET_RANK] = "ZREVRANK",
    [OPERATION_LIST_PUSH] = "RPUSH",
    [OPERATION_LIST_POP] = "LPOP",
};
/* Those whose last word is the value. */
static const unsigned values =
    1u << OPERATION_PUT | 1u << OPERATION_HASH_SET | 1u << OPERATION_LIST_PUSH;

static int append_head(struct kv_buf *out, char type, size_t number)
{
    char head[1 + KV_INT64_DIGITS_MAX + 2] = {type};
    size_t size = 1 + kv_int64_format((int64_t)number, head + 1);

    head[size++] = '\r';
    head[size++] = '\n';
    return kv_buf_append(out, head, size);
}

static int append_bulk(struct kv_buf *out, struct kv_slice bytes)
{
    int status = append_head(out, '$', bytes.size);

    status = status ? status : kv_buf_append(out, bytes.data, bytes.size);
    return status ? status : kv_buf_append(out, "\r\n", 2);
}

static int append_command(struct kv_buf *out, const struct kv_slice *words, size_t n_words)
{
    int status = append_head(out, '*', n_words);

    for (size_t i = 0; i < n_words && status == 0; i++) {
        status = append_bulk(out, words[i]);
    }
    return status;
}

static int redis_open(struct bench_conn *conn)
{
    if (in_order_open(conn) != 0) {
        return KV_NO_MEMORY;
    }
    if (conn->user) {
        const struct kv_slice words[] = {
            kv_slice_str("AUTH"), kv_slice_str(conn->user), kv_slice_str(conn->password)};

        return append_command(&conn->out, words, 3);
    }
    conn->ready = true;
    return 0;
}

static int redis_encode(struct bench_conn *conn, unsigned slot, const struct bench_request *request)
{
    struct kv_slice words[4];
    size_t n_words = 0;
    char score[32];

    words[n_words++] = kv_slice_str(names[request->operation]);
    words[n_words++] = request->key;
    if (request->operation == OPERATION_ZSET_ADD) {
        snprintf(score, sizeof score, "%.17g", request->score);
        words[n_words++] = kv_slice_str(score);
    } else if (request->operation == OPERATION_COUNTER_ADD) {
        words[n_words++] = kv_slice_str("1");
    }
    if (request->element.size > 0) {
        words[n_words++] = request->element;
    }
    if (values & 1u << request->operation) {
        words[n_words++] = request->value;
    }
    in_order_add(conn, slot);
    return append_command(&conn->out, words, n_words);
}

static size_t reply_size(const uint8_t *p, size_t size, bool *ret_is_error)
{
    const uint8_t *end = memchr(p, '\n', size);
    size_t line;
    long length;

    if (!end) {
        return 0;
    }
    line = (size_t)(end - p) + 1;
    *ret_is_error = p[0] == '-';
    if (p[0] != '$') {
        return line;
    }
    length = strtol((const char *)p + 1, NULL, 10);
    if (length < 0) {
        return line;
    }
    return size >= line + (size_t)length + 2 ? line + (size_t)length + 2 : 0;
}

/* Asks which slots the server has. A server without cluster mode answers with an error. */
static int ask_for_slots(struct bench_conn *conn)
{
    const struct kv_slice words[] = {kv_slice_str("CLUSTER"), kv_slice_str("NODES")};

    if (!conn->ready || conn->number != 0) {
        return 0;
    }
    conn->ready = false;
    conn->asks_for_slots = true;
    return append_command(&conn->out, words, 2);
}

/* Takes the ranges at the end of the server's own line. A replica has none. */
static void read_slots(struct bench_conn *conn, const char *nodes)
{
    const char *own = strstr(nodes, " myself,master ");
    char *rest = own ? strstr(own, "connected") : NULL;

    if (!rest) {
        return;
    }
    conn->served = bench_alloc(1, sizeof *conn->served);
    for (rest += strlen("connected"); rest[0] == ' ' && isdigit((unsigned char)rest[1]);) {
        const unsigned long first = strtoul(rest, &rest, 10);
        const unsigned long last = rest[0] == '-' ? strtoul(rest + 1, &rest, 10) : first;

        for (unsigned long slot = first; slot <= last && slot < KV_SLOTS; slot++) {
            kv_slot_set_add(conn->served, (unsigned)slot);
        }
    }
}

static int shard_open(struct bench_conn *conn)
{
    const int status = redis_open(conn);

    return status ? status : ask_for_slots(conn);
}

static int redis_parse(struct bench_conn *conn, completed_fn completed)
{
    const bool was_ready = conn->ready;
    bool is_error;
    size_t size;

    if (!conn->asks_for_slots) {
        const int status = in_order_parse(conn, reply_size, completed);

        return status || was_ready ? status : ask_for_slots(conn);
    }
    size = conn->in.size > 0 ? reply_size(conn->in.data, conn->in.size, &is_error) : 0;
    if (size > 0) {
        conn->in.data[size - 1] = '\0';
        read_slots(conn, (const char *)conn->in.data);
        kv_buf_consume(&conn->in, size);
        conn->asks_for_slots = false;
        conn->ready = true;
    }
    return 0;
}

/* A limiter would be a script of one's own. */
const struct target target_redis = {
    .name = "redis",
    .operations = ((1u << (OPERATION_LIST_POP + 1)) - 1) & ~(1u << OPERATION_LIMITER),
    .open = shard_open,
    .close = in_order_close,
    .encode = redis_encode,
    .parse = redis_parse,
};

/* Sends WAITAOF with the write, so it costs no round trip. It waits at most 5 s for the disks of
 * the server and of one replica: a majority of three.
 *
 * Each waiting command asks the replicas once for their progress. A replica that gets the question
 * with the write reports no sync yet, and its next report can take a second. So WAIT comes first,
 * and the question of WAITAOF arrives after the sync. */
static int
waitaof_encode(struct bench_conn *conn, unsigned slot, const struct bench_request *request)
{
    static const char wait[] = "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$4\r\n5000\r\n"
                               "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$4\r\n5000\r\n";
    const int status = redis_encode(conn, slot, request);

    return status ? status : kv_buf_append(&conn->out, wait, sizeof wait - 1);
}

/* Takes the replies to a write, WAIT and WAITAOF as one. The last is an error, or an array that
 * counts the local syncs and those of replicas. After a timeout, one of the counts is 0. */
static size_t waitaof_reply_size(const uint8_t *p, size_t size, bool *ret_is_error)
{
    enum { WRITE, WAIT, ARRAY, LOCAL, REPLICAS };
    size_t offset = 0;

    *ret_is_error = false;
    for (int part = WRITE; part <= REPLICAS; part++) {
        const char *text = (const char *)p + offset;
        bool is_error = false;
        const size_t part_size = reply_size(p + offset, size - offset, &is_error);

        if (part_size == 0) {
            return 0;
        }
        offset += part_size;
        if (part == ARRAY && text[0] != '*') {
            *ret_is_error = true;
            break;
        }
        if (is_error || (part >= LOCAL && (text[0] != ':' || text[1] == '0'))) {
            *ret_is_error = true;
        }
    }
    return offset;
}

static int waitaof_parse(struct bench_conn *conn, completed_fn completed)
{
    return in_order_parse(conn, conn->ready ? waitaof_reply_size : reply_size, completed);
}

const struct target target_redis_waitaof = {
    .name = "redis-waitaof",
    .operations = 1u << OPERATION_PUT | 1u << OPERATION_COUNTER_ADD | 1u << OPERATION_HASH_SET |
                  1u << OPERATION_ZSET_ADD | 1u << OPERATION_LIST_PUSH | 1u << OPERATION_LIST_POP,
    .open = redis_open,
    .close = in_order_close,
    .encode = waitaof_encode,
    .parse = waitaof_parse,
};
