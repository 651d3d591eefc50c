/* The values of a pack have one of three forms, which the number of its texts tells:
 *
 *   1     numbers of 8 bytes, a column for each: the sums of large collections, or no value at all
 *   2     any bytes
 *   more  the strings of a stream's entries (types/stream.h), a column for each. So the names of
 *         the fields are kept once. */
#include "server/machine/store/pack/pack.h"

#include "common/inline.h"

#include <string.h>

enum { LIFE_NUMBERS = 4 };
enum column {
    FLAGS,
    MOD_REVISION,
    AGE, /* revisions since create_revision */
    VERSION,
    LIFE,
    WORDS = LIFE + LIFE_NUMBERS
};

/* Those that differ most often between neighbours are the lowest. */
enum flag {
    LIFE_BITS,
    TYPE = LIFE_BITS + 4,
    STATE_BITS = TYPE + 4,
    HAS_AGE = STATE_BITS + 8, /* only keys have a create_revision */
};

/* ---------------------------------------------------------------- packing */

static uint64_t flags_of(const struct kv_record *r)
{
    return (uint64_t)(r->life_bits << LIFE_BITS | r->type << TYPE | r->state_bits << STATE_BITS |
                      (r->create_revision != 0) << HAS_AGE);
}

/* Returns how many strings make up the whole value, or 0. */
static size_t count_strings(struct kv_slice value)
{
    const size_t n = value.size >= 4 ? kv_get_u32(value.data) : 0;
    uint64_t at = 4;

    for (size_t i = 0; i < n; i++) {
        if (at + 4 > value.size) {
            return 0;
        }
        at += 4 + (uint64_t)kv_get_u32(value.data + at);
    }
    return at == value.size ? n : 0;
}

static size_t texts_of(const struct kv_record *record)
{
    const size_t size = record->value_size;
    size_t n_strings;

    if (size == 0 ||
        (record->is_large && size % 8 == 0 && WORDS + size / 8 <= KV_TABLE_NUMBERS_MAX)) {
        return 1;
    }
    n_strings = record->type == KV_MACHINE_TYPE_STREAM ? count_strings(kv_record_value(record)) : 0;
    return n_strings > 1 && n_strings < KV_TABLE_TEXTS_MAX ? 1 + n_strings : 2;
}

static size_t common_texts(struct kv_record *const *records, size_t n)
{
    const size_t n_texts = texts_of(records[0]);

    for (size_t i = 1; i < n && n_texts != 2; i++) {
        if (texts_of(records[i]) != n_texts ||
            (n_texts == 1 && records[i]->value_size != records[0]->value_size)) {
            return 2;
        }
    }
    return n_texts;
}

static void set_value(struct kv_table_draft *draft, size_t row, struct kv_slice value)
{
    if (draft->n_texts == 2) {
        kv_table_set_text(draft, row, 1, value);
        return;
    }
    for (size_t column = WORDS; column < draft->n_numbers; column++) {
        kv_table_set_number(draft, row, column, kv_get_u64(value.data + 8 * (column - WORDS)));
    }
    for (size_t column = 1, at = 4; column < draft->n_texts; column++) {
        const struct kv_slice string = {value.data + at + 4, kv_get_u32(value.data + at)};

        kv_table_set_text(draft, row, column, string);
        at += 4 + string.size;
    }
}

KV_FLAT struct kv_table *
kv_pack_new(struct kv_record *const *records, size_t n, struct kv_slabs *slabs)
{
    const size_t n_texts = common_texts(records, n);
    struct kv_table_draft draft;

    kv_table_draft_init(
        &draft, n, WORDS + (n_texts == 1 ? (size_t)records[0]->value_size / 8 : 0), n_texts);
    memset(draft.numbers + LIFE * n, 0, LIFE_NUMBERS * n * sizeof *draft.numbers);
    for (size_t row = 0; row < n; row++) {
        const struct kv_record *record = records[row];
        const struct kv_slice value = kv_record_value(record);
        const int64_t age =
            record->create_revision != 0 ? record->mod_revision - record->create_revision : 0;

        kv_table_set_number(&draft, row, FLAGS, flags_of(record));
        kv_table_set_number(&draft, row, MOD_REVISION, (uint64_t)record->mod_revision);
        kv_table_set_number(&draft, row, AGE, (uint64_t)age);
        kv_table_set_number(&draft, row, VERSION, record->version);
        for (size_t i = 0; 8 * i < kv_record_life_bytes(record); i++) {
            kv_table_set_number(&draft, row, LIFE + i, kv_get_u64(value.data + value.size + 8 * i));
        }
        kv_table_set_text(&draft, row, 0, kv_record_key(record));
        set_value(&draft, row, value);
    }
    return kv_table_build(&draft, slabs);
}

/* ---------------------------------------------------------------- unpacking */

/* Returns the size. */
static size_t
get_value(const struct kv_table *pack, size_t row, const uint64_t *numbers, uint8_t *out)
{
    size_t at = 0;

    if (pack->n_texts == 2) {
        return kv_table_text(pack, row, 1, out);
    }
    for (size_t column = WORDS; column < pack->n_numbers; column++, at += 8) {
        kv_put_u64(out + at, numbers[column]);
    }
    if (pack->n_texts > 2) {
        kv_put_u32(out, pack->n_texts - 1u);
        at = 4;
    }
    for (size_t column = 1; column < pack->n_texts; column++) {
        const size_t size = kv_table_text(pack, row, column, out + at + 4);

        kv_put_u32(out + at, (uint32_t)size);
        at += 4 + size;
    }
    return at;
}

KV_FLAT void kv_pack_unpack(const struct kv_table *pack, size_t row, struct kv_record *record)
{
    uint64_t numbers[KV_TABLE_NUMBERS_MAX];
    size_t key_size, value_size;
    uint64_t flags;

    memset(numbers, 0, WORDS * sizeof numbers[0]);
    if (pack->n_numbers > WORDS) {
        memset(numbers, 0, sizeof numbers);
    }
    kv_table_numbers(pack, row, numbers);
    key_size = kv_table_text(pack, row, 0, record->bytes);
    value_size = get_value(pack, row, numbers, record->bytes + key_size);
    flags = numbers[FLAGS];
    record->older = NULL;
    record->mod_revision = (int64_t)numbers[MOD_REVISION];
    record->create_revision =
        flags >> HAS_AGE & 1 ? (int64_t)(numbers[MOD_REVISION] - numbers[AGE]) : 0;
    record->version = numbers[VERSION] & KV_VERSION_MAX;
    record->state_bits = (uint8_t)(flags >> STATE_BITS);
    record->short_key_size = (uint16_t)key_size;
    record->value_size = value_size & 0xffffff;
    record->life_bits = flags >> LIFE_BITS & 0xf;
    record->type = flags >> TYPE & 0xf;
    for (size_t i = 0, n = kv_record_life_bytes(record) / 8; i < n; i++) {
        kv_put_u64(record->bytes + key_size + value_size + 8 * i, numbers[LIFE + i]);
    }
}

KV_APART struct kv_record *
kv_pack_copy(const struct kv_table *pack, size_t row, struct kv_copies *copies)
{
    struct kv_record *record = kv_copies_begin(copies);

    kv_pack_unpack(pack, row, record);
    copies->newest.record = kv_copies_end(copies, record);
    copies->newest.pack = pack;
    copies->newest.row = row;
    return record;
}

struct kv_record *kv_pack_extract(const struct kv_table *pack, size_t row, struct kv_slabs *slabs)
{
    union {
        struct kv_record record;
        uint8_t bytes[KV_RECORD_COPY_BYTES];
    } copy;
    size_t size;

    kv_pack_unpack(pack, row, &copy.record);
    size = kv_record_size(&copy.record);
    return memcpy(kv_slabs_alloc(slabs, size), &copy, size);
}

int64_t kv_pack_mod_revision(const struct kv_table *pack, size_t row)
{
    return (int64_t)kv_table_number(pack, row, MOD_REVISION);
}
