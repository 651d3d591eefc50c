/* The classic commands: get, set and their kin. */
#include "server/api/memcached/commands/command.h"

#include <string.h>

#define BAD_EXPTIME "CLIENT_ERROR invalid exptime argument\r\n"

/* ---------------------------------------------------------------- get, gets, gat, gats */

static uint8_t *put_bytes(uint8_t *p, const void *bytes, size_t size)
{
    if (size > 0) {
        memcpy(p, bytes, size);
    }
    return p + size;
}

enum { FRAME_BYTES = sizeof "VALUE    \r\n\r\n" + 3 * (size_t)KV_MEMCACHED_DIGITS_MAX };

static inline uint8_t *
put_key(uint8_t *p, const struct kv_memcached_call *call, struct kv_slice key)
{
    p = put_bytes(p, "VALUE ", 6);
    return put_bytes(p, key.data + call->prefix_bytes, key.size - call->prefix_bytes);
}

/* Writes the rest of the line before a value of `size` bytes. */
static inline uint8_t *put_numbers(uint8_t *p,
                                   const struct kv_memcached_call *call,
                                   const Kv__KeyValue *kv,
                                   size_t size,
                                   uint64_t cas)
{
    *p++ = ' ';
    p = kv_memcached_format(p, kv->flags & KV_MEMCACHED_CLIENT_FLAGS);
    *p++ = ' ';
    p = kv_memcached_format(p, size);
    if (call->shows_cas) {
        *p++ = ' ';
        p = kv_memcached_format(p, cas);
    }
    return put_bytes(p, "\r\n", 2);
}

static int write_item_in_pieces(const struct kv_memcached_call *call,
                                struct kv_slice key,
                                const Kv__KeyValue *kv,
                                uint64_t cas,
                                struct kv_buf *to)
{
    struct kv_pieces *pieces = call->pieces;
    const size_t left_out = kv->value.len == 0 ? pieces->ops->open_string(pieces, key, 0, -1) : 0;
    int status = pieces->ops->reserve(pieces, FRAME_BYTES + key.size);
    uint8_t *p;

    if (status != 0) {
        return status;
    }
    p = put_key(to->data + to->size, call, key);
    to->size = (size_t)(put_numbers(p, call, kv, kv->value.len + left_out, cas) - to->data);
    status = left_out > 0 ? pieces->ops->append_string(pieces)
                          : pieces->ops->append(pieces, kv_slice_of(kv->value.data, kv->value.len));
    return status ? status : pieces->ops->append(pieces, kv_slice_str("\r\n"));
}

static void write_item(struct kv_memcached_call *call,
                       struct kv_slice key,
                       const Kv__Reply *reply,
                       struct kv_memcached_out *out)
{
    uint64_t cas = 0;
    const Kv__KeyValue *kv = kv_memcached_fetched(call, reply, &cas);
    uint8_t *p;

    if (!kv || out->status != 0) {
        return;
    }
    if (call->pieces) {
        out->status = write_item_in_pieces(call, key, kv, cas, out->to);
        return;
    }
    p = kv_buf_reserve(out->to, FRAME_BYTES + key.size + kv->value.len);
    if (!p) {
        out->status = KV_NO_MEMORY;
        return;
    }
    p = put_numbers(put_key(p, call, key), call, kv, kv->value.len, cas);
    p = put_bytes(put_bytes(p, kv->value.data, kv->value.len), "\r\n", 2);
    out->to->size = (size_t)(p - out->to->data);
}

static void
render_get(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    const struct kv_slice end = {(const uint8_t *)"END\r\n", call->is_partial ? 0 : 5};

    for (uint32_t i = 0; i < call->n_keys; i++) {
        write_item(call, call->keys[i], call->n_keys > 1 ? reply->txn->replies[i] : reply, out);
    }
    if (!call->pieces) {
        kv_memcached_write(out, end);
    } else if (out->status == 0) {
        out->status = call->pieces->ops->append(call->pieces, end);
    }
}

/* Returns how many keys there are, up to `max`. UINT32_MAX: one of these is too long. */
static uint32_t count_keys(struct kv_slice keys, uint32_t max)
{
    uint32_t n = 0;

    for (; n < max && keys.size > 0; n++) {
        const size_t size = kv_memcached_next_word(&keys).size;

        if (size == 0 || size > KV_MEMCACHED_KEY_BYTES_MAX) {
            return size == 0 ? n : UINT32_MAX;
        }
    }
    return n;
}

/* Asks for the first of the n keys of `keys`. The others stay in the input. */
static void ask_for_keys(struct kv_memcached_step *step, struct kv_slice keys, uint32_t n)
{
    struct kv_memcached_call *call = step->call;
    Kv__Request *request = NULL;
    Kv__Request **operations = &request;

    call->is_partial = call->is_alone = n > KV_MEMCACHED_GET_KEYS_MAX;
    call->n_keys = n = call->is_partial ? KV_MEMCACHED_GET_KEYS_MAX : n;
    call->shows_cas = step->command->has_cas;
    call->takes_pieces = true;
    call->keys = n > 1 ? kv_memcached_alloc(step, n * sizeof *call->keys) : &call->key;
    if (n > 1) {
        operations = kv_memcached_alloc(step, n * sizeof(Kv__Request *));
    }
    if (step->lacks_memory || !kv_memcached_reserve(step, n + (n > 1))) {
        return;
    }
    for (uint32_t i = 0; i < n; i++) {
        if (!kv_memcached_name(step, kv_memcached_next_word(&keys), &call->keys[i])) {
            return;
        }
        operations[i] = kv_memcached_fetch(step, call->keys[i], step->reader->exptime);
    }
    if (n > 1) {
        request = kv_memcached_txn(step);
        request->txn->then = operations;
        request->txn->n_then = n;
        request->txn->each_alone = true;
        /* One error answers all keys, so a limit must leave all of them untouched. */
        request->txn->reply_limit = call->kind == KV_MEMCACHED_TOUCH ? KV_REPLY_BYTES_DEFAULT : 0;
    }
    kv_memcached_ask(step, request, render_get);
    step->reader->line_bytes = call->is_partial ? (size_t)(step->rest.data - keys.data) : 0;
    step->reader->command = step->command;
    step->rest.data -= step->reader->line_bytes;
    step->rest.size += step->reader->line_bytes;
}

void kv_memcached_translate_get(struct kv_memcached_step *step)
{
    const bool touches = step->call->kind == KV_MEMCACHED_TOUCH;
    const uint8_t *first = step->words[touches].data + step->words[touches].size;
    const struct kv_slice keys = {first, (size_t)(step->line.data + step->line.size - first)};
    const uint32_t n = count_keys(keys, UINT32_MAX - 1);

    if (touches && !kv_memcached_parse_signed(step->words[1], &step->reader->exptime)) {
        kv_memcached_answer(step, BAD_EXPTIME);
    } else if (n == 0 || n == UINT32_MAX) {
        kv_memcached_answer(step, n == 0 ? "END\r\n" : KV_MEMCACHED_BAD_FORMAT);
    } else {
        ask_for_keys(step, keys, n);
    }
}

void kv_memcached_translate_more_keys(struct kv_memcached_step *step)
{
    step->command = step->reader->command;
    step->call->name = (const char *)step->command->name.data;
    step->call->kind = step->command->kind;
    ask_for_keys(step, step->line, count_keys(step->line, KV_MEMCACHED_GET_KEYS_MAX + 1));
}

/* ---------------------------------------------------------------- commands of one key */

/* False: an error is the answer. */
static bool check_key(struct kv_memcached_step *step)
{
    kv_memcached_note_noreply(step);
    if (step->words[1].size > KV_MEMCACHED_KEY_BYTES_MAX) {
        kv_memcached_answer(step, KV_MEMCACHED_BAD_FORMAT);
        return false;
    }
    return true;
}

static bool begin_request(struct kv_memcached_step *step, uint32_t n_parts)
{
    return kv_memcached_name(step, step->words[1], &step->call->key) &&
           kv_memcached_reserve(step, n_parts);
}

static void write_find(struct kv_memcached_call *call,
                       const Kv__Reply *reply,
                       const char *hit,
                       const char *miss,
                       struct kv_memcached_out *out)
{
    const enum kv_memcached_find find = kv_memcached_find_of(reply);

    call->finds[find]++;
    kv_memcached_write_text(
        out, find == KV_MEMCACHED_HIT ? hit : (find == KV_MEMCACHED_MISS ? miss : "EXISTS\r\n"));
}

static void
render_store(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    const char *miss = call->kind == KV_MEMCACHED_CAS ? "NOT_FOUND\r\n" : "NOT_STORED\r\n";

    write_find(call, reply, "STORED\r\n", miss, out);
}

static void render_too_large(struct kv_memcached_call *call,
                             const Kv__Reply *reply,
                             struct kv_memcached_out *out)
{
    (void)call;
    (void)reply;
    kv_memcached_write_either(out, KV_MEMCACHED_STATUS_TOO_LARGE, KV_MEMCACHED_TOO_LARGE);
}

void kv_memcached_refuse_value(struct kv_memcached_step *step, uint64_t size, bool deletes)
{
    kv_memcached_skip_value(step, size);
    if (!deletes) {
        kv_memcached_answer_either(step, KV_MEMCACHED_STATUS_TOO_LARGE, KV_MEMCACHED_TOO_LARGE);
    } else if (kv_memcached_reserve(step, 1)) {
        kv_memcached_ask(step, kv_memcached_delete(step, step->call->key), render_too_large);
    }
}

void kv_memcached_translate_store(struct kv_memcached_step *step)
{
    const struct kv_memcached_command *command = step->command;
    struct kv_memcached_life life;
    struct kv_slice value;
    Kv__Request *request;
    uint64_t flags, size, cas = 0;
    int64_t exptime;

    if (!check_key(step)) {
        return;
    }
    if (!kv_memcached_parse_unsigned(step->words[2], UINT32_MAX, &flags) ||
        !kv_memcached_parse_signed(step->words[3], &exptime) ||
        !kv_memcached_parse_size(step, &size) ||
        (command->has_cas && !kv_memcached_parse_unsigned(step->words[5], UINT64_MAX, &cas))) {
        kv_memcached_answer(step, KV_MEMCACHED_BAD_FORMAT);
        return;
    }
    if (size > step->host->value_bytes) {
        if (kv_memcached_name(step, step->words[1], &step->call->key)) {
            kv_memcached_refuse_value(
                step, size, command->mode == KV_MEMCACHED_MODE_SET && !command->has_cas);
        }
        return;
    }
    if (!kv_memcached_take_value(step, size, &value) || !kv_memcached_copy(step, &value) ||
        !begin_request(step, command->has_cas ? 1 + KV_MEMCACHED_GUARD_PARTS : 1)) {
        return;
    }
    life = kv_memcached_life_of(step->host, exptime);
    request = kv_memcached_store(step, command->mode, value, flags, &life);
    step->call->expects_too_large = request->command_case == KV__REQUEST__COMMAND_APPEND;
    kv_memcached_ask(
        step, command->has_cas ? kv_memcached_guard(step, request, cas) : request, render_store);
}

static void
render_delete(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    write_find(call, reply, "DELETED\r\n", "NOT_FOUND\r\n", out);
}

/* Old clients send a time after the key, which must be 0. */
void kv_memcached_translate_delete(struct kv_memcached_step *step)
{
    uint32_t n_extra = step->n_words - 2;

    if (n_extra > 0) {
        kv_memcached_note_noreply(step);
        n_extra -= (uint32_t)step->call->is_silent + kv_memcached_word_is(step->words[2], "0");
    }
    if (n_extra > 0) {
        kv_memcached_answer(
            step, "CLIENT_ERROR bad command line format.  Usage: delete <key> [noreply]\r\n");
    } else if (step->words[1].size > KV_MEMCACHED_KEY_BYTES_MAX) {
        kv_memcached_answer(step, KV_MEMCACHED_BAD_FORMAT);
    } else if (begin_request(step, 1)) {
        kv_memcached_ask(step, kv_memcached_delete(step, step->call->key), render_delete);
    }
}

static void
render_add(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    if (reply->code == KV__CODE__OK) {
        kv_memcached_write_number(out, (uint64_t)reply->counter_add->value);
    } else if (reply->code != KV__CODE__NOT_FOUND) {
        kv_memcached_write_text(out, KV_MEMCACHED_NO_NUMBER);
        return;
    }
    write_find(call, reply, "\r\n", "NOT_FOUND\r\n", out);
}

void kv_memcached_translate_add(struct kv_memcached_step *step)
{
    uint64_t delta;

    if (!check_key(step)) {
        return;
    }
    if (!kv_memcached_parse_unsigned(step->words[2], UINT64_MAX, &delta)) {
        kv_memcached_answer(step, "CLIENT_ERROR invalid numeric delta argument\r\n");
    } else if (begin_request(step, 1)) {
        kv_memcached_ask(step, kv_memcached_add(step, delta), render_add);
    }
}

static void
render_touch(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    write_find(call, reply, "TOUCHED\r\n", "NOT_FOUND\r\n", out);
}

void kv_memcached_translate_touch(struct kv_memcached_step *step)
{
    int64_t exptime;

    if (!check_key(step)) {
        return;
    }
    if (!kv_memcached_parse_signed(step->words[2], &exptime)) {
        kv_memcached_answer(step, BAD_EXPTIME);
    } else if (begin_request(step, 1)) {
        const struct kv_memcached_life life = kv_memcached_life_of(step->host, exptime);

        kv_memcached_ask(step, kv_memcached_expire(step, step->call->key, &life), render_touch);
    }
}
