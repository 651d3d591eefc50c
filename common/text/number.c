#include "common/text/number.h"

bool kv_int64_parse(struct kv_slice text, int64_t *ret_value)
{
    const bool is_negative = text.size > 0 && text.data[0] == '-';
    uint64_t value = 0;

    if (text.size == 1 && text.data[0] == '0') {
        *ret_value = 0;
        return true;
    }
    if (text.size <= is_negative || text.size > KV_INT64_DIGITS_MAX ||
        text.data[is_negative] == '0') {
        return false;
    }
    for (size_t i = is_negative; i < text.size; i++) {
        const unsigned digit = (unsigned)text.data[i] - '0';

        if (digit > 9 || __builtin_mul_overflow(value, 10, &value) ||
            __builtin_add_overflow(value, digit, &value)) {
            return false;
        }
    }
    if (value > (uint64_t)INT64_MAX + is_negative) {
        return false;
    }
    *ret_value = (int64_t)(is_negative ? 0 - value : value);
    return true;
}

size_t kv_int64_format(int64_t value, char text[KV_INT64_DIGITS_MAX])
{
    uint64_t rest = value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
    size_t size = 1 + (value < 0);
    char *digit;

    /* 10^19 is above any `rest`, and fits 64 bits. */
    for (uint64_t power = 10; rest >= power; power *= 10) {
        size++;
    }
    text[0] = '-';
    for (digit = text + size - 1; rest >= 10; rest /= 10) {
        *digit-- = (char)('0' + rest % 10);
    }
    *digit = (char)('0' + rest);
    return size;
}
