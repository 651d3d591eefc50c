/* A backup set: the folder shards-TIME, with the file shard-N.snap for each shard and a manifest.
 * The manifest ties the files together, since only these agree on the owner of each slot. This
 * module changes no file, and is synchronous. */
#ifndef KV_BACKUPS_SET_H
#define KV_BACKUPS_SET_H

#include "proto/shards/slot.h"
#include "server/backups/folder.h"

#include <limits.h>

#define KV_BACKUP_SET_NAME_FORMAT "shards-%Y%m%dT%H%M%SZ" /* for strftime */
#define KV_BACKUP_SET_FILE_FORMAT "shard-%u.snap"
#define KV_BACKUP_SET_MANIFEST "manifest"

enum {
    KV_BACKUP_SET_MANIFEST_BYTES_MAX = 64 * (KV_SHARDS_MAX + 3)
}; /* no line is longer than 64 */

struct kv_backup_set_file {
    uint32_t shard;
    uint32_t crc; /* of its head, which has the cluster and the index of the log */
    uint64_t bytes;
};

struct kv_backup_set {
    uint64_t sharded_id;
    struct kv_backup_set_file files[KV_SHARDS_MAX]; /* by ascending shard */
    size_t n_files;
    /* Not in the manifest. kv_backup_set_read() takes these from the files. */
    struct kv_folder_backup head; /* the first file; its cluster_id is 0 if that is unusable */
    uint64_t keys;                /* of all files; known from KV_FOLDER_KEYS on */
};

void kv_backup_set_format(const struct kv_backup_set *set,
                          char ret_text[KV_BACKUP_SET_MANIFEST_BYTES_MAX]);
/* Tells whether the folder is meant to be a set, whole or not. */
bool kv_backup_set_is_at(const char *path);
/* Reads the manifest, and checks the files to this depth. If only a file is at fault, *ret_set is
 * filled as well. KV_CORRUPT, KV_UNSUPPORTED, KV_IO, KV_NO_MEMORY. */
int kv_backup_set_read(const char *path,
                       enum kv_folder_depth depth,
                       struct kv_backup_set *ret_set,
                       struct kv_error *ret_error) KV_MUST_CHECK;

/* The sets in a folder, from old to new. */
struct kv_backup_set_list {
    struct kv_backup_set_name {
        char text[sizeof "shards-20261224T171500Z"];
        int64_t time_s;
    } * names; /* owned: free() */
    size_t n;
};
/* KV_IO, KV_NO_MEMORY. */
int kv_backup_set_list(const char *folder,
                       struct kv_backup_set_list *ret_list,
                       struct kv_error *ret_error) KV_MUST_CHECK;

/* Finds the set that is at `path`, or is the newest backup in that folder. 1: ret_path is that set.
 * 0: there is none, and ret_path is `path`. Errors of kv_backup_set_list(). */
int kv_backup_set_find(const char *path,
                       char ret_path[PATH_MAX],
                       struct kv_error *ret_error) KV_MUST_CHECK;
/* Finds what `kvd restore PATH [--shard N]` means; shard 0: none is named. That is the shard's file
 * of a set or of a folder's newest set, or else PATH itself. A set must be whole, also for one of
 * its files. KV_INVALID: a shard must be named; KV_NOT_FOUND; errors of kv_backup_set_read(). */
int kv_backup_set_resolve(const char *path,
                          uint32_t shard,
                          char ret_path[PATH_MAX],
                          struct kv_error *ret_error) KV_MUST_CHECK;

#endif
