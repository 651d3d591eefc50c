/* The commands that list keys: lru_crawler metadump and mgdump, and stats cachedump. Each piece of
 * a dump is one Range, which counts as no use of an item. All items are in slab class 1. */
#include "common/assert.h"
#include "common/math/min_max.h"
#include "common/text/base64.h"
#include "common/text/number.h"
#include "proto/bytes.h"
#include "server/api/memcached/commands/command.h"

#include <string.h>

enum { OUR_CLASS = 1, CLASS_MAX = 63 /* as in memcached */ };

enum form { METADUMP, MGDUMP, CACHEDUMP };

struct kv_memcached_dump {
    enum form form;
    uint64_t n_wanted; /* lines, from this piece on */
    uint64_t epoch_ms, unix_ms;
    Kv__Request request;
    Kv__Range command;
    Kv__KeyRange range;
    /* Of the reply, for the next piece. */
    uint64_t n_lines;
    size_t cursor_bytes;
    uint8_t cursor[KV_LONG_KEY_BYTES_MAX]; /* other protocols may write under the prefix */
};

static const char *last_line(enum form form)
{
    return form == MGDUMP ? "EN\r\n" : "END\r\n";
}

/* ---------------------------------------------------------------- lines */

/* Tells whether a key would not be one word of a line. */
static bool needs_base64(struct kv_slice key)
{
    for (size_t i = 0; i < key.size; i++) {
        if (key.data[i] == ' ' || key.data[i] == '\r' || key.data[i] == '\n' || key.data[i] == 0) {
            return true;
        }
    }
    return false;
}

/* Escapes all but the unreserved characters of RFC 3986. */
static void write_escaped(struct kv_memcached_out *out, struct kv_slice key)
{
    static const char digits[] = "0123456789ABCDEF";
    uint8_t text[3 * KV_MEMCACHED_KEY_BYTES_MAX];
    size_t size = 0;

    for (size_t i = 0; i < key.size; i++) {
        const uint8_t byte = key.data[i];

        if ((byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
            (byte >= '0' && byte <= '9') || byte == '-' || byte == '.' || byte == '_' ||
            byte == '~') {
            text[size++] = byte;
        } else {
            text[size++] = '%';
            text[size++] = (uint8_t)digits[byte >> 4];
            text[size++] = (uint8_t)digits[byte & 0xf];
        }
    }
    kv_memcached_write(out, kv_slice_of(text, size));
}

static void write_field(struct kv_memcached_out *out, const char *before, uint64_t number)
{
    kv_memcached_write_text(out, before);
    kv_memcached_write_number(out, number);
}

/* Returns the size of what `get` returns. */
static uint64_t value_size(const Kv__KeyValue *kv)
{
    char digits[KV_INT64_DIGITS_MAX];

    if (kv->type == KV__TYPE__TYPE_COUNTER) {
        return kv_int64_format(kv->counter, digits);
    }
    return kv_max_u64(kv->value.len, kv->elements);
}

/* Returns the Unix time in seconds. 0: the item has no expiry. */
static uint64_t expiry_of(const struct kv_memcached_dump *dump, const Kv__KeyValue *kv)
{
    return kv->expires_at_ms != 0 ? (dump->epoch_ms + (uint64_t)kv->expires_at_ms + 999) / 1000 : 0;
}

/* The time of the last use is unknown. The line says "now", so that no tool takes a busy item for
 * an idle one. */
static void write_metadata(const struct kv_memcached_dump *dump,
                           struct kv_slice key,
                           const Kv__KeyValue *kv,
                           struct kv_memcached_out *out)
{
    kv_memcached_write_text(out, "key=");
    write_escaped(out, key);
    if (kv->expires_at_ms != 0) {
        write_field(out, " exp=", expiry_of(dump, kv));
    } else {
        kv_memcached_write_text(out, " exp=-1");
    }
    write_field(out, " la=", dump->unix_ms / 1000);
    write_field(out, " cas=", (uint64_t)kv->mod_revision);
    write_field(out, " fetch=no cls=1 size=", kv->key.len + value_size(kv));
    write_field(out, " flags=", kv->flags & KV_MEMCACHED_CLIENT_FLAGS);
    kv_memcached_write_text(out, "\n");
}

static void write_mg(struct kv_slice key, struct kv_memcached_out *out)
{
    char text[2 * KV_MEMCACHED_KEY_BYTES_MAX];

    kv_memcached_write_text(out, "mg ");
    if (needs_base64(key)) {
        kv_memcached_write(out, kv_slice_of(text, kv_base64_encode(key, KV_BASE64_STANDARD, text)));
        kv_memcached_write_text(out, " b");
    } else {
        kv_memcached_write(out, key);
    }
    kv_memcached_write_text(out, "\r\n");
}

static void write_line(const struct kv_memcached_dump *dump,
                       struct kv_slice key,
                       const Kv__KeyValue *kv,
                       struct kv_memcached_out *out)
{
    if (dump->form == METADUMP) {
        write_metadata(dump, key, kv, out);
    } else if (dump->form == MGDUMP) {
        write_mg(key, out);
    } else {
        kv_memcached_write_text(out, "ITEM ");
        kv_memcached_write(out, key);
        write_field(out, " [", value_size(kv));
        write_field(out, " b; ", expiry_of(dump, kv));
        kv_memcached_write_text(out, " s]\r\n");
    }
}

/* Other protocols may write keys under the prefix that are no items. */
static bool is_listed(enum form form, struct kv_slice key, const Kv__KeyValue *kv)
{
    return (kv->type == KV__TYPE__TYPE_STRING || kv->type == KV__TYPE__TYPE_COUNTER) &&
           key.size > 0 && key.size <= KV_MEMCACHED_KEY_BYTES_MAX &&
           !(form == CACHEDUMP && needs_base64(key));
}

static void
render_piece(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    struct kv_memcached_dump *dump = call->dump;
    const Kv__RangeResult *list = reply->range;

    dump->n_lines = 0;
    for (size_t i = 0; i < list->n_kvs; i++) {
        const Kv__KeyValue *kv = list->kvs[i];
        const struct kv_slice key = kv_slice_after(kv_slice_of_proto(kv->key), call->prefix_bytes);

        if (kv->expires_at_ms != 0 && dump->epoch_ms == 0) {
            kv_memcached_write_text(
                out, "SERVER_ERROR the node does not know the cluster's time yet: try again\r\n");
            call->outcome = KV_MEMCACHED_FAILED;
            call->closes = true;
            return;
        }
        if (is_listed(dump->form, key, kv)) {
            write_line(dump, key, kv, out);
            dump->n_lines++;
        }
    }
    if (list->more && dump->n_lines < dump->n_wanted) {
        KV_ASSERT(list->cursor.len <= sizeof dump->cursor);
        memcpy(dump->cursor, list->cursor.data, list->cursor.len);
        dump->cursor_bytes = list->cursor.len;
        call->outcome = KV_MEMCACHED_PARTIAL;
    } else {
        kv_memcached_write_text(out, last_line(dump->form));
    }
}

/* ---------------------------------------------------------------- requests */

static void ask_for_piece(struct kv_memcached_step *step,
                          enum form form,
                          uint64_t n_wanted,
                          struct kv_slice cursor)
{
    const struct kv_memcached_host *host = step->host;
    struct kv_memcached_dump *dump = kv_memcached_alloc(step, sizeof *dump);

    if (!dump || !kv_memcached_copy(step, &cursor)) {
        return;
    }
    *dump = (struct kv_memcached_dump){.form = form,
                                       .n_wanted = n_wanted,
                                       .epoch_ms = host->epoch_ms,
                                       .unix_ms = host->unix_ms,
                                       .request = KV__REQUEST__INIT,
                                       .command = KV__RANGE__INIT,
                                       .range = KV__KEY_RANGE__INIT};
    dump->range.start = kv_proto_of_slice(host->prefix);
    dump->range.special = KV__KEY_RANGE__SPECIAL__PREFIX;
    dump->command.range = &dump->range;
    dump->command.cursor = kv_proto_of_slice(cursor);
    dump->command.limit = kv_min_u64(n_wanted, KV_MEMCACHED_DUMP_PIECE_KEYS);
    dump->command.keys_only = form == MGDUMP; /* the other forms show the size of the value */
    dump->command.permitted_only = host->has_users;
    dump->request.command_case = KV__REQUEST__COMMAND_RANGE;
    dump->request.range = &dump->command;
    step->call->dump = dump;
    step->call->is_dump = step->call->is_alone = true;
    kv_memcached_ask(step, &dump->request, render_piece);
}

void kv_memcached_continue_dump(struct kv_memcached_step *step,
                                const struct kv_memcached_call *former)
{
    const struct kv_memcached_dump *dump = former->dump;

    ask_for_piece(step,
                  dump->form,
                  dump->n_wanted - dump->n_lines,
                  kv_slice_of(dump->cursor, dump->cursor_bytes));
}

/* ---------------------------------------------------------------- the commands */

/* Reads "all", "hash", or numbers with commas. False: a number is no slab class. */
static bool read_classes(struct kv_slice list, bool *ret_has_ours)
{
    *ret_has_ours = kv_memcached_word_is(list, "all") || kv_memcached_word_is(list, "hash");
    if (*ret_has_ours) {
        return true;
    }
    while (list.size > 0) {
        const uint8_t *comma = memchr(list.data, ',', list.size);
        const size_t size = comma ? (size_t)(comma - list.data) : list.size;
        uint64_t id = 0;

        if (size > 0 &&
            (!kv_memcached_parse_unsigned(kv_slice_of(list.data, size), CLASS_MAX, &id) ||
             id == 0)) {
            return false;
        }
        *ret_has_ours |= id == OUR_CLASS;
        list = kv_slice_after(list, size + (comma != NULL));
    }
    return true;
}

void kv_memcached_translate_crawler(struct kv_memcached_step *step)
{
    const enum form form = kv_memcached_word_is(step->words[1], "mgdump") ? MGDUMP : METADUMP;
    bool has_ours;

    if (form == METADUMP && !kv_memcached_word_is(step->words[1], "metadump")) {
        kv_memcached_answer(step, "ERROR\r\n");
    } else if (!read_classes(step->words[2], &has_ours)) {
        kv_memcached_answer(step, "BADCLASS invalid class id\r\n");
    } else if (has_ours) {
        ask_for_piece(step, form, UINT64_MAX, kv_slice_of(NULL, 0));
    } else {
        kv_memcached_answer(step, last_line(form));
    }
}

void kv_memcached_translate_cachedump(struct kv_memcached_step *step)
{
    uint64_t id, limit;

    if (step->n_words < 4) {
        kv_memcached_answer(step, "CLIENT_ERROR bad command line\r\n");
    } else if (!kv_memcached_parse_unsigned(step->words[2], UINT32_MAX, &id) ||
               !kv_memcached_parse_unsigned(step->words[3], UINT32_MAX, &limit)) {
        kv_memcached_answer(step, KV_MEMCACHED_BAD_FORMAT);
    } else if (id > CLASS_MAX) {
        kv_memcached_answer(step, "CLIENT_ERROR Illegal slab id\r\n");
    } else if (id == OUR_CLASS) {
        ask_for_piece(step, CACHEDUMP, limit > 0 ? limit : UINT64_MAX, kv_slice_of(NULL, 0));
    } else {
        kv_memcached_answer(step, last_line(CACHEDUMP));
    }
}
