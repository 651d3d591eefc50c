/* A table: rows of numbers and byte strings (texts) in one immutable block without pointers. Any
 * row is read in constant time, and the rows of a column share what they have in common.
 *
 * A column of numbers is a straight line. A row keeps its distance from that line, in as many bits
 * as the largest distance needs. A column of zeros takes no memory.
 *
 * A column of texts has a pattern for their first bytes. A row keeps the bytes at the positions
 * where the texts differ, and then its bytes after the pattern. In a compressed table the pattern
 * of the last column is a dictionary, and a row keeps an LZ4 block. */
#ifndef KV_MACHINE_TABLE_H
#define KV_MACHINE_TABLE_H

#include "common/bytes.h"
#include "common/memory/slabs.h"

enum {
    KV_TABLE_ROWS_MAX = 1024,
    KV_TABLE_NUMBERS_MAX = 24,
    KV_TABLE_TEXTS_MAX = 33,
    KV_TABLE_ROW_BYTES_MAX = 320, /* of all texts of a row */
    KV_TABLE_SLACK_BYTES = 16,    /* texts are copied in pieces of this size */
};

struct kv_table_numbers {
    uint64_t base;
    int32_t slope; /* in 256ths for each row */
    uint16_t bit;  /* where the distance is among the bits of a row */
    uint8_t width;
    uint8_t column;
};

/* Each *_at counts bytes from the start of the table. */
struct kv_table_texts {
    uint32_t rows_at;
    uint16_t stride;    /* what the shortest row keeps */
    uint16_t excess_at; /* numbers: what the rows up to this one keep beyond that; 0: nothing */
    uint16_t pattern_at;
    uint8_t pattern_size;
    uint8_t n_varying; /* their positions follow the pattern */
};

enum kv_table_form { KV_TABLE_PLAIN, KV_TABLE_INCOMPRESSIBLE, KV_TABLE_COMPRESSED };

struct kv_table {
    uint32_t references; /* for its owners; at first 1 */
    uint32_t size : 22;
    uint32_t form : 2;
    uint32_t n_texts : 8;
    uint16_t n_rows;
    uint16_t row_bits;
    uint16_t bits_at;
    uint8_t n_numbers;
    uint8_t n_stored;                 /* of these: not all zeros */
    struct kv_table_numbers stored[]; /* then the columns of texts */
};

static inline const struct kv_table_texts *kv_table_texts_of(const struct kv_table *table,
                                                             size_t column)
{
    return (const struct kv_table_texts *)(table->stored + table->n_stored) + column;
}

/* --- table.c --- */
uint64_t kv_table_number(const struct kv_table *table, size_t row, size_t column);
/* Leaves those of columns of zeros as they are. */
void kv_table_numbers(const struct kv_table *table, size_t row, uint64_t *numbers);
/* Returns the size. May overwrite KV_TABLE_SLACK_BYTES after the text. */
size_t kv_table_text(const struct kv_table *table, size_t row, size_t column, uint8_t *out);
/* Returns the first row whose first text is at or after the key. These texts must ascend. */
unsigned kv_table_search(const struct kv_table *table, struct kv_slice key, bool *ret_equal);
/* Tells whether the first text of the row is the key. */
bool kv_table_has_key(const struct kv_table *table, size_t row, struct kv_slice key);
/* Returns how many bytes from the start a search may read. */
size_t kv_table_search_bytes(const struct kv_table *table);
/* Prefetches what the next function mostly reads. */
static inline void kv_table_prefetch_head(const struct kv_table *table)
{
    for (size_t at = 0; at < 3; at++) {
        __builtin_prefetch((const char *)table + 64 * at);
    }
}
/* Prefetches the cells of the row. */
void kv_table_prefetch(const struct kv_table *table, size_t row);

static inline uint64_t kv_table_line(const struct kv_table_numbers *numbers, size_t row)
{
    return numbers->base + (uint64_t)((int64_t)row * numbers->slope >> 8);
}

/* --- table_build.c --- */
/* The cells of a table to be, column after column. The caller sets all of them. */
struct kv_table_draft {
    size_t n_rows, n_numbers, n_texts;
    uint64_t *numbers;
    struct kv_slice *texts;     /* borrowed */
    struct kv_slice dictionary; /* of the blocks in the last column; empty: it has plain texts */
};

void kv_table_draft_init(struct kv_table_draft *draft,
                         size_t n_rows,
                         size_t n_numbers,
                         size_t n_texts);
void kv_table_draft_deinit(struct kv_table_draft *draft);
static inline void
kv_table_set_number(struct kv_table_draft *draft, size_t row, size_t column, uint64_t number)
{
    draft->numbers[column * draft->n_rows + row] = number;
}
static inline void
kv_table_set_text(struct kv_table_draft *draft, size_t row, size_t column, struct kv_slice text)
{
    draft->texts[column * draft->n_rows + row] = text;
}
/* Frees the draft. Never NULL. */
struct kv_table *kv_table_build(struct kv_table_draft *draft, struct kv_slabs *slabs);
/* Frees the table with its last reference. Takes NULL. */
void kv_table_release(struct kv_table *table, struct kv_slabs *slabs);
/* As kv_slabs_move(). The table has one owner, or is NULL. */
struct kv_table *kv_table_move(struct kv_table *table, struct kv_slabs *slabs);

/* --- table_compress.c --- */
/* Tells whether the table has one owner, and long texts whose compression was not yet tried. */
bool kv_table_may_compress(const struct kv_table *table);
/* Takes such a table. Returns a smaller one with the same cells, or else the table itself. A row
 * costs about 2 us. */
struct kv_table *kv_table_compress(struct kv_table *table, struct kv_slabs *slabs);

#endif
