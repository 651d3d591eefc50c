#include "common/bytes.h"

#include "common/assert.h"
#include "common/inline.h"
#include "common/limits.h"

#include <stdlib.h>
#include <string.h>

KV_INLINE struct kv_slice kv_slice_of(const void *data, size_t size)
{
    return (struct kv_slice){data, size};
}

struct kv_slice kv_slice_str(const char *string)
{
    return (struct kv_slice){(const uint8_t *)string, strlen(string)};
}

int kv_slice_compare(struct kv_slice a, struct kv_slice b)
{
    size_t common = a.size < b.size ? a.size : b.size;
    int order = common ? memcmp(a.data, b.data, common) : 0;

    if (order != 0) {
        return order;
    }
    return a.size < b.size ? -1 : a.size > b.size;
}

bool kv_slice_equal(struct kv_slice a, struct kv_slice b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

bool kv_slice_has_prefix(struct kv_slice slice, struct kv_slice prefix)
{
    return slice.size >= prefix.size &&
           (prefix.size == 0 || memcmp(slice.data, prefix.data, prefix.size) == 0);
}

size_t kv_slice_common_size(struct kv_slice a, struct kv_slice b)
{
    const size_t limit = a.size < b.size ? a.size : b.size;
    size_t n = 0;

    while (n + sizeof(uint64_t) <= limit && kv_get_u64(a.data + n) == kv_get_u64(b.data + n)) {
        n += sizeof(uint64_t);
    }
    while (n < limit && a.data[n] == b.data[n]) {
        n++;
    }
    return n;
}

void kv_buf_init(struct kv_buf *buf, size_t max_size)
{
    KV_ASSERT(max_size > 0);
    *buf = (struct kv_buf){.max_size = max_size};
}

void kv_buf_deinit(struct kv_buf *buf)
{
    free(buf->data);
    buf->data = NULL;
    buf->size = buf->capacity = 0;
}

void kv_buf_clear(struct kv_buf *buf)
{
    buf->size = 0;
}

void kv_buf_shrink(struct kv_buf *buf)
{
    uint8_t *data;

    KV_ASSERT(buf->size > 0);
    data = realloc(buf->data, buf->size);
    if (data) {
        buf->data = data;
        buf->capacity = buf->size;
    }
}

/* In a hole of malloc's heap, each doubling copies the buffer: 100 ms for 64 MiB. An allocation
 * that is too large for the holes gets its own mapping, which the caller shrinks again. A mapping
 * grows without a copy. */
static void leave_heap(struct kv_buf *buf, size_t capacity)
{
    enum { FROM_BYTES = 32 << 20, MAPPING_BYTES = 512 << 20 };

    if (buf->capacity < FROM_BYTES && capacity >= FROM_BYTES && capacity < MAPPING_BYTES &&
        capacity < buf->max_size) {
        uint8_t *data = realloc(buf->data, MAPPING_BYTES);

        buf->data = data ? data : buf->data;
    }
}

/* 0, or why `more` bytes cannot be had. */
__attribute__((noinline)) static int buf_grow(struct kv_buf *buf, size_t more)
{
    size_t capacity = buf->capacity ? buf->capacity : 256;
    uint8_t *data;

    KV_ASSERT(buf->max_size > 0);
    if (more > buf->max_size - buf->size) {
        return KV_TOO_LARGE;
    }
    while (capacity - buf->size < more) {
        capacity *= 2;
    }
    /* A last small step would copy the most. */
    if (capacity > buf->max_size - buf->max_size / 4) {
        capacity = buf->max_size;
    }
    leave_heap(buf, capacity);
    data = realloc(buf->data, capacity);
    if (!data) {
        return KV_NO_MEMORY;
    }
    buf->data = data;
    buf->capacity = capacity;
    return 0;
}

static int make_room(struct kv_buf *buf, size_t more)
{
    const bool fits = more <= buf->capacity - buf->size && more <= buf->max_size - buf->size;

    return fits ? 0 : buf_grow(buf, more);
}

uint8_t *kv_buf_reserve(struct kv_buf *buf, size_t more)
{
    if (make_room(buf, more ? more : 1) != 0) {
        return NULL;
    }
    return buf->data + buf->size;
}

int kv_buf_append(struct kv_buf *buf, const void *data, size_t size)
{
    int status = make_room(buf, size);

    if (status != 0) {
        return status;
    }
    if (size > 0) {
        memcpy(buf->data + buf->size, data, size);
    }
    buf->size += size;
    return 0;
}

void kv_pages_touch(void *memory, size_t size)
{
    enum { PAGE_BYTES = 4096 };

    for (size_t at = 0; at < size; at += PAGE_BYTES) {
        ((volatile uint8_t *)memory)[at] = 0;
    }
}

bool kv_buf_prepare(struct kv_buf *buf, size_t more, size_t *done_bytes)
{
    uint8_t *room = more > *done_bytes + KV_COPY_BYTES_MAX ? kv_buf_reserve(buf, more) : NULL;

    if (room) {
        kv_pages_touch(room + *done_bytes, KV_COPY_BYTES_MAX);
    }
    *done_bytes = room ? *done_bytes + KV_COPY_BYTES_MAX : 0;
    return !room;
}

void kv_buf_consume(struct kv_buf *buf, size_t size)
{
    KV_ASSERT(size <= buf->size);
    if (size > 0 && size < buf->size) {
        memmove(buf->data, buf->data + size, buf->size - size);
    }
    buf->size -= size;
}
