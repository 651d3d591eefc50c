/* Short and long history against a complete one (docs/internals/history/classes.md).
 *
 * Three machines get the same writes. One keeps everything. The subject and its replica cut short
 * history; the replica frees slowly, packs nothing and is often loaded from its snapshot. Each past
 * read and each watch of the subject equals that of the complete history, or is COMPACTED.
 * COMPACTED is wrong for long, protected and quiet keys, and for a held revision. */
#include "server/machine/events/survey.h"
#include "tests/support/c/machine/machine_calls.h"
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/machine/request_text.h"
#include "tests/support/c/random.h"
#include "tests/support/c/seeds.h"

#include "server/machine/events/events.h"
#include "server/machine/machine.h"
#include "server/machine/snapshot/snapshot.h"
#include "server/machine/state/internal.h"
#include "server/machine/state/retention.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { STEPS = 260, QUERIES = 3, KEYS_OF_GROUP = 12, KEY_BYTES = 140, REVISIONS_MAX = 8 * STEPS };
enum kind { STRING, HASH, LIST, ZSET, STREAM, PAGED, KINDS };
/* PROTECTED keys are written as those of BOTH. QUIET ones get a few short strings. */
enum writers { LONG_ONLY, SHORT_ONLY, BOTH, PROTECTED, QUIET };
enum { QUIET_WRITES_MAX = 6, QUIET_BUDGET = 60000 };

/* In the order of the keys. The keys of the last group are too long for zones to part them. */
static const struct {
    const char *prefix;
    enum writers writers;
} groups[] = {
    {"app/", LONG_ONLY},
    {"c0/", SHORT_ONLY},
    {"c1/", SHORT_ONLY},
    {"c2/", QUIET},
    {"cfg/", LONG_ONLY},
    {"cz/", SHORT_ONLY},
    {"mix/", BOTH},
    {"own/", PROTECTED},
    {"x23456789-123456789-123456789-123456789-123456789-123456789-123456789-123456789-123456789-"
     "123456789-123456789-123456789/",
     BOTH},
};
enum { N_GROUPS = sizeof groups / sizeof groups[0], N_KEYS = N_GROUPS * KEYS_OF_GROUP };

struct world {
    struct machine_rig full, subject, replica;
    struct kv_arena arena;
    uint64_t random;
    size_t zones_max, patterns_max;
    uint64_t budget;
    unsigned n_quiet_writes;
    int64_t held_revision, held_until_ms; /* of the last lasting hold */
    int64_t upgrade_revision;             /* up to here the machine had version 12 */
    char keys[N_KEYS + 1][KEY_BYTES];     /* ascending; the last one is only a bound */
    bool is_tainted[N_KEYS];              /* the promise for long keys does not cover it */
    int64_t floors[N_KEYS];
    int64_t dates[REVISIONS_MAX];
};

static struct {
    uint64_t archived_reads, archived_events, surveyed, compacted, promised, fragments, quiet,
        protected, held;
} seen;

static unsigned below(struct world *world, uint64_t n)
{
    return (unsigned)kv_test_random_below(&world->random, n);
}

static void assert_same(const void *a, const void *b)
{
    const size_t size = protobuf_c_message_get_packed_size(a);
    uint8_t *packed = malloc(2 * size + 1);

    assert_int_equal(protobuf_c_message_get_packed_size(b), size);
    protobuf_c_message_pack(a, packed);
    protobuf_c_message_pack(b, packed + size);
    assert_memory_equal(packed, packed + size, size);
    free(packed);
}

static void lower_limits(const struct world *world, struct kv_machine *machine)
{
    machine->store.past.short_bytes_min = world->budget;
    machine->store.past.patterns.max = world->patterns_max;
    machine->store.past.work_per_entry = 8;
    machine->store.past.zones.max = world->zones_max;
    machine->store.elements_direct = 16;
}

/* ---------------------------------------------------------------- writes */

static void note_dates(struct world *world)
{
    const struct kv_machine *machine = world->full.machine;

    assert_true(machine->store.revision < REVISIONS_MAX);
    for (int64_t r = machine->store.revision; r > 1 && world->dates[r] == 0; r--) {
        world->dates[r] = kv_retention_date(machine);
    }
}

/* A request that is not for the complete history changes no key, but lets keys expire. So that
 * machine gets an entry too. */
static void write_all(struct world *world, Kv__Request *request, bool is_for_full)
{
    Kv__Reply *reply = machine_rig_write(&world->subject, request);
    Kv__Reply *same = machine_rig_write(&world->replica, request);

    assert_same(reply, same);
    assert_int_equal(world->subject.machine->store.work, world->replica.machine->store.work);
    kv__reply__free_unpacked(same, NULL);
    if (is_for_full) {
        same = machine_rig_write(&world->full, request);
        assert_same(reply, same);
        kv__reply__free_unpacked(same, NULL);
    } else if (request->command_case == KV__REQUEST__COMMAND_TXN) {
        kv__reply__free_unpacked(machine_rig_write(&world->full, request), NULL);
    } else {
        machine_rig_expect(&world->full, call_delete(&world->arena, "no", false), KV__CODE__OK);
    }
    kv__reply__free_unpacked(reply, NULL);
    note_dates(world);
}

static void write_text(struct world *world, Kv__Request *request)
{
    write_all(world, request, false);
    kv__request__free_unpacked(request, NULL);
}

static Kv__Request *draw_stream_add(struct world *world, const char *key)
{
    static Kv__Request *last[8];
    static size_t n;
    Kv__Request **slot = &last[n++ % 8];

    if (*slot) {
        kv__request__free_unpacked(*slot, NULL);
    }
    *slot = request_of("stream_add { key: '%s' pairs: 'f' pairs: 'v%u' }", key, below(world, 99));
    return *slot;
}

static Kv__Request *draw_change(struct world *world, unsigned k)
{
    static const char *const values[] = {"", "a", "bb", "a longer value, which counts for more"};
    struct kv_arena *arena = &world->arena;
    const char *key = world->keys[k], *value = values[below(world, 4)];
    const unsigned n = below(world, 4) ? 1 + below(world, 5) : 130 + below(world, 10);
    const unsigned first = below(world, 20);
    const bool adds = below(world, 3) > 0;

    switch (below(world, 12) ? k % KINDS : STRING) {
    case HASH:
        return !adds             ? call_hash_delete(arena, key, first, n)
               : below(world, 6) ? call_hash_set(arena, key, first, n, value)
                                 : call_hash_set_ttl(arena, key, first, n, 1500);
    case LIST:
        return (adds ? call_list_push : call_list_pop)(arena, key, below(world, 2), n);
    case ZSET:
        return adds ? call_zset_add(arena, key, first, n) : call_zset_pop(arena, key, n);
    case STREAM:
        return draw_stream_add(world, key);
    case PAGED:
        return call_set_range(arena, key, (uint64_t)below(world, 5) * 5000, values[1 + adds]);
    default:
        return adds ? call_put(arena, key, value) : call_put_ttl(arena, key, value, 2000);
    }
}

/* Returns a key that such a writer may write. Some keys are hot. */
static unsigned draw_key(struct world *world, bool is_short)
{
    unsigned group;

    do {
        group = below(world, N_GROUPS);
    } while (groups[group].writers == (is_short ? LONG_ONLY : SHORT_ONLY) ||
             groups[group].writers == QUIET);
    return group * KEYS_OF_GROUP + below(world, below(world, 2) ? KINDS : KEYS_OF_GROUP);
}

static enum writers writers_of(unsigned k)
{
    return groups[k / KEYS_OF_GROUP].writers;
}

/* Notes that a short writer changes the key. */
static void taint(struct world *world, unsigned k)
{
    world->is_tainted[k] |=
        writers_of(k) != PROTECTED || world->subject.version < KV_SINCE_QUIET_HISTORY;
}

static void write_quiet_key(struct world *world)
{
    unsigned k;
    Kv__Request *request;

    do {
        k = below(world, N_KEYS);
    } while (writers_of(k) != QUIET || k % KEYS_OF_GROUP > 2);
    request = below(world, 4) ? call_put(&world->arena, world->keys[k], "quiet")
                              : call_delete(&world->arena, world->keys[k], false);
    request->by_redis = true;
    write_all(world, request, true);
    world->n_quiet_writes++;
}

static Kv__Request *draw_operation(struct world *world, bool is_short)
{
    const unsigned k = draw_key(world, is_short), choice = below(world, 100);
    unsigned to;

    /* A deletion by any writer leaves long keys their history. */
    if (choice < 3) {
        return call_delete_prefix(&world->arena, groups[below(world, N_GROUPS)].prefix);
    }
    if (choice < 18) {
        return call_delete(&world->arena, world->keys[k], false);
    }
    if (choice < 24) {
        to = draw_key(world, is_short);
        world->is_tainted[k] = true;
        if (is_short) {
            taint(world, to);
        }
        return call_rename(&world->arena, world->keys[k], world->keys[to], false);
    }
    if (is_short) {
        taint(world, k);
    }
    return draw_change(world, k);
}

static void write_by_chance(struct world *world)
{
    const bool is_short = below(world, 2);
    Kv__Request *request = draw_operation(world, is_short);

    if (below(world, 4) == 0) {
        request = call_then(&world->arena, call_txn(&world->arena), request);
        for (unsigned n = 1 + below(world, 4); n > 0; n--) {
            request = call_then(&world->arena, request, draw_operation(world, is_short));
        }
    }
    *(below(world, 2) ? &request->by_redis : &request->is_short) = is_short;
    write_all(world, request, true);
}

/* Returns a revision from a little before the long history on. */
static int64_t draw_revision(struct world *world)
{
    const struct kv_store *store = &world->subject.machine->store;
    const int64_t low = kv_store_long_oldest(store) > 2 ? kv_store_long_oldest(store) - 1 : 1;

    return low + below(world, (uint64_t)(store->revision - low + 1));
}

static void hold(struct world *world)
{
    const int64_t ms = 1000 * (1 + below(world, 60));

    world->held_revision = world->subject.machine->store.revision;
    world->held_until_ms = world->subject.cluster_time_ms + ms;
    write_text(world,
               request_of("history_hold { revision: %" PRId64 " lasts_ms: %" PRId64 " }",
                          world->held_revision,
                          ms));
}

static void administer(struct world *world)
{
    const int64_t revision = draw_revision(world);

    switch (below(world, 40)) {
    case 0:
        write_text(world,
                   request_of("compact { revision: %" PRId64 " with_events: %u }",
                              revision,
                              below(world, 2)));
        break;
    case 1:
    case 2:
        write_text(world, request_of("compact { revision: %" PRId64 " short_only: 1 }", revision));
        world->held_until_ms = 0;
        break;
    case 7:
        if (below(world, 4) == 0 && world->subject.version >= KV_SINCE_QUIET_HISTORY) {
            hold(world);
        }
        break;
    case 8:
        if (world->n_quiet_writes < QUIET_WRITES_MAX) {
            write_quiet_key(world);
        }
        break;
    case 3:
        if (below(world, 4) == 0) {
            write_text(world, request_of("history_hold { revision: %" PRId64 " }", revision));
        }
        break;
    case 6:
        if (below(world, 4) == 0) {
            write_text(world, request_of("config_set { name: 'short-history' value: 0 }"));
            write_by_chance(world);
            write_text(world, request_of("config_set { name: 'short-history' value: 1 }"));
        }
        break;
    case 4:
    case 5:
        machine_rig_reload(&world->replica);
        lower_limits(world, world->replica.machine);
        world->replica.machine->reclaim_per_entry = 1;
        break;
    default:
        break;
    }
}

/* ---------------------------------------------------------------- reads */

/* The keys [first, end). */
struct span {
    unsigned first, end;
    char text[3 * KEY_BYTES]; /* as a KeyRange */
};

static struct span draw_span(struct world *world)
{
    const unsigned choice = below(world, 10), k = below(world, N_KEYS);
    struct span span = {k, k + 1, ""};

    if (choice < 4) {
        span.first = k / KEYS_OF_GROUP * KEYS_OF_GROUP;
        span.end = span.first + KEYS_OF_GROUP;
        snprintf(span.text,
                 sizeof span.text,
                 "range { start: '%s' special: 1 }",
                 groups[k / KEYS_OF_GROUP].prefix);
    } else if (choice < 7) {
        snprintf(span.text, sizeof span.text, "range { start: '%s' }", world->keys[k]);
    } else {
        span.end = k + 1 + below(world, choice == 9 || N_KEYS - k < 4 ? N_KEYS - k : 4);
        snprintf(span.text,
                 sizeof span.text,
                 "range { start: '%s' end: '%s' }",
                 world->keys[k],
                 world->keys[span.end]);
    }
    return span;
}

/* Takes the request. Returns whether the subject has answered it. */
static bool compare_read(struct world *world, Kv__Request *request, int64_t revision)
{
    Kv__Reply *reply = machine_rig_read(&world->subject, request);
    Kv__Reply *truth = machine_rig_read(&world->full, request);
    const bool is_answered = reply->code != KV__CODE__COMPACTED;
    const int64_t oldest = kv_machine_oldest_revision(world->subject.machine);

    if (!is_answered) {
        assert_in_range(reply->hint->oldest_revision, revision + 1, oldest);
    } else if (request->command_case == KV__REQUEST__COMMAND_DIGEST) {
        assert_int_equal(reply->digest->hash, truth->digest->hash);
        assert_int_equal(reply->digest->keys, truth->digest->keys);
    } else {
        assert_same(reply, truth);
    }
    seen.compacted += !is_answered;
    seen.archived_reads += is_answered && revision < oldest;
    /* In a write, its work must be the same on each node. */
    if (below(world, 8) == 0 && request->command_case != KV__REQUEST__COMMAND_DIGEST) {
        Kv__Request *txn = call_then(&world->arena, call_txn(&world->arena), request);

        write_all(
            world, call_then(&world->arena, txn, call_delete(&world->arena, "no", false)), false);
    }
    kv__reply__free_unpacked(reply, NULL);
    kv__reply__free_unpacked(truth, NULL);
    kv__request__free_unpacked(request, NULL);
    return is_answered;
}

static bool is_long(struct world *world, const struct span *span, int64_t revision)
{
    Kv__Request *request =
        request_of("count { %s at_revision: %" PRId64 " }", span->text, revision);
    Kv__Reply *truth = machine_rig_read(&world->full, request);
    bool is = truth->count->count > 0 && world->zones_max == KV_ZONES_MAX &&
              span->end < N_KEYS - KEYS_OF_GROUP &&
              revision >= kv_store_long_oldest(&world->subject.machine->store);

    for (unsigned k = span->first; k < span->end; k++) {
        is = is && !world->is_tainted[k] && writers_of(k) != QUIET;
    }
    kv__reply__free_unpacked(truth, NULL);
    kv__request__free_unpacked(request, NULL);
    return is;
}

static bool is_promised(struct world *world, const struct span *span, int64_t revision)
{
    const struct kv_machine *machine = world->subject.machine;
    const bool is_archived = revision < machine->store.history.oldest_revision;

    if (revision < kv_store_long_oldest(&machine->store)) {
        return false;
    }
    if (machine->cluster_time_ms < world->held_until_ms && revision >= world->held_revision &&
        world->held_revision >= kv_store_long_oldest(&machine->store) &&
        machine->settings.history_bytes > KV_MIB) {
        seen.held += kv_store_short_bytes(&machine->store) > world->budget;
        return true;
    }
    if (writers_of(span->first) == QUIET && writers_of(span->end - 1) == QUIET &&
        span->end % KEYS_OF_GROUP > 0 && world->budget == QUIET_BUDGET &&
        world->patterns_max == KV_PATTERNS_MAX && revision >= world->upgrade_revision) {
        seen.quiet += is_archived && world->n_quiet_writes > 0;
        return true;
    }
    if (!is_long(world, span, revision)) {
        return false;
    }
    seen.protected += is_archived && writers_of(span->first) == PROTECTED;
    return true;
}

static void read_range(struct world *world)
{
    static const char *const forms[][2] = {{"range", ""},
                                           {"range", "descending: 1 keys_only: 1"},
                                           {"range", "with_total: 1 count_only: 1"},
                                           {"range", "order_by: 1"},
                                           {"count", ""},
                                           {"digest", ""}};
    const struct span span = draw_span(world);
    const int64_t revision = draw_revision(world);
    const char *const *form = forms[below(world, sizeof forms / sizeof forms[0])];
    const bool must = is_promised(world, &span, revision);
    Kv__Request *request =
        request_of("%s { %s %s at_revision: %" PRId64 " }", form[0], span.text, form[1], revision);

    assert_true(compare_read(world, request, revision) || !must);
    seen.promised += must && revision < kv_machine_oldest_revision(world->subject.machine);
}

static void read_key(struct world *world)
{
    static const char *const forms[KINDS + 3] = {[STRING] = "get { key",
                                                 [HASH] = "hash_get_all { key",
                                                 [LIST] = "list_range { last: -1 key",
                                                 [ZSET] = "zset_range { key",
                                                 [STREAM] = "stream_range { key",
                                                 [PAGED] = "get { key",
                                                 "type { key",
                                                 "exists { keys",
                                                 "get_many { keys"};
    const unsigned k = below(world, N_KEYS);
    const int64_t revision = draw_revision(world);
    struct span span = {k, k + 1, ""};
    bool must;

    snprintf(span.text, sizeof span.text, "range { start: '%s' }", world->keys[k]);
    must = is_promised(world, &span, revision);
    assert_true(
        compare_read(world,
                     request_of("%s: '%s' at_revision: %" PRId64 " }",
                                forms[below(world, 4) ? k % KINDS : KINDS + below(world, 3)],
                                world->keys[k],
                                revision),
                     revision) ||
        !must);
}

static int64_t floor_of(const struct world *world, unsigned k)
{
    const struct kv_key_span span = kv_span_of_key(kv_slice_str(world->keys[k]));

    return kv_past_floor(&world->subject.machine->store, &span);
}

/* The versions are those after the floor, and the live one at the floor. */
static void read_versions(struct world *world)
{
    const unsigned k = below(world, N_KEYS);
    const int64_t floor = floor_of(world, k);
    Kv__Request *request = call_key_history(&world->arena, world->keys[k], 0, 0);
    Kv__Reply *reply = NULL, *truth = NULL;
    size_t n = 0;

    request->key_history->descending = true;
    reply = machine_rig_read(&world->subject, request);
    truth = machine_rig_read(&world->full, request);
    while (n < truth->key_history->n_versions) {
        const Kv__KeyVersion *version = truth->key_history->versions[n];
        const int64_t revision = version->kv->mod_revision;

        if (revision <= floor && version->deleted) {
            break;
        }
        assert_true(n < reply->key_history->n_versions);
        assert_same(reply->key_history->versions[n]->kv, version->kv);
        assert_int_equal(reply->key_history->versions[n]->deleted, version->deleted);
        assert_in_range(reply->key_history->versions[n++]->unix_ms,
                        revision > floor ? world->dates[revision] : 0,
                        revision > floor ? world->dates[revision] + 100 : 0);
        if (revision <= floor) {
            break;
        }
    }
    assert_int_equal(reply->key_history->n_versions, n);
    kv__reply__free_unpacked(reply, NULL);
    kv__reply__free_unpacked(truth, NULL);
}

static void read_piece(struct kv_machine *machine,
                       const struct kv_event_query *query,
                       struct kv_event_position *position,
                       struct kv_event_piece *piece,
                       struct kv_buf *buf)
{
    kv_buf_clear(buf);
    piece->max_records = UINT64_MAX;
    piece->to_revision = machine->store.revision;
    kv_machine_read_events(machine, query, position, piece, buf);
}

/* A watch goes on at either machine with the position that the other one has given. Only the
 * subject skips by a survey. */
static void watch(struct world *world)
{
    const struct span span = draw_span(world);
    Kv__Request *request = request_of("watch { %s with_previous: 1 }", span.text);
    struct kv_machine *subject = world->subject.machine;
    const struct kv_machine_floor floor = kv_machine_floor_of_range(subject, request->watch->range);
    const int64_t start = below(world, 2) ? floor.start_revision : draw_revision(world);
    struct kv_event_piece piece = {.max_bytes = below(world, 2) ? 600 : KV_MIB, .more = true};
    struct kv_event_position position = {.revision = start};
    uint8_t memory[KV_EVENT_QUERY_MEMORY_BYTES];
    struct kv_event_query query;
    struct kv_buf got, wanted;
    struct kv_survey survey;

    kv_survey_init(&survey);
    assert_true(start >= floor.start_revision || !is_promised(world, &span, start - 1));
    kv_event_query_of(request->watch, memory, &query);
    kv_buf_init(&got, 64 * KV_MIB);
    kv_buf_init(&wanted, 64 * KV_MIB);
    for (int n = 0; start >= floor.start_revision && piece.more && n < 40; n++) {
        struct kv_event_position other = position;
        struct kv_event_piece other_piece = piece;
        const bool is_archived = position.revision <= subject->store.history.base_revision;

        if (below(world, 2)) {
            (void)kv_survey_step(&survey, subject, &query, position.revision, below(world, 400));
        }
        seen.surveyed += is_archived && survey.state == KV_SURVEY_COMPLETE;
        piece.survey = &survey;
        other_piece.survey = NULL;
        read_piece(subject, &query, &position, &piece, &got);
        read_piece(world->full.machine, &query, &other, &other_piece, &wanted);
        assert_int_equal(got.size, wanted.size);
        assert_memory_equal(got.data, wanted.data, got.size);
        seen.archived_events += is_archived ? piece.n_events : 0;
        seen.fragments += is_archived && position.elements > 0;
        position = below(world, 2) ? other : position;
    }
    kv_survey_deinit(&survey);
    kv_buf_deinit(&got);
    kv_buf_deinit(&wanted);
    kv__request__free_unpacked(request, NULL);
}

/* ---------------------------------------------------------------- the whole */

static void write_snapshot(struct kv_machine *machine, struct kv_buf *buf)
{
    struct kv_machine_view *view;

    kv_buf_init(buf, 1024 * KV_MIB);
    assert_int_equal(kv_machine_view_open(machine, &view), 0);
    while (kv_machine_view_read(view, buf, buf->size + KV_MIB) == 1) {
    }
    kv_machine_view_close(machine, view);
}

static void assert_same_state(struct world *world)
{
    struct kv_buf a, b;

    kv_machine_check_invariants(world->subject.machine);
    write_snapshot(world->subject.machine, &a);
    write_snapshot(world->replica.machine, &b);
    assert_int_equal(a.size, b.size);
    assert_memory_equal(a.data, b.data, a.size);
    kv_buf_deinit(&a);
    kv_buf_deinit(&b);
}

static void open_world(struct world *world, uint64_t seed)
{
    struct machine_rig *rigs[] = {&world->full, &world->subject, &world->replica};

    Kv__Request *protect = request_of("protect { prefix: 'own/' }");

    memset(world, 0, sizeof *world);
    world->random = kv_test_random_start(seed);
    world->zones_max = seed % 3 == 0 ? 4 + below(world, 12) : KV_ZONES_MAX;
    world->patterns_max = seed % 7 == 0 ? 2 + below(world, 12) : KV_PATTERNS_MAX;
    world->budget = below(world, 2) ? QUIET_BUDGET : below(world, 2) ? 2000 : 12000;
    world->upgrade_revision = seed % 6 == 0 ? INT64_MAX : 0;
    kv_arena_init(&world->arena, 64 * KV_MIB);
    for (unsigned k = 0; k < N_KEYS; k++) {
        snprintf(world->keys[k],
                 KEY_BYTES,
                 "%s%02u",
                 groups[k / KEYS_OF_GROUP].prefix,
                 k % KEYS_OF_GROUP);
    }
    strcpy(world->keys[N_KEYS], "z");
    for (size_t i = 0; i < 3; i++) {
        machine_rig_open(rigs[i], seed);
        rigs[i]->is_still = true;
        rigs[i]->checks = false;
        rigs[i]->version = seed % 6 == 0 ? KV_SHORT_HISTORY_VERSION : rigs[i]->version;
        lower_limits(world, rigs[i]->machine);
        machine_rig_set(rigs[i], "epoch", 1700000000000);
        machine_rig_set(rigs[i], "history-age", 86400000);
        machine_rig_expect(rigs[i], protect, KV__CODE__OK);
    }
    kv__request__free_unpacked(protect, NULL);
    world->replica.is_loose = true;
    world->replica.machine->reclaim_per_entry = 1;
    if (seed % 4 == 1) {
        write_text(world, request_of("config_set { name: 'history-bytes' value: 150000 }"));
    } else if (seed % 4 == 2) {
        write_text(world, request_of("config_set { name: 'history-age' value: 40000 }"));
    }
}

/* With all history gone, nothing of it is left in the trees. */
static void close_world(struct world *world)
{
    struct machine_rig *rigs[] = {&world->full, &world->subject, &world->replica};
    Kv__Request *request = request_of("compact { revision: %" PRId64 " with_events: 1 }",
                                      world->full.machine->store.revision);
    uint64_t n_records[3] = {0};

    for (size_t i = 0; i < 3; i++) {
        struct kv_store *store = &rigs[i]->machine->store;
        struct kv_tree_cursor cursor;

        machine_rig_expect(rigs[i], request, KV__CODE__OK);
        while (kv_machine_reclaim(rigs[i]->machine)) {
        }
        assert_int_equal(store->past.archive.events.n_events, 0);
        for (size_t t = 0; t < 2; t++) {
            kv_tree_seek_first(t ? &store->elements : &store->tree, &cursor);
            for (; kv_tree_cursor_get(&cursor); kv_tree_next(&cursor)) {
                n_records[i]++;
            }
        }
        assert_int_equal(n_records[i], n_records[0]);
        machine_rig_close(rigs[i]);
    }
    kv__request__free_unpacked(request, NULL);
    kv_arena_deinit(&world->arena);
}

static void run_seed(uint64_t seed)
{
    static void (*const queries[])(struct world *) = {read_range, read_key, read_versions, watch};
    static struct world world;
    const int first_short_step = seed % 5 == 0 ? STEPS / 5 : 0;

    open_world(&world, seed);
    for (int step = 0; step < STEPS; step++) {
        const int64_t ms = below(&world, 3)                     ? below(&world, 60)
                           : below(&world, 20) || seed % 4 != 3 ? below(&world, 2500)
                                                                : KV_PATTERN_PERIOD_MS;

        kv_arena_reset(&world.arena);
        world.full.cluster_time_ms += ms;
        world.subject.cluster_time_ms = world.replica.cluster_time_ms = world.full.cluster_time_ms;
        if (step == first_short_step) {
            write_text(&world, request_of("config_set { name: 'short-history' value: 1 }"));
        }
        if (step == STEPS / 3 && world.subject.version < KV_MACHINE_VERSION) {
            world.full.version = world.subject.version = world.replica.version = KV_MACHINE_VERSION;
            world.upgrade_revision = kv_machine_oldest_revision(world.subject.machine);
        }
        write_by_chance(&world);
        administer(&world);
        for (int i = 0; i < QUERIES; i++) {
            queries[below(&world, 4)](&world);
        }
        for (unsigned k = 0; k < N_KEYS; k++) {
            assert_true(floor_of(&world, k) >= world.floors[k]);
            world.floors[k] = floor_of(&world, k);
        }
        if (step % 16 == 0) {
            assert_same_state(&world);
        }
    }
    close_world(&world);
}

static void test_the_past_is_exact_or_compacted(void **state)
{
    (void)state;
    kv_test_each_seed(30, run_seed);
    print_message("below S: %" PRIu64 " reads, %" PRIu64 " promised, %" PRIu64 " events, %" PRIu64
                  " fragments; %" PRIu64 " compacted\n",
                  seen.archived_reads,
                  seen.promised,
                  seen.archived_events,
                  seen.fragments,
                  seen.compacted);
    assert_true(seen.promised > 0 && seen.fragments > 0 && seen.compacted > 0);
    assert_true(seen.quiet > 0 && seen.protected > 0 && seen.held > 0 && seen.surveyed > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_past_is_exact_or_compacted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
