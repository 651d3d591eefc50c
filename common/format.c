#include "common/format.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

/* The bytes that follow the first one of a character, and what the next of them may be: no longer
 * form than needed, no surrogates, nothing above U+10FFFF (RFC 3629). -1: it begins none. */
static int follow_first(uint8_t first, uint8_t *ret_min, uint8_t *ret_max)
{
    *ret_min = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
    *ret_max = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
    if (first < 0x80) {
        return 0;
    }
    if (first < 0xc2 || first > 0xf4) {
        return -1;
    }
    return first < 0xe0 ? 1 : first < 0xf0 ? 2 : 3;
}

void kv_format_mend(char *text)
{
    const uint8_t *from = (const uint8_t *)text;
    uint8_t *to;

    /* Each read of an absent key makes a text, and nearly all texts are ASCII. */
    while (*from != '\0' && *from < 0x80) {
        from++;
    }
    to = (uint8_t *)(uintptr_t)from;
    while (*from != '\0') {
        uint8_t min;
        uint8_t max;
        int left = follow_first(*from, &min, &max);
        size_t size = 1;

        while (left > 0 && from[size] >= min && from[size] <= max) {
            size++;
            left--;
            min = 0x80;
            max = 0xbf;
        }
        /* Most texts need nothing, and may be constants: those are not written to. */
        if (left < 0) {
            *to++ = '?';
        } else if (left == 0 && to == from) {
            to += size;
        } else if (left == 0) {
            memmove(to, from, size);
            to += size;
        }
        from += size;
    }
    if (to != from) {
        *to = '\0';
    }
}

void kv_vformat(char *text, size_t size, const char *format, va_list arguments)
{
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): wrong for a file that is built twice */
    if (size > 0 && vsnprintf(text, size, format, arguments) < 0) {
        text[0] = '\0';
    }
    if (size > 0) {
        kv_format_mend(text);
    }
}

void kv_format(char *text, size_t size, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(text, size, format, arguments);
    va_end(arguments);
}
