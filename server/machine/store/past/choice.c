#include "server/machine/store/past/choice.h"

#include "common/fiber.h"
#include "common/math/min_max.h"
#include "common/math/xxh3.h"
#include "common/reached.h"
#include "server/machine/store/memory.h"
#include "server/machine/store/store.h"

#include <stdlib.h>
#include <string.h>

/* These decide the state: they change only with a version of the machine. */
enum {
    SAMPLES_MAX = 16384,
    STRIDE_FIRST = 128, /* no archived event costs less, so a small history is counted exactly */
    RANGE_EVENTS_MIN = 4,
    WORD_LETTERS_MIN = 3, /* before a digit, if that is to begin another word */
    HOT_SHARE = 16,       /* of a style's bytes, for a key that is a range of its own; ... */
    LARGE_SHARE = 3,      /* ... the same for a key with few events, or with a number */
    HUGE_SHARE = 64,      /* of all bytes, which a key with both needs too */
    HOT_ROUNDS = 4,
    SIMILAR_TIMES = 4,
    STEADY_EVENTS = 16, /* a family with fewer has a lower rank */
};

/* Neighbours in a log mostly have one pattern. One event in so many renews the hint. */
enum { HINT_EVENTS = 16 };

struct amount {
    uint64_t bytes, n_events;
};

/* An event, and after merge_samples() the events of a key. */
struct sample {
    uint64_t bytes;
    uint64_t stride_max; /* up to this stride it stays a sample */
    uint32_t n_events;
    bool has_range;
    uint8_t size;
    uint8_t key[KV_PATTERN_KEY_BYTES];
};

/* The keys that begin with `size` bytes of the sample's, and have the style. */
struct range {
    const struct sample *sample;
    struct amount amount;
    uint64_t family; /* is the same for ranges such as t1:cache: and t2:cache: */
    uint64_t rank;
    uint16_t style;
    uint8_t size;
    bool is_chosen;
};

struct choice {
    struct sample *samples;
    size_t n_samples;
    uint64_t stride; /* the bytes of history for one sample */
    uint64_t n_events, bytes;
    struct sample **keys; /* ascending */
    size_t n_keys;
    struct range *ranges; /* each after those within it */
    size_t n_ranges;
    struct amount *styles; /* of each style; all are 0 outside of add_ranges() */
};

static struct kv_slice key_of(const struct sample *sample)
{
    return kv_slice_of(sample->key, sample->size);
}

/* ---------------------------------------------------------------- sampling */

static void raise_stride(struct choice *choice)
{
    size_t n = 0;

    choice->stride += choice->stride / 4;
    for (size_t i = 0; i < choice->n_samples; i++) {
        if (choice->samples[i].stride_max >= choice->stride) {
            choice->samples[n++] = choice->samples[i];
        }
    }
    kv_fiber_step_by(choice->n_samples / 16);
    choice->n_samples = n;
}

/* Takes an event with the chance bytes / stride. */
static void offer(struct choice *choice, struct sample *event)
{
    uint8_t number[8];

    if (event->bytes == 0) {
        return;
    }
    kv_put_u64(number, choice->n_events++);
    choice->bytes += event->bytes;
    event->stride_max = (event->bytes << 20) / (1 + (kv_xxh3_seeded(number, 8, 0) >> 44));
    while (choice->n_samples == SAMPLES_MAX) {
        raise_stride(choice);
    }
    if (event->stride_max >= choice->stride) {
        choice->samples[choice->n_samples++] = *event;
    }
    event->bytes = 0;
}

static void end_revision(struct choice *choice, struct sample *last, uint64_t *element_bytes)
{
    last->bytes += last->bytes > 0 ? *element_bytes : 0;
    offer(choice, last);
    *element_bytes = 0;
}

/* Short elements count for the next quiet key of their revision, or else for its last one. */
static void
sample_log(struct choice *choice, struct kv_store *store, const struct kv_machine_history *log)
{
    const uint64_t end = kv_history_end_sequence(log);
    const size_t mark = kv_copies_mark(&store->copies);
    struct sample last = {.n_events = 1};
    uint64_t element_bytes = 0;
    int64_t revision = 0;

    for (uint64_t at = kv_history_find(log, log->base_revision + 1); at < end; at++) {
        const struct kv_record *record = kv_history_peek(log, at);
        const struct kv_record *older = kv_record_older(record, &store->copies);
        const struct kv_slice key = kv_record_key(record);

        if (record->mod_revision != revision) {
            end_revision(choice, &last, &element_bytes);
            revision = record->mod_revision;
        }
        if (at % HINT_EVENTS == 0 && !record->is_element) {
            kv_patterns_hint(&store->past.patterns, key);
        }
        if (record->is_element) {
            element_bytes += record->is_short ? kv_archived_cost(record, older) : 0;
        } else if (kv_past_is_quiet(&store->past, record, older)) {
            offer(choice, &last);
            last.bytes = kv_archived_cost(record, older) + element_bytes;
            last.size = (uint8_t)kv_min_size(key.size, sizeof last.key);
            memcpy(last.key, key.data, last.size);
            element_bytes = 0;
        }
        kv_copies_rewind(&store->copies, mark);
        kv_fiber_step();
    }
    end_revision(choice, &last, &element_bytes);
}

static int compare_keys(const void *a, const void *b)
{
    kv_fiber_step();
    return kv_slice_compare(key_of(*(struct sample *const *)a), key_of(*(struct sample *const *)b));
}

/* Returns the bytes that the samples stand for. */
static uint64_t merge_samples(struct choice *choice)
{
    struct sample **keys = kv_machine_alloc(choice->n_samples * sizeof(struct sample *));
    uint64_t bytes = 0;
    size_t n = 0;

    for (size_t i = 0; i < choice->n_samples; i++) {
        keys[i] = &choice->samples[i];
        keys[i]->bytes = kv_max_u64(keys[i]->bytes, choice->stride);
        bytes += keys[i]->bytes;
    }
    qsort(keys, choice->n_samples, sizeof(struct sample *), compare_keys);
    for (size_t i = 0; i < choice->n_samples; i++) {
        if (n > 0 && kv_slice_equal(key_of(keys[n - 1]), key_of(keys[i]))) {
            keys[n - 1]->bytes += keys[i]->bytes;
            keys[n - 1]->n_events++;
        } else {
            keys[n++] = keys[i];
        }
    }
    choice->keys = keys;
    choice->n_keys = n;
    return bytes;
}

/* ---------------------------------------------------------------- words */

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static bool is_letter(uint8_t c)
{
    return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c >= 0x80;
}

/* Returns where the word after the one at this offset begins, or 0. A word ends with a separator,
 * or before the first digit after its letters. */
static size_t next_word(const struct sample *sample, size_t offset)
{
    const size_t end = kv_min_size(sample->size, KV_PATTERN_PREFIX_BYTES);
    bool has_digit = false;

    for (size_t i = offset; i < end; i++) {
        if (is_digit(sample->key[i])) {
            if (!has_digit && i >= offset + WORD_LETTERS_MIN) {
                return i;
            }
            has_digit = true;
        } else if (!is_letter(sample->key[i])) {
            return i + 1;
        }
    }
    return 0;
}

/* Tells whether a prefix of this size ends within an id, as after a part of a UUID. */
static bool is_within_id(const struct sample *sample, size_t size)
{
    for (size_t i = size - 1; i-- > 0 && (is_letter(sample->key[i]) || is_digit(sample->key[i]));) {
        if (is_digit(sample->key[i])) {
            return (kv_style_of(key_of(sample), size) & KV_STYLE_DIGITS) != 0;
        }
    }
    return false;
}

/* Returns a hash of the number of words in the prefix, and of its last word without a digit. */
static uint64_t family_of(const struct sample *sample, size_t size)
{
    struct kv_slice name = kv_slice_of(sample->key, 0);
    uint64_t n_words = 0;

    for (size_t start = 0, end; start < size; start = end, n_words++) {
        bool has_digit = false;

        end = next_word(sample, start);
        end = end > 0 ? end : size;
        for (size_t i = start; i < end; i++) {
            has_digit = has_digit || is_digit(sample->key[i]);
        }
        name = has_digit ? name : kv_slice_of(sample->key + start, end - start);
    }
    return kv_xxh3_seeded(name.data, name.size, n_words);
}

/* ---------------------------------------------------------------- ranges */

static void
add_range(struct choice *choice, struct sample *sample, size_t size, struct amount amount)
{
    choice->ranges[choice->n_ranges++] = (struct range){.sample = sample,
                                                        .amount = amount,
                                                        .family = family_of(sample, size),
                                                        .size = (uint8_t)size,
                                                        .style = kv_style_of(key_of(sample), size)};
}

/* Tells whether a key is a range of its own. Its style after a prefix of this size has `bytes`.
 * Keys with a number are seldom set apart. A few large events must not make all words busy. */
static bool
is_hot(const struct choice *choice, const struct sample *key, size_t size, uint64_t bytes)
{
    const bool is_frequent = key->n_events >= RANGE_EVENTS_MIN;

    if (size > 0 && (kv_style_of(key_of(key), size) & KV_STYLE_DIGITS)) {
        return (is_frequent || key->bytes * HUGE_SHARE >= choice->bytes) &&
               key->bytes * LARGE_SHARE >= bytes;
    }
    return key->bytes * (is_frequent || size == 0 ? HOT_SHARE : LARGE_SHARE) >= bytes;
}

/* Gives ranges to those of the n keys that have none: one for each hot key, and one for each style
 * after their prefix of this size. */
static void add_ranges(struct choice *choice, struct sample **keys, size_t n, size_t size)
{
    for (size_t i = 0; i < n; i++) {
        struct amount *all = &choice->styles[kv_style_of(key_of(keys[i]), size)];

        if (!keys[i]->has_range) {
            all->bytes += keys[i]->bytes;
            all->n_events += keys[i]->n_events;
        }
    }
    for (int round = 0; round < HOT_ROUNDS; round++) {
        for (size_t i = 0; i < n; i++) {
            struct sample *key = keys[i];
            struct amount *all = &choice->styles[kv_style_of(key_of(key), size)];

            if (!key->has_range && is_hot(choice, key, size, all->bytes)) {
                add_range(choice, key, key->size, (struct amount){key->bytes, key->n_events});
                key->has_range = true;
                all->bytes -= key->bytes;
                all->n_events -= key->n_events;
            }
            kv_fiber_step();
        }
    }
    for (size_t i = 0; i < n; i++) {
        struct amount *all = &choice->styles[kv_style_of(key_of(keys[i]), size)];

        if (!keys[i]->has_range && all->n_events > 0) {
            add_range(choice, keys[i], size, *all);
            *all = (struct amount){0};
        }
        keys[i]->has_range = true;
    }
}

/* Finds the ranges of n keys that begin with the same words, of this size. Returns the number of
 * events that are left to a shorter prefix, because they are too few or of one id. */
/* NOLINTNEXTLINE(misc-no-recursion): a prefix has at most KV_PATTERN_PREFIX_BYTES words */
static size_t find_ranges(struct choice *choice, struct sample **keys, size_t n, size_t size)
{
    size_t n_events = 0;

    for (size_t first = 0, end = 1; first < n; first = end++) {
        const size_t longer = next_word(keys[first], size);

        while (longer > 0 && end < n && next_word(keys[end], size) == longer &&
               memcmp(keys[first]->key, keys[end]->key, longer) == 0) {
            end++;
        }
        n_events += longer > 0 ? find_ranges(choice, keys + first, end - first, longer)
                               : keys[first]->n_events;
        kv_fiber_step_by(end - first);
    }
    if (size > 0 && (n_events < RANGE_EVENTS_MIN || (n == 1 && is_within_id(keys[0], size)))) {
        return n_events;
    }
    add_ranges(choice, keys, n, size);
    return 0;
}

/* ---------------------------------------------------------------- choosing */

static int compare_numbers(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int compare_families(const void *a, const void *b)
{
    const struct range *x = *(struct range *const *)a, *y = *(struct range *const *)b;

    kv_fiber_step();
    return x->family != y->family ? compare_numbers(x->family, y->family)
                                  : compare_numbers(x->amount.bytes, y->amount.bytes);
}

/* No two ranges are equal, so the result does not depend on the algorithm of qsort(). */
static int compare_ranks(const void *a, const void *b)
{
    const struct range *x = *(struct range *const *)a, *y = *(struct range *const *)b;

    kv_fiber_step();
    return x->rank != y->rank                   ? compare_numbers(y->rank, x->rank)
           : x->amount.bytes != y->amount.bytes ? compare_numbers(y->amount.bytes, x->amount.bytes)
                                                : (x > y) - (x < y);
}

/* Returns the ranges, the highest rank first. A rank is the history of the range's family, without
 * much larger ranges. So a thousand small caches come before one larger configuration.
 * A few large writes count less than churn, which goes on. */
static struct range **rank_ranges(const struct choice *choice)
{
    const size_t n = choice->n_ranges;
    struct range **order = kv_machine_alloc(n * sizeof(struct range *));
    struct amount sum = {0};

    for (size_t i = 0; i < n; i++) {
        order[i] = &choice->ranges[i];
    }
    qsort(order, n, sizeof(struct range *), compare_families);
    for (size_t i = 0, end = 0; i < n; i++) {
        if (i > 0 && order[i - 1]->family != order[i]->family) {
            sum = (struct amount){0};
        }
        for (; end < n && order[end]->family == order[i]->family &&
               order[end]->amount.bytes <= SIMILAR_TIMES * order[i]->amount.bytes;
             end++) {
            sum.bytes += order[end]->amount.bytes;
            sum.n_events += order[end]->amount.n_events;
        }
        order[i]->rank = sum.bytes * kv_min_u64(sum.n_events, STEADY_EVENTS);
    }
    qsort(order, n, sizeof(struct range *), compare_ranks);
    return order;
}

/* Chooses one range at least. Returns the bytes of the others. */
static uint64_t choose(struct choice *choice, struct kv_store *store, uint64_t budget)
{
    uint64_t bytes = merge_samples(choice);
    struct range **order;

    choice->ranges = kv_machine_alloc(choice->n_keys * sizeof *choice->ranges);
    choice->styles = kv_machine_alloc(KV_STYLES * sizeof *choice->styles);
    memset(choice->styles, 0, KV_STYLES * sizeof *choice->styles);
    (void)find_ranges(choice, choice->keys, choice->n_keys, 0);
    order = rank_ranges(choice);
    for (size_t i = 0; i < choice->n_ranges && (i == 0 || bytes > budget); i++) {
        order[i]->is_chosen = true;
        bytes -= order[i]->amount.bytes;
    }
    /* A range within a chosen one needs no pattern. */
    for (size_t i = choice->n_ranges; i-- > 0;) {
        const struct range *range = &choice->ranges[i];

        if (range->is_chosen) {
            kv_patterns_choose(&store->past.patterns,
                               key_of(range->sample),
                               range->size,
                               range->style,
                               store->history.base_revision);
            kv_fiber_step_by(store->past.patterns.n / 16);
        }
    }
    free(order);
    free(choice->styles);
    free(choice->ranges);
    free(choice->keys);
    return bytes;
}

bool kv_choose_busy_ranges(struct kv_store *store, uint64_t budget)
{
    struct choice choice = {.samples = kv_machine_alloc(SAMPLES_MAX * sizeof *choice.samples),
                            .stride = STRIDE_FIRST};
    bool is_over;

    sample_log(&choice, store, &store->past.archive.events);
    sample_log(&choice, store, &store->history);
    is_over = choice.bytes > budget;
    if (is_over) {
        KV_REACHED("range-busy");
        choice.bytes = choose(&choice, store, budget);
    }
    store->past.quiet = (struct kv_quiet){.measured_bytes = choice.bytes,
                                          .waits_until_ms = store->past.quiet.waits_until_ms};
    free(choice.samples);
    return is_over;
}
