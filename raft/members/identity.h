/* Which cluster a data directory belongs to, settled before its log is opened.
 *
 * A new cluster is founded by all its first members together (guard 24). Each writes a random
 * number into its directory and says it in its hellos. Who knows the numbers of all writes them
 * down; when all have the same set on disk the cluster exists, and its id is made of the set.
 * Nobody votes before. A member that has a cluster gives it to one whose number is in the set, and
 * to no other: an empty directory has a number that is in none, so that members that lost their
 * files never found a second history.
 *
 * A set of which a directory was emptied before the cluster existed is replaced, but only when it
 * is certain that nobody can have acknowledged anything by it.
 *
 * File "founding" in the directory: the number, later the set. Runs on the core's thread; writes
 * files there, since nothing else goes on before the log is open. */
#ifndef KV_RAFT_IDENTITY_H
#define KV_RAFT_IDENTITY_H

#include "common/limits.h"
#include "common/status.h"
#include "raft/io/env.h"

/* A first member as it is known here. */
struct kv_founder {
    uint64_t id;
    uint64_t number; /* in the set on disk; 0: there is none */
    uint64_t said;   /* the newest that it said; 0: nothing yet */
    char address[280];
    bool has_none; /* it said that it has no cluster, after the newest emptied directory was seen */
    bool agrees;   /* it has the same set on disk */
    char wrong[96]; /* why it cannot take part; "": nothing is known against it */
};

struct kv_identity {
    uint64_t node_id;
    uint64_t name_id;    /* of the options: made of the cluster's name, or given */
    bool is_id_given;    /* name_id is the cluster's id, too */
    const char *name;    /* for messages; borrowed */
    uint64_t cluster_id; /* 0: not founded yet */
    bool is_recorded;    /* all numbers are on disk */
    bool has_begun;      /* a log: one that is missing was lost */
    struct kv_founder founders[KV_MEMBERS_MAX]; /* by id, this node too */
    size_t n_founders;
};

enum kv_heard {
    KV_HEARD_SAME,    /* of our cluster */
    KV_HEARD_WAIT,    /* the founding goes on, or the peer learns of its cluster by our answer */
    KV_HEARD_REFUSED, /* it does not belong here */
    KV_HEARD_LOST,    /* there is a cluster, and it does not know our files: this node must end */
    KV_HEARD_FAILED,  /* of the disk: this node must end */
};

/* The set of the directory, if it has one. KV_CORRUPT, KV_IO; *ret_missing: it has not even a
 * number. */
int kv_identity_read(struct kv_identity *identity,
                     const struct kv_disk *disk,
                     bool *ret_missing,
                     struct kv_error *ret_error) KV_MUST_CHECK;
/* The number of the cluster's name that the directory was founded with; 0: it does not say. */
uint64_t kv_identity_name(const struct kv_disk *disk);
/* Begins to found, or goes on with it: writes the number. An only member is done at once.
 * KV_INVALID: others were written down; KV_IO. */
int kv_identity_found(struct kv_identity *identity,
                      const struct kv_disk *disk,
                      uint64_t number,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* To be called when the first records of the log are on disk, before anybody votes. */
int kv_identity_begin(struct kv_identity *identity,
                      const struct kv_disk *disk,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* What hellos say. */
void kv_identity_tell(const struct kv_identity *identity, struct kv_net_identity *ret_ours);
/* What a peer's hello says. May write the set, and settle cluster_id; *ret_changed: the others are
 * to hear something new. ret_error says why it is not KV_HEARD_SAME. */
enum kv_heard kv_identity_hear(struct kv_identity *identity,
                               const struct kv_disk *disk,
                               uint64_t peer_id,
                               const struct kv_net_identity *theirs,
                               bool *ret_changed,
                               struct kv_error *ret_error);
/* "waits for node 2 (host:port) and node 3 (...)". */
void kv_identity_describe(const struct kv_identity *identity, char *text, size_t size);

#endif
