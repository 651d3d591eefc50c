#include "proto/redis/glob.h"

#include "common/assert.h"
#include "common/fiber.h"

#include <string.h>

/* Whether c is of the set whose first byte (behind the bracket) is at *at, which moves behind the
 * set. One without an end ends with the pattern. */
static bool is_in_set(struct kv_slice pattern, size_t *at, uint8_t c)
{
    const uint8_t *p = pattern.data;
    size_t i = *at;
    const bool is_negated = i < pattern.size && p[i] == '^';
    bool is_found = false;

    for (i += is_negated; i < pattern.size && p[i] != ']'; i++) {
        if (p[i] == '\\' && i + 1 < pattern.size) {
            i++;
            is_found = is_found || p[i] == c;
        } else if (i + 2 < pattern.size && p[i + 1] == '-') {
            const uint8_t least = p[i] < p[i + 2] ? p[i] : p[i + 2];
            const uint8_t most = p[i] < p[i + 2] ? p[i + 2] : p[i];

            is_found = is_found || (c >= least && c <= most);
            i += 2;
        } else {
            is_found = is_found || p[i] == c;
        }
    }
    *at = i < pattern.size ? i + 1 : i;
    return is_found != is_negated;
}

/* Whether the part of the pattern at *at, which is no *, matches c; *at moves behind it. */
static bool matches_one(struct kv_slice pattern, size_t *at, uint8_t c)
{
    const uint8_t *p = pattern.data + (*at)++;

    if (*p == '?') {
        return true;
    }
    if (*p == '[') {
        return is_in_set(pattern, at, c);
    }
    if (*p == '\\' && *at < pattern.size) {
        return pattern.data[(*at)++] == c;
    }
    return *p == c;
}

bool kv_redis_glob(struct kv_slice pattern, struct kv_slice text)
{
    size_t at = 0;
    size_t i = 0;
    /* Behind the last * that was met, and what of the text it leaves to the rest. */
    size_t star = SIZE_MAX;
    size_t left = 0;

    while (i < text.size) {
        if (at < pattern.size && pattern.data[at] == '*') {
            star = ++at;
            left = i;
        } else if (at < pattern.size && matches_one(pattern, &at, text.data[i])) {
            i++;
        } else if (star != SIZE_MAX) {
            kv_fiber_step();
            at = star;
            i = ++left;
        } else {
            return false;
        }
    }
    while (at < pattern.size && pattern.data[at] == '*') {
        at++;
    }
    return at == pattern.size;
}

void kv_redis_matcher_init(struct kv_redis_matcher *matcher, struct kv_slice pattern)
{
    size_t place = 0;

    KV_ASSERT(pattern.size <= KV_REDIS_PATTERN_BYTES_MAX);
    memset(matcher, 0, offsetof(struct kv_redis_matcher, passes));
    for (size_t at = 0; at < pattern.size;) {
        if (pattern.data[at] == '*') {
            matcher->stays[place / 64] |= UINT64_C(1) << place % 64;
            at++;
        } else {
            (void)matches_one(pattern, &at, 0);
            place++;
        }
    }
    matcher->pattern = pattern;
    matcher->n_places = place;
    matcher->n_words = place / 64 + 1;
}

/* Finds the places that a byte passes. */
static void learn(struct kv_redis_matcher *matcher, uint8_t c)
{
    const struct kv_slice pattern = matcher->pattern;
    uint64_t *passes = memset(matcher->passes[c], 0, matcher->n_words * sizeof(uint64_t));

    for (size_t at = 0, place = 0; at < pattern.size;) {
        if (pattern.data[at] == '*') {
            at++;
        } else {
            passes[place / 64] |= (uint64_t)matches_one(pattern, &at, c) << place % 64;
            place++;
        }
    }
    matcher->is_known[c] = true;
    matcher->steps += pattern.size;
}

/* Moves the places that the text has come to by one byte. False: none is left. */
static bool advance(struct kv_redis_matcher *matcher, uint64_t *places, uint8_t c)
{
    const size_t n_words = matcher->n_words;
    uint64_t carry = 0, any = 0;

    if (!matcher->is_known[c]) {
        learn(matcher, c);
    }
    for (size_t word = 0; word < n_words; word++) {
        const uint64_t passed = places[word] & matcher->passes[c][word];

        places[word] = (places[word] & matcher->stays[word]) | passed << 1 | carry;
        carry = passed >> 63;
        any |= places[word];
    }
    matcher->steps += n_words;
    return any != 0;
}

static bool has_place(const uint64_t *places, size_t place)
{
    return places[place / 64] >> place % 64 & 1;
}

/* Follows the places through the whole text. */
static bool follow(struct kv_redis_matcher *matcher, struct kv_slice text)
{
    const size_t last_word = matcher->n_places / 64;
    const uint64_t end = UINT64_C(1) << matcher->n_places % 64;
    const uint64_t open_end = end & matcher->stays[last_word]; /* the rest may be anything */
    uint64_t places[KV_REDIS_MATCHER_WORDS] = {1};

    for (size_t i = 0; i < text.size && !(places[last_word] & open_end); i++) {
        if (matcher->steps >= KV_REDIS_GLOB_FIBER_STEP) {
            kv_fiber_step();
            if (kv_fiber_is_abandoned()) {
                return false;
            }
            matcher->steps -= KV_REDIS_GLOB_FIBER_STEP;
        }
        if (!advance(matcher, places, text.data[i])) {
            return false;
        }
    }
    return (places[last_word] & end) != 0;
}

bool kv_redis_matcher_accepts(struct kv_redis_matcher *matcher, struct kv_slice text)
{
    enum { END_BYTES = 4 }; /* so few that they count no steps */
    size_t place = matcher->n_places;

    /* The places after the last star meet the end of the text, where most texts fail at once. */
    for (size_t i = text.size;
         i > 0 && place > 0 && text.size - i < END_BYTES && !has_place(matcher->stays, place);) {
        const uint8_t c = text.data[--i];

        if (matcher->is_known[c] && !has_place(matcher->passes[c], place - 1)) {
            return false;
        }
        place--;
    }
    return follow(matcher, text);
}

size_t kv_redis_glob_prefix(struct kv_slice pattern)
{
    size_t size = 0;

    while (size < pattern.size && !memchr("*?[\\", pattern.data[size], 4)) {
        size++;
    }
    return size;
}

static int append_range(struct kv_buf *to, unsigned from, unsigned last)
{
    const uint8_t range[] = {'\\', (uint8_t)from, '-', '\\', (uint8_t)last};

    return kv_buf_append(to, range, from == last ? 2 : sizeof range);
}

/* Spells out the set at *at as ranges: the two kinds of patterns differ in what is special. */
static int append_set(struct kv_slice pattern, size_t *at, struct kv_buf *to)
{
    static const char empty[] = "!\0-\xff";
    const size_t first = *at;
    const size_t before = to->size;
    int status = kv_buf_append(to, "[", 1);
    unsigned from = 0;

    for (unsigned c = 0; c <= UINT8_MAX + 1 && status == 0; c++) {
        if (c <= UINT8_MAX) {
            *at = first;
        }
        if (c > UINT8_MAX || !matches_one(pattern, at, (uint8_t)c)) {
            status = from < c ? append_range(to, from, c - 1) : 0;
            from = c + 1;
        }
    }
    if (status == 0 && to->size == before + 1) {
        status = kv_buf_append(to, empty, sizeof empty - 1);
    }
    return status ? status : kv_buf_append(to, "]", 1);
}

int kv_redis_glob_to_topic(struct kv_slice pattern, struct kv_buf *to)
{
    int status = 0;

    for (size_t at = 0; at < pattern.size && status == 0;) {
        const uint8_t *p = pattern.data + at;

        if (*p == '[') {
            status = append_set(pattern, &at, to);
        } else if (*p == '\\') {
            /* At the end a backslash means itself. */
            status = at + 1 < pattern.size ? kv_buf_append(to, p, 2) : append_range(to, *p, *p);
            at += 2;
        } else {
            status = kv_buf_append(to, p, 1);
            at++;
        }
    }
    return status;
}
