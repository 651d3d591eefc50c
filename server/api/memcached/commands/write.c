/* From a reply to the bytes of an answer: what all commands share, and the errors. */
#include "common/format.h"
#include "proto/commands.h"
#include "server/api/memcached/commands/command.h"

#include <string.h>

#define ACCESS_DENIED "access denied: "

/* ---------------------------------------------------------------- bytes */

uint8_t *kv_memcached_format(uint8_t *p, uint64_t number)
{
    uint8_t *end = p + 1;

    for (uint64_t rest = number; rest >= 10; rest /= 10) {
        end++;
    }
    for (uint8_t *digit = end; digit > p; number /= 10) {
        *--digit = (uint8_t)('0' + number % 10);
    }
    return end;
}

void kv_memcached_write(struct kv_memcached_out *out, struct kv_slice bytes)
{
    if (out->status == 0 && bytes.size > 0) {
        out->status = kv_buf_append(out->to, bytes.data, bytes.size);
    }
}

void kv_memcached_write_text(struct kv_memcached_out *out, const char *text)
{
    kv_memcached_write(out, kv_slice_str(text));
}

void kv_memcached_write_number(struct kv_memcached_out *out, uint64_t number)
{
    uint8_t digits[KV_MEMCACHED_DIGITS_MAX];

    kv_memcached_write(out,
                       kv_slice_of(digits, (size_t)(kv_memcached_format(digits, number) - digits)));
}

/* ---------------------------------------------------------------- errors */

/* A message may quote a key, which must not end the line. */
static void write_line(struct kv_memcached_out *out, const char *start, const char *message)
{
    kv_memcached_write_text(out, start);
    while (*message) {
        const size_t size = strcspn(message, "\r\n");

        kv_memcached_write(out, kv_slice_of(message, size));
        kv_memcached_write_text(out, message[size] ? " " : "");
        message += size + (message[size] != '\0');
    }
    kv_memcached_write_text(out, "\r\n");
}

void kv_memcached_write_problem(struct kv_memcached_out *out,
                                enum kv_memcached_status status,
                                const char *start,
                                const char *message)
{
    char text[2 * sizeof(struct kv_error)];

    if (out->form.is_binary) {
        kv_format(text, sizeof text, "%s%s", start, message);
        kv_memcached_write_packet(
            out, &(struct kv_memcached_packet){.status = status, .value = kv_slice_str(text)});
    } else {
        kv_memcached_write_text(
            out, status == KV_MEMCACHED_STATUS_DENIED ? "CLIENT_ERROR " : "SERVER_ERROR ");
        write_line(out, start, message);
    }
}

int kv_memcached_write_error(struct kv_memcached_form form, const char *message, struct kv_buf *to)
{
    struct kv_memcached_out out = {.to = to, .form = form};

    kv_memcached_write_problem(&out, KV_MEMCACHED_STATUS_TEMPORARY, "", message);
    return out.status;
}

int kv_memcached_write_denial(struct kv_memcached_form form, const char *message, struct kv_buf *to)
{
    struct kv_memcached_out out = {.to = to, .form = form};

    kv_memcached_write_problem(&out, KV_MEMCACHED_STATUS_DENIED, ACCESS_DENIED, message);
    return out.status;
}

int kv_memcached_write_login(struct kv_memcached_form form,
                             int status,
                             const char *message,
                             struct kv_buf *to)
{
    struct kv_memcached_out out = {.to = to, .form = form};

    if (status == KV_UNAUTHENTICATED) {
        kv_memcached_write_either(
            &out, KV_MEMCACHED_STATUS_DENIED, "CLIENT_ERROR authentication failure\r\n");
    } else if (status != 0) {
        kv_memcached_write_problem(&out, KV_MEMCACHED_STATUS_TEMPORARY, "", message);
    } else if (form.is_binary) {
        kv_memcached_write_packet(
            &out, &(struct kv_memcached_packet){.value = kv_slice_str("Authenticated")});
    } else {
        kv_memcached_write_text(&out, "STORED\r\n");
    }
    return out.status;
}

static bool may_be_done(const struct kv_memcached_call *call, Kv__Code code)
{
    const enum kv_retry retry = kv_status_retry((int)code);

    return (retry == KV_RETRY_UNKNOWN || retry == KV_RETRY_FATAL) &&
           kv_command_writes(call->request);
}

static void write_failure(struct kv_memcached_call *call,
                          Kv__Code code,
                          const char *message,
                          struct kv_memcached_out *out)
{
    const char *text = message[0] ? message : kv_status_text((int)code);

    call->outcome = KV_MEMCACHED_FAILED;
    /* Tools skip the error, and would wait for the last line of the dump. */
    call->closes = call->is_dump;
    if (may_be_done(call, code)) {
        kv_memcached_write_problem(
            out, KV_MEMCACHED_STATUS_INTERNAL, "the write may or may not have been done: ", text);
    } else if (call->kind == KV_MEMCACHED_FLUSH && call->flush->has_changed) {
        kv_memcached_write_problem(out,
                                   KV_MEMCACHED_STATUS_INTERNAL,
                                   "the flush has stopped after a part of the items: ",
                                   text);
    } else if (code == KV__CODE__NO_SPACE || code == KV__CODE__QUOTA) {
        /* Clients match this text. */
        kv_memcached_write_either(
            out, KV_MEMCACHED_STATUS_NO_MEMORY, "SERVER_ERROR out of memory storing object\r\n");
    } else if (code == KV__CODE__UNAUTHENTICATED) {
        kv_memcached_write_either(out, KV_MEMCACHED_STATUS_DENIED, KV_MEMCACHED_UNAUTHENTICATED);
    } else if (code == KV__CODE__PERMISSION) {
        kv_memcached_write_problem(out, KV_MEMCACHED_STATUS_DENIED, ACCESS_DENIED, text);
    } else {
        kv_memcached_write_problem(out, KV_MEMCACHED_STATUS_TEMPORARY, "", text);
    }
}

/* Tells whether a code only says what is, or is not, under a key. */
static bool tells_of_data(Kv__Code code)
{
    return code == KV__CODE__OK || code == KV__CODE__NOT_FOUND || code == KV__CODE__EXISTS ||
           code == KV__CODE__WRONG_TYPE || code == KV__CODE__NOT_A_NUMBER;
}

/* Returns the reply, or that of an operation, if it is an error. */
static const Kv__Reply *find_error(const struct kv_memcached_call *call, const Kv__Reply *reply)
{
    if (!tells_of_data(reply->code)) {
        return reply->code == KV__CODE__TOO_LARGE && call->expects_too_large ? NULL : reply;
    }
    for (size_t i = 0; reply->result_case == KV__REPLY__RESULT_TXN && i < reply->txn->n_replies;
         i++) {
        if (!tells_of_data(reply->txn->replies[i]->code)) {
            return reply->txn->replies[i];
        }
    }
    return NULL;
}

/* ---------------------------------------------------------------- answers */

void kv_memcached_write_reply(struct kv_memcached_call *call,
                              const Kv__Reply *reply,
                              struct kv_memcached_out *out)
{
    const Kv__Reply *error = find_error(call, reply);
    const size_t before = out->to->size;

    out->form = call->form;
    call->outcome = KV_MEMCACHED_ANSWERED;
    memset(call->finds, 0, sizeof call->finds);
    if (error) {
        write_failure(call, error->code, error->message, out);
    } else if (reply->code == KV__CODE__OK && reply->result_case == KV__REPLY__RESULT__NOT_SET) {
        /* The request was sent again, and the session had not kept its result. */
        write_failure(call, KV__CODE__OUTCOME_UNKNOWN, "the answer was lost with the leader", out);
    } else {
        call->render(call, reply, out);
    }
    if (call->is_silent && call->outcome != KV_MEMCACHED_GOES_ON) {
        out->to->size = before;
    }
}

int kv_memcached_render(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_buf *to)
{
    struct kv_memcached_out out = {.to = to};

    if (call->members) {
        kv_memcached_write_group(call, reply, &out);
    } else {
        kv_memcached_write_reply(call, reply, &out);
    }
    return out.status;
}

/* The recursion is as deep as the transactions, which KV_TXN_DEPTH_MAX bounds. */
size_t kv_memcached_reply_size(const Kv__Reply *reply)
{
    enum { LINE_BYTES = 64 };
    const Kv__KeyValue *kv = NULL;
    size_t size = LINE_BYTES;

    if (reply->result_case == KV__REPLY__RESULT_GET) {
        kv = reply->get->kv;
    } else if (reply->result_case == KV__REPLY__RESULT_EXPIRE) {
        kv = reply->expire->kv;
    } else if (reply->result_case == KV__REPLY__RESULT_RANGE) {
        /* A dump shows no values, and may write three bytes for each byte of a key. */
        for (size_t i = 0; i < reply->range->n_kvs; i++) {
            size += 2 * (size_t)LINE_BYTES + 3 * reply->range->kvs[i]->key.len;
        }
    } else if (reply->result_case == KV__REPLY__RESULT_TXN) {
        for (size_t i = 0; i < reply->txn->n_replies; i++) {
            size += kv_memcached_reply_size(reply->txn->replies[i]) - LINE_BYTES;
        }
    }
    return kv ? size + LINE_BYTES + kv->key.len + kv->value.len : size;
}

struct kv_memcached_call *kv_memcached_continue(const struct kv_memcached_call *call,
                                                const struct kv_memcached_host *host,
                                                struct kv_slice bytes,
                                                struct kv_arena *arena)
{
    struct kv_memcached_step step;

    if (!kv_memcached_begin(&step, host, arena)) {
        return NULL;
    }
    step.call->name = call->name;
    step.call->form = call->form;
    step.call->kind = call->kind;
    step.call->sent_bytes = call->sent_bytes;
    step.call->is_silent = call->is_silent;
    step.call->is_alone = call->is_alone;
    step.call->claim_terms = call->claim_terms;
    if (call->kind == KV_MEMCACHED_FLUSH) {
        kv_memcached_continue_flush(&step, call, bytes);
    } else if (call->is_dump) {
        kv_memcached_continue_dump(&step, call);
    } else {
        kv_memcached_continue_mg(&step, call);
    }
    return step.lacks_memory ? NULL : step.call;
}
