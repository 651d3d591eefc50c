#include "server/net/http/http_parse.h"

#include "common/limits.h"
#include "common/text/number.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

/* ---------------------------------------------------------------- pieces */

static bool is_token_byte(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
           (c != '\0' && strchr("!#$%&'*+-.^_`|~", c));
}

static bool is_token(struct kv_slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (!is_token_byte(text.data[i])) {
            return false;
        }
    }
    return text.size > 0;
}

static bool is(struct kv_slice text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

/* Splits off what stands before the first such byte; all of it when there is none. */
static struct kv_slice split(struct kv_slice *text, char at)
{
    const uint8_t *found = text->size ? memchr(text->data, at, text->size) : NULL;
    const size_t size = found ? (size_t)(found - text->data) : text->size;
    const struct kv_slice before = kv_slice_of(text->data, size);
    const size_t used = size + (found != NULL);

    *text = kv_slice_of(text->data ? text->data + used : NULL, text->size - used);
    return before;
}

static struct kv_slice trim(struct kv_slice text)
{
    while (text.size > 0 && (text.data[0] == ' ' || text.data[0] == '\t')) {
        text = kv_slice_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && (text.data[text.size - 1] == ' ' || text.data[text.size - 1] == '\t')) {
        text.size--;
    }
    return text;
}

/* The next line without its end. False: it is not all there. */
static bool take_line(struct kv_slice *in, struct kv_slice *ret_line)
{
    if (in->size == 0 || !memchr(in->data, '\n', in->size)) {
        return false;
    }
    *ret_line = split(in, '\n');
    if (ret_line->size > 0 && ret_line->data[ret_line->size - 1] == '\r') {
        ret_line->size--;
    }
    return true;
}

/* ---------------------------------------------------------------- lines */

/* /path?query, or http://host/path?query as a proxy would be asked. */
void kv_http_note_target(struct kv_slice target, struct kv_http_request *request)
{
    static const char scheme[] = "http://";
    const size_t size = sizeof scheme - 1;

    if (target.size > size && strncasecmp((const char *)target.data, scheme, size) == 0) {
        const uint8_t *slash = memchr(target.data + size, '/', target.size - size);

        target = slash ? kv_slice_of(slash, target.size - (size_t)(slash - target.data))
                       : kv_slice_str("/");
    }
    request->path = split(&target, '?');
    request->query = target;
}

static int
parse_first(struct kv_slice line, struct kv_http_request *request, struct kv_error *ret_error)
{
    const struct kv_slice method = split(&line, ' ');
    const struct kv_slice target = split(&line, ' ');

    if (!is_token(method) || target.size == 0 || line.size != 8 ||
        memcmp(line.data, "HTTP/1.", 7) != 0 || (line.data[7] != '0' && line.data[7] != '1')) {
        return kv_error_set(
            ret_error, KV_INVALID, "this is no request of HTTP/1.1: METHOD /path HTTP/1.1");
    }
    *request = (struct kv_http_request){.method = method, .is_version_1_0 = line.data[7] == '0'};
    request->closes = request->is_version_1_0;
    kv_http_note_target(target, request);
    return 0;
}

static void note_connection(struct kv_slice value, struct kv_http_request *request)
{
    while (value.size > 0) {
        const struct kv_slice option = trim(split(&value, ','));

        if (is(option, "close")) {
            request->closes = true;
            return;
        }
        if (is(option, "keep-alive")) {
            request->closes = false;
        }
    }
}

/* Some libraries accept text/html by default. Only browsers ask for XHTML. */
static bool accepts_xhtml(struct kv_slice value)
{
    while (value.size > 0) {
        if (is(trim(split(&value, ',')), "application/xhtml+xml")) {
            return true;
        }
    }
    return false;
}

/* Takes the digits at the front of the text. False: there is none, or the number has over 56 bits.
 */
static bool take_number(struct kv_slice *text, int base, uint64_t *ret_number)
{
    uint64_t number = 0;
    size_t size = 0;

    for (; size < text->size && number >> 56 == 0; size++) {
        const int digit = kv_hex_digit(text->data[size]);

        if (digit < 0 || digit >= base) {
            break;
        }
        number = number * (unsigned)base + (unsigned)digit;
    }
    if (size == 0 || number >> 56 != 0) {
        return false;
    }
    *text = kv_slice_of(text->data + size, text->size - size);
    *ret_number = number;
    return true;
}

/* A second field about the body makes its end ambiguous: a proxy may have found another. */
static void note_body(struct kv_slice value, bool is_length, struct kv_http_request *request)
{
    struct kv_http_body *body = &request->body;
    const bool is_first = body->state == KV_HTTP_BODY_DONE;

    request->has_body = request->has_body || !is_length || !is(value, "0");
    if (is_first && is_length && take_number(&value, 10, &body->left_bytes) && value.size == 0) {
        body->state = KV_HTTP_BODY_SIZED;
    } else if (is_first && !is_length && is(value, "chunked") && !request->is_version_1_0) {
        body->state = KV_HTTP_BODY_CHUNK_SIZE;
    } else {
        body->state = KV_HTTP_BODY_UNKNOWN;
    }
}

static int
parse_field(struct kv_slice line, struct kv_http_request *request, struct kv_error *ret_error)
{
    const bool has_colon = memchr(line.data, ':', line.size) != NULL;
    const struct kv_slice name = split(&line, ':');
    const struct kv_slice value = trim(line);

    /* Also a line that continues the one before, which is obsolete. */
    if (!has_colon || !is_token(name)) {
        return kv_error_set(ret_error, KV_INVALID, "a header line is not NAME: VALUE");
    }
    if (is(name, "connection")) {
        note_connection(value, request);
    } else if (is(name, "authorization")) {
        request->authorization = value;
    } else if (is(name, "host")) {
        if (request->has_host) {
            return kv_error_set(ret_error, KV_INVALID, "the request has two Host headers");
        }
        request->has_host = true;
        request->host = value;
    } else if (is(name, "accept")) {
        request->is_navigation = accepts_xhtml(value);
    } else if (is(name, "forwarded") || is(name, "x-forwarded-for") || is(name, "x-real-ip")) {
        request->is_forwarded = true;
    } else if (is(name, "kvd-console")) {
        request->is_from_console = true;
    } else if (is(name, "sec-fetch-site")) {
        request->is_cross_origin = !is(value, "same-origin");
    } else if (is(name, "transfer-encoding") || is(name, "content-length")) {
        note_body(value, is(name, "content-length"), request);
    } else if (is(name, "origin")) {
        request->has_origin = true;
    } else if (is(name, "expect")) {
        request->expects_continue = is(value, "100-continue") && !request->is_version_1_0;
    } else if (is(name, "grpc-metadata-hasleader")) {
        request->needs_leader = is(value, "true");
    }
    return 0;
}

/* A proxy may take a bare CR for the end of a line, and find other fields. */
static int check_line(struct kv_slice line, struct kv_error *ret_error)
{
    return memchr(line.data, '\r', line.size)
               ? kv_error_set(ret_error, KV_INVALID, "a line of the head has a CR without LF")
               : 0;
}

int64_t kv_http_parse(struct kv_slice in,
                      size_t max_bytes,
                      struct kv_http_request *ret_request,
                      struct kv_error *ret_error)
{
    struct kv_slice rest = kv_slice_of(in.data, in.size < max_bytes ? in.size : max_bytes);
    struct kv_http_request request = {0};
    struct kv_slice line;
    int status;

    /* Some send an empty line behind what they sent before. */
    while (rest.size > 0 && (rest.data[0] == '\r' || rest.data[0] == '\n')) {
        rest = kv_slice_of(rest.data + 1, rest.size - 1);
    }
    /* Strangers are told before they have sent a line. */
    if (rest.size > 0 && !is_token_byte(rest.data[0])) {
        return kv_error_set(ret_error, KV_INVALID, "this is no request of HTTP/1.1");
    }
    if (!take_line(&rest, &line)) {
        goto incomplete;
    }
    status = check_line(line, ret_error);
    status = status ? status : parse_first(line, &request, ret_error);
    request.fields = rest;
    while (status == 0) {
        if (!take_line(&rest, &line)) {
            goto incomplete;
        }
        if (line.size == 0) {
            if (request.body.state == KV_HTTP_BODY_SIZED && request.body.left_bytes == 0) {
                request.body.state = KV_HTTP_BODY_DONE;
            }
            request.fields.size -= rest.size;
            *ret_request = request;
            return (int64_t)(rest.data - in.data);
        }
        status = check_line(line, ret_error);
        status = status ? status : parse_field(line, &request, ret_error);
    }
    return status;
incomplete:
    return in.size < max_bytes ? 0
                               : kv_error_set(ret_error,
                                              KV_TOO_LARGE,
                                              "the head of a request has more than %zu bytes",
                                              max_bytes);
}

/* ---------------------------------------------------------------- the body */

/* line: without its CRLF. Extensions of a chunk and trailer fields are skipped. */
static bool parse_chunk_line(struct kv_http_body *body, struct kv_slice line)
{
    if (body->state == KV_HTTP_BODY_CHUNK_END) {
        body->state = KV_HTTP_BODY_CHUNK_SIZE;
        return line.size == 0;
    }
    if (body->state == KV_HTTP_BODY_TRAILER) {
        const bool fits = line.size <= body->left_bytes;

        body->state = line.size == 0 ? KV_HTTP_BODY_DONE : KV_HTTP_BODY_TRAILER;
        body->left_bytes -= fits ? line.size : 0;
        return fits;
    }
    if (!take_number(&line, 16, &body->left_bytes)) {
        return false;
    }
    body->state = body->left_bytes > 0 ? KV_HTTP_BODY_CHUNK : KV_HTTP_BODY_TRAILER;
    body->left_bytes = body->left_bytes > 0 ? body->left_bytes : KV_HTTP_CONNECTION_BYTES;
    line = trim(line);
    return line.size == 0 || line.data[0] == ';';
}

int64_t kv_http_parse_body(struct kv_http_body *body,
                           struct kv_slice in,
                           struct kv_slice *ret_data,
                           struct kv_error *ret_error)
{
    const size_t seen =
        in.size < KV_HTTP_CHUNK_LINE_BYTES_MAX ? in.size : KV_HTTP_CHUNK_LINE_BYTES_MAX;
    struct kv_slice rest = kv_slice_of(in.data, seen);
    struct kv_slice line = {0};
    bool has_line;

    *ret_data = kv_slice_of(in.data, 0);
    if (body->state == KV_HTTP_BODY_UNKNOWN) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "the end of the body is unclear: send either one Content-Length, or "
                            "Transfer-Encoding: chunked");
    }
    if (body->state == KV_HTTP_BODY_SIZED || body->state == KV_HTTP_BODY_CHUNK) {
        ret_data->size = in.size < body->left_bytes ? in.size : (size_t)body->left_bytes;
        body->left_bytes -= ret_data->size;
        if (body->left_bytes == 0) {
            body->state =
                body->state == KV_HTTP_BODY_SIZED ? KV_HTTP_BODY_DONE : KV_HTTP_BODY_CHUNK_END;
        }
        return (int64_t)ret_data->size;
    }
    has_line = take_line(&rest, &line);
    if (!has_line && seen < KV_HTTP_CHUNK_LINE_BYTES_MAX) {
        return 0;
    }
    /* Only CRLF ends a line here. A proxy that reads it otherwise would find other chunks. */
    if (!has_line || seen - rest.size != line.size + 2 || memchr(line.data, '\r', line.size) ||
        !parse_chunk_line(body, line)) {
        return kv_error_set(
            ret_error, KV_INVALID, "a chunk of the body is not SIZE CRLF DATA CRLF");
    }
    return (int64_t)line.size + 2;
}

/* ---------------------------------------------------------------- values */

bool kv_http_take_field(struct kv_slice *fields, struct kv_slice name, struct kv_slice *ret_value)
{
    struct kv_slice line;

    while (take_line(fields, &line)) {
        if (line.size > name.size && line.data[name.size] == ':' &&
            strncasecmp((const char *)line.data, (const char *)name.data, name.size) == 0) {
            *ret_value = trim(kv_slice_after(line, name.size + 1));
            return true;
        }
    }
    return false;
}

struct kv_slice kv_http_take_item(struct kv_slice *list, char separator)
{
    return trim(split(list, separator));
}

struct kv_slice kv_http_parameter(struct kv_slice query, const char *name)
{
    while (query.size > 0) {
        struct kv_slice pair = split(&query, '&');

        if (kv_slice_equal(split(&pair, '='), kv_slice_str(name))) {
            return pair;
        }
    }
    return kv_slice_of(NULL, 0);
}

bool kv_http_names_loopback(struct kv_slice host)
{
    char text[INET_ADDRSTRLEN] = "";
    uint8_t address[4];
    struct kv_slice name;

    if (host.size > 0 && host.data[0] == '[') {
        return is(split(&host, ']'), "[::1");
    }
    name = split(&host, ':');
    if (name.size > 0 && name.size < sizeof text) {
        memcpy(text, name.data, name.size);
    }
    return is(name, "localhost") || (inet_pton(AF_INET, text, address) == 1 && address[0] == 127);
}
