/* The client of libkv as all commands use it. */
#include "client/kvctl/cli/login.h"
#include "client/lib/blocking.h"
#include "common/limits.h"

enum { TIMEOUT_DEFAULT_MS = 5000 };

struct kv_call_options kvctl_call_options(const struct kvctl *kvctl)
{
    int64_t timeout_ms = kvctl->args.numbers[KVCTL_TIMEOUT];
    bool waits = kvctl->args.command && kvctl->args.command->waits;

    timeout_ms = timeout_ms < KV_DEADLINE_MAX_MS ? timeout_ms : KV_DEADLINE_MAX_MS;
    return (struct kv_call_options){
        .deadline_ms = timeout_ms && !waits ? (unsigned)timeout_ms : TIMEOUT_DEFAULT_MS,
        .serializable = kvctl->args.set[KVCTL_SERIALIZABLE],
        .stop = kvctl_stop,
    };
}

/* Space seldom comes back by itself, so the reason is not kept for the end of the timeout. */
static void tell_no_space(void *err, const char *text)
{
    kvctl_print_line(err, "kvctl: waiting for space: %s", text);
}

int kvctl_open(struct kvctl *kvctl, const char *endpoints, struct kv_client **ret_client)
{
    struct kv_client_options options = kvctl_client_options(kvctl, endpoints);
    struct kv_error error;
    int status;

    /* One request is not worth waiting for nodes that are not there, nor a session. */
    options.impatient = !kvctl->args.command->stays;
    options.no_session = !kvctl->args.command->session;
    status = kv_client_open(&options, ret_client, &error);
    if (status == KV_INVALID) {
        return kvctl_usage(kvctl, "%s", error.message);
    }
    if (status < 0) {
        fprintf(kvctl->err, "kvctl: %s\n", error.message);
        return KVCTL_LOCAL;
    }
    kv_client_on_no_space(*ret_client, tell_no_space, kvctl->err);
    return KVCTL_OK;
}

int kvctl_ask(struct kv_client *client,
              const Kv__Request *request,
              const struct kv_call_options *options,
              Kv__Reply **ret_reply,
              struct kv_error *ret_error)
{
    Kv__Reply *reply = NULL;
    int status = kv_call(client, request, options, &reply, ret_error);

    if (status == 0 && (int)reply->result_case != (int)request->command_case) {
        status = KV_INTERNAL;
        kv_error_set(ret_error, status, "the reply of the server has no result");
    }
    if (status != 0) {
        kv_reply_free(reply);
        return status;
    }
    *ret_reply = reply;
    return 0;
}

bool kvctl_shows_names(const struct kvctl *kvctl)
{
    /* In the databases from 1 on, the keys are names already. */
    return kvctl_is_for_screen(kvctl) && kvctl->args.format == KVCTL_TEXT &&
           !(kvctl->database && kvctl->database->number > 0);
}

void kvctl_print_number(const struct kvctl *kvctl, const char *name, uint64_t number)
{
    struct kvctl_out out = kvctl_out_of(kvctl);

    kvctl_out_begin(&out, NULL);
    kvctl_out_u64(&out, name, number);
    kvctl_out_end(&out);
}

void kvctl_print_done(const struct kvctl *kvctl)
{
    struct kvctl_out out = kvctl_out_of(kvctl);

    if (out.format != KVCTL_JSON) {
        fputs("OK\n", out.file);
        return;
    }
    kvctl_out_begin(&out, NULL);
    kvctl_out_bool(&out, "done", true);
    kvctl_out_end(&out);
}

int kvctl_run_change(struct kvctl *kvctl, const Kv__Request *request)
{
    struct kv_error error;

    if (kvctl_send(kvctl, request, NULL, &error) < 0) {
        return kvctl_fail_request(kvctl, request, &error);
    }
    if (kvctl->args.format != KVCTL_VALUE) {
        kvctl_print_done(kvctl);
    }
    return KVCTL_OK;
}
