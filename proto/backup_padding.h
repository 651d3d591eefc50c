/* A backup that a client of etcd has saved: the file, zeros up to a whole block, and the SHA-256 of
 * both. etcdctl accepts only a file of such a size. */
#ifndef KV_COMMON_BACKUP_PADDING_H
#define KV_COMMON_BACKUP_PADDING_H

#include <stdint.h>

enum { KV_BACKUP_BLOCK_BYTES = 512, KV_BACKUP_SUM_BYTES = 32 };

/* Returns the size of the file with its zeros. */
static inline uint64_t kv_backup_padded_bytes(uint64_t bytes)
{
    return (bytes + KV_BACKUP_BLOCK_BYTES - 1) / KV_BACKUP_BLOCK_BYTES * KV_BACKUP_BLOCK_BYTES;
}

#endif
