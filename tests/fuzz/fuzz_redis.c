/* What a client of redis may send: whatever it is, a connection ends with a reason or goes on, each
 * command has an answer or a request that can be packed, and pieces change nothing. Each input runs
 * without users, as root, as a user with few rights, as a stranger and on a shard. An input that
 * begins as an RDB file goes to rdb.h instead. */
#include "common/assert.h"
#include "proto/pack.h"
#include "proto/redis/access.h"
#include "proto/redis/shards.h"
#include "tests/fuzz/rdb.h"
#include "tests/support/c/net/redis_host.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_words(const struct kv_redis_words *words, const struct kv_redis_words *again)
{
    KV_ASSERT(words->n == again->n);
    for (uint32_t i = 0; i < words->n; i++) {
        KV_ASSERT(kv_slice_equal(words->words[i], again->words[i]));
    }
}

/* The same command, a few bytes more each time. */
static void
check_pieces(struct kv_slice whole, const struct kv_redis_words *words, struct kv_arena *arena)
{
    struct kv_redis_reader reader = {0};
    struct kv_redis_words again;
    struct kv_error error;

    for (size_t n = whole.size % 7; n < whole.size; n += 1 + whole.size / 5) {
        KV_ASSERT(kv_redis_read(&reader, kv_slice_of(whole.data, n), arena, &again, &error) == 0);
    }
    KV_ASSERT(kv_redis_read(&reader, whole, arena, &again, &error) == (int64_t)whole.size);
    check_words(words, &again);
}

/* Gives a dialog its replies. The user that it reads is absent, or has the words as its rules. */
static void converse(struct kv_redis_call *call, struct kv_redis_out *out)
{
    const struct kv_slice last = call->words[call->n_words - 1];
    Kv__UserListResult list = KV__USER_LIST_RESULT__INIT;
    Kv__User user = KV__USER__INIT;
    Kv__User *users[] = {&user};
    char rules[KV_REDIS_RULES_BYTES_MAX + 1];

    snprintf(rules, sizeof rules, "%.*s", (int)last.size, (const char *)last.data);
    user.redis_rules = rules;
    user.enabled = user.has_password = true;
    list.users = users;
    list.n_users = 1;
    for (uint32_t steps = 0; call->request; steps++) {
        Kv__Reply reply = KV__REPLY__INIT;

        KV_ASSERT(steps <= call->n_words + 2);
        KV_ASSERT(kv_proto_pack_in(call->arena, &call->request->base).data);
        if (call->request->command_case == KV__REQUEST__COMMAND_USER_LIST) {
            reply.code = call->n_words % 2 ? KV__CODE__NOT_FOUND : KV__CODE__OK;
            reply.user_list = &list;
        }
        kv_redis_continue(call, &reply, out);
    }
}

static void
run(struct kv_redis_client *client, struct kv_arena *arena, const struct kv_redis_words *words)
{
    struct kv_buf buf;
    struct kv_redis_out out = {.to = &buf};
    struct kv_redis_call *call;
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__Hint hint = KV__HINT__INIT;

    kv_buf_init(&buf, 64 * KV_MIB);
    call = kv_redis_translate(client, arena, words, &out);
    KV_ASSERT(call && out.status == 0);
    KV_ASSERT((buf.size > 0) + (call->request != NULL) + (call->topics != KV_REDIS_LEAVES_TOPICS) ==
                  1 ||
              client->closes);
    KV_ASSERT(!client->is_stranger || !call->has_run ||
              call->command->needs == KV_REDIS_NEEDS_NOTHING);
    if (call->request && call->step) {
        converse(call, &out);
    } else if (call->request) {
        uint8_t *packed = malloc(kv__request__get_packed_size(call->request));

        KV_ASSERT(packed);
        kv__request__pack(call->request, packed);
        free(packed);
        reply.code = client->user.name ? KV__CODE__PERMISSION : KV__CODE__BUSY;
        if (kv_redis_is_sharded(call)) {
            reply.code = words->n % 2 ? KV__CODE__MOVED : KV__CODE__SPREAD;
            reply.hint = &hint;
        }
        kv_redis_note_refusal(call);
        kv_redis_render(call, &reply, &out);
    }
    if (call->is_lesson) {
        kv_redis_learn(client, call);
    }
    KV_ASSERT(client->closes || call->topics != KV_REDIS_LEAVES_TOPICS ||
              (buf.size > 2 && buf.data[buf.size - 1] == '\n'));
    kv_buf_deinit(&buf);
}

/* Of a shard 2 with the lower half of the slots. */
static struct kv_redis_map hold_map(void *arg)
{
    static uint8_t states[KV_ALL_SLOTS], owners[KV_SLOTS];
    static struct kv_homes homes;

    (void)arg;
    kv_homes_default(&homes);
    memset(states, KV__SLOT_STATE__SLOT_OWNED, KV_SLOTS / 2);
    memset(owners, 2, KV_SLOTS / 2);
    return (struct kv_redis_map){
        .table = states, .number = 2, .homes = &homes, .states = states, .owners = owners};
}

static void release_map(const struct kv_redis_map *map)
{
    KV_ASSERT(map->table);
}

static void run_as(struct kv_redis_host *host,
                   const struct kv_redis_users *users,
                   const struct kv_redis_user *user,
                   struct kv_slice in)
{
    struct kv_redis_client client;
    struct kv_redis_reader reader = {0};
    struct kv_arena arena;
    size_t at = 0;
    int64_t taken = 1;

    kv_redis_client_init(&client, host, 1);
    kv_redis_set_user(&client, users, user);
    kv_arena_init(&arena, 256 * KV_MIB);
    while (taken > 0 && !client.closes) {
        struct kv_redis_words words;
        struct kv_error error = {0};

        client.shard_mode = host->hold_map ? KV__SHARD_MODE__SHARDS_ON : KV__SHARD_MODE__SHARDS_OFF;
        reader.is_stranger = client.is_stranger;
        taken =
            kv_redis_read(&reader, kv_slice_of(in.data + at, in.size - at), &arena, &words, &error);
        KV_ASSERT(taken >= 0 || error.message[0] != '\0');
        if (taken > 0 && words.n > 0) {
            check_pieces(kv_slice_of(in.data + at, (size_t)taken), &words, &arena);
            run(&client, &arena, &words);
        }
        kv_arena_reset(&arena);
        at += taken > 0 ? (size_t)taken : 0;
    }
    kv_arena_deinit(&arena);
    kv_redis_client_deinit(&client);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct kv_redis_users none;
    static const struct kv_redis_users on = {
        .mode = KV__AUTH_MODE__AUTH_ON, .exist = true, .default_is_closed = true};
    static const struct kv_redis_user nobody = {.rules = ""};
    static const struct kv_redis_user root = {.name = "root", .is_root = true, .rules = ""};
    static struct kv_redis_host host;
    const struct kv_slice in = kv_slice_of(data, size);

    if (fuzz_rdb(in)) {
        return 0;
    }
    redis_host_init(&host);
    run_as(&host, &none, &nobody, in);
    run_as(&host, &on, &redis_host_ada, in);
    run_as(&host, &on, &nobody, in);
    run_as(&host, &on, &root, in);
    host.hold_map = hold_map;
    host.release_map = release_map;
    run_as(&host, &none, &nobody, in);
    kv_redis_host_deinit(&host);
    return 0;
}
