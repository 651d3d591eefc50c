/* The verdict on a request before it takes a place in the pipeline. */
#include "common/inline.h"
#include "server/net/pipeline/pipeline.h"

/* The validation of a longer transaction would hold the thread. */
enum { CHECKED_OPERATIONS_MAX = 65536 };

static bool is_long(const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_TXN &&
           request->txn->n_then > CHECKED_OPERATIONS_MAX;
}

void kv_pipeline_check_in_steps(struct kv_conn *conn,
                                const Kv__Request *asked,
                                struct kv_decoded_request *ret_verdict)
{
    /* The thread may get other settings during a pause. */
    const struct kv_machine_settings settings = kv_net_thread_status(conn->thread)->settings;
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);

    kv_decoded_request_init(ret_verdict, asked);
    if (is_long(asked)) {
        kv_judge_request(&settings, false, ret_verdict);
        pipeline->long_valid = ret_verdict->status == 0 ? asked : NULL;
        pipeline->long_class = ret_verdict->cls;
    }
}

KV_INLINE const struct kv_decoded_request *kv_pipeline_check(struct kv_conn *conn,
                                                             Kv__Request *asked)
{
    struct kv_pipeline *pipeline = kv_pipeline_of(conn);
    Kv__SessionStamp later;

    pipeline->checked = NULL;
    pipeline->blocks = kv_command_waits(asked);
    kv_decoded_request_init(&pipeline->decoded, asked);
    if (is_long(asked) && asked == pipeline->long_valid) {
        pipeline->decoded.cls = pipeline->long_class;
        asked->session = NULL;
        return &pipeline->decoded;
    }
    if (pipeline->blocks) {
        /* It needs a session, which it gets when it goes. */
        kv__session_stamp__init(&later);
        later.session_id = later.sequence = 1;
        asked->session = &later;
    }
    kv_judge_request(&kv_net_thread_status(conn->thread)->settings, false, &pipeline->decoded);
    asked->session = NULL;
    return &pipeline->decoded;
}
