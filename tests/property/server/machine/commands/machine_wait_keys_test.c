/* Random pops that wait for several lists or sorted sets, and moves that wait, against a model: who
 * waits longest gets what comes first to one of his keys, in the same entry. */
#include "server/machine/state/internal.h"
#include "tests/support/c/machine/machine_fixture.h"
#include "tests/support/c/request.h"
#include "tests/support/c/seeds.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { LISTS = 4, KEYS = 6, CLIENTS = 6, ITEMS_MAX = 2048, STEPS = 400 };

/* The last ones are sorted sets, whose members are their scores. */
static const char *const names[KEYS] = {"a", "b", "c", "d", "y", "z"};

struct client {
    uint64_t session, sequence;
    uint64_t turn; /* 0: it does not wait */
    unsigned keys[3];
    size_t n_keys;
    uint64_t count;
    int to; /* of a move; -1: it is a pop */
};
static struct client clients[CLIENTS];
static int items[KEYS][ITEMS_MAX];
static size_t n_items[KEYS];
static uint64_t last_turn;
static int last_item;

/* "client key items;" of each answer, in order: by the machine, and by the model. */
static char told[8192], expected[8192];

static void say(char text[8192], const char *format, ...) __attribute__((format(printf, 2, 3)));
static void say(char text[8192], const char *format, ...)
{
    const size_t size = strlen(text);
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text + size, 8192 - size, format, arguments);
    va_end(arguments);
}

/* ---------------------------------------------------------------- the model */

static int take(unsigned key)
{
    const int item = items[key][0];

    memmove(items[key], items[key] + 1, --n_items[key] * sizeof items[key][0]);
    return item;
}

/* What its command does; false: nothing is there. */
static bool answer(const struct client *client)
{
    for (size_t i = 0; i < client->n_keys; i++) {
        const unsigned key = client->keys[i];

        if (n_items[key] == 0) {
            continue;
        }
        say(expected, "%d %s", (int)(client - clients), client->to < 0 ? names[key] : "-");
        for (uint64_t n = 0; n < client->count && n_items[key] > 0; n++) {
            const int item = take(key);

            say(expected, " %d", item);
            if (client->to >= 0) {
                items[client->to][n_items[client->to]++] = item;
            }
        }
        say(expected, ";");
        return true;
    }
    return false;
}

static void serve(void)
{
    struct client *served;

    do {
        uint64_t after = 0;

        do {
            served = NULL;
            for (unsigned i = 0; i < CLIENTS; i++) {
                if (clients[i].turn > after && (!served || clients[i].turn < served->turn)) {
                    served = &clients[i];
                }
            }
            after = served ? served->turn : 0;
        } while (served && !answer(served));
        if (served) {
            served->turn = 0;
        }
    } while (served);
}

/* ---------------------------------------------------------------- the machine */

static void say_reply(const struct client *client, const Kv__Reply *reply)
{
    const bool is_zset = reply->result_case == KV__REPLY__RESULT_ZSET_POP;
    const ProtobufCBinaryData key = is_zset ? reply->zset_pop->key : reply->list_pop->key;
    const size_t n = is_zset ? reply->zset_pop->n_members : reply->list_pop->n_elements;

    assert_int_equal(reply->code, KV__CODE__OK);
    say(told, "%d %.*s", (int)(client - clients), (int)key.len, (const char *)key.data);
    if (key.len == 0) {
        say(told, "-");
    }
    for (size_t i = 0; i < n; i++) {
        const ProtobufCBinaryData item =
            is_zset ? reply->zset_pop->members[i]->member : reply->list_pop->elements[i];

        say(told, " %.*s", (int)item.len, (const char *)item.data);
    }
    say(told, ";");
}

static void on_wake(void *arg, void *tag, Kv__Reply *reply)
{
    (void)arg;
    say_reply(tag, reply);
}

static void on_reply(void *arg, Kv__Reply *reply)
{
    say_reply(arg, reply);
}

static void reload(void)
{
    machine_rig_reload(&rig);
    kv_machine_on_wake(rig.machine, on_wake, NULL);
    for (unsigned i = 0; i < CLIENTS; i++) {
        Kv__SessionStamp stamp = KV__SESSION_STAMP__INIT;

        stamp.session_id = clients[i].session;
        stamp.sequence = clients[i].sequence;
        (void)kv_machine_tag_waiter(rig.machine, &stamp, &clients[i]);
    }
}

static void
fill_request(const struct client *client, ProtobufCBinaryData keys[3], Kv__Request *request)
{
    static Kv__ListPop list;
    static Kv__ZSetPop zset;
    static Kv__ListMove move;

    for (size_t i = 0; i < client->n_keys; i++) {
        keys[i] = machine_rig_bytes(names[client->keys[i]]);
    }
    if (client->to >= 0) {
        kv__list_move__init(&move);
        move.key = keys[0];
        move.to = machine_rig_bytes(names[client->to]);
        move.to_end = KV__LIST_END__LIST_RIGHT;
        move.block_ms = KV_WAIT_MS_MAX;
        request->command_case = KV__REQUEST__COMMAND_LIST_MOVE;
        request->list_move = &move;
    } else if (client->keys[0] < LISTS) {
        kv__list_pop__init(&list);
        list.keys = keys;
        list.n_keys = client->n_keys;
        list.count = client->count;
        list.block_ms = KV_WAIT_MS_MAX;
        request->command_case = KV__REQUEST__COMMAND_LIST_POP;
        request->list_pop = &list;
    } else {
        kv__zset_pop__init(&zset);
        zset.keys = keys;
        zset.n_keys = client->n_keys;
        zset.count = client->count;
        zset.block_ms = KV_WAIT_MS_MAX;
        request->command_case = KV__REQUEST__COMMAND_ZSET_POP;
        request->zset_pop = &zset;
    }
}

/* A client that does not wait asks for something. */
static void ask(struct client *client)
{
    const bool is_zset = rnd(3) == 0;
    Kv__SessionStamp stamp = KV__SESSION_STAMP__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    ProtobufCBinaryData keys[3];

    client->to = !is_zset && rnd(3) == 0 ? (int)rnd(LISTS) : -1;
    client->n_keys = client->to >= 0 ? 1 : 1 + rnd(3);
    client->count = client->to >= 0 ? 1 : 1 + rnd(3);
    for (size_t i = 0; i < client->n_keys; i++) {
        client->keys[i] = is_zset ? LISTS + rnd(KEYS - LISTS) : rnd(LISTS);
    }
    stamp.session_id = client->session;
    stamp.sequence = ++client->sequence;
    stamp.acknowledged_through = client->sequence - 1;
    request.session = &stamp;
    fill_request(client, keys, &request);
    assert_int_equal(
        kv_machine_begin(rig.machine, ++rig.log_index, KV_MACHINE_VERSION, ++rig.cluster_time_ms),
        0);
    if (!answer(client)) {
        client->turn = ++last_turn;
    }
    if (!kv_machine_execute(rig.machine, &request, on_reply, client)) {
        assert_null(kv_machine_tag_waiter(rig.machine, &stamp, client));
    }
    kv_machine_end(rig.machine);
    serve();
}

/* Some items come to a key; they are numbered, so that a sorted set has their order. */
static void add(unsigned key)
{
    Kv__ListPush push = KV__LIST_PUSH__INIT;
    Kv__ZSetAdd zset = KV__ZSET_ADD__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__ZSetMember members[3], *pointers[3];
    ProtobufCBinaryData elements[3];
    const size_t n = 1 + rnd(3);
    char texts[3][16];

    if (n_items[key] > 8) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        items[key][n_items[key]++] = ++last_item;
        (void)snprintf(texts[i], sizeof texts[i], "%d", last_item);
        elements[i] = machine_rig_bytes(texts[i]);
        kv__zset_member__init(&members[i]);
        members[i].member = elements[i];
        members[i].score = last_item;
        pointers[i] = &members[i];
    }
    push.key = zset.key = machine_rig_bytes(names[key]);
    push.end = KV__LIST_END__LIST_RIGHT;
    push.n_elements = zset.n_members = n;
    push.elements = elements;
    zset.members = pointers;
    request.command_case =
        key < LISTS ? KV__REQUEST__COMMAND_LIST_PUSH : KV__REQUEST__COMMAND_ZSET_ADD;
    if (key < LISTS) {
        request.list_push = &push;
    } else {
        request.zset_add = &zset;
    }
    serve();
    machine_rig_expect(&rig, &request, KV__CODE__OK);
}

static void open_sessions(void)
{
    Kv__SessionOpen open = KV__SESSION_OPEN__INIT;
    Kv__Request request = request_for(&open);

    for (unsigned i = 0; i < CLIENTS; i++) {
        Kv__Reply *reply = machine_rig_write(&rig, &request);

        clients[i] = (struct client){.session = reply->session_open->session_id};
        kv__reply__free_unpacked(reply, NULL);
    }
}

static void who_waits_longest_is_served_first(void **state)
{
    struct kv_test_seeds seeds = kv_test_seeds(40);

    (void)state;
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++) {
        print_message("seed %" PRIu64 "\n", seed);
        machine_rig_open(&rig, seed);
        rig.is_still = true;
        memset(n_items, 0, sizeof n_items);
        last_turn = 0;
        last_item = 0;
        open_sessions();
        kv_machine_on_wake(rig.machine, on_wake, NULL);
        for (unsigned i = 0; i < STEPS; i++) {
            struct client *client = &clients[rnd(CLIENTS)];

            told[0] = expected[0] = '\0';
            if (rnd(2) && client->turn == 0) {
                ask(client);
            } else {
                add(rnd(KEYS));
            }
            assert_string_equal(told, expected);
            kv_machine_check_invariants(rig.machine);
            if (rnd(30) == 0) {
                reload();
            }
        }
        machine_rig_close(&rig);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(who_waits_longest_is_served_first)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
