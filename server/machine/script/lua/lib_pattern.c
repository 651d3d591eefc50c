/* The patterns of Lua 5.1 (reference manual, 5.4.1). The matcher backtracks, as Lua's does, so it
 * finds the same match. But it counts its steps, and keeps its choices in an array. */
#include "server/machine/script/lua/lib.h"

#include "common/limits.h"

#include <ctype.h>

enum { TESTS_PER_STEP = 2, TESTS_PER_CHARGE = 256 };

/* A repeated item that could also match a different number of bytes. */
struct choice {
    const char *item;
    const char *quantifier;
    const char *least; /* the end of the shortest match */
    const char *at;    /* the end of the match that is being tried */
    int n_captures;
    uint32_t open_captures;
};

struct attempt {
    struct kv_lua_matcher *matcher;
    const char *item; /* the rest of the pattern */
    const char *at;   /* the rest of the subject */
    size_t n_tests;   /* that are not charged yet */
    size_t n_choices;
    struct choice choices[KV_LUA_PATTERN_CHOICES_MAX];
};

static void count(struct attempt *attempt, size_t n_tests)
{
    attempt->n_tests += n_tests;
    if (attempt->n_tests >= TESTS_PER_CHARGE) {
        kv_lua_charge(attempt->n_tests / TESTS_PER_STEP);
        attempt->n_tests = 0;
    }
}

static bool fail(struct attempt *attempt, const char *message)
{
    return luaL_error(attempt->matcher->lua, "%s", message) != 0;
}

/* kvd never leaves the locale "C". */
static bool is_in_class(int byte, int letter)
{
    bool is_in;

    switch (tolower(letter)) {
    case 'a':
        is_in = isalpha(byte);
        break;
    case 'c':
        is_in = iscntrl(byte);
        break;
    case 'd':
        is_in = isdigit(byte);
        break;
    case 'l':
        is_in = islower(byte);
        break;
    case 'p':
        is_in = ispunct(byte);
        break;
    case 's':
        is_in = isspace(byte);
        break;
    case 'u':
        is_in = isupper(byte);
        break;
    case 'w':
        is_in = isalnum(byte);
        break;
    case 'x':
        is_in = isxdigit(byte);
        break;
    case 'z':
        is_in = byte == 0;
        break;
    default:
        return byte == letter;
    }
    return isupper(letter) ? !is_in : is_in;
}

/* The set is the text between its brackets. */
static bool is_in_set(int byte, const uint8_t *set, const uint8_t *end)
{
    bool is_negated = *set == '^';
    bool is_in = false;

    for (set += is_negated; set < end && !is_in;) {
        if (set[0] == '%') {
            is_in = is_in_class(byte, set[1]);
            set += 2;
        } else if (set[1] == '-' && end - set > 2) {
            is_in = byte >= set[0] && byte <= set[2];
            set += 3;
        } else {
            is_in = byte == *set++;
        }
    }
    return is_in != is_negated;
}

/* Tests a byte against an item that stands for one byte. */
static bool accepts(struct attempt *attempt, const char *item, const char *item_end, uint8_t byte)
{
    count(attempt, (size_t)(item_end - item));
    switch (*item) {
    case '.':
        return true;
    case '%':
        return is_in_class(byte, (uint8_t)item[1]);
    case '[':
        return is_in_set(byte, (const uint8_t *)item + 1, (const uint8_t *)item_end - 1);
    default:
        return byte == (uint8_t)*item;
    }
}

static bool
accepts_at(struct attempt *attempt, const char *item, const char *item_end, const char *at)
{
    return at < attempt->matcher->subject_end && accepts(attempt, item, item_end, (uint8_t)*at);
}

/* Returns the end of an item that stands for one byte. */
static const char *end_of_item(struct attempt *attempt, const char *item)
{
    const char *end = item + 1;

    if (*item == '%') {
        if (*end == '\0') {
            fail(attempt, "malformed pattern (ends with '%')");
        }
        return end + 1;
    }
    if (*item != '[') {
        return end;
    }
    /* The first byte of a set is a member, also if it is a bracket. */
    for (end += *end == '^'; *end != '\0';) {
        end += end[0] == '%' && end[1] != '\0' ? 2 : 1;
        if (*end == ']') {
            count(attempt, (size_t)(end - item));
            return end + 1;
        }
    }
    count(attempt, (size_t)(end - item));
    fail(attempt, "malformed pattern (missing ']')");
    return end;
}

/* Each match_ function takes one item, moves the attempt past it, and returns whether it fits. */

static bool match_opening(struct attempt *attempt)
{
    struct kv_lua_matcher *matcher = attempt->matcher;
    bool is_position = attempt->item[1] == ')';

    if (matcher->n_captures == LUA_MAXCAPTURES) {
        return fail(attempt, "too many captures");
    }
    matcher->open_captures |= (uint32_t)!is_position << matcher->n_captures;
    matcher->captures[matcher->n_captures++] = (struct kv_lua_capture){attempt->at, NULL};
    attempt->item += is_position ? 2 : 1;
    return true;
}

static bool match_closing(struct attempt *attempt)
{
    struct kv_lua_matcher *matcher = attempt->matcher;
    int innermost;

    if (matcher->open_captures == 0) {
        return fail(attempt, "invalid pattern capture");
    }
    innermost = 31 - __builtin_clz(matcher->open_captures);
    matcher->open_captures ^= UINT32_C(1) << innermost;
    matcher->captures[innermost].end = attempt->at;
    attempt->item++;
    return true;
}

/* %bxy */
static bool match_balanced(struct attempt *attempt)
{
    const char *pair = attempt->item + 2;
    const char *end = attempt->matcher->subject_end;
    const char *at = attempt->at;
    size_t depth = 1;

    if (pair[0] == '\0' || pair[1] == '\0') {
        return fail(attempt, "unbalanced pattern");
    }
    if (at == end || *at != pair[0]) {
        return false;
    }
    for (at++; at < end && depth > 0; at++) {
        depth = *at == pair[1] ? depth - 1 : depth + (*at == pair[0]);
    }
    count(attempt, (size_t)(at - attempt->at));
    attempt->at = at;
    attempt->item = pair + 2;
    return depth == 0;
}

/* %f[set]. Before and after the subject there is a zero byte. */
static bool match_frontier(struct attempt *attempt)
{
    const char *set = attempt->item + 2;
    uint8_t before = attempt->at > attempt->matcher->subject ? (uint8_t)attempt->at[-1] : 0;

    if (*set != '[') {
        return fail(attempt, "missing '[' after '%f' in pattern");
    }
    attempt->item = end_of_item(attempt, set);
    return !accepts(attempt, set, attempt->item, before) &&
           accepts(attempt, set, attempt->item, (uint8_t)*attempt->at);
}

/* %1 to %9 */
static bool match_reference(struct attempt *attempt)
{
    const struct kv_lua_matcher *matcher = attempt->matcher;
    int index = attempt->item[1] - '1';
    const struct kv_lua_capture *capture;
    size_t size;

    if (index < 0 || index >= matcher->n_captures || (matcher->open_captures >> index & 1) != 0) {
        return fail(attempt, "invalid capture index");
    }
    capture = &matcher->captures[index];
    if (capture->end == NULL ||
        capture->end - capture->start > matcher->subject_end - attempt->at) {
        return false;
    }
    size = (size_t)(capture->end - capture->start);
    count(attempt, size * TESTS_PER_STEP / KV_LUA_STEP_BYTES);
    attempt->item += 2;
    attempt->at += size;
    return memcmp(capture->start, attempt->at - size, size) == 0;
}

/* An item that stands for one byte, with its quantifier if it has one. */
static bool match_bytes(struct attempt *attempt)
{
    const char *item = attempt->item;
    const char *quantifier = end_of_item(attempt, item);
    const char *least = attempt->at;
    bool is_repeated = *quantifier == '*' || *quantifier == '+';

    if (*quantifier != '-') {
        while (accepts_at(attempt, item, quantifier, attempt->at)) {
            attempt->at++;
            if (!is_repeated) {
                break;
            }
        }
    }
    if (!is_repeated && *quantifier != '?' && *quantifier != '-') {
        attempt->item = quantifier;
        return attempt->at > least;
    }
    attempt->item = quantifier + 1;
    if (*quantifier == '+' && attempt->at == least++) {
        return false;
    }
    if (*quantifier == '-' || attempt->at > least) {
        if (attempt->n_choices == KV_LUA_PATTERN_CHOICES_MAX) {
            return fail(attempt, "pattern too complex");
        }
        attempt->choices[attempt->n_choices++] = (struct choice){item,
                                                                 quantifier,
                                                                 least,
                                                                 attempt->at,
                                                                 attempt->matcher->n_captures,
                                                                 attempt->matcher->open_captures};
    }
    return true;
}

static bool match_item(struct attempt *attempt)
{
    const char *item = attempt->item;

    if (item[0] == '(') {
        return match_opening(attempt);
    }
    if (item[0] == ')') {
        return match_closing(attempt);
    }
    if (item[0] == '$' && item[1] == '\0') {
        attempt->item++;
        return attempt->at == attempt->matcher->subject_end;
    }
    if (item[0] == '%' && item[1] == 'b') {
        return match_balanced(attempt);
    }
    if (item[0] == '%' && item[1] == 'f') {
        return match_frontier(attempt);
    }
    if (item[0] == '%' && isdigit((uint8_t)item[1])) {
        return match_reference(attempt);
    }
    return match_bytes(attempt);
}

/* Continues with the next alternative of the latest choice that has one. */
static bool backtrack(struct attempt *attempt)
{
    for (; attempt->n_choices > 0; attempt->n_choices--) {
        struct choice *choice = &attempt->choices[attempt->n_choices - 1];
        bool is_lazy = *choice->quantifier == '-';

        if (is_lazy ? accepts_at(attempt, choice->item, choice->quantifier, choice->at)
                    : choice->at > choice->least) {
            choice->at += is_lazy ? 1 : -1;
            attempt->at = choice->at;
            attempt->item = choice->quantifier + 1;
            attempt->matcher->n_captures = choice->n_captures;
            attempt->matcher->open_captures = choice->open_captures;
            return true;
        }
    }
    return false;
}

const char *kv_lua_match(struct kv_lua_matcher *matcher, const char *start)
{
    struct attempt attempt; /* an initializer would clear all choices */
    bool fits = true;

    attempt.matcher = matcher;
    attempt.item = matcher->pattern;
    attempt.at = start;
    attempt.n_tests = 0;
    attempt.n_choices = 0;
    matcher->n_captures = 0;
    matcher->open_captures = 0;
    while (fits && *attempt.item != '\0') {
        count(&attempt, TESTS_PER_STEP);
        fits = match_item(&attempt) || backtrack(&attempt);
    }
    kv_lua_charge(1 + attempt.n_tests / TESTS_PER_STEP);
    return fits ? attempt.at : NULL;
}
