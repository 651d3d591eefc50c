#include "client/lib/shards/merge.h"
#include "proto/bytes.h"

#include <stdlib.h>
#include <string.h>

static bool is_after(const struct kv_merge *merge, ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    const int order = kv_slice_compare(kv_slice_of_proto(a), kv_slice_of_proto(b));

    return merge->descending ? order < 0 : order > 0;
}

static size_t size_of(const Kv__KeyValue *kv)
{
    return sizeof *kv + kv->key.len + kv->value.len;
}

static ProtobufCBinaryData copy_to(uint8_t *to, ProtobufCBinaryData from)
{
    if (from.len > 0) {
        memcpy(to, from.data, from.len);
    }
    return kv_proto_of(to, from.len);
}

/* Returns one block, or NULL. */
static Kv__KeyValue *copy_of(const Kv__KeyValue *kv)
{
    Kv__KeyValue *copy = malloc(size_of(kv));

    if (copy) {
        *copy = *kv;
        copy->base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&kv__key_value__descriptor);
        copy->key = copy_to((uint8_t *)(copy + 1), kv->key);
        copy->value = copy_to(copy->key.data + kv->key.len, kv->value);
    }
    return copy;
}

static int end_at(struct kv_merge *merge, ProtobufCBinaryData key)
{
    uint8_t *bytes = realloc(merge->cursor.data, key.len + 1);

    if (!bytes) {
        return KV_NO_MEMORY;
    }
    merge->cursor = copy_to(bytes, key);
    return 0;
}

int kv_merge_add(struct kv_merge *merge,
                 Kv__KeyValue *const *kvs,
                 size_t n_kvs,
                 ProtobufCBinaryData cursor)
{
    Kv__KeyValue **merged = calloc(merge->n_kvs + n_kvs + 1, sizeof(Kv__KeyValue *));
    size_t n = 0, old = 0, added = 0, bytes = 0;
    int status = merged ? 0 : KV_NO_MEMORY;

    if (status == 0 && cursor.len > 0 &&
        (merge->cursor.len == 0 || is_after(merge, merge->cursor, cursor))) {
        merge->is_full = false;
        status = end_at(merge, cursor);
    }
    while (status == 0 && (old < merge->n_kvs || added < n_kvs)) {
        const bool is_old =
            added == n_kvs ||
            (old < merge->n_kvs && is_after(merge, kvs[added]->key, merge->kvs[old]->key));
        const Kv__KeyValue *next = is_old ? merge->kvs[old] : kvs[added];

        if (merge->cursor.len > 0 && is_after(merge, next->key, merge->cursor)) {
            break;
        }
        bytes += size_of(next);
        if (n > 0 && (n == merge->max_keys || bytes > merge->max_bytes)) {
            merge->is_full = true;
            status = end_at(merge, merged[n - 1]->key);
            break;
        }
        merged[n] = is_old ? merge->kvs[old++] : copy_of(kvs[added++]);
        status = merged[n] ? 0 : KV_NO_MEMORY;
        n += status == 0;
    }
    while (old < merge->n_kvs) {
        free(merge->kvs[old++]);
    }
    free(merge->kvs);
    merge->kvs = merged;
    merge->n_kvs = n;
    return status;
}

void kv_merge_clear(struct kv_merge *merge)
{
    while (merge->n_kvs > 0) {
        free(merge->kvs[--merge->n_kvs]);
    }
    free(merge->kvs);
    merge->kvs = NULL;
    merge->is_full = false;
}
