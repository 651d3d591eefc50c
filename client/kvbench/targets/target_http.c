/* Repeats one HTTP/1.1 request, for the APIs that speak JSON. Keys and values overwrite blanks in
 * it, so its Content-Length stays right. Both are valid in JSON strings and as base64. */
#define _GNU_SOURCE
#include "client/kvbench/in_order.h"
#include "client/kvbench/support.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { BLANK_BYTES_MIN = 4 };

static int http_open(struct bench_conn *conn)
{
    conn->ready = true;
    return in_order_open(conn);
}

/* Moves *at to the next run of `mark`, and returns its size. 0: there is none. */
static size_t next_blank(uint8_t **at, const uint8_t *end, uint8_t mark)
{
    while ((*at = memchr(*at, mark, (size_t)(end - *at)))) {
        size_t size = 1;

        while (*at + size < end && (*at)[size] == mark) {
            size++;
        }
        if (size >= BLANK_BYTES_MIN) {
            return size;
        }
        *at += size;
    }
    return 0;
}

static void fill_keys(uint8_t *at, const uint8_t *end, struct kv_slice key)
{
    for (size_t size; (size = next_blank(&at, end, '@')) > 0; at += size) {
        const size_t n = size < key.size ? size : key.size;

        memset(at, '0', size - n);
        memcpy(at + size - n, key.data + key.size - n, n);
    }
}

static void fill_values(uint8_t *at, const uint8_t *end, struct kv_slice value)
{
    static const uint8_t letters[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    size_t used = 0;

    for (size_t size; value.size > 0 && (size = next_blank(&at, end, '~')) > 0; at += size) {
        for (size_t i = 0; i < size; i++) {
            at[i] = letters[value.data[used] % 64];
            used = used + 1 < value.size ? used + 1 : 0;
        }
    }
}

static int http_encode(struct bench_conn *conn, unsigned slot, const struct bench_request *request)
{
    struct kv_buf *out = &conn->out;
    const size_t start = out->size;
    const int status = kv_buf_append(out, conn->http_request.data, conn->http_request.size);

    if (status == 0) {
        fill_values(out->data + start, out->data + out->size, request->value);
        fill_keys(out->data + start, out->data + out->size, request->key);
        in_order_add(conn, slot);
    }
    return status;
}

static size_t reply_size(const uint8_t *p, size_t size, bool *ret_is_error)
{
    static const char field[] = "\ncontent-length:";
    const char *head = (const char *)p;
    const char *end = memmem(head, size, "\r\n\r\n", 4);

    if (!end) {
        return 0;
    }
    for (const char *at = head; (at = memchr(at, '\n', (size_t)(end - at))); at++) {
        const size_t head_size = (size_t)(end - head) + 4;

        if (strncasecmp(at, field, strlen(field)) == 0) {
            const char *digits = at + strlen(field) + strspn(at + strlen(field), " \t");
            const size_t body_size = *digits >= '0' ? strtoul(digits, NULL, 10) : 0;

            *ret_is_error = head[strlen("HTTP/1.1 ")] != '2';
            return size - head_size >= body_size ? head_size + body_size : 0;
        }
    }
    bench_fail("a response has no Content-Length: %.*s", (int)strcspn(head, "\r"), head);
}

static int http_parse(struct bench_conn *conn, completed_fn completed)
{
    return in_order_parse(conn, reply_size, completed);
}

const struct target target_http = {
    .name = "http",
    .operations = 1u << OPERATION_PUT,
    .open = http_open,
    .close = in_order_close,
    .encode = http_encode,
    .parse = http_parse,
};
