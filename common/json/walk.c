/* Moves through compact text. */
#include "common/json/document.h"

#include "common/math/min_max.h"

#include <string.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

enum { BLOCK_BYTES = 16, BLOCK_STEPS = 8, STRING_STEPS = 8, STRING_BYTES_PER_STEP = 8 };

typedef int8_t block __attribute__((vector_size(BLOCK_BYTES)));

/* Returns a bit for each byte of a comparison's result. */
static inline unsigned bits_of(block marks)
{
#ifdef __SSE2__
    return (unsigned)_mm_movemask_epi8((__m128i)marks);
#else
    const uint64_t ones = UINT64_MAX / 255, places = UINT64_C(0x8040201008040201);
    const uint8_t *bytes = (const uint8_t *)&marks;

    return (unsigned)((kv_get_u64(bytes) & places) * ones >> 56 |
                      (kv_get_u64(bytes + 8) & places) * ones >> 56 << 8);
#endif
}

/* What a block takes over from the one before it. */
struct carry {
    unsigned in_string; /* 0 or 1 each */
    unsigned is_escaped;
};

/* Returns a bit for each comma and bracket outside of strings. The parity of the quotes before a
 * byte tells whether it is in one (Langdale and Lemire, Parsing Gigabytes of JSON per Second). */
static inline unsigned find_structure(struct kv_slice rest, struct carry *carry)
{
    unsigned escaped = carry->is_escaped, strings;
    block bytes;

    if (rest.size >= BLOCK_BYTES) {
        memcpy(&bytes, rest.data, BLOCK_BYTES);
    } else {
        block last = {0};

        memcpy(&last, rest.data, rest.size);
        bytes = last;
    }
    for (unsigned slashes = bits_of(bytes == '\\'); slashes != 0; slashes &= slashes - 1) {
        escaped |= (slashes & -slashes & ~escaped) << 1;
    }
    strings = (bits_of(bytes == '"') & ~escaped) ^ carry->in_string;
    strings ^= strings << 1;
    strings ^= strings << 2;
    strings ^= strings << 4;
    strings ^= strings << 8;
    *carry = (struct carry){strings >> (BLOCK_BYTES - 1) & 1, escaped >> BLOCK_BYTES};
    return bits_of((bytes == ',') | ((bytes | 0x20) == '{') | ((bytes | 0x20) == '}')) & ~strings;
}

struct kv_json_run kv_json_skip(const struct kv_json *json, size_t at, size_t n)
{
    static const int8_t levels[256] = {['['] = 1, ['{'] = 1, [']'] = -1, ['}'] = -1};
    const struct kv_slice text = json->text;
    struct carry carry = {0};
    size_t n_commas = 0;
    int depth = 0;

    for (;; at += BLOCK_BYTES) {
        unsigned marks = find_structure(kv_slice_after(text, at), &carry);

        /* An error does not end the loop: callers rely on the offset. */
        kv_json_spend(json->work, BLOCK_STEPS);
        for (; marks != 0; marks &= marks - 1) {
            const size_t mark = at + (size_t)__builtin_ctz(marks);
            const int step = (int)levels[text.data[mark]];

            n_commas += (depth | step) == 0;
            depth += step;
            if (n_commas == n || depth < 0) {
                return (struct kv_json_run){n_commas + (depth < 0), mark};
            }
        }
    }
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

size_t kv_json_member(const struct kv_json *json, size_t object, struct kv_slice name)
{
    const uint8_t *text = json->text.data;
    size_t item = kv_json_first(json, object);

    for (; item != 0 && item + name.size < json->text.size; item = kv_json_after(json, item, 1)) {
        if (text[item + name.size - 2] == name.data[name.size - 2] &&
            memcmp(text + item, name.data, name.size) == 0) {
            return kv_json_spend(json->work, name.size / STRING_BYTES_PER_STEP) ? item : 0;
        }
    }
    return 0;
}

size_t kv_json_clamp(int64_t index, size_t length, size_t most)
{
    const int64_t from_start = index < 0 ? index + (int64_t)length : index;

    return from_start < 0 ? 0 : (size_t)kv_min_u64((uint64_t)from_start, most);
}
