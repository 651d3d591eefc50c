#include "common/text/quote.h"

#include <stdio.h>

void kv_quote_name(struct kv_slice name, char *text, size_t size)
{
    size_t n = 0;
    size_t i = 0;

    text[n++] = '"';
    for (; i < name.size && i < KV_TRIAL_NAME_BYTES && n + 9 < size; i++) {
        const uint8_t c = name.data[i];
        const bool is_plain = c >= ' ' && c <= '~' && c != '"' && c != '\\';

        n += (size_t)snprintf(text + n, size - n, is_plain ? "%c" : "\\x%02x", c);
    }
    (void)snprintf(text + n, size - n, i < name.size ? "...\"" : "\"");
}
