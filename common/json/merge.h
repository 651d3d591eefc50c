/* JSON Merge Patch (RFC 7396). */
#ifndef KV_COMMON_JSON_MERGE_H
#define KV_COMMON_JSON_MERGE_H

#include "common/json/path.h"

/* Adds the splices that merge the patch into each match. A value is patched once: a match is left
 * out if the patch of an earlier match has reached it. */
void kv_json_merge(const struct kv_json *json,
                   struct kv_json_matches matches,
                   const struct kv_json *patch,
                   struct kv_json_list *splices);

#endif
