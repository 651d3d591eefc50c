/* Compares layouts of a packed leaf (ADR 0038): the bytes for a record, and the time to find a
 * random key in its leaf and to copy its record.
 *
 *   columns  the store's pack
 *   rows     one record after the other: the key without what it shares with the one before, and
 *            the revision as a difference
 *   lz4      those rows, compressed */
#include "server/machine/store/pack/pack.h"

#include "common/assert.h"
#include "tests/support/c/rnd.h"

#include <lz4.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum { LEAVES = 16384, ROWS = 62, KEY_BYTES = 16, LEAF_BYTES = 8192, READS = 1000000 };
enum layout { COLUMNS, PLAIN_ROWS, LZ4_ROWS, LAYOUTS };
enum data { COUNTERS, JSON, RANDOM, DATA };

static struct kv_slabs slabs;
static struct kv_copies copies;
static uint8_t keys[LEAVES][ROWS][KEY_BYTES + 1];
static struct {
    void *bytes;
    size_t size;
} leaves[LAYOUTS][LEAVES];

static struct kv_record *new_record(enum data data, unsigned leaf, unsigned row)
{
    const unsigned number = leaf * ROWS + row;
    uint8_t *key = keys[leaf][row], value[128];
    size_t size = data == COUNTERS ? 8 : 100;
    struct kv_record *record;

    (void)snprintf((char *)key, KEY_BYTES + 1, "counter:%08u", number % 100000000);
    kv_put_u64(value, rnd(1000));
    if (data == JSON) {
        size =
            (size_t)snprintf((char *)value,
                             sizeof value,
                             "{\"user\":%u,\"token\":\"%08x\",\"role\":\"%s\",\"theme\":\"dark\","
                             "\"language\":\"en\",\"verified\":true}",
                             (unsigned)rnd(2000000),
                             (unsigned)rnd(UINT32_MAX),
                             rnd(4) ? "user" : "admin");
    } else if (data == RANDOM) {
        for (size_t i = 0; i < size; i++) {
            value[i] = (uint8_t)rnd(256);
            key[i % KEY_BYTES] = (uint8_t)rnd(256);
        }
        kv_put_u32_be(key, number << 12 | (unsigned)rnd(4096));
    }
    record = kv_record_new(&slabs, kv_slice_of(key, KEY_BYTES), size);
    memcpy(record->bytes + KEY_BYTES, value, size);
    record->type = KV_MACHINE_TYPE_STRING;
    record->version = 1;
    record->mod_revision = 1 + (data == RANDOM ? (int64_t)rnd(READS) : number);
    record->create_revision = record->mod_revision;
    return record;
}

/* A row: shared and own bytes of the key, size of the value, type and width of the difference. */
static size_t write_rows(struct kv_record *const *records, uint8_t *out)
{
    uint8_t *p = out;

    for (size_t row = 0; row < ROWS; row++) {
        const struct kv_record *record = records[row], *before = records[row - (row > 0)];
        const uint64_t difference =
            (uint64_t)(record->mod_revision ^ (row > 0 ? before->mod_revision : 0));
        const size_t width = 8 - (size_t)__builtin_clzll(difference | 1) / 8;
        size_t shared = 0;

        while (row > 0 && record->bytes[shared] == before->bytes[shared]) {
            shared++;
        }
        p[0] = (uint8_t)shared;
        p[1] = (uint8_t)(KEY_BYTES - shared);
        p[2] = (uint8_t)record->value_size;
        p[3] = (uint8_t)((size_t)record->type << 4 | width);
        kv_put_u64(p + 4, difference);
        memcpy(p + 4 + width, record->bytes + shared, (size_t)p[1] + p[2]);
        p += 4 + width + p[1] + p[2];
    }
    return (size_t)(p - out);
}

static const struct kv_record *find_row(const uint8_t *p, const uint8_t *key)
{
    struct kv_record *record = kv_copies_begin(&copies);
    uint64_t revision = 0;
    size_t matched = 0;

    for (;;) {
        const uint8_t *own = p + 4 + p[3] % 16;

        revision ^= kv_get_u64(p + 4) & UINT64_MAX >> (64 - 8 * (p[3] % 16));
        for (size_t i = 0; p[0] + i == matched && i < p[1] && own[i] == key[matched]; i++) {
            matched++;
        }
        if (matched == KEY_BYTES) {
            *record = (struct kv_record){
                .mod_revision = (int64_t)revision, .short_key_size = KEY_BYTES, .value_size = p[2]};
            memcpy(record->bytes, key, KEY_BYTES);
            memcpy(record->bytes + KEY_BYTES, own + p[1], p[2]);
            return kv_copies_end(&copies, record);
        }
        p = own + p[1] + p[2];
    }
}

static void make_leaf(enum data data, unsigned leaf)
{
    struct kv_record *records[ROWS];
    uint8_t rows[LEAF_BYTES];
    char lz4[2 * LEAF_BYTES];
    struct kv_table *pack;
    size_t size;

    for (unsigned row = 0; row < ROWS; row++) {
        records[row] = new_record(data, leaf, row);
    }
    leaves[COLUMNS][leaf].bytes = pack = kv_pack_new(records, ROWS, &slabs);
    leaves[COLUMNS][leaf].size = pack->size;
    leaves[PLAIN_ROWS][leaf].size = size = write_rows(records, rows);
    leaves[PLAIN_ROWS][leaf].bytes = memcpy(kv_slabs_alloc(&slabs, size), rows, size);
    size = (size_t)LZ4_compress_default((char *)rows, lz4, (int)size, sizeof lz4);
    leaves[LZ4_ROWS][leaf].size = size;
    leaves[LZ4_ROWS][leaf].bytes = memcpy(kv_slabs_alloc(&slabs, size), lz4, size);
    for (unsigned row = 0; row < ROWS; row++) {
        kv_record_free(&slabs, records[row]);
    }
}

static const struct kv_record *find(enum layout layout, size_t leaf, const uint8_t *key)
{
    const void *bytes = leaves[layout][leaf].bytes;
    char rows[LEAF_BYTES];
    bool is_there;

    for (size_t at = 0; at < leaves[layout][leaf].size && at < 1024; at += 64) {
        __builtin_prefetch((const char *)bytes + at);
    }
    if (layout == COLUMNS) {
        return kv_pack_copy(
            bytes, kv_table_search(bytes, kv_slice_of(key, KEY_BYTES), &is_there), &copies);
    }
    if (layout == LZ4_ROWS) {
        KV_ASSERT(LZ4_decompress_safe(bytes, rows, (int)leaves[layout][leaf].size, LEAF_BYTES) > 0);
        bytes = rows;
    }
    return find_row(bytes, key);
}

/* Frees the leaves of the layout. */
static void measure(enum layout layout)
{
    const clock_t began = clock();
    size_t bytes = 0;
    double ns;

    for (int i = 0; i < READS; i++) {
        const size_t leaf = rnd(LEAVES);
        const uint8_t *key = keys[leaf][rnd(ROWS)];

        KV_ASSERT(memcmp(find(layout, leaf, key)->bytes, key, KEY_BYTES) == 0);
        kv_copies_reset(&copies);
    }
    ns = 1e9 * (double)(clock() - began) / CLOCKS_PER_SEC / READS;
    for (size_t leaf = 0; leaf < LEAVES; leaf++) {
        bytes += leaves[layout][leaf].size;
        kv_slabs_free(&slabs, leaves[layout][leaf].bytes, leaves[layout][leaf].size);
    }
    printf(" %.1f B, %.0f ns |", (double)bytes / LEAVES / ROWS, ns);
}

int main(void)
{
    static const char *const titles[DATA] = {
        "counters", "JSON of about 90 bytes", "random, 100 bytes"};

    rnd_seed(1);
    kv_slabs_init(&slabs);
    puts("| values | columns | rows | rows with LZ4 |\n|---|--:|--:|--:|");
    for (enum data data = 0; data < DATA; data++) {
        for (unsigned leaf = 0; leaf < LEAVES; leaf++) {
            make_leaf(data, leaf);
        }
        printf("| %s |", titles[data]);
        for (enum layout layout = 0; layout < LAYOUTS; layout++) {
            measure(layout);
        }
        puts("");
    }
    kv_copies_deinit(&copies);
    kv_slabs_deinit(&slabs);
    return 0;
}
