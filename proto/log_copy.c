#include "proto/log_copy.h"

#include "common/crc32c.h"

#include <string.h>

enum { MAGIC_BYTES = 8, TIME_OFFSET = 8, SIZE_OFFSET = 16, CRC_OFFSET = 20 };

static uint32_t crc_of(const uint8_t *head, struct kv_slice body, uint32_t former_crc)
{
    return kv_crc32c(body.data, body.size, kv_crc32c(head, CRC_OFFSET, former_crc));
}

uint32_t kv_log_piece_encode(uint8_t head[KV_LOG_PIECE_HEAD_BYTES],
                             struct kv_slice body,
                             uint64_t time_ms,
                             uint32_t former_crc)
{
    uint32_t crc;

    memcpy(head, KV_LOG_PIECE_MAGIC, MAGIC_BYTES);
    kv_put_u64(head + TIME_OFFSET, time_ms);
    kv_put_u32(head + SIZE_OFFSET, (uint32_t)body.size);
    crc = crc_of(head, body, former_crc);
    kv_put_u32(head + CRC_OFFSET, crc);
    return crc;
}

bool kv_log_piece_decode(struct kv_slice bytes, uint32_t former_crc, struct kv_log_piece *ret_piece)
{
    size_t size;

    if (bytes.size < KV_LOG_PIECE_HEAD_BYTES ||
        memcmp(bytes.data, KV_LOG_PIECE_MAGIC, MAGIC_BYTES) != 0) {
        return false;
    }
    size = kv_get_u32(bytes.data + SIZE_OFFSET);
    if (size > bytes.size - KV_LOG_PIECE_HEAD_BYTES) {
        return false;
    }
    ret_piece->time_ms = kv_get_u64(bytes.data + TIME_OFFSET);
    ret_piece->body = kv_slice_of(bytes.data + KV_LOG_PIECE_HEAD_BYTES, size);
    ret_piece->crc = kv_get_u32(bytes.data + CRC_OFFSET);
    return ret_piece->crc == crc_of(bytes.data, ret_piece->body, former_crc);
}
