#include "server/machine/store/past/patterns.h"

#include "common/assert.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>

enum { CAPACITY_FIRST = 8 };

#define KIND(c)                                   \
    ((c) >= '0' && (c) <= '9'   ? KV_STYLE_DIGITS \
     : (c) >= 'a' && (c) <= 'f' ? 0x02            \
     : (c) >= 'g' && (c) <= 'z' ? 0x04            \
     : (c) >= 'A' && (c) <= 'Z' ? 0x08            \
     : (c) == ':'               ? 0x10            \
     : (c) == '/'               ? 0x20            \
     : (c) == '-'               ? 0x40            \
                                : 0x80)
#define KINDS_4(c) KIND(c), KIND((c) + 1), KIND((c) + 2), KIND((c) + 3)
#define KINDS_16(c) KINDS_4(c), KINDS_4((c) + 4), KINDS_4((c) + 8), KINDS_4((c) + 12)
#define KINDS_64(c) KINDS_16(c), KINDS_16((c) + 16), KINDS_16((c) + 32), KINDS_16((c) + 48)
static const uint8_t kinds[256] = {KINDS_64(0), KINDS_64(64), KINDS_64(128), KINDS_64(192)};

uint16_t kv_style_of(struct kv_slice key, size_t offset)
{
    const bool ends = key.size < offset + KV_PATTERN_STYLE_BYTES;
    const size_t end = ends ? key.size : offset + KV_PATTERN_STYLE_BYTES;
    const uint8_t *p = key.data;
    unsigned word = 0, rest = 0;

    for (; offset + 4 <= end; offset += 4) {
        const unsigned four =
            kinds[p[offset]] | kinds[p[offset + 1]] | kinds[p[offset + 2]] | kinds[p[offset + 3]];

        if (four & KV_STYLE_SEPARATORS) {
            break;
        }
        word |= four;
    }
    for (; offset < end && !(kinds[p[offset]] & KV_STYLE_SEPARATORS); offset++) {
        word |= kinds[p[offset]];
    }
    for (; offset < end; offset++) {
        rest |= kinds[p[offset]];
    }
    return (uint16_t)(word | rest | word << 8 | (ends ? KV_STYLE_END : 0));
}

void kv_patterns_init(struct kv_patterns *patterns)
{
    *patterns = (struct kv_patterns){.max = KV_PATTERNS_MAX, .revision = KV_PATTERNS_UNUSED};
}

void kv_patterns_deinit(struct kv_patterns *patterns)
{
    free(patterns->all);
    *patterns = (struct kv_patterns){0};
}

int kv_patterns_copy(const struct kv_patterns *patterns, struct kv_patterns *ret_copy)
{
    struct kv_pattern *all = NULL;

    if (patterns->n > 0) {
        all = malloc(patterns->n * sizeof *all);
        if (!all) {
            return KV_NO_MEMORY;
        }
        memcpy(all, patterns->all, patterns->n * sizeof *all);
    }
    *ret_copy = *patterns;
    ret_copy->all = all;
    ret_copy->capacity = patterns->n;
    return 0;
}

/* ---------------------------------------------------------------- finding */

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* Returns the number of patterns whose prefix is at most the key. It looks at the first n. */
static size_t count_up_to(const struct kv_patterns *patterns, size_t n, struct kv_slice key)
{
    size_t low = 0;

    while (low < n) {
        const size_t middle = low + (n - low) / 2;

        if (kv_slice_compare(kv_pattern_prefix(&patterns->all[middle]), key) <= 0) {
            low = middle + 1;
        } else {
            n = middle;
        }
    }
    return low;
}

/* Returns the next pattern with whose prefix the key begins, the longest first, or NULL. `after` is
 * the one before, or NULL. */
static struct kv_pattern *
next_above(const struct kv_patterns *patterns, struct kv_slice key, const struct kv_pattern *after)
{
    size_t n = after ? (size_t)(after - patterns->all) : patterns->n;

    key.size = after ? after->size : key.size;
    while ((n = count_up_to(patterns, n, key)) > 0) {
        struct kv_pattern *pattern = &patterns->all[--n];

        key.size = kv_slice_common_size(kv_pattern_prefix(pattern), key);
        if (key.size == pattern->size) {
            return pattern;
        }
    }
    return NULL;
}

static bool has_style(const struct kv_pattern *pattern, struct kv_slice key)
{
    return (kv_style_of(key, pattern->size) & ~pattern->style) == 0;
}

static int64_t busy_revision_of(const struct kv_pattern *pattern)
{
    return pattern->state == KV_PATTERN_ENDED ? pattern->revision : INT64_MAX;
}

/* Returns the longest pattern that has the key's event at this revision, or NULL. */
static KV_APART struct kv_pattern *
find(const struct kv_patterns *patterns, struct kv_slice key, int64_t revision)
{
    struct kv_pattern *pattern = NULL;

    do {
        pattern = next_above(patterns, key, pattern);
    } while (pattern && !(revision <= busy_revision_of(pattern) && has_style(pattern, key)));
    return pattern;
}

/* Returns the pattern of the hint if it has the key, or NULL. */
static struct kv_pattern *find_hinted(const struct kv_patterns *patterns, struct kv_slice key)
{
    struct kv_pattern *pattern = patterns->last > 0 ? &patterns->all[patterns->last - 1] : NULL;

    return pattern && kv_slice_has_prefix(key, kv_pattern_prefix(pattern)) &&
                   has_style(pattern, key)
               ? pattern
               : NULL;
}

bool kv_patterns_have(const struct kv_patterns *patterns, struct kv_slice key, int64_t revision)
{
    return revision <= patterns->revision ||
           (patterns->n > 0 && (find_hinted(patterns, key) || find(patterns, key, revision)));
}

static void add_to_sum(struct kv_patterns_sum *sum, const struct kv_pattern *pattern)
{
    sum->lost_revision = later(sum->lost_revision,
                               pattern->state == KV_PATTERN_ACTIVE ? INT64_MAX : pattern->revision);
    sum->busy_revision = later(sum->busy_revision, busy_revision_of(pattern));
}

struct kv_patterns_sum kv_patterns_sum(const struct kv_patterns *patterns,
                                       const struct kv_key_span *span)
{
    const struct kv_slice shared = kv_span_prefix(span);
    struct kv_patterns_sum sum = {patterns->revision, patterns->revision};

    for (const struct kv_pattern *above = NULL;
         (above = next_above(patterns, span->start, above));) {
        /* The keys of a range go on after their shared prefix. */
        if (span->is_key || above->style == KV_STYLE_END
                ? has_style(above, span->start)
                : (kv_style_of(shared, above->size) & ~(above->style | KV_STYLE_END)) == 0) {
            add_to_sum(&sum, above);
        }
    }
    for (size_t i = span->is_key ? patterns->n : count_up_to(patterns, patterns->n, span->start);
         i < patterns->n && sum.lost_revision != INT64_MAX &&
         (!span->has_end || kv_slice_compare(kv_pattern_prefix(&patterns->all[i]), span->end) < 0);
         i++) {
        add_to_sum(&sum, &patterns->all[i]);
    }
    return sum;
}

/* Finds the pattern of a new event. It becomes the hint unless a longer one has its prefix: nodes
 * with other hints must count for the same pattern. */
static KV_APART struct kv_pattern *find_and_hint(struct kv_patterns *patterns, struct kv_slice key)
{
    struct kv_pattern *pattern = find(patterns, key, INT64_MAX);

    if (pattern &&
        (pattern + 1 == patterns->all + patterns->n ||
         !kv_slice_has_prefix(kv_pattern_prefix(pattern + 1), kv_pattern_prefix(pattern)))) {
        patterns->last = (size_t)(pattern - patterns->all) + 1;
    }
    return pattern;
}

void kv_patterns_hint(struct kv_patterns *patterns, struct kv_slice key)
{
    if (!find_hinted(patterns, key)) {
        (void)find_and_hint(patterns, key);
    }
}

bool kv_patterns_count(struct kv_patterns *patterns, struct kv_slice key, uint64_t bytes)
{
    struct kv_pattern *pattern = find_hinted(patterns, key);

    if (!pattern && patterns->n > 0) {
        pattern = find_and_hint(patterns, key);
    }
    if (pattern) {
        pattern->bytes += bytes;
    }
    return pattern != NULL;
}

/* ---------------------------------------------------------------- adding and joining */

static void insert(struct kv_patterns *patterns, size_t at, const struct kv_pattern *pattern)
{
    if (patterns->n == patterns->capacity) {
        struct kv_pattern *all;

        patterns->capacity = kv_max_size(2 * patterns->capacity, CAPACITY_FIRST);
        all = kv_machine_alloc(patterns->capacity * sizeof *all);
        if (patterns->n > 0) {
            memcpy(all, patterns->all, patterns->n * sizeof *all);
        }
        free(patterns->all);
        patterns->all = all;
    }
    memmove(
        &patterns->all[at + 1], &patterns->all[at], (patterns->n++ - at) * sizeof *patterns->all);
    patterns->all[at] = *pattern;
}

/* Returns the style that a shorter prefix needs for all keys of the pattern. */
static uint16_t style_from(const struct kv_pattern *pattern, size_t size)
{
    const unsigned first = kv_style_of(kv_pattern_prefix(pattern), size) & ~(unsigned)KV_STYLE_END;
    const unsigned rest = pattern->size < size + KV_PATTERN_STYLE_BYTES ? pattern->style : 0;

    return (uint16_t)(first |
                      (first & KV_STYLE_SEPARATORS ? rest & ~(unsigned)KV_STYLE_WORD : rest));
}

/* Widens `to` to the keys of both. The archive may have events of the new keys, so an active
 * pattern is chosen anew. */
static void join(struct kv_patterns *patterns,
                 struct kv_pattern *to,
                 const struct kv_pattern *other,
                 int64_t base)
{
    const size_t size = kv_slice_common_size(kv_pattern_prefix(to), kv_pattern_prefix(other));

    to->revision = later(to->revision, other->revision);
    if (to->state == KV_PATTERN_ACTIVE || other->state == KV_PATTERN_ACTIVE) {
        to->revision = later(to->revision, base);
    }
    if (to->state != KV_PATTERN_ENDED || other->state != KV_PATTERN_ENDED) {
        to->state = KV_PATTERN_CHOSEN;
    }
    to->style = style_from(to, size) | style_from(other, size);
    to->size = (uint8_t)size;
    to->bytes += other->bytes;
    patterns->has_news = true;
}

static size_t shared_size(const struct kv_pattern *a, const struct kv_pattern *b)
{
    return kv_slice_common_size(kv_pattern_prefix(a), kv_pattern_prefix(b));
}

/* Returns the size of the whole words in so many bytes of the prefix, or else of its first byte. */
static size_t words_size(const struct kv_pattern *pattern, size_t size)
{
    while (size > 1 && !(kinds[pattern->prefix[size - 1]] & KV_STYLE_SEPARATORS)) {
        size--;
    }
    return size;
}

/* Joins the patterns after the words that have the most different next words, such as session:. */
static void join_most(struct kv_patterns *patterns, int64_t base)
{
    struct kv_pattern *all = patterns->all;
    uint16_t counts[KV_PATTERN_PREFIX_BYTES + 1] = {0}; /* by the size of the words */
    size_t most = 0, size = 0, first = 0, end;

    for (size_t i = 1; i < patterns->n; i++) {
        const size_t shared = shared_size(&all[i - 1], &all[i]);
        const size_t words = words_size(&all[i], shared);

        memset(counts + shared + 1, 0, (KV_PATTERN_PREFIX_BYTES - shared) * sizeof *counts);
        if (words > 0 && ++counts[words] > most) {
            most = counts[words];
            size = words;
            first = i;
        }
    }
    while (first > 0 && shared_size(&all[first - 1], &all[first]) >= size) {
        first--;
    }
    for (end = first + 1; end < patterns->n && shared_size(&all[first], &all[end]) >= size; end++) {
        join(patterns, &all[first], &all[end], base);
    }
    memmove(&all[first + 1], &all[end], (patterns->n - end) * sizeof *all);
    patterns->n -= end - first - 1;
}

static void put(struct kv_patterns *patterns, const struct kv_pattern *pattern, int64_t base)
{
    const struct kv_slice prefix = kv_pattern_prefix(pattern);
    size_t at;

    if (patterns->n >= patterns->max) {
        KV_REACHED("patterns-overflowed");
        join_most(patterns, base);
    }
    at = count_up_to(patterns, patterns->n, prefix);
    if (at > 0 && kv_slice_equal(kv_pattern_prefix(&patterns->all[at - 1]), prefix)) {
        join(patterns, &patterns->all[at - 1], pattern, base);
    } else {
        insert(patterns, at, pattern);
    }
    patterns->last = 0;
}

/* Returns a pattern of the keys that begin with so many bytes of this one, and have the style. */
static struct kv_pattern pattern_of(struct kv_slice key, size_t size, uint16_t style)
{
    struct kv_pattern pattern = {.style = style,
                                 .size = (uint8_t)kv_min_size(size, KV_PATTERN_PREFIX_BYTES)};

    pattern.style |= size > pattern.size ? kv_style_of(key, pattern.size) : 0;
    memcpy(pattern.prefix, key.data, pattern.size);
    return pattern;
}

void kv_patterns_choose(
    struct kv_patterns *patterns, struct kv_slice key, size_t size, uint16_t style, int64_t base)
{
    struct kv_pattern pattern = pattern_of(key, size, style);

    for (const struct kv_pattern *above = NULL;
         (above = next_above(patterns, kv_pattern_prefix(&pattern), above));) {
        if (above->state != KV_PATTERN_ENDED &&
            (style_from(&pattern, above->size) & ~above->style) == 0) {
            return;
        }
    }
    pattern.state = KV_PATTERN_CHOSEN;
    pattern.bytes = KV_PATTERN_PERIOD_BYTES;
    put(patterns, &pattern, base);
    patterns->has_news = true;
}

void kv_patterns_stamp(struct kv_patterns *patterns,
                       struct kv_slice key,
                       int64_t revision,
                       int64_t base)
{
    struct kv_pattern pattern = pattern_of(key, key.size, KV_STYLE_END);

    pattern.revision = revision;
    put(patterns, &pattern, base);
}

/* ---------------------------------------------------------------- states */

bool kv_patterns_activate(struct kv_patterns *patterns)
{
    bool has_any = false;

    for (size_t i = 0; i < patterns->n; i++) {
        if (patterns->all[i].state == KV_PATTERN_CHOSEN) {
            patterns->all[i].state = KV_PATTERN_ACTIVE;
            has_any = true;
        }
    }
    return has_any;
}

void kv_patterns_end_periods(struct kv_patterns *patterns,
                             int64_t n,
                             int64_t newest,
                             int64_t long_base)
{
    size_t n_kept = 0;

    for (size_t i = 0; i < patterns->n; i++) {
        struct kv_pattern *pattern = &patterns->all[i];

        if (pattern->state == KV_PATTERN_ACTIVE &&
            (n > 1 || pattern->bytes < KV_PATTERN_PERIOD_BYTES)) {
            KV_REACHED("pattern-ended");
            pattern->state = KV_PATTERN_ENDED;
            pattern->revision = newest;
        }
        pattern->bytes = pattern->state == KV_PATTERN_CHOSEN ? pattern->bytes : 0;
        if (busy_revision_of(pattern) > long_base) {
            patterns->all[n_kept++] = *pattern;
        }
    }
    patterns->n = n_kept;
    patterns->last = 0;
}

bool kv_patterns_restore(struct kv_patterns *patterns, const struct kv_pattern *pattern)
{
    if (patterns->n == KV_PATTERNS_MAX ||
        (patterns->n > 0 && kv_slice_compare(kv_pattern_prefix(&patterns->all[patterns->n - 1]),
                                             kv_pattern_prefix(pattern)) >= 0)) {
        return false;
    }
    insert(patterns, patterns->n, pattern);
    return true;
}

void kv_patterns_check_invariants(const struct kv_patterns *patterns)
{
    KV_ASSERT(patterns->n <= KV_PATTERNS_MAX);
    for (size_t i = 0; i < patterns->n; i++) {
        KV_ASSERT(patterns->all[i].state != KV_PATTERN_CHOSEN || patterns->has_news);
        KV_ASSERT(i == 0 || kv_slice_compare(kv_pattern_prefix(&patterns->all[i - 1]),
                                             kv_pattern_prefix(&patterns->all[i])) < 0);
    }
}
