/* The head of an HTTP request, from any bytes: the same whether it comes at once or byte by byte,
 * and what it says lies within it. Its query makes a request of the console, or is refused. Its
 * body has the same end, however the bytes come. */
#include "common/assert.h"
#include "server/api/admin/console/query.h"
#include "server/net/http/http_parse.h"

#include <stdlib.h>
#include <string.h>

enum { HEAD_BYTES_MAX = 512 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(struct kv_slice in, int64_t size, const struct kv_http_request *request)
{
    KV_ASSERT(size > 0 && size <= (int64_t)in.size && size <= HEAD_BYTES_MAX);
    KV_ASSERT(in.data[size - 1] == '\n');
    KV_ASSERT(request->method.size > 0 && request->method.data >= in.data);
    KV_ASSERT(request->method.data + request->method.size < in.data + size);
    KV_ASSERT(!memchr(request->method.data, ' ', request->method.size));
    /* The path of an address without one is a text of our own. */
    if (request->path.size > 0 && request->path.data >= in.data &&
        request->path.data < in.data + in.size) {
        KV_ASSERT(request->path.data + request->path.size < in.data + size);
        KV_ASSERT(!memchr(request->path.data, '?', request->path.size));
        KV_ASSERT(!memchr(request->path.data, '\n', request->path.size));
    }
}

static void check_console(const struct kv_http_request *request, struct kv_slice body)
{
    static const char *const names[] = {"keys",
                                        "key",
                                        "watch",
                                        "search",
                                        "versions",
                                        "edit",
                                        "delete",
                                        "create",
                                        "add",
                                        "replace",
                                        "remove",
                                        "hash",
                                        "list",
                                        "stream",
                                        "probes",
                                        "sizes",
                                        "lease",
                                        "activity",
                                        "kill"};
    struct kv_console_input input = {.parameters = request->query,
                                     .body = body,
                                     .scope = {.has_users = true, .has_shards = true}};
    static struct kv_console_query query;
    struct kv_arena arena;
    struct kv_error error;

    KV_ASSERT(!kv_http_names_loopback(request->host) || request->host.size > 0);
    kv_arena_init(&arena, KV_MIB);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        int status;

        input.name = kv_slice_str(names[i]);
        status = kv_console_query_make(&input, &arena, &query, &error);
        KV_ASSERT(status == KV_INVALID || (status == 0 && query.keys.start.len < HEAD_BYTES_MAX));
        KV_ASSERT(status != 0 || kv__request__get_packed_size(&query.request) > 0);
    }
    kv_arena_deinit(&arena);
}

/* Returns where the body ends if its bytes come `step` at a time; 0 if it does not; or the error.
 */
static int64_t end_of(struct kv_http_body body, struct kv_slice in, size_t step)
{
    size_t arrived = 0;
    size_t done = 0;

    while (body.state != KV_HTTP_BODY_DONE) {
        struct kv_slice data;
        const int64_t used =
            kv_http_parse_body(&body, kv_slice_of(in.data + done, arrived - done), &data, NULL);

        if (used < 0 || (used == 0 && arrived == in.size)) {
            return used;
        }
        KV_ASSERT(data.size <= (size_t)used && (size_t)used <= arrived - done);
        done += (size_t)used;
        if (used == 0) {
            arrived = arrived + step < in.size ? arrived + step : in.size;
        }
    }
    return (int64_t)done;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    /* Memory of this size alone: a read beyond it is found. */
    uint8_t *copy = malloc(size ? size : 1);
    struct kv_http_request request;
    struct kv_error error;
    int64_t whole;
    int64_t piece = 0;

    KV_ASSERT(copy);
    if (size > 0) {
        memcpy(copy, data, size);
    }
    whole = kv_http_parse(kv_slice_of(copy, size), HEAD_BYTES_MAX, &request, &error);
    if (whole > 0) {
        const struct kv_slice rest = kv_slice_of(copy + whole, size - (size_t)whole);

        KV_ASSERT(end_of(request.body, rest, 1) == end_of(request.body, rest, size));
        check(kv_slice_of(copy, size), whole, &request);
        check_console(&request, rest);
    } else {
        KV_ASSERT(whole == 0 || whole == KV_INVALID || whole == KV_TOO_LARGE);
        KV_ASSERT(whole != 0 || size < HEAD_BYTES_MAX);
    }
    for (size_t i = 0; i <= size && piece == 0; i++) {
        piece = kv_http_parse(kv_slice_of(copy, i), HEAD_BYTES_MAX, &request, &error);
    }
    KV_ASSERT(piece == whole);
    free(copy);
    return 0;
}
