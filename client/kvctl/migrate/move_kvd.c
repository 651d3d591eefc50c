#include "client/kvctl/migrate/move_kvd.h"
#include "common/format.h"

#include <kv/keys.h>
#include <stdlib.h>

void kvctl_kvd_source_init(struct kvctl_kvd_source *kvd, struct kvctl_move *move)
{
    const struct kvctl_origin *origin = &move->origin;
    const char *const *strings = move->kvctl->args.strings;
    const struct kv_tls_options tls = {.ca = strings[KVCTL_SOURCE_CA],
                                       .cert = strings[KVCTL_SOURCE_CERT],
                                       .key = strings[KVCTL_SOURCE_KEY],
                                       .server_name = origin->server_name};
    const struct kv_client_options options = {
        .endpoints = origin->address,
        .stay = true,
        .no_session = true,
        .tls = origin->tls ? &tls : NULL,
        .user = origin->user,
        .password = origin->user ? origin->password.text : NULL,
        .direct = true,
    };
    struct kv_error error;

    *kvd = (struct kvctl_kvd_source){.move = move};
    kv_arena_init(&kvd->arena, KVCTL_DOCUMENT_BYTES_MAX);
    (void)kvctl_move_check(move, kv_client_open(&options, &kvd->client, &error), &error);
}

void kvctl_kvd_source_deinit(struct kvctl_kvd_source *kvd)
{
    if (kvd->move) {
        kv_client_close(kvd->client);
        kv_arena_deinit(&kvd->arena);
        *kvd = (struct kvctl_kvd_source){0};
    }
}

void kvctl_kvd_source_add(struct kvctl_kvd_source *kvd, struct kv_slice key)
{
    struct kvctl_entry *entry;

    if (!kvd->client || !kvctl_move_goes_on(kvd->move)) {
        return;
    }
    if (kvd->keys.n_entries == 0) {
        kv_arena_reset(&kvd->arena);
        kvd->keys = kvd->found = (struct kvctl_document){.arena = &kvd->arena};
    }
    entry = kvctl_document_add(&kvd->keys);
    if (entry) {
        entry->key = kv_bytes_of(key.data, key.size);
    } else {
        kv_error_set(&kvd->move->error, KV_NO_MEMORY, "out of memory");
    }
}

static int compare_keys(const void *a, const void *b)
{
    return kvctl_bytes_compare(((const struct kvctl_entry *)a)->key,
                               ((const struct kvctl_entry *)b)->key);
}

void kvctl_kvd_source_look_up(struct kvctl_kvd_source *kvd)
{
    struct kvctl_source source = {.client = kvd->client, .no_content = true};
    struct kvctl_move *move = kvd->move;
    struct kv_error error;

    if (kvd->keys.n_entries == 0 || !kvctl_move_goes_on(move)) {
        return;
    }
    source.options = kvctl_call_options(move->kvctl);
    /* kvctl_document_sort() would reject a key that several events name. */
    qsort(kvd->keys.entries, kvd->keys.n_entries, sizeof *kvd->keys.entries, compare_keys);
    if (kvctl_fetch_keys(&source, &kvd->keys, 0, &kvd->found, &error) != 0) {
        kv_error_set(&move->error,
                     error.status,
                     "%s is a kvd, and the types of its keys cannot be read: %s",
                     move->origin.address,
                     error.message);
        move->is_source_lost = true;
    }
    kvd->keys.n_entries = 0;
}

/* Returns what etcd's API omits; NULL: nothing. The digits of a counter are a counter again. */
static const char *hidden_part(const struct kvctl_entry *entry)
{
    if (entry->type != KV_TYPE_STRING && entry->type != KV_TYPE_COUNTER) {
        return kv_type_name(entry->type);
    }
    if (kvctl_has_pieces(entry)) {
        return "long string";
    }
    if (entry->ttl_ms != 0) {
        return "TTL";
    }
    return entry->flags != 0 ? "flags" : NULL;
}

bool kvctl_kvd_source_refuse(struct kvctl_kvd_source *kvd, struct kv_slice key)
{
    const struct kvctl_entry *entry =
        kvctl_document_find(&kvd->found, kv_bytes_of(key.data, key.size));
    const char *part = entry ? hidden_part(entry) : NULL;
    char why[KV_ERROR_MESSAGE_SIZE];

    if (!part) {
        return false;
    }
    if (!kvd->has_advised) {
        kvd->has_advised = true;
        kvctl_move_warn(kvd->move,
                        "the source is a kvd. To keep types and TTLs, run: kvctl -e %s export "
                        "--lines | kvctl -e %s import --lines -",
                        kvd->move->origin.address,
                        kvd->move->kvctl->endpoints);
    }
    if (kvctl_move_begin_key(kvd->move, key, 0, 0)) {
        kv_format(why, sizeof why, "etcd's API does not show its %s", part);
        kvctl_move_refuse_key(kvd->move, why);
    }
    return true;
}
