/* The limits of Redis clients, each with its reason (docs/internals/redis.md). */
#ifndef KV_PROTO_REDIS_LIMITS_H
#define KV_PROTO_REDIS_LIMITS_H

#include "common/limits.h"

#define KV_REDIS_LINE_BYTES_MAX (64 * KV_KIB) /* a command that a person types, as in redis */
#define KV_REDIS_WORDS_MAX 1048576u           /* of a command: their slices take 16 MiB */
#define KV_REDIS_SKIPPED_WORD_BYTES_MAX (512 * KV_MIB) /* more is a protocol error, as in redis */
/* Of a command that any cluster takes, with the head of its last word. */
#define KV_REDIS_COMMAND_BYTES_MAX (KV_REQUEST_BYTES_MAX + 64)
/* Of a command or a MULTI that spans log entries: the longest string, and the other words. */
#define KV_REDIS_LONG_BYTES_MAX (KV_STRING_BYTES_MAX + KV_MIB)
/* FLUSHALL and FLUSHDB above the work limit: keys of one piece, and pieces. */
#define KV_REDIS_FLUSH_PIECE_KEYS 8192u
#define KV_REDIS_FLUSH_PIECES_MAX 100000u
/* Between MULTI and EXEC: any cluster takes the least commands and bytes, and more if the allowance
 * of a command has so much for each. */
#define KV_REDIS_QUEUED_MIN 131072u
#define KV_REDIS_QUEUED_MAX KV_LONG_TXN_OPERATIONS_MAX
#define KV_REDIS_QUEUED_COMMAND_BYTES 512u
#define KV_REDIS_QUEUED_BYTES_MIN KV_REQUEST_BYTES_MAX
#define KV_REDIS_QUEUED_BYTES_MAX KV_EXPANDED_BYTES_MAX
#define KV_REDIS_QUEUED_BYTE_BYTES 8u
#define KV_REDIS_WATCHED_BYTES_MAX (8 * KV_MIB) /* keys of WATCH: 100,000 of 70 bytes */
#define KV_REDIS_PLACES_MAX 65536u /* where walks by SCAN are: 8 MiB beside their bytes */
#define KV_REDIS_PLACE_BYTES_MAX (16 * KV_MIB)
/* Of a command that holds each name against all commands, settings or clients: about 10 ms. */
#define KV_REDIS_NAMES_MAX 1024u
#define KV_REDIS_NAMES_BYTES_MAX (64 * KV_KIB)
/* Of one SUBSCRIBE or its kin in a turn: the core compiles each pattern, too. */
#define KV_REDIS_TURN_TOPICS 256u
#define KV_REDIS_LEAVING_TOPICS 4096u /* cancelled at a time, after RESET or a close: 4 ms */
#define KV_REDIS_TURN_PATTERN_BYTES (8 * KV_KIB)
#define KV_REDIS_FACTS_WAIT_MS 100u       /* then INFO shows older figures: the core is busy */
#define KV_REDIS_COMMANDS_MAX 448u        /* rows of the table, which are counted one by one */
#define KV_REDIS_ERROR_WORDS_MAX 32u      /* kinds of errors that INFO counts; kvd has fewer */
#define KV_REDIS_SPIKES_MAX 160u          /* of LATENCY HISTORY, as in redis */
#define KV_REDIS_LCS_CELLS_MAX (1u << 27) /* the product of the lengths, as in redis: 17 MB */
#define KV_REDIS_LCS_STEPS_MAX 10000000u  /* the same in a script, before version 13 */
#define KV_REDIS_ADDRESS_BYTES 64u        /* [IPv6%scope]:port */
#define KV_REDIS_SETTING_BYTES_MAX 1024u  /* a value that CONFIG SET has given */
#define KV_REDIS_MONITOR_LINE_BYTES 4096u /* a longer command is cut: MONITOR is for people */
#define KV_REDIS_MONITOR_BYTES_MAX (16 * KV_MIB) /* of lines between two turns of its thread */
#define KV_REDIS_MASTER_NAMES_MAX 16u   /* that clients have asked a sentinel for; the newest */
#define KV_REDIS_STRANGER_WORDS_MAX 10u /* of a command before a login, as in redis */
#define KV_REDIS_STRANGER_WORD_BYTES_MAX (16 * KV_KIB) /* of each of these, as in redis */
#define KV_REDIS_DENIALS_MAX 128u                      /* entries of ACL LOG, as in redis */
#define KV_REDIS_DENIAL_MERGE_MS 60000u /* equal denials within this time are one entry */
#define KV_REDIS_USERS_PAGE 256u        /* users that ACL LIST formats in one turn */
#define KV_REDIS_GENPASS_BITS_MAX 4096  /* as in redis */
#define KV_REDIS_RIGHTS_KEPT 64u        /* users whose merged grants a thread keeps */

#endif
