#include "server/net/http/http_write.h"

#include "common/assert.h"

#include <stdio.h>
#include <time.h>

enum { HEAD_BYTES_MAX = 1024 };

static const char *reason_of(unsigned code)
{
    switch (code) {
    case 200:
        return "OK";
    case 302:
        return "Found";
    case 400:
        return "Bad Request";
    case 401:
        return "Unauthorized";
    case 403:
        return "Forbidden";
    case 404:
        return "Not Found";
    case 405:
        return "Method Not Allowed";
    case 408:
        return "Request Timeout";
    case 409:
        return "Conflict";
    case 410:
        return "Gone";
    case 412:
        return "Precondition Failed";
    case 413:
        return "Content Too Large";
    case 421:
        return "Misdirected Request";
    case 429:
        return "Too Many Requests";
    case 431:
        return "Request Header Fields Too Large";
    case 501:
        return "Not Implemented";
    case 503:
        return "Service Unavailable";
    case 504:
        return "Gateway Timeout";
    default:
        return "Internal Server Error";
    }
}

unsigned kv_http_refusal_code(int status, bool is_outside)
{
    switch (status) {
    case KV_TOO_LARGE:
        return 431;
    case KV_BUSY:
        return 503;
    case KV_UNAUTHENTICATED: /* the certificate */
        return 403;
    case KV_PERMISSION: /* the address, or plain HTTP where TLS is required */
        return is_outside ? 403 : 400;
    default:
        return 400;
    }
}

static int append_all(struct kv_buf *to, const struct kv_slice *parts, size_t n)
{
    const size_t size_before = to->size;
    int status = 0;

    for (size_t i = 0; i < n && status == 0; i++) {
        status = kv_buf_append(to, parts[i].data, parts[i].size);
    }
    to->size = status == 0 ? to->size : size_before;
    return status;
}

static const char *connection_field_of(const struct kv_http_answer *answer)
{
    if (answer->closes) {
        return "Connection: close\r\n";
    }
    return answer->is_version_1_0 ? "Connection: keep-alive\r\n" : "";
}

int kv_http_write(struct kv_buf *to, const struct kv_http_answer *answer)
{
    const time_t now = time(NULL);
    char head[HEAD_BYTES_MAX];
    char length[64] = "";
    char date[64];
    struct tm tm;
    int size;

    (void)strftime(date, sizeof date, "%a, %d %b %Y %H:%M:%S GMT", gmtime_r(&now, &tm));
    if (!answer->is_stream) {
        (void)snprintf(length, sizeof length, "Content-Length: %zu\r\n", answer->body.size);
    }
    size = snprintf(head,
                    sizeof head,
                    "HTTP/1.1 %u %s\r\nDate: %s\r\nContent-Type: %s\r\n%s%s%s%s\r\n",
                    answer->code,
                    reason_of(answer->code),
                    date,
                    answer->type,
                    answer->fields ? answer->fields : "",
                    answer->more_fields ? answer->more_fields : "",
                    connection_field_of(answer),
                    answer->is_stream && !answer->is_version_1_0 ? "Transfer-Encoding: chunked\r\n"
                                                                 : length);
    KV_ASSERT(size > 0 && size < HEAD_BYTES_MAX);
    return append_all(to,
                      (struct kv_slice[]){kv_slice_of(head, (size_t)size), answer->body},
                      answer->is_head ? 1 : 2);
}

int kv_http_write_continue(struct kv_buf *to)
{
    static const char line[] = "HTTP/1.1 100 Continue\r\n\r\n";

    return kv_buf_append(to, line, sizeof line - 1);
}

int kv_http_write_chunk(struct kv_buf *to, struct kv_slice data)
{
    char line[32];

    (void)snprintf(line, sizeof line, "%zx\r\n", data.size);
    return append_all(to, (struct kv_slice[]){kv_slice_str(line), data, kv_slice_str("\r\n")}, 3);
}
