#include "server/api/memcached/commands/meta.h"

#include "common/text/base64.h"

#include <string.h>

#define BAD_TOKEN "CLIENT_ERROR bad token in command line format\r\n"
#define DUPLICATE "CLIENT_ERROR duplicate flag\r\n"

const char kv_memcached_long_opaque[] = "CLIENT_ERROR opaque token too long\r\n";

/* ---------------------------------------------------------------- reading */

/* Returns the size of the key. 0: the word is no padded base64. */
static size_t decode_key(struct kv_slice word, uint8_t key[KV_MEMCACHED_KEY_BYTES_MAX])
{
    size_t size;

    return kv_base64_decode(word, KV_BASE64_STANDARD, key, &size) ? size : 0;
}

static const char *read_life(const struct kv_memcached_host *host,
                             struct kv_slice token,
                             struct kv_memcached_life *ret_life)
{
    int64_t exptime;

    if (!kv_memcached_parse_signed(token, &exptime)) {
        return BAD_TOKEN;
    }
    *ret_life = kv_memcached_life_of(host, exptime);
    return NULL;
}

static const char *
read_number(struct kv_slice token, uint64_t max, uint64_t *ret_value, const char *error)
{
    return kv_memcached_parse_unsigned(token, max, ret_value) ? NULL : error;
}

static const char *read_token(const struct kv_memcached_host *host,
                              uint8_t letter,
                              struct kv_slice token,
                              struct kv_memcached_meta *meta)
{
    struct kv_memcached_life *life = letter == 'T' ? &meta->life : &meta->new_life;
    uint8_t key[KV_MEMCACHED_KEY_BYTES_MAX];
    const char *error;

    switch (letter) {
    case 'b':
        return decode_key(meta->key_word, key) ? NULL : "CLIENT_ERROR error decoding key\r\n";
    case 'N':
    case 'T':
        error = read_life(host, token, life);
        meta->created_life = *life;
        return error;
    case 'R':
        return read_life(host, token, &meta->recache);
    case 'C':
        return read_number(token, UINT64_MAX, &meta->cas, BAD_TOKEN);
    case 'F':
        return read_number(token, UINT32_MAX, &meta->client_flags, KV_MEMCACHED_BAD_FORMAT);
    case 'J':
        return read_number(
            token, UINT64_MAX, &meta->initial, "CLIENT_ERROR invalid numeric initial value\r\n");
    case 'D':
        return read_number(
            token, UINT64_MAX, &meta->delta, "CLIENT_ERROR invalid numeric delta value\r\n");
    case 'M':
        meta->mode = token.size == 1 ? token.data[0] : 0;
        return token.size == 1 ? NULL : "CLIENT_ERROR incorrect length for M token\r\n";
    default:
        return NULL;
    }
}

const char *kv_memcached_read_flags(const struct kv_memcached_step *step,
                                    uint32_t first,
                                    struct kv_memcached_meta *ret_meta)
{
    static const char known[] = "vkqOtcfsTNRFCMIDJbhluPL";
    const uint8_t *flags = step->words[first - 1].data + step->words[first - 1].size;
    const char *error = NULL;
    bool has_long_opaque = false;

    *ret_meta = (struct kv_memcached_meta){
        .key_word = step->words[1],
        .flags = {flags, (size_t)(step->line.data + step->line.size - flags)},
        .delta = 1,
        .life.seconds = -1};
    for (uint32_t i = first; i < step->n_words; i++) {
        const struct kv_slice word = step->words[i];
        const uint8_t letter = word.data[0];
        const char *problem;

        if (!memchr(known, letter, sizeof known - 1)) {
            return letter < 127 ? "CLIENT_ERROR invalid flag\r\n" : DUPLICATE;
        }
        if (kv_memcached_has(ret_meta, (char)letter)) {
            return DUPLICATE;
        }
        ret_meta->letters |= UINT64_C(1) << (letter - 'A');
        problem = read_token(
            step->host, letter, (struct kv_slice){word.data + 1, word.size - 1}, ret_meta);
        error = problem ? problem : error;
        has_long_opaque |= letter == 'O' && word.size > KV_MEMCACHED_OPAQUE_BYTES_MAX;
    }
    return !error && has_long_opaque ? kv_memcached_long_opaque : error;
}

bool kv_memcached_keep_meta(struct kv_memcached_step *step, const struct kv_memcached_meta *meta)
{
    struct kv_memcached_meta *copy = kv_memcached_alloc(step, sizeof *copy);
    uint8_t decoded[KV_MEMCACHED_KEY_BYTES_MAX];
    struct kv_slice key = meta->key_word;

    if (kv_memcached_has(meta, 'b')) {
        key = kv_slice_of(decoded, decode_key(key, decoded));
    }
    if (!copy) {
        return false;
    }
    *copy = *meta;
    step->call->meta = copy;
    return kv_memcached_name(step, key, &step->call->key) &&
           kv_memcached_copy(step, &copy->key_word) && kv_memcached_copy(step, &copy->flags);
}

/* ---------------------------------------------------------------- writing */

int64_t kv_memcached_seconds_of(const Kv__Reply *reply)
{
    const int64_t ms = reply->code == KV__CODE__OK ? reply->ttl->remaining_ms : -1;

    return ms < 0 ? -1 : (ms + 999) / 1000;
}

static void write_of_item(uint8_t letter,
                          const struct kv_memcached_item *item,
                          int64_t ttl_s,
                          struct kv_memcached_out *out)
{
    if (letter == 'c') {
        kv_memcached_write_number(out, item->cas);
    } else if (letter == 'f') {
        kv_memcached_write_number(out, item->flags & KV_MEMCACHED_CLIENT_FLAGS);
    } else if (letter == 's') {
        kv_memcached_write_number(out, item->size);
    } else if (letter == 't' && ttl_s >= 0) {
        kv_memcached_write_number(out, (uint64_t)ttl_s);
    } else {
        /* Reads leave no trace in the store, so h and l are always 0. */
        kv_memcached_write_text(out, letter == 't' ? "-1" : "0");
    }
}

/* A t returns what the T or N before it has set. */
void kv_memcached_write_flags(const struct kv_memcached_meta *meta,
                              const char *letters,
                              const struct kv_memcached_item *item,
                              struct kv_memcached_out *out)
{
    struct kv_slice flags = meta->flags;
    int64_t ttl_s = item ? item->ttl_s : -1;
    struct kv_slice word;

    while ((word = kv_memcached_next_word(&flags)).size > 0) {
        const uint8_t letter = word.data[0];
        const uint8_t start[] = {' ', letter};

        if (letter == 'T' || (letter == 'N' && item && item->is_created)) {
            ttl_s = letter == 'T' ? meta->life.seconds : meta->new_life.seconds;
        }
        if (!strchr(letters, letter)) {
            continue;
        }
        kv_memcached_write(out, kv_slice_of(start, sizeof start));
        if (letter == 'O') {
            kv_memcached_write(out, kv_slice_of(word.data + 1, word.size - 1));
        } else if (letter == 'k') {
            kv_memcached_write(out, meta->key_word);
            kv_memcached_write_text(out, kv_memcached_has(meta, 'b') ? " b" : "");
        } else if (item) {
            write_of_item(letter, item, ttl_s, out);
        }
    }
}
