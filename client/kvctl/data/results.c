/* The results that commands of several types share. */
#include "client/kvctl/data/data.h"
#include "client/lib/blocking.h"

/* ---------------------------------------------------------------- pieces */

struct kvctl_out *kvctl_show_begin(struct kvctl_call *call)
{
    kvctl_out_begin(&call->out, NULL);
    return &call->out;
}

int kvctl_show_end(struct kvctl_call *call, const Kv__Reply *reply)
{
    struct kvctl_out *out = &call->out;

    kvctl_out_show(out, KVCTL_IN_JSON);
    if (reply->revision != 0) {
        kvctl_out_i64(out, "revision", reply->revision);
    }
    kvctl_out_end(out);
    return KVCTL_OK;
}

struct kvctl_out *kvctl_show_begin_list(struct kvctl_call *call, const char *name)
{
    kvctl_out_begin_list(kvctl_show_begin(call), name);
    return &call->out;
}

int kvctl_show_end_list(struct kvctl_call *call, const Kv__Reply *reply)
{
    return kvctl_show_end_page(call, reply, NULL);
}

int kvctl_show_end_page(struct kvctl_call *call,
                        const Kv__Reply *reply,
                        const ProtobufCBinaryData *cursor)
{
    kvctl_out_end_list(&call->out);
    if (cursor) {
        kvctl_show_more(call, cursor);
    }
    return kvctl_show_end(call, reply);
}

void kvctl_show_more(struct kvctl_call *call, const ProtobufCBinaryData *cursor)
{
    char *hex = kvctl_alloc(call, 2 * cursor->len + 1);

    for (size_t i = 0; i < cursor->len; i++) {
        snprintf(hex + 2 * i, 3, "%02x", cursor->data[i]);
    }
    if (call->out.format == KVCTL_JSON) {
        kvctl_out_bool(&call->out, "more", true);
        kvctl_out_string(&call->out, "cursor", hex);
    } else {
        fprintf(call->kvctl->err, "kvctl: there is more: continue with --cursor %s\n", hex);
    }
}

int kvctl_show_number(struct kvctl_call *call, const Kv__Reply *reply, uint64_t count)
{
    kvctl_out_u64(kvctl_show_begin(call), "count", count);
    return kvctl_show_end(call, reply);
}

int kvctl_show_value(struct kvctl_call *call,
                     const Kv__Reply *reply,
                     const char *name,
                     ProtobufCBinaryData value)
{
    call->out.is_exact = true;
    kvctl_out_bytes(kvctl_show_begin(call), name, kv_bytes_of_proto(value));
    return kvctl_show_end(call, reply);
}

int kvctl_show_pair(struct kvctl_call *call, const Kv__KeyValue *kv)
{
    call->out.is_exact = true;
    if (kv) {
        const struct kv_pair pair = kv_pair_of_proto(kv, 0);

        kvctl_out_pair(&call->out, NULL, &pair, false);
    } else if (call->out.format == KVCTL_JSON) {
        kvctl_show_nil(call);
    }
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- results */

int kvctl_show_done(struct kvctl_call *call, const Kv__Reply *reply)
{
    struct kvctl_out *out = kvctl_show_begin(call);

    kvctl_out_prose(out, "OK\n");
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_bool(out, "done", true);
    return kvctl_show_end(call, reply);
}

int kvctl_show_count(struct kvctl_call *call, const Kv__Reply *reply)
{
    return kvctl_show_number(call, reply, reply->count->count);
}

int kvctl_show_stored(struct kvctl_call *call, const Kv__Reply *reply)
{
    const bool sorted = reply->result_case != KV__REPLY__RESULT_SET_COMBINE;

    return kvctl_show_number(
        call, reply, sorted ? reply->zset_combine->stored : reply->set_combine->stored);
}

int kvctl_show_counter(struct kvctl_call *call, const Kv__Reply *reply)
{
    kvctl_out_i64(kvctl_show_begin(call), "value", reply->counter_get->value);
    return kvctl_show_end(call, reply);
}

int kvctl_show_elements(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__ElementsResult *result = reply->list_range;
    struct kvctl_out *out = kvctl_show_begin_list(call, "elements");

    for (size_t i = 0; i < result->n_elements; i++) {
        kvctl_out_begin(out, NULL);
        kvctl_out_bytes(out, "element", kv_bytes_of_proto(result->elements[i]));
        kvctl_out_end(out);
    }
    return kvctl_show_end_page(call, reply, result->more ? &result->cursor : NULL);
}

int kvctl_show_element(struct kvctl_call *call, const Kv__Reply *reply)
{
    if (reply->list_range->n_elements == 0) {
        kvctl_show_nil(call);
        return KVCTL_NOT_MET;
    }
    return kvctl_show_value(call, reply, "element", reply->list_range->elements[0]);
}

int kvctl_show_popped(struct kvctl_call *call, const Kv__Reply *reply)
{
    return call->args->n_arguments > 1 ? kvctl_show_elements(call, reply)
                                       : kvctl_show_element(call, reply);
}

int kvctl_show_present(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__PresentResult *result = reply->set_has;
    struct kvctl_out *out = kvctl_show_begin_list(call, "asked");
    bool all = true;

    for (size_t i = 0; i < result->n_present; i++) {
        all = all && result->present[i];
        kvctl_out_begin(out, NULL);
        if (result->n_present > 1 || out->format == KVCTL_JSON) {
            kvctl_out_label(out, "name", kv_bytes_of_proto(kvctl_word(call, 1 + i)));
        }
        kvctl_out_bool(out, "present", result->present[i]);
        kvctl_out_end(out);
    }
    kvctl_show_end_list(call, reply);
    return all ? KVCTL_OK : KVCTL_NOT_MET;
}
