#include "server/machine/types/sound.h"

#include "server/machine/store/zset_index.h"
#include "server/machine/types/limiter.h"
#include "server/machine/types/stream.h"
#include "server/machine/types/string.h"

#include <math.h>

static bool is_large_head(enum kv_machine_type type, struct kv_slice value)
{
    const size_t size =
        KV_LARGE_BYTES + (type == KV_MACHINE_TYPE_STREAM ? KV_STREAM_HEAD_BYTES : 0);

    return type == KV_MACHINE_TYPE_STRING
               ? kv_paged_head_is_sound(value)
               : kv_machine_type_is_collection(type) && value.size == size;
}

const char *kv_value_fault(enum kv_machine_type type, bool is_large, struct kv_slice value)
{
    const struct kv_packed packed = {.type = type, .data = value.data, .size = value.size};

    if (is_large) {
        return is_large_head(type, value) ? NULL : "a large collection that is none";
    }
    switch (type) {
    case KV_MACHINE_TYPE_NONE:
        return value.size == 0 ? NULL : "a value without a type";
    case KV_MACHINE_TYPE_COUNTER:
        return value.size == 8 ? NULL : "a counter's size";
    case KV_MACHINE_TYPE_LIMITER:
        return kv_limiter_is_sound(value) ? NULL : "a limiter is damaged";
    case KV_MACHINE_TYPE_HASH:
    case KV_MACHINE_TYPE_LIST:
    case KV_MACHINE_TYPE_SET:
    case KV_MACHINE_TYPE_ZSET:
        return kv_packed_is_sound(&packed) ? NULL : "a small collection's elements are damaged";
    case KV_MACHINE_TYPE_STREAM:
        return "a stream that is not large";
    default:
        return NULL;
    }
}

static bool is_score(struct kv_slice value)
{
    double score;

    if (value.size != 8) {
        return false;
    }
    score = kv_score_of_bits(kv_get_u64(value.data));
    return !isnan(score) && !(score == 0 && signbit(score));
}

bool kv_element_is_sound(enum kv_machine_type type, struct kv_slice name, struct kv_slice value)
{
    switch (type) {
    case KV_MACHINE_TYPE_STRING:
        return kv_page_is_sound(name.size, value);
    case KV_MACHINE_TYPE_LIST:
        return name.size == 8;
    case KV_MACHINE_TYPE_SET:
        return value.size == 0;
    case KV_MACHINE_TYPE_ZSET:
        return is_score(value);
    case KV_MACHINE_TYPE_STREAM:
        return kv_streams_element_is_sound(name, value);
    default:
        return type == KV_MACHINE_TYPE_HASH;
    }
}
