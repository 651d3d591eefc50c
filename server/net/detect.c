#include "server/net/detect.h"

#include "server/net/http/http1.h"
#include "server/net/http/http2.h"
#include "server/net/net_internal.h"

#include <string.h>

/* A memcached line begins with a command and a key of at most these sizes. */
enum { COMMAND_BYTES_MAX = 32, KEY_BYTES_MAX = 250, METHOD_START_BYTES = 4 };
enum { BINARY_MAGIC = 0x80 };

static const char http_version[] = " HTTP/";

_Static_assert(COMMAND_BYTES_MAX + 1 + KEY_BYTES_MAX + sizeof http_version <= KV_DETECT_BYTES_MAX,
               "the longest start of a line that is looked at");

/* ---------------------------------------------------------------- the first bytes */

/* Returns where the word at `start` ends; looks at bytes_max + 1 bytes at most. */
static size_t end_of_word(struct kv_slice text, size_t start, size_t bytes_max)
{
    size_t end = start;

    while (end < text.size && end - start <= bytes_max && text.data[end] != ' ' &&
           text.data[end] != '\n') {
        end++;
    }
    return end;
}

/* A script in a web page may choose its method. With "set /a HTTP/1.1" taken for memcached, the
 * lines of its body would run as commands. */
static enum kv_detected choose_lower_case(struct kv_slice line)
{
    const size_t command_end = end_of_word(line, 0, COMMAND_BYTES_MAX);
    size_t key_end;
    size_t size;

    if (command_end > COMMAND_BYTES_MAX) {
        return KV_DETECTED_FRAMES;
    }
    if (command_end < line.size && line.data[command_end] == '\n') {
        return KV_DETECTED_TEXT;
    }
    if (command_end + 1 >= line.size) {
        return KV_DETECTED_MORE;
    }
    if (line.data[command_end + 1] != '/') {
        return KV_DETECTED_TEXT;
    }
    key_end = end_of_word(line, command_end + 1, KEY_BYTES_MAX + 1);
    if (key_end - (command_end + 1) > KEY_BYTES_MAX + 1) { /* with a carriage return */
        return KV_DETECTED_HTTP1;
    }
    size = line.size - key_end < strlen(http_version) ? line.size - key_end : strlen(http_version);
    if (memcmp(line.data + key_end, http_version, size) != 0) {
        return KV_DETECTED_TEXT;
    }
    return size == strlen(http_version) ? KV_DETECTED_HTTP1 : KV_DETECTED_MORE;
}

static enum kv_detected choose_upper_case(struct kv_slice line)
{
    static const char *const methods[] = {"GET ", "HEAD", "POST", "PUT ", "DELE", "OPTI", "PATC"};

    if (line.size < METHOD_START_BYTES) {
        return KV_DETECTED_MORE;
    }
    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++) {
        if (memcmp(line.data, methods[i], METHOD_START_BYTES) == 0) {
            return KV_DETECTED_HTTP1;
        }
    }
    return memcmp(line.data, "PRI ", METHOD_START_BYTES) == 0 ? KV_DETECTED_HTTP2
                                                              : KV_DETECTED_FRAMES;
}

/* A header of memcached's binary protocol has the size of the key and of the extras where a frame
 * has zeros and its kind. Only a flush has extras without a key. The size of its body begins with a
 * zero, and no protobuf message does. */
static enum kv_detected choose_binary(struct kv_slice header)
{
    if (header.size < 5) {
        return KV_DETECTED_MORE;
    }
    if (header.data[2] != 0 || header.data[3] != 0 || header.data[4] == 0) {
        return KV_DETECTED_TEXT;
    }
    if (header.size <= KV_FRAME_HEADER_BYTES) {
        return KV_DETECTED_MORE;
    }
    return header.data[KV_FRAME_HEADER_BYTES] == 0 ? KV_DETECTED_TEXT : KV_DETECTED_FRAMES;
}

enum kv_detected kv_detect(struct kv_slice first)
{
    const bool is_lower = first.size > 0 && first.data[0] >= 'a' && first.data[0] <= 'z';
    const bool is_upper = first.size > 0 && first.data[0] >= 'A' && first.data[0] <= 'Z';

    if (first.size > 0 && !is_lower && !is_upper) {
        return first.data[0] == BINARY_MAGIC ? choose_binary(first) : KV_DETECTED_FRAMES;
    }
    if (first.size < 3) {
        return KV_DETECTED_MORE;
    }
    /* The third byte of a hello's length is 0 or 1, and that of a text is neither. */
    if (first.data[2] <= KV_CONTROL_FRAME_BYTES_MAX >> 16) {
        return KV_DETECTED_FRAMES;
    }
    return is_lower ? choose_lower_case(first) : choose_upper_case(first);
}

/* ---------------------------------------------------------------- connections */

/* NULL: the API does not take connections of the main port that begin so. */
static const struct kv_protocol *protocol_of(const struct kv_api *api, enum kv_detected choice)
{
    if (choice == KV_DETECTED_HTTP1 || choice == KV_DETECTED_HTTP2) {
        return !api->route && !api->http2_route ? NULL
               : choice == KV_DETECTED_HTTP1    ? &kv_protocol_http1
                                                : &kv_protocol_http2;
    }
    return api->first_bytes == choice && !api->listen ? api->protocol : NULL;
}

bool kv_detect_is_needed(const struct kv_net_port *port)
{
    const struct kv_api_slot *slot = port->thread->apis;
    bool is_shared = false;

    while (port->api == port->thread->apis[0].api && (++slot)->api) {
        is_shared = is_shared || !slot->api->listen;
    }
    return is_shared;
}

size_t kv_detect_conn_bytes(const struct kv_net_port *port)
{
    const struct kv_api_slot *slot = port->thread->apis;
    const bool is_needed = kv_detect_is_needed(port);
    size_t bytes = port->api->protocol->conn_bytes;

    while (is_needed && (++slot)->api) {
        for (unsigned i = 0; i < KV_DETECTED_MORE; i++) {
            const struct kv_protocol *protocol = protocol_of(slot->api, i);

            bytes = protocol && protocol->conn_bytes > bytes ? protocol->conn_bytes : bytes;
        }
    }
    return bytes;
}

static int
refuse(const struct kv_server *server, enum kv_detected choice, struct kv_error *ret_error)
{
    const struct kv_api *const *each = server->options.apis;

    while (*each && !(protocol_of(*each, choice) && (*each)->off_message)) {
        each++;
    }
    return kv_error_set(ret_error,
                        KV_INVALID,
                        "%s",
                        *each ? (*each)->off_message : "this server does not speak this protocol");
}

int kv_detect_protocol(struct kv_conn *conn, struct kv_error *ret_error)
{
    const enum kv_detected choice = kv_detect(kv_slice_of(conn->in.data, conn->in.size));
    const struct kv_protocol *protocol = NULL;

    if (choice == KV_DETECTED_MORE) {
        return 0;
    }
    conn->is_choosing = false;
    /* Until its first request, a connection of HTTP belongs to the last route, the most general. */
    for (const struct kv_api_slot *slot = conn->thread->apis; slot->api; slot++) {
        if (protocol_of(slot->api, choice)) {
            conn->api = slot->api;
            protocol = protocol_of(slot->api, choice);
        }
    }
    if (!protocol) {
        return refuse(conn->thread->server, choice, ret_error);
    }
    /* The limit keeps what was added to it for one read, and for TLS. */
    conn->in.max_size += protocol->message_bytes_max - conn->protocol->message_bytes_max;
    conn->protocol = protocol;
    if (protocol->open) {
        protocol->open(conn);
    }
    return 0;
}
