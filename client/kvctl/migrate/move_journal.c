#define _GNU_SOURCE /* flock */
#include "client/kvctl/migrate/move_journal.h"
#include "common/format.h"
#include "common/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

/* The file is a head of the magic and the identity, then records of four numbers, little endian.
 * The last record of a key counts. */
static const char magic[24] = "kvctl import journal 1\n";
enum { RECORD_BYTES = 32, FIRST_SLOTS = 1024 };
/* The file is written again when it has so many records for each slot of the table. */
enum { RECORDS_PER_SLOT_MAX = 4 };

struct kvctl_journal {
    char path[PATH_MAX];
    uint64_t identity;
    FILE *file;
    uint64_t n_records;
    struct kvctl_journal_entry *slots; /* open addressing; hash[0] 0: free */
    size_t n_slots;                    /* a power of two */
    size_t n_used;
    bool lacks_memory;
};

/* ---------------------------------------------------------------- the table */

static struct kvctl_journal_entry *slot_of(struct kvctl_journal *journal, const uint64_t hash[2])
{
    for (size_t i = (size_t)hash[1];; i++) {
        struct kvctl_journal_entry *slot = &journal->slots[i & (journal->n_slots - 1)];

        if (slot->hash[0] == 0 || (slot->hash[0] == hash[0] && slot->hash[1] == hash[1])) {
            return slot;
        }
    }
}

/* Makes a table that is at most half full, without the keys that are not the import's. */
static bool rebuild(struct kvctl_journal *journal)
{
    struct kvctl_journal_entry *before = journal->slots;
    const size_t n_before = journal->n_slots;
    struct kvctl_journal_entry *slots;
    size_t n_slots = FIRST_SLOTS;
    size_t n = 0;

    for (size_t i = 0; i < n_before; i++) {
        n += before[i].revision != 0;
    }
    while (n_slots < 2 * n) {
        n_slots *= 2;
    }
    slots = n < KV_MOVE_KEYS_MAX ? calloc(n_slots, sizeof *slots) : NULL;
    if (!slots) {
        return false;
    }
    journal->slots = slots;
    journal->n_slots = n_slots;
    journal->n_used = n;
    for (size_t i = 0; i < n_before; i++) {
        if (before[i].revision != 0) {
            *slot_of(journal, before[i].hash) = before[i];
        }
    }
    free(before);
    return true;
}

static void put(struct kvctl_journal *journal, const struct kvctl_journal_entry *entry)
{
    struct kvctl_journal_entry *slot;

    if (journal->lacks_memory ||
        (journal->n_used >= journal->n_slots / 4 * 3 && !rebuild(journal))) {
        journal->lacks_memory = true;
        return;
    }
    slot = slot_of(journal, entry->hash);
    journal->n_used += slot->hash[0] == 0;
    *slot = *entry;
}

static struct kvctl_journal_entry entry_of(struct kv_slice key)
{
    const XXH128_hash_t hash = XXH3_128bits(key.data, key.size);

    return (struct kvctl_journal_entry){.hash = {hash.high64 | 1, hash.low64}};
}

struct kvctl_journal_entry *kvctl_journal_find(struct kvctl_journal *journal, struct kv_slice key)
{
    const struct kvctl_journal_entry wanted = entry_of(key);
    struct kvctl_journal_entry *slot = slot_of(journal, wanted.hash);

    return slot->revision != 0 ? slot : NULL;
}

/* ---------------------------------------------------------------- the file */

static int fail(const struct kvctl_journal *journal, struct kv_error *ret_error)
{
    if (journal->lacks_memory) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory for the journal of the keys");
    }
    return kv_error_set(ret_error,
                        KV_IO,
                        "the journal %.300s: %s; --journal FILE names another place",
                        journal->path,
                        strerror(errno));
}

/* A failure shows in ferror(). */
static void append(struct kvctl_journal *journal, const struct kvctl_journal_entry *entry)
{
    uint8_t record[RECORD_BYTES];

    kv_put_u64(record, entry->hash[0]);
    kv_put_u64(record + 8, entry->hash[1]);
    kv_put_u64(record + 16, entry->digest);
    kv_put_u64(record + 24, (uint64_t)entry->revision);
    (void)fwrite(record, sizeof record, 1, journal->file);
    journal->n_records++;
}

static void make_head(const struct kvctl_journal *journal, uint8_t ret_head[RECORD_BYTES])
{
    memcpy(ret_head, magic, sizeof magic);
    kv_put_u64(ret_head + sizeof magic, journal->identity);
}

/* Opens and locks a file. NULL: errno says why not. */
static FILE *open_locked(const char *path, int flags)
{
    const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | flags, 0600);
    FILE *file = fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0 ? fdopen(fd, "r+") : NULL;
    const int number = errno;

    if (!file && fd >= 0) {
        close(fd);
    }
    errno = number;
    return file;
}

static bool flush(struct kvctl_journal *journal, bool syncs)
{
    return fflush(journal->file) == 0 && !ferror(journal->file) &&
           (!syncs || fdatasync(fileno(journal->file)) == 0);
}

/* Replaces the file by one with a record for each key. */
static bool write_again(struct kvctl_journal *journal)
{
    char path[PATH_MAX + 8];
    uint8_t head[RECORD_BYTES];
    FILE *before = journal->file;
    FILE *file;
    bool is_done;

    kv_format(path, sizeof path, "%s.new", journal->path);
    file = open_locked(path, O_TRUNC);
    if (!file) {
        return false;
    }
    journal->file = file;
    journal->n_records = 0;
    make_head(journal, head);
    (void)fwrite(head, sizeof head, 1, file);
    for (size_t i = 0; i < journal->n_slots; i++) {
        if (journal->slots[i].revision != 0) {
            append(journal, &journal->slots[i]);
        }
    }
    is_done = flush(journal, true) && rename(path, journal->path) == 0;
    journal->file = is_done ? file : before;
    (void)fclose(is_done ? before : file);
    return is_done;
}

static int load(struct kvctl_journal *journal, struct kv_error *ret_error)
{
    uint8_t head[RECORD_BYTES], record[RECORD_BYTES];
    const size_t size = fread(record, 1, sizeof record, journal->file);

    make_head(journal, head);
    if (size > 0 && (size < sizeof head || memcmp(record, head, sizeof head) != 0)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%.300s is not the journal of an import with this source, selection "
                            "and cluster: name another file with --journal",
                            journal->path);
    }
    while (fread(record, sizeof record, 1, journal->file) == 1) {
        const struct kvctl_journal_entry entry = {
            .hash = {kv_get_u64(record) | 1, kv_get_u64(record + 8)},
            .digest = kv_get_u64(record + 16),
            .revision = (int64_t)kv_get_u64(record + 24),
        };

        put(journal, &entry);
        journal->n_records++;
    }
    /* The next record overwrites one that is torn. */
    if (ferror(journal->file) ||
        fseeko(journal->file, (off_t)(size + journal->n_records * RECORD_BYTES), SEEK_SET) != 0 ||
        (size == 0 && fwrite(head, sizeof head, 1, journal->file) != 1)) {
        return fail(journal, ret_error);
    }
    return kvctl_journal_write(journal, false, ret_error);
}

static void make_folders(char *path)
{
    for (char *p = path; *p && (p = strchr(p + 1, '/')) != NULL;) {
        *p = '\0';
        (void)mkdir(path, 0700); /* a failure shows when the file is opened */
        *p = '/';
    }
}

int kvctl_journal_open(const char *path,
                       uint64_t identity,
                       struct kvctl_journal **ret_journal,
                       struct kv_error *ret_error)
{
    struct kvctl_journal *journal = calloc(1, sizeof *journal);
    int status;

    if (!journal || !rebuild(journal)) {
        free(journal);
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory for the journal of the keys");
    }
    kv_format(journal->path, sizeof journal->path, "%s", path);
    journal->identity = identity;
    make_folders(journal->path);
    journal->file = open_locked(path, 0);
    if (journal->file) {
        status = load(journal, ret_error);
    } else if (errno == EWOULDBLOCK) {
        status = kv_error_set(
            ret_error, KV_IN_USE, "another import uses the journal %.300s: stop it first", path);
    } else {
        status = fail(journal, ret_error);
    }
    if (status != 0) {
        kvctl_journal_close(journal);
        return status;
    }
    *ret_journal = journal;
    return 0;
}

void kvctl_journal_close(struct kvctl_journal *journal)
{
    if (!journal) {
        return;
    }
    if (journal->file) {
        (void)fclose(journal->file);
    }
    free(journal->slots);
    free(journal);
}

void kvctl_journal_note(struct kvctl_journal *journal,
                        struct kv_slice key,
                        uint64_t digest,
                        int64_t revision)
{
    struct kvctl_journal_entry entry = entry_of(key);

    entry.digest = digest;
    entry.revision = revision;
    entry.is_seen = entry.is_intact = true;
    put(journal, &entry);
    append(journal, &entry);
}

int kvctl_journal_write(struct kvctl_journal *journal, bool syncs, struct kv_error *ret_error)
{
    const bool is_long = journal->n_records > RECORDS_PER_SLOT_MAX * (uint64_t)journal->n_slots;

    return !journal->lacks_memory && flush(journal, syncs) && (!is_long || write_again(journal))
               ? 0
               : fail(journal, ret_error);
}

/* ---------------------------------------------------------------- passes */

void kvctl_journal_begin_pass(struct kvctl_journal *journal)
{
    for (size_t i = 0; i < journal->n_slots; i++) {
        journal->slots[i].is_seen = journal->slots[i].is_intact = false;
    }
}

size_t kvctl_journal_count_unseen(const struct kvctl_journal *journal)
{
    size_t n = 0;

    for (size_t i = 0; i < journal->n_slots; i++) {
        n += journal->slots[i].revision != 0 && !journal->slots[i].is_seen;
    }
    return n;
}

void kvctl_journal_forget_unseen(struct kvctl_journal *journal)
{
    for (size_t i = 0; i < journal->n_slots; i++) {
        if (journal->slots[i].revision != 0 && !journal->slots[i].is_seen) {
            journal->slots[i].revision = 0;
            append(journal, &journal->slots[i]);
        }
    }
}
