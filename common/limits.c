/* How the bounds of limits.h relate. That header has only macros, so that a new bound changes no
 * other file after preprocessing, and ccache finds them all. */
#include "common/limits.h"

_Static_assert(KV_CONNECTION_REQUESTS_MAX <= KV_SESSION_WINDOW,
               "a full connection is within the window");
_Static_assert(KV_OVERLOAD_BACKLOG_MIN < KV_NODE_REQUESTS_MAX, "cheap refusals come first");
_Static_assert(KV_CALL_COMMANDS_MAX < KV_CONNECTION_REQUESTS_MAX,
               "window updates are read while commands wait for them");
_Static_assert(KV_SCRIPT_ENTRIES_MAX <= KV_CONNECTION_REQUESTS_MAX, "a node reads a whole round");
_Static_assert(KV_REQUEST_BYTES_MAX < KV_ENTRY_BYTES_MAX, "the largest request fits an entry");
_Static_assert(KV_ENTRY_BYTES_MAX < KV_PEER_MESSAGE_BYTES_MAX,
               "the largest entry fits a peer message");
_Static_assert(KV_PEER_MESSAGE_BYTES_MAX +
                       16 * (KV_PEER_MESSAGE_BYTES_MAX / KV_PEER_FRAGMENT_BYTES) <
                   KV_PEER_QUEUE_BYTES_MAX,
               "the largest peer message fits an empty queue");
_Static_assert(4 * KV_MEMBERS_MAX < KV_PEER_ACCEPTED_MAX, "members leave room for newcomers");
_Static_assert(KV_ENTRY_BYTES_MAX < KV_WAL_SEGMENT_BYTES, "the largest entry fits a segment");
_Static_assert(KV_MEMBERS_MAX *(KV_NAME_BYTES_MAX + 32) < KV_CONFIGURATION_BYTES_MAX,
               "all members fit a configuration");
_Static_assert(KV_SNAPSHOT_FETCH_TIMEOUT_MAX_MS < KV_SNAPSHOT_FETCH_IDLE_MS,
               "a slow piece comes before the fetch is given up");
_Static_assert(KV_SNAPSHOT_PIECE_BYTES < KV_PEER_MESSAGE_BYTES_MAX, "a piece fits a peer message");
_Static_assert(KV_WAL_SEQUENCE_SKIP * 48 > 4 * KV_WAL_QUEUE_BYTES_MAX,
               "a start leaves out more record numbers than the log's queue can hold");
_Static_assert(KV_VALUE_BYTES_MAX * 2 <= KV_REQUEST_BYTES_MAX, "two largest values fit a request");
_Static_assert((KV_LIMITER_FULL_MS_MAX + 1) * KV_LIMITER_RATE_MAX < 1ULL << 63 &&
                   KV_LIMITER_BURST_MAX * KV_LIMITER_PERIOD_MS_MAX < 1ULL << 63 &&
                   KV_LIMITER_RATE_MAX * KV_LIMITER_RATE_MAX < 1ULL << 63,
               "a limiter's numbers do not overflow");
_Static_assert(KV_REQUEST_BYTES_MAX * 2 <= KV_COMMAND_WRITTEN_BYTES_MAX,
               "what one request carries can be written");
_Static_assert(2 * KV_TXN_DEPTH_MAX + 8 <= KV_NESTING_DEPTH_MAX,
               "a request, for each transaction itself and its operation, then a restored stream: "
               "command, content, stream, group, consumer, pending entry, id");
_Static_assert(KV_INLINE_ELEMENTS_MAX <= 255 && KV_INLINE_BYTES_MAX < 128 * 128,
               "numbers and sizes of the inline form fit their bytes");
_Static_assert(KV_RENEWAL_BYTES_MAX + 2 * KV_BATCH_BYTES_MAX <= KV_ENTRY_BYTES_MAX,
               "renewals and commands fit an entry");
_Static_assert(KV_BATCH_BYTES_MAX <= KV_INFLIGHT_BYTES_MAX, "a batch fits the window");
_Static_assert(KV_ENTRY_BYTES_MAX <= KV_INFLIGHT_BYTES_MAX, "a largest entry fits the window");
_Static_assert(KV_HEARTBEAT_TIMEOUT_MS * 3 <= KV_ELECTION_TIMEOUT_MS, "two heartbeats may be lost");
_Static_assert(KV_REQUEST_BYTES_MAX < KV_CLIENT_OUT_BYTES_MAX, "the largest request can be sent");
_Static_assert(KV_CLIENT_STREAM_CREDIT_BYTES <= KV_STREAM_CREDIT_MAX,
               "a stream's credit is granted");
_Static_assert(KV_CONNECTION_REQUESTS_MAX *KV_NET_LARGE_BYTES <= KV_REPLY_FRAME_BYTES_MAX &&
                   KV_NODE_REQUESTS_MAX * KV_NET_LARGE_BYTES <= KV_BUDGET_CLIENT_BYTES_MAX,
               "small answers to all requests of a connection, and of all, have room");
_Static_assert(2 * KV_CLIENT_ENTRY_WATCHES_MAX <= KV_CONNECTION_SUBSCRIPTIONS_MAX,
               "programs have room for watches beside their locks");
_Static_assert(2 * KV_NOTIFY_INTERVAL_MS <= KV_NOTIFY_EXTENSION_MS, "one may be lost");
_Static_assert(KV_MEMBERS_MAX < KV_CLIENT_ENDPOINTS_MAX, "every member can be an endpoint");
