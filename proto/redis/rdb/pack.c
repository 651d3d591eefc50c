/* Small collections, as redis keeps them in one string. They are read from the front, so the sizes
 * that lead backwards are skipped. */
#include "common/fiber.h"
#include "proto/redis/rdb/internal.h"

enum { ZIPLIST_HEAD_BYTES = 10, INTSET_HEAD_BYTES = 8, ZIPLIST_LONG_PREVIOUS = 0xfe };

static void malformed(struct kv_rdb_pack *pack)
{
    static const char *const names[] = {"a ziplist", "a listpack", "an intset"};

    kv_rdb_fail(pack->reader, KV_CORRUPT, "%s that ends here is malformed", names[pack->kind]);
    pack->rest.size = 0;
}

static void open_intset(struct kv_rdb_pack *pack, struct kv_slice all)
{
    const uint32_t size = all.size >= INTSET_HEAD_BYTES ? kv_get_u32(all.data) : 0;

    if (size != 2 && size != 4 && size != 8) {
        malformed(pack);
        return;
    }
    pack->integer_bytes = size;
    pack->n_told = kv_get_u32(all.data + 4);
    pack->rest = kv_slice_of(all.data + INTSET_HEAD_BYTES, all.size - INTSET_HEAD_BYTES);
}

void kv_rdb_pack_open(struct kv_rdb_reader *reader,
                      enum kv_rdb_pack_kind kind,
                      struct kv_rdb_pack *ret_pack)
{
    const struct kv_slice all = kv_rdb_get_string(reader, KV_RDB_PACK_BYTES_MAX);
    const size_t head = kind == KV_RDB_ZIPLIST ? ZIPLIST_HEAD_BYTES : KV_RDB_LISTPACK_HEAD_BYTES;

    *ret_pack = (struct kv_rdb_pack){.reader = reader, .kind = kind};
    if (all.size == 0 && reader->refusal.status != 0) {
        return;
    }
    if (kind == KV_RDB_INTSET) {
        open_intset(ret_pack, all);
    } else if (all.size <= head || kv_get_u32(all.data) != all.size ||
               all.data[all.size - 1] != KV_RDB_PACK_END) {
        malformed(ret_pack);
    } else {
        ret_pack->n_told = kv_get_u16(all.data + head - 2);
        ret_pack->rest = kv_slice_of(all.data + head, all.size - head - 1);
    }
}

bool kv_rdb_pack_has_more(struct kv_rdb_pack *pack)
{
    const bool is_counted = pack->kind == KV_RDB_INTSET || pack->n_told != KV_RDB_PACK_UNCOUNTED;

    if (pack->rest.size == 0 && is_counted && pack->n != pack->n_told) {
        malformed(pack);
    }
    return pack->rest.size > 0 && kv_rdb_is_ok(pack->reader);
}

/* Takes bytes off the front; the result is empty if there are fewer. */
static struct kv_slice take(struct kv_rdb_pack *pack, uint64_t size)
{
    const struct kv_slice rest = pack->rest;

    if (size == 0 || size > rest.size) {
        if (size > 0) {
            malformed(pack);
        }
        return kv_slice_of(NULL, 0);
    }
    pack->rest = kv_slice_of(rest.data + size, rest.size - size);
    return kv_slice_of(rest.data, size);
}

static int64_t take_signed(struct kv_rdb_pack *pack, size_t size)
{
    const struct kv_slice bytes = take(pack, size);

    return bytes.size > 0 ? kv_rdb_signed(bytes.data, size) : 0;
}

static uint32_t take_byte(struct kv_rdb_pack *pack)
{
    return (uint8_t)take_signed(pack, 1);
}

static struct kv_slice digits(struct kv_rdb_pack *pack, int64_t number)
{
    return kv_slice_of(pack->digits, kv_int64_format(number, pack->digits));
}

static struct kv_slice next_of_ziplist(struct kv_rdb_pack *pack)
{
    uint32_t first;

    if (take_byte(pack) == ZIPLIST_LONG_PREVIOUS) {
        (void)take(pack, 4);
    }
    first = take_byte(pack);
    if (first < 0x40) {
        return take(pack, first);
    }
    if (first < 0x80) {
        return take(pack, (first & 0x3f) << 8 | take_byte(pack));
    }
    if (first < 0xc0) {
        return take(pack, __builtin_bswap32((uint32_t)take_signed(pack, 4)));
    }
    if (first >= 0xf1 && first <= 0xfd) {
        return digits(pack, first - 0xf1);
    }
    switch (first) {
    case 0xfe:
        return digits(pack, take_signed(pack, 1));
    case 0xc0:
        return digits(pack, take_signed(pack, 2));
    case 0xf0:
        return digits(pack, take_signed(pack, 3));
    case 0xd0:
        return digits(pack, take_signed(pack, 4));
    case 0xe0:
        return digits(pack, take_signed(pack, 8));
    default:
        malformed(pack);
        return kv_slice_of(NULL, 0);
    }
}

static struct kv_slice entry_of_listpack(struct kv_rdb_pack *pack)
{
    const uint32_t first = take_byte(pack);

    if (first < 0x80) {
        return digits(pack, first);
    }
    if (first < 0xc0) {
        return take(pack, first & 0x3f);
    }
    if (first < 0xe0) {
        /* 13 bits with a sign. */
        const int64_t bits = (first & 0x1f) << 8 | take_byte(pack);

        return digits(pack, bits < 0x1000 ? bits : bits - 0x2000);
    }
    if (first < 0xf0) {
        return take(pack, (first & 0x0f) << 8 | take_byte(pack));
    }
    if (first == 0xf0) {
        return take(pack, (uint32_t)take_signed(pack, 4));
    }
    if (first <= 0xf4) {
        return digits(pack, take_signed(pack, first == 0xf4 ? 8 : first - 0xf1 + 2));
    }
    malformed(pack);
    return kv_slice_of(NULL, 0);
}

/* Skips the size that follows an entry, which has seven bits in each byte. Where all these bits are
 * set, redis writes a zero byte before them, and valkey 9 does not. */
static void skip_backlength(struct kv_rdb_pack *pack, uint64_t entry_size)
{
    size_t n = 1;

    while (entry_size >> 7 * n > 0) {
        n++;
    }
    (void)take(pack, n + (pack->rest.size > 0 && pack->rest.data[0] == 0));
}

struct kv_slice kv_rdb_pack_next(struct kv_rdb_pack *pack)
{
    const size_t before = pack->rest.size;
    struct kv_slice entry;

    kv_fiber_step();
    pack->n++;
    pack->reader->steps += KV_RDB_STRING_STEPS;
    if (pack->kind == KV_RDB_INTSET) {
        return digits(pack, take_signed(pack, pack->integer_bytes));
    }
    if (pack->kind == KV_RDB_ZIPLIST) {
        return next_of_ziplist(pack);
    }
    entry = entry_of_listpack(pack);
    skip_backlength(pack, before - pack->rest.size);
    return entry;
}

int64_t kv_rdb_pack_integer(struct kv_rdb_pack *pack)
{
    int64_t number = 0;

    if (!kv_int64_parse(kv_rdb_pack_next(pack), &number)) {
        malformed(pack);
    }
    return kv_rdb_is_ok(pack->reader) ? number : 0;
}
