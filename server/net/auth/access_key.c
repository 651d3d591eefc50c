#include "server/net/auth/access_key.h"

#include "server/net/auth/directory.h"

#include <string.h>

/* With a label, an HMAC covers more bytes than that of a token, so neither can be the other. */
enum { IDENTITY_BYTES = 8, CHECK_BYTES = 4, LABEL_BYTES = 24, DIGIT_BITS = 5 };

static const char id_label[LABEL_BYTES] = "access key id";
static const char secret_label[LABEL_BYTES] = "secret access key";

/* Writes the first digits of the bytes in base 32 (RFC 4648). Reads up to one byte beyond them. */
static void write_digits(const uint8_t *bytes, size_t count, char *ret_text)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

    for (size_t i = 0, bit = 0; i < count; i++, bit += DIGIT_BITS) {
        ret_text[i] = digits[kv_get_u16_be(bytes + bit / 8) >> (16 - DIGIT_BITS - bit % 8) & 31];
    }
    ret_text[count] = '\0';
}

/* Other characters than digits give some identity, whose id is then another text. */
static uint64_t read_identity(const uint8_t *id)
{
    uint64_t identity = 0;

    for (unsigned bit = 8 * CHECK_BYTES; bit < 8 * (CHECK_BYTES + IDENTITY_BYTES); bit++) {
        const unsigned c = id[bit / DIGIT_BITS];
        const unsigned digit = c >= 'A' ? c - 'A' : c + 26 - '2';

        identity = identity << 1 | (digit >> (DIGIT_BITS - 1 - bit % DIGIT_BITS) & 1);
    }
    return identity;
}

static int derive(const struct kv_directory *directory,
                  const char label[LABEL_BYTES],
                  uint64_t identity,
                  uint8_t ret_bytes[KV_SHA256_BYTES])
{
    uint8_t data[LABEL_BYTES + IDENTITY_BYTES];

    if (!directory->has_secret) {
        return KV_UNAUTHENTICATED;
    }
    memcpy(data, label, LABEL_BYTES);
    kv_put_u64_be(data + LABEL_BYTES, identity);
    return kv_crypto_hmac(kv_slice_of(directory->secret, sizeof directory->secret),
                          kv_slice_of(data, sizeof data),
                          ret_bytes);
}

int kv_access_key_write_id(const struct kv_directory *directory,
                           uint64_t identity,
                           char ret_text[KV_ACCESS_KEY_ID_BYTES + 1])
{
    uint8_t bytes[KV_SHA256_BYTES];
    const int status = derive(directory, id_label, identity, bytes);

    if (status == 0) {
        kv_put_u64_be(bytes + CHECK_BYTES, identity);
        bytes[CHECK_BYTES + IDENTITY_BYTES] = 0;
        write_digits(bytes, KV_ACCESS_KEY_ID_BYTES, ret_text);
    }
    return status;
}

int kv_access_key_write_secret(const struct kv_directory *directory,
                               uint64_t identity,
                               char ret_text[KV_ACCESS_KEY_SECRET_BYTES_MAX + 1])
{
    const struct kv_directory_user *user = kv_directory_identify(directory, identity);
    uint8_t bytes[KV_SHA256_BYTES];
    int status;

    for (size_t i = 0; user && i < user->secrets.n_keys; i++) {
        const struct kv_secrets_key *key = &user->secrets.keys[i];

        if (key->identity == identity) {
            memcpy(ret_text, key->secret, sizeof key->secret);
            return 0;
        }
    }
    status = derive(directory, secret_label, identity, bytes);
    if (status == 0) {
        write_digits(bytes, KV_ACCESS_KEY_SECRET_BYTES, ret_text);
    }
    kv_crypto_cleanse(bytes, sizeof bytes);
    return status;
}

uint64_t kv_access_key_identify(const struct kv_directory *directory, struct kv_slice id)
{
    char expected[KV_ACCESS_KEY_ID_BYTES + 1];
    const struct kv_secrets_key *stored = kv_directory_find_key(directory, id);
    uint64_t identity;

    if (stored || id.size != KV_ACCESS_KEY_ID_BYTES) {
        return stored ? stored->identity : 0;
    }
    identity = read_identity(id.data);
    if (kv_access_key_write_id(directory, identity, expected) != 0 ||
        !kv_crypto_equal(expected, id.data, id.size)) {
        return 0;
    }
    return kv_directory_identify(directory, identity) ? identity : 0;
}
