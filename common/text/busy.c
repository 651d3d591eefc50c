#include "common/text/busy.h"

#include <stdlib.h>
#include <string.h>

/* What separates the parts of keys in practice. */
#define SEPARATORS "/:.|"

static uint64_t hash_of(const char *text)
{
    uint64_t hash = 14695981039346656037ULL; /* FNV-1a */

    for (; *text; text++) {
        hash = (hash ^ (uint8_t)*text) * 1099511628211ULL;
    }
    return hash;
}

/* The key up to its first separator, that one included; one without a separator is itself. */
static void prefix_of(struct kv_slice key, const char *separators, char text[KV_BUSY_PREFIX_BYTES])
{
    const char *bytes = (const char *)key.data;
    size_t size = 0;
    size_t room = KV_BUSY_PREFIX_BYTES - 1;

    for (size_t i = 0; i < key.size && size < room; i++) {
        bool printable = bytes[i] >= 0x20 && bytes[i] < 0x7f;

        text[size++] = printable ? bytes[i] : '?';
        if (printable && strchr(separators, bytes[i])) {
            break;
        }
    }
    text[size] = '\0';
}

static void add(struct kv_busy *busy, struct kv_slice key, const char *separators)
{
    struct kv_busy_prefix prefix = {.changes = 1};

    busy->total++;
    prefix_of(key, separators, prefix.text);
    prefix.hash = hash_of(prefix.text);
    for (size_t i = 0; i < busy->n_prefixes; i++) {
        if (busy->prefixes[i].hash == prefix.hash) {
            busy->prefixes[i].changes++;
            return;
        }
    }
    if (busy->n_prefixes == KV_BUSY_PREFIXES_MAX) {
        busy->others++;
        return;
    }
    busy->prefixes[busy->n_prefixes++] = prefix;
}

void kv_busy_add(struct kv_busy *busy, struct kv_slice key)
{
    add(busy, key, SEPARATORS);
}

void kv_busy_add_whole(struct kv_busy *busy, struct kv_slice name)
{
    add(busy, name, "");
}

static int by_changes(const void *a, const void *b)
{
    const struct kv_busy_prefix *left = a;
    const struct kv_busy_prefix *right = b;

    if (left->changes != right->changes) {
        return left->changes < right->changes ? 1 : -1;
    }
    return strcmp(left->text, right->text);
}

void kv_busy_sort(struct kv_busy *busy)
{
    qsort(busy->prefixes, busy->n_prefixes, sizeof busy->prefixes[0], by_changes);
}

void kv_busy_clear(struct kv_busy *busy)
{
    busy->n_prefixes = 0;
    busy->others = 0;
    busy->total = 0;
}
