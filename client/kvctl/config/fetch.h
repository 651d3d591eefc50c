/* Inside kvctl: typed keys out of a cluster, all of one revision. Keys of several slots have
 * no common revision: each is of one moment by itself, and the document's revision is 0. */
#ifndef KV_KVCTL_FETCH_H
#define KV_KVCTL_FETCH_H

#include "client/kvctl/formats/document.h"
#include "client/lib/commands/ranges.h"

struct kvctl_source {
    struct kv_client *client;
    struct kv_call_options options;
    bool no_content;             /* collections get only their type, long strings their length */
    struct kv_progress progress; /* keys that are read */
};

/* The newest revision. */
int kvctl_fetch_revision(const struct kvctl_source *source,
                         int64_t *ret_revision,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* The newest revision of the ranges that pass kvctl_is_home(). */
int kvctl_fetch_home_revision(const struct kvctl_source *source,
                              int64_t *ret_revision,
                              struct kv_error *ret_error) KV_MUST_CHECK;
/* Adds the keys of the range, as they are, or were at a revision; sets document->revision. When
 * that of the present is not kept until all is read, the rest is newer (document->moved). Rate
 * limiters are left out and counted in *ret_limiters (may be NULL). Not sorted. */
int kvctl_fetch_range(const struct kvctl_source *source,
                      const struct kv_range_spec *range,
                      int64_t at_revision,
                      struct kvctl_document *document,
                      size_t *ret_limiters,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* The same in pages of about 4 MiB, whatever the range has. Each document is sorted, and freed when
 * fn has returned; fn returns 0 or an error that ends the reading. KV_COMPACTED: the history does
 * not reach back to the revision any more. */
struct kvctl_pages {
    int (*fn)(void *arg, struct kvctl_document *page, struct kv_error *ret_error);
    void *arg;
};
int kvctl_fetch_pages(const struct kvctl_source *source,
                      const struct kv_range_spec *range,
                      int64_t at_revision,
                      struct kvctl_pages *pages,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* Adds those that exist of the keys that are in `wanted`; the same otherwise. A rate limiter is an
 * entry without content. */
int kvctl_fetch_keys(const struct kvctl_source *source,
                     const struct kvctl_document *wanted,
                     int64_t at_revision,
                     struct kvctl_document *document,
                     struct kv_error *ret_error) KV_MUST_CHECK;

#endif
