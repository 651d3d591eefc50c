/* Random commands for streams and groups against a model in plain arrays: each reply, each waiter
 * that is served, and the whole content after each step. Trims and destroyed groups leave garbage,
 * and a snapshot takes the machine's place now and then. KV_SEED replays one run. */
#include "server/machine/state/internal.h"
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/machine/request_text.h"
#include "tests/support/c/seeds.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* The id n is (n / 4)-(n % 4). */
enum { KEYS = 2, GROUPS = 2, CONSUMERS = 3, CLIENTS = 4, IDS = 80, STEPS = 300, TEXT = 30000 };
#define ID "{ ms: %d sequence: %d } "
#define OF(n) (n) / 4, (n) % 4

struct pending {
    bool is_there;
    int consumer, deliveries;
    int64_t delivered_ms;
};
struct group {
    bool is_there;
    int last;
    bool has_consumer[CONSUMERS];
    int64_t seen_ms[CONSUMERS], active_ms[CONSUMERS];
    struct pending pending[IDS];
};
struct stream {
    bool is_there;
    int last, max_deleted, added;
    bool has[IDS];
    struct group groups[GROUPS];
};

/* A read of the keys from first_key on. */
struct read {
    int first_key, n_keys;
    int group; /* -1: none */
    int consumer, limit;
    int after[KEYS]; /* -1: new entries */
    bool no_ack;
};
struct client {
    uint64_t session, sequence;
    uint64_t turn; /* 0: it does not wait */
    bool is_parked;
    struct read read;
    char request[512];
    Kv__Reply *served;
};

static struct stream streams[KEYS];
static struct client clients[CLIENTS];
static uint64_t last_turn, current_seed;
static struct machine_rig rig;
static char expected[TEXT];
static unsigned n_served, n_ended, n_with_garbage;

static int rnd(int below)
{
    return (int)machine_rig_random(&rig, (uint64_t)below);
}

static void KV_PRINTF(2, 3) say(char *text, const char *format, ...)
{
    const size_t size = strlen(text);
    va_list arguments;

    va_start(arguments, format);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): wrong for a file that is built twice */
    (void)vsprintf(text + size, format, arguments);
    va_end(arguments);
}

/* ---------------------------------------------------------------- the machine */

static void capture(void *arg, Kv__Reply *reply)
{
    const size_t size = kv__reply__get_packed_size(reply);
    uint8_t *packed = malloc(size + 1);

    kv__reply__pack(reply, packed);
    *(Kv__Reply **)arg = kv__reply__unpack(NULL, size, packed);
    free(packed);
}

static void on_wake(void *arg, void *tag, Kv__Reply *reply)
{
    struct client *client = tag;

    (void)arg;
    assert_null(client->served);
    capture(&client->served, reply);
}

static void tag(struct client *client)
{
    Kv__SessionStamp stamp = KV__SESSION_STAMP__INIT;

    stamp.session_id = client->session;
    stamp.sequence = client->sequence;
    (void)kv_machine_tag_waiter(rig.machine, &stamp, client);
}

/* Takes the request. Returns NULL if it waits. */
static Kv__Reply *send(Kv__Request *request)
{
    Kv__Reply *reply = NULL;

    if (kv_command_classify(request) == KV_COMMAND_READ) {
        reply = machine_rig_read(&rig, request);
    } else {
        assert_int_equal(
            kv_machine_begin(rig.machine, ++rig.log_index, rig.version, rig.cluster_time_ms), 0);
        if (!kv_machine_execute(rig.machine, request, capture, &reply)) {
            tag(&clients[request->session->session_id - 1]);
        }
        kv_machine_end(rig.machine);
    }
    kv__request__free_unpacked(request, NULL);
    return reply;
}

/* Takes the reply. The model has no entries_read: machine_streams_test.c checks that. */
static void assert_reply(Kv__Reply *reply, const char *text)
{
    static uint8_t got[TEXT], wanted[TEXT];
    Kv__Reply *model = message_of(&kv__reply__descriptor, text);
    Kv__Reply bare;

    assert_non_null(reply);
    bare = *reply;
    bare.revision = 0;
    bare.message = model->message;
    bare.hint = NULL;
    if (reply->result_case == KV__REPLY__RESULT_STREAM_DUMP) {
        for (size_t i = 0; i < reply->stream_dump->content->n_groups; i++) {
            reply->stream_dump->content->groups[i]->entries_read = 0;
        }
    }
    if (kv__reply__pack(&bare, got) != kv__reply__pack(model, wanted) ||
        memcmp(got, wanted, kv__reply__get_packed_size(model)) != 0) {
        fail_msg("KV_SEED=%" PRIu64 ": code %d (%s), not: %s",
                 current_seed,
                 (int)reply->code,
                 reply->message,
                 text);
    }
    kv__reply__free_unpacked(model, NULL);
    kv__reply__free_unpacked(reply, NULL);
}

#define CHECK(...) assert_reply(send(request_of(__VA_ARGS__)), expected)
#define DO(...) kv__reply__free_unpacked(send(request_of(__VA_ARGS__)), NULL)

/* ---------------------------------------------------------------- the model */

static void refuse(Kv__Code code)
{
    (void)sprintf(expected, "code: %d", (int)code);
}

static void say_entry(char *text, int id)
{
    say(text, "entries { id " ID "pairs: 'n' pairs: '%d' } ", OF(id), id);
}

static void say_pending(char *text, int id, const struct pending *pending)
{
    say(text,
        "pending { id " ID "consumer: 'c%d' delivered_ms: %" PRId64 " deliveries: %d } ",
        OF(id),
        pending->consumer,
        pending->delivered_ms,
        pending->deliveries);
}

static int length_of(const struct stream *stream)
{
    int n = 0;

    for (int id = 0; id < IDS; id++) {
        n += stream->has[id];
    }
    return n;
}

static bool has_after(const struct stream *stream, int after)
{
    return memchr(stream->has + after + 1, true, (size_t)(IDS - after - 1)) != NULL;
}

static void see(struct group *group, int consumer, bool is_active)
{
    if (is_active || !group->has_consumer[consumer]) {
        group->active_ms[consumer] = is_active ? rig.cluster_time_ms : -1;
    }
    group->has_consumer[consumer] = true;
    group->seen_ms[consumer] = rig.cluster_time_ms;
}

/* Returns how many entries it has read. */
static int read_key(const struct read *read, int key, char *text)
{
    struct stream *stream = &streams[key];
    struct group *group = read->group < 0 ? NULL : &stream->groups[read->group];
    const bool is_again = group && read->after[key] >= 0;
    int id = read->after[key] >= 0 ? read->after[key] : group ? group->last : stream->last;
    int n = 0;

    while (++id < IDS && (read->limit == 0 || n < read->limit)) {
        struct pending *pending = group ? &group->pending[id] : NULL;

        if (is_again ? !pending->is_there || pending->consumer != read->consumer
                     : !stream->has[id]) {
            continue;
        }
        n++;
        if (!stream->has[id]) {
            say(text, "entries { id " ID "deleted: 1 } ", OF(id));
            continue;
        }
        say_entry(text, id);
        if (is_again || (group && !read->no_ack)) {
            *pending = (struct pending){
                true, read->consumer, is_again ? pending->deliveries + 1 : 1, rig.cluster_time_ms};
        }
        if (group && !is_again) {
            group->last = id;
        }
    }
    if (group) {
        see(group, read->consumer, n > 0 && !is_again && !read->no_ack);
    }
    return n;
}

static void expect_read(const struct read *read)
{
    static char entries[TEXT];

    (void)sprintf(expected, "%s { ", read->group < 0 ? "stream_read" : "group_read");
    for (int key = read->first_key; key < read->first_key + read->n_keys; key++) {
        if (read->group >= 0 && !streams[key].groups[read->group].is_there) {
            refuse(KV__CODE__NOT_FOUND);
            return;
        }
    }
    for (int key = read->first_key; key < read->first_key + read->n_keys; key++) {
        entries[0] = '\0';
        if (read_key(read, key, entries) > 0 || (read->group >= 0 && read->after[key] >= 0)) {
            say(expected, "streams { %s key: 'k%d' } ", entries, key);
        }
    }
    say(expected, "}");
}

static bool is_due(const struct read *read)
{
    for (int key = read->first_key; key < read->first_key + read->n_keys; key++) {
        const struct stream *stream = &streams[key];
        const struct group *group = read->group < 0 ? NULL : &stream->groups[read->group];

        if (group ? !group->is_there || read->after[key] >= 0 || has_after(stream, group->last)
                  : read->after[key] >= 0 && has_after(stream, read->after[key])) {
            return true;
        }
    }
    return false;
}

/* Of the waiters that have an answer, the one that has waited longest gets it first. */
static void check_served(void)
{
    for (;;) {
        struct client *next = NULL;

        for (struct client *client = clients; client < clients + CLIENTS; client++) {
            if (client->turn && !client->is_parked && is_due(&client->read) &&
                (!next || client->turn < next->turn)) {
                next = client;
            }
        }
        if (!next) {
            break;
        }
        expect_read(&next->read);
        *(expected[0] == 'c' ? &n_ended : &n_served) += 1;
        assert_reply(next->served, expected);
        next->served = NULL;
        next->turn = 0;
    }
    for (int i = 0; i < CLIENTS; i++) {
        assert_null(clients[i].served);
    }
}

static void expect_dump(const struct stream *stream)
{
    if (!stream->is_there) {
        refuse(KV__CODE__NOT_FOUND);
        return;
    }
    (void)sprintf(expected,
                  "stream_dump { content { last_id " ID "max_deleted_id " ID "entries_added: %d ",
                  OF(stream->last),
                  OF(stream->max_deleted),
                  stream->added);
    for (int id = 0; id < IDS; id++) {
        if (stream->has[id]) {
            say_entry(expected, id);
        }
    }
    for (int g = 0; g < GROUPS; g++) {
        const struct group *group = &stream->groups[g];

        if (!group->is_there) {
            continue;
        }
        say(expected, "groups { name: 'g%d' last_id " ID, g, OF(group->last));
        for (int c = 0; c < CONSUMERS; c++) {
            if (group->has_consumer[c]) {
                say(expected,
                    "consumers { name: 'c%d' seen_ms: %" PRId64 " active_ms: %" PRId64 " } ",
                    c,
                    group->seen_ms[c],
                    group->active_ms[c]);
            }
        }
        for (int id = 0; id < IDS; id++) {
            if (group->pending[id].is_there) {
                say_pending(expected, id, &group->pending[id]);
            }
        }
        say(expected, "} ");
    }
    say(expected, "} }");
}

/* ---------------------------------------------------------------- steps */

/* What a step is about. */
struct step {
    int key, g, consumer, id;
    struct stream *stream;
    struct group *group;
};

static void add(const struct step *step)
{
    struct stream *stream = step->stream;
    const int id = rnd(8) == 0 ? 1 + step->id : stream->last + 1 + rnd(2);

    if (id >= IDS) {
        return;
    }
    if (id > stream->last) {
        stream->is_there = stream->has[id] = true;
        stream->last = id;
        stream->added++;
        say(expected, "stream_add { id " ID "length: %d }", OF(id), length_of(stream));
    } else {
        refuse(KV__CODE__CONDITION_FAILED);
    }
    CHECK("stream_add { key: 'k%d' id " ID "pairs: 'n' pairs: '%d' }", step->key, OF(id), id);
}

/* So little work is allowed that most of the garbage stays for later entries. */
static void check_with_garbage(const char *request)
{
    rig.machine->settings.work_elements = rig.machine->waiters.n > 0 ? KV_WORK_ELEMENTS_DEFAULT : 2;
    CHECK("%s", request);
    rig.machine->settings.work_elements = KV_WORK_ELEMENTS_DEFAULT;
}

static void trim(const struct step *step)
{
    const int max_length = rnd(2) ? rnd(12) : -1;
    const int limit = rnd(3) ? 0 : 1 + rnd(5);
    char request[256] = "";
    int n = 0;

    for (int id = 0; id < IDS && (limit == 0 || n < limit); id++) {
        if (step->stream->has[id] &&
            (max_length >= 0 ? length_of(step->stream) > max_length : id < step->id)) {
            step->stream->has[id] = false;
            n++;
        }
    }
    say(expected, "stream_trim { count: %d }", n);
    say(request, "stream_trim { key: 'k%d' trim { limit: %d ", step->key, limit);
    if (max_length >= 0) {
        say(request, "max_length: %d } }", max_length);
    } else {
        say(request, "min_id " ID "} }", OF(step->id));
    }
    check_with_garbage(request);
}

static void delete_entry(const struct step *step)
{
    struct stream *stream = step->stream;

    say(expected, "stream_delete { count: %d }", stream->has[step->id]);
    if (stream->has[step->id] && step->id > stream->max_deleted) {
        stream->max_deleted = step->id;
    }
    stream->has[step->id] = false;
    CHECK(
        "stream_delete { key: 'k%d' ids " ID "ids " ID "}", step->key, OF(step->id), OF(step->id));
}

static void range(const struct step *step)
{
    const int max = rnd(IDS), limit = rnd(6), descending = rnd(2);

    say(expected, "stream_range { ");
    for (int i = step->id, n = 0; i <= max && (limit == 0 || n < limit); i++) {
        const int id = descending ? max - (i - step->id) : i;

        if (step->stream->has[id]) {
            say_entry(expected, id);
            n++;
        }
    }
    say(expected, "}");
    CHECK("stream_range { key: 'k%d' min " ID "max " ID "limit: %d descending: %d }",
          step->key,
          OF(step->id),
          OF(max),
          limit,
          descending);
}

static void set_group(const struct step *step)
{
    const int action = rnd(3) ? KV__GROUP_ACTION__GROUP_CREATE : 1 + rnd(2);
    const bool creates = action == KV__GROUP_ACTION__GROUP_CREATE;
    const bool destroys = action == KV__GROUP_ACTION__GROUP_DESTROY;
    char request[256] = "";

    step->stream->is_there |= creates;
    if (destroys && step->stream->is_there) {
        say(expected, "group_set { done: %d }", step->group->is_there);
        *step->group = (struct group){0};
    } else if (creates == step->group->is_there) {
        refuse(creates ? KV__CODE__EXISTS : KV__CODE__NOT_FOUND);
    } else {
        say(expected, "group_set { done: 1 }");
        step->group->is_there = true;
        step->group->last = step->id;
    }
    say(request,
        "group_set { key: 'k%d' group: 'g%d' action: %d create_stream: 1 last_id " ID "}",
        step->key,
        step->g,
        action,
        OF(step->id));
    check_with_garbage(request);
}

static void remove_consumer(const struct step *step)
{
    int n = 0;

    for (int id = 0; id < IDS; id++) {
        struct pending *pending = &step->group->pending[id];

        if (pending->is_there && pending->consumer == step->consumer) {
            pending->is_there = false;
            n++;
        }
    }
    step->group->has_consumer[step->consumer] = false;
    say(expected, "group_consumer { count: %d }", n);
    if (!step->group->is_there) {
        refuse(KV__CODE__NOT_FOUND);
    }
    CHECK("group_consumer { key: 'k%d' group: 'g%d' consumer: 'c%d' remove: 1 }",
          step->key,
          step->g,
          step->consumer);
}

static void acknowledge(const struct step *step)
{
    say(expected, "group_ack { count: %d }", step->group->pending[step->id].is_there);
    step->group->pending[step->id].is_there = false;
    CHECK("group_ack { key: 'k%d' group: 'g%d' ids " ID "}", step->key, step->g, OF(step->id));
}

static void claim(const struct step *step)
{
    const int scan = rnd(3), min_idle_ms = rnd(2) * rnd(60);
    int id = step->id, n = 0;
    char ids[64] = "";

    say(expected, "group_claim { ");
    for (int looked = 0; id < IDS && (scan > 0 || id == step->id); id++) {
        struct pending *pending = &step->group->pending[id];

        if (!pending->is_there) {
            continue;
        }
        if (scan > 0 && (n == scan || looked++ == 10 * scan)) {
            break;
        }
        if (!step->stream->has[id]) {
            pending->is_there = false;
            say(expected, "deleted " ID, OF(id));
            n++;
        } else if (rig.cluster_time_ms - pending->delivered_ms >= min_idle_ms) {
            *pending = (struct pending){
                true, step->consumer, pending->deliveries + 1, rig.cluster_time_ms};
            see(step->group, step->consumer, true);
            say_entry(expected, id);
            n++;
        }
    }
    if (scan > 0) {
        say(expected, "next " ID, OF(id % IDS));
    }
    say(expected, "}");
    if (step->group->is_there) {
        see(step->group, step->consumer, false);
    } else {
        refuse(KV__CODE__NOT_FOUND);
    }
    say(ids, "%s " ID, scan > 0 ? "start" : "ids", OF(step->id));
    CHECK("group_claim { key: 'k%d' group: 'g%d' consumer: 'c%d' min_idle_ms: %d scan: %d %s}",
          step->key,
          step->g,
          step->consumer,
          min_idle_ms,
          scan,
          ids);
}

static void list_pending(const struct step *step)
{
    const bool is_of_all = rnd(2);
    char consumer[32] = "";

    say(expected, "group_pending { now_ms: %" PRId64 " ", rig.cluster_time_ms);
    for (int id = step->id; id < IDS; id++) {
        const struct pending *pending = &step->group->pending[id];

        if (pending->is_there && (is_of_all || pending->consumer == step->consumer)) {
            say_pending(expected, id, pending);
        }
    }
    say(expected, "}");
    if (!step->group->is_there) {
        refuse(KV__CODE__NOT_FOUND);
    }
    if (!is_of_all) {
        say(consumer, "consumer: 'c%d'", step->consumer);
    }
    DO("touch { keys: 'none' }"); /* a read has the time of the last entry */
    CHECK("group_pending { key: 'k%d' group: 'g%d' min " ID "%s }",
          step->key,
          step->g,
          OF(step->id),
          consumer);
}

static void write_read(struct client *client, bool blocks)
{
    const struct read *read = &client->read;
    char *text = client->request;

    text[0] = '\0';
    if (blocks) {
        client->sequence++;
        say(text,
            "session { session_id: %" PRIu64 " sequence: %" PRIu64 " } ",
            client->session,
            client->sequence);
    }
    if (read->group < 0) {
        say(text, "stream_read { ");
    } else {
        say(text, "group_read { group: 'g%d' consumer: 'c%d' ", read->group, read->consumer);
        say(text, "no_ack: %d ", read->no_ack);
    }
    for (int key = read->first_key; key < read->first_key + read->n_keys; key++) {
        const int after = read->after[key];

        say(text, "keys: 'k%d' positions { from: %d id " ID "} ", key, after < 0, OF(abs(after)));
    }
    say(text, "limit: %d block_ms: %d }", read->limit, blocks ? 100000 : 0);
}

static void read_or_park(const struct step *step)
{
    struct client *client = &clients[rnd(CLIENTS)];
    struct read *read = &client->read;
    const bool blocks = rnd(3) == 0;

    if (client->is_parked) {
        assert_null(send(request_of("%s", client->request)));
        client->is_parked = false;
        return;
    }
    if (client->turn) {
        DO("session_park { all: 1 }");
        for (int i = 0; i < CLIENTS; i++) {
            clients[i].is_parked = clients[i].turn != 0;
        }
        return;
    }
    *read = (struct read){step->key,
                          1 + rnd(KEYS - step->key),
                          rnd(4) ? step->g : -1,
                          step->consumer,
                          rnd(4),
                          {0},
                          0};
    read->no_ack = rnd(8) == 0;
    for (int key = 0; key < KEYS; key++) {
        read->after[key] = rnd(4) ? -1 : step->id;
    }
    write_read(client, blocks);
    if (!blocks || is_due(read)) {
        expect_read(read);
        CHECK("%s", client->request);
        return;
    }
    expect_read(read); /* it sees the consumer */
    assert_null(send(request_of("%s", client->request)));
    client->turn = ++last_turn;
    for (int key = 0; key < KEYS && read->group < 0; key++) {
        read->after[key] = read->after[key] < 0 ? streams[key].last : read->after[key];
    }
}

/* Copies a stream as it was at a revision to the key "z", in small pieces. */
static void copy_in_pieces(int key, int64_t revision)
{
    Kv__Request *dump = request_of(
        "stream_dump { key: 'k%d' at_revision: %" PRId64 " limit: %d }", key, revision, 1 + rnd(9));
    Kv__Request *load = request_of("stream_load { key: 'z' replace: 1 }");
    Kv__Reply *piece = NULL;

    do {
        Kv__Reply *former = piece;

        piece = machine_rig_read(&rig, dump);
        kv__reply__free_unpacked(former, NULL);
        assert_int_equal(piece->code, KV__CODE__OK);
        load->stream_load->content = piece->stream_dump->content;
        machine_rig_expect(&rig, load, KV__CODE__OK);
        load->stream_load->replace = false;
        dump->stream_dump->cursor = piece->stream_dump->cursor;
    } while (piece->stream_dump->more);
    load->stream_load->content = NULL;
    dump->stream_dump->cursor = (ProtobufCBinaryData){0, NULL};
    kv__reply__free_unpacked(piece, NULL);
    kv__request__free_unpacked(dump, NULL);
    kv__request__free_unpacked(load, NULL);
}

static void change_key(const struct step *step)
{
    const int what = rnd(4), other = 1 - step->key;

    if (what == 0) {
        DO("delete { keys: 'k%d' }", step->key);
    } else if (what < 3) {
        DO("%s { key: 'k%d' to: 'k%d' }", what == 1 ? "rename" : "copy", step->key, other);
        streams[other] = step->stream->is_there ? *step->stream : streams[other];
    } else {
        /* The last operation fails, and all is taken back. */
        refuse(KV__CODE__NOT_FOUND);
        CHECK(
            "txn { then { stream_add { key: 'k%d' pairs: 'a' pairs: 'b' trim { max_length: 1 } } }"
            "then { group_set { key: 'k%d' group: 'g%d' action: 2 } } then { get { key: 'no' } } }",
            step->key,
            step->key,
            step->g);
    }
    if (what < 2) {
        *step->stream = (struct stream){0};
    }
}

static void take_step(void)
{
    static const struct {
        void (*take)(const struct step *step);
        int weight;
    } kinds[] = {{add, 25},
                 {read_or_park, 30},
                 {set_group, 10},
                 {trim, 4},
                 {delete_entry, 4},
                 {range, 4},
                 {remove_consumer, 1},
                 {acknowledge, 6},
                 {claim, 8},
                 {list_pending, 4},
                 {change_key, 4}};
    struct step step = {.key = rnd(KEYS), .g = rnd(GROUPS), .consumer = rnd(CONSUMERS)};
    size_t i = 0;

    step.stream = &streams[step.key];
    step.group = &step.stream->groups[step.g];
    step.id = rnd(step.stream->last + 3) % (IDS - 1);
    for (int left = rnd(100); left >= kinds[i].weight; i++) {
        left -= kinds[i].weight;
    }
    rig.cluster_time_ms += rnd(3);
    expected[0] = '\0';
    kinds[i].take(&step);
    check_served();
    kv_machine_check_invariants(rig.machine);
    n_with_garbage += kv_tree_count(&rig.machine->store.deadlines) > 0;
    for (int key = 0; key < KEYS; key++) {
        expect_dump(&streams[key]);
        CHECK("stream_dump { key: 'k%d' }", key);
    }
}

static void adopt_machine(void)
{
    rig.machine->expire_per_entry = 1;
    kv_machine_on_wake(rig.machine, on_wake, NULL);
    for (int i = 0; i < CLIENTS; i++) {
        tag(&clients[i]);
    }
}

static void run(uint64_t seed)
{
    static struct stream past;
    int64_t past_revision = 0;

    machine_rig_open(&rig, seed);
    rig.is_still = true;
    rig.checks = false;
    memset(streams, 0, sizeof streams);
    past.is_there = false;
    for (int i = 0; i < CLIENTS; i++) {
        Kv__Reply *reply = send(request_of("session_open { }"));

        clients[i] = (struct client){.session = reply->session_open->session_id};
        kv__reply__free_unpacked(reply, NULL);
    }
    adopt_machine();
    for (int i = 1; i <= STEPS; i++) {
        take_step();
        if (rnd(60) == 0) {
            machine_rig_reload(&rig);
            adopt_machine();
        }
        if (i % 50 == 0 && past.is_there) {
            copy_in_pieces(0, past_revision);
            expect_dump(&past);
            CHECK("stream_dump { key: 'z' }");
            DO("compact { revision: %" PRId64 " }", past_revision);
        }
        if (i % 50 == 25) {
            past = streams[0];
            past_revision = kv_machine_revision(rig.machine);
        }
    }
    machine_rig_close(&rig);
}

static void streams_are_as_the_model(void **state)
{
    const struct kv_test_seeds seeds = kv_test_seeds(12);

    (void)state;
    for (uint64_t seed = seeds.first; seed <= seeds.last; seed++) {
        run(current_seed = seed);
    }
    assert_true(seeds.last - seeds.first < 10 || (n_served && n_ended && n_with_garbage));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(streams_are_as_the_model)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
