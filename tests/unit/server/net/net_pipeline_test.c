/* The pipeline under the smallest protocol that can use it, with a stand-in for the node. A command
 * is a line: "r KEY" reads, "w KEY" writes, "q" quits, and any other line is echoed. The answer to
 * a read or a write is its letter and the name of the code. */
#include "proto/bytes.h"
#include "server/net/pipeline/pipeline.h"
#include "tests/support/c/net/net_rig.h"

/* ---------------------------------------------------------------- the protocol */

struct lines_conn {
    struct kv_conn conn;
    struct kv_pipeline pipeline;
};

struct lines_call {
    Kv__Request request;
    Kv__Get get;
    Kv__Put put;
    uint8_t key[];
};

static atomic_uint n_writes_rendered;

static void lines_open(struct kv_conn *conn)
{
    static const struct kv_pipeline_ops none;

    kv_pipeline_open(conn, &((struct lines_conn *)conn)->pipeline, &none);
}

static int lines_ask(struct kv_conn *conn, bool writes, struct kv_slice key, struct kv_slice *rest)
{
    struct kv_net_batch *batch = kv_net_thread_batch(conn->thread);
    struct lines_call *call = batch ? kv_arena_alloc(&batch->arena, sizeof *call + key.size) : NULL;
    struct kv_pipeline_command *command = call ? kv_pipeline_command_new(batch) : NULL;

    if (!command) {
        return KV_NO_MEMORY;
    }
    *call = (struct lines_call){KV__REQUEST__INIT, KV__GET__INIT, KV__PUT__INIT};
    memcpy(call->key, key.data, key.size);
    call->get.key = call->put.key = kv_proto_of(call->key, key.size);
    if (writes) {
        call->request.command_case = KV__REQUEST__COMMAND_PUT;
        call->request.put = &call->put;
    } else {
        call->request.command_case = KV__REQUEST__COMMAND_GET;
        call->request.get = &call->get;
    }
    command->request.owner = call;
    command->asked = &call->request;
    command->sent_bytes = (uint32_t)key.size;
    (void)kv_pipeline_check(conn, command->asked);
    return kv_pipeline_ask(conn, command, rest);
}

static int64_t lines_take_command(struct kv_conn *conn, struct kv_slice in)
{
    const uint8_t *end = memchr(in.data, '\n', in.size);
    const size_t size = end ? (size_t)(end + 1 - in.data) : 0;
    struct kv_slice rest = kv_slice_after(in, size);
    int status = 0;

    if (size >= 3 && (in.data[0] == 'r' || in.data[0] == 'w')) {
        status = lines_ask(conn, in.data[0] == 'w', kv_slice_of(in.data + 2, size - 3), &rest);
    } else if (size > 0 && in.data[0] == 'q') {
        kv_pipeline_close(conn);
    } else if (size > 0) {
        status = kv_pipeline_answer(conn, kv_slice_of(in.data, size));
    }
    return status ? status : rest.data - in.data;
}

static int64_t lines_take(struct kv_conn *conn, struct kv_slice in, struct kv_error *ret_error)
{
    int64_t size = kv_pipeline_send_queued(conn);

    if (size == 0 && in.size > 0 && kv_pipeline_may_take(conn)) {
        size = lines_take_command(conn, in);
    }
    return kv_pipeline_end_take(conn, size, ret_error);
}

static int lines_reply(const struct kv_net_request *request,
                       const Kv__Reply *reply,
                       size_t size,
                       struct kv_buf *to)
{
    const struct lines_call *call = request->owner;
    const bool writes = call->request.command_case == KV__REQUEST__COMMAND_PUT;
    char line[64];
    Kv__Reply doubt;

    (void)size;
    reply = kv_pipeline_certain_reply(&request->op, reply, &doubt);
    n_writes_rendered += writes;
    (void)snprintf(
        line, sizeof line, "%c %s\n", writes ? 'w' : 'r', kv_status_name(-(int)reply->code));
    return kv_buf_append(to, line, strlen(line));
}

static void lines_refuse(struct kv_conn *conn, const struct kv_error *error)
{
    (void)conn;
    (void)error;
}

static const struct kv_protocol lines_protocol = {
    .users = "clients of lines",
    .listen_option = "client-listen",
    .message_bytes_max = KV_KIB,
    .conn_bytes = sizeof(struct lines_conn),
    KV_PIPELINE_PROTOCOL,
    .open = lines_open,
    .take = lines_take,
    .answer = kv_pipeline_receive,
    .refuse = lines_refuse,
    .end = kv_pipeline_end,
    .done = kv_pipeline_done,
    .tick = kv_pipeline_tick,
    .trim = kv_pipeline_trim,
    .deinit = kv_pipeline_deinit,
    .reply = lines_reply,
};

/* ---------------------------------------------------------------- tests */

static struct kv_node *start_lines(void)
{
    static const struct kv_api api = {.name = "lines", .protocol = &lines_protocol};
    static const struct kv_api *const apis[] = {&api, NULL};

    n_writes_rendered = 0;
    return start_with((struct kv_server_options){.apis = apis});
}

static void send_text(int fd, const char *text)
{
    send_bytes(fd, text, strlen(text));
}

static void expect_text(int fd, const char *text)
{
    char received[128] = "";

    assert_true(receive_bytes(fd, received, strlen(text)));
    assert_string_equal(received, text);
}

/* Returns when the core holds one read. Another client's round trips pass the time. */
static void await_one_held(struct kv_node *node)
{
    const uint64_t deadline_ns = now_ns() + (uint64_t)WAIT_MS * 1000000;
    const int fd = dial(node);

    do {
        call(node, look);
        send_text(fd, "r echo\n");
        expect_text(fd, "r OK\n");
        assert_true(now_ns() < deadline_ns);
    } while (seen_held != 1);
    close(fd);
}

static void test_answers_and_refusals_leave_in_order(void **state)
{
    struct kv_node *node = start_lines();
    const int fd = dial(node);
    char byte;

    (void)state;
    send_text(fd, "r hold\nlocal\nr \nr echo\nq\nignored\n");
    await_one_held(node);
    assert_int_equal(recv(fd, &byte, 1, MSG_DONTWAIT), -1);
    call(node, release_all);
    expect_text(fd, "r OK\nlocal\nr INVALID\nr OK\n");
    expect_end(fd);
    stop(node);
}

static void test_write_waits_for_the_read_before_it(void **state)
{
    struct kv_node *node = start_lines();
    const int fd = dial(node);

    (void)state;
    send_text(fd, "r hold\nw key\nr echo\n");
    await_one_held(node);
    assert_int_equal(n_writes_rendered, 0);
    call(node, release_all);
    expect_text(fd, "r OK\nw OK\nr OK\n");
    close(fd);
    stop(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_answers_and_refusals_leave_in_order),
        cmocka_unit_test(test_write_waits_for_the_read_before_it),
    };

    return run_net_tests(tests, sizeof tests / sizeof *tests);
}
