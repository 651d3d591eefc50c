/* A folder of `kvctl snapshot save` and `follow`: the revisions and times that it can restore.
 * `kvd restore`, `kvctl snapshot list` and `--keep` all decide by this module. It builds no state,
 * changes no file, and is synchronous.
 *
 * Times are milliseconds since 1970 by the cluster's clock: the setting `epoch` plus the cluster
 * time. A cluster before machine version 7 has no epoch. There the clock of kvctl counts. */
#ifndef KV_BACKUPS_FOLDER_H
#define KV_BACKUPS_FOLDER_H

#include "common/bytes.h"
#include "common/status.h"

#include <stdio.h>

#define KV_FOLDER_BACKUPS_MAX 100000u /* in one folder: eleven years of one each hour */
/* The clocks of two leaders may differ so much. A larger step back makes times ambiguous. */
#define KV_FOLDER_CLOCK_SKEW_MS 1000

/* STORE-GROUP-TIME.snap, for strftime: there is one store, of one group. */
#define KV_FOLDER_NAME_FORMAT "main-1-%Y%m%dT%H%M%SZ.snap"

struct kv_folder_point {
    uint64_t index; /* of the log */
    int64_t revision;
    int64_t time_ms;
};

/* A backup, with the copy of the log beside it. */
struct kv_folder_backup {
    char name[48];
    int64_t name_ms;       /* the time in the name, by the clock of kvctl */
    struct kv_error fault; /* not 0: it cannot be restored, and the next block is void */
    bool has_log;

    uint64_t cluster_id;
    uint32_t crc; /* of its head */
    uint32_t machine_version;
    int64_t cluster_time_ms;
    int64_t epoch_ms;
    unsigned lineage;             /* counts from 0; the same for the backups of one cluster */
    struct kv_folder_point first; /* the state in the backup, and the time of its last entry */
    struct kv_folder_point last;  /* the end of the log, and the time until which it is complete */
    bool is_end_open;             /* the log may reach a revision after last.revision */
    struct kv_error log_fault;    /* not 0: the log goes on after `last`, but cannot be read */
    uint64_t keys;                /* at `last`; known from KV_FOLDER_KEYS on */
    bool is_log_uncounted;        /* `keys` is of `first`: the log is from before release 0.13.0 */
    size_t torn_bytes;            /* of a last piece that was not written completely */
    /* The clock was set back, so times in [from, until) may name two states. Both 0: never. */
    int64_t twice_from_ms, twice_until_ms;
    /* States are missing between the end of that backup and this one. NULL: none are. */
    const struct kv_folder_backup *gap_from;
};

struct kv_folder {
    const char *path; /* borrowed */
    /* The first n_sound have no fault, and are ordered from old to new. */
    struct kv_folder_backup *backups;
    size_t n_sound, n;
};

enum kv_folder_depth {
    KV_FOLDER_HEADS, /* reads the first block of each backup; `last` stays `first` */
    KV_FOLDER_LOGS,  /* also the logs */
    KV_FOLDER_KEYS,  /* also the last block of each backup */
    KV_FOLDER_ALL,   /* also checks each byte of the backups */
};

/* --- folder.c --- */
/* KV_IO: the folder cannot be listed; KV_TOO_LARGE; KV_NO_MEMORY. Faults of files are no errors. */
int kv_folder_read(const char *path,
                   enum kv_folder_depth depth,
                   struct kv_folder *ret_folder,
                   struct kv_error *ret_error) KV_MUST_CHECK;
void kv_folder_deinit(struct kv_folder *folder);
/* Reads one file of the folder, whatever its name. Returns the status of its fault. */
int kv_folder_read_one(const char *path,
                       const char *name,
                       enum kv_folder_depth depth,
                       struct kv_folder_backup *ret_backup) KV_MUST_CHECK;
/* Orders the backups and finds the gaps again, after the caller has set a fault or a last revision.
 * Pointers to backups become invalid. */
void kv_folder_arrange(struct kv_folder *folder);
/* Leaves out the files that are known to be of another cluster. */
void kv_folder_keep_cluster(struct kv_folder *folder, uint64_t cluster_id);
/* Reads the machine version, first.revision, the cluster time and the epoch from the first block of
 * a state. False: it is no first block. */
bool kv_folder_read_head(struct kv_slice block, struct kv_folder_backup *backup);
/* Reads the number of keys from the last block of a state. False: it is no last block. */
bool kv_folder_read_keys(struct kv_slice block, uint64_t *ret_keys);
/* Tells whether the state of `later` can have grown from that of `earlier`. The cluster id alone
 * does not tell: a cluster that is founded again with the option `cluster-id` has the same one. */
bool kv_folder_precedes(const struct kv_folder_backup *earlier,
                        const struct kv_folder_backup *later);

/* --- log.c --- */
struct kv_folder_entry {
    uint64_t index;
    uint64_t term;
    uint32_t type;        /* as LogEntry of kv.proto */
    struct kv_slice data; /* borrowed for the call */
    int64_t time_ms;
};
typedef int (*kv_folder_entry_fn)(void *arg, const struct kv_folder_entry *entry);
/* Reads the log of the backup, and notes in the backup where and how it ends. Calls fn, if it is
 * not NULL, for each entry. Returns 0, or the first other result of fn. */
int kv_folder_read_log(const char *folder,
                       struct kv_folder_backup *backup,
                       kv_folder_entry_fn fn,
                       void *arg) KV_MUST_CHECK;

/* --- moment.c --- */
struct kv_moment {
    enum { KV_MOMENT_NEWEST, KV_MOMENT_REVISION, KV_MOMENT_TIME } kind;
    int64_t revision;
    int64_t time_ms;
    bool lacks_zone; /* the time was taken as UTC */
};
/* Parses a revision, or a time of RFC 3339 or ISO 8601. KV_INVALID. */
int kv_moment_parse(const char *text,
                    struct kv_moment *ret_moment,
                    struct kv_error *ret_error) KV_MUST_CHECK;

struct kv_time_text {
    char text[40];
};
/* Formats a time as 2026-12-24T17:15:00.250Z. */
struct kv_time_text kv_time_text(int64_t time_ms);

/* --- choose.c --- */
/* Finds the backup from which the moment is reached. For a time after the end of all, that is the
 * one with the newest state. A backup whose end is open may fall short of a revision: the caller
 * then sets its last revision, and chooses again.
 * KV_NOT_FOUND: the folder lacks the moment; or the fault of a file that may have it. */
int kv_folder_choose(const struct kv_folder *folder,
                     const struct kv_moment *moment,
                     struct kv_folder_backup **ret_backup,
                     struct kv_error *ret_error) KV_MUST_CHECK;

/* --- print.c --- */
/* Prints a line for each backup, gap and fault. shows_keys: with the cluster and its keys. */
void kv_folder_print(const struct kv_folder *folder, bool shows_keys, FILE *out);
/* Prints "cluster 7, 12 keys". */
void kv_folder_print_keys(uint64_t cluster_id, uint64_t keys, bool is_log_uncounted, FILE *out);
/* Returns false if the gap before the backup lacks no revision, or is between two clusters. If
 * gap_from has an open end, its log may have the first of these revisions. */
bool kv_folder_gap_revisions(const struct kv_folder_backup *backup,
                             int64_t *ret_first,
                             int64_t *ret_last);

/* --- foreign.c --- */
/* KV_WRONG_TYPE: the file is packed, or of another program; the message names the format and the
 * way to its data. 0 for any other file, also one that cannot be read. */
int kv_folder_check_format(const char *path, struct kv_error *ret_error) KV_MUST_CHECK;
/* The endings that compression programs add to a name; NULL after the last. */
extern const char *const kv_folder_packed_suffixes[];

#endif
