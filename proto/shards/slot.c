#include "proto/shards/slot.h"

#include "proto/bytes.h"
#include "proto/keyspace.h"

#include <string.h>

/* CRC-16/XMODEM. Row n has the checksum of each byte with n zeros after it. */
static uint16_t checksums[4][256];

__attribute__((constructor)) static void fill_checksums(void)
{
    for (unsigned byte = 0; byte < 256; byte++) {
        unsigned crc = byte << 8;

        for (unsigned bit = 0; bit < 32; bit++) {
            crc = crc & 0x8000 ? crc << 1 ^ 0x1021 : crc << 1;
            checksums[bit / 8][byte] = (uint16_t)crc;
        }
    }
}

static unsigned checksum(struct kv_slice bytes)
{
    const uint8_t *p = bytes.data;
    unsigned crc = 0;
    size_t i = 0;

    for (; i + 4 <= bytes.size; i += 4) {
        crc = checksums[3][p[i] ^ crc >> 8] ^ checksums[2][p[i + 1] ^ (crc & 0xff)] ^
              checksums[1][p[i + 2]] ^ checksums[0][p[i + 3]];
    }
    for (; i < bytes.size; i++) {
        crc = (crc & 0xff) << 8 ^ checksums[0][p[i] ^ crc >> 8];
    }
    return crc;
}

struct kv_slice kv_slot_tag(struct kv_slice name)
{
    const uint8_t *open = name.size > 0 ? memchr(name.data, '{', name.size) : NULL;
    const uint8_t *close = open ? memchr(open, '}', name.size - (size_t)(open - name.data)) : NULL;

    return close ? kv_slice_of(open + 1, (size_t)(close - open - 1)) : kv_slice_of(NULL, 0);
}

unsigned kv_slot_hash(struct kv_slice name)
{
    const struct kv_slice tag = kv_slot_tag(name);

    return checksum(tag.size > 0 ? tag : name) % KV_SLOTS;
}

unsigned kv_slot_of(const struct kv_homes *homes, struct kv_slice name)
{
    if (kv_homes_have(homes, name)) {
        return KV_HOME_SLOT;
    }
    return kv_keyspace_is_empty_key(name) ? 0 : kv_slot_hash(name);
}

/* ---------------------------------------------------------------- home prefixes */

bool kv_homes_have(const struct kv_homes *homes, struct kv_slice name)
{
    if (name.size == 0 || !(homes->first_bytes[name.data[0] / 8] >> name.data[0] % 8 & 1)) {
        return false;
    }
    for (size_t i = 0; i < homes->n; i++) {
        if (homes->sizes[i] <= name.size &&
            memcmp(homes->prefixes[i], name.data, homes->sizes[i]) == 0) {
            return true;
        }
    }
    return false;
}

static void append(struct kv_homes *homes, struct kv_slice prefix)
{
    homes->first_bytes[prefix.data[0] / 8] |= (uint8_t)(1u << prefix.data[0] % 8);
    homes->sizes[homes->n] = (uint8_t)prefix.size;
    memcpy(homes->prefixes[homes->n++], prefix.data, prefix.size);
}

void kv_homes_default(struct kv_homes *ret_homes)
{
    *ret_homes = (struct kv_homes){0};
    append(ret_homes, kv_slice_str("home/"));
    append(ret_homes, kv_slice_str("flags/"));
    append(ret_homes, kv_slice_str("memcached/"));
    append(ret_homes, kv_slice_str("dynamodb/"));
    append(ret_homes, kv_slice_of(KV_DATABASE_PREFIX, KV_DATABASE_BYTES - 1));
}

int kv_homes_add(struct kv_homes *homes, struct kv_slice prefix, struct kv_error *ret_error)
{
    if (prefix.size == 0 || prefix.size > KV_HOME_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "a home prefix has 1 to %d bytes, not %zu",
                            KV_HOME_BYTES_MAX,
                            prefix.size);
    }
    if (memchr(prefix.data, '{', prefix.size)) {
        return kv_error_set(
            ret_error,
            KV_INVALID,
            "a home prefix cannot hold \"{\", which begins a hash tag: end it earlier");
    }
    for (size_t i = 0; i < homes->n; i++) {
        if (kv_slice_equal(kv_homes_at(homes, i), prefix)) {
            return 0;
        }
    }
    if (homes->n == KV_HOMES_MAX) {
        return kv_error_set(
            ret_error,
            KV_TOO_LARGE,
            "there can be %d home prefixes, with the default ones: use fewer, shorter ones",
            KV_HOMES_MAX);
    }
    append(homes, prefix);
    return 0;
}

int kv_homes_of(const ProtobufCBinaryData *prefixes,
                size_t n,
                struct kv_homes *ret_homes,
                struct kv_error *ret_error)
{
    int status = 0;

    *ret_homes = (struct kv_homes){0};
    for (size_t i = 0; i < n && status == 0; i++) {
        status = kv_homes_add(ret_homes, kv_slice_of_proto(prefixes[i]), ret_error);
    }
    return status;
}

/* ---------------------------------------------------------------- sets */

unsigned kv_slot_set_count(const struct kv_slot_set *set)
{
    unsigned count = 0;

    for (size_t i = 0; i < KV_SLOT_SET_BYTES; i++) {
        count += (unsigned)__builtin_popcount(set->bits[i]);
    }
    return count;
}

ProtobufCBinaryData kv_slot_set_field(const struct kv_slot_set *set)
{
    size_t size = KV_SLOT_SET_BYTES;

    while (size > 0 && set->bits[size - 1] == 0) {
        size--;
    }
    return kv_proto_of(set->bits, size);
}

bool kv_slot_set_of(ProtobufCBinaryData slots, struct kv_slot_set *ret_set)
{
    *ret_set = (struct kv_slot_set){0};
    if (slots.len > KV_SLOT_SET_BYTES) {
        return false;
    }
    if (slots.len > 0) {
        memcpy(ret_set->bits, slots.data, slots.len);
    }
    return ret_set->bits[KV_SLOT_SET_BYTES - 1] >> KV_ALL_SLOTS % 8 == 0;
}
