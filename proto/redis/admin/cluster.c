/* SENTINEL and CLUSTER, for clients that are set up for them. The leader is the master of any
 * name and of all slots. The other members are its replicas, and every member is a sentinel. Each
 * node takes every command, so a node that knows no leader's address names itself (docs/adr/0019).
 */
#include "proto/redis/command.h"
#include "proto/shards/slot.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { ID_BYTES = 41, LINE_BYTES = KV_PEER_ADDRESS_BYTES + 2 * ID_BYTES + 128 };

static bool is_loopback(const char *host)
{
    return strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0 ||
           strcmp(host, "localhost") == 0;
}

/* Gets the facts, with the addresses that this client can use. */
static void look(const struct kv_redis_client *client, struct kv_redis_facts *ret_facts)
{
    struct kv_redis_node *self = &ret_facts->self;
    size_t n = 0;

    client->host->facts(client->host->arg, ret_facts);
    if (self->port == 0) {
        snprintf(self->host, sizeof self->host, "%s", client->local_host);
        self->port = client->local_port;
    }
    for (size_t i = 0; i < ret_facts->n_others; i++) {
        const struct kv_redis_node other = ret_facts->others[i];

        /* The loopback of another host would lead nowhere, or back here. */
        if (!is_loopback(other.host) ||
            (is_loopback(self->host) &&
             (other.port != self->port || strcmp(other.host, self->host) != 0))) {
            ret_facts->others[n++] = other;
        }
    }
    ret_facts->n_others = n;
    self->is_connected = !ret_facts->is_cut_off;
}

static const struct kv_redis_node *master_of(const struct kv_redis_facts *facts)
{
    for (size_t i = 0; i < facts->n_others; i++) {
        if (facts->others[i].id == facts->leader_id && facts->others[i].is_connected) {
            return &facts->others[i];
        }
    }
    return &facts->self;
}

/* 0 is the master, 1 to n_others are its replicas. */
static const struct kv_redis_node *node_at(const struct kv_redis_facts *facts, size_t i)
{
    const struct kv_redis_node *master = master_of(facts);

    return i == 0 ? master : &facts->others[i - 1] == master ? &facts->self : &facts->others[i - 1];
}

/* As redis names its nodes: 40 digits. Node 0 is the shard. */
static const char *
format_id(const struct kv_redis_facts *facts, uint64_t node_id, char id[ID_BYTES])
{
    snprintf(id, ID_BYTES, "%020" PRIx64 "%020" PRIx64, facts->cluster_id, node_id);
    return id;
}

static void write_pair(struct kv_redis_out *out, const char *name, const char *value)
{
    kv_redis_write_string(out, name);
    kv_redis_write_string(out, value);
}

/* ---------------------------------------------------------------- sentinel */

/* The names that a node has before any client asks: the usual one, and the cluster's. */
static size_t own_names(const struct kv_redis_host *host, const char *ret_names[2])
{
    ret_names[0] = "mymaster";
    ret_names[1] = host->cluster_name;
    return ret_names[1] && ret_names[1][0] && strcmp(ret_names[0], ret_names[1]) != 0 ? 2 : 1;
}

/* Keeps another name, since a change of the master is published by name. */
static void note_name(struct kv_redis_host *host, struct kv_slice name)
{
    const char *own[2];
    bool is_known = name.size > KV_NAME_BYTES_MAX;

    for (size_t i = own_names(host, own); i > 0; i--) {
        is_known = is_known || kv_slice_equal(name, kv_slice_str(own[i - 1]));
    }
    host->lock(host->arg);
    for (size_t i = 0; i < KV_REDIS_MASTER_NAMES_MAX; i++) {
        is_known = is_known || kv_slice_equal(name, kv_slice_str(host->master_names[i]));
    }
    if (!is_known && name.size > 0) {
        char *kept = host->master_names[host->n_master_names++ % KV_REDIS_MASTER_NAMES_MAX];

        memcpy(kept, name.data, name.size);
        kept[name.size] = '\0';
    }
    host->unlock(host->arg);
}

static void write_switch(struct kv_redis_out *out,
                         bool by_pattern,
                         const char *name,
                         const struct kv_redis_node *from,
                         const struct kv_redis_node *to)
{
    char text[KV_NAME_BYTES_MAX + 2 * LINE_BYTES];

    snprintf(text, sizeof text, "%s %s %d %s %d", name, from->host, from->port, to->host, to->port);
    kv_redis_write_push(out, by_pattern ? 4 : 3);
    kv_redis_write_string(out, by_pattern ? "pmessage" : "message");
    if (by_pattern) {
        kv_redis_write_string(out, "*");
    }
    kv_redis_write_string(out, KV_REDIS_SWITCH_CHANNEL);
    kv_redis_write_string(out, text);
}

void kv_redis_write_switch(struct kv_redis_client *client,
                           uint64_t former_id,
                           bool by_pattern,
                           struct kv_redis_out *out)
{
    struct kv_redis_host *host = client->host;
    const struct kv_redis_node *from, *to;
    struct kv_redis_facts facts;
    const char *own[2];
    const size_t n_own = own_names(host, own);

    look(client, &facts);
    from = to = master_of(&facts);
    for (size_t i = 0; i <= facts.n_others; i++) {
        from = node_at(&facts, i)->id == former_id ? node_at(&facts, i) : from;
    }
    for (size_t i = 0; i < n_own; i++) {
        write_switch(out, by_pattern, own[i], from, to);
    }
    host->lock(host->arg);
    for (size_t i = 0; i < KV_REDIS_MASTER_NAMES_MAX && host->master_names[i][0]; i++) {
        write_switch(out, by_pattern, host->master_names[i], from, to);
    }
    host->unlock(host->arg);
}

/* After nil a client asks its next sentinel. */
void kv_redis_translate_sentinel_address(struct kv_redis_call *call)
{
    struct kv_redis_facts facts;

    look(call->client, &facts);
    note_name(call->host, call->words[2]);
    if (facts.is_cut_off) {
        kv_redis_write_nil_array(call->out);
        return;
    }
    call->client->named_master_id = master_of(&facts)->id;
    kv_redis_write_array(call->out, 2);
    kv_redis_write_string(call->out, master_of(&facts)->host);
    kv_redis_write_digits(call->out, master_of(&facts)->port);
}

/* The fields are texts, numbers too. */
static void write_instance(struct kv_redis_out *out,
                           const struct kv_redis_facts *facts,
                           const struct kv_redis_node *node,
                           struct kv_slice name,
                           const char *role)
{
    char text[ID_BYTES];

    kv_redis_write_map(out, 10);
    kv_redis_write_string(out, "name");
    kv_redis_write_bulk(out, name);
    write_pair(out, "ip", node->host);
    kv_redis_write_string(out, "port");
    kv_redis_write_digits(out, node->port);
    write_pair(out, "runid", format_id(facts, node->id, text));
    snprintf(text, sizeof text, "%s%s", role, node->is_connected ? "" : ",s_down,disconnected");
    write_pair(out, "flags", text);
    write_pair(out, "role-reported", role);
    kv_redis_write_string(out, "num-slaves");
    kv_redis_write_digits(out, (int64_t)facts->n_others);
    kv_redis_write_string(out, "num-other-sentinels");
    kv_redis_write_digits(out, facts->voters > 0 ? facts->voters - 1 : 0);
    kv_redis_write_string(out, "quorum");
    kv_redis_write_digits(out, facts->voters / 2 + 1);
    write_pair(out, "master-link-status", node->is_connected ? "ok" : "err");
}

void kv_redis_translate_sentinel_master(struct kv_redis_call *call)
{
    struct kv_redis_facts facts;

    look(call->client, &facts);
    note_name(call->host, call->words[2]);
    write_instance(call->out, &facts, master_of(&facts), call->words[2], "master");
}

/* Some clients look for their name in this list. */
void kv_redis_translate_sentinel_masters(struct kv_redis_call *call)
{
    const char *names[2];
    const size_t n = own_names(call->host, names);
    struct kv_redis_facts facts;

    look(call->client, &facts);
    kv_redis_write_array(call->out, n);
    for (size_t i = 0; i < n; i++) {
        write_instance(call->out, &facts, master_of(&facts), kv_slice_str(names[i]), "master");
    }
}

/* sentinels, replicas, slaves */
void kv_redis_translate_sentinel_others(struct kv_redis_call *call)
{
    const bool of_sentinels = kv_redis_is(call, 1, "sentinels");
    struct kv_redis_facts facts;
    char name[LINE_BYTES];

    look(call->client, &facts);
    kv_redis_write_array(call->out, facts.n_others);
    for (size_t i = 0; i < facts.n_others; i++) {
        const struct kv_redis_node *node = of_sentinels ? &facts.others[i] : node_at(&facts, i + 1);

        snprintf(name, sizeof name, "%s:%d", node->host, node->port);
        write_instance(
            call->out, &facts, node, kv_slice_str(name), of_sentinels ? "sentinel" : "slave");
    }
}

/* For each name: the master and its replicas, each with the age of its INFO and the part of it that
 * this node knows. */
void kv_redis_translate_sentinel_info(struct kv_redis_call *call)
{
    struct kv_redis_facts facts;
    char text[LINE_BYTES], id[ID_BYTES];

    look(call->client, &facts);
    kv_redis_write_array(call->out, 2 * (size_t)(call->n_words - 2));
    for (uint32_t word = 2; word < call->n_words; word++) {
        kv_redis_write_bulk(call->out, call->words[word]);
        kv_redis_write_array(call->out, 1 + facts.n_others);
        for (size_t i = 0; i <= facts.n_others; i++) {
            snprintf(text,
                     sizeof text,
                     "run_id:%s\r\ntcp_port:%d\r\nrole:%s\r\n",
                     format_id(&facts, node_at(&facts, i)->id, id),
                     node_at(&facts, i)->port,
                     i == 0 ? "master" : "slave");
            kv_redis_write_array(call->out, 2);
            kv_redis_write_integer(call->out, 0);
            kv_redis_write_string(call->out, text);
        }
    }
}

void kv_redis_translate_sentinel_quorum(struct kv_redis_call *call)
{
    struct kv_redis_facts facts = {0};

    call->host->facts(call->host->arg, &facts);
    if (facts.is_serving) {
        kv_redis_write_text(call->out, "OK a majority of the nodes can be reached");
    } else {
        kv_redis_write_error(call->out, "NOQUORUM no majority of the nodes can be reached");
    }
}

/* myid, myshardid */
void kv_redis_translate_myid(struct kv_redis_call *call)
{
    struct kv_redis_facts facts;
    char id[ID_BYTES];

    look(call->client, &facts);
    kv_redis_write_string(call->out,
                          format_id(&facts, kv_redis_is(call, 1, "myid") ? facts.self.id : 0, id));
}

/* ---------------------------------------------------------------- failover */

/* Finds the member at the host and port from this word on; 0: none. */
static uint64_t find_member(const struct kv_redis_call *call, uint32_t word)
{
    struct kv_redis_facts facts;
    int64_t port;

    look(call->client, &facts);
    for (size_t i = 0; i < facts.n_others && kv_int64_parse(call->words[word + 1], &port); i++) {
        if (kv_slice_equal(call->words[word], kv_slice_str(facts.others[i].host)) &&
            port == facts.others[i].port) {
            return facts.others[i].id;
        }
    }
    return 0;
}

/* [TO host port] [TIMEOUT ms]. FORCE changes nothing: no node leads without all writes. */
void kv_redis_translate_failover(struct kv_redis_call *call)
{
    Kv__LeaderTransfer *transfer;
    int64_t timeout_ms = 0;
    uint64_t id = 0;

    for (uint32_t i = 1; i < call->n_words; i++) {
        if (kv_redis_is(call, i, "to") && i + 2 < call->n_words) {
            id = find_member(call, i + 1);
            if (id == 0) {
                kv_redis_write_error(call->out,
                                     "ERR FAILOVER target HOST and PORT is not a replica.");
                return;
            }
            i += 2;
        } else if (kv_redis_is(call, i, "timeout") && i + 1 < call->n_words) {
            if (!kv_int64_parse(call->words[++i], &timeout_ms) || timeout_ms < 1) {
                kv_redis_write_error(call->out, "ERR FAILOVER timeout must be greater than 0");
                return;
            }
        } else if (kv_redis_is(call, i, "abort")) {
            kv_redis_write_error(call->out, "ERR No failover in progress.");
            return;
        } else if (!kv_redis_is(call, i, "force")) {
            kv_redis_syntax_error(call);
            return;
        }
    }
    transfer =
        kv_redis_ask(call, KV__REQUEST__COMMAND_LEADER_TRANSFER, &kv__leader_transfer__descriptor);
    if (transfer) {
        transfer->node_id = id;
        call->request->deadline_ms =
            timeout_ms < KV_DEADLINE_MAX_MS ? (uint32_t)timeout_ms : KV_DEADLINE_MAX_MS;
    }
}

/* ---------------------------------------------------------------- cluster */

void kv_redis_translate_cluster_info(struct kv_redis_call *call)
{
    struct kv_redis_facts facts;
    char text[LINE_BYTES];

    look(call->client, &facts);
    snprintf(text,
             sizeof text,
             "cluster_enabled:0\r\ncluster_state:%s\r\ncluster_slots_assigned:%d\r\n"
             "cluster_slots_ok:%d\r\ncluster_known_nodes:%zu\r\ncluster_size:1\r\n",
             facts.is_serving ? "ok" : "fail",
             KV_SLOTS,
             facts.is_serving ? KV_SLOTS : 0,
             1 + facts.n_others);
    kv_redis_write_verbatim(call->out, kv_slice_str(text));
}

void kv_redis_translate_cluster_slots(struct kv_redis_call *call)
{
    struct kv_redis_out *out = call->out;
    struct kv_redis_facts facts;
    char id[ID_BYTES];

    look(call->client, &facts);
    kv_redis_write_array(out, 1);
    kv_redis_write_array(out, 3 + facts.n_others);
    kv_redis_write_integer(out, 0);
    kv_redis_write_integer(out, KV_SLOTS - 1);
    for (size_t i = 0; i <= facts.n_others; i++) {
        const struct kv_redis_node *node = node_at(&facts, i);

        kv_redis_write_array(out, 4);
        kv_redis_write_string(out, node->host);
        kv_redis_write_integer(out, node->port);
        kv_redis_write_string(out, format_id(&facts, node->id, id));
        kv_redis_write_map(out, 0);
    }
}

void kv_redis_translate_cluster_shards(struct kv_redis_call *call)
{
    struct kv_redis_out *out = call->out;
    struct kv_redis_facts facts;
    char id[ID_BYTES];

    look(call->client, &facts);
    kv_redis_write_array(out, 1);
    kv_redis_write_map(out, 2);
    kv_redis_write_string(out, "slots");
    kv_redis_write_array(out, 2);
    kv_redis_write_integer(out, 0);
    kv_redis_write_integer(out, KV_SLOTS - 1);
    kv_redis_write_string(out, "nodes");
    kv_redis_write_array(out, 1 + facts.n_others);
    for (size_t i = 0; i <= facts.n_others; i++) {
        const struct kv_redis_node *node = node_at(&facts, i);

        kv_redis_write_map(out, 7);
        write_pair(out, "id", format_id(&facts, node->id, id));
        kv_redis_write_string(out, "port");
        kv_redis_write_integer(out, node->port);
        write_pair(out, "ip", node->host);
        write_pair(out, "endpoint", node->host);
        write_pair(out, "role", i == 0 ? "master" : "replica");
        kv_redis_write_string(out, "replication-offset");
        kv_redis_write_integer(out, 0);
        write_pair(out, "health", node->is_connected ? "online" : "fail");
    }
}

/* Writes a line of CLUSTER NODES without its end; returns the size. */
static size_t format_node(const struct kv_redis_facts *facts, size_t i, char *line)
{
    const struct kv_redis_node *node = node_at(facts, i);
    char id[ID_BYTES], master[ID_BYTES];

    return (size_t)snprintf(line,
                            LINE_BYTES,
                            "%s %s:%d@%d %s%s %s 0 0 1 %s%s",
                            format_id(facts, node->id, id),
                            node->host,
                            node->port,
                            node->port,
                            node == &facts->self ? "myself," : "",
                            i == 0 ? "master" : "slave",
                            i == 0 ? "-" : format_id(facts, master_of(facts)->id, master),
                            node->is_connected ? "connected" : "disconnected",
                            i == 0 ? " 0-16383" : "");
}

void kv_redis_translate_cluster_nodes(struct kv_redis_call *call)
{
    char text[(1 + KV_MEMBERS_MAX) * LINE_BYTES];
    struct kv_redis_facts facts;
    size_t size = 0;

    look(call->client, &facts);
    for (size_t i = 0; i <= facts.n_others; i++) {
        size += format_node(&facts, i, text + size);
        text[size++] = '\n';
    }
    kv_redis_write_verbatim(call->out, kv_slice_of(text, size));
}

void kv_redis_translate_cluster_replicas(struct kv_redis_call *call)
{
    struct kv_redis_facts facts;
    char line[LINE_BYTES];

    look(call->client, &facts);
    if (!kv_redis_is(call, 2, format_id(&facts, master_of(&facts)->id, line))) {
        kv_redis_write_error(call->out, "ERR The specified node is not a master");
        return;
    }
    kv_redis_write_array(call->out, facts.n_others);
    for (size_t i = 1; i <= facts.n_others; i++) {
        kv_redis_write_bulk(call->out, kv_slice_of(line, format_node(&facts, i, line)));
    }
}

void kv_redis_translate_cluster_keyslot(struct kv_redis_call *call)
{
    kv_redis_write_integer(call->out, kv_slot_hash(call->words[2]));
}
