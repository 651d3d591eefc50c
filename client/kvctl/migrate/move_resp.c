#include "client/kvctl/migrate/move_resp.h"
#include "common/format.h"
#include "common/text/number.h"
#include "proto/redis/limits.h"

#include <string.h>

#define UNKNOWN_COMMAND "ERR unknown command"

enum { IDLE_MS = 500 }; /* half of the least `timeout` of redis */

static void fail(struct kvctl_resp *resp, int status, const char *what)
{
    struct kv_error error;

    kvctl_link_fail(&resp->link, &error, status, "%s", what);
    (void)kvctl_move_check(resp->move, status, &error);
}

/* ---------------------------------------------------------------- commands */

static void put(struct kvctl_resp *resp, const void *bytes, size_t size)
{
    if (size > 0 && kv_buf_append(&resp->out, bytes, size) != 0) {
        fail(resp, KV_NO_MEMORY, "no memory for a command");
    }
}

static void put_head(struct kvctl_resp *resp, char kind, size_t number)
{
    char text[KV_INT64_DIGITS_MAX];

    put(resp, &kind, 1);
    put(resp, text, kv_int64_format((int64_t)number, text));
    put(resp, "\r\n", 2);
}

static void put_word(struct kvctl_resp *resp, struct kv_slice word)
{
    put_head(resp, '$', word.size);
    put(resp, word.data, word.size);
    put(resp, "\r\n", 2);
}

void kvctl_resp_add(struct kvctl_resp *resp, const char *words, const struct kv_slice *last)
{
    size_t n = last ? 2 : 1;

    for (const char *p = words; *p; p++) {
        n += *p == ' ';
    }
    put_head(resp, '*', n);
    for (const char *p = words; *p; p += *p == ' ') {
        const size_t size = strcspn(p, " ");

        put_word(resp, kv_slice_of(p, size));
        p += size;
    }
    if (last) {
        put_word(resp, *last);
    }
}

/* ---------------------------------------------------------------- replies */

enum { INCOMPLETE = 0, MALFORMED = -1 };

/* Returns the size of the item at the front of the input. */
static int64_t parse(struct kv_slice in, struct kvctl_resp_item *ret_item)
{
    const uint8_t *end = in.size > 0 ? memchr(in.data, '\n', in.size) : NULL;
    const size_t size = end ? (size_t)(end - in.data) + 1 : 0;
    const int first = in.size > 0 ? in.data[0] : '+';
    struct kvctl_resp_item item = {0};

    if (first == 0 || !strchr("+-:$*", first) || (end && (size < 3 || end[-1] != '\r'))) {
        return MALFORMED;
    }
    if (!end) {
        return in.size > KV_REDIS_LINE_BYTES_MAX ? MALFORMED : INCOMPLETE;
    }
    item.text = kv_slice_of(in.data + 1, size - 3);
    if (first == '+' || first == '-') {
        item.kind = first == '+' ? KVCTL_RESP_STRING : KVCTL_RESP_ERROR;
    } else if (!kv_int64_parse(item.text, &item.number) ||
               (first == '*' && item.number > INT32_MAX)) {
        return MALFORMED;
    } else if (first == ':') {
        item.kind = KVCTL_RESP_INTEGER;
    } else if (item.number < 0) {
        item.kind = KVCTL_RESP_NIL;
    } else if (first == '*') {
        item.kind = KVCTL_RESP_ARRAY;
    } else if ((uint64_t)item.number + 2 > in.size - size) {
        return INCOMPLETE;
    } else {
        *ret_item = (struct kvctl_resp_item){
            KVCTL_RESP_STRING, 0, kv_slice_of(in.data + size, (size_t)item.number)};
        return (int64_t)size + item.number + 2;
    }
    *ret_item = item;
    return (int64_t)size;
}

static struct kvctl_resp_item read_item(struct kvctl_resp *resp)
{
    struct kvctl_move *move = resp->move;
    struct kvctl_resp_item item = {0};
    struct kv_error error;
    int64_t size = INCOMPLETE;

    while (move->error.status == 0 &&
           (size = parse(kvctl_link_unread(&resp->link), &item)) == INCOMPLETE) {
        (void)kvctl_move_check(move, kvctl_link_receive(&resp->link, &error), &error);
    }
    if (size == MALFORMED) {
        fail(resp, KV_INVALID, "the answer is not one of redis: check the port, and --source-tls");
    }
    resp->link.at += size > 0 ? (size_t)size : 0;
    return item;
}

void kvctl_resp_skip_pongs(struct kvctl_resp *resp)
{
    for (; resp->n_pongs > 0; resp->n_pongs--) {
        (void)read_item(resp);
    }
}

struct kvctl_resp_item kvctl_resp_next(struct kvctl_resp *resp)
{
    struct kvctl_move *move = resp->move;
    struct kv_error error;

    if (move->error.status == 0 && resp->out.size > 0) {
        const struct kv_slice bytes = kv_slice_of(resp->out.data, resp->out.size);

        (void)kvctl_move_check(move, kvctl_link_send(&resp->link, bytes, &error), &error);
        kv_crypto_cleanse(resp->out.data, resp->out.size); /* of a password */
        kv_buf_clear(&resp->out);
        resp->sent_ms = kvctl_now_ms();
        kvctl_resp_skip_pongs(resp);
    }
    return read_item(resp);
}

void kvctl_resp_ping_if_idle(struct kvctl_resp *resp)
{
    if (kvctl_move_goes_on(resp->move) && kvctl_now_ms() - resp->sent_ms >= IDLE_MS) {
        kvctl_link_post(&resp->link, kv_slice_str("*1\r\n$4\r\nPING\r\n"));
        resp->sent_ms = kvctl_now_ms();
        resp->n_pongs++;
    }
}

static bool begins_with(struct kvctl_resp_item item, const char *word)
{
    return kv_slice_has_prefix(item.text, kv_slice_str(word));
}

bool kvctl_resp_check(struct kvctl_resp *resp,
                      struct kvctl_resp_item item,
                      enum kvctl_resp_kind kind,
                      const char *command)
{
    const bool is_passing = begins_with(item, "LOADING") || begins_with(item, "BUSY") ||
                            begins_with(item, "MASTERDOWN");
    const char *advice = "";
    char what[KV_ERROR_MESSAGE_SIZE];

    if (item.kind == kind || item.kind == KVCTL_RESP_NONE) {
        return item.kind == kind;
    }
    if (item.kind != KVCTL_RESP_ERROR) {
        kv_format(what, sizeof what, "%s has an unexpected answer", command);
        fail(resp, KV_INVALID, what);
        return false;
    }
    if (begins_with(item, "NOAUTH")) {
        advice = " Use --source-password-file FILE.";
    } else if (begins_with(item, "MOVED")) {
        advice = "; import from each master of a Redis Cluster, while no slot migrates";
    }
    kv_format(what,
              sizeof what,
              "%s is refused: %.*s%s",
              command,
              (int)item.text.size,
              (const char *)item.text.data,
              advice);
    fail(resp, is_passing ? KV_CLOSED : KV_PERMISSION, what);
    return false;
}

struct kvctl_resp_item
kvctl_resp_expect(struct kvctl_resp *resp, enum kvctl_resp_kind kind, const char *command)
{
    const struct kvctl_resp_item item = kvctl_resp_next(resp);

    return kvctl_resp_check(resp, item, kind, command) ? item : (struct kvctl_resp_item){0};
}

void kvctl_resp_skip(struct kvctl_resp *resp, int64_t n)
{
    for (; n > 0 && resp->move->error.status == 0; n--) {
        const struct kvctl_resp_item item = kvctl_resp_next(resp);

        n += item.kind == KVCTL_RESP_ARRAY ? item.number : 0;
    }
}

/* ---------------------------------------------------------------- life */

void kvctl_resp_open(struct kvctl_resp *resp, struct kvctl_move *move)
{
    const struct kvctl_origin *origin = &move->origin;
    struct kvctl_resp_item item;
    struct kv_error error;

    resp->move = move;
    kv_buf_init(&resp->out, KV_MOVE_REPLY_BYTES_MAX);
    if (!kvctl_move_check(move, kvctl_link_open(&resp->link, origin, &error), &error) ||
        origin->password.text[0] == '\0') {
        return;
    }
    put_head(resp, '*', origin->user ? 3 : 2);
    put_word(resp, kv_slice_str("AUTH"));
    if (origin->user) {
        put_word(resp, kv_slice_str(origin->user));
    }
    put_word(resp, kv_slice_str(origin->password.text));
    item = kvctl_resp_next(resp);
    /* This error repeats the arguments. */
    if (begins_with(item, UNKNOWN_COMMAND)) {
        item.text = kv_slice_str(UNKNOWN_COMMAND);
    }
    (void)kvctl_resp_check(resp, item, KVCTL_RESP_STRING, "AUTH");
}

void kvctl_resp_close(struct kvctl_resp *resp)
{
    kvctl_link_close(&resp->link);
    kv_buf_deinit(&resp->out);
    *resp = (struct kvctl_resp){0};
}
