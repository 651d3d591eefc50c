/* The console's answers as JSON, as proto/json.h writes it. Bytes are base64url without padding.
 * Values and lists are cut, keys never. Pure; any thread. */
#ifndef KV_CONSOLE_JSON_H
#define KV_CONSOLE_JSON_H

#include "common/text/busy.h"
#include "server/api/admin/console/query.h"

struct kv_vitals;

/* Each appends one object. KV_TOO_LARGE, KV_NO_MEMORY: of `to`. */
int kv_console_json_reply(struct kv_buf *to,
                          const Kv__Reply *reply,
                          enum kv_console_form form) KV_MUST_CHECK;
int kv_console_json_item(struct kv_buf *to, const Kv__StreamItem *item) KV_MUST_CHECK;
/* Has the first keys of the range that match. If it did not examine all, `last` is the last key
 * that it did. A fiber may pause in it. */
int kv_console_json_matches(struct kv_buf *to,
                            const Kv__RangeResult *range,
                            struct kv_slice pattern) KV_MUST_CHECK;
/* Has all shards of the map, each with the number of its slots. */
int kv_console_json_shards(struct kv_buf *to, const Kv__ShardState *state) KV_MUST_CHECK;
/* These two run on the core, which owns the vitals. */
int kv_console_json_members(struct kv_buf *to,
                            const Kv__MemberListResult *members,
                            const struct kv_vitals *vitals) KV_MUST_CHECK;
int kv_console_json_history(struct kv_buf *to, const struct kv_vitals *vitals) KV_MUST_CHECK;
/* busy: sorted. is_complete: it has every change of these seconds. */
int kv_console_json_busy(struct kv_buf *to,
                         const struct kv_busy *busy,
                         double seconds,
                         bool is_complete) KV_MUST_CHECK;
/* Leaves out the first n_skipped clients. */
int kv_console_json_activity(struct kv_buf *to,
                             const Kv__ActivityResult *result,
                             size_t n_skipped) KV_MUST_CHECK;
/* keys: parts of a body. Has the name of each, or null for a plain key, and the prefixes below
 * which databases and tables lie. */
int kv_console_json_names(struct kv_buf *to,
                          struct kv_slice keys,
                          const char *table_prefix) KV_MUST_CHECK;
int kv_console_json_user(struct kv_buf *to, const char *name, bool may_edit) KV_MUST_CHECK;

#endif
