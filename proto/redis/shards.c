#include "proto/redis/shards.h"

#include "proto/redis/data/elements.h"
#include "proto/shards/link.h"
#include "proto/shards/route.h"

#include <stdio.h>
#include <string.h>

#define CROSSSLOT "CROSSSLOT Keys in request don't hash to the same slot: "
#define CLUSTERDOWN "CLUSTERDOWN Hash slot not served: "

/* The names that ioredis gives to the connections for SUBSCRIBE, and for SSUBSCRIBE. */
#define IOREDIS_SUBSCRIBER "ioredis-cluster(subscriber)"
#define IOREDIS_SHARDED_SUBSCRIBER "ioredis-cluster(ssubscriber)"

/* ---------------------------------------------------------------- nodes */

bool kv_redis_read_address(const char *address, struct kv_redis_node *node)
{
    const char *colon = address ? strrchr(address, ':') : NULL;
    const int bracket = colon && address[0] == '[';
    int64_t port;

    if (!colon || colon - address <= 2L * bracket ||
        !kv_int64_parse(kv_slice_str(colon + 1), &port) || port < 1 || port > UINT16_MAX) {
        return false;
    }
    (void)snprintf(node->host,
                   sizeof node->host,
                   "%.*s",
                   (int)(colon - address) - 2 * bracket,
                   address + bracket);
    node->port = (int)port;
    return true;
}

/* Each member takes every command. So without a leader any reachable one is the master. In a failed
 * shard the last leader stays it. */
static void add_members(const Kv__Shard *listed, struct kv_redis_shard *shard)
{
    struct kv_redis_node *master = &shard->nodes[0];

    shard->cluster_id = listed->cluster_id;
    for (size_t i = 0; i < listed->n_members && shard->n_nodes < KV_MEMBERS_MAX; i++) {
        const Kv__ShardMember *member = listed->members[i];
        struct kv_redis_node node = {.id = member->node_id, .is_connected = member->reachable};

        if (!kv_redis_read_address(member->redis_address, &node)) {
            continue;
        }
        shard->nodes[shard->n_nodes] = node;
        if (node.is_connected == master->is_connected ? node.id == listed->leader_id
                                                      : node.is_connected) {
            shard->nodes[shard->n_nodes] = *master;
            *master = node;
        }
        shard->n_nodes++;
    }
}

bool kv_redis_find_shard(const struct kv_redis_map *map,
                         uint32_t number,
                         struct kv_redis_shard *ret_shard)
{
    ret_shard->number = number;
    ret_shard->n_nodes = 0;
    for (size_t i = 0; i < map->n_shards && !map->needs_repair; i++) {
        if (map->shards[i]->number == number) {
            add_members(map->shards[i], ret_shard);
        }
    }
    return ret_shard->n_nodes > 0;
}

/* ---------------------------------------------------------------- errors */

static void
write_down(const struct kv_redis_map *map, const Kv__Hint *hint, struct kv_redis_out *out)
{
    if (map->needs_repair) {
        kv_redis_write_error(
            out, CLUSTERDOWN "shard %u %s", map->number, kv_shard_stop_text(map->is_replaced));
    } else if (map->number == 0 && map->n_shards == 0) {
        kv_redis_write_error(
            out,
            CLUSTERDOWN "this cluster is no shard yet: run kvctl shard init, or kvctl shard add");
    } else if (hint->shard == 0) {
        kv_redis_write_error(out,
                             CLUSTERDOWN
                             "the shard of slot %u is unknown here: see kvctl shard list",
                             hint->slot);
    } else {
        kv_redis_write_error(out,
                             CLUSTERDOWN
                             "slot %u is on shard %u, whose Redis address is unknown here: "
                             "set redis-address on its nodes, and run kvctl shard controller",
                             hint->slot,
                             hint->shard);
    }
}

/* Clients parse all of a redirect, so it explains nothing. After MOVED for a home name they would
 * send the other keys of its hash slot to shard 1. */
void kv_redis_write_redirect(const struct kv_redis_host *host,
                             const Kv__Hint *hint,
                             struct kv_slice name,
                             struct kv_redis_out *out)
{
    const struct kv_redis_map map = host->hold_map(host->arg);
    const bool is_home = hint->slot == KV_HOME_SLOT;
    struct kv_redis_shard shard;

    if (kv_redis_find_shard(&map, hint->shard, &shard)) {
        kv_redis_write_error(out,
                             "%s %u %s:%d",
                             is_home ? "ASK" : "MOVED",
                             is_home ? kv_slot_hash(name) : hint->slot,
                             shard.nodes[0].host,
                             shard.nodes[0].port);
    } else {
        write_down(&map, hint, out);
    }
    host->release_map(&map);
}

/* Returns the name by which a client has chosen this node; empty: there is none. */
static struct kv_slice first_name(const struct kv_redis_call *call)
{
    struct kv_redis_key_words keys;

    for (uint32_t i = 0; i < call->n_parts; i++) {
        if (call->parts[i]->request) {
            call = call->parts[i];
            break;
        }
    }
    if (kv_redis_has_trait(call->command, KV_REDIS_PUBLISHES)) {
        return call->words[1];
    }
    keys = kv_redis_key_words(call->command, call->words, call->n_words);
    return keys.n > 0 ? call->words[keys.first] : kv_slice_str("");
}

static bool covers_all_keys(const struct kv_redis_command *command)
{
    return kv_redis_has_trait(command, KV_REDIS_COVERS_KEYS);
}

static void
write_spread(const struct kv_redis_call *call, const char *message, struct kv_redis_out *out)
{
    if (covers_all_keys(call->command)) {
        kv_redis_write_error(out,
                             CROSSSLOT
                             "'%s' covers all slots: send it outside of MULTI and scripts",
                             call->command->name);
    } else if (kv_redis_has_trait(call->command, KV_REDIS_LEAVES_DATABASE)) {
        kv_redis_write_error(out,
                             CROSSSLOT "databases 1 to 15 are in the home slot, and database 0 is "
                                       "divided: copy its keys by DUMP and RESTORE");
    } else if (call->host->is_of_machine) {
        /* A script gets none of the machine's messages. */
        const struct kv_slice name = first_name(call);
        char where[32] = "";

        if (name.size > 0) {
            (void)snprintf(where, sizeof where, " for hash slot %u", kv_slot_hash(name));
        }
        kv_redis_write_error(out,
                             CROSSSLOT "'%s'%s leaves the slot of the script: "
                                       "give all its keys the same {tag}",
                             call->command->name,
                             where);
    } else {
        kv_redis_write_error(out, CROSSSLOT "%s", message);
    }
}

/* Tools ask each node for its keys of a slot. */
static void write_no_keys(const struct kv_redis_call *call, struct kv_redis_out *out)
{
    if (call->n_words > 3) {
        kv_redis_write_array(out, 0);
    } else {
        kv_redis_write_integer(out, 0);
    }
}

static bool is_watched(const struct kv_redis_call *call)
{
    return kv_redis_has_trait(call->command, KV_REDIS_RUNS_QUEUE) && call->request &&
           call->request->txn->n_compares > 0;
}

/* A client repeats a redirected command on a connection that has neither its WATCH nor its SELECT.
 * It would also repeat a script that returns a redirect, and has written. */
void kv_redis_write_misrouted(const struct kv_redis_call *call,
                              const Kv__Reply *reply,
                              struct kv_redis_out *out)
{
    if (reply->code == KV__CODE__SPREAD) {
        write_spread(call, reply->message, out);
    } else if (is_watched(call)) {
        kv_redis_write_nil_array(out);
    } else if (call->host->is_of_machine || !reply->hint ||
               (call->database > 0 && !kv_redis_has_trait(call->command, KV_REDIS_PUBLISHES))) {
        kv_redis_write_error(out, "ERR %s", reply->message);
    } else if (kv_redis_has_trait(call->command, KV_REDIS_LISTS_SLOT) && reply->hint->shard != 0) {
        write_no_keys(call, out);
    } else {
        kv_redis_write_redirect(call->host, reply->hint, first_name(call), out);
    }
}

/* ---------------------------------------------------------------- checks of the front */

/* False: the names have no single slot, which is answered. */
static bool check_spread(struct kv_redis_call *call, const struct kv_route *route)
{
    struct kv_error error;

    if (route->kind == KV_ROUTE_SPREAD) {
        (void)kv_route_refuse(route, &error);
        call->misrouted = KV__CODE__SPREAD;
        write_spread(call, error.message, call->out);
    }
    return route->kind != KV_ROUTE_SPREAD;
}

/* The node holds the requests for an incoming slot. */
static bool is_elsewhere(const struct kv_redis_map *map, const struct kv_route *route)
{
    return route->kind == KV_ROUTE_SLOT &&
           (map->needs_repair || map->states[route->slot] == KV__SLOT_STATE__SLOT_AWAY ||
            map->states[route->slot] == KV__SLOT_STATE__SLOT_FENCED);
}

static void
redirect(struct kv_redis_call *call, const struct kv_redis_map *map, const struct kv_route *route)
{
    Kv__Hint hint = KV__HINT__INIT;

    call->misrouted = KV__CODE__MOVED;
    hint.slot = route->slot;
    hint.shard = route->slot == KV_HOME_SLOT ? KV_HOME_SHARD : map->owners[route->slot];
    kv_redis_write_redirect(call->host, &hint, route->name, call->out);
}

/* Runs a check with the map. The mode may have changed since the client has got it. */
static bool check_by_map(struct kv_redis_call *call,
                         bool (*check)(struct kv_redis_call *, const struct kv_redis_map *))
{
    if (call->client->shard_mode != KV__SHARD_MODE__SHARDS_ON) {
        return true;
    }
    const struct kv_redis_map map = call->host->hold_map(call->host->arg);
    const bool passes = !map.table || check(call, &map);

    call->host->release_map(&map);
    return passes;
}

/* EXEC has the last word, also on the keys that are not looked at here. */
static bool check_queued(struct kv_redis_call *call, const struct kv_redis_map *map)
{
    const struct kv_redis_key_words keys =
        kv_redis_key_words(call->command, call->words, call->n_words);
    struct kv_route route = {0};

    call->client->queues_select |= kv_redis_has_trait(call->command, KV_REDIS_SELECTS);
    if (call->database > 0 || call->client->queues_select) {
        return true;
    }
    if (covers_all_keys(call->command)) {
        call->misrouted = KV__CODE__SPREAD;
        write_spread(call, "", call->out);
        return false;
    }
    for (uint32_t i = 0; i < keys.n && i < KV_REDIS_NAMES_MAX; i++) {
        const struct kv_need need = {.kind = KV_NEED_KEY,
                                     .name = call->words[kv_redis_key_word(&keys, i)]};

        kv_route_join(&route, kv_need_slot(map->homes, &need));
    }
    if (is_elsewhere(map, &route) && call->client->watched.size == 0) {
        redirect(call, map, &route);
        return false;
    }
    return check_spread(call, &route);
}

bool kv_redis_route_queued(struct kv_redis_call *call)
{
    return check_by_map(call, check_queued);
}

static bool is_named(const struct kv_redis_client *client, const char *prefix)
{
    return kv_slice_has_prefix(kv_slice_str(client->name), kv_slice_str(prefix));
}

bool kv_redis_ignores_redirects(const struct kv_redis_client *client)
{
    return is_named(client, IOREDIS_SUBSCRIBER) || is_named(client, IOREDIS_SHARDED_SUBSCRIBER);
}

/* ioredis hides all errors when it subscribes again. So it must get one at first, unless it will
 * always find the channel. Its plain subscriber tries the nodes that it knows, which lack those of
 * new shards. The sharded one goes by the hash slot. */
static bool could_get_lost(const struct kv_redis_client *client, const struct kv_route *route)
{
    return route->kind == KV_ROUTE_SLOT &&
           is_named(client,
                    route->slot == KV_HOME_SLOT ? IOREDIS_SHARDED_SUBSCRIBER : IOREDIS_SUBSCRIBER);
}

static struct kv_route route_of_channels(const struct kv_redis_call *call,
                                         const struct kv_homes *homes)
{
    struct kv_route route = {0};

    for (uint32_t i = 1; i < call->n_words && route.kind != KV_ROUTE_SPREAD; i++) {
        const struct kv_need need = kv_need_of_topic(call->words[i], call->is_pattern);

        kv_route_join(&route, kv_need_slot(homes, &need));
    }
    return route;
}

const char *kv_redis_subscriber_fault(const struct kv_redis_call *call,
                                      const struct kv_homes *homes)
{
    const struct kv_route route = route_of_channels(call, homes);

    if (route.kind == KV_ROUTE_SPREAD && route.spread == KV_SPREAD_SLOTS) {
        return "Redis: SUBSCRIBE of several slots";
    }
    return could_get_lost(call->client, &route) ? "ioredis: a subscription that it cannot route"
                                                : NULL;
}

static bool check_channels(struct kv_redis_call *call, const struct kv_redis_map *map)
{
    const struct kv_route route = route_of_channels(call, map->homes);

    if (map->shares_messages && !kv_redis_is_variant(call, KV_REDIS_SHARDED)) {
        return true;
    }
    if (could_get_lost(call->client, &route)) {
        kv_redis_write_error(call->out,
                             "ERR ioredis cannot follow this subscription to the shard of slot %u: "
                             "use SUBSCRIBE for names with a home prefix, and for others "
                             "SSUBSCRIBE and SPUBLISH with the option shardedSubscribers",
                             route.slot);
        return false;
    }
    if (!is_elsewhere(map, &route)) {
        return check_spread(call, &route);
    }
    if (kv_redis_ignores_redirects(call->client)) {
        call->is_silent = call->client->closes = true;
    }
    redirect(call, map, &route);
    return false;
}

bool kv_redis_route_channels(struct kv_redis_call *call)
{
    return check_by_map(call, check_channels);
}

static bool check_home(struct kv_redis_call *call, const struct kv_redis_map *map)
{
    if (map->number != KV_HOME_SHARD) {
        kv_redis_write_error(
            call->out, "ERR databases 1 to 15 are on shard 1: connect to it, or use database 0");
    }
    return map->number == KV_HOME_SHARD;
}

bool kv_redis_route_database(struct kv_redis_call *call, int64_t database)
{
    return database == 0 || check_by_map(call, check_home);
}

/* The node would hold the request until the takeover. */
static bool check_incoming(struct kv_redis_call *call, const struct kv_redis_map *map)
{
    const struct kv_redis_filter *filter = call->memo;
    const bool is_incoming = map->states[filter->slot] == KV__SLOT_STATE__SLOT_INCOMING;

    if (is_incoming) {
        write_no_keys(call, call->out);
    }
    return !is_incoming;
}

bool kv_redis_route_slot_keys(struct kv_redis_call *call)
{
    return check_by_map(call, check_incoming);
}
