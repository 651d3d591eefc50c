/* The steps, the memory and the first error of one command on a JSON document. All files of this
 * folder take it. After an error their functions return soon, with results that are safe to use and
 * mean nothing. Pure: all that is counted here, and each text of an error, is a part of the machine
 * version. docs/internals/redis.md explains the folder. */
#ifndef KV_COMMON_JSON_WORK_H
#define KV_COMMON_JSON_WORK_H

#include "common/bytes.h"
#include "common/limits.h"

enum {
    KV_JSON_DEPTH_MAX = 128,       /* of objects and arrays, as in Redis */
    KV_JSON_FILTER_DEPTH_MAX = 32, /* of filters and parentheses: their functions are recursive */
    KV_JSON_PATH_BYTES_MAX = 256 * KV_KIB, /* a union of some thousand names */
    /* A step takes about a nanosecond. A command has the base, and more for each byte of its
     * document and its values. A filter with ten comparisons on an array of small objects fits. */
    KV_JSON_BASE_STEPS = 64 * KV_MIB,
    KV_JSON_STEPS_PER_BYTE = 128,
    KV_JSON_CHARGED_STEPS = 16 * KV_KIB, /* between two calls of `charge` */
    KV_JSON_BASE_MATCHES = 65536,        /* of a path, beside one for each value that may exist */
    /* Nested matches and indentation make a result larger than its document. */
    KV_JSON_BASE_RESULT_BYTES = 16 * KV_MIB,
    KV_JSON_RESULT_BYTES_PER_BYTE = 8,
};

struct kv_json_work;
/* Both may pause a fiber. They refuse by setting the status. */
struct kv_json_work_ops {
    void (*charge)(struct kv_json_work *work, uint64_t steps);
    /* Returns aligned memory that lasts until the command's end; NULL: it is refused. */
    void *(*alloc)(struct kv_json_work *work, size_t size);
};

/* The caller sets `ops`, and zeroes the rest. */
struct kv_json_work {
    const struct kv_json_work_ops *ops;
    uint64_t input_bytes;
    uint64_t steps; /* not charged yet */
    uint64_t charged_steps;
    int status;
    const char *error;     /* static; NULL: the ops have refused */
    uint32_t line, column; /* as in Hint of kv.proto */
};

/* Notes an error, unless there is one. Returns false. */
bool kv_json_fail(struct kv_json_work *work, int status, const char *error);
/* Charges the steps so far. KV_TOO_LARGE: the command has no more. */
void kv_json_charge(struct kv_json_work *work);

/* Counts steps. Returns whether the command goes on. */
static inline bool kv_json_spend(struct kv_json_work *work, uint64_t steps)
{
    work->steps += steps;
    if (work->steps >= KV_JSON_CHARGED_STEPS) {
        kv_json_charge(work);
    }
    return work->status == 0;
}

/* Returns NULL after an error. */
void *kv_json_alloc(struct kv_json_work *work, size_t size);

/* Growing text, or a growing array of one type, in the command's memory. Zero: empty. */
struct kv_json_list {
    void *data;
    size_t size, capacity; /* in bytes */
};

/* Makes room for `more` bytes. */
bool kv_json_reserve(struct kv_json_work *work, struct kv_json_list *list, size_t more);

static inline void
kv_json_add(struct kv_json_work *work, struct kv_json_list *list, const void *item, size_t size)
{
    if (size > 0 && (size <= list->capacity - list->size || kv_json_reserve(work, list, size))) {
        __builtin_memcpy((uint8_t *)list->data + list->size, item, size);
        list->size += size;
    }
}

static inline void
kv_json_add_text(struct kv_json_work *work, struct kv_json_list *list, struct kv_slice text)
{
    kv_json_add(work, list, text.data, text.size);
}

static inline void kv_json_add_byte(struct kv_json_work *work, struct kv_json_list *list, uint8_t c)
{
    kv_json_add(work, list, &c, 1);
}

/* Adds a comma, unless the text is empty or ends with an opening bracket. */
void kv_json_add_comma(struct kv_json_work *work, struct kv_json_list *list);
void kv_json_add_integer(struct kv_json_work *work, struct kv_json_list *list, int64_t number);

static inline struct kv_slice kv_json_text_of(const struct kv_json_list *list)
{
    return (struct kv_slice){list->data, list->size};
}

#endif
