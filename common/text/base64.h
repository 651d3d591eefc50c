/* Base64 (RFC 4648). Pure. */
#ifndef KV_COMMON_BASE64_H
#define KV_COMMON_BASE64_H

#include "common/bytes.h"

enum kv_base64_form {
    KV_BASE64_STANDARD, /* section 4, with padding */
    KV_BASE64_URL,      /* section 5, without padding */
    KV_BASE64_ANY,      /* to decode: both alphabets, padding is optional, line ends are skipped */
};

/* Returns the size of the text with padding. */
static inline size_t kv_base64_size(size_t size)
{
    return (size + 2) / 3 * 4;
}
/* ret_text has room for kv_base64_size() bytes. Returns the size of the text. No zero byte follows.
 */
size_t kv_base64_encode(struct kv_slice bytes, enum kv_base64_form form, char *ret_text);
/* Writes at most three quarters of the text's size. ret_bytes may be the text itself. False: the
 * text does not have this form, and ret_bytes holds a part of the result. */
bool kv_base64_decode(struct kv_slice text,
                      enum kv_base64_form form,
                      uint8_t *ret_bytes,
                      size_t *ret_size) KV_MUST_CHECK;

#endif
