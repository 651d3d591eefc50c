/* LCS: the longest common subsequence of two strings, by the table of Wagner and Fischer. */
#include "proto/redis/command.h"

#include "common/assert.h"
#include "common/fiber.h"

#include <stdlib.h>
#include <string.h>

enum { CELLS_PER_STEP = 512 };

struct options {
    bool wants_length, wants_matches, wants_match_lengths;
    int64_t match_min;
};

/* Bytes that follow one another in both strings. */
struct match {
    size_t in_a, in_b, size;
};

struct table {
    ProtobufCBinaryData a, b;
    uint16_t *lengths; /* for each pair of prefixes */
};
_Static_assert(KV_REDIS_LCS_STEPS_MAX / UINT16_MAX < UINT16_MAX, "the shorter string fits a cell");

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

static uint16_t *cell(const struct table *table, size_t i, size_t k)
{
    return &table->lengths[i * (table->b.len + 1) + k];
}

static void fill(const struct table *table)
{
    for (size_t i = 0; i < table->a.len; i++) {
        const uint16_t *above = cell(table, i, 0);
        uint16_t *row = cell(table, i + 1, 0);

        for (size_t k = 0; k < table->b.len; k++) {
            const uint16_t longer = above[k + 1] > row[k] ? above[k + 1] : row[k];

            if (k % CELLS_PER_STEP == 0) {
                kv_fiber_step();
            }
            row[k + 1] = table->a.data[i] == table->b.data[k] ? (uint16_t)(above[k] + 1) : longer;
        }
    }
}

/* Moves to the match before this one. False: there is none. */
static bool previous_match(const struct table *table, struct match *match)
{
    size_t i = match->in_a, k = match->in_b, size = 0;

    while (i > 0 && k > 0) {
        if (table->a.data[i - 1] == table->b.data[k - 1]) {
            i--;
            k--;
            size++;
        } else if (size > 0) {
            break;
        } else if (*cell(table, i - 1, k) > *cell(table, i, k - 1)) {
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
    kv_redis_write_integer(out, *cell(table, end.in_a, end.in_b));
}

static void write_subsequence(const struct table *table, struct kv_redis_out *out)
{
    struct match match = {table->a.len, table->b.len, 0};
    uint8_t text[UINT16_MAX];
    size_t at = sizeof text;

    while (previous_match(table, &match)) {
        at -= match.size;
        memcpy(text + at, table->a.data + match.in_a, match.size);
    }
    kv_redis_write_bulk(out, kv_slice_of(text + at, sizeof text - at));
}

/* An absent key is an empty string. */
static bool read_string(const Kv__Reply *reply, ProtobufCBinaryData *ret_string)
{
    if (reply->code == KV__CODE__OK && reply->get->kv) {
        *ret_string = reply->get->kv->value;
    }
    return reply->code == KV__CODE__OK || reply->code == KV__CODE__NOT_FOUND;
}

void kv_redis_render_lcs(const struct kv_redis_call *call,
                         const Kv__Reply *reply,
                         struct kv_redis_out *out)
{
    const struct options *options = call->memo;
    struct table table = {0};
    uint64_t steps;

    if (!read_string(reply->txn->replies[0], &table.a) ||
        !read_string(reply->txn->replies[1], &table.b)) {
        kv_redis_write_error(out, "ERR The specified keys must contain string values");
        return;
    }
    steps = (uint64_t)(table.a.len + 1) * (table.b.len + 1);
    if (steps > KV_REDIS_LCS_STEPS_MAX - out->steps) {
        kv_redis_write_error(
            out,
            "ERR String too long for LCS: the product of the lengths is at most %u",
            KV_REDIS_LCS_STEPS_MAX);
        return;
    }
    if (out->room_bytes > 0 && steps * sizeof *table.lengths > out->room_bytes) {
        out->lacks_room = true;
        return;
    }
    out->steps += steps;
    table.lengths = calloc(steps, sizeof *table.lengths);
    if (!table.lengths && call->host->is_of_machine) {
        kv_out_of_memory("a call of a script");
    }
    if (!table.lengths) {
        kv_redis_write_error(out, "ERR the server has no memory for LCS");
        return;
    }
    fill(&table);
    if (options->wants_matches) {
        write_matches(&table, options, out);
    } else if (options->wants_length) {
        kv_redis_write_integer(out, *cell(&table, table.a.len, table.b.len));
    } else {
        write_subsequence(&table, out);
    }
    free(table.lengths);
}
