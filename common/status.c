#include "common/status.h"
#include "common/format.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct status_row {
    int value;
    const char *name;
    enum kv_retry retry;
    const char *text;
};

static const struct status_row rows[] = {
#define ROW(name, value, retry, text) {value, #name, KV_RETRY_##retry, text},
    KV_STATUS_MAP(ROW)
#undef ROW
};

static const struct status_row *find_row(int status)
{
    int value = status < 0 ? -status : status;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (rows[i].value == value) {
            return &rows[i];
        }
    }
    return NULL;
}

const char *kv_status_name(int status)
{
    const struct status_row *row = find_row(status);

    return row ? row->name : "?";
}

const char *kv_status_text(int status)
{
    const struct status_row *row = find_row(status);

    return row ? row->text : "unknown status";
}

/* Of a number that only later servers know. */
static enum kv_retry retry_by_tens(int value)
{
    if (value < 20) {
        return KV_RETRY_NEVER;
    }
    if (value < 30) {
        return KV_RETRY_LATER;
    }
    if (value < 40) {
        return KV_RETRY_ELSEWHERE;
    }
    return value < 50 ? KV_RETRY_UNKNOWN : KV_RETRY_FATAL;
}

enum kv_retry kv_status_retry(int status)
{
    const struct status_row *row = find_row(status);

    return row ? row->retry : retry_by_tens(status < 0 ? -status : status);
}

int kv_error_set(struct kv_error *ret_error, int status, const char *format, ...)
{
    if (ret_error) {
        const size_t size = strlen(format);
        va_list arguments;

        ret_error->status = status;
        /* Each read of a missing key comes here, and a copy costs far less than printf. */
        if (size < sizeof ret_error->message && !memchr(format, '%', size)) {
            memcpy(ret_error->message, format, size + 1);
            return status;
        }
        va_start(arguments, format);
        kv_vformat(ret_error->message, sizeof ret_error->message, format, arguments);
        va_end(arguments);
    }
    return status;
}
