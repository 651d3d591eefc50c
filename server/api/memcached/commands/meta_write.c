/* ms, md and ma. Each is one request. */
#include "server/api/memcached/commands/meta.h"

#include <string.h>

#define TOO_MANY_FLAGS "CLIENT_ERROR options flags too long\r\n"

/* Writes the line for a write of one key. `q` hides a success. */
static void write_status(struct kv_memcached_call *call,
                         enum kv_memcached_find find,
                         const char *miss,
                         const struct kv_memcached_item *item,
                         struct kv_memcached_out *out)
{
    call->finds[find]++;
    if (find == KV_MEMCACHED_HIT && kv_memcached_has(call->meta, 'q')) {
        return;
    }
    kv_memcached_write_text(
        out, find == KV_MEMCACHED_HIT ? "HD" : (find == KV_MEMCACHED_MISS ? miss : "EX"));
    kv_memcached_write_flags(call->meta, item ? "Okc" : "Ok", item, out);
    kv_memcached_write_text(out, "\r\n");
}

/* ---------------------------------------------------------------- ms */

static void
render_ms(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    const enum kv_memcached_find find = kv_memcached_find_of(reply);
    const struct kv_memcached_item item = {
        .cas = find == KV_MEMCACHED_HIT ? (uint64_t)reply->revision : 0};

    write_status(call, find, call->kind == KV_MEMCACHED_CAS ? "NF" : "NS", &item, out);
}

static bool find_mode(uint8_t letter, enum kv_memcached_mode *ret_mode)
{
    static const char letters[] = {[KV_MEMCACHED_MODE_SET] = 'S',
                                   [KV_MEMCACHED_MODE_ADD] = 'E',
                                   [KV_MEMCACHED_MODE_REPLACE] = 'R',
                                   [KV_MEMCACHED_MODE_APPEND] = 'A',
                                   [KV_MEMCACHED_MODE_PREPEND] = 'P'};
    const char *found = memchr(letters, letter ? letter : 'S', sizeof letters);

    if (found) {
        *ret_mode = (enum kv_memcached_mode)(found - letters);
    }
    return found != NULL;
}

/* With I, a value whose cas id is older than the item's is stored as stale. */
static void accept_older(struct kv_memcached_step *step, Kv__Request *guard, struct kv_slice value)
{
    const struct kv_memcached_meta *meta = step->call->meta;
    Kv__Request *put = kv_memcached_put(step, value, meta->client_flags | KV_MEMCACHED_STALE, NULL);
    Kv__Request *txn = kv_memcached_txn(step);

    put->put->keep_flags = KV_MEMCACHED_WON;
    kv_memcached_if_cas(step, txn, KV__COMPARISON__COMPARE_GREATER, meta->cas);
    kv_memcached_then(txn, put);
    kv_memcached_otherwise(txn, guard->txn->otherwise[0]);
    guard->txn->otherwise[0] = txn;
}

void kv_memcached_ask_ms(struct kv_memcached_step *step,
                         enum kv_memcached_mode mode,
                         struct kv_slice value,
                         kv_memcached_render_fn render)
{
    enum { OLDER_PARTS = 3 };
    struct kv_memcached_call *call = step->call;
    const struct kv_memcached_meta *meta = call->meta;
    const bool appends = mode == KV_MEMCACHED_MODE_APPEND || mode == KV_MEMCACHED_MODE_PREPEND;
    const bool swaps = kv_memcached_has(meta, 'C') && !appends && mode != KV_MEMCACHED_MODE_ADD;
    const bool is_guarded = swaps || (appends && meta->cas != 0);
    Kv__Request *request;

    if (!kv_memcached_reserve(step, is_guarded ? 1 + KV_MEMCACHED_GUARD_PARTS + OLDER_PARTS : 1)) {
        return;
    }
    request = kv_memcached_store(step, mode, value, meta->client_flags, &meta->life);
    if (is_guarded) {
        request = kv_memcached_guard(step, request, meta->cas);
    }
    if (swaps && meta->cas != 0 && kv_memcached_has(meta, 'I')) {
        accept_older(step, request, value);
    }
    call->kind = swaps ? KV_MEMCACHED_CAS : KV_MEMCACHED_SET;
    call->expects_too_large = appends;
    kv_memcached_ask(step, request, render);
}

void kv_memcached_translate_ms(struct kv_memcached_step *step)
{
    enum kv_memcached_mode mode = KV_MEMCACHED_MODE_SET;
    struct kv_memcached_meta meta;
    struct kv_slice value;
    const char *error;
    uint64_t size;

    if (step->words[1].size > KV_MEMCACHED_KEY_BYTES_MAX ||
        step->n_words > KV_MEMCACHED_WORDS_MAX || !kv_memcached_parse_size(step, &size)) {
        kv_memcached_answer(step,
                            step->n_words > KV_MEMCACHED_WORDS_MAX ? TOO_MANY_FLAGS
                                                                   : KV_MEMCACHED_BAD_FORMAT);
        return;
    }
    error = kv_memcached_read_flags(step, 3, &meta);
    if ((!error || error == kv_memcached_long_opaque) && !find_mode(meta.mode, &mode)) {
        error = "CLIENT_ERROR invalid mode for ms M token\r\n";
    }
    if (error) {
        kv_memcached_skip_value(step, size);
        kv_memcached_answer(step, error);
    } else if (size > step->host->value_bytes) {
        if (kv_memcached_keep_meta(step, &meta)) {
            kv_memcached_refuse_value(
                step, size, mode == KV_MEMCACHED_MODE_SET && !kv_memcached_has(&meta, 'C'));
        }
    } else if (kv_memcached_take_value(step, size, &value) && kv_memcached_copy(step, &value) &&
               kv_memcached_keep_meta(step, &meta)) {
        kv_memcached_ask_ms(step, mode, value, render_ms);
    }
}

/* ---------------------------------------------------------------- md */

/* Reads the key and the flags of md or ma. False: an error is the answer, or memory is short. */
static bool read_command(struct kv_memcached_step *step)
{
    struct kv_memcached_meta meta;
    const char *error;

    if (step->words[1].size > KV_MEMCACHED_KEY_BYTES_MAX) {
        error = KV_MEMCACHED_BAD_FORMAT;
    } else if (step->n_words > KV_MEMCACHED_WORDS_MAX) {
        error = TOO_MANY_FLAGS;
    } else if ((error = kv_memcached_read_flags(step, 2, &meta)) &&
               error != kv_memcached_long_opaque) {
        error = "CLIENT_ERROR invalid or duplicate flag\r\n";
    }
    if (error) {
        kv_memcached_answer(step, error);
    }
    return !error && kv_memcached_keep_meta(step, &meta);
}

static void
render_md(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    write_status(call, kv_memcached_find_of(reply), "NF", NULL, out);
}

void kv_memcached_ask_md(struct kv_memcached_step *step, kv_memcached_render_fn render)
{
    const struct kv_memcached_meta *meta = step->call->meta;
    Kv__Request *request;

    if (!kv_memcached_reserve(step, 1 + KV_MEMCACHED_GUARD_PARTS)) {
        return;
    }
    request = kv_memcached_has(meta, 'I')
                  ? kv_memcached_mark(step,
                                      KV_MEMCACHED_CLIENT_FLAGS,
                                      KV_MEMCACHED_STALE,
                                      kv_memcached_has(meta, 'T') ? &meta->life : NULL)
                  : kv_memcached_delete(step, step->call->key);
    if (kv_memcached_has(meta, 'C')) {
        request = kv_memcached_guard(step, request, meta->cas);
    }
    kv_memcached_ask(step, request, render);
}

void kv_memcached_translate_md(struct kv_memcached_step *step)
{
    if (read_command(step)) {
        kv_memcached_ask_md(step, render_md);
    }
}

/* ---------------------------------------------------------------- ma */

/* The operations of its transaction. */
enum { TTL, ADD };

uint64_t kv_memcached_sum(struct kv_memcached_call *call, const Kv__Reply *reply)
{
    call->finds[reply->txn->succeeded ? KV_MEMCACHED_HIT : KV_MEMCACHED_MISS]++;
    return reply->txn->succeeded ? (uint64_t)reply->txn->replies[ADD]->counter_add->value
                                 : call->meta->initial;
}

static void write_sum(const struct kv_memcached_meta *meta,
                      const struct kv_memcached_item *item,
                      uint64_t sum,
                      struct kv_memcached_out *out)
{
    const bool has_value = kv_memcached_has(meta, 'v');
    uint8_t digits[KV_MEMCACHED_DIGITS_MAX];
    const size_t size = (size_t)(kv_memcached_format(digits, sum) - digits);

    kv_memcached_write_text(out, has_value ? "VA " : "HD");
    if (has_value) {
        kv_memcached_write_number(out, size);
    }
    kv_memcached_write_flags(meta, "Okct", item, out);
    kv_memcached_write_text(out, "\r\n");
    if (has_value) {
        kv_memcached_write(out, kv_slice_of(digits, size));
        kv_memcached_write_text(out, "\r\n");
    }
}

static void
render_ma(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    const struct kv_memcached_meta *meta = call->meta;
    struct kv_memcached_item item = {.cas = (uint64_t)reply->revision, .ttl_s = -1};
    enum kv_memcached_find find;

    if (reply->code != KV__CODE__OK) {
        kv_memcached_write_text(out, KV_MEMCACHED_NO_NUMBER);
        return;
    }
    find = kv_memcached_find_of(reply);
    if (find != KV_MEMCACHED_HIT) {
        write_status(call, find, "NF", NULL, out);
    } else if (!reply->txn->succeeded) {
        item.is_created = true;
        write_sum(meta, &item, kv_memcached_sum(call, reply), out);
    } else {
        const uint64_t sum = kv_memcached_sum(call, reply);

        item.ttl_s = kv_memcached_seconds_of(reply->txn->replies[TTL]);
        if (!kv_memcached_has(meta, 'q')) {
            write_sum(meta, &item, sum, out);
        }
    }
}

/* Returns the operation for an item that is absent or has another cas id. NULL: no memory. */
static Kv__Request *create_number(struct kv_memcached_step *step)
{
    const struct kv_memcached_meta *meta = step->call->meta;
    Kv__Request *exists = kv_memcached_exists(step, step->call->key);
    Kv__Request *txn;
    uint8_t *digits;
    size_t size;

    if (!kv_memcached_has(meta, 'N')) {
        return exists;
    }
    digits = kv_memcached_alloc(step, KV_MEMCACHED_DIGITS_MAX);
    if (!digits) {
        return NULL;
    }
    size = (size_t)(kv_memcached_format(digits, meta->initial) - digits);
    txn = kv_memcached_txn(step);
    kv_memcached_if_exists(step, txn, false);
    kv_memcached_then(txn,
                      kv_memcached_put(step, kv_slice_of(digits, size), 0, &meta->created_life));
    kv_memcached_otherwise(txn, exists);
    return txn;
}

void kv_memcached_ask_ma(struct kv_memcached_step *step, kv_memcached_render_fn render)
{
    enum { PARTS = 10 };
    struct kv_memcached_call *call = step->call;
    const struct kv_memcached_meta *meta = call->meta;
    Kv__Request *txn;

    if (!kv_memcached_reserve(step, PARTS)) {
        return;
    }
    txn = kv_memcached_txn(step);
    kv_memcached_if_exists(step, txn, true);
    if (meta->cas != 0) {
        kv_memcached_if_cas(step, txn, KV__COMPARISON__COMPARE_EQUAL, meta->cas);
    }
    kv_memcached_then(txn, kv_memcached_ttl(step, call->key));
    kv_memcached_then(txn, kv_memcached_add(step, meta->delta));
    if (kv_memcached_has(meta, 'T')) {
        kv_memcached_then(txn, kv_memcached_expire(step, call->key, &meta->life));
    }
    kv_memcached_otherwise(txn, create_number(step));
    kv_memcached_ask(step, txn, render);
}

void kv_memcached_translate_ma(struct kv_memcached_step *step)
{
    uint8_t mode;

    if (!read_command(step)) {
        return;
    }
    mode = step->call->meta->mode;
    if (mode == 'D' || mode == '-') {
        step->call->kind = KV_MEMCACHED_DECR;
    } else if (mode != 0 && mode != 'I' && mode != '+') {
        kv_memcached_answer(step, "CLIENT_ERROR invalid mode for ma M token\r\n");
        return;
    }
    kv_memcached_ask_ma(step, render_ma);
}
