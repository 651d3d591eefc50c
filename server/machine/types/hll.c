#include "server/machine/types/hll.h"

#include "common/assert.h"
#include "common/limits.h"
#include "server/machine/types/vectors/vectors.h"

#include <math.h>
#include <string.h>

enum {
    FORM_AT = 4,
    FORM_DENSE = 0,
    FORM_SPARSE = 1,
    ESTIMATE_AT = 8,
    STALE = 0x80, /* in the last byte of the header */

    INDEX_BITS = 14,
    RANK_BITS = 64 - INDEX_BITS, /* of a hash, in which zeros are counted */
    VALUES = KV_REGISTER_VALUES,

    SHORT_ZEROS_MAX = 64,
    RUN_VALUE_MAX = 32,
    VALUE_RUN_MAX = 4,
    JOIN_STEPS = 5, /* runs that are looked at after a change */
};

bool kv_hll_has_header(struct kv_slice string)
{
    return string.size >= KV_HLL_HEADER_BYTES && memcmp(string.data, "HYLL", 4) == 0 &&
           (string.data[FORM_AT] == FORM_SPARSE ||
            (string.data[FORM_AT] == FORM_DENSE && string.size == KV_HLL_DENSE_BYTES));
}

bool kv_hll_is_dense(struct kv_slice string)
{
    return string.data[FORM_AT] == FORM_DENSE;
}

bool kv_hll_cached(struct kv_slice string, uint64_t *ret_estimate)
{
    if (string.data[KV_HLL_HEADER_BYTES - 1] & STALE) {
        return false;
    }
    *ret_estimate = kv_get_u64(string.data + ESTIMATE_AT);
    return true;
}

static void raise_to(uint8_t *one, unsigned value)
{
    *one = value > *one ? (uint8_t)value : *one;
}

/* ---------------------------------------------------------------- the dense form */

/* Returns where the three bytes are that hold four registers, this one among them. */
static size_t group_at(unsigned index)
{
    return KV_HLL_HEADER_BYTES + (size_t)(index / 4) * KV_HLL_GROUP_BYTES;
}

static uint32_t read_group(const uint8_t *group)
{
    return group[0] | (uint32_t)group[1] << 8 | (uint32_t)group[2] << 16;
}

bool kv_hll_raise_group(uint8_t group[KV_HLL_GROUP_BYTES], unsigned index, unsigned value)
{
    const unsigned shift = index % 4 * 6;
    const unsigned former = read_group(group) >> shift & (VALUES - 1);
    const uint32_t bits = read_group(group) ^ (former ^ value) << shift;

    if (former >= value) {
        return false;
    }
    kv_put_u16(group, (uint16_t)bits);
    group[2] = (uint8_t)(bits >> 16);
    return true;
}

/* ---------------------------------------------------------------- the sparse form */

struct run {
    unsigned value;
    unsigned length;
    unsigned size; /* bytes */
};

static unsigned run_size(uint8_t first_byte)
{
    return (first_byte & 0xc0) == 0x40 ? 2 : 1;
}

static inline struct run read_run(const uint8_t *at)
{
    if (at[0] & 0x80) {
        return (struct run){(at[0] >> 2 & 0x1fu) + 1, (at[0] & 3u) + 1, 1};
    }
    return run_size(at[0]) == 2 ? (struct run){0, ((at[0] & 0x3fu) << 8 | at[1]) + 1, 2}
                                : (struct run){0, at[0] + 1u, 1};
}

/* Several runs in a row. */
struct runs {
    unsigned n, length, size;
};

static unsigned sum_of_bytes(uint64_t word)
{
    const uint64_t even = 0x00ff00ff00ff00ff;

    return (unsigned)(((word & even) + (word >> 8 & even)) * 0x0001000100010001 >> 48);
}

/* Reads all runs that end within these eight bytes, without a branch. A byte of a mask is 0 or 1.
 *
 * The second byte of a long run may look like a first one. So in a row of such bytes, every other
 * one begins a run. A carry clears the rows that begin at an even byte. */
static inline struct runs runs_of_word(uint64_t word)
{
    const uint64_t all = 0x0101010101010101, even = 0x0001000100010001;
    const uint64_t zeros = ~word >> 7 & all, alike = word >> 6 & zeros;
    const uint64_t odd_rows = 0xff * alike + (alike & ~(alike << 8) & even);
    const uint64_t firsts = alike & (odd_rows ^ even), seconds = firsts << 8;
    const uint64_t singles = all & ~firsts & ~seconds;
    const uint64_t lows = word & (3 * singles | 0x3f * (singles & zeros) | 0xff * seconds);
    const uint64_t highs = word << 8 & 0x3f * seconds;
    const unsigned n = (unsigned)((singles | seconds) * all >> 56);

    return (struct runs){
        n, n + sum_of_bytes(lows) + 256 * sum_of_bytes(highs), 8 - (unsigned)(firsts >> 56)};
}

static inline struct runs read_runs(const uint8_t *at, size_t left)
{
    return left >= 8 ? runs_of_word(kv_get_u64(at))
                     : (struct runs){1, read_run(at).length, run_size(*at)};
}

/* Returns the size; a run without registers has none. */
static size_t write_run(uint8_t *at, unsigned value, unsigned length)
{
    if (length == 0) {
        return 0;
    }
    if (value == 0 && length > SHORT_ZEROS_MAX) {
        at[0] = (uint8_t)(0x40 | (length - 1) >> 8);
        at[1] = (uint8_t)(length - 1);
        return 2;
    }
    at[0] = (uint8_t)((value > 0 ? 0x80 | (value - 1) << 2 : 0) | (length - 1));
    return 1;
}

/* Whether the runs cover exactly all registers. All other functions rely on that. */
static bool has_all_runs(struct kv_slice string)
{
    size_t at = KV_HLL_HEADER_BYTES;
    unsigned n = 0;

    while (n < KV_HLL_REGISTERS && at < string.size &&
           run_size(string.data[at]) <= string.size - at) {
        const struct runs run = read_runs(string.data + at, string.size - at);

        n += run.length;
        at += run.size;
    }
    return n == KV_HLL_REGISTERS && at == string.size;
}

static void unite_runs(uint8_t registers[KV_HLL_REGISTERS], struct kv_slice string)
{
    unsigned first = 0;

    for (size_t at = KV_HLL_HEADER_BYTES; at < string.size;) {
        const struct run run = read_run(string.data + at);

        for (unsigned i = first; run.value > 0 && i < first + run.length; i++) {
            raise_to(&registers[i], run.value);
        }
        first += run.length;
        at += run.size;
    }
}

/* Joins neighbours of one value, among a few runs from `at` on. */
static void join_runs(struct kv_hll *hll, size_t at)
{
    for (unsigned step = 0; step < JOIN_STEPS; step++) {
        const struct run run = read_run(hll->bytes + at);
        struct run next;

        if (at + run.size == hll->size) {
            return;
        }
        next = read_run(hll->bytes + at + run.size);
        if (run.value > 0 && run.value == next.value && run.length + next.length <= VALUE_RUN_MAX) {
            write_run(hll->bytes + at, run.value, run.length + next.length);
            memmove(hll->bytes + at + 1, hll->bytes + at + 2, --hll->size - at - 1);
        } else {
            at += run.size;
        }
    }
}

/* Returns the place of the run with this register, and its first register. Leaves near_at at the
 * run before it, or at the first run. */
static size_t find_run(struct kv_hll *hll, unsigned index, unsigned *ret_first)
{
    size_t at;
    unsigned first;

    if (index < hll->near_first + read_run(hll->bytes + hll->near_at).length) {
        hll->near_at = KV_HLL_HEADER_BYTES;
        hll->near_first = 0;
    }
    at = hll->near_at;
    first = hll->near_first;
    /* Stops at least one run early, for the loop below to set near_at. */
    for (struct runs runs;
         runs = read_runs(hll->bytes + at, hll->size - at),
         first + runs.length <= index &&
             first + runs.length + read_run(hll->bytes + at + runs.size).length <= index;) {
        hll->steps += runs.n;
        first += runs.length;
        at += runs.size;
    }
    for (struct run run; run = read_run(hll->bytes + at), first + run.length <= index;) {
        hll->near_at = at;
        hll->near_first = first;
        hll->steps++;
        first += run.length;
        at += run.size;
    }
    *ret_first = first;
    return at;
}

enum change { UNCHANGED, RAISED, NEEDS_DENSE };

static enum change raise_sparse(struct kv_hll *hll, unsigned index, unsigned value)
{
    uint8_t pieces[5];
    unsigned first;
    const size_t at = find_run(hll, index, &first);
    const struct run run = read_run(hll->bytes + at);
    size_t size;

    if (run.value >= value) {
        return UNCHANGED;
    }
    if (value > RUN_VALUE_MAX) {
        return NEEDS_DENSE;
    }
    size = write_run(pieces, run.value, index - first);
    size += write_run(pieces + size, value, 1);
    size += write_run(pieces + size, run.value, first + run.length - index - 1);
    if (size > run.size && hll->size + size - run.size > KV_HLL_SPARSE_BYTES_MAX) {
        return NEEDS_DENSE;
    }
    memmove(hll->bytes + at + size, hll->bytes + at + run.size, hll->size - at - run.size);
    memcpy(hll->bytes + at, pieces, size);
    hll->size = hll->size + size - run.size;
    join_runs(hll, hll->near_at);
    return RAISED;
}

/* ---------------------------------------------------------------- changes */

bool kv_hll_open(struct kv_hll *hll, struct kv_slice string)
{
    hll->steps = string.data && !kv_hll_is_dense(string) ? string.size : 0;
    hll->near_at = KV_HLL_HEADER_BYTES;
    hll->near_first = 0;
    if (!string.data) {
        static const uint8_t header[KV_HLL_HEADER_BYTES] = {'H', 'Y', 'L', 'L', FORM_SPARSE};

        memcpy(hll->bytes, header, sizeof header);
        hll->size = sizeof header + write_run(hll->bytes + sizeof header, 0, KV_HLL_REGISTERS);
        return true;
    }
    if (!kv_hll_is_dense(string) && !has_all_runs(string)) {
        return false;
    }
    KV_ASSERT(string.size <= sizeof hll->bytes);
    memcpy(hll->bytes, string.data, string.size);
    hll->size = string.size;
    return true;
}

void kv_hll_make_dense(struct kv_hll *hll)
{
    uint8_t registers[KV_HLL_REGISTERS];

    if (hll->bytes[FORM_AT] == FORM_DENSE) {
        return;
    }
    memset(registers, 0, sizeof registers);
    unite_runs(registers, kv_slice_of(hll->bytes, hll->size));
    hll->bytes[FORM_AT] = FORM_DENSE;
    hll->size = KV_HLL_DENSE_BYTES;
    hll->steps += KV_HLL_REGISTERS;
    kv_vectors()->pack(hll->bytes + KV_HLL_HEADER_BYTES, registers, KV_HLL_REGISTERS);
}

void kv_hll_raise_dense(struct kv_hll *hll, uint8_t registers[KV_HLL_REGISTERS])
{
    kv_vectors()->raise(registers, hll->bytes + KV_HLL_HEADER_BYTES, KV_HLL_REGISTERS);
    kv_vectors()->pack(hll->bytes + KV_HLL_HEADER_BYTES, registers, KV_HLL_REGISTERS);
}

bool kv_hll_raise(struct kv_hll *hll, unsigned index, unsigned value)
{
    if (hll->bytes[FORM_AT] == FORM_SPARSE) {
        const enum change change = raise_sparse(hll, index, value);

        if (change != NEEDS_DENSE) {
            return change == RAISED;
        }
        kv_hll_make_dense(hll);
    }
    return kv_hll_raise_group(hll->bytes + group_at(index), index, value);
}

/* Austin Appleby's MurmurHash64A, with the seed of redis. */
static uint64_t hash_of(struct kv_slice element)
{
    const uint64_t factor = 0xc6a4a7935bd1e995ULL;
    uint64_t hash = 0xadc83b19ULL ^ element.size * factor;
    uint8_t tail[8] = {0};
    size_t at = 0;

    for (; at + 8 <= element.size; at += 8) {
        const uint64_t word = kv_get_u64(element.data + at) * factor;

        hash = (hash ^ (word ^ word >> 47) * factor) * factor;
    }
    if (at < element.size) {
        memcpy(tail, element.data + at, element.size - at);
        hash = (hash ^ kv_get_u64(tail)) * factor;
    }
    hash = (hash ^ hash >> 47) * factor;
    return hash ^ hash >> 47;
}

struct kv_hll_place kv_hll_place_of(struct kv_slice element)
{
    const uint64_t hash = hash_of(element);
    const int zeros = __builtin_ctzll(hash >> INDEX_BITS | 1ULL << RANK_BITS);
    const unsigned index = (unsigned)(hash % KV_HLL_REGISTERS);

    return (struct kv_hll_place){group_at(index), index, (unsigned)zeros + 1};
}

bool kv_hll_insert(struct kv_hll *hll, struct kv_slice element)
{
    const struct kv_hll_place place = kv_hll_place_of(element);

    return kv_hll_raise(hll, place.index, place.value);
}

bool kv_hll_mark_stale(uint8_t header[KV_HLL_HEADER_BYTES])
{
    const bool was_stale = header[KV_HLL_HEADER_BYTES - 1] & STALE;

    header[KV_HLL_HEADER_BYTES - 1] |= STALE;
    return !was_stale;
}

struct kv_slice kv_hll_finish(struct kv_hll *hll)
{
    (void)kv_hll_mark_stale(hll->bytes);
    return kv_slice_of(hll->bytes, hll->size);
}

/* ---------------------------------------------------------------- estimates */

bool kv_hll_unite(uint8_t registers[KV_HLL_REGISTERS], struct kv_slice string)
{
    if (kv_hll_is_dense(string)) {
        kv_vectors()->raise(registers, string.data + KV_HLL_HEADER_BYTES, KV_HLL_REGISTERS);
        return true;
    }
    if (!has_all_runs(string)) {
        return false;
    }
    unite_runs(registers, string);
    return true;
}

/* The two series of Ertl's paper (algorithm 6), for 0 < x < 1. They end when a term is too small to
 * change the sum, after fewer than 60 terms. */
static double sigma(double x)
{
    double sum = x, former, weight = 1;

    do {
        former = sum;
        x *= x;
        sum += x * weight;
        weight *= 2;
    } while (sum != former);
    return sum;
}

static double tau(double x)
{
    double sum = 1 - x, former, weight = 1;

    do {
        former = sum;
        x = sqrt(x);
        weight /= 2;
        sum -= (1 - x) * (1 - x) * weight;
    } while (sum != former);
    return sum / 3;
}

/* n[v] registers have the value v. */
static uint64_t estimate_of(const unsigned n[VALUES])
{
    const double alpha = 0.721347520444481703680; /* 1 / (2 ln 2) */
    const double m = KV_HLL_REGISTERS;
    double sum = 0, estimate;

    if (n[0] == KV_HLL_REGISTERS) {
        return 0;
    }
    if (n[RANK_BITS + 1] > 0 && n[RANK_BITS + 1] < KV_HLL_REGISTERS) {
        sum = m * tau((m - n[RANK_BITS + 1]) / m);
    }
    for (unsigned value = RANK_BITS; value > 0; value--) {
        sum = (sum + n[value]) / 2;
    }
    sum += n[0] > 0 ? m * sigma(n[0] / m) : 0;
    estimate = sum > 0 ? round(alpha * m * m / sum) : INFINITY;
    return estimate < 0x1p63 ? (uint64_t)estimate : INT64_MAX;
}

uint64_t kv_hll_estimate(const uint8_t registers[KV_HLL_REGISTERS])
{
    unsigned n[VALUES] = {0};

    kv_vectors()->tally(n, registers, KV_HLL_REGISTERS);
    return estimate_of(n);
}

bool kv_hll_estimate_sparse(struct kv_slice string, uint64_t *ret_estimate)
{
    unsigned n[VALUES] = {0}, n_registers = 0;
    size_t at = KV_HLL_HEADER_BYTES;

    while (n_registers < KV_HLL_REGISTERS && at < string.size &&
           run_size(string.data[at]) <= string.size - at) {
        const struct run run = read_run(string.data + at);

        n[run.value] += run.length;
        n_registers += run.length;
        at += run.size;
    }
    if (n_registers != KV_HLL_REGISTERS || at != string.size) {
        return false;
    }
    *ret_estimate = estimate_of(n);
    return true;
}
