/* SENTINEL and CLUSTER, for clients that are set up for them. The leader is the master of any name,
 * and of the slots of its shard. The other members are its replicas, and every member is a
 * sentinel. Each node takes every command, so a node that knows no leader's address names itself
 * (docs/adr/0019). */
#include "proto/redis/command.h"
#include "proto/redis/shards.h"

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
        /* A client of the Unix socket is on this host. */
        snprintf(self->host,
                 sizeof self->host,
                 "%s",
                 client->local_host[0] == '/' ? "127.0.0.1" : client->local_host);
        self->port = client->is_of_sentinel || client->local_port == 0 ? client->host->port
                                                                       : client->local_port;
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

/* StackExchange.Redis spreads the commands of one caller over all masters that it has met, which
 * loses their order. So with a Sentinel port it must see one master, and behind a load balancer no
 * other address. */
static bool spreads_commands(const struct kv_redis_client *client)
{
    return kv_slice_has_prefix(kv_slice_str(client->library), kv_slice_str("SE.Redis"));
}

static bool needs_one_master(const struct kv_redis_call *call)
{
    return kv_redis_is_sharded(call) ||
           (call->host->has_sentinel && spreads_commands(call->client));
}

bool kv_redis_find_master(const struct kv_redis_call *call, struct kv_redis_node *ret_master)
{
    struct kv_redis_facts facts;

    if (!needs_one_master(call) || call->client->is_of_sentinel) {
        return false;
    }
    look(call->client, &facts);
    *ret_master = *master_of(&facts);
    /* A starting node knows no leader yet, and the client would keep it as a second master. */
    return ret_master->id != facts.self.id || (facts.leader_id == 0 && !kv_redis_is_sharded(call));
}

/* As redis names its nodes: 40 digits. Node 0 is the shard. Two shards may have one cluster id. */
static const char *
format_shard_id(uint32_t shard, uint64_t cluster_id, uint64_t node_id, char id[ID_BYTES])
{
    snprintf(id, ID_BYTES, "%04x%016" PRIx64 "%020" PRIx64, (uint16_t)shard, cluster_id, node_id);
    return id;
}

static const char *
format_id(const struct kv_redis_facts *facts, uint64_t node_id, char id[ID_BYTES])
{
    return format_shard_id(facts->shard, facts->cluster_id, node_id, id);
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

bool kv_redis_sentinel_takes(struct kv_redis_call *call)
{
    if (call->command->needs != KV_REDIS_NEEDS_GRANTS ||
        kv_redis_has_trait(call->command, KV_REDIS_CHANGES_TOPICS)) {
        return true;
    }
    kv_redis_write_error(call->out,
                         "ERR unknown command '%s' on the Sentinel port: send it to the port "
                         "of redis-listen",
                         call->command->name);
    return false;
}

void kv_redis_write_sentinel_role(const struct kv_redis_call *call)
{
    const char *names[2];
    const size_t n = own_names(call->host, names);

    kv_redis_write_array(call->out, 2);
    kv_redis_write_string(call->out, "sentinel");
    kv_redis_write_array(call->out, n);
    for (size_t i = 0; i < n; i++) {
        kv_redis_write_string(call->out, names[i]);
    }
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
    const bool is_replica = strcmp(role, "slave") == 0;
    char text[ID_BYTES];

    kv_redis_write_map(out, is_replica ? 12 : 10);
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
    if (is_replica) {
        write_pair(out, "master-host", master_of(facts)->host);
        kv_redis_write_string(out, "master-port");
        kv_redis_write_digits(out, master_of(facts)->port);
    }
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

/* Keeps the other members whose Sentinel port is known, with that port. StackExchange.Redis would
 * take a Redis port for a Sentinel. Members behind one load balancer have one address, which a
 * client must not take for several Sentinels. */
static void keep_sentinel_ports(const struct kv_redis_client *client, struct kv_redis_facts *facts)
{
    size_t n = 0;

    for (size_t i = 0; i < facts->n_others; i++) {
        struct kv_redis_node node = facts->others[i];

        node.port = node.sentinel_port;
        if (node.port != 0 &&
            (node.port != client->local_port || strcmp(node.host, facts->self.host) != 0)) {
            facts->others[n++] = node;
        }
    }
    facts->n_others = n;
}

/* sentinels, replicas, slaves */
void kv_redis_translate_sentinel_others(struct kv_redis_call *call)
{
    const bool of_sentinels = kv_redis_is(call, 1, "sentinels");
    struct kv_redis_facts facts;
    char name[LINE_BYTES];

    look(call->client, &facts);
    if (call->client->is_of_sentinel && of_sentinels) {
        keep_sentinel_ports(call->client, &facts);
    }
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

/* The shards of which this node can name a member. Without shards, shard 0 has all slots. */
struct topology {
    struct kv_redis_facts facts;
    struct kv_redis_map map;
    bool is_known[UINT8_MAX + 1];
    bool serves[KV_SHARDS_MAX + 1];
    size_t n_shards, n_nodes;
};

/* Slots from `first` to before `end`, which have one owner. */
struct run {
    unsigned first, end;
    uint32_t owner;
};

/* The node knows its own shard better than the hints do. */
static bool
find_shard(const struct topology *all, uint32_t number, struct kv_redis_shard *ret_shard)
{
    if (number != all->map.number) {
        return kv_redis_find_shard(&all->map, number, ret_shard);
    }
    ret_shard->number = number;
    ret_shard->cluster_id = all->facts.cluster_id;
    ret_shard->n_nodes = 1 + all->facts.n_others;
    for (size_t i = 0; i < ret_shard->n_nodes; i++) {
        ret_shard->nodes[i] = *node_at(&all->facts, i);
    }
    return ret_shard->n_nodes > 0;
}

static void answer_with(struct kv_redis_call *call,
                        void (*write)(struct kv_redis_call *, const struct topology *))
{
    struct topology all = {0};
    struct kv_redis_shard shard;

    if (call->client->is_wide && spreads_commands(call->client)) {
        kv_redis_write_error(call->out, "ERR This instance has cluster support disabled");
        return;
    }
    look(call->client, &all.facts);
    if (kv_redis_is_sharded(call)) {
        all.map = call->host->hold_map(call->host->arg);
    }
    for (uint32_t number = 0; number <= KV_SHARDS_MAX; number++) {
        all.is_known[number] = find_shard(&all, number, &shard);
        all.serves[number] = number == all.map.number
                                 ? all.facts.is_serving
                                 : all.is_known[number] && shard.nodes[0].is_connected;
        all.n_shards += all.is_known[number];
        all.n_nodes += shard.n_nodes;
    }
    write(call, &all);
    if (all.map.table) {
        call->host->release_map(&all.map);
    }
}

/* Moves on to the next run of run->owner. False: there is none. */
static bool next_run_of(const struct topology *all, struct run *run)
{
    const uint8_t *owners = all->map.owners, *first;

    if (all->facts.lacks_map) {
        return false;
    }
    if (!owners) {
        *run = (struct run){.first = run->end, .end = KV_SLOTS};
        return run->first == 0;
    }
    first = memchr(owners + run->end, (int)run->owner, KV_SLOTS - run->end);
    if (!first || run->owner == 0 || !all->is_known[run->owner] || all->map.needs_repair) {
        return false;
    }
    run->first = run->end = (unsigned)(first - owners);
    while (run->end < KV_SLOTS && owners[run->end] == run->owner) {
        run->end++;
    }
    return true;
}

/* The same of any shard. */
static bool next_run(const struct topology *all, struct run *run)
{
    for (; run->end < KV_SLOTS; run->end++) {
        run->owner = all->map.owners ? all->map.owners[run->end] : 0;
        if (next_run_of(all, run)) {
            return true;
        }
    }
    return false;
}

static const char *format_member(const struct kv_redis_shard *shard, size_t i, char id[ID_BYTES])
{
    return format_shard_id(shard->number, shard->cluster_id, shard->nodes[i].id, id);
}

/* The failure of another shard leaves the state ok, as with cluster-require-full-coverage no.
 * Otherwise ioredis would not connect. GLIDE scans a node again if its epoch has changed. */
static void write_info(struct kv_redis_call *call, const struct topology *all)
{
    const bool is_sharded = kv_redis_is_sharded(call) || all->facts.lacks_map;
    bool has_slots[KV_SHARDS_MAX + 1] = {0};
    unsigned n_slots = 0, n_ok = 0, size = 0;
    char text[2 * LINE_BYTES], of_shards[LINE_BYTES];

    for (struct run run = {0}; next_run(all, &run);) {
        n_slots += run.end - run.first;
        n_ok += all->serves[run.owner] ? run.end - run.first : 0;
        size += !has_slots[run.owner];
        has_slots[run.owner] = true;
    }
    snprintf(of_shards,
             sizeof of_shards,
             "cluster_slots_pfail:0\r\ncluster_slots_fail:%u\r\n"
             "cluster_current_epoch:%" PRIu64 "\r\ncluster_my_epoch:%" PRIu64 "\r\n",
             n_slots - n_ok,
             all->facts.handovers,
             all->facts.handovers);
    snprintf(text,
             sizeof text,
             "cluster_enabled:%d\r\ncluster_state:%s\r\ncluster_slots_assigned:%u\r\n"
             "cluster_slots_ok:%u\r\ncluster_known_nodes:%zu\r\ncluster_size:%u\r\n%s",
             is_sharded,
             all->facts.is_serving && n_slots == KV_SLOTS ? "ok" : "fail",
             n_slots,
             n_ok,
             all->n_nodes,
             size,
             is_sharded ? of_shards : "");
    kv_redis_write_verbatim(call->out, kv_slice_str(text));
}

void kv_redis_translate_cluster_info(struct kv_redis_call *call)
{
    answer_with(call, write_info);
}

/* CLUSTER SLOTS cannot mark them, and clients would read from them. */
static void drop_failed_replicas(struct kv_redis_shard *shard)
{
    size_t n = 1;

    for (size_t i = 1; i < shard->n_nodes; i++) {
        if (shard->nodes[i].is_connected) {
            shard->nodes[n++] = shard->nodes[i];
        }
    }
    shard->n_nodes = n;
}

static void write_slots(struct kv_redis_call *call, const struct topology *all)
{
    struct kv_redis_out *out = call->out;
    struct kv_redis_shard shard;
    char id[ID_BYTES];
    size_t n = 0;

    for (struct run run = {0}; next_run(all, &run);) {
        n++;
    }
    /* Clients would take an empty map, and lose all shards. After LOADING they ask another node;
     * after CLUSTERDOWN redis-py 4.3 does not. */
    if (n == 0) {
        kv_redis_write_error(out,
                             "LOADING this node has no map of the slots: %s",
                             all->facts.lacks_map ? "it has not caught up since its start"
                                                  : "see kvctl shard list");
        return;
    }
    kv_redis_write_array(out, n);
    for (struct run run = {0}; next_run(all, &run) && find_shard(all, run.owner, &shard);) {
        if (all->map.table) {
            drop_failed_replicas(&shard);
        }
        kv_redis_write_array(out, 2 + shard.n_nodes);
        kv_redis_write_integer(out, run.first);
        kv_redis_write_integer(out, run.end - 1);
        for (size_t i = 0; i < shard.n_nodes; i++) {
            kv_redis_write_array(out, 4);
            kv_redis_write_string(out, shard.nodes[i].host);
            kv_redis_write_integer(out, shard.nodes[i].port);
            kv_redis_write_string(out, format_member(&shard, i, id));
            kv_redis_write_map(out, 0);
        }
    }
}

void kv_redis_translate_cluster_slots(struct kv_redis_call *call)
{
    answer_with(call, write_slots);
}

static void write_shard(const struct topology *all,
                        const struct kv_redis_shard *shard,
                        struct kv_redis_out *out)
{
    char id[ID_BYTES];
    size_t n = 0;

    for (struct run run = {.owner = shard->number}; next_run_of(all, &run);) {
        n++;
    }
    kv_redis_write_map(out, 2);
    kv_redis_write_string(out, "slots");
    kv_redis_write_array(out, 2 * n);
    for (struct run run = {.owner = shard->number}; next_run_of(all, &run);) {
        kv_redis_write_integer(out, run.first);
        kv_redis_write_integer(out, run.end - 1);
    }
    kv_redis_write_string(out, "nodes");
    kv_redis_write_array(out, shard->n_nodes);
    for (size_t i = 0; i < shard->n_nodes; i++) {
        const struct kv_redis_node *node = &shard->nodes[i];

        kv_redis_write_map(out, 7);
        write_pair(out, "id", format_member(shard, i, id));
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

static void write_shards(struct kv_redis_call *call, const struct topology *all)
{
    struct kv_redis_shard shard;

    kv_redis_write_array(call->out, all->n_shards);
    for (uint32_t number = 0; number <= KV_SHARDS_MAX; number++) {
        if (find_shard(all, number, &shard)) {
            write_shard(all, &shard, call->out);
        }
    }
}

void kv_redis_translate_cluster_shards(struct kv_redis_call *call)
{
    answer_with(call, write_shards);
}

/* Returns a line of CLUSTER NODES up to its slots. Each shard has an epoch of its own. */
static const char *format_node(const struct topology *all,
                               const struct kv_redis_shard *shard,
                               size_t i,
                               char line[LINE_BYTES])
{
    const struct kv_redis_node *node = &shard->nodes[i];
    char id[ID_BYTES], master[ID_BYTES];

    snprintf(line,
             LINE_BYTES,
             "%s %s:%d@%d %s%s%s %s 0 0 %u %s",
             format_member(shard, i, id),
             node->host,
             node->port,
             node->port,
             shard->number == all->map.number && node->id == all->facts.self.id ? "myself," : "",
             i == 0 ? "master" : "slave",
             all->map.table && !node->is_connected ? ",fail" : "",
             i == 0 ? "-" : format_member(shard, 0, master),
             all->map.table ? shard->number : 1,
             node->is_connected ? "connected" : "disconnected");
    return line;
}

static void
add_lines(const struct topology *all, const struct kv_redis_shard *shard, struct kv_redis_out *text)
{
    char line[LINE_BYTES];

    for (size_t i = 0; i < shard->n_nodes; i++) {
        kv_redis_write_raw(text, kv_slice_str(format_node(all, shard, i, line)));
        for (struct run run = {.owner = shard->number}; i == 0 && next_run_of(all, &run);) {
            snprintf(line,
                     sizeof line,
                     run.end - run.first > 1 ? " %u-%u" : " %u",
                     run.first,
                     run.end - 1);
            kv_redis_write_raw(text, kv_slice_str(line));
        }
        kv_redis_write_raw(text, kv_slice_str("\n"));
    }
}

static void write_nodes(struct kv_redis_call *call, const struct topology *all)
{
    struct kv_buf lines;
    struct kv_redis_out text = {.to = &lines};
    struct kv_redis_shard shard;

    kv_buf_init(&lines, KV_REPLY_FRAME_BYTES_MAX);
    for (uint32_t number = 0; number <= KV_SHARDS_MAX; number++) {
        if (find_shard(all, number, &shard)) {
            add_lines(all, &shard, &text);
        }
    }
    if (text.status == 0) {
        kv_redis_write_verbatim(call->out, kv_buf_slice(&lines));
    } else {
        kv_redis_write_error(call->out, "ERR the server has no memory for the list of nodes");
    }
    kv_buf_deinit(&lines);
}

void kv_redis_translate_cluster_nodes(struct kv_redis_call *call)
{
    answer_with(call, write_nodes);
}

static void write_replicas(struct kv_redis_call *call, const struct topology *all)
{
    struct kv_redis_shard shard;
    char line[LINE_BYTES];

    for (uint32_t number = 0; number <= KV_SHARDS_MAX; number++) {
        if (find_shard(all, number, &shard) &&
            kv_redis_is(call, 2, format_member(&shard, 0, line))) {
            kv_redis_write_array(call->out, shard.n_nodes - 1);
            for (size_t i = 1; i < shard.n_nodes; i++) {
                kv_redis_write_string(call->out, format_node(all, &shard, i, line));
            }
            return;
        }
    }
    kv_redis_write_error(call->out, "ERR The specified node is not a master");
}

void kv_redis_translate_cluster_replicas(struct kv_redis_call *call)
{
    answer_with(call, write_replicas);
}

void kv_redis_translate_cluster_keyslot(struct kv_redis_call *call)
{
    kv_redis_write_integer(call->out, kv_slot_hash(call->words[2]));
}
