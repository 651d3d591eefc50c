/* Which parts of a request work only from a version of the machine on
 * (server/machine/state/state.h): the fields, commands and enum values of kv.proto with a comment
 * "since N", and no others. A request with one of them must not reach the log before that version
 * is active: members that do not know it would do something else. Pure; any thread. */
#ifndef KV_PROTO_GATES_H
#define KV_PROTO_GATES_H

#include <stdint.h>

/* Changes of behaviour, each with the first machine version that has it. Code asks
 * kv_machine_has(), or compares the active version with one of these names. tests/layers refuses a
 * new bare number. The list at KV_MACHINE_VERSION has the older changes. */
enum kv_since {
    /* The limits of a MULTI grow with the allowance. */
    KV_SINCE_LARGE_MULTI = 12,
    /* The translation of a script's call sets only fields of the active version. */
    KV_SINCE_GATED_CALLS = 12,
    /* A raise of the revision of an unwritten store leaves its first revision readable. */
    KV_SINCE_EMPTY_RAISE = 13,
    /* A restore of the state begins at a revision of at most 14 digits. */
    KV_SINCE_SHORT_REVISIONS = 13,
    /* A limit that Redis lacks ends a whole MULTI, with nothing changed. */
    KV_SINCE_WHOLE_MULTI = 13,
    /* Quiet and protected keys keep their history, and holds may last an hour. */
    KV_SINCE_QUIET_HISTORY = 13,
    /* A large write spans log entries. */
    KV_SINCE_STAGED_WRITES = 13,
    /* The allowance counts the memory that a deletion really takes. */
    KV_SINCE_LEAN_DELETIONS = 13,
    /* A script's KEYS is bounded by its matches, and more of its steps are paid by its calls. */
    KV_SINCE_LARGE_SCRIPTS = 13,
    /* Records of DynamoDB's streams give way to writes in a full store. */
    KV_SINCE_STREAM_EVICTION = 13,
    /* The commands with KV_OVERDRAWS run in a full store. */
    KV_SINCE_OVERDRAFT = 13,
    /* A full cache keeps some spare messages. */
    KV_SINCE_KEPT_MESSAGES = 13,
    /* Protected keys and leases have a reserve above the data limit. */
    KV_SINCE_PROTECTED_RESERVE = 13,
    /* A user has two passwords and stored access keys. A UserSet has a result. */
    KV_SINCE_ROTATION = 13,
    /* The settings last-standby and last-unrelated-backup exist. */
    KV_SINCE_BACKUP_REPORTS = 13,
    /* Scripts and the Redis port share their cursors, and a walk outruns a writer. */
    KV_SINCE_ONE_CURSOR = 13,
    /* The configuration in the log has the names of members. */
    KV_SINCE_MEMBER_NAMES = 13,
    /* The LFU policies count uses, and the other policies record idle times. */
    KV_SINCE_KEY_USES = 13,
    /* Of a peer, not of the machine: it answers an Activity, and reads ForwardReply.times. */
    KV_SINCE_ACTIVITY = 13,
    /* Of a peer: it takes notes, for CLIENT TRACKING and WAIT. */
    KV_SINCE_NOTES = 13,
};

struct kv_gate {
    const void *descriptor; /* of the message, or of the enum */
    uint32_t number;        /* of the field, or the value */
    uint32_t since;
    const char *message; /* as a request's field is called: hash_get; an enum's too */
    const char *name;    /* of the field, or the value */
};

/* Returns the gate of a message's field, or of an enum's value. NULL: it worked from the first
 * version on. */
const struct kv_gate *kv_gate_find(const void *descriptor, uint64_t number);

#endif
