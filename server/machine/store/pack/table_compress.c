/* Compresses the last column of a table. Each row is an LZ4 block of its own, so a read stays
 * independent of the other rows. The blocks share a dictionary of what recurs in the rows, such as
 * the names of JSON's fields. */
#include "server/machine/store/pack/table.h"

#include "common/math/min_max.h"
#include "server/machine/store/memory.h"

#include <lz4.h>
#include <stdlib.h>
#include <string.h>

enum {
    ROW_BYTES_MIN = 32, /* kept by a mean row: LZ4 gains nothing on less */
    GAIN_SHARE = 16,    /* of the table: a smaller gain is not worth the slower reads */
    GRAM_BYTES = 4,     /* LZ4's shortest match */
    GRAM_BITS = 14,
    FREQUENT_SHARE = 8, /* of the rows */
    FREQUENT_MIN = 4,
    TAKEN = UINT8_MAX, /* in place of a count: the dictionary has this gram */
    CELL_BYTES = KV_TABLE_ROW_BYTES_MAX + KV_TABLE_SLACK_BYTES,
};

struct compressor {
    LZ4_stream_t stream;
    uint8_t counts[1 << GRAM_BITS]; /* of the grams, by their hash */
    size_t dictionary_size;
    uint8_t dictionary[UINT8_MAX];
    uint8_t cells[][CELL_BYTES]; /* the texts, column after column */
};

static uint8_t *count_of(struct compressor *compressor, const uint8_t *gram)
{
    return &compressor->counts[kv_get_u32(gram) * UINT32_C(0x9e3779b1) >> (32 - GRAM_BITS)];
}

/* Adds a run of n frequent grams to the dictionary, if most of them are new. */
static void add_run(struct compressor *compressor, const uint8_t *run, size_t n)
{
    const size_t size = n + GRAM_BYTES - 1;
    size_t n_new = 0;

    for (size_t i = 0; i < n; i++) {
        n_new += *count_of(compressor, run + i) != TAKEN;
    }
    if (n_new < 2 || 3 * n_new < n ||
        compressor->dictionary_size + size > sizeof compressor->dictionary) {
        return;
    }
    memcpy(compressor->dictionary + compressor->dictionary_size, run, size);
    compressor->dictionary_size += size;
    for (size_t i = 0; i < n; i++) {
        *count_of(compressor, run + i) = TAKEN;
    }
}

static void learn(struct compressor *compressor, const struct kv_slice *texts, size_t n_rows)
{
    const size_t frequent = kv_max_size(n_rows / FREQUENT_SHARE, FREQUENT_MIN);

    memset(compressor->counts, 0, sizeof compressor->counts);
    compressor->dictionary_size = 0;
    for (const struct kv_slice *text = texts; text < texts + n_rows; text++) {
        for (size_t at = 0; at + GRAM_BYTES <= text->size; at++) {
            uint8_t *count = count_of(compressor, text->data + at);

            *count = (uint8_t)(*count + (*count < TAKEN - 1));
        }
    }
    for (const struct kv_slice *text = texts; text < texts + n_rows; text++) {
        for (size_t at = 0, n = 0; at + GRAM_BYTES <= text->size; at += n + 1, n = 0) {
            while (at + n + GRAM_BYTES <= text->size &&
                   *count_of(compressor, text->data + at + n) >= frequent) {
                n++;
            }
            add_run(compressor, text->data + at, n);
        }
    }
}

/* Replaces each text by its block. False: one does not fit into a row. */
static bool compress(struct compressor *compressor, struct kv_slice *texts, size_t n_rows)
{
    (void)LZ4_initStream(&compressor->stream, sizeof compressor->stream);
    for (struct kv_slice *text = texts; text < texts + n_rows; text++) {
        char *cell = (char *)(uintptr_t)text->data;
        char block[KV_TABLE_ROW_BYTES_MAX];
        int size;

        (void)LZ4_loadDict(&compressor->stream,
                           (const char *)compressor->dictionary,
                           (int)compressor->dictionary_size);
        size = LZ4_compress_fast_continue(
            &compressor->stream, cell, block, (int)text->size, sizeof block, 1);
        if (size <= 0) {
            return false;
        }
        text->size = (size_t)size;
        memcpy(cell, block, text->size);
    }
    return true;
}

static void copy_cells(const struct kv_table *table,
                       struct compressor *compressor,
                       struct kv_table_draft *draft)
{
    kv_table_draft_init(draft, table->n_rows, table->n_numbers, table->n_texts);
    for (size_t row = 0; row < table->n_rows; row++) {
        uint64_t numbers[KV_TABLE_NUMBERS_MAX] = {0};

        kv_table_numbers(table, row, numbers);
        for (size_t column = 0; column < table->n_numbers; column++) {
            kv_table_set_number(draft, row, column, numbers[column]);
        }
        for (size_t column = 0; column < table->n_texts; column++) {
            uint8_t *cell = compressor->cells[column * table->n_rows + row];

            kv_table_set_text(
                draft, row, column, kv_slice_of(cell, kv_table_text(table, row, column, cell)));
        }
    }
}

bool kv_table_may_compress(const struct kv_table *table)
{
    return table->form == KV_TABLE_PLAIN && table->references == 1 && table->n_texts > 1 &&
           table->size - kv_table_texts_of(table, table->n_texts - 1u)->rows_at >=
               (size_t)table->n_rows * ROW_BYTES_MIN;
}

struct kv_table *kv_table_compress(struct kv_table *table, struct kv_slabs *slabs)
{
    const size_t n_cells = (size_t)table->n_rows * table->n_texts;
    struct compressor *compressor = kv_machine_alloc(sizeof *compressor + n_cells * CELL_BYTES);
    struct kv_table *compressed = NULL;
    struct kv_table_draft draft;
    struct kv_slice *texts;

    copy_cells(table, compressor, &draft);
    texts = draft.texts + n_cells - table->n_rows;
    learn(compressor, texts, table->n_rows);
    if (compressor->dictionary_size > 0 && compress(compressor, texts, table->n_rows)) {
        draft.dictionary = kv_slice_of(compressor->dictionary, compressor->dictionary_size);
        compressed = kv_table_build(&draft, slabs);
    } else {
        kv_table_draft_deinit(&draft);
    }
    free(compressor);
    if (compressed && compressed->size < table->size - table->size / GAIN_SHARE) {
        kv_table_release(table, slabs);
        return compressed;
    }
    kv_table_release(compressed, slabs);
    table->form = KV_TABLE_INCOMPRESSIBLE;
    return table;
}
