/* Shards of one node each, played against the router. Node N has the address "nN:1", and "seed:1"
 * leads to any of them. They answer hellos, sessions, maps and ranges by themselves. The test
 * answers the other requests. */
#ifndef KV_TESTS_SUPPORT_SHARDS_PLAY_H
#define KV_TESTS_SUPPORT_SHARDS_PLAY_H

#include "proto/bytes.h"
#include "proto/shards/slot.h"
#include "tests/support/c/client/client_play.h"

enum { NODES = 5, LINKS = 8 * KV_CLIENT_ENDPOINTS_MAX, KEYS = 5000, INBOX = 64 };

struct node {
    unsigned shard; /* 0: it is on no list */
    uint64_t sharded_id;
    bool is_down;
    unsigned link; /* of its newest request */
    Kv__Request *inbox[INBOX];
    size_t n_received, n_taken;
};

static struct {
    struct kv_session *session;
    uint64_t now_ns;
    Kv__ShardMode mode;
    struct node nodes[NODES];
    unsigned seed;
    unsigned node_of[LINKS]; /* 0: not connected */
    uint8_t owners[KV_SLOTS];
    char keys[KEYS][16]; /* in order */
    void (*before_range)(void);
} world;

static inline void say(unsigned link, enum kv_frame_kind kind, const void *message)
{
    struct kv_buf buf;

    kv_buf_init(&buf, KV_MIB);
    assert_int_equal(kv_frame_append(&buf, kind, message, false), 0);
    kv_session_on_bytes(world.session, world.now_ns, link, kv_slice_of(buf.data, buf.size));
    kv_buf_deinit(&buf);
}

/* A node's number is also its cluster id, its token and the id of its sessions. */
static inline void serve_hello(unsigned link, const Kv__Hello *hello)
{
    uint8_t n = (uint8_t)world.node_of[link];
    Kv__HelloReply reply = KV__HELLO_REPLY__INIT;
    Kv__LoginResult login = KV__LOGIN_RESULT__INIT;

    assert_true(hello->routes);
    assert_true(hello->login->token.len == 0 || hello->login->token.data[0] == n);
    login.user = (char *)"ann";
    login.token = kv_proto_of(&n, 1);
    login.token_ttl_ms = 600000;
    reply.login = &login;
    reply.cluster_id = n;
    reply.node_id = 1;
    reply.shard_mode = world.mode;
    reply.shard = world.nodes[n].shard;
    reply.sharded_id = world.nodes[n].sharded_id;
    say(link, KV_FRAME_HELLO_REPLY, &reply);
}

static inline void serve_map(unsigned link, Kv__Reply reply)
{
    Kv__ShardState state = KV__SHARD_STATE__INIT;
    Kv__ShardMap map = KV__SHARD_MAP__INIT;
    Kv__Shard shards[NODES], *listed[NODES];
    Kv__ShardMember members[NODES], *pointers[NODES];
    char addresses[NODES][16];

    for (unsigned n = 1; n < NODES; n++) {
        snprintf(addresses[n], sizeof addresses[n], "n%u:1", n);
        kv__shard_member__init(pointers[n] = &members[n]);
        members[n].client_address = addresses[n];
        kv__shard__init(&shards[n]);
        shards[n].number = world.nodes[n].shard;
        shards[n].cluster_id = n;
        shards[n].leader_id = 1;
        shards[n].members = &pointers[n];
        shards[n].n_members = 1;
        if (shards[n].number != 0) {
            listed[map.n_shards++] = &shards[n];
        }
    }
    map.shards = listed;
    map.owners = kv_proto_of(world.owners, KV_SLOTS);
    state.mode = world.mode;
    state.sharded_id = world.nodes[world.node_of[link]].sharded_id;
    state.self = &shards[world.node_of[link]];
    state.map = &map;
    reply.result_case = KV__REPLY__RESULT_SHARD_GET;
    reply.shard_get = &state;
    say(link, KV_FRAME_REPLY, &reply);
}

static inline void say_moved(unsigned link, Kv__Reply reply, unsigned slot)
{
    Kv__Hint hint = KV__HINT__INIT;

    hint.slot = slot;
    hint.shard = world.owners[slot];
    reply.code = KV__CODE__MOVED;
    reply.hint = &hint;
    say(link, KV_FRAME_REPLY, &reply);
}

static inline void serve_range(unsigned link, Kv__Reply reply, const Kv__Range *range)
{
    static Kv__KeyValue kvs[KEYS], *pointers[KEYS];
    Kv__RangeResult result = KV__RANGE_RESULT__INIT;

    if (world.before_range) {
        world.before_range();
    }
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        if (kv_slot_is_listed(range->range->slots, slot) &&
            world.owners[slot] != world.nodes[world.node_of[link]].shard) {
            say_moved(link, reply, slot);
            return;
        }
    }
    for (size_t i = 0; i < KEYS; i++) {
        const struct kv_slice key = kv_slice_str(world.keys[range->descending ? KEYS - 1 - i : i]);
        const int order = kv_slice_compare(key, kv_slice_of_proto(range->cursor));

        if (!kv_slot_is_listed(range->range->slots, kv_slot_hash(key))) {
            continue;
        }
        result.total += range->with_total;
        if (range->cursor.len > 0 && (range->descending ? order >= 0 : order <= 0)) {
            continue;
        }
        result.more = range->limit != 0 && result.count == range->limit;
        if (!result.more) {
            kv__key_value__init(pointers[result.count] = &kvs[result.count]);
            result.cursor = kvs[result.count++].key = kv_proto_of_slice(key);
        }
    }
    result.kvs = pointers;
    result.n_kvs = range->count_only ? 0 : result.count;
    reply.code = range->range->slots.len > 0 ? KV__CODE__OK : KV__CODE__SPREAD;
    reply.result_case = KV__REPLY__RESULT_RANGE;
    reply.range = &result;
    say(link, KV_FRAME_REPLY, &reply);
}

/* Takes the request. */
static inline void serve_request(unsigned link, Kv__Request *request)
{
    struct node *node = &world.nodes[world.node_of[link]];
    Kv__SessionOpenResult opened = KV__SESSION_OPEN_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;

    assert_true(!request->session || request->session->session_id == world.node_of[link]);
    reply.id = request->id;
    if (request->command_case == KV__REQUEST__COMMAND_SHARD_GET) {
        serve_map(link, reply);
    } else if (request->command_case == KV__REQUEST__COMMAND_RANGE) {
        serve_range(link, reply, request->range);
    } else if (request->command_case == KV__REQUEST__COMMAND_SESSION_OPEN) {
        opened.session_id = world.node_of[link];
        opened.ttl_ms = 600000;
        reply.result_case = KV__REPLY__RESULT_SESSION_OPEN;
        reply.session_open = &opened;
        say(link, KV_FRAME_REPLY, &reply);
    } else {
        assert_true(node->n_received < INBOX);
        node->inbox[node->n_received++] = request;
        node->link = link;
        return;
    }
    kv__request__free_unpacked(request, NULL);
}

/* False: the client had sent nothing. */
static inline bool serve_link(unsigned link)
{
    struct kv_buf out;
    struct kv_frame frame;
    bool has_output;

    kv_buf_init(&out, KV_CLIENT_OUT_BYTES_MAX);
    has_output = world.node_of[link] != 0 && kv_session_take_output(world.session, link, &out);
    for (size_t at = 0; at < out.size;) {
        at +=
            (size_t)kv_frame_peek(kv_slice_of(out.data + at, out.size - at), KV_MIB, &frame, NULL);
        if (frame.kind == KV_FRAME_REQUEST) {
            serve_request(link, kv__request__unpack(NULL, frame.body.size, frame.body.data));
        } else if (frame.kind == KV_FRAME_HELLO) {
            Kv__Hello *hello = kv__hello__unpack(NULL, frame.body.size, frame.body.data);

            serve_hello(link, hello);
            kv__hello__free_unpacked(hello, NULL);
        }
    }
    kv_buf_deinit(&out);
    return has_output;
}

static inline void act(const struct kv_session_action *action)
{
    const unsigned n = action->address[0] == 's' ? world.seed : (unsigned)action->address[1] - '0';

    assert_true(action->endpoint < LINKS);
    world.node_of[action->endpoint] = 0;
    if (action->kind == KV_SESSION_CONNECT && world.nodes[n].is_down) {
        kv_session_on_closed(world.session, world.now_ns, action->endpoint, "refused");
    } else if (action->kind == KV_SESSION_CONNECT) {
        world.node_of[action->endpoint] = n;
        kv_session_on_connected(world.session, world.now_ns, action->endpoint);
    }
}

/* Drives the client for so long. */
static inline void run(unsigned ms)
{
    const uint64_t until_ns = world.now_ns + ms * MS;

    for (unsigned turns = 0;; turns++) {
        const uint64_t wake_ns = kv_session_wake_ns(world.session);
        struct kv_session_action action;
        bool is_busy = false;

        assert_true(turns < 10000);
        for (; kv_session_next_action(world.session, &action); is_busy = true) {
            act(&action);
        }
        for (unsigned link = 0; link < LINKS; link++) {
            is_busy |= serve_link(link);
        }
        if (!is_busy && wake_ns > until_ns) {
            world.now_ns = until_ns;
            return;
        }
        if (!is_busy) {
            world.now_ns = wake_ns > world.now_ns ? wake_ns : world.now_ns;
            kv_session_on_timer(world.session, world.now_ns);
        }
    }
}

static inline void disconnect(unsigned n)
{
    for (unsigned link = 0; link < LINKS; link++) {
        if (world.node_of[link] == n) {
            world.node_of[link] = 0;
            kv_session_on_closed(world.session, world.now_ns, link, "reset");
        }
    }
}

/* Returns how many requests wait for the test at a node. */
static inline size_t waiting(unsigned n)
{
    run(0);
    return world.nodes[n].n_received - world.nodes[n].n_taken;
}

static inline const Kv__Request *take(unsigned n)
{
    assert_true(waiting(n) > 0);
    return world.nodes[n].inbox[world.nodes[n].n_taken++];
}

/* Nodes 1 to 3 are the shards of these numbers. */
static inline void world_open(struct kv_client_options options)
{
    memset(&world, 0, sizeof world);
    world.now_ns = 1000 * MS;
    world.mode = KV__SHARD_MODE__SHARDS_ON;
    world.seed = 1;
    for (unsigned n = 1; n < NODES; n++) {
        world.nodes[n] = (struct node){.shard = n <= 3 ? n : 0, .sharded_id = 77};
    }
    for (unsigned slot = 0; slot < KV_SLOTS; slot++) {
        world.owners[slot] = (uint8_t)(1 + slot * 3 / KV_SLOTS);
    }
    /* The last fifth lies in one slot. */
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(world.keys[i], sizeof world.keys[i], "k%04u%s", i, i < KEYS / 5 * 4 ? "" : "{t}");
    }
    options.endpoints = "seed:1";
    options.user = "ann";
    options.password = "sesame";
    assert_int_equal(kv_session_open(&options, 7, &world.session, NULL), 0);
}

static inline void world_close(void)
{
    kv_session_close(world.session);
    for (struct node *node = world.nodes; node < world.nodes + NODES; node++) {
        while (node->n_received > 0) {
            kv__request__free_unpacked(node->inbox[--node->n_received], NULL);
        }
    }
}

#endif
