/* Moves through compact text. */
#include "common/json/document.h"

#include "common/inline.h"
#include "common/json/block.h"
#include "common/math/min_max.h"

#include <string.h>

enum { BLOCK_STEPS = 32, STRING_STEPS = 8, STRING_BYTES_PER_STEP = 8 };

/* A pass over the items of one array or object, block by block. */
struct scan {
    size_t at;                      /* of the block */
    size_t bracket;                 /* that ends the items; 0: it is in a later block */
    size_t depth;                   /* within an item */
    uint64_t in_string, is_escaped; /* 0 or 1: the next block begins so */
};

/* Returns the mask of the commas between the items. An error does not end a scan: callers rely on
 * its offsets. */
static KV_INLINE uint64_t scan_block(const struct kv_json *json, struct scan *scan)
{
    const uint8_t *block = json->text.data + scan->at;
    uint64_t escaped = scan->is_escaped, outer = scan->depth == 0 ? UINT64_MAX : 0;
    uint64_t quotes, slashes, strings, openers, brackets;
    uint8_t last[KV_JSON_BLOCK_BYTES];

    kv_json_spend(json->work, BLOCK_STEPS);
    if (json->text.size - scan->at < sizeof last) {
        block = memcpy(memset(last, 0, sizeof last), block, json->text.size - scan->at);
    }
    scan->is_escaped = 0;
    quotes = kv_json_quotes(block);
    slashes = kv_json_backslashes(block);
    /* Only a backslash before a quote or at the block's end can matter. */
    if ((slashes << 1 & quotes) == 0 && slashes >> 63 == 0) {
        slashes = 0;
    }
    for (; slashes != 0; slashes &= slashes - 1) {
        const uint64_t escape = slashes & -slashes & ~escaped;

        escaped |= escape << 1;
        scan->is_escaped = escape >> 63;
    }
    strings = kv_json_strings((quotes & ~escaped) ^ scan->in_string);
    scan->in_string = strings >> 63;
    openers = kv_json_openers(block);
    brackets = (openers | kv_json_closers(block)) & ~strings;
    for (; brackets != 0; brackets &= brackets - 1) {
        const uint64_t bit = brackets & -brackets;
        const size_t opens = (openers & bit) != 0;

        if (scan->depth + opens == 0) {
            scan->bracket = scan->at + kv_json_lowest(bit);
            outer &= bit - 1;
            break;
        }
        outer ^= scan->depth + opens == 1 ? -bit : 0;
        scan->depth += 2 * opens - 1;
    }
    return outer != 0 ? kv_json_commas(block) & outer & ~strings : 0;
}

struct kv_json_run kv_json_skip(const struct kv_json *json, size_t at, size_t n)
{
    struct scan scan = {.at = at};
    size_t n_commas = 0;

    for (; scan.bracket == 0; scan.at += KV_JSON_BLOCK_BYTES) {
        uint64_t commas = scan_block(json, &scan);

        if (n - n_commas > KV_JSON_BLOCK_BYTES) {
            n_commas += (size_t)__builtin_popcountll(commas);
            continue;
        }
        for (; commas != 0; commas &= commas - 1) {
            if (++n_commas == n) {
                return (struct kv_json_run){n, scan.at + kv_json_lowest(commas)};
            }
        }
    }
    return (struct kv_json_run){n_commas + 1, scan.bracket};
}

struct kv_json_run kv_json_items(const struct kv_json *json, size_t value)
{
    return kv_json_closes(json->text.data[value + 1]) ? (struct kv_json_run){0, value + 1}
                                                      : kv_json_skip(json, value + 1, SIZE_MAX);
}

size_t kv_json_end(const struct kv_json *json, size_t at)
{
    return at == 0 ? json->text.size : kv_json_skip(json, at, 1).end;
}

size_t kv_json_string_end(const struct kv_json *json, size_t at)
{
    const uint8_t *text = json->text.data;
    size_t n_slashes;

    do {
        const uint8_t *quote = memchr(text + at + 1, '"', json->text.size - at - 1);
        const size_t size = (size_t)(quote - text) - at;

        at += size;
        for (n_slashes = 0; text[at - n_slashes - 1] == '\\';) {
            n_slashes++;
        }
        kv_json_spend(json->work, STRING_STEPS + size / STRING_BYTES_PER_STEP + n_slashes);
    } while (n_slashes % 2 == 1);
    return at + 1;
}

struct kv_slice kv_json_value(const struct kv_json *json, size_t value)
{
    return kv_json_span(json, value, kv_json_end(json, value));
}

size_t kv_json_first(const struct kv_json *json, size_t value)
{
    return kv_json_closes(json->text.data[value + 1]) || json->work->status != 0 ? 0 : value + 1;
}

size_t kv_json_after(const struct kv_json *json, size_t item, size_t n)
{
    size_t end;

    if (item == 0 || n == 0) {
        return item;
    }
    end = kv_json_skip(json, item, n).end;
    return json->text.data[end] == ',' && json->work->status == 0 ? end + 1 : 0;
}

static inline bool has_name(const struct kv_json *json, size_t member, struct kv_slice name)
{
    const uint8_t *text = json->text.data + member;

    return member + name.size < json->text.size &&
           memcmp(text + name.size - 2, name.data + name.size - 2, 2) == 0 &&
           kv_json_spend(json->work, name.size / STRING_BYTES_PER_STEP) &&
           memcmp(text, name.data, name.size) == 0;
}

size_t kv_json_member(const struct kv_json *json, size_t object, struct kv_slice name)
{
    struct scan scan = {.at = object + 1};

    if (has_name(json, scan.at, name)) {
        return scan.at;
    }
    for (; scan.bracket == 0; scan.at += KV_JSON_BLOCK_BYTES) {
        for (uint64_t commas = scan_block(json, &scan); commas != 0; commas &= commas - 1) {
            const size_t member = scan.at + kv_json_lowest(commas) + 1;

            if (has_name(json, member, name)) {
                return member;
            }
        }
    }
    return 0;
}

size_t kv_json_clamp(int64_t index, size_t length, size_t most)
{
    const int64_t from_start = index < 0 ? index + (int64_t)length : index;

    return from_start < 0 ? 0 : (size_t)kv_min_u64((uint64_t)from_start, most);
}
