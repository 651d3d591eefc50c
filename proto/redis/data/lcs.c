/* LCS: the longest common subsequence of two strings. The table of Wagner and Fischer is kept as
 * one bit for each cell (Hyyro, "Bit-parallel LCS-length computation revisited", 2004). */
#include "proto/redis/command.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/math/min_max.h"
#include "proto/gates.h"

#include <stdlib.h>
#include <string.h>

enum { WORD_BITS = 64, WORDS_PER_STEP = 256, ROWS_MAX = 1 << 14, SCRIPT_CELL_BYTES = 2 };
_Static_assert(KV_REDIS_LCS_CELLS_MAX / ROWS_MAX < ROWS_MAX, "the shorter string fits the rows");

struct options {
    bool wants_length, wants_matches, wants_match_lengths;
    int64_t match_min;
};

/* Bytes that follow one another in both strings. */
struct match {
    size_t in_a, in_b, size;
};

/* A row for each byte of the shorter string, and a column for each byte of the longer one. */
struct table {
    ProtobufCBinaryData a, b;
    bool is_a_longer;
    size_t n_rows;
    uint64_t *grows; /* see grows_with_b(); the first 64 columns of all rows, then the next 64 */
    int64_t length;  /* of the subsequence */
};

static bool read_options(struct kv_redis_call *call, struct options *options)
{
    *options = (struct options){0};
    for (uint32_t i = 3; i < call->n_words; i++) {
        if (kv_redis_is(call, i, "len")) {
            options->wants_length = true;
        } else if (kv_redis_is(call, i, "idx")) {
            options->wants_matches = true;
        } else if (kv_redis_is(call, i, "withmatchlen")) {
            options->wants_match_lengths = true;
        } else if (!kv_redis_is(call, i, "minmatchlen") || ++i == call->n_words) {
            kv_redis_syntax_error(call);
            return false;
        } else if (!kv_redis_integer(call, i, &options->match_min)) {
            return false;
        }
    }
    if (options->wants_length && options->wants_matches) {
        kv_redis_write_error(call->out,
                             "ERR If you want both the length and indexes, please just use IDX.");
        return false;
    }
    return true;
}

void kv_redis_translate_lcs(struct kv_redis_call *call)
{
    Kv__Txn *txn;

    call->memo = kv_redis_alloc(call, sizeof(struct options));
    if (!call->memo || !read_options(call, call->memo)) {
        return;
    }
    call->is_long = true;
    txn = kv_redis_ask(call, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);
    for (uint32_t word = 1; word <= 2 && call->request; word++) {
        Kv__Get *get =
            kv_redis_add_operation(call, txn, 2, KV__REQUEST__COMMAND_GET, &kv__get__descriptor);

        if (get) {
            txn->each_alone = true;
            get->key = kv_redis_key(call, word);
        }
    }
}

/* Tells whether the length for these prefixes exceeds the length without the last byte of b's. */
static bool grows_with_b(const struct table *table, size_t in_a, size_t in_b)
{
    const size_t row = (table->is_a_longer ? in_b : in_a) - 1;
    const size_t column = (table->is_a_longer ? in_a : in_b) - 1;

    return table->grows[column / WORD_BITS * table->n_rows + row] >> column % WORD_BITS & 1;
}

/* Computes 64 columns at a time. A bit of `flat` is 0 where the length grows from one column to the
 * next. The sum carries where it grows from one row to the next. */
static void fill(struct table *table)
{
    const ProtobufCBinaryData rows = table->is_a_longer ? table->b : table->a;
    const ProtobufCBinaryData columns = table->is_a_longer ? table->a : table->b;
    uint64_t places[UINT8_MAX + 1] = {0}; /* of each byte among the 64 columns */
    uint64_t *grows = table->grows;
    uint8_t carries[ROWS_MAX];

    memset(carries, 0, rows.len);
    for (size_t first = 0; first < columns.len && rows.len > 0; first += WORD_BITS) {
        const size_t n = kv_min_size(WORD_BITS, columns.len - first);
        uint64_t flat = UINT64_MAX;

        kv_fiber_step_by(1 + rows.len / WORDS_PER_STEP);
        for (size_t i = 0; i < n; i++) {
            places[columns.data[first + i]] |= UINT64_C(1) << i;
        }
        for (size_t row = 0; row < rows.len; row++) {
            const uint64_t matched = flat & places[rows.data[row]];
            const uint64_t sum = flat + matched + carries[row];
            const uint64_t carried = matched | (flat & ~sum);

            carries[row] = (uint8_t)(carried >> (WORD_BITS - 1));
            flat = sum | (flat & ~matched);
            *grows++ = table->is_a_longer ? carried : ~flat;
        }
        for (size_t i = 0; i < n; i++) {
            places[columns.data[first + i]] = 0;
        }
    }
    for (size_t row = 0; row < rows.len; row++) {
        table->length += carries[row];
    }
}

/* Moves to the match before this one. False: there is none. */
static bool previous_match(const struct table *table, struct match *match)
{
    size_t i = match->in_a, k = match->in_b, size = 0;

    while (i > 0 && k > 0) {
        kv_fiber_step();
        if (table->a.data[i - 1] == table->b.data[k - 1]) {
            i--;
            k--;
            size++;
        } else if (size > 0) {
            break;
        } else if (grows_with_b(table, i, k)) {
            i--;
        } else {
            k--;
        }
    }
    *match = (struct match){i, k, size};
    return size > 0;
}

static void write_span(struct kv_redis_out *out, size_t first, size_t size)
{
    kv_redis_write_array(out, 2);
    kv_redis_write_integer(out, (int64_t)first);
    kv_redis_write_integer(out, (int64_t)(first + size - 1));
}

static void
write_matches(const struct table *table, const struct options *options, struct kv_redis_out *out)
{
    const struct match end = {table->a.len, table->b.len, 0};
    size_t n = 0;

    for (struct match match = end; previous_match(table, &match);) {
        n += (int64_t)match.size >= options->match_min;
    }
    kv_redis_write_map(out, 2);
    kv_redis_write_string(out, "matches");
    kv_redis_write_array(out, n);
    for (struct match match = end; previous_match(table, &match);) {
        if ((int64_t)match.size >= options->match_min) {
            kv_redis_write_array(out, options->wants_match_lengths ? 3 : 2);
            write_span(out, match.in_a, match.size);
            write_span(out, match.in_b, match.size);
            if (options->wants_match_lengths) {
                kv_redis_write_integer(out, (int64_t)match.size);
            }
        }
    }
    kv_redis_write_string(out, "len");
    kv_redis_write_integer(out, table->length);
}

static void write_subsequence(const struct table *table, struct kv_redis_out *out)
{
    struct match match = {table->a.len, table->b.len, 0};
    uint8_t text[ROWS_MAX];
    size_t at = sizeof text;

    while (previous_match(table, &match)) {
        KV_ASSERT(table->a.data && match.size <= at);
        at -= match.size;
        memcpy(text + at, table->a.data + match.in_a, match.size);
    }
    kv_redis_write_bulk(out, kv_slice_of(text + at, sizeof text - at));
}

/* An absent key is an empty string. False: it is answered. */
static bool read_string(const struct kv_redis_call *call,
                        const Kv__Reply *reply,
                        ProtobufCBinaryData *ret_string,
                        struct kv_redis_out *out)
{
    if (reply->code == KV__CODE__OK && reply->get->kv) {
        *ret_string = reply->get->kv->value;
    } else if (reply->code == KV__CODE__TOO_LARGE &&
               !kv_redis_is_before(call, KV_SINCE_WHOLE_MULTI)) {
        kv_redis_write_failure(call, reply, out);
    } else if (reply->code != KV__CODE__OK && reply->code != KV__CODE__NOT_FOUND) {
        kv_redis_write_error(out, "ERR The specified keys must contain string values");
    }
    return reply->code == KV__CODE__OK || reply->code == KV__CODE__NOT_FOUND;
}

/* A script pays a step and two bytes for each cell. False: it is answered, or lacks room. */
static bool admit(const struct kv_redis_call *call, uint64_t n_cells, struct kv_redis_out *out)
{
    if (kv_redis_is_before(call, KV_SINCE_WHOLE_MULTI) &&
        n_cells > KV_REDIS_LCS_STEPS_MAX - out->steps) {
        kv_redis_write_error(
            out,
            "ERR String too long for LCS: the product of the lengths is at most %u",
            KV_REDIS_LCS_STEPS_MAX);
        return false;
    }
    if (n_cells > KV_REDIS_LCS_CELLS_MAX) {
        kv_redis_write_error(
            out, "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len");
        return false;
    }
    if (out->room_bytes > 0 && n_cells * SCRIPT_CELL_BYTES > out->room_bytes) {
        out->lacks_room = true;
        return false;
    }
    out->steps += n_cells;
    return true;
}

void kv_redis_render_lcs(const struct kv_redis_call *call,
                         const Kv__Reply *reply,
                         struct kv_redis_out *out)
{
    const struct options *options = call->memo;
    struct table table = {0};
    size_t n_words;

    if (!read_string(call, reply->txn->replies[0], &table.a, out) ||
        !read_string(call, reply->txn->replies[1], &table.b, out) ||
        !admit(call, (uint64_t)(table.a.len + 1) * (table.b.len + 1), out)) {
        return;
    }
    table.is_a_longer = table.a.len > table.b.len;
    table.n_rows = kv_min_size(table.a.len, table.b.len);
    n_words = table.n_rows * (kv_max_size(table.a.len, table.b.len) / WORD_BITS + 1);
    table.grows = malloc((n_words + 1) * sizeof *table.grows);
    if (!table.grows && call->host->is_of_machine) {
        kv_out_of_memory("a call of a script");
    }
    if (!table.grows) {
        kv_redis_write_error(out, "ERR the server has no memory for LCS");
        return;
    }
    fill(&table);
    if (options->wants_matches) {
        write_matches(&table, options, out);
    } else if (options->wants_length) {
        kv_redis_write_integer(out, table.length);
    } else {
        write_subsequence(&table, out);
    }
    free(table.grows);
}
