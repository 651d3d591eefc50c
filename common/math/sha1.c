#include "common/math/sha1.h"

#include <string.h>

enum { BLOCK_BYTES = 64, LENGTH_BYTES = 8, WORDS = 5, ROUNDS = 80 };

static uint32_t rotate(uint32_t word, unsigned bits)
{
    return word << bits | word >> (32 - bits);
}

static uint32_t mix(unsigned round, uint32_t b, uint32_t c, uint32_t d)
{
    switch (round / 20) {
    case 0:
        return ((b & c) | (~b & d)) + 0x5a827999;
    case 1:
        return (b ^ c ^ d) + 0x6ed9eba1;
    case 2:
        return ((b & c) | (b & d) | (c & d)) + 0x8f1bbcdc;
    default:
        return (b ^ c ^ d) + 0xca62c1d6;
    }
}

static void add_block(uint32_t hash[WORDS], const uint8_t *block)
{
    uint32_t a = hash[0], b = hash[1], c = hash[2], d = hash[3], e = hash[4];
    uint32_t w[ROUNDS];

    for (unsigned i = 0; i < ROUNDS; i++) {
        uint32_t sum;

        w[i] = i < 16 ? kv_get_u32_be(block + (size_t)4 * i)
                      : rotate(w[i - 3] ^ w[i - 8] ^ w[i - 14] ^ w[i - 16], 1);
        sum = rotate(a, 5) + mix(i, b, c, d) + e + w[i];
        e = d;
        d = c;
        c = rotate(b, 30);
        b = a;
        a = sum;
    }
    hash[0] += a;
    hash[1] += b;
    hash[2] += c;
    hash[3] += d;
    hash[4] += e;
}

void kv_sha1_hex(struct kv_slice bytes, char ret_digits[KV_SHA1_DIGITS + 1])
{
    uint32_t hash[WORDS] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0};
    const size_t rest = bytes.size % BLOCK_BYTES;
    const size_t tail_size = rest < BLOCK_BYTES - LENGTH_BYTES ? BLOCK_BYTES : 2 * BLOCK_BYTES;
    uint8_t tail[2 * BLOCK_BYTES] = {0};

    for (size_t at = 0; at < bytes.size - rest; at += BLOCK_BYTES) {
        add_block(hash, bytes.data + at);
    }
    if (rest > 0) {
        memcpy(tail, bytes.data + bytes.size - rest, rest);
    }
    tail[rest] = 0x80;
    kv_put_u64_be(tail + tail_size - LENGTH_BYTES, (uint64_t)bytes.size * 8);
    for (size_t at = 0; at < tail_size; at += BLOCK_BYTES) {
        add_block(hash, tail + at);
    }
    for (unsigned i = 0; i < KV_SHA1_DIGITS; i++) {
        ret_digits[i] = "0123456789abcdef"[hash[i / 8] >> (28 - 4 * (i % 8)) & 15];
    }
    ret_digits[KV_SHA1_DIGITS] = '\0';
}
