/* The requests of the view Requests: clients, slow requests and hot keys. */
#include "common/text/base64.h"
#include "server/api/admin/console/making.h"
#include "server/net/http/http_parse.h"

#include <string.h>

/* Returns the bytes of a parameter in the arena, with a zero byte after them. */
static int take_text(struct making *making, const char *name, ProtobufCBinaryData *ret_text)
{
    const struct kv_slice text = kv_http_parameter(making->parameters, name);
    uint8_t *bytes = kv_arena_alloc(making->arena, text.size + 1);
    size_t size = 0;

    if (!bytes) {
        return kv_error_set(making->error, KV_BUSY, "the server has no memory for a request");
    }
    if (!kv_base64_decode(text, KV_BASE64_URL, bytes, &size)) {
        return kv_error_set(
            making->error, KV_INVALID, "the parameter %s is not base64url without padding", name);
    }
    bytes[size] = '\0';
    *ret_text = (ProtobufCBinaryData){size, bytes};
    return 0;
}

/* A string that ended early would select other clients than those that the page names. */
static int take_string(struct making *making, const char *name, char **ret_string)
{
    ProtobufCBinaryData text = {};
    const int status = take_text(making, name, &text);

    if (status != 0) {
        return status;
    }
    if (text.len > 0 && memchr(text.data, '\0', text.len)) {
        return kv_error_set(making->error, KV_INVALID, "the parameter %s has a zero byte", name);
    }
    *ret_string = (char *)text.data;
    return 0;
}

/* The parameter is the name of a value, as in kv.proto. An absent one is the value 0. */
static int take_enum(struct making *making,
                     const char *name,
                     const ProtobufCEnumDescriptor *type,
                     int *ret_value)
{
    const struct kv_slice text = kv_http_parameter(making->parameters, name);

    for (unsigned i = 0; i < type->n_values; i++) {
        if (text.size == 0 || kv_slice_equal(text, kv_slice_str(type->values[i].name))) {
            *ret_value = type->values[i].value;
            return 0;
        }
    }
    return kv_error_set(making->error, KV_INVALID, "the parameter %s names no %s", name, name);
}

static int take_selection(struct making *making, Kv__Activity *activity)
{
    int status = kv_console_take_unsigned(making, "node", &activity->node_id);

    status = status ? status : kv_console_take_unsigned(making, "client", &activity->client_id);
    status = status ? status : take_string(making, "protocol", &activity->protocol);
    status = status ? status : take_string(making, "address", &activity->address);
    status = status ? status : take_text(making, "user", &activity->user);
    return status ? status : take_text(making, "name", &activity->name);
}

static Kv__Activity *begin_activity(struct kv_console_query *query)
{
    kv__activity__init(&query->activity);
    query->request.activity = &query->activity;
    return &query->activity;
}

/* The members keep no cursor. So a later page asks for all rows up to its end. */
int kv_console_make_activity(struct making *making)
{
    Kv__Activity *activity = begin_activity(making->query);
    int view = 0, order = 0, group = 0;
    uint64_t index = 0;
    int status = kv_console_take_unsigned(making, "index", &index);

    if (status == 0 && index > KV_CONSOLE_CLIENTS_MAX - KV_CONSOLE_ROWS_MAX) {
        return kv_error_set(making->error,
                            KV_INVALID,
                            "the parameter index is too large: the console lists %u clients",
                            KV_CONSOLE_CLIENTS_MAX);
    }
    status = status ? status : take_enum(making, "view", &kv__activity__view__descriptor, &view);
    status = status ? status : take_enum(making, "order", &kv__activity__order__descriptor, &order);
    status = status ? status : take_enum(making, "group", &kv__activity__group__descriptor, &group);
    activity->view = (Kv__Activity__View)view;
    activity->order = (Kv__Activity__Order)order;
    activity->group = (Kv__Activity__Group)group;
    activity->limit = (uint32_t)index + KV_CONSOLE_ROWS_MAX;
    making->query->form = KV_CONSOLE_ACTIVITY;
    return status ? status : take_selection(making, activity);
}

int kv_console_make_kill(struct making *making)
{
    Kv__Activity *activity = begin_activity(making->query);

    activity->view = KV__ACTIVITY__VIEW__CLIENTS;
    activity->limit = 1;
    activity->kill = true;
    return take_selection(making, activity);
}
