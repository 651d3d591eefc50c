/* The results that commands of several types share. */
#include "client/kvctl/data/data.h"

#include <inttypes.h>

void kvctl_show_bytes(struct kvctl_call *call, const char *name, struct kv_bytes bytes)
{
    FILE *out = call->kvctl->out;

    switch (call->args->format) {
    case KVCTL_TEXT:
        kvctl_print_text(out, bytes);
        break;
    case KVCTL_JSON:
        kvctl_print_json_bytes(out, name, bytes);
        break;
    case KVCTL_VALUE:
        kvctl_print_raw(out, bytes);
        break;
    }
}

void kvctl_show_end(struct kvctl_call *call, const Kv__Reply *reply)
{
    if (reply->revision != 0) {
        fprintf(call->kvctl->out, ",\"revision\":%" PRId64, reply->revision);
    }
    fputs("}\n", call->kvctl->out);
}

int kvctl_show_done(struct kvctl_call *call, const Kv__Reply *reply)
{
    if (call->args->format == KVCTL_JSON) {
        fputs("{\"done\":true", call->kvctl->out);
        kvctl_show_end(call, reply);
    } else if (call->args->format == KVCTL_TEXT) {
        fputs("OK\n", call->kvctl->out);
    }
    return KVCTL_OK;
}

static void show_number(struct kvctl_call *call, const Kv__Reply *reply, uint64_t count)
{
    if (call->args->format == KVCTL_JSON) {
        fprintf(call->kvctl->out, "{\"count\":%" PRIu64, count);
        kvctl_show_end(call, reply);
    } else {
        fprintf(call->kvctl->out, "%" PRIu64 "\n", count);
    }
}

int kvctl_show_count(struct kvctl_call *call, const Kv__Reply *reply)
{
    show_number(call, reply, reply->count->count);
    return KVCTL_OK;
}

int kvctl_show_stored(struct kvctl_call *call, const Kv__Reply *reply)
{
    bool sorted = reply->result_case != KV__REPLY__RESULT_SET_COMBINE;

    show_number(call, reply, sorted ? reply->zset_combine->stored : reply->set_combine->stored);
    return KVCTL_OK;
}

int kvctl_show_counter(struct kvctl_call *call, const Kv__Reply *reply)
{
    if (call->args->format == KVCTL_JSON) {
        fprintf(call->kvctl->out, "{\"value\":%" PRId64, reply->counter_get->value);
        kvctl_show_end(call, reply);
    } else {
        fprintf(call->kvctl->out, "%" PRId64 "\n", reply->counter_get->value);
    }
    return KVCTL_OK;
}

void kvctl_show_more(struct kvctl_call *call, const ProtobufCBinaryData *cursor)
{
    bool json = call->args->format == KVCTL_JSON;
    FILE *file = json ? call->kvctl->out : call->kvctl->err;

    fputs(json ? ",\"more\":true,\"cursor\":\"" : "kvctl: there is more: continue with --cursor ",
          file);
    for (size_t i = 0; i < cursor->len; i++) {
        fprintf(file, "%02x", cursor->data[i]);
    }
    fputs(json ? "\"" : "\n", file);
}

int kvctl_show_elements(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__ElementsResult *result = reply->list_range;
    bool json = call->args->format == KVCTL_JSON;
    FILE *out = call->kvctl->out;

    fputs(json ? "{\"elements\":[" : "", out);
    for (size_t i = 0; i < result->n_elements; i++) {
        fputs(json ? (i ? ",{" : "{") : "", out);
        kvctl_show_bytes(
            call, "element", kv_bytes_of(result->elements[i].data, result->elements[i].len));
        fputs(json ? "}" : "\n", out);
    }
    fputs(json ? "]" : "", out);
    if (result->more) {
        kvctl_show_more(call, &result->cursor);
    }
    if (json) {
        kvctl_show_end(call, reply);
    }
    return KVCTL_OK;
}

int kvctl_show_element(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__ElementsResult *result = reply->list_range;
    bool json = call->args->format == KVCTL_JSON;

    if (result->n_elements == 0) {
        kvctl_show_nil(call);
        return KVCTL_NOT_MET;
    }
    fputs(json ? "{" : "", call->kvctl->out);
    kvctl_show_bytes(
        call, "element", kv_bytes_of(result->elements[0].data, result->elements[0].len));
    if (json) {
        kvctl_show_end(call, reply);
    } else if (call->args->format == KVCTL_TEXT) {
        fputc('\n', call->kvctl->out);
    }
    return KVCTL_OK;
}

int kvctl_show_present(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__PresentResult *result = reply->set_has;
    bool json = call->args->format == KVCTL_JSON;
    FILE *out = call->kvctl->out;
    bool all = true;

    fputs(json ? "{\"asked\":[" : "", out);
    for (size_t i = 0; i < result->n_present; i++) {
        ProtobufCBinaryData word = kvctl_word(call, 1 + i);

        all = all && result->present[i];
        if (json) {
            fputs(i ? ",{" : "{", out);
            kvctl_print_json_bytes(out, "name", kv_bytes_of(word.data, word.len));
            fprintf(out, ",\"present\":%s}", result->present[i] ? "true" : "false");
            continue;
        }
        if (result->n_present > 1 && call->args->format == KVCTL_TEXT) {
            kvctl_print_escaped(out, kv_bytes_of(word.data, word.len));
            fputc('\t', out);
        }
        fputs(result->present[i] ? "yes\n" : "no\n", out);
    }
    if (json) {
        fputc(']', out);
        kvctl_show_end(call, reply);
    }
    return all ? KVCTL_OK : KVCTL_NOT_MET;
}
