/* Makes tables. The parts lie in this order, so that a search reads the start alone: the head, the
 * columns, the patterns, the bits of all rows, and the texts column after column. */
#include "server/machine/store/pack/table.h"

#include "common/assert.h"
#include "common/math/min_max.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>

/* A varying byte within the pattern is slower to read than one after it. A shared byte is worth so
 * many of them. */
enum { SHARED_BYTE_WORTH = 4 };

struct plan {
    size_t n_stored, n_columns; /* of numbers: without and with the excesses of texts */
    size_t row_bits, bits_at;
    struct kv_table_numbers numbers[KV_TABLE_NUMBERS_MAX + KV_TABLE_TEXTS_MAX];
    struct kv_table_texts texts[KV_TABLE_TEXTS_MAX];
    size_t kept_bytes[KV_TABLE_TEXTS_MAX];
    uint8_t varying[KV_TABLE_TEXTS_MAX][UINT8_MAX];
};

void kv_table_draft_init(struct kv_table_draft *draft,
                         size_t n_rows,
                         size_t n_numbers,
                         size_t n_texts)
{
    /* Each column of texts has a further column of numbers for its excess. */
    const size_t n = n_rows * (n_numbers + n_texts);
    uint64_t *numbers =
        kv_machine_alloc(n * sizeof *numbers + n_rows * n_texts * sizeof *draft->texts);

    KV_ASSERT(n_rows > 0 && n_rows <= KV_TABLE_ROWS_MAX);
    KV_ASSERT(n_numbers <= KV_TABLE_NUMBERS_MAX && n_texts <= KV_TABLE_TEXTS_MAX);
    *draft =
        (struct kv_table_draft){n_rows, n_numbers, n_texts, numbers, (void *)(numbers + n), {0}};
}

void kv_table_draft_deinit(struct kv_table_draft *draft)
{
    free(draft->numbers);
}

/* ---------------------------------------------------------------- planning */

/* Returns the highest line of this slope that no number is below. Sums wrap around. */
static struct kv_table_numbers fit_line(const uint64_t *cells, size_t n, int32_t slope)
{
    struct kv_table_numbers line = {.base = cells[0], .slope = slope};
    int64_t least = 0, most = 0;

#pragma GCC unroll 4
    for (size_t row = 1; row < n; row++) {
        const int64_t distance = (int64_t)(cells[row] - kv_table_line(&line, row));

        least = distance < least ? distance : least;
        most = distance > most ? distance : most;
    }
    line.base += (uint64_t)least;
    if (most != least) {
        line.width = (uint8_t)(64 - __builtin_clzll((uint64_t)most - (uint64_t)least));
    }
    return line;
}

static struct kv_table_numbers best_line(const uint64_t *cells, size_t n)
{
    const uint64_t rise = kv_min_u64(cells[n - 1] - cells[0], cells[0] - cells[n - 1]);
    struct kv_table_numbers sloped, level;
    double slope;

    if (memcmp(cells, cells + 1, (n - 1) * sizeof *cells) == 0) {
        return (struct kv_table_numbers){.base = cells[0]};
    }
    slope = 256 * (double)(int64_t)(cells[n - 1] - cells[0]) / (double)(n - 1);
    slope += slope < 0 ? -0.5 : 0.5;
    sloped = fit_line(cells, n, slope > INT32_MIN && slope < INT32_MAX ? (int32_t)slope : 0);
    /* A level line needs at least the bits of the rise. */
    if (sloped.width <= 1 || sloped.slope == 0 || rise >> 1 >> (sloped.width - 1) != 0) {
        return sloped;
    }
    level = fit_line(cells, n, 0);
    return sloped.width < level.width ? sloped : level;
}

static void plan_numbers(struct plan *plan, const struct kv_table_draft *draft, size_t column)
{
    struct kv_table_numbers line =
        best_line(draft->numbers + column * draft->n_rows, draft->n_rows);

    if (line.base != 0 || line.slope != 0 || line.width != 0) {
        line.column = (uint8_t)column;
        line.bit = (uint16_t)plan->row_bits;
        plan->row_bits += line.width;
        plan->numbers[plan->n_columns++] = line;
    }
}

/* Sets each of the first bytes to 0 if all texts agree there, and else to another value. */
static void find_differences(const struct kv_slice *cells, size_t n, size_t size, uint8_t *out)
{
    for (size_t next = 0; size >= 8 && next < size; next += 8) {
        const size_t at = kv_min_size(next, size - 8);
        uint64_t bits = 0;

#pragma GCC unroll 4
        for (size_t row = 1; row < n; row++) {
            bits |= kv_get_u64(cells[row].data + at) ^ kv_get_u64(cells[0].data + at);
        }
        kv_put_u64(out + at, bits);
    }
    for (size_t at = 0; size < 8 && at < size; at++) {
        size_t row = 1;

        while (row < n && cells[row].data[at] == cells[0].data[at]) {
            row++;
        }
        out[at] = row < n;
    }
}

static void
plan_pattern(struct plan *plan, size_t column, const struct kv_slice *cells, size_t n, size_t size)
{
    uint8_t differences[UINT8_MAX] = {0};
    size_t n_varying = 0;
    int worth = 0, best = 0;

    find_differences(cells, n, size, differences);
    for (size_t at = 0; at < size; at++) {
        if (differences[at] != 0) {
            plan->varying[column][n_varying++] = (uint8_t)at;
        }
        worth += differences[at] != 0 ? -1 : SHARED_BYTE_WORTH;
        if (worth > best) {
            best = worth;
            plan->texts[column].pattern_size = (uint8_t)(at + 1);
            plan->texts[column].n_varying = (uint8_t)n_varying;
        }
    }
}

static bool has_blocks(const struct kv_table_draft *draft, size_t column)
{
    return draft->dictionary.size > 0 && column + 1 == draft->n_texts;
}

static void plan_texts(struct plan *plan, struct kv_table_draft *draft, size_t column)
{
    const size_t n = draft->n_rows;
    const struct kv_slice *cells = draft->texts + column * n;
    struct kv_table_texts *texts = &plan->texts[column];
    size_t shortest = SIZE_MAX, longest = 0, excess = 0;

    for (size_t row = 0; row < n; row++) {
        shortest = kv_min_size(shortest, cells[row].size);
        longest = kv_max_size(longest, cells[row].size);
    }
    KV_ASSERT(longest <= KV_TABLE_ROW_BYTES_MAX);
    if (longest > shortest) {
        for (size_t row = 0; row < n; row++) {
            excess += cells[row].size - shortest;
            kv_table_set_number(draft, row, draft->n_numbers + column, excess);
        }
        plan_numbers(plan, draft, draft->n_numbers + column);
    }
    *texts = (struct kv_table_texts){0};
    if (has_blocks(draft, column)) {
        texts->pattern_size = (uint8_t)draft->dictionary.size;
        texts->stride = (uint16_t)shortest;
    } else {
        plan_pattern(plan, column, cells, n, kv_min_size(shortest, UINT8_MAX));
        texts->stride = (uint16_t)(shortest - texts->pattern_size + texts->n_varying);
    }
    plan->kept_bytes[column] = n * texts->stride + excess;
}

/* Gives each part its place. Returns the size of the table. */
static size_t lay_out(struct plan *plan, const struct kv_table_draft *draft)
{
    size_t at = sizeof(struct kv_table) + plan->n_stored * sizeof plan->numbers[0] +
                (draft->n_texts * sizeof plan->texts[0] + 7) / 8 * 8;

    for (size_t i = plan->n_stored; i < plan->n_columns; i++) {
        plan->texts[plan->numbers[i].column - draft->n_numbers].excess_at = (uint16_t)at;
        at += sizeof plan->numbers[0];
    }
    for (size_t i = 0; i < draft->n_texts; i++) {
        plan->texts[i].pattern_at = (uint16_t)at;
        at += (size_t)plan->texts[i].pattern_size + plan->texts[i].n_varying;
    }
    plan->bits_at = at;
    at += (draft->n_rows * plan->row_bits + 7) / 8;
    for (size_t i = 0; i < draft->n_texts; i++) {
        plan->texts[i].rows_at = (uint32_t)at;
        at += plan->kept_bytes[i];
    }
    return at + KV_TABLE_SLACK_BYTES;
}

/* ---------------------------------------------------------------- writing */

/* Overwrites up to 8 bytes after the bits. */
static void write_bits(const struct plan *plan, const struct kv_table_draft *draft, uint8_t *p)
{
    struct column {
        struct kv_table_numbers line;
        const uint64_t *cells;
    } columns[KV_TABLE_NUMBERS_MAX + KV_TABLE_TEXTS_MAX], *end = columns;
    const size_t n_rows = draft->n_rows;
    uint64_t word = 0;
    unsigned n_bits = 0;

    for (size_t i = 0; i < plan->n_columns; i++) {
        const struct kv_table_numbers line = plan->numbers[i];

        if (line.width > 0) {
            *end++ = (struct column){line, draft->numbers + line.column * n_rows};
        }
    }
    for (size_t row = 0; end > columns && row < n_rows; row++) {
        for (const struct column *column = columns; column < end; column++) {
            const uint64_t distance = column->cells[row] - kv_table_line(&column->line, row);

            word |= distance << n_bits;
            n_bits += column->line.width;
            if (n_bits >= 64) {
                kv_put_u64(p, word);
                p += sizeof word;
                n_bits -= 64;
                word = distance >> 1 >> (column->line.width - n_bits - 1);
            }
        }
    }
    kv_put_u64(p, word);
}

static void write_texts(const struct plan *plan,
                        const struct kv_table_draft *draft,
                        size_t column,
                        uint8_t *table)
{
    const struct kv_slice *cells = draft->texts + column * draft->n_rows;
    const struct kv_table_texts texts = plan->texts[column];
    const uint8_t *varying = plan->varying[column];
    const struct kv_slice pattern = has_blocks(draft, column) ? draft->dictionary : cells[0];
    const size_t shared = has_blocks(draft, column) ? 0 : texts.pattern_size;
    uint8_t *p = table + texts.rows_at;

    memcpy(table + texts.pattern_at, pattern.data, texts.pattern_size);
    memcpy(table + texts.pattern_at + texts.pattern_size, varying, texts.n_varying);
    for (size_t row = 0; plan->kept_bytes[column] > 0 && row < draft->n_rows; row++) {
        const struct kv_slice text = cells[row];

        for (size_t i = 0; i < texts.n_varying; i++) {
            *p++ = text.data[varying[i]];
        }
        if (text.size > shared) {
            memcpy(p, text.data + shared, text.size - shared);
            p += text.size - shared;
        }
    }
}

struct kv_table *kv_table_build(struct kv_table_draft *draft, struct kv_slabs *slabs)
{
    struct kv_table *table;
    struct plan plan;
    uint8_t *bytes;
    size_t size;

    plan.n_columns = plan.row_bits = 0;
    for (size_t column = 0; column < draft->n_numbers; column++) {
        plan_numbers(&plan, draft, column);
    }
    plan.n_stored = plan.n_columns;
    for (size_t column = 0; column < draft->n_texts; column++) {
        plan_texts(&plan, draft, column);
    }
    size = lay_out(&plan, draft);
    table = kv_slabs_alloc(slabs, size);
    bytes = (uint8_t *)table;
    *table =
        (struct kv_table){.references = 1,
                          .size = size & 0x3fffff,
                          .form = draft->dictionary.size > 0 ? KV_TABLE_COMPRESSED : KV_TABLE_PLAIN,
                          .n_texts = (uint8_t)draft->n_texts,
                          .n_rows = (uint16_t)draft->n_rows,
                          .row_bits = (uint16_t)plan.row_bits,
                          .bits_at = (uint16_t)plan.bits_at,
                          .n_numbers = (uint8_t)draft->n_numbers,
                          .n_stored = (uint8_t)plan.n_stored};
    memcpy(table->stored, plan.numbers, plan.n_stored * sizeof plan.numbers[0]);
    memcpy(table->stored + plan.n_stored, plan.texts, draft->n_texts * sizeof plan.texts[0]);
    write_bits(&plan, draft, bytes + plan.bits_at);
    for (size_t column = 0, excess = plan.n_stored; column < draft->n_texts; column++) {
        if (plan.texts[column].excess_at != 0) {
            memcpy(bytes + plan.texts[column].excess_at,
                   &plan.numbers[excess++],
                   sizeof plan.numbers[0]);
        }
        write_texts(&plan, draft, column, bytes);
    }
    memset(bytes + size - KV_TABLE_SLACK_BYTES, 0, KV_TABLE_SLACK_BYTES);
    kv_table_draft_deinit(draft);
    return table;
}

void kv_table_release(struct kv_table *table, struct kv_slabs *slabs)
{
    if (table && --table->references == 0) {
        kv_slabs_free(slabs, table, table->size);
    }
}

struct kv_table *kv_table_move(struct kv_table *table, struct kv_slabs *slabs)
{
    return table && kv_slabs_may_move(slabs, table) ? kv_slabs_move(slabs, table, table->size)
                                                    : table;
}
