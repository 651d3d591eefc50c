/* The deadlines of the keys and hash fields that a rollback restores. */
#include "client/kvctl/cli/routing.h"
#include "client/kvctl/config/config.h"

#include <stdlib.h>

enum {
    DUE_TTL_MS = 1, /* a read gives this TTL to a key or field whose deadline has passed */
    /* A field has only its remaining time, so two reads of one deadline differ a little. */
    FIELD_TOLERANCE_MS = 1000,
};

/* Returns the field with this name, or NULL. Calls with ascending names share *at, from 0. */
static const struct kvctl_element *
find_field(const struct kvctl_entry *hash, struct kv_bytes name, size_t *at)
{
    const size_t n = hash && hash->type == KV_TYPE_HASH ? hash->n_elements : 0;

    while (*at < n && kvctl_bytes_compare(hash->elements[*at].name, name) < 0) {
        ++*at;
    }
    return *at < n && kvctl_bytes_equal(hash->elements[*at].name, name) ? &hash->elements[*at]
                                                                        : NULL;
}

/* Removes the entry's TTLs. Returns whether the rollback then writes the key, or a field of it,
 * without a TTL that it had. `now` is the present key, or NULL. */
static bool forget_ttls(struct kvctl_entry *entry, const struct kvctl_entry *now)
{
    bool is_lost =
        entry->ttl_ms != 0 && (!now || (now->ttl_ms == 0 && !kvctl_entry_equal(entry, now)));
    size_t at = 0;

    entry->ttl_ms = 0;
    for (size_t i = 0; i < entry->n_elements; i++) {
        struct kvctl_element *field = &entry->elements[i];

        if (field->ttl_ms != 0) {
            const struct kvctl_element *found = find_field(now, field->name, &at);

            is_lost = is_lost || !found || !kvctl_element_equal(found, field);
            field->ttl_ms = 0;
        }
    }
    return is_lost && entry->lease_id == 0 && (!now || now->lease_id == 0);
}

static void
forget_all(struct kvctl *kvctl, struct kvctl_document *past, const struct kvctl_document *present)
{
    size_t n_keys = 0;

    for (size_t i = 0; i < past->n_entries; i++) {
        struct kvctl_entry *entry = &past->entries[i];

        n_keys += forget_ttls(entry, kvctl_document_find(present, entry->key));
    }
    if (n_keys > 0) {
        fprintf(kvctl->err,
                "kvctl rollback: keys that had a TTL, and come back without it: %zu; kvctl expire "
                "sets one. With --keep-ttl a key keeps its deadline, or stays expired\n",
                n_keys);
    }
}

/* Removes the due fields of a hash, and marks those that have another TTL now. */
static void keep_field_ttls(struct kvctl_entry *hash, const struct kvctl_entry *now)
{
    const bool is_unchanged = now && now->mod_revision == hash->mod_revision;
    size_t at = 0, n = 0;

    for (size_t i = 0; i < hash->n_elements; i++) {
        struct kvctl_element field = hash->elements[i];
        const struct kvctl_element *found = find_field(now, field.name, &at);

        field.has_other_ttl = found && !is_unchanged &&
                              ((found->ttl_ms == 0) != (field.ttl_ms == 0) ||
                               llabs(found->ttl_ms - field.ttl_ms) > FIELD_TOLERANCE_MS);
        if (field.ttl_ms != DUE_TTL_MS) {
            hash->elements[n++] = field;
        }
    }
    hash->n_elements = n;
}

/* Returns false if the key has expired by now. `epoch_ms` is the Unix time of cluster time 0. */
static bool keep_ttls(struct kvctl_entry *entry, const struct kvctl_entry *now, int64_t epoch_ms)
{
    if (entry->lease_id != 0) {
        return true; /* the rollback leaves it out */
    }
    if (entry->expires_at_ms != 0) {
        entry->until_ms = entry->expires_at_ms < INT64_MAX - epoch_ms
                              ? epoch_ms + entry->expires_at_ms
                              : INT64_MAX;
    } else if (now && now->expires_at_ms != 0) {
        entry->until_ms = KVCTL_NO_DEADLINE;
    }
    if (entry->type == KV_TYPE_HASH) {
        keep_field_ttls(entry, now);
    }
    return entry->ttl_ms != DUE_TTL_MS && (entry->type != KV_TYPE_HASH || entry->n_elements > 0);
}

static int
keep_all(struct kvctl *kvctl, struct kvctl_document *past, const struct kvctl_document *present)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_error error;
    uint64_t epoch_ms;
    size_t n = 0;

    /* A revision belongs to one shard, and so do all of these keys. */
    options.shard =
        options.shard ? options.shard : kvctl_shard_of(kvctl->client, past->entries[0].key);
    if (kv_config_get(kvctl->client, "epoch", &options, &epoch_ms, &error) != 0) {
        return kvctl_fail(kvctl, &error);
    }
    for (size_t i = 0; i < past->n_entries; i++) {
        struct kvctl_entry *entry = &past->entries[i];

        if (keep_ttls(entry, kvctl_document_find(present, entry->key), (int64_t)epoch_ms)) {
            past->entries[n++] = *entry;
        }
    }
    if (n < past->n_entries) {
        fprintf(kvctl->err,
                "kvctl rollback: keys that have expired since, and do not come back: %zu\n",
                past->n_entries - n);
    }
    past->n_entries = n;
    return KVCTL_OK;
}

int kvctl_plan_deadlines(struct kvctl *kvctl,
                         struct kvctl_document *past,
                         const struct kvctl_document *present)
{
    if (kvctl->args.set[KVCTL_KEEP_TTL] && past->n_entries > 0) {
        return keep_all(kvctl, past, present);
    }
    forget_all(kvctl, past, present);
    return KVCTL_OK;
}
