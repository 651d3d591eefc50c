/* Recognizes compact text, which a command does for its values and its document. pass_item() knows
 * the whole grammar. pass_block() takes the usual items several times as fast, and leaves the
 * others to it. compact.c reads every text that fails here, and names its fault. */
#include "common/fiber.h"
#include "common/inline.h"
#include "common/json/block.h"
#include "common/json/members.h"
#include "common/json/splice.h"
#include "common/text/json_read.h"
#include "common/text/text.h"

#include <stdlib.h>

enum {
    COMPARED_NAMES_MAX = 24,   /* of an object; more are hashed */
    FINITE_NUMBER_BYTES = 200, /* with an exponent of two digits at most */
    BLOCK_NAMES_MAX = KV_JSON_BLOCK_BYTES / 3,
    FIRST_NAMES = 128,
    BUCKETS_PER_NAME = 8,
    NAME_STEPS = 4,
    SORTED_NAME_STEPS = 128,
    SPECIAL_BLOCK_STEPS = 16,
    BLOCK_READ_BYTES = KV_JSON_BLOCK_BYTES + 8, /* a word or escape may begin at a block's end */
};

#define HASH_FACTOR UINT32_C(0x9e3779b1)

/* An open array or object. */
struct level {
    uint32_t closer;
    uint32_t first_name;
};

/* A name with its quotes. */
struct name {
    uint32_t at;
    union {
        uint32_t end;
        uint32_t hash; /* within find_duplicates() */
    };
};

struct duplicate {
    uint32_t first, later;
};

struct checker {
    struct kv_json *json;
    struct kv_json_list names;  /* of the open objects */
    struct kv_json_list counts; /* see keep_shared() */
    struct kv_json_list sorted; /* names as slices */
    struct kv_json_list duplicates;
    bool takes_duplicates;
};

/* What changes with each token. Only inlined functions take it, so it stays in registers. */
struct state {
    struct checker *checker;
    struct kv_slice text;
    struct level *levels; /* the first is outside of the document */
    struct name *names;
    size_t depth, n_names;
};

/* ---------------------------------------------------------------- levels and names */

static inline bool is_in_object(const struct state *state)
{
    return state->levels[state->depth].closer == '}';
}

/* Makes room for the names of a block. */
static inline bool reserve_names(struct state *state)
{
    struct checker *checker = state->checker;

    if ((state->n_names + BLOCK_NAMES_MAX) * sizeof(struct name) <= checker->names.capacity) {
        return true;
    }
    checker->names.size = state->n_names * sizeof(struct name);
    kv_json_reserve(checker->json->work, &checker->names, BLOCK_NAMES_MAX * sizeof(struct name));
    state->names = checker->names.data;
    return checker->json->work->status == 0;
}

static inline void add_name(struct state *state, size_t at, size_t end)
{
    state->names[state->n_names++] = (struct name){.at = (uint32_t)at, .end = (uint32_t)end};
}

static inline uint8_t *count_of(const struct kv_json_list *counts, uint64_t hash)
{
    return (uint8_t *)counts->data + (hash * counts->size >> 32);
}

/* Counts the hashes of each bucket up to 2. Moves the names that share a bucket to the front, with
 * other hashes, and returns their number. Unlike a table, this has no branch on a name. */
static size_t keep_shared(struct checker *checker, struct name *names, size_t n)
{
    struct kv_json_list counts;
    size_t n_shared = 0;

    if (!kv_json_reserve(checker->json->work, &checker->counts, n * BUCKETS_PER_NAME)) {
        return 0;
    }
    counts = (struct kv_json_list){.data = checker->counts.data, .size = n * BUCKETS_PER_NAME};
    memset(counts.data, 0, counts.size);
    for (size_t i = 0; i < n; i++) {
        uint8_t *count = count_of(&counts, names[i].hash);

        *count = (uint8_t)(*count + (*count < 2));
    }
    for (size_t i = 0; i < n; i++) {
        const struct name name = names[i];

        names[n_shared] = (struct name){.at = name.at, .hash = name.hash * HASH_FACTOR};
        n_shared += *count_of(&counts, name.hash) == 2;
    }
    return n_shared;
}

static int compare_names(const void *left, const void *right)
{
    const struct kv_slice *a = left, *b = right;
    const int order = kv_slice_compare(*a, *b);

    kv_fiber_step();
    return order != 0 ? order : (a->data > b->data) - (a->data < b->data);
}

/* Names that were chosen for equal hashes cost a sort no more than others. */
static void sort_names(struct checker *checker, const struct name *names, size_t n)
{
    const struct kv_json *json = checker->json;
    struct kv_slice *sorted;

    if (!kv_json_reserve(json->work, &checker->sorted, n * sizeof *sorted) ||
        !kv_json_spend(json->work, n * SORTED_NAME_STEPS)) {
        return;
    }
    sorted = checker->sorted.data;
    for (size_t i = 0; i < n; i++) {
        sorted[i] = kv_json_span(json, names[i].at, kv_json_string_end(json, names[i].at));
    }
    qsort(sorted, n, sizeof *sorted, compare_names);
    for (size_t first = 0, i = 1; i < n && kv_json_spend(json->work, NAME_STEPS); i++) {
        const struct duplicate duplicate = {(uint32_t)(sorted[first].data - json->text.data),
                                            (uint32_t)(sorted[i].data - json->text.data)};

        if (!kv_slice_equal(sorted[first], sorted[i])) {
            first = i;
        } else if (checker->takes_duplicates) {
            kv_json_add(json->work, &checker->duplicates, &duplicate, sizeof duplicate);
        } else {
            kv_json_fail(json->work, KV_INVALID, "duplicate name");
        }
    }
}

static KV_APART void find_duplicates(struct checker *checker, struct name *names, size_t n)
{
    const struct kv_json json = *checker->json;
    size_t n_before;

    for (size_t i = 0; i < n && kv_json_spend(json.work, NAME_STEPS); i++) {
        names[i].hash = kv_json_name(json.text, names[i].at, names[i].end).hash;
    }
    do {
        n_before = n;
        n = keep_shared(checker, names, n);
    } while (n > 0 && n <= n_before / 2);
    if (n > 0) {
        sort_names(checker, names, n);
    }
}

/* Returns the size, the first byte and the last byte of a name. */
static inline uint32_t tag_of(const uint8_t *text, struct name name)
{
    return (name.end - name.at) << 16 | (uint32_t)text[name.at + 1] << 8 | text[name.end - 2];
}

/* Tells most small objects from those with duplicates, without hashing their names. */
static inline bool may_have_duplicates(const uint8_t *text, const struct name *names, size_t n)
{
    uint64_t seen = 0;

    for (size_t i = 0; i < n && n <= COMPARED_NAMES_MAX; i++) {
        const uint32_t tag = tag_of(text, names[i]);
        const uint64_t bit = UINT64_C(1) << (tag * HASH_FACTOR >> 26);

        for (size_t k = 0; (seen & bit) != 0 && k < i; k++) {
            if (tag_of(text, names[k]) == tag) {
                return true;
            }
        }
        seen |= bit;
    }
    return n > COMPARED_NAMES_MAX;
}

static inline bool begin_level(struct state *state, uint8_t opener)
{
    struct kv_json *json = state->checker->json;

    if (state->depth == json->depth && ++json->depth > KV_JSON_DEPTH_MAX) {
        return false;
    }
    state->levels[++state->depth] = (struct level){opener + (']' - '['), (uint32_t)state->n_names};
    return true;
}

static inline bool end_level(struct state *state, uint8_t closer)
{
    const struct level level = state->levels[state->depth--];
    const size_t n = state->n_names - level.first_name;

    if (may_have_duplicates(state->text.data, state->names + level.first_name, n)) {
        find_duplicates(state->checker, state->names + level.first_name, n);
    }
    state->n_names = level.first_name;
    return closer == level.closer;
}

/* ---------------------------------------------------------------- token by token */

/* Returns 0 at the end of the text. */
static inline uint8_t byte_at(struct kv_slice text, size_t at)
{
    return at < text.size ? text.data[at] : 0;
}

/* Returns the size of an escape or of a character that is not ASCII; 0: it is not compact. */
static size_t special_size(struct kv_slice rest)
{
    static const bool is_short[256] = {
        ['"'] = 1, ['\\'] = 1, ['b'] = 1, ['f'] = 1, ['n'] = 1, ['r'] = 1, ['t'] = 1};
    const uint8_t letter = byte_at(rest, 1), high = byte_at(rest, 4), low = byte_at(rest, 5);

    if (byte_at(rest, 0) != '\\') {
        return byte_at(rest, 0) >= 0x80 ? kv_utf8_length(rest.data, rest.size) : 0;
    }
    if (letter != 'u') {
        return is_short[letter] ? 2 : 0;
    }
    if (low == 0 || memcmp(rest.data, "\\u00", 4) != 0 || (high != '0' && high != '1')) {
        return 0;
    }
    return strchr(high == '0' ? "01234567bef" : "0123456789abcdef", low) ? 6 : 0;
}

/* The escapes and the UTF-8 of a block that begins with a character. */
struct characters {
    uint64_t inner; /* bytes that continue a character, or follow the backslash of an escape */
    uint64_t faults;
};

static KV_FLAT struct characters find_characters(const uint8_t *block, uint64_t specials)
{
    const uint64_t backslashes = kv_json_backslashes(block);
    uint64_t singles = backslashes; /* are checked one by one */
    struct characters found = {0};

    if (specials != backslashes) {
        const uint64_t leads = kv_json_leads(block), long_leads = kv_json_long_leads(block);
        uint64_t due = leads << 1 | long_leads << 2;

        if (long_leads != 0) {
            const uint64_t low = kv_json_low_continuations(block);
            const uint64_t longest_leads = kv_json_longest_leads(block);

            /* Overlong forms, and surrogates. */
            found.faults = (kv_json_e0(block) << 1 & low) | (kv_json_ed(block) << 1 & ~low);
            due |= longest_leads << 3;
            singles |= longest_leads;
        }
        found.inner = kv_json_continuations(block);
        found.faults |= (due ^ found.inner) | (specials & ~(backslashes | leads | found.inner));
    }
    for (; singles != 0; singles &= (singles - 1) & ~found.inner) {
        const size_t i = kv_json_lowest(singles);
        const struct kv_slice rest = {block + i, BLOCK_READ_BYTES - KV_JSON_BLOCK_BYTES};

        found.faults |= (uint64_t)(special_size(rest) == 0) << i;
        found.inner |= UINT64_C(2) << i;
    }
    return found;
}

/* The functions pass_*() return the offset after what begins at `at`; 0: it is not compact. */

static KV_APART size_t pass_special_string(const struct kv_json *json, size_t at)
{
    const struct kv_slice text = json->text;

    while (text.size - at >= BLOCK_READ_BYTES && kv_json_spend(json->work, SPECIAL_BLOCK_STEPS)) {
        const uint8_t *block = text.data + at;
        const struct characters found = find_characters(block, kv_json_specials(block));
        const uint64_t quotes = kv_json_quotes(block) & ~found.inner & kv_json_below(found.faults);

        if ((quotes | found.faults) != 0) {
            return quotes != 0 ? at + kv_json_lowest(quotes) + 1 : 0;
        }
        at += kv_json_highest(~found.inner);
    }
    while (byte_at(text, at = kv_json_skip_plain(text, at)) != '"') {
        const size_t size = special_size(kv_slice_after(text, at));

        if (size == 0 || !kv_json_spend(json->work, 1)) {
            return 0;
        }
        at += size;
    }
    return at + 1;
}

static inline size_t pass_string(const struct kv_json *json, struct kv_slice text, size_t at)
{
    at = kv_json_skip_plain(text, at + 1);
    return byte_at(text, at) == '"' ? at + 1 : pass_special_string(json, at);
}

static inline size_t pass_digits(struct kv_slice text, size_t at)
{
    size_t end = at;

    while (end < text.size && (uint8_t)(text.data[end] - '0') <= 9) {
        end++;
    }
    return end > at ? end : 0;
}

static inline size_t pass_number(const struct kv_json *json, struct kv_slice text, size_t at)
{
    size_t end = at + (byte_at(text, at) == '-'), exponent = SIZE_MAX - 2;

    end = byte_at(text, end) == '0' ? end + 1 : pass_digits(text, end);
    if (end != 0 && byte_at(text, end) == '.') {
        end = pass_digits(text, end + 1);
    }
    if (end != 0 && (byte_at(text, end) | 0x20) == 'e') {
        exponent = end + 1 + (byte_at(text, end + 1) == '-' || byte_at(text, end + 1) == '+');
        end = pass_digits(text, exponent);
    }
    if (end > exponent + 2 || end > at + FINITE_NUMBER_BYTES) {
        return kv_json_fits_double(kv_json_span(json, at, end)) ? end : 0;
    }
    return end;
}

static inline size_t pass_word(struct kv_slice text, size_t at, const char *word)
{
    const size_t size = strlen(word);

    return text.size - at >= size && memcmp(text.data + at, word, size) == 0 ? at + size : 0;
}

static inline size_t pass_scalar(const struct kv_json *json, struct kv_slice text, size_t at)
{
    const uint8_t c = byte_at(text, at);

    return c == '"'   ? pass_string(json, text, at)
           : c <= '9' ? pass_number(json, text, at)
           : c == 't' ? pass_word(text, at, "true")
           : c == 'f' ? pass_word(text, at, "false")
                      : pass_word(text, at, "null");
}

/* Passes from the start of an item or of the document to the start of the next item, at any level,
 * or to the document's end. */
static inline size_t pass_item(struct state *state, struct kv_slice text, size_t at)
{
    if (is_in_object(state)) {
        const size_t end =
            byte_at(text, at) == '"' ? pass_string(state->checker->json, text, at) : 0;

        if (end == 0 || byte_at(text, end) != ':') {
            return 0;
        }
        add_name(state, at, end);
        at = end + 1;
    }
    if (!kv_json_opens(byte_at(text, at))) {
        at = pass_scalar(state->checker->json, text, at);
    } else if (!begin_level(state, text.data[at++])) {
        return 0;
    } else if (!kv_json_closes(byte_at(text, at))) {
        return at;
    }
    while (at != 0 && state->depth > 0) {
        if (byte_at(text, at) == ',') {
            return at + 1;
        }
        at = end_level(state, byte_at(text, at)) ? at + 1 : 0;
    }
    return at;
}

/* ---------------------------------------------------------------- block by block */

/* The masks of a block that begins with an item. Shifted left, a mask marks the following bytes. */
struct tokens {
    uint64_t strings, commas, colons, openers, closers;
};

/* Returns a bit in or right after each scalar that is no word, and no number without an exponent.
 */
static inline uint64_t find_other_scalars(const uint8_t *block, uint64_t scalars)
{
    const uint64_t starts = scalars & ~(scalars << 1), digits = kv_json_digits(block) & scalars;
    const uint64_t minuses = kv_json_minuses(block) & starts;
    const uint64_t first_digits = digits & (starts | minuses << 1);
    /* A sum carries a bit through the digits of the whole part. */
    const uint64_t points = kv_json_points(block) & (digits + first_digits);
    uint64_t words = 0;

    for (uint64_t rest = starts & ~(digits | minuses); rest != 0; rest &= rest - 1) {
        const uint8_t *word = block + kv_json_lowest(rest);
        const uint64_t is_short = (memcmp(word, "true", 4) == 0) | (memcmp(word, "null", 4) == 0);
        const uint64_t is_false = (word[0] == 'f') & (memcmp(word + 1, "alse", 4) == 0);

        words |= (is_short * 0xf + is_false * 0x1f) << kv_json_lowest(rest);
    }
    return (scalars & ~(digits | minuses | points | words)) | (words << 1 & digits) |
           ((minuses | points) << 1 & ~digits) |
           ((first_digits & kv_json_zeros(block)) << 1 & digits);
}

/* Finds the tokens of a block. Keeps only the commas before the first token that is unusual, or
 * cannot follow the one before it. */
static inline struct tokens find_tokens(const uint8_t *block)
{
    const uint64_t specials = kv_json_specials(block);
    const struct characters found =
        specials != 0 ? find_characters(block, specials) : (struct characters){0};
    const uint64_t quotes = kv_json_quotes(block) & ~found.inner, strings = kv_json_strings(quotes);
    const uint64_t plain = ~(strings | quotes) & kv_json_below(found.faults);
    struct tokens tokens = {.strings = strings, .commas = kv_json_commas(block) & plain};
    uint64_t scalars, starts, due, faults;

    if (tokens.commas == 0) {
        return tokens;
    }
    tokens.colons = kv_json_colons(block) & plain;
    tokens.openers = kv_json_openers(block) & plain;
    tokens.closers = kv_json_closers(block) & plain;
    scalars = plain & ~(tokens.commas | tokens.colons | tokens.openers | tokens.closers);
    /* A value or name must start where one is due, and nowhere else. */
    starts = (quotes & strings) | tokens.openers | (scalars & ~(scalars << 1));
    due = 1 | (tokens.commas | tokens.colons) << 1 | (tokens.openers << 1 & ~tokens.closers);
    faults = (starts ^ due) | (scalars != 0 ? find_other_scalars(block, scalars) : 0) |
             (tokens.colons & ~(quotes << 1));
    /* With a branch, the next block need not wait for the faults. */
    if (__builtin_expect_with_probability((tokens.commas & ~kv_json_below(faults)) != 0, 0, 1)) {
        tokens.commas &= kv_json_below(faults);
    }
    return tokens;
}

/* Passes from the start of an item to the block's last comma. Returns `at` if there is none. */
static inline size_t pass_block(struct state *state, const uint8_t *block, size_t at)
{
    const struct tokens tokens = find_tokens(block);
    const uint64_t opening_quotes = tokens.strings & ~(tokens.strings << 1);
    uint64_t passed, rest, items, names = 0, in_object = is_in_object(state) ? UINT64_MAX : 0;

    if (tokens.commas == 0) {
        return at;
    }
    passed = (UINT64_C(1) << kv_json_highest(tokens.commas)) - 1;
    rest = (tokens.colons | tokens.openers | tokens.closers) & passed;
    for (; rest != 0; rest &= rest - 1) {
        const uint64_t before = kv_json_below(rest);
        const size_t i = kv_json_lowest(rest);

        if (block[i] == ':') {
            const size_t name = kv_json_highest(opening_quotes & before);

            names |= UINT64_C(1) << name;
            add_name(state, at + name, at + i);
        } else if (kv_json_opens(block[i]) ? begin_level(state, block[i])
                                           : end_level(state, block[i]) && state->depth > 0) {
            in_object = (in_object & (before << 1 | 1)) | (is_in_object(state) ? ~before << 1 : 0);
        } else {
            return 0;
        }
    }
    /* The items of objects, and nothing else, begin with a name. */
    items = (1 | (tokens.commas | tokens.openers) << 1) & ~tokens.closers & passed;
    return names == (items & in_object) ? at + kv_json_highest(tokens.commas) + 1 : 0;
}

/* ---------------------------------------------------------------- the document */

static KV_APART void remove_duplicates(const struct checker *checker, struct kv_json_list *splices)
{
    const struct kv_json *json = checker->json;
    const struct duplicate *all = checker->duplicates.data;

    for (size_t i = 0; i < checker->duplicates.size / sizeof *all && json->work->status == 0; i++) {
        const size_t value = kv_json_string_end(json, all[i].later) + 1;
        const struct kv_slice text = kv_json_value(json, value);

        kv_json_replace(json, splices, all[i].first + (value - all[i].later), text);
        kv_json_remove(json, splices, all[i].later, value + text.size);
    }
}

KV_FLAT bool kv_json_check(struct kv_json *json, struct kv_json_list *splices)
{
    const struct kv_slice text = json->text;
    struct name first_names[FIRST_NAMES];
    struct level levels[KV_JSON_DEPTH_MAX + 1];
    struct checker checker = {.json = json,

                              .names = {first_names, 0, sizeof first_names},
                              .takes_duplicates = splices != NULL};
    struct state state = {
        .checker = &checker, .text = text, .levels = levels, .names = first_names};
    size_t at = 0;

    levels[0] = (struct level){0};
    json->depth = 0;
    do {
        const size_t from = at;

        if (state.depth > 0 && text.size - at >= BLOCK_READ_BYTES) {
            at = pass_block(&state, text.data + at, at);
        }
        at = at == from ? pass_item(&state, text, at) : at;
        if (at == 0 || !kv_json_spend(json->work, at - from) || !reserve_names(&state)) {
            return false;
        }
    } while (state.depth > 0);
    remove_duplicates(&checker, splices);
    return at == text.size && json->work->status == 0;
}
