/* Items of a machine's snapshot, format 1. Little endian.
 *
 *   item:  u8 kind, u8 type and flags, u16 key size, u32 body size, body
 *   body:  fixed fields of the kind, key, value (what is left)
 *
 * In this order, by ascending kind:
 *   HEAD     one: u32 format, u32 machine version, u64 revision, oldest revision, cluster time,
 *            applied index, last number of a collection. The value is u64 base revision, the one
 *            before the oldest (machine version 10); without a value the base is the oldest. After
 *            a raise of the empty store (machine version 13) it is u64 base and empty revision
 *   SETTING  one for each: u64 value; the key is its name; of a text u64 size, and the value
 *   MARKS    history can end at these: n times u64 revision, u64 time, ascending. With the type
 *            DATED (machine version 12) each also has u64 Unix time
 *   DELETIONS one (machine version 11): u64 first revision; the value has the cells of
 *            store/deletions.h
 *   PAST     one (machine version 12): u64 Unix times of marks without a date and of the oldest
 *            revision; oldest revision of the archive (0: unused), its base revision and Unix time.
 *            The value has u64 end and revision of each slot of holds
 *   ZONE     one for each, ascending: u64 revision; the key is its start, the type OPEN or 0. If
 *            there is none, the loader makes the zones of the keys
 *   ARCHIVE_MARKS
 *            as MARKS, of the archive
 *   QUIET    one (machine version 13): u64 revision of store/past/patterns.h, 1 if they have news,
 *            the three numbers of struct kv_quiet. The value has u64 end, first and last revision
 *            of each lasting hold
 *   PATTERN  one for each, ascending: u64 revision, bytes, style; the key is its prefix, the type
 *            its state
 *   SESSIONS one when a session was ever opened: u64 last id given, number of sessions, their bytes
 *   SESSION  one for each, by ascending id: sessions_snapshot.c
 *   WAITERS  one when a pop ever waited: u64 last number given, number of those that wait
 *   WAITER   one for each, by ascending number: waiters_snapshot.c
 *   STAGING  one for each MiB that a staged write has received (machine version 13), and one at
 *            least; by ascending id: u64 id, size, deadline. The key of the first is the prefix
 *   LEASES   n times u64 id, ttl, deadline, twice the owner plus 1 when it was revoked; by
 *            ascending id: leases.c
 *   FLUSHED  one for each range of a gradual deletion (machine version 13), the oldest first; the
 *            key is its start, the value u64 revision and its end
 *   PROTECTED one for each protected prefix (machine version 12), ascending; it is the key
 *   SHARD    one in a cluster with shards (machine version 11); the key is the least key not
 *            counted yet, the value a packed ShardState without move, records and counts of slots
 *   USERS    one when a user, role, quota or mode was ever set (machine version 9); the value is
 *            u64 revision of the users, last number given, kv_users_switches(), then the secret of
 *            tokens, if any
 *   ROLE     one for each, by ascending name; the value is a packed Role
 *   USER     one for each, by ascending name; the key is the verifier, the value a packed User; or,
 *            unless kv_secrets_only_verifier() gives one, there is no key, and the User has all its
 *            passwords and keys (machine version 13)
 *   QUOTA    one for each, by ascending prefix, which is the key; the value is u64 limit of keys,
 *            bytes, leased keys, requests, 1 while it counts, then the least key not counted yet
 *   SCRIPT   one for each item of script/stored.h (machine version 10), in their order: u64 kind,
 *            number; the key is its name, the value its body
 *   MOVES    one when the shard was ever in a move (machine version 11): store/shards/moves.c
 *   TOPICS   one when a topic ever was: u64 revision and number of the newest message of those that
 *            are gone, number of topics, of messages, their bytes; after a restore (machine version
 *            4) the value is u64 revision: up to it messages of any topic may be missing
 *   TOPIC    one for each, by ascending name: u64 revision and number of the newest message that
 *            was dropped; the key is its name
 *   MESSAGE  one for each, in the order of their publication: u64 revision, number in it, cluster
 *            time; key is the topic, value the payload; type 1 (machine version 12): by Redis
 *   SUBSCRIBERS one for each record of coordination/subscribers.h (machine version 12), ascending
 *   DROPPED  one for each large collection that an archived event has ended: u64 number; type
 *   BASE     a live key as of the base revision, by ascending key: u64 mod revision, create
 *            revision, version; type. From machine version 11 on, a key that was not live then may
 *            stand here with its first version since, so that it loads in bulk. Then create
 *            revision and version are 0, unless there is a MOVES item
 *   ELEMENT  an element of those of them that are large collections, or of a DROPPED one, by
 *            ascending key: u64 mod revision; type of the collection
 *   ARCHIVED one for each event of the archive, in its order: u64 revision, offset, enum
 *            kv_archived_flag; then u64 mod revision (0: none), create revision and version of what
 *            it replaced. Type, value and life are those of that version
 *   CHANGE, ELEMENT_CHANGE
 *            what came later, in the order of the event log: u64 mod revision; type. A key that was
 *            deleted has type NONE, an element that was removed has DROPS
 *   CREATED  among these, the events of such first versions: u64 revision; the value has for each
 *            u8 rise of the revision, u8 bytes that the key shares with the one before, u16 size
 *            of the rest, the rest. With the type SHORT all these versions are short
 *   MOVED    among these, a CHANGE by a move: u64 mod revision, create revision, version
 *   EVICTED  one when a key was ever evicted (machine version 10): u64 how many were
 *   USE      one for each live key that was read after its last change, by ascending key: u64
 *            revision of the read. The value is empty, or u64 cluster time from which the key is
 *            idle (machine version 13)
 *   IDLE_MARKS
 *            one while idle times are recorded (machine version 13): the value has u64 revision and
 *            cluster time of each mark of store/cache/idle_marks.h
 *   FREQUENCIES
 *            one for each page of store/cache/frequencies.h (machine version 13): u64 count of
 *            uses; the value has the u32 entries
 *   END      one: u64 counts of MARKS' marks, BASE and ELEMENT items, events, live keys,
 * data bytes, history bytes, replaced versions, state hash, hash of all bytes before this item
 *
 * The life of a record is up to four u64, as they stand behind its value (record.h), and
 * a byte that tells which: 1 an expiry, 2 a lease, 4 the earliest deadline of fields, 8 flags. An
 * element has at most the first. Two have no number. 16: the key was written through the Redis
 * port. 32 (machine version 12): the version, element or tombstone is short.
 *
 * An element whose key has 65,535 bytes or more (machine version 11) has that number as its key
 * size, and the true size as a further fixed u64.
 *
 * A kind or type that is not here was made by a newer version. */
#ifndef KV_MACHINE_SNAPSHOT_FORMAT_H
#define KV_MACHINE_SNAPSHOT_FORMAT_H

#include "common/limits.h"

#include <stddef.h>
#include <stdint.h>

enum {
    KV_SNAPSHOT_FORMAT = 1,
    KV_ITEM_HEAD_BYTES = 8,
    KV_ITEM_FIXED_BYTES_MAX = 80,
    KV_ITEM_MARK_BYTES = 16,
    KV_ITEM_DATED_MARK_BYTES = 24,
    KV_ITEM_HOLD_BYTES = 16,
    KV_ITEM_LASTING_HOLD_BYTES = 24,
    KV_ITEM_MARKS_MAX = 64,    /* of one item: of any snapshot of some seconds there are several */
    KV_ITEM_LEASES_MAX = 1024, /* of one item */
    KV_ITEM_LIFE_BYTES_MAX = 33,
    KV_ITEM_NAME_HEAD_BYTES = 4,
    KV_ITEM_NAMES_BYTES = 4096, /* of one CREATED item */
};

enum kv_item_kind {
    KV_ITEM_HEAD = 1,
    KV_ITEM_SETTING = 2,
    KV_ITEM_MARKS = 3,
    KV_ITEM_DELETIONS = 4,
    KV_ITEM_PAST = 5,
    KV_ITEM_ZONE = 6,
    KV_ITEM_ARCHIVE_MARKS = 7,
    KV_ITEM_QUIET = 8,
    KV_ITEM_PATTERN = 9,
    KV_ITEM_SESSIONS = 16,
    KV_ITEM_SESSION = 17,
    KV_ITEM_WAITERS = 18,
    KV_ITEM_WAITER = 19,
    KV_ITEM_STAGING = 20,
    KV_ITEM_LEASES = 24,
    KV_ITEM_FLUSHED = 29,
    KV_ITEM_PROTECTED = 30,
    KV_ITEM_SHARD = 31,
    KV_ITEM_USERS = 32,
    KV_ITEM_ROLE = 33,
    KV_ITEM_USER = 34,
    KV_ITEM_QUOTA = 35,
    KV_ITEM_SCRIPT = 36,
    KV_ITEM_MOVES = 37,
    KV_ITEM_TOPICS = 48,
    KV_ITEM_TOPIC = 49,
    KV_ITEM_MESSAGE = 50,
    KV_ITEM_SUBSCRIBERS = 51,
    KV_ITEM_DROPPED = 63,
    KV_ITEM_BASE = 64,
    KV_ITEM_ELEMENT = 65,
    KV_ITEM_ARCHIVED = 66,
    KV_ITEM_CHANGE = 128,
    KV_ITEM_ELEMENT_CHANGE = 129,
    KV_ITEM_CREATED = 130,
    KV_ITEM_MOVED = 131,
    KV_ITEM_EVICTED = 192,
    KV_ITEM_USE = 193,
    KV_ITEM_IDLE_MARKS = 194,
    KV_ITEM_FREQUENCIES = 195,
    KV_ITEM_END = 255,
};

/* In the byte of the type. */
enum {
    KV_ITEM_TYPE = 0x0f,
    KV_ITEM_IS_LARGE = 0x10, /* the value is a struct kv_large */
    KV_ITEM_HAS_LIFE = 0x40, /* behind the value: numbers of its life, and which they are */
    KV_ITEM_EXPIRED = 0x80,  /* the key was deleted since its time was over */
    KV_ITEM_DROPS = 0x20,    /* the large collection that was there ended; an element was removed */
};

/* The type of MARKS, ZONE, CREATED and MESSAGE. */
enum { KV_ITEM_DATED = 1, KV_ITEM_OPEN = 1, KV_ITEM_SHORT = 1, KV_ITEM_BY_REDIS = 1 };

/* Of an archived event, above the four bits of its type. */
enum kv_archived_flag {
    KV_ARCHIVED_ELEMENT = 0x10,
    KV_ARCHIVED_TOMBSTONE = 0x20,
    KV_ARCHIVED_DROPS = 0x40,
    KV_ARCHIVED_EXPIRED = 0x80,
    KV_ARCHIVED_SUPERSEDED = 0x100,
    KV_ARCHIVED_KEPT = 0x200,  /* the tombstone is the newest record of its key */
    KV_ARCHIVED_SHORT = 0x400, /* machine version 13 */
};

enum { KV_ITEM_HEAD_FIXED = 48, KV_ITEM_BASE_FIXED = 24, KV_ITEM_CHANGE_FIXED = 8 };
enum {
    KV_ITEM_DELETIONS_FIXED = 8,
    KV_ITEM_PAST_FIXED = 40,
    KV_ITEM_ZONE_FIXED = 8,
    KV_ITEM_QUIET_FIXED = 40,
    KV_ITEM_PATTERN_FIXED = 24,
    KV_ITEM_DROPPED_FIXED = 8,
    KV_ITEM_ARCHIVED_FIXED = 48,
    KV_ITEM_SESSIONS_FIXED = 24,
    KV_ITEM_WAITERS_FIXED = 16,
    KV_ITEM_STAGING_FIXED = 24,
    KV_ITEM_SCRIPT_FIXED = 16,
    KV_ITEM_TOPICS_FIXED = 40,
    KV_ITEM_TOPIC_FIXED = 16,
    KV_ITEM_MESSAGE_FIXED = 24,
    KV_ITEM_SETTING_FIXED = 8,
    KV_ITEM_CACHE_FIXED = 8,
    KV_ITEM_END_FIXED = 80
};

/* In the byte behind the life's numbers. */
enum {
    KV_ITEM_LIFE_EXPIRY = 1,
    KV_ITEM_LIFE_LEASE = 2,
    KV_ITEM_LIFE_FIELDS = 4,
    KV_ITEM_LIFE_FLAGS = 8,
    KV_ITEM_LIFE_BY_REDIS = 16,
    KV_ITEM_LIFE_SHORT = 32,
};

/* What the END item says about those before it. */
struct kv_snapshot_totals {
    uint64_t marks;
    uint64_t base;
    uint64_t elements;
    uint64_t changes;
    uint64_t keys;
    uint64_t data_bytes;
    uint64_t history_bytes;
    uint64_t versions;
    uint64_t state_hash;
    uint64_t stream_hash;
};

_Static_assert(sizeof(struct kv_snapshot_totals) == KV_ITEM_END_FIXED, "ten numbers");
_Static_assert(KV_ITEM_HEAD_BYTES + KV_ITEM_FIXED_BYTES_MAX + UINT16_MAX + KV_VALUE_BYTES_MAX +
                       KV_ITEM_LIFE_BYTES_MAX <=
                   KV_SNAPSHOT_ITEM_BYTES_MAX,
               "the largest record is an item");
_Static_assert((size_t)KV_ITEM_MARKS_MAX *KV_ITEM_DATED_MARK_BYTES <= KV_SNAPSHOT_ITEM_BYTES_MAX,
               "marks are an item");

#endif
