/* The machine's state, as everybody may know it: its version, revision, times and settings. */
#ifndef KV_MACHINE_STATE_H
#define KV_MACHINE_STATE_H

#include "common/bytes.h"
#include "common/status.h"
#include "proto/gates.h"
#include "server/machine/state/settings.h"

struct kv_machine;

int kv_machine_open(struct kv_machine **ret_machine) KV_MUST_CHECK;
/* Takes NULL. On any thread, once nobody else has the machine and no view of it is open: a million
 * keys take about a tenth of a second. */
void kv_machine_close(struct kv_machine *machine);

/* The newest version of the commands' meaning that this program knows. Which one is active is part
 * of the state: the highest that an entry was stamped with. Whatever changes state, replies or hash
 * for the same log is a branch on kv_machine_has(); what a lower version does stays for ever.
 *   2  the wording of errors is neither kept for retries nor part of the state hash;
 *      a range that is deleted costs its keys, and 1 only without any; an increment makes no
 *      infinite score of finite ones; pops that wait are parked while their client is away
 *   3  commands that kv.proto has "since 3", and nothing else
 *   4  the same of "since 4"
 *   5  for the machine the same as 4; the members of the cluster may change
 *   6  the settings `voters` and `last-backup`
 *   7  the same of "since 7"; strings of digits are counters, and counters strings
 *   8  the same of "since 8"
 *   9  the same of "since 9": users, roles and quotas
 *  10  the same of "since 10"; the events of the oldest readable revision are kept; eviction;
 *      negative lease ids, and leases of more than 31 days
 *  11  the same of "since 11"; the allowance of memory (allowance.h); a share of the stored scripts
 *      for each user; rehashes and the collector of Lua count more; numbers are read without libc;
 *      a transaction runs no operation beyond twice the work limit; the setting data-room;
 *      long keys and names, any ttl, and larger transactions, with their settings; a write expires
 *      its due keys first; maxmemory-policy; a group's lag as in Redis 8; sessions keep large pops;
 *      a read that waits may name a stream twice; shards;
 *      scripts know the commands and answers of this version (kv_redis_is_before())
 *  12  the same of "since 12"; a key counts no more than in version 10; the setting memory-room,
 *      which data-room and the allowance follow; 64 MiB of loaded scripts; a script's steps pay
 *      for most rehashes and collections; its empty pattern matches only the empty name
 *  13  the same of "since 13", and what enum kv_since names (proto/gates.h) */
#define KV_MACHINE_VERSION 13u
/* The first release that knows a version. */
const char *kv_machine_release(uint32_t version);

/* The active version: entries of lower stamps run as it, too. Never falls. */
uint32_t kv_machine_version(const struct kv_machine *machine);
/* Tells whether the active version includes a change. */
static inline bool kv_machine_has(const struct kv_machine *machine, enum kv_since change)
{
    return kv_machine_version(machine) >= (uint32_t)change;
}
/* Has an entry been stamped with a version? Not of the state: false in a new cluster until its
 * first members have agreed on one, and not known to a machine made of a snapshot. */
bool kv_machine_has_version(const struct kv_machine *machine);

bool kv_machine_has_key(const struct kv_machine *machine, struct kv_slice key);

/* Makes an entry stop changing keys at this revision; 0: never. Its expiry, each request, each pop
 * that is served, and its eviction take a revision each. For a restore, never for a node. */
void kv_machine_halt_at(struct kv_machine *machine, int64_t revision);

int64_t kv_machine_revision(const struct kv_machine *machine);
int64_t kv_machine_oldest_revision(const struct kv_machine *machine); /* oldest that can be read */
/* Returns the revision that a raise has given the store before its first write, or 0. */
int64_t kv_machine_empty_revision(const struct kv_machine *machine);
/* Returns the revision at which the last restore began; 0: there was none. */
int64_t kv_machine_restored_revision(const struct kv_machine *machine);
/* Returns the lowest revision that a watch can start from. */
int64_t kv_machine_oldest_start_revision(const struct kv_machine *machine);
/* Returns whether the events of the oldest revision stay when history is cut. */
bool kv_machine_keeps_oldest_events(const struct kv_machine *machine);
int64_t kv_machine_cluster_time_ms(const struct kv_machine *machine);
uint64_t kv_machine_applied_index(const struct kv_machine *machine);
const struct kv_machine_settings *kv_machine_settings_of(const struct kv_machine *machine);
/* Tells whether the live data alone exceeds the limit and the reserve, with nothing to evict. */
bool kv_machine_is_overfull(const struct kv_machine *machine);
/* Returns what the data limit of a version counts of the present state, without history. */
uint64_t kv_machine_held_bytes_in(const struct kv_machine *machine, uint32_t version);
/* Returns data-room in a version, for a memory that holds so much weight. 0: data-limit is lower,
 * or memory_room_bytes is 0. */
uint64_t kv_machine_data_room_in(const struct kv_machine *machine,
                                 uint32_t version,
                                 uint64_t memory_room_bytes);
/* Borrows the table of script/stored.h. */
struct kv_scripts *kv_machine_scripts(const struct kv_machine *machine);
/* Sum of the hashes of all live records and sessions: equal on all nodes at the same index. */
uint64_t kv_machine_state_hash(const struct kv_machine *machine);

/* How long after its deadline each piece ended, by the times of the entries; since the start. */
#define KV_LATENESS_BUCKETS 10
extern const int64_t kv_lateness_bounds_ms[KV_LATENESS_BUCKETS];
struct kv_lateness {
    uint64_t counts[KV_LATENESS_BUCKETS + 1]; /* up to each bound, above the one before; above */
    uint64_t sum_ms;
};

#endif
