#include "common/text/base64.h"

#include <string.h>

#define COMMON_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

/* The values of the bytes from '+' to 'z' in either alphabet; -1: no digit. */
static const signed char values['z' - '+' + 1] = {
    62, -1, 62, -1, 63, 52, 53, 54, 55, 56, 57, 58, 59, 60, 61, -1, -1, -1, -1, -1,
    -1, -1, 0,  1,  2,  3,  4,  5,  6,  7,  8,  9,  10, 11, 12, 13, 14, 15, 16, 17,
    18, 19, 20, 21, 22, 23, 24, 25, -1, -1, -1, -1, 63, -1, 26, 27, 28, 29, 30, 31,
    32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51};

static const char *digits_of(enum kv_base64_form form)
{
    return form == KV_BASE64_URL ? COMMON_DIGITS "-_" : COMMON_DIGITS "+/";
}

static inline void encode_three(const char *digits, const uint8_t *p, char *ret_text)
{
    const unsigned bits = (unsigned)p[0] << 16 | (unsigned)p[1] << 8 | p[2];

    ret_text[0] = digits[bits >> 18];
    ret_text[1] = digits[bits >> 12 & 63];
    ret_text[2] = digits[bits >> 6 & 63];
    ret_text[3] = digits[bits & 63];
}

size_t kv_base64_encode(struct kv_slice bytes, enum kv_base64_form form, char *ret_text)
{
    const char *digits = digits_of(form);
    const size_t whole = bytes.size / 3 * 3;
    size_t size = 0;

    for (size_t i = 0; i < whole; i += 3, size += 4) {
        encode_three(digits, bytes.data + i, ret_text + size);
    }
    if (whole < bytes.size) {
        uint8_t rest[3] = {0};

        memcpy(rest, bytes.data + whole, bytes.size - whole);
        encode_three(digits, rest, ret_text + size);
        size += bytes.size - whole + 1;
    }
    while (form != KV_BASE64_URL && size % 4 != 0) {
        ret_text[size++] = '=';
    }
    return size;
}

static bool is_padded_well(enum kv_base64_form form, size_t n_digits, size_t n_padding)
{
    if (n_digits % 4 == 1) {
        return false;
    }
    if (n_padding == 0 && form != KV_BASE64_STANDARD) {
        return true;
    }
    return form != KV_BASE64_URL && n_padding == (4 - n_digits % 4) % 4;
}

bool kv_base64_decode(struct kv_slice text,
                      enum kv_base64_form form,
                      uint8_t *ret_bytes,
                      size_t *ret_size)
{
    const char *digits = digits_of(form);
    size_t n_digits = 0;
    size_t n_padding = 0;
    size_t size = 0;
    unsigned bits = 0;

    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        const int value = c >= '+' && c <= 'z' ? values[c - '+'] : -1;

        if (value >= 0 && n_padding == 0 && (form == KV_BASE64_ANY || digits[value] == (char)c)) {
            bits = bits << 6 | (unsigned)value;
            if (n_digits++ % 4 != 0) {
                ret_bytes[size++] = (uint8_t)(bits >> (4 - n_digits % 4) % 4 * 2);
            }
        } else if (c == '=') {
            n_padding++;
        } else if (form != KV_BASE64_ANY || (c != '\r' && c != '\n')) {
            return false;
        }
    }
    if (!is_padded_well(form, n_digits, n_padding)) {
        return false;
    }
    *ret_size = size;
    return true;
}
