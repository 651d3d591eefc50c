/* Bytes: borrowed slices, and a growable buffer that cannot exist without a maximum.
 * Not thread safe. Sizes are in bytes. */
#ifndef KV_COMMON_BYTES_H
#define KV_COMMON_BYTES_H

#include "common/status.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Borrowed bytes; data may be NULL when size is 0. */
struct kv_slice {
    const uint8_t *data;
    size_t size;
};

struct kv_slice kv_slice_of(const void *data, size_t size);
struct kv_slice kv_slice_str(const char *string);
/* Returns the slice without its first `size` bytes, which it has. */
static inline struct kv_slice kv_slice_after(struct kv_slice slice, size_t size)
{
    return (struct kv_slice){slice.data + size, slice.size - size};
}
/* memcmp order, the shorter first when one is a prefix of the other. */
int kv_slice_compare(struct kv_slice a, struct kv_slice b);
bool kv_slice_equal(struct kv_slice a, struct kv_slice b);
bool kv_slice_has_prefix(struct kv_slice slice, struct kv_slice prefix);
/* Returns the size of the longest common prefix. */
size_t kv_slice_common_size(struct kv_slice a, struct kv_slice b);

/* Growable bytes. data is owned by the buffer and moves when it grows. */
struct kv_buf {
    uint8_t *data;
    size_t size;
    size_t capacity;
    size_t max_size;
};

void kv_buf_init(struct kv_buf *buf, size_t max_size);
void kv_buf_deinit(struct kv_buf *buf);
/* Borrows the content until the buffer changes. */
static inline struct kv_slice kv_buf_slice(const struct kv_buf *buf)
{
    return (struct kv_slice){buf->data, buf->size};
}
/* Keeps the memory. */
void kv_buf_clear(struct kv_buf *buf);
/* Frees the memory of an empty buffer, if it has more than keep_bytes. Returns what it still has.
 */
static inline size_t kv_buf_trim(struct kv_buf *buf, size_t keep_bytes)
{
    if (buf->capacity > keep_bytes && buf->size == 0) {
        kv_buf_deinit(buf);
    }
    return buf->capacity;
}
/* Gives back the room behind the bytes, of which there is at least one. */
void kv_buf_shrink(struct kv_buf *buf);
/* Makes room for `more` bytes behind size and returns where they go; does not change size.
 * NULL: KV_TOO_LARGE (over max_size) or no memory. */
uint8_t *kv_buf_reserve(struct kv_buf *buf, size_t more) KV_MUST_CHECK;
/* 0, -KV_TOO_LARGE's status (KV_TOO_LARGE) or KV_NO_MEMORY; unchanged on failure. */
int kv_buf_append(struct kv_buf *buf, const void *data, size_t size) KV_MUST_CHECK;
/* Makes room as kv_buf_reserve(), and gets its pages from the kernel, KV_COPY_BYTES_MAX in a call.
 * Returns whether a copy can follow now. *done_bytes is 0 before the first call, and after the
 * last. Without memory it returns true, so that the copy fails. */
bool kv_buf_prepare(struct kv_buf *buf, size_t more, size_t *done_bytes);
/* Gets the pages of this memory from the kernel, which costs many times more than a copy into them.
 * Changes some of its bytes. */
void kv_pages_touch(void *memory, size_t size);
/* Drops the first `size` bytes. */
void kv_buf_consume(struct kv_buf *buf, size_t size);

/* Little-endian integers at any alignment. gcc does not merge a loop of bytes into one store. */
static inline void kv_put_u16(uint8_t *p, uint16_t v)
{
    p[0] = (uint8_t)v;
    p[1] = (uint8_t)(v >> 8);
}
static inline void kv_put_u32(uint8_t *p, uint32_t v)
{
    v = __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ ? v : __builtin_bswap32(v);
    __builtin_memcpy(p, &v, sizeof v);
}
static inline void kv_put_u64(uint8_t *p, uint64_t v)
{
    v = __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ ? v : __builtin_bswap64(v);
    __builtin_memcpy(p, &v, sizeof v);
}
static inline uint16_t kv_get_u16(const uint8_t *p)
{
    return (uint16_t)(p[0] | p[1] << 8);
}
static inline uint32_t kv_get_u32(const uint8_t *p)
{
    uint32_t v;

    __builtin_memcpy(&v, p, sizeof v);
    return __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ ? v : __builtin_bswap32(v);
}
static inline uint64_t kv_get_u64(const uint8_t *p)
{
    uint64_t v;

    __builtin_memcpy(&v, p, sizeof v);
    return __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ ? v : __builtin_bswap64(v);
}
/* Big endian: the bytes are in the order of the numbers. */
static inline void kv_put_u16_be(uint8_t *p, uint16_t v)
{
    kv_put_u16(p, __builtin_bswap16(v));
}
static inline void kv_put_u32_be(uint8_t *p, uint32_t v)
{
    kv_put_u32(p, __builtin_bswap32(v));
}
static inline void kv_put_u64_be(uint8_t *p, uint64_t v)
{
    kv_put_u64(p, __builtin_bswap64(v));
}
static inline uint16_t kv_get_u16_be(const uint8_t *p)
{
    return __builtin_bswap16(kv_get_u16(p));
}
static inline uint32_t kv_get_u32_be(const uint8_t *p)
{
    return __builtin_bswap32(kv_get_u32(p));
}
static inline uint64_t kv_get_u64_be(const uint8_t *p)
{
    return __builtin_bswap64(kv_get_u64(p));
}

#endif
