/* The copy of a log that is kept beside a backup: NAME.log for NAME.snap. Pieces follow each other,
 * each a head of 24 bytes and the packed CopyPiece of log.proto:
 *
 *    0  "kvdpiece"
 *    8  time at which it was copied, ms since 1970
 *   16  bytes that follow the head
 *   20  CRC32C of the 20 bytes before and of those bytes, begun with that of the piece before, or
 *       with that in the head of the backup: so no piece can be missing, nor be of another backup
 *
 * Little endian. Pure. */
#ifndef KV_COMMON_LOG_COPY_H
#define KV_COMMON_LOG_COPY_H

#include "common/bytes.h"

#define KV_LOG_COPY_SUFFIX ".log"
#define KV_LOG_PIECE_MAGIC "kvdpiece"
#define KV_LOG_PIECE_HEAD_BYTES 24u

/* Returns the checksum with which the next piece begins. */
uint32_t kv_log_piece_encode(uint8_t head[KV_LOG_PIECE_HEAD_BYTES],
                             struct kv_slice body,
                             uint64_t time_ms,
                             uint32_t former_crc);

struct kv_log_piece {
    uint64_t time_ms;
    struct kv_slice body; /* borrowed */
    uint32_t crc;
};
/* The first piece of the bytes; false: it is not whole, or not the next one. */
bool kv_log_piece_decode(struct kv_slice bytes,
                         uint32_t former_crc,
                         struct kv_log_piece *ret_piece);

#endif
