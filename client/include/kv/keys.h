/* What is done to keys of any type: type, rename, copy, touch; how long they live; and their past:
 * history, compaction.
 * Conventions (status, threads, memory, retries): kv/client.h. Deleting, counting and ranges of
 * keys are there too. */
#ifndef KV_KEYS_H
#define KV_KEYS_H

#include <kv/elements.h>

#ifdef __cplusplus
extern "C" {
#endif

/* What the key holds; KV_TYPE_NONE: it does not exist. KV_COMPACTED, KV_FUTURE_REVISION. */
int kv_type_of(struct kv_client *client,
               struct kv_bytes key,
               const struct kv_get_options *options,
               enum kv_type *ret_type,
               struct kv_error *ret_error) KV_MUST_CHECK;
/* "string", "hash", ..., "none"; "?" for a number that is none. */
const char *kv_type_name(enum kv_type type);

/* Gives what `key` holds, whatever its type, the name `to`. if_absent: KV_EXISTS when `to` is
 * there, else it is overwritten. KV_NOT_FOUND: no such key. */
int kv_rename(struct kv_client *client,
              struct kv_bytes key,
              struct kv_bytes to,
              bool if_absent,
              const struct kv_call_options *options,
              struct kv_error *ret_error) KV_MUST_CHECK;

/* As kv_rename, but `key` stays; the copy has neither lease nor expiry. KV_TOO_LARGE: a collection
 * over the cluster's work limit. */
int kv_copy(struct kv_client *client,
            struct kv_bytes key,
            struct kv_bytes to,
            bool if_absent,
            const struct kv_call_options *options,
            struct kv_error *ret_error) KV_MUST_CHECK;

/* Raises version and mod_revision of the keys that exist, all to one revision. *ret_touched (may be
 * NULL): how many there were. */
int kv_touch(struct kv_client *client,
             const struct kv_bytes *keys,
             size_t n_keys,
             const struct kv_call_options *options,
             uint64_t *ret_touched,
             struct kv_error *ret_error) KV_MUST_CHECK;

/* ---------------------------------------------------------------- how long it lives */

/* Lets a key end after ttl_ms, counted from when the cluster does this, rather than with what it
 * had before: not earlier, and under 100 ms late as a rule. With a lease: kv_lease_attach
 * (kv/lease.h). KV_NOT_FOUND: no such key; KV_OUT_OF_BOUNDS: ttl_ms is 0 or too large. */
int kv_expire(struct kv_client *client,
              struct kv_bytes key,
              uint64_t ttl_ms,
              const struct kv_call_options *options,
              struct kv_error *ret_error) KV_MUST_CHECK;

/* More of the same, each of which needs kvd 0.7.0. A key that does not end by itself ends later
 * than any other. */
struct kv_expire_options {
    uint64_t ttl_ms;
    bool persist;    /* instead: it does not end by itself any more */
    bool if_endless; /* only if it does not end by itself ... */
    bool if_ending;  /* ... or only if it does */
    bool if_later;   /* only if it would end later than now ... */
    bool if_earlier; /* ... or earlier */
    struct kv_call_options call;
    uint64_t until_ms; /* instead of ttl_ms: a Unix time. A past time deletes the key */
};
/* *ret_done (may be NULL): it was changed. *ret_value (may be NULL): the key as it was; free it
 * with kv_pair_free. KV_WRONG_TYPE: it was asked for, and the key holds neither a string nor a
 * counter. KV_NOT_FOUND, KV_OUT_OF_BOUNDS as above. */
int kv_expire_with(struct kv_client *client,
                   struct kv_bytes key,
                   const struct kv_expire_options *options,
                   bool *ret_done,
                   struct kv_pair *ret_value,
                   struct kv_error *ret_error) KV_MUST_CHECK;

/* Takes expiry and lease off a key. *ret_done (may be NULL): it had one. KV_NOT_FOUND: no such key.
 */
int kv_persist(struct kv_client *client,
               struct kv_bytes key,
               const struct kv_call_options *options,
               bool *ret_done,
               struct kv_error *ret_error) KV_MUST_CHECK;

struct kv_ttl {
    int64_t remaining_ms; /* -1: it does not end by itself */
    int64_t lease_id;     /* 0: none */
    uint64_t until_ms;    /* Unix time of the expiry; 0: none, or before kvd 0.7.0 */
};
/* KV_NOT_FOUND: no such key. */
int kv_ttl(struct kv_client *client,
           struct kv_bytes key,
           const struct kv_call_options *options,
           struct kv_ttl *ret_ttl,
           struct kv_error *ret_error) KV_MUST_CHECK;

/* ---------------------------------------------------------------- the past */

/* A change of a key. */
struct kv_version {
    struct kv_pair pair; /* borrowed from the history: do not free it */
    bool deleted; /* the key went at pair.mod_revision; of the pair only that and the key count */
};
struct kv_history {
    size_t n_versions;
    struct kv_version *versions;
    bool more; /* ask again behind the last one's mod_revision */
    int64_t revision;
    void *memory;
};
struct kv_history_options {
    int64_t from_revision; /* inclusive; 0: the oldest that is kept */
    int64_t to_revision;   /* inclusive; 0: now */
    uint64_t limit;        /* versions; 0: what one reply holds */
    bool descending;       /* the newest first */
    struct kv_call_options call;
};
/* The versions of a key that are still kept (settings history-age and history-bytes).
 * KV_COMPACTED, KV_FUTURE_REVISION. */
int kv_key_history(struct kv_client *client,
                   struct kv_bytes key,
                   const struct kv_history_options *options,
                   struct kv_history *ret_history,
                   struct kv_error *ret_error) KV_MUST_CHECK;
void kv_history_free(struct kv_history *history);

/* Forgets, on all nodes, what reads at revisions before `revision` would need. *ret_oldest (may be
 * NULL): the oldest revision that can be read now. KV_OUT_OF_BOUNDS: it is in the future. */
int kv_compact(struct kv_client *client,
               int64_t revision,
               const struct kv_call_options *options,
               int64_t *ret_oldest,
               struct kv_error *ret_error) KV_MUST_CHECK;

/* ---------------------------------------------------------------- from kvd 0.7.0 on */

/* The bytes of a key with its value, elements and overhead. KV_NOT_FOUND. */
int kv_key_size(struct kv_client *client,
                struct kv_bytes key,
                const struct kv_call_options *options,
                uint64_t *ret_bytes,
                struct kv_error *ret_error) KV_MUST_CHECK;

/* A random key of the range; no element if the range is empty. */
int kv_key_random(struct kv_client *client,
                  const struct kv_range_spec *spec,
                  const struct kv_call_options *options,
                  struct kv_elements *ret_key,
                  struct kv_error *ret_error) KV_MUST_CHECK;

struct kv_copy_options {
    bool if_absent;
    bool keep_expiry; /* the copy has the lease or expiry of the key, and of its fields */
    struct kv_call_options call;
};
/* As kv_copy. */
int kv_copy_with(struct kv_client *client,
                 struct kv_bytes key,
                 struct kv_bytes to,
                 const struct kv_copy_options *options,
                 struct kv_error *ret_error) KV_MUST_CHECK;

/* ---------------------------------------------------------------- from kvd 0.10.0 on */

struct kv_range_digest {
    uint64_t hash; /* not cryptographic; 0 for a range without keys */
    uint64_t keys;
    int64_t revision; /* that was read */
};
/* Hashes the names, contents, revisions and expiries of the keys in a range. All nodes give the
 * same hash for a revision. options->permitted_only is ignored. KV_COMPACTED, KV_FUTURE_REVISION,
 * KV_TOO_LARGE: the work limit. */
int kv_digest(struct kv_client *client,
              const struct kv_range_spec *spec,
              const struct kv_get_options *options,
              struct kv_range_digest *ret_digest,
              struct kv_error *ret_error) KV_MUST_CHECK;

/* ---------------------------------------------------------------- from kvd 0.12.0 on */

/* Returns when versions[i] was written, in ms since 1970 by the leader's clock; 0: unknown. */
int64_t kv_history_unix_ms(const struct kv_history *history, size_t i);

/* A time in the past. */
struct kv_time {
    int64_t unix_ms; /* 0: ago_ms before the cluster's present time */
    uint64_t ago_ms;
};
struct kv_dated_revision {
    int64_t revision;
    int64_t unix_ms; /* when it was made; 0: unknown */
};
/* Finds the newest revision that is known to have been made by that time. With shards,
 * options->shard names the one whose revision is wanted. KV_COMPACTED: the history with dates does
 * not reach back so far. */
int kv_revision_at(struct kv_client *client,
                   const struct kv_time *time,
                   const struct kv_call_options *options,
                   struct kv_dated_revision *ret_found,
                   struct kv_error *ret_error) KV_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
