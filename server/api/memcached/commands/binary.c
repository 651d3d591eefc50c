/* The binary protocol: packets in, packets out. The requests are those of the text and meta
 * commands. */
#include "server/api/memcached/commands/meta.h"

#include <string.h>

#define MECHANISM "PLAIN"

enum { REQUEST_MAGIC = 0x80, RESPONSE_MAGIC = 0x81, NOOP = 0x0a };
/* The offsets in a header. Extras, key and value follow it, and are the body. */
enum {
    OPCODE = 1,
    KEY_SIZE = 2,
    EXTRAS_SIZE = 4,
    STATUS = 6,
    BODY_SIZE = 8,
    OPAQUE = 12,
    CAS = 16
};
enum { HEADER_BYTES = 24 };

/* ---------------------------------------------------------------- responses */

static void put_header(uint8_t header[HEADER_BYTES],
                       const struct kv_memcached_form *form,
                       const struct kv_memcached_packet *packet)
{
    const size_t body_size = packet->extras.size + packet->key.size + packet->value.size;

    memset(header, 0, HEADER_BYTES);
    header[0] = RESPONSE_MAGIC;
    header[OPCODE] = form->opcode;
    kv_put_u16_be(header + KEY_SIZE, (uint16_t)packet->key.size);
    header[EXTRAS_SIZE] = (uint8_t)packet->extras.size;
    kv_put_u16_be(header + STATUS, (uint16_t)packet->status);
    kv_put_u32_be(header + BODY_SIZE, (uint32_t)body_size);
    kv_put_u32_be(header + OPAQUE, form->opaque);
    kv_put_u64_be(header + CAS, packet->cas);
}

/* Tells whether a quiet command leaves this response out. */
static bool is_hidden(const struct kv_memcached_form *form, enum kv_memcached_status status)
{
    return status == KV_MEMCACHED_STATUS_OK
               ? form->hides_success
               : status == KV_MEMCACHED_STATUS_NOT_FOUND && form->hides_miss;
}

void kv_memcached_write_packet(struct kv_memcached_out *out,
                               const struct kv_memcached_packet *packet)
{
    uint8_t header[HEADER_BYTES];

    if (!is_hidden(&out->form, packet->status)) {
        put_header(header, &out->form, packet);
        kv_memcached_write(out, kv_slice_of(header, sizeof header));
        kv_memcached_write(out, packet->extras);
        kv_memcached_write(out, packet->key);
        kv_memcached_write(out, packet->value);
    }
}

/* Returns memcached's text for a status. */
static const char *text_of(enum kv_memcached_status status)
{
    switch (status) {
    case KV_MEMCACHED_STATUS_NOT_FOUND:
        return "Not found";
    case KV_MEMCACHED_STATUS_EXISTS:
        return "Data exists for key.";
    case KV_MEMCACHED_STATUS_TOO_LARGE:
        return "Too large.";
    case KV_MEMCACHED_STATUS_INVALID:
        return "Invalid arguments";
    case KV_MEMCACHED_STATUS_NOT_STORED:
        return "Not stored.";
    case KV_MEMCACHED_STATUS_NO_NUMBER:
        return "Non-numeric server-side value for incr or decr";
    case KV_MEMCACHED_STATUS_DENIED:
        return "Auth failure.";
    case KV_MEMCACHED_STATUS_UNKNOWN_COMMAND:
        return "Unknown command";
    case KV_MEMCACHED_STATUS_NO_MEMORY:
        return "Out of memory allocating item";
    default:
        return "";
    }
}

static void write_status(struct kv_memcached_out *out, enum kv_memcached_status status)
{
    kv_memcached_write_packet(
        out,
        &(struct kv_memcached_packet){.status = status, .value = kv_slice_str(text_of(status))});
}

void kv_memcached_write_either(struct kv_memcached_out *out,
                               enum kv_memcached_status status,
                               const char *line)
{
    if (out->form.is_binary) {
        write_status(out, status);
    } else {
        kv_memcached_write_text(out, line);
    }
}

static void
answer_with(struct kv_memcached_step *step, enum kv_memcached_status status, const char *text)
{
    const struct kv_memcached_packet packet = {.status = status, .value = kv_slice_str(text)};
    struct kv_memcached_call *call = step->call;
    uint8_t *bytes = kv_memcached_alloc(step, HEADER_BYTES + packet.value.size);

    call->action = KV_MEMCACHED_ANSWER;
    if (bytes && !is_hidden(&call->form, status)) {
        put_header(bytes, &call->form, &packet);
        memcpy(bytes + HEADER_BYTES, text, packet.value.size);
        call->answer = kv_slice_of(bytes, HEADER_BYTES + packet.value.size);
    }
}

static void answer(struct kv_memcached_step *step, enum kv_memcached_status status)
{
    answer_with(step, status, text_of(status));
}

void kv_memcached_answer_either(struct kv_memcached_step *step,
                                enum kv_memcached_status status,
                                const char *line)
{
    if (step->call->form.is_binary) {
        answer(step, status);
    } else {
        kv_memcached_answer(step, line);
    }
}

/* ---------------------------------------------------------------- commands of an item */

/* What a packet must have, or may have, and who may send it. */
enum { KEY = 1, MAY_KEY = 2, VALUE = 4, MAY_LACK_EXTRAS = 8, SECRET = 16, PUBLIC = 32 };
/* What its response has. */
enum { HIDES_SUCCESS = 64, HIDES_MISS = 128, SHOWS_KEY = 256, HIDES_VALUE = 512 };

struct opcode {
    const char *name; /* of the text command */
    void (*translate)(struct kv_memcached_step *step, const struct kv_memcached_packet *packet);
    enum kv_memcached_kind kind;
    uint8_t extras_size;
    unsigned traits;
    enum kv_memcached_mode mode;
};

static const struct opcode *opcode_of(const struct kv_memcached_call *call);

static void
render_get(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    const unsigned traits = opcode_of(call)->traits;
    struct kv_memcached_packet packet = {.status = KV_MEMCACHED_STATUS_NOT_FOUND};
    const Kv__KeyValue *item = kv_memcached_fetched(call, reply, &packet.cas);
    uint8_t flags[4];

    if (traits & SHOWS_KEY) {
        packet.key = kv_slice_after(call->key, call->prefix_bytes);
    }
    if (item) {
        kv_put_u32_be(flags, (uint32_t)item->flags);
        packet.status = KV_MEMCACHED_STATUS_OK;
        packet.extras = kv_slice_of(flags, sizeof flags);
        packet.value = kv_slice_of(item->value.data, traits & HIDES_VALUE ? 0 : item->value.len);
    } else if (!(traits & SHOWS_KEY)) {
        packet.value = kv_slice_str(text_of(packet.status));
    }
    kv_memcached_write_packet(out, &packet);
}

/* For the commands whose only extra is an exptime, if they have one. */
static int64_t exptime_of(const struct kv_memcached_packet *packet)
{
    return packet->extras.size > 0 ? kv_get_u32_be(packet->extras.data) : 0;
}

static void translate_get(struct kv_memcached_step *step, const struct kv_memcached_packet *packet)
{
    struct kv_slice *key = &step->call->key;

    if (kv_memcached_name(step, packet->key, key) && kv_memcached_reserve(step, 1)) {
        kv_memcached_ask(step, kv_memcached_fetch(step, *key, exptime_of(packet)), render_get);
    }
}

static enum kv_memcached_status status_of(const struct kv_memcached_call *call,
                                          enum kv_memcached_find find)
{
    const enum kv_memcached_mode mode = opcode_of(call)->mode;

    if (find != KV_MEMCACHED_MISS) {
        return find == KV_MEMCACHED_HIT ? KV_MEMCACHED_STATUS_OK : KV_MEMCACHED_STATUS_EXISTS;
    }
    if (call->kind != KV_MEMCACHED_SET || mode == KV_MEMCACHED_MODE_REPLACE) {
        return KV_MEMCACHED_STATUS_NOT_FOUND;
    }
    return mode == KV_MEMCACHED_MODE_ADD ? KV_MEMCACHED_STATUS_EXISTS
                                         : KV_MEMCACHED_STATUS_NOT_STORED;
}

static void
render_write(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    const enum kv_memcached_find find = kv_memcached_find_of(reply);

    call->finds[find]++;
    if (find == KV_MEMCACHED_HIT && call->kind != KV_MEMCACHED_DELETE) {
        kv_memcached_write_packet(out,
                                  &(struct kv_memcached_packet){.cas = (uint64_t)reply->revision});
    } else {
        write_status(out, status_of(call, find));
    }
}

/* Sets call->key, and call->meta with the flag C if the packet has a cas id. NULL: no memory. */
static struct kv_memcached_meta *begin_meta(struct kv_memcached_step *step,
                                            const struct kv_memcached_packet *packet)
{
    struct kv_memcached_meta *meta = kv_memcached_alloc(step, sizeof *meta);

    if (!meta || !kv_memcached_name(step, packet->key, &step->call->key)) {
        return NULL;
    }
    *meta = (struct kv_memcached_meta){.cas = packet->cas,
                                       .letters = packet->cas ? kv_memcached_letter('C') : 0};
    step->call->meta = meta;
    return meta;
}

/* The extras are flags and exptime. Append and prepend have none. */
static void translate_store(struct kv_memcached_step *step,
                            const struct kv_memcached_packet *packet)
{
    enum kv_memcached_mode mode = opcode_of(step->call)->mode;
    struct kv_memcached_meta *meta = begin_meta(step, packet);
    struct kv_slice value = packet->value;

    if (!meta || !kv_memcached_copy(step, &value)) {
        return;
    }
    if (packet->extras.size > 0) {
        meta->client_flags = kv_get_u32_be(packet->extras.data);
        meta->life = kv_memcached_life_of(step->host, kv_get_u32_be(packet->extras.data + 4));
        /* A cas id turns even an add into a cas. */
        mode = packet->cas ? KV_MEMCACHED_MODE_SET : mode;
    }
    kv_memcached_ask_ms(step, mode, value, render_write);
}

static void translate_delete(struct kv_memcached_step *step,
                             const struct kv_memcached_packet *packet)
{
    if (begin_meta(step, packet)) {
        kv_memcached_ask_md(step, render_write);
    }
}

static void
render_add(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    uint8_t sum[8];

    if (reply->code != KV__CODE__OK) {
        write_status(out, KV_MEMCACHED_STATUS_NO_NUMBER);
    } else if (kv_memcached_find_of(reply) != KV_MEMCACHED_HIT) {
        render_write(call, reply, out);
    } else {
        kv_put_u64_be(sum, kv_memcached_sum(call, reply));
        kv_memcached_write_packet(out,
                                  &(struct kv_memcached_packet){.cas = (uint64_t)reply->revision,
                                                                .value = {sum, sizeof sum}});
    }
}

/* The extras are the delta, and the number and exptime of a new item. */
static void translate_add(struct kv_memcached_step *step, const struct kv_memcached_packet *packet)
{
    const uint32_t exptime = kv_get_u32_be(packet->extras.data + 16);
    const bool creates = exptime != UINT32_MAX;
    struct kv_memcached_meta *meta = begin_meta(step, packet);

    if (meta) {
        meta->delta = kv_get_u64_be(packet->extras.data);
        meta->initial = kv_get_u64_be(packet->extras.data + 8);
        meta->created_life = kv_memcached_life_of(step->host, exptime);
        meta->letters |= creates ? kv_memcached_letter('N') : 0;
        kv_memcached_ask_ma(step, render_add);
    }
}

/* ---------------------------------------------------------------- commands of the server */

static void translate_flush(struct kv_memcached_step *step,
                            const struct kv_memcached_packet *packet)
{
    kv_memcached_ask_flush(step, exptime_of(packet));
}

static void translate_stats(struct kv_memcached_step *step,
                            const struct kv_memcached_packet *packet)
{
    kv_memcached_choose_stats(step, packet->key);
}

static void translate_noop(struct kv_memcached_step *step, const struct kv_memcached_packet *packet)
{
    (void)packet;
    answer(step, KV_MEMCACHED_STATUS_OK);
}

static void translate_quit(struct kv_memcached_step *step, const struct kv_memcached_packet *packet)
{
    translate_noop(step, packet);
    step->call->closes = true;
}

static void translate_version(struct kv_memcached_step *step,
                              const struct kv_memcached_packet *packet)
{
    (void)packet;
    answer_with(step, KV_MEMCACHED_STATUS_OK, KV_MEMCACHED_VERSION);
}

/* ---------------------------------------------------------------- SASL */

/* Moves the bytes before the first NUL from *text to *ret_field. False: there is no NUL. */
static bool take_field(struct kv_slice *text, struct kv_slice *ret_field)
{
    const uint8_t *end = text->size > 0 ? memchr(text->data, 0, text->size) : NULL;

    if (end) {
        *ret_field = kv_slice_of(text->data, (size_t)(end - text->data));
        *text = kv_slice_after(*text, ret_field->size + 1);
    }
    return end != NULL;
}

/* A packet without a key asks for the mechanisms. The message of PLAIN has the user to act as, the
 * user and the password. Clients go on without a login if the server does not know SASL. */
static void translate_sasl(struct kv_memcached_step *step, const struct kv_memcached_packet *packet)
{
    struct kv_slice rest = packet->value;
    struct kv_slice acts_as, user;

    if (!step->host->has_users && !step->host->is_stranger) {
        answer(step, KV_MEMCACHED_STATUS_UNKNOWN_COMMAND);
    } else if (packet->key.size == 0) {
        answer_with(step, KV_MEMCACHED_STATUS_OK, MECHANISM);
    } else if (!kv_memcached_word_is(packet->key, MECHANISM)) {
        answer_with(step, KV_MEMCACHED_STATUS_DENIED, "Auth failure: use the mechanism " MECHANISM);
    } else if (!take_field(&rest, &acts_as) || !take_field(&rest, &user) ||
               (acts_as.size > 0 && !kv_slice_equal(acts_as, user))) {
        answer_with(
            step, KV_MEMCACHED_STATUS_DENIED, "Auth failure: send NUL, user, NUL and password");
    } else {
        kv_memcached_log_in(step, user, rest);
    }
}

/* ---------------------------------------------------------------- the table */

/* clang-format off */
#define ROW(name, verb, kind, extras_size, traits) \
    {name, translate_##verb, KV_MEMCACHED_##kind, extras_size, traits, KV_MEMCACHED_MODE_SET}
#define STORE(name, mode, extras_size, traits) \
    {name, translate_store, KV_MEMCACHED_SET, extras_size, KEY | VALUE | (traits), \
     KV_MEMCACHED_MODE_##mode}

static const struct opcode opcodes[] = {
    [0x00] = ROW("get", get, GET, 0, KEY),
    [0x01] = STORE("set", SET, 8, 0),
    [0x02] = STORE("add", ADD, 8, 0),
    [0x03] = STORE("replace", REPLACE, 8, 0),
    [0x04] = ROW("delete", delete, DELETE, 0, KEY),
    [0x05] = ROW("incr", add, INCR, 20, KEY),
    [0x06] = ROW("decr", add, DECR, 20, KEY),
    [0x07] = ROW("quit", quit, OTHER, 0, PUBLIC),
    [0x08] = ROW("flush_all", flush, FLUSH, 4, MAY_LACK_EXTRAS),
    [0x09] = ROW("get", get, GET, 0, KEY | HIDES_MISS),
    [NOOP] = ROW("mn", noop, OTHER, 0, 0),
    [0x0b] = ROW("version", version, OTHER, 0, PUBLIC),
    [0x0c] = ROW("get", get, GET, 0, KEY | SHOWS_KEY),
    [0x0d] = ROW("get", get, GET, 0, KEY | SHOWS_KEY | HIDES_MISS),
    [0x0e] = STORE("append", APPEND, 0, 0),
    [0x0f] = STORE("prepend", PREPEND, 0, 0),
    [0x10] = ROW("stats", stats, OTHER, 0, MAY_KEY),
    [0x11] = STORE("set", SET, 8, HIDES_SUCCESS),
    [0x12] = STORE("add", ADD, 8, HIDES_SUCCESS),
    [0x13] = STORE("replace", REPLACE, 8, HIDES_SUCCESS),
    [0x14] = ROW("delete", delete, DELETE, 0, KEY | HIDES_SUCCESS),
    [0x15] = ROW("incr", add, INCR, 20, KEY | HIDES_SUCCESS),
    [0x16] = ROW("decr", add, DECR, 20, KEY | HIDES_SUCCESS),
    [0x17] = ROW("quit", quit, OTHER, 0, PUBLIC | HIDES_SUCCESS),
    [0x18] = ROW("flush_all", flush, FLUSH, 4, MAY_LACK_EXTRAS | HIDES_SUCCESS),
    [0x19] = STORE("append", APPEND, 0, HIDES_SUCCESS),
    [0x1a] = STORE("prepend", PREPEND, 0, HIDES_SUCCESS),
    [0x1c] = ROW("touch", get, TOUCH, 4, KEY | HIDES_VALUE),
    [0x1d] = ROW("gat", get, TOUCH, 4, KEY),
    [0x1e] = ROW("gat", get, TOUCH, 4, KEY | HIDES_MISS),
    [0x20] = ROW("sasl", sasl, OTHER, 0, PUBLIC),
    [0x21] = ROW("sasl", sasl, OTHER, 0, PUBLIC | KEY | VALUE | SECRET),
    [0x22] = ROW("sasl", sasl, OTHER, 0, PUBLIC | KEY | VALUE | SECRET),
    [0x23] = ROW("gat", get, TOUCH, 4, KEY | SHOWS_KEY),
    [0x24] = ROW("gat", get, TOUCH, 4, KEY | SHOWS_KEY | HIDES_MISS),
};
/* clang-format on */

static const struct opcode *opcode_of(const struct kv_memcached_call *call)
{
    static const struct opcode unknown = {.name = "unknown"};
    const uint8_t i = call->form.opcode;

    return i < sizeof opcodes / sizeof opcodes[0] && opcodes[i].name ? &opcodes[i] : &unknown;
}

/* ---------------------------------------------------------------- requests */

bool kv_memcached_is_binary(struct kv_slice first)
{
    return first.size > 0 && first.data[0] == REQUEST_MAGIC;
}

struct kv_memcached_form kv_memcached_form_of(const struct kv_memcached_host *host,
                                              struct kv_slice in)
{
    const bool has_header = in.size >= HEADER_BYTES && kv_memcached_is_binary(in);

    return (struct kv_memcached_form){.is_binary = host->is_binary,
                                      .opcode = has_header ? in.data[OPCODE] : NOOP,
                                      .opaque = has_header ? kv_get_u32_be(in.data + OPAQUE) : 0};
}

static bool fits(const struct opcode *opcode, const struct kv_memcached_packet *packet)
{
    const unsigned traits = opcode->traits;

    return (packet->extras.size == opcode->extras_size ||
            (packet->extras.size == 0 && (traits & MAY_LACK_EXTRAS))) &&
           (packet->key.size > 0 ? (traits & (KEY | MAY_KEY)) != 0 : !(traits & KEY)) &&
           (packet->value.size == 0 || (traits & VALUE));
}

/* Answers, and ends the connection. fault: for the log, or NULL. */
static void
refuse(struct kv_memcached_step *step, enum kv_memcached_status status, const char *fault)
{
    answer(step, status);
    step->call->fault = fault;
    step->call->closes = true;
    step->rest = kv_slice_after(step->rest, step->rest.size);
}

/* Points a part of the body, whose size is set, into the input. False: it is not all there. */
static bool take_part(struct kv_memcached_step *step, struct kv_slice *part)
{
    step->is_incomplete = step->rest.size < part->size;
    if (!step->is_incomplete) {
        part->data = step->rest.data;
        step->rest = kv_slice_after(step->rest, part->size);
    }
    return !step->is_incomplete;
}

static void take_body(struct kv_memcached_step *step, struct kv_memcached_packet *packet)
{
    struct kv_memcached_call *call = step->call;
    const struct opcode *opcode = opcode_of(call);
    const uint64_t value_bytes_max =
        call->is_secret ? KV_MEMCACHED_SASL_BYTES_MAX : step->host->value_bytes;

    if (!take_part(step, &packet->extras) || !take_part(step, &packet->key)) {
        return;
    }
    if (packet->value.size <= value_bytes_max) {
        if (take_part(step, &packet->value)) {
            opcode->translate(step, packet);
        }
    } else if (call->is_secret) {
        refuse(step, KV_MEMCACHED_STATUS_DENIED, "a SASL message is longer than any login");
    } else if (kv_memcached_name(step, packet->key, &call->key)) {
        kv_memcached_refuse_value(step, packet->value.size, opcode->mode == KV_MEMCACHED_MODE_SET);
    }
}

static void take_header(struct kv_memcached_step *step, const uint8_t header[HEADER_BYTES])
{
    const struct opcode *opcode = opcode_of(step->call);
    const uint32_t body_size = kv_get_u32_be(header + BODY_SIZE);
    struct kv_memcached_packet packet = {.cas = kv_get_u64_be(header + CAS),
                                         .extras.size = header[EXTRAS_SIZE],
                                         .key.size = kv_get_u16_be(header + KEY_SIZE)};

    if (body_size < packet.extras.size + packet.key.size) {
        refuse(step,
               KV_MEMCACHED_STATUS_UNKNOWN_COMMAND,
               "the body of a memcached packet is shorter than its extras and key");
        return;
    }
    packet.value.size = body_size - packet.extras.size - packet.key.size;
    if (step->host->is_stranger && !(opcode->traits & PUBLIC)) {
        refuse(step, KV_MEMCACHED_STATUS_DENIED, NULL);
        step->call->is_denied = true;
    } else if (packet.key.size > KV_MEMCACHED_KEY_BYTES_MAX) {
        refuse(step, KV_MEMCACHED_STATUS_INVALID, "a memcached key is longer than 250 bytes");
    } else if (!opcode->translate) {
        kv_memcached_skip_value(step, body_size);
        answer(step, KV_MEMCACHED_STATUS_UNKNOWN_COMMAND);
    } else if (!fits(opcode, &packet)) {
        refuse(step,
               KV_MEMCACHED_STATUS_INVALID,
               "the extras, key or value of a memcached packet do not fit its opcode");
    } else {
        take_body(step, &packet);
    }
}

void kv_memcached_take_packet(struct kv_memcached_step *step)
{
    struct kv_memcached_call *call = step->call;
    struct kv_slice header = {.size = HEADER_BYTES};
    const struct opcode *opcode;

    if (!take_part(step, &header)) {
        return;
    }
    call->form = kv_memcached_form_of(step->host, header);
    if (!kv_memcached_is_binary(header)) {
        refuse(step, KV_MEMCACHED_STATUS_INVALID, "a memcached packet does not begin with 0x80");
        call->answer.size = 0; /* there is no request to answer */
        return;
    }
    opcode = opcode_of(call);
    call->name = opcode->name;
    call->kind = opcode->kind;
    call->is_secret = opcode->traits & SECRET;
    call->form.hides_success = opcode->traits & HIDES_SUCCESS;
    call->form.hides_miss = opcode->traits & HIDES_MISS;
    take_header(step, header.data);
}
