/* Random commands on sorted sets against arrays: small and large forms, all conditions, spans and
 * combinations. */
#include "common/limits.h"
#include "tests/support/c/machine/collection_model.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { KEYS = 4, MEMBERS = 300, STEPS = 400, BATCH_MAX = 100 };

struct model_zset {
    bool has[MEMBERS];
    double scores[MEMBERS];
};
static unsigned n_members; /* of this run: few keep sets small */

struct item {
    unsigned member;
    double score;
};

/* In the order of their numbers; some are long. */
static ProtobufCBinaryData member_bytes(unsigned member)
{
    static char texts[MEMBERS][192];

    snprintf(
        texts[member], sizeof texts[member], "z%03u%0*u", member, member % 31 ? 3 : 150, member);
    return machine_rig_bytes(texts[member]);
}

/* Few different ones, so that many are the same. */
static double choose_score(void)
{
    switch (model_choose(40)) {
    case 0:
        return (double)INFINITY;
    case 1:
        return -(double)INFINITY;
    case 2:
        return -0.0;
    case 3:
        return 5e-324;
    default:
        return ((double)model_choose(41) - 20) / 4;
    }
}

/* Bit by bit: no -0. */
static void expect_score(double score, double expected)
{
    expected += 0.0;
    assert_memory_equal(&score, &expected, sizeof score);
}

static unsigned length(const struct model_zset *zset)
{
    unsigned n = 0;

    for (unsigned i = 0; i < MEMBERS; i++) {
        n += zset->has[i];
    }
    return n;
}

static int compare_items(const void *a, const void *b)
{
    const struct item *x = a, *y = b;

    if (x->score != y->score) {
        return x->score < y->score ? -1 : 1;
    }
    return x->member < y->member ? -1 : 1;
}

/* All members in one of the orders. */
static unsigned
sort_members(const struct model_zset *zset, bool by_member, bool descending, struct item *items)
{
    unsigned n = 0;

    for (unsigned i = 0; i < MEMBERS; i++) {
        if (zset->has[i]) {
            items[n++] = (struct item){i, zset->scores[i]};
        }
    }
    if (!by_member && n > 0) {
        qsort(items, n, sizeof *items, compare_items);
    }
    for (unsigned i = 0; descending && i < n / 2; i++) {
        struct item item = items[i];

        items[i] = items[n - 1 - i];
        items[n - 1 - i] = item;
    }
    return n;
}

/* ---------------------------------------------------------------- spans */

struct span {
    Kv__ZSetSpan span;
    Kv__ZSetSpan__Ranks ranks;
    Kv__ZSetSpan__Scores scores;
    Kv__ScoreBound min, max;
    Kv__KeyRange members;
};

static void choose_scores(struct span *span)
{
    double a = choose_score(), b = choose_score();

    kv__zset_span__scores__init(&span->scores);
    kv__score_bound__init(&span->min);
    kv__score_bound__init(&span->max);
    span->min.score = a < b ? a : b;
    span->max.score = a < b ? b : a;
    span->min.exclusive = model_choose(2);
    span->max.exclusive = model_choose(2);
    span->scores.min = model_choose(5) ? &span->min : NULL;
    span->scores.max = model_choose(5) ? &span->max : NULL;
    span->span.span_case = KV__ZSET_SPAN__SPAN_SCORES;
    span->span.scores = &span->scores;
}

static void choose_range(struct span *span)
{
    unsigned a = model_choose(n_members), b = model_choose(n_members);

    kv__key_range__init(&span->members);
    span->span.span_case = KV__ZSET_SPAN__SPAN_MEMBERS;
    span->span.members = &span->members;
    switch (model_choose(5)) {
    case 0:
        span->members.special = KV__KEY_RANGE__SPECIAL__ALL;
        break;
    case 1:
        span->members.special = KV__KEY_RANGE__SPECIAL__PREFIX;
        span->members.start = machine_rig_bytes(model_choose(2) ? "z1" : "");
        break;
    case 2:
        span->members.special = KV__KEY_RANGE__SPECIAL__FROM_KEY;
        span->members.start = member_bytes(a);
        break;
    default:
        span->members.start = model_choose(4) ? member_bytes(a < b ? a : b) : machine_rig_bytes("");
        span->members.end = member_bytes(a < b ? b : a);
        break;
    }
}

static void choose_span(struct span *span)
{
    const int beyond = (int)n_members + 4;

    kv__zset_span__init(&span->span);
    switch (model_choose(3)) {
    case 0:
        kv__zset_span__ranks__init(&span->ranks);
        span->ranks.first = (int)model_choose(2 * (unsigned)beyond) - beyond;
        span->ranks.last = (int)model_choose(2 * (unsigned)beyond) - beyond;
        span->span.span_case = KV__ZSET_SPAN__SPAN_RANKS;
        span->span.ranks = &span->ranks;
        break;
    case 1:
        choose_scores(span);
        break;
    default:
        choose_range(span);
        break;
    }
}

static bool is_in_range(const Kv__KeyRange *range, unsigned member)
{
    ProtobufCBinaryData bytes = member_bytes(member);
    const char *name = (const char *)bytes.data;

    switch (range->special) {
    case KV__KEY_RANGE__SPECIAL__ALL:
        return true;
    case KV__KEY_RANGE__SPECIAL__PREFIX:
        return memcmp(name, range->start.data, range->start.len) == 0;
    case KV__KEY_RANGE__SPECIAL__FROM_KEY:
        return strcmp(name, (const char *)range->start.data) >= 0;
    default:
        return strcmp(name, (const char *)range->start.data) >= 0 &&
               strcmp(name, (const char *)range->end.data) < 0;
    }
}

static bool is_in_scores(const struct span *span, double score)
{
    const Kv__ScoreBound *min = span->scores.min, *max = span->scores.max;

    return !(min && (score < min->score || (min->exclusive && score == min->score))) &&
           !(max && (score > max->score || (max->exclusive && score == max->score)));
}

static unsigned select_members(const struct model_zset *zset,
                               const struct span *span,
                               bool descending,
                               struct item *items)
{
    const bool by_member = span->span.span_case == KV__ZSET_SPAN__SPAN_MEMBERS;
    const int n = (int)sort_members(zset, by_member, descending, items);
    unsigned kept = 0;

    for (int i = 0; i < n; i++) {
        int64_t first = span->ranks.first, last = span->ranks.last;
        bool is_in;

        if (by_member) {
            is_in = is_in_range(&span->members, items[i].member);
        } else if (span->span.span_case == KV__ZSET_SPAN__SPAN_SCORES) {
            is_in = is_in_scores(span, items[i].score);
        } else {
            is_in = i >= (first < 0 ? first + n : first) && i <= (last < 0 ? last + n : last);
        }
        if (is_in) {
            items[kept++] = items[i];
        }
    }
    return kept;
}

static void
expect_members(const Kv__ZSetMembersResult *result, const struct item *items, uint64_t n)
{
    assert_int_equal(result->n_members, n);
    for (size_t i = 0; i < n; i++) {
        ProtobufCBinaryData name = member_bytes(items[i].member);

        assert_int_equal(result->members[i]->member.len, name.len);
        assert_memory_equal(result->members[i]->member.data, name.data, name.len);
        expect_score(result->members[i]->score, items[i].score);
    }
}

/* ---------------------------------------------------------------- changes */

/* What one member becomes; false: the score would be NaN. */
static bool model_add(struct model_zset *zset,
                      const Kv__ZSetAdd *command,
                      const struct item *item,
                      Kv__ZSetAddResult *result)
{
    const bool has = zset->has[item->member];
    const double former = has ? zset->scores[item->member] : 0;
    double score = command->increment ? former + item->score : item->score;

    if (isnan(score)) {
        return false;
    }
    result->score = command->increment ? former : 0;
    if ((has && command->if_absent) || (!has && command->if_present) ||
        (has && command->if_greater && score <= former) ||
        (has && command->if_less && score >= former) || (has && score == former)) {
        return true;
    }
    zset->has[item->member] = true;
    zset->scores[item->member] = score;
    result->added += !has;
    result->changed++;
    result->score = command->increment ? score : 0;
    return true;
}

static void choose_conditions(Kv__ZSetAdd *command)
{
    switch (model_choose(8)) {
    case 0:
        command->if_absent = true;
        break;
    case 1:
        command->if_present = true;
        break;
    case 2:
        command->if_greater = true;
        command->if_present = model_choose(2);
        break;
    case 3:
        command->if_less = true;
        command->if_present = model_choose(2);
        break;
    default:
        break;
    }
    command->increment = model_choose(4) == 0;
}

static unsigned
choose_members(struct item items[BATCH_MAX], ProtobufCBinaryData bytes[BATCH_MAX], unsigned n)
{
    unsigned first = model_choose(n_members);

    n = n > n_members ? n_members : n;
    for (unsigned i = 0; i < n; i++) {
        /* 7 divides none of the numbers of members. */
        items[i] = (struct item){(first + i * 7) % n_members, choose_score()};
        bytes[i] = member_bytes(items[i].member);
    }
    return n;
}

static void add(void)
{
    unsigned key = model_choose(KEYS);
    struct model_zset *zset = model_next(key);
    Kv__ZSetAddResult expected = KV__ZSET_ADD_RESULT__INIT;
    Kv__ZSetAdd command = KV__ZSET_ADD__INIT;
    struct item items[BATCH_MAX];
    ProtobufCBinaryData bytes[BATCH_MAX];
    Kv__ZSetMember members[BATCH_MAX], *pointers[BATCH_MAX];
    bool is_number = true;
    const Kv__Reply *reply;

    choose_conditions(&command);
    command.n_members = choose_members(
        items,
        bytes,
        command.increment ? 1 : 1 + model_choose(model_choose(6) ? 4 : BATCH_MAX - 1));
    for (unsigned i = 0; i < command.n_members; i++) {
        kv__zset_member__init(&members[i]);
        members[i].member = bytes[i];
        members[i].score = items[i].score;
        pointers[i] = &members[i];
        is_number = model_add(zset, &command, &items[i], &expected) && is_number;
    }
    command.key = model_key(key);
    command.members = pointers;
    reply =
        model_write(&command, is_number ? KV__CODE__OK : KV__CODE__INVALID, expected.changed > 0);
    if (is_number) {
        assert_int_equal(reply->zset_add->added, expected.added);
        assert_int_equal(reply->zset_add->changed, expected.changed);
        expect_score(reply->zset_add->score, expected.score);
    }
}

static void take_out(void)
{
    unsigned key = model_choose(KEYS);
    struct model_zset *zset = model_next(key);
    Kv__ZSetRemove command = KV__ZSET_REMOVE__INIT;
    struct item items[BATCH_MAX];
    ProtobufCBinaryData bytes[BATCH_MAX];
    unsigned removed = 0;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.n_members =
        choose_members(items, bytes, 1 + model_choose(model_choose(6) ? 4 : BATCH_MAX - 1));
    command.members = bytes;
    for (unsigned i = 0; i < command.n_members; i++) {
        removed += zset->has[items[i].member];
        zset->has[items[i].member] = false;
    }
    reply = model_write(&command, KV__CODE__OK, removed > 0);
    assert_int_equal(reply->zset_remove->count, removed);
}

static void remove_range(void)
{
    unsigned key = model_choose(KEYS);
    struct model_zset *zset = model_next(key);
    Kv__ZSetRemoveRange command = KV__ZSET_REMOVE_RANGE__INIT;
    struct item items[MEMBERS];
    struct span span;
    unsigned n;
    const Kv__Reply *reply;

    choose_span(&span);
    n = select_members(zset, &span, false, items);
    for (unsigned i = 0; i < n; i++) {
        zset->has[items[i].member] = false;
    }
    command.key = model_key(key);
    command.span = &span.span;
    reply = model_write(&command, KV__CODE__OK, n > 0);
    assert_int_equal(reply->zset_remove_range->count, n);
}

static void pop(void)
{
    unsigned key = model_choose(KEYS);
    struct model_zset *zset = model_next(key);
    Kv__ZSetPop command = KV__ZSET_POP__INIT;
    struct item items[MEMBERS];
    unsigned n;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.count = model_choose(model_choose(8) ? 5 : 2 * MEMBERS);
    command.greatest = model_choose(2);
    n = sort_members(zset, false, command.greatest, items);
    if (n > (command.count ? command.count : 1)) {
        n = command.count ? (unsigned)command.count : 1;
    }
    for (unsigned i = 0; i < n; i++) {
        zset->has[items[i].member] = false;
    }
    reply = model_write(&command, KV__CODE__OK, n > 0);
    expect_members(reply->zset_pop, items, n);
}

/* ---------------------------------------------------------------- combinations */

static double weight_of(const Kv__ZSetCombine *command, unsigned i)
{
    return command->n_weights ? command->weights[i] : 1;
}

/* One member over all keys; false: it is not in the result. */
static bool combine_member(const struct model_zset *sources[],
                           const Kv__ZSetCombine *command,
                           unsigned member,
                           double *score)
{
    unsigned found = 0;

    for (unsigned i = 0; i < command->n_keys; i++) {
        double mine = weight_of(command, i) * sources[i]->scores[member];

        if (!sources[i]->has[member] ||
            (i > 0 && command->combination == KV__COMBINATION__COMBINE_DIFFERENCE)) {
            continue;
        }
        if (found++ == 0) {
            *score = mine;
        } else if (isnan(mine) || isnan(*score)) {
            *score = (double)NAN;
        } else if (command->aggregate == KV__AGGREGATE__AGGREGATE_SUM) {
            *score += mine;
        } else if ((command->aggregate == KV__AGGREGATE__AGGREGATE_MIN) == (mine < *score)) {
            *score = mine;
        }
    }
    if (command->combination == KV__COMBINATION__COMBINE_DIFFERENCE) {
        for (unsigned i = 1; i < command->n_keys; i++) {
            found = sources[i]->has[member] ? 0 : found;
        }
        return sources[0]->has[member] && found > 0;
    }
    return command->combination == KV__COMBINATION__COMBINE_UNION ? found > 0
                                                                  : found == command->n_keys;
}

/* False: a score would be NaN. */
static bool combine(const Kv__ZSetCombine *command,
                    int64_t at,
                    const unsigned *keys,
                    struct model_zset *ret_result)
{
    const struct model_zset *sources[3] = {
        model_at(at, keys[0]), model_at(at, keys[1]), model_at(at, keys[2])};

    memset(ret_result, 0, sizeof *ret_result);
    for (unsigned member = 0; member < MEMBERS; member++) {
        double score = 0;

        if (combine_member(sources, command, member, &score)) {
            if (isnan(score)) {
                return false;
            }
            ret_result->has[member] = true;
            ret_result->scores[member] = score;
        }
    }
    return true;
}

static void expect_combination(Kv__ZSetCombine *command, const struct model_zset *result)
{
    struct item items[MEMBERS];
    unsigned n = sort_members(result, false, false, items);

    expect_members(model_read(command, 0, KV__CODE__OK)->zset_combine, items, n);
}

/* The result in place of a key. */
static void store_combination(Kv__ZSetCombine *command, const struct model_zset *result)
{
    unsigned target = model_choose(KEYS);
    struct model_zset *stored = model_next(target);
    const Kv__Reply *reply;

    command->store = model_key(target);
    reply = model_write(command, KV__CODE__OK, length(result) > 0 || length(stored) > 0);
    assert_int_equal(reply->zset_combine->n_members, 0);
    assert_int_equal(reply->zset_combine->stored, length(result));
    *stored = *result;
}

static void combination(void)
{
    static const Kv__Combination combinations[] = {KV__COMBINATION__COMBINE_UNION,
                                                   KV__COMBINATION__COMBINE_INTERSECTION,
                                                   KV__COMBINATION__COMBINE_DIFFERENCE};
    unsigned keys[3] = {model_choose(KEYS), model_choose(KEYS), model_choose(KEYS)};
    ProtobufCBinaryData bytes[3] = {model_key(keys[0]), model_key(keys[1]), model_key(keys[2])};
    double weights[3] = {choose_score(), 0.5, choose_score()};
    Kv__ZSetCombine command = KV__ZSET_COMBINE__INIT;
    const int64_t at = model_choose_revision();
    struct model_zset result;

    command.combination = combinations[model_choose(3)];
    command.aggregate = (Kv__Aggregate)model_choose(3);
    command.n_keys = 1 + model_choose(3);
    command.keys = bytes;
    command.n_weights = model_choose(2) ? command.n_keys : 0;
    command.weights = weights;
    command.at_revision = model_choose(2) ? at : 0;
    if (combine(&command, command.at_revision ? at : model_revision, keys, &result)) {
        expect_combination(&command, &result);
        store_combination(&command, &result);
        return;
    }
    (void)model_read(&command, 0, KV__CODE__INVALID);
    command.store = model_key(model_choose(KEYS));
    (void)model_write(&command, KV__CODE__INVALID, false);
}

/* ---------------------------------------------------------------- reads */

static void check_range(unsigned key, int64_t at)
{
    Kv__ZSetRange command = KV__ZSET_RANGE__INIT;
    struct item items[MEMBERS];
    struct span span;
    uint64_t n, limit;
    const Kv__Reply *reply;

    choose_span(&span);
    command.key = model_key(key);
    command.span = &span.span;
    command.at_revision = at;
    command.descending = model_choose(2);
    command.offset = model_choose(3) ? 0 : model_choose(n_members);
    command.limit = model_choose(2) ? 0 : 1 + model_choose(n_members);
    n = select_members(model_at(at, key), &span, command.descending, items);
    n = n > command.offset ? n - command.offset : 0;
    limit = command.limit && command.limit < n ? command.limit : n;
    reply = model_read(&command, at, KV__CODE__OK);
    if (!reply) {
        return;
    }
    expect_members(reply->zset_range, items + (n > 0 ? command.offset : 0), limit);
    assert_int_equal(reply->zset_range->more, limit < n);
}

static void check_count(unsigned key, int64_t at)
{
    Kv__ZSetCount command = KV__ZSET_COUNT__INIT;
    struct item items[MEMBERS];
    unsigned n = length(model_at(at, key));
    struct span span;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.at_revision = at;
    if (model_choose(4)) {
        choose_span(&span);
        command.span = &span.span;
        n = select_members(model_at(at, key), &span, false, items);
    }
    reply = model_read(&command, at, KV__CODE__OK);
    if (!reply) {
        return;
    }
    assert_int_equal(reply->zset_count->count, n);
}

static void check_scores(unsigned key, int64_t at)
{
    const struct model_zset *zset = model_at(at, key);
    Kv__ZSetScore command = KV__ZSET_SCORE__INIT;
    ProtobufCBinaryData bytes[BATCH_MAX];
    struct item items[BATCH_MAX];
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.n_members = choose_members(items, bytes, 10);
    command.members = bytes;
    command.at_revision = at;
    reply = model_read(&command, at, KV__CODE__OK);
    if (!reply) {
        return;
    }
    for (unsigned i = 0; i < command.n_members; i++) {
        unsigned member = items[i].member;

        assert_int_equal(reply->zset_score->present[i], zset->has[member]);
        expect_score(reply->zset_score->scores[i], zset->has[member] ? zset->scores[member] : 0);
    }
}

static void check_rank(unsigned key, int64_t at)
{
    Kv__ZSetRank command = KV__ZSET_RANK__INIT;
    struct item items[MEMBERS];
    unsigned member = model_choose(n_members);
    unsigned n, rank = 0;
    const Kv__Reply *reply;

    command.key = model_key(key);
    command.member = member_bytes(member);
    command.at_revision = at;
    command.descending = model_choose(2);
    n = sort_members(model_at(at, key), false, command.descending, items);
    while (rank < n && items[rank].member != member) {
        rank++;
    }
    reply = model_read(&command, at, rank < n ? KV__CODE__OK : KV__CODE__NOT_FOUND);
    if (reply && rank < n) {
        assert_int_equal(reply->zset_rank->rank, rank);
        expect_score(reply->zset_rank->score, items[rank].score);
    }
}

/* All of it, in order. */
static void check_all(unsigned key, int64_t at)
{
    Kv__ZSetSpan__Scores scores = KV__ZSET_SPAN__SCORES__INIT;
    Kv__ZSetSpan span = KV__ZSET_SPAN__INIT;
    Kv__ZSetRange command = KV__ZSET_RANGE__INIT;
    struct item items[MEMBERS];
    unsigned n = sort_members(model_at(at, key), false, false, items);
    const Kv__Reply *reply;

    command.key = model_key(key);
    span.span_case = KV__ZSET_SPAN__SPAN_SCORES;
    span.scores = &scores;
    command.span = &span;
    command.at_revision = at;
    reply = model_read(&command, at, KV__CODE__OK);
    if (!reply) {
        return;
    }
    expect_members(reply->zset_range, items, n);
}

static void check(unsigned key, int64_t at)
{
    check_all(key, at);
    check_range(key, at);
    check_count(key, at);
    check_scores(key, at);
    check_rank(key, at);
}

/* ---------------------------------------------------------------- runs */

static void step(void)
{
    static void (*const steps[])(void) = {
        add, add, add, add, add, add, take_out, take_out, pop, remove_range, combination};

    steps[model_choose(sizeof steps / sizeof steps[0])]();
    model_check(model_revision);
}

static void begin(uint64_t seed)
{
    n_members = seed % 3 == 0 ? 12 : seed % 3 == 1 ? 100 : MEMBERS;
}

static void zsets_do_what_arrays_do(void **state)
{
    static const struct model_type type = {
        KEYS, STEPS, sizeof(struct model_zset), begin, step, check};

    (void)state;
    model_run(&type);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(zsets_do_what_arrays_do),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
