/* Lists of endpoints as users write them. */
#include "client/lib/core/session.h"
#include "common/text/spelling.h"

#include <string.h>

enum { PORT_DEFAULT = 4700 };

_Static_assert(KV_CLIENT_ADDRESS_BYTES >= KV_ADDRESS_BYTES, "an address has room");

static int parse_one(struct kv_slice text,
                     char ret_address[KV_CLIENT_ADDRESS_BYTES],
                     struct kv_error *ret_error)
{
    char address[KV_ADDRESS_BYTES];

    /* To connect to it takes a host and a port. */
    if (kv_parse_address(text, PORT_DEFAULT, address) != 0 || address[0] == ':' ||
        strcmp(strrchr(address, ':'), ":0") == 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "endpoint \"%.*s\": want host, host:port or [IPv6 address]:port, the "
                            "port from 1 to 65535%s",
                            text.size > 100 ? 100 : (int)text.size,
                            (const char *)text.data,
                            memchr(text.data, ' ', text.size) ? ", and commas between endpoints"
                                                              : "");
    }
    memcpy(ret_address, address, sizeof address);
    return 0;
}

int kv_endpoints_parse(const char *text,
                       char (*ret_addresses)[KV_CLIENT_ADDRESS_BYTES],
                       size_t *ret_count,
                       struct kv_error *ret_error)
{
    const char *rest = text ? text : "";
    struct kv_slice item;
    size_t count = 0;

    while (kv_next_item(&rest, &item)) {
        int status;

        if (count == KV_CLIENT_ENDPOINTS_MAX) {
            return kv_error_set(
                ret_error, KV_INVALID, "more than %u endpoints", KV_CLIENT_ENDPOINTS_MAX);
        }
        status = parse_one(item, ret_addresses[count], ret_error);
        if (status < 0) {
            return status;
        }
        count++;
    }
    if (count == 0) {
        return kv_error_set(ret_error, KV_INVALID, "no endpoints given, want host:port,host:port");
    }
    *ret_count = count;
    return 0;
}
