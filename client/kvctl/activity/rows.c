/* The output for programs: an object of JSON, or a line of cells, for each row. The cells have the
 * order of the members, so a new member goes to the end. */
#include "client/kvctl/activity/activity.h"
#include "proto/bytes.h"
#include "proto/names/key_name.h"

#include <math.h>

static void write_bytes(struct kvctl_out *out, const char *name, ProtobufCBinaryData bytes)
{
    kvctl_out_key(out, name, kv_bytes_of(bytes.data, bytes.len));
}

/* Escapes the text, because it may have a client's words. */
static void write_word(struct kvctl_out *out, const char *name, const char *text)
{
    kvctl_out_key(out, name, kv_bytes_str(text));
}

static void write_real(struct kvctl_out *out, const char *name, double number, int decimals)
{
    kvctl_out_number(out, name, "%.*f", decimals, isfinite(number) ? number : 0);
}

static void write_node(struct kvctl_out *out, const struct kvctl_activity_node *node)
{
    kvctl_out_u64(out, "shard", node->shard);
    kvctl_out_u64(out, "node", node->id);
}

static const char *kind_of(const Kv__KeyShown *key)
{
    if (key->is_topic) {
        return key->is_prefix ? "topic-prefix" : "topic";
    }
    return key->is_prefix ? "prefix" : key->is_range ? "range" : "key";
}

/* NULL: the request has no key. */
static void write_key(struct kvctl_out *out, const Kv__KeyShown *key)
{
    static const Kv__KeyShown none = KV__KEY_SHOWN__INIT;

    kvctl_out_string(out, "kind", key ? kind_of(key) : "none");
    key = key ? key : &none;
    if (key->is_hidden) {
        kvctl_out_null(out, "key", "(hidden)");
    } else {
        kvctl_out_bytes(out, "key", kv_bytes_of(key->key.data, key->key.len));
    }
    write_bytes(out, "end", key->end);
    kvctl_out_bool(out, "is_cut", key->is_cut);
    kvctl_out_bool(out, "is_hidden", key->is_hidden);
}

/* Ends a row. In JSON it adds the name that a terminal shows for an encoded key. */
static void end_with_name(struct kvctl_out *out, const Kv__KeyShown *key)
{
    uint8_t buffer[512];

    if (key && !key->is_hidden && !key->is_topic) {
        const struct kv_slice name =
            kv_key_name(kv_slice_of_proto(key->key), buffer, sizeof buffer);

        kvctl_out_show(out, KVCTL_IN_JSON);
        if (name.data == buffer) {
            kvctl_out_key(out, "key_name", kv_bytes_of(name.data, name.size));
        }
    }
    kvctl_out_end(out);
}

/* node NULL: the row is a group. */
static void write_client(struct kvctl_out *out,
                         const struct kvctl_activity_node *node,
                         const Kv__ActiveClient *client)
{
    kvctl_out_begin(out, nullptr);
    if (node) {
        write_node(out, node);
        kvctl_out_u64(out, "id", client->id);
    } else {
        kvctl_out_u64(out, "connections", client->connections);
    }
    write_word(out, "protocol", client->protocol);
    write_word(out, node ? "address" : "host", client->address);
    write_bytes(out, "name", client->name);
    write_bytes(out, "user", client->user);
    write_word(out, "waits_for", client->waits_for);
    kvctl_out_u64(out, "age_ms", client->age_ms);
    kvctl_out_u64(out, "idle_ms", client->idle_ms);
    write_real(out, "requests_per_s", client->requests_per_s, 1);
    write_real(out, "received_bytes_per_s", client->received_bytes_per_s, 0);
    write_real(out, "sent_bytes_per_s", client->sent_bytes_per_s, 0);
    write_real(out, "work_us_per_s", client->work_us_per_s, 0);
    kvctl_out_u64(out, "memory_bytes", client->memory_bytes);
    kvctl_out_u64(out, "unread_bytes", client->unread_bytes);
    kvctl_out_u64(out, "requests", client->requests);
    kvctl_out_u64(out, "subscriptions", client->subscriptions);
    kvctl_out_end(out);
}

static void write_slow(struct kvctl_out *out,
                       const struct kvctl_activity_node *node,
                       const Kv__SlowRequest *slow)
{
    kvctl_out_begin(out, nullptr);
    write_node(out, node);
    kvctl_out_i64(out, "unix_ms", slow->unix_ms);
    kvctl_out_u64(out, "age_ms", slow->age_ms);
    write_word(out, "protocol", slow->protocol);
    write_word(out, "command", slow->command);
    write_key(out, slow->key);
    kvctl_out_u64(out, "keys", slow->keys);
    kvctl_out_u64(out, "client_id", slow->client_id);
    write_word(out, "address", slow->address);
    write_bytes(out, "name", slow->name);
    write_bytes(out, "user", slow->user);
    kvctl_out_u64(out, "request_bytes", slow->request_bytes);
    kvctl_out_u64(out, "reply_bytes", slow->reply_bytes);
    write_word(out, "error", slow->error);
    kvctl_out_bool(out, "is_cause", slow->is_cause);
    kvctl_out_u64(out, "total_us", slow->total_us);
    kvctl_out_u64(out, "rate_limit_us", slow->rate_limit_us);
    kvctl_out_u64(out, "queue_us", slow->queue_us);
    kvctl_out_u64(out, "disk_us", slow->disk_us);
    kvctl_out_u64(out, "quorum_us", slow->quorum_us);
    kvctl_out_u64(out, "apply_us", slow->apply_us);
    kvctl_out_u64(out, "reply_us", slow->reply_us);
    write_word(out, "queue_reason", slow->queue_reason);
    end_with_name(out, slow->key);
}

static void write_hot(struct kvctl_out *out,
                      const char *list,
                      const Kv__ActivityResult *result,
                      const Kv__HotKey *hot)
{
    kvctl_out_begin(out, nullptr);
    kvctl_out_string(out, "list", list);
    write_key(out, hot->key);
    write_real(out, "reads_per_s", hot->reads_per_s, 1);
    write_real(out, "writes_per_s", hot->writes_per_s, 1);
    write_real(out, "bytes_per_s", hot->bytes_per_s, 0);
    write_real(out, "work_us_per_s", hot->work_us_per_s, 0);
    write_real(out, "share", kvctl_activity_share(result, hot), 4);
    write_real(out, "error_per_s", hot->error_per_s, 1);
    end_with_name(out, hot->key);
}

void kvctl_activity_write(const struct kvctl *kvctl,
                          const Kv__Activity *asked,
                          const struct kvctl_activity *answer)
{
    const Kv__ActivityResult *result = &answer->result;
    const bool is_grouped = asked->group != KV__ACTIVITY__GROUP__BY_NOTHING;
    struct kvctl_out out = kvctl_out_of(kvctl);

    for (size_t i = 0; i < result->n_nodes && asked->view == KV__ACTIVITY__VIEW__NODES; i++) {
        if (result->nodes[i]->error[0] == '\0') {
            kvctl_out_begin(&out, nullptr);
            write_node(&out, &answer->nodes[i]);
            write_word(&out, "log_level", result->nodes[i]->log_level);
            kvctl_out_i64(&out, "slower_than_us", result->nodes[i]->slower_than_us);
            kvctl_out_end(&out);
        }
    }
    for (size_t i = 0; i < result->n_clients; i++) {
        const Kv__ActiveClient *client = result->clients[i];

        write_client(&out, is_grouped ? nullptr : &answer->nodes[client->node_id], client);
    }
    for (size_t i = 0; i < result->n_slow_requests; i++) {
        const Kv__SlowRequest *slow = result->slow_requests[i];

        write_slow(&out, &answer->nodes[slow->node_id], slow);
    }
    for (size_t i = 0; i < result->n_keys; i++) {
        write_hot(&out, "keys", result, result->keys[i]);
    }
    for (size_t i = 0; i < result->n_prefixes; i++) {
        write_hot(&out, "prefixes", result, result->prefixes[i]);
    }
}
