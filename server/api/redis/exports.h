/* What the exports of the Redis port have lacked, for the node's warnings. redis-cli reports
 * success for such a file. Any thread. */
#ifndef KV_API_REDIS_EXPORTS_H
#define KV_API_REDIS_EXPORTS_H

#include "server/net/server.h"

enum kv_export_lack { KV_LACKS_FIELD_TTLS, KV_LACKS_LIBRARIES, KV_EXPORT_LACKS };

/* Tells whether the newest export that could have it lacks it, and is at most an hour old. */
bool kv_resp_export_lacks(const struct kv_server *server, enum kv_export_lack lack);

#endif
