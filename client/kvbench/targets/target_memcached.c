/* get and set of memcached's text protocol. */
#include "client/kvbench/in_order.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int append_all(struct kv_buf *out, const struct kv_slice *parts, size_t n)
{
    int status = 0;

    for (size_t i = 0; i < n && status == 0; i++) {
        status = kv_buf_append(out, parts[i].data, parts[i].size);
    }
    return status;
}

/* A login is a set whose value is the name and the password. */
static int memcached_open(struct bench_conn *conn)
{
    char line[48];

    if (in_order_open(conn) != 0) {
        return KV_NO_MEMORY;
    }
    conn->ready = !conn->user;
    if (conn->ready) {
        return 0;
    }
    snprintf(
        line, sizeof line, "set auth 0 0 %zu\r\n", strlen(conn->user) + 1 + strlen(conn->password));
    return append_all(&conn->out,
                      (const struct kv_slice[]){kv_slice_str(line),
                                                kv_slice_str(conn->user),
                                                kv_slice_str(" "),
                                                kv_slice_str(conn->password),
                                                kv_slice_str("\r\n")},
                      5);
}

static int
memcached_encode(struct bench_conn *conn, unsigned slot, const struct bench_request *request)
{
    const struct kv_slice end = kv_slice_of("\r\n", 2);
    char numbers[48];

    in_order_add(conn, slot);
    if (request->operation == OPERATION_GET) {
        return append_all(
            &conn->out, (const struct kv_slice[]){kv_slice_of("get ", 4), request->key, end}, 3);
    }
    snprintf(numbers,
             sizeof numbers,
             " 0 %" PRIu64 " %zu\r\n",
             (request->ttl_ms + 999) / 1000,
             request->value.size);
    return append_all(
        &conn->out,
        (const struct kv_slice[]){
            kv_slice_of("set ", 4), request->key, kv_slice_str(numbers), request->value, end},
        5);
}

/* The answer to a get of one key is END, or one item and END. */
static size_t reply_size(const uint8_t *p, size_t size, bool *ret_is_error)
{
    const uint8_t *end = memchr(p, '\n', size);
    const uint8_t *digits = end;
    size_t whole;

    if (!end) {
        return 0;
    }
    whole = (size_t)(end - p) + 1;
    if (p[0] != 'V') {
        *ret_is_error = !kv_slice_equal(kv_slice_of(p, whole), kv_slice_str("STORED\r\n")) &&
                        !kv_slice_equal(kv_slice_of(p, whole), kv_slice_str("END\r\n"));
        return whole;
    }
    while (digits > p && digits[-1] != ' ') {
        digits--;
    }
    whole += strtoul((const char *)digits, NULL, 10) + strlen("\r\nEND\r\n");
    return size >= whole ? whole : 0;
}

static int memcached_parse(struct bench_conn *conn, completed_fn completed)
{
    return in_order_parse(conn, reply_size, completed);
}

const struct target target_memcached = {
    .name = "memcached",
    .operations = 1u << OPERATION_PUT | 1u << OPERATION_GET,
    .open = memcached_open,
    .close = in_order_close,
    .encode = memcached_encode,
    .parse = memcached_parse,
};
