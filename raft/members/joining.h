/* What the directory of a node says about how it came into its cluster, and that it has left. */
#ifndef KV_RAFT_JOINING_H
#define KV_RAFT_JOINING_H

#include "raft/io/env.h"

/* The random number by which the members know the directory: kept in the file "joining", so that a
 * start that was cut short gets the same id. random: for a new one. KV_IO, KV_CORRUPT. */
int kv_joining_nonce(const struct kv_disk *disk,
                     uint64_t random,
                     uint64_t *ret_nonce,
                     struct kv_error *ret_error) KV_MUST_CHECK;

/* Tells whether the directory has the file "joining". */
bool kv_joining_has_begun(const struct kv_disk *disk);

/* Turns the directory of a founding node, which has no log, into that of a joining one. The caller
 * holds the lock. Errors of kv_joining_nonce. */
int kv_joining_begin_instead(const struct kv_disk *disk,
                             uint64_t random,
                             struct kv_error *ret_error) KV_MUST_CHECK;

/* A node with files is started with --join: may it, although nobody answers there? One that joined
 * its cluster may, since the others may be about to start, too. KV_WRONG_NODE: it was a first
 * member, maybe of another cluster. */
int kv_joining_check(const struct kv_disk *disk,
                     uint64_t node_id,
                     struct kv_error *ret_error) KV_MUST_CHECK;

/* Notes that the node was removed; date: " on 2027-03-01", or "". */
int kv_joining_note_removed(const struct kv_disk *disk,
                            const char *date,
                            struct kv_error *ret_error) KV_MUST_CHECK;
/* KV_WRONG_NODE: the directory is of a node that was removed. */
int kv_joining_check_removed(const struct kv_disk *disk,
                             uint64_t node_id,
                             struct kv_error *ret_error) KV_MUST_CHECK;

#endif
