/* The keys of redis's databases, as the redis port of a node names them. */
#include "client/kvctl/migrate/move.h"
#include "common/format.h"
#include "proto/keyspace.h"
#include "proto/redis/glob.h"

#include <inttypes.h>
#include <string.h>

enum { PRINTED_BYTES_MAX = 200 };

bool kvctl_move_selects(const struct kvctl_move *move, struct kv_slice name)
{
    const char *pattern = move->kvctl->args.strings[KVCTL_MATCH];

    return !pattern || kv_redis_glob(kv_slice_str(pattern), name);
}

/* False: the cluster has no such name. */
static bool name_of(const struct kvctl_move *move,
                    const struct kv_rdb_key *key,
                    uint8_t bytes[KV_LONG_KEY_BYTES_MAX],
                    struct kv_slice *ret_name)
{
    if (key->database == 0) {
        const bool is_empty = key->name.size == 0 && move->machine_version >= 11;

        *ret_name = is_empty ? kv_slice_str(KV_EMPTY_KEY) : key->name;
        return true;
    }
    if (key->database >= KV_REDIS_DATABASES ||
        key->name.size > KV_LONG_KEY_BYTES_MAX - KV_DATABASE_BYTES) {
        return false;
    }
    memcpy(bytes, KV_DATABASE_PREFIX, KV_DATABASE_BYTES);
    bytes[KV_DATABASE_BYTES - 1] = (uint8_t)key->database;
    if (key->name.size > 0) {
        memcpy(bytes + KV_DATABASE_BYTES, key->name.data, key->name.size);
    }
    *ret_name = kv_slice_of(bytes, KV_DATABASE_BYTES + key->name.size);
    return true;
}

bool kvctl_move_begin_redis_key(struct kvctl_move *move,
                                const struct kv_rdb_key *key,
                                uint64_t digest)
{
    uint8_t bytes[KV_LONG_KEY_BYTES_MAX];
    struct kv_slice name;
    char why[KV_ERROR_MESSAGE_SIZE];

    if (name_of(move, key, bytes, &name)) {
        return kvctl_move_begin_key(move, name, digest, key->expires ? (uint64_t)key->until_ms : 0);
    }
    kv_format(why,
              sizeof why,
              "it is in database %" PRIu64 ", %s",
              key->database,
              key->database >= KV_REDIS_DATABASES ? "and kvd has the databases 0 to 15"
                                                  : "where a key has at most 32 KiB");
    move->counts.keys++;
    kvctl_move_refuse(move, "key", key->name, why);
    return false;
}

void kvctl_move_delete_redis_key(struct kvctl_move *move, const struct kv_rdb_key *key)
{
    uint8_t bytes[KV_LONG_KEY_BYTES_MAX];
    struct kv_slice name;

    if (name_of(move, key, bytes, &name)) {
        kvctl_move_delete(move, name);
    }
}

void kvctl_move_print_key(FILE *file, struct kv_slice key)
{
    const unsigned database = kv_keyspace_split(&key);
    const bool is_cut = key.size > PRINTED_BYTES_MAX;

    fputc('"', file);
    kvctl_print_escaped(file, kv_bytes_of(key.data, is_cut ? PRINTED_BYTES_MAX : key.size));
    fputs(is_cut ? "\"..." : "\"", file);
    if (database > 0) {
        fprintf(file, " of database %u", database);
    }
}
