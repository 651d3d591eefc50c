#include "common/json/work.h"

#include "common/fiber.h"
#include "common/math/min_max.h"
#include "common/text/number.h"

#include <string.h>

enum { ALLOCATED_BYTES_PER_STEP = 4, SPARE_BYTES = 64 };

bool kv_json_fail(struct kv_json_work *work, int status, const char *error)
{
    if (work->status == 0) {
        work->status = status;
        work->error = error;
    }
    return false;
}

void kv_json_charge(struct kv_json_work *work)
{
    if (work->status == 0) {
        work->ops->charge(work, work->steps);
    }
    work->charged_steps += work->steps;
    work->steps = 0;
    if (work->charged_steps > KV_JSON_BASE_STEPS + KV_JSON_STEPS_PER_BYTE * work->input_bytes) {
        kv_json_fail(work,
                     KV_TOO_LARGE,
                     "the command reads the document too many times: use fewer or simpler paths");
    }
}

void *kv_json_alloc(struct kv_json_work *work, size_t size)
{
    return kv_json_spend(work, size / ALLOCATED_BYTES_PER_STEP) ? work->ops->alloc(work, size)
                                                                : NULL;
}

bool kv_json_reserve(struct kv_json_work *work, struct kv_json_list *list, size_t more)
{
    const size_t capacity = kv_max_size(2 * list->capacity, list->size + more + SPARE_BYTES);
    void *data;

    if (more <= list->capacity - list->size) {
        return true;
    }
    data = kv_json_alloc(work, capacity);
    if (!data) {
        return false;
    }
    kv_fiber_prepare_copy(data, list->size + more);
    list->data = list->size > 0 ? memcpy(data, list->data, list->size) : data;
    list->capacity = capacity;
    return true;
}

void kv_json_add_comma(struct kv_json_work *work, struct kv_json_list *list)
{
    const uint8_t last = list->size > 0 ? kv_json_text_of(list).data[list->size - 1] : '[';

    if (last != '[' && last != '{') {
        kv_json_add_byte(work, list, ',');
    }
}

void kv_json_add_integer(struct kv_json_work *work, struct kv_json_list *list, int64_t number)
{
    char digits[KV_INT64_DIGITS_MAX];

    kv_json_add(work, list, digits, kv_int64_format(number, digits));
}
