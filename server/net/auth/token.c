#include "server/net/auth/token.h"

enum { NUMBER_BYTES = 8, SIGNED_BYTES = 2 * NUMBER_BYTES };

void kv_hex_write(const uint8_t *bytes, size_t size, char *ret_text)
{
    static const char digits[] = "0123456789abcdef";

    for (size_t i = 0; i < size; i++) {
        ret_text[2 * i] = digits[bytes[i] >> 4];
        ret_text[2 * i + 1] = digits[bytes[i] & 15];
    }
    ret_text[2 * size] = '\0';
}

int kv_token_write(const uint8_t secret[KV_TOKEN_SECRET_BYTES],
                   struct kv_token token,
                   char ret_text[KV_TOKEN_BYTES + 1])
{
    uint8_t bytes[SIGNED_BYTES + KV_SHA256_BYTES];
    int status;

    kv_put_u64_be(bytes, token.identity);
    kv_put_u64_be(bytes + NUMBER_BYTES, (uint64_t)token.expires_ms);
    status = kv_crypto_hmac(kv_slice_of(secret, KV_TOKEN_SECRET_BYTES),
                            kv_slice_of(bytes, SIGNED_BYTES),
                            bytes + SIGNED_BYTES);
    if (status == 0) {
        kv_hex_write(bytes, sizeof bytes, ret_text);
    }
    kv_crypto_cleanse(bytes, sizeof bytes);
    return status;
}

/* Other characters than digits give some number, whose token is then another text. */
static uint64_t read_number(const uint8_t *digits)
{
    uint64_t number = 0;

    for (unsigned i = 0; i < 2 * NUMBER_BYTES; i++) {
        number = number << 4 | ((digits[i] >= 'a' ? digits[i] - 'a' + 10u : digits[i]) & 15u);
    }
    return number;
}

int kv_token_read(const uint8_t secret[KV_TOKEN_SECRET_BYTES],
                  struct kv_slice text,
                  struct kv_token *ret_token)
{
    char expected[KV_TOKEN_BYTES + 1];
    struct kv_token token;
    int status;

    if (text.size != KV_TOKEN_BYTES) {
        return KV_UNAUTHENTICATED;
    }
    token.identity = read_number(text.data);
    token.expires_ms = (int64_t)read_number(text.data + (size_t)2 * NUMBER_BYTES);
    status = kv_token_write(secret, token, expected);
    if (status == 0 && !kv_crypto_equal(expected, text.data, KV_TOKEN_BYTES)) {
        status = KV_UNAUTHENTICATED;
    }
    if (status == 0) {
        *ret_token = token;
    }
    kv_crypto_cleanse(expected, sizeof expected);
    return status;
}
