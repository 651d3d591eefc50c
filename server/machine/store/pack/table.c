/* Reads tables. */
#include "server/machine/store/pack/table.h"

#include "common/assert.h"
#include "common/inline.h"
#include "common/math/min_max.h"

#include <lz4.h>
#include <string.h>

static inline const uint8_t *bytes_at(const struct kv_table *table, size_t at)
{
    return (const uint8_t *)table + at;
}

static inline uint64_t
number_at(const struct kv_table *table, const struct kv_table_numbers *numbers, size_t row)
{
    uint64_t bits = 0;

    if (numbers->width > 0) {
        const size_t bit = row * table->row_bits + numbers->bit;
        const uint8_t *p = bytes_at(table, table->bits_at + bit / 8);

        bits = kv_get_u64(p) >> bit % 8;
        if (numbers->width > 56) {
            bits |= (uint64_t)p[8] << 1 << (63 - bit % 8);
        }
        bits &= UINT64_MAX >> (64 - numbers->width);
    }
    return kv_table_line(numbers, row) + bits;
}

uint64_t kv_table_number(const struct kv_table *table, size_t row, size_t column)
{
    for (size_t i = 0; i < table->n_stored; i++) {
        if (table->stored[i].column == column) {
            return number_at(table, &table->stored[i], row);
        }
    }
    return 0;
}

void kv_table_numbers(const struct kv_table *table, size_t row, uint64_t *restrict numbers)
{
    for (size_t i = 0, n = table->n_stored; i < n; i++) {
        numbers[table->stored[i].column] = number_at(table, &table->stored[i], row);
    }
}

/* Returns what the row keeps of its text. */
static inline struct kv_slice
kept_at(const struct kv_table *table, const struct kv_table_texts *texts, size_t row)
{
    struct kv_slice kept = {bytes_at(table, texts->rows_at + row * texts->stride), texts->stride};

    if (texts->excess_at != 0) {
        const struct kv_table_numbers *excess = (const void *)bytes_at(table, texts->excess_at);
        const size_t before = row > 0 ? number_at(table, excess, row - 1) : 0;

        kept.data += before;
        kept.size += number_at(table, excess, row) - before;
    }
    return kept;
}

/* Texts are short: a call of memcpy() would cost more than the copy. */
static inline void copy_pieces(uint8_t *to, const uint8_t *from, size_t size)
{
    for (size_t at = 0; at < size; at += KV_TABLE_SLACK_BYTES) {
        memcpy(to + at, from + at, KV_TABLE_SLACK_BYTES);
    }
}

__attribute__((noinline)) static size_t
decompress(struct kv_slice block, struct kv_slice dictionary, uint8_t *out)
{
    /* LZ4 may write to all of its buffer, and is faster in a large one. */
    uint8_t text[2 * KV_TABLE_ROW_BYTES_MAX];
    const int size = LZ4_decompress_safe_usingDict((const char *)block.data,
                                                   (char *)text,
                                                   (int)block.size,
                                                   sizeof text,
                                                   (const char *)dictionary.data,
                                                   (int)dictionary.size);

    KV_ASSERT(size >= 0 && size <= KV_TABLE_ROW_BYTES_MAX);
    copy_pieces(out, text, (size_t)size);
    return (size_t)size;
}

size_t kv_table_text(const struct kv_table *table, size_t row, size_t column, uint8_t *out)
{
    const struct kv_table_texts texts = *kv_table_texts_of(table, column);
    const struct kv_slice kept = kept_at(table, &texts, row);
    const uint8_t *pattern = bytes_at(table, texts.pattern_at);
    const uint8_t *varying = pattern + texts.pattern_size;

    if (table->form == KV_TABLE_COMPRESSED && column + 1 == table->n_texts) {
        return decompress(kept, kv_slice_of(pattern, texts.pattern_size), out);
    }
    copy_pieces(out, pattern, texts.pattern_size);
    for (size_t i = 0; i < texts.n_varying; i++) {
        out[varying[i]] = kept.data[i];
    }
    copy_pieces(out + texts.pattern_size, kept.data + texts.n_varying, kept.size - texts.n_varying);
    return texts.pattern_size + kept.size - texts.n_varying;
}

/* ---------------------------------------------------------------- searching */

/* Bytes that sort among what the rows keep as a key sorts among their texts. */
enum { PROBE_BYTES_MAX = KV_TABLE_ROW_BYTES_MAX + 1 };
struct probe {
    size_t size;
    bool fits_pattern;
    uint8_t bytes[PROBE_BYTES_MAX + sizeof(uint64_t)];
};

/* Looks from `at` to `end`. Returns `end` if there is none. */
static inline size_t first_difference(const uint8_t *a, const uint8_t *b, size_t at, size_t end)
{
    while (at + 8 <= end && kv_get_u64(a + at) == kv_get_u64(b + at)) {
        at += 8;
    }
    while (at < end && a[at] == b[at]) {
        at++;
    }
    return at;
}

static void make_probe(const struct kv_table *table, struct kv_slice key, struct probe *ret_probe)
{
    const struct kv_table_texts texts = *kv_table_texts_of(table, 0);
    const uint8_t *pattern = bytes_at(table, texts.pattern_at);
    const uint8_t *varying = pattern + texts.pattern_size;
    const size_t end = kv_min_size(texts.pattern_size, key.size);
    size_t at = 0, size = 0, rest = 0;

    for (;;) {
        const size_t next = size < texts.n_varying ? kv_min_size(varying[size], end) : end;

        at = first_difference(key.data, pattern, at, next);
        if (at < next || at == end) {
            break;
        }
        ret_probe->bytes[size++] = key.data[at++];
    }
    ret_probe->fits_pattern = at == texts.pattern_size;
    if (ret_probe->fits_pattern && at < key.size) {
        rest = kv_min_size(key.size - at, PROBE_BYTES_MAX - size);
        memcpy(ret_probe->bytes + size, key.data + at, rest);
    } else if (at < end && key.data[at] > pattern[at]) {
        /* It comes after all rows that agree with it so far. */
        rest = PROBE_BYTES_MAX - size;
        memset(ret_probe->bytes + size, 0xff, rest);
    }
    ret_probe->size = size + rest;
    memset(ret_probe->bytes + ret_probe->size, 0, sizeof(uint64_t));
}

/* Returns the first 8 bytes, big endian. Reads beyond a shorter text. */
static inline uint64_t prefix_of(struct kv_slice text)
{
    return kv_get_u64_be(text.data) & (text.size < 8 ? ~(UINT64_MAX >> 8 * text.size) : UINT64_MAX);
}

static inline int compare(struct kv_slice kept, const struct probe *probe, uint64_t prefix)
{
    const uint64_t own = prefix_of(kept);

    if (kept.size > 8 && own == prefix) {
        return kv_slice_compare(kept, kv_slice_of(probe->bytes, probe->size));
    }
    return 2 * ((own > prefix) - (own < prefix)) + (kept.size > probe->size) -
           (kept.size < probe->size);
}

/* Returns the first row that is not below the prefix, or else the last row. Each row keeps `stride`
 * bytes, as many as the prefix has. The bytes after a row cannot make it less than the prefix. */
static unsigned search_words(const uint8_t *rows, size_t stride, size_t n_rows, uint64_t prefix)
{
    size_t row = 0;

    for (size_t left = n_rows; left > 1; left -= left / 2) {
        row += left / 2 & -(size_t)(kv_get_u64_be(rows + (row + left / 2 - 1) * stride) < prefix);
    }
    return (unsigned)row;
}

KV_APART unsigned
kv_table_search(const struct kv_table *table, struct kv_slice key, bool *ret_equal)
{
    const struct kv_table_texts texts = *kv_table_texts_of(table, 0);
    struct probe probe;
    uint64_t prefix;
    unsigned row = 0;
    int order;

    make_probe(table, key, &probe);
    prefix = kv_get_u64_be(probe.bytes);
    if (texts.excess_at == 0 && probe.size == texts.stride && probe.size <= sizeof prefix) {
        row = search_words(bytes_at(table, texts.rows_at), texts.stride, table->n_rows, prefix);
    } else {
        /* A mask takes each step, because the processor would guess every second branch wrong. */
        for (unsigned left = table->n_rows; left > 1; left -= left / 2) {
            order = compare(kept_at(table, &texts, row + left / 2 - 1), &probe, prefix);
            row += left / 2 & -(unsigned)(order < 0);
        }
    }
    order = compare(kept_at(table, &texts, row), &probe, prefix);
    *ret_equal = order == 0 && probe.fits_pattern;
    return row + (order < 0);
}

KV_APART bool kv_table_has_key(const struct kv_table *table, size_t row, struct kv_slice key)
{
    const struct kv_table_texts texts = *kv_table_texts_of(table, 0);
    const struct kv_slice kept = kept_at(table, &texts, row);
    const uint8_t *pattern = bytes_at(table, texts.pattern_at);
    const uint8_t *varying = pattern + texts.pattern_size;
    size_t at = 0;

    if (key.size != texts.pattern_size + kept.size - texts.n_varying) {
        return false;
    }
    for (size_t i = 0; i < texts.n_varying; i++, at++) {
        at = first_difference(key.data, pattern, at, varying[i]);
        if (at < varying[i] || key.data[at] != kept.data[i]) {
            return false;
        }
    }
    return first_difference(key.data, pattern, at, texts.pattern_size) == texts.pattern_size &&
           kv_slice_equal(kv_slice_after(key, texts.pattern_size),
                          kv_slice_after(kept, texts.n_varying));
}

size_t kv_table_search_bytes(const struct kv_table *table)
{
    return table->n_texts > 1 ? kv_table_texts_of(table, 1)->rows_at : table->size;
}

void kv_table_prefetch(const struct kv_table *table, size_t row)
{
    __builtin_prefetch(bytes_at(table, table->bits_at + row * table->row_bits / 8));
    for (size_t column = 0; column < table->n_texts; column++) {
        const struct kv_slice kept = kept_at(table, kv_table_texts_of(table, column), row);

        for (size_t at = 0; at < kept.size; at += 64) {
            __builtin_prefetch(kept.data + at);
        }
        __builtin_prefetch(kept.data + kept.size);
    }
}
