/* The options of the protocols that share the client port with kvd's own. */
#include "raft/members/members.h"
#include "server/config/config_internal.h"

#include <string.h>

enum { VERSION_PARTS = 3, VERSION_DIGITS_MAX = 6, SHOWN_BYTES_MAX = 80 };

static int parse_protocols(struct kv_config *config, struct kv_error *ret_error)
{
    const char *list = config->protocols;
    bool speaks_kvd = false;
    struct kv_slice word;

    config->speaks_etcd = config->speaks_memcached = config->speaks_dynamodb = false;
    while (kv_next_item(&list, &word)) {
        if (kv_slice_equal(word, kv_slice_str("kvd"))) {
            speaks_kvd = true;
        } else if (kv_slice_equal(word, kv_slice_str("etcd"))) {
            config->speaks_etcd = true;
        } else if (kv_slice_equal(word, kv_slice_str("memcached"))) {
            config->speaks_memcached = true;
        } else if (kv_slice_equal(word, kv_slice_str("dynamodb"))) {
            config->speaks_dynamodb = true;
        } else {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "protocols: \"%.*s\" is not kvd, etcd, memcached or dynamodb%s",
                                (int)word.size,
                                (const char *)word.data,
                                kv_slice_equal(word, kv_slice_str("redis"))
                                    ? "; redis has its own port, redis-listen"
                                    : "");
        }
    }
    return speaks_kvd ? 0
                      : kv_error_set(ret_error,
                                     KV_INVALID,
                                     "protocols must include kvd, which kvctl speaks");
}

/* Clients parse the three numbers. */
static int check_etcd_version(const char *version, struct kv_error *ret_error)
{
    const char *p = version;

    for (int part = 1; part <= VERSION_PARTS; part++) {
        const size_t digits = strspn(p, "0123456789");

        if (digits == 0 || digits > VERSION_DIGITS_MAX ||
            p[digits] != (part < VERSION_PARTS ? '.' : '\0')) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "etcd-version must be three numbers, such as 3.5.33, not \"%s\"",
                                version);
        }
        p += digits + 1;
    }
    return 0;
}

static int check_member_names(const char *list, struct kv_error *ret_error)
{
    char address[KV_ADDRESS_BYTES];
    struct kv_slice item;

    while (kv_next_item(&list, &item)) {
        const uint8_t *equals = item.size > 0 ? memchr(item.data, '=', item.size) : NULL;
        const size_t name_size = equals ? (size_t)(equals - item.data) : 0;
        const struct kv_slice rest =
            kv_slice_of(item.data + name_size + 1, item.size - name_size - 1);

        if (name_size == 0 || name_size > KV_NAME_BYTES_MAX ||
            kv_parse_address(rest, 0, address) != 0 ||
            !kv_slice_equal(rest, kv_slice_str(address))) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "etcd-member-names: \"%.*s\" is not NAME=HOST:PORT",
                                item.size < SHOWN_BYTES_MAX ? (int)item.size : SHOWN_BYTES_MAX,
                                (const char *)item.data);
        }
    }
    return 0;
}

int kv_option_check_protocols(struct kv_config *config,
                              const struct kv_option *option,
                              struct kv_error *ret_error)
{
    if (strcmp(option->name, "protocols") == 0) {
        return parse_protocols(config, ret_error);
    }
    if (strcmp(option->name, "etcd-member-names") == 0) {
        return check_member_names(config->etcd_member_names, ret_error);
    }
    if (strcmp(option->name, "etcd-name") == 0 && !kv_member_is_name(config->etcd_name)) {
        return kv_error_set(
            ret_error, KV_INVALID, "etcd-name must be UTF-8 without control characters");
    }
    if (strcmp(option->name, "etcd-version") == 0) {
        return check_etcd_version(config->etcd_version, ret_error);
    }
    return 0;
}
