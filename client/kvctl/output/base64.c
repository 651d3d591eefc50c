/* Base64 (RFC 4648, with padding), and what is text. */
#include "common/text/base64.h"
#include "client/kvctl/output/output.h"
#include "common/text/text.h"

bool kvctl_is_text(struct kv_bytes bytes)
{
    const uint8_t *p = bytes.data;

    for (size_t i = 0; i < bytes.size;) {
        size_t length = kv_utf8_length(p + i, bytes.size - i);

        if (length == 0 || p[i] == 0) {
            return false;
        }
        i += length;
    }
    return true;
}

size_t kvctl_base64_size(size_t size)
{
    return kv_base64_size(size);
}

void kvctl_base64_encode(struct kv_bytes bytes, char *ret_text)
{
    ret_text[kv_base64_encode(kv_slice_of(bytes.data, bytes.size), KV_BASE64_STANDARD, ret_text)] =
        '\0';
}

bool kvctl_base64_decode(struct kv_bytes text, uint8_t *ret_bytes, size_t *ret_size)
{
    return kv_base64_decode(
        kv_slice_of(text.data, text.size), KV_BASE64_STANDARD, ret_bytes, ret_size);
}
