/* The journal of an import from a server: which keys the import has written, and with what. So a
 * later pass writes only what differs, and deletes only what the import has written.
 *
 * A key is noted before it is written, and again afterwards. The journal is a table in memory, and
 * a file to which each change is appended. One thread. */
#ifndef KV_KVCTL_MOVE_JOURNAL_H
#define KV_KVCTL_MOVE_JOURNAL_H

#include "common/bytes.h"

/* In place of a revision: whatever version the key has, it is the import's. */
#define KVCTL_ANY_REVISION INT64_MAX

struct kvctl_journal_entry {
    uint64_t hash[2]; /* of the key */
    uint64_t digest;  /* of what the source had; 0: the key in the cluster is unknown or partial */
    int64_t revision; /* a later version is another client's; 0: the key is not the import's */
    /* Of the current pass, and not in the file: */
    bool is_seen;   /* the source has the key */
    bool is_intact; /* the cluster has the key as it was written */
};

struct kvctl_journal;

/* Opens, or creates with its folders, and locks the file. `identity` stands for source and cluster.
 * KV_INVALID: the file is no journal, or of another import. KV_IN_USE, KV_IO, KV_NO_MEMORY. */
int kvctl_journal_open(const char *path,
                       uint64_t identity,
                       struct kvctl_journal **ret_journal,
                       struct kv_error *ret_error) KV_MUST_CHECK;
/* Takes NULL. */
void kvctl_journal_close(struct kvctl_journal *journal);

/* Returns the entry of a key that is the import's, until the next note; else NULL. */
struct kvctl_journal_entry *kvctl_journal_find(struct kvctl_journal *journal, struct kv_slice key);
/* Notes a key, which is then seen and intact. A failure shows at the next kvctl_journal_write(). */
void kvctl_journal_note(struct kvctl_journal *journal,
                        struct kv_slice key,
                        uint64_t digest,
                        int64_t revision);
/* Writes the notes to the file; with `syncs` to the disk. KV_IO, KV_NO_MEMORY. */
int kvctl_journal_write(struct kvctl_journal *journal,
                        bool syncs,
                        struct kv_error *ret_error) KV_MUST_CHECK;

/* Makes all keys neither seen nor intact. */
void kvctl_journal_begin_pass(struct kvctl_journal *journal);
/* Counts the keys of the import that are not seen. */
size_t kvctl_journal_count_unseen(const struct kvctl_journal *journal);
/* Notes that these are not the import's any more. */
void kvctl_journal_forget_unseen(struct kvctl_journal *journal);

#endif
