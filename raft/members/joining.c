#include "raft/members/joining.h"

#include "common/crc32c.h"
#include "proto/reserved_member.h"
#include "raft/members/meta.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

/* u64 nonce | u32 crc of it | u32 zero */
enum { FILE_BYTES = 16 };

int kv_joining_nonce(const struct kv_disk *disk,
                     uint64_t random,
                     uint64_t *ret_nonce,
                     struct kv_error *ret_error)
{
    uint8_t data[FILE_BYTES + 1] = {0};
    struct kv_file *file;
    int64_t size;
    int status = disk->ops->open(disk->disk, "joining", KV_DISK_READ, &file);

    if (status == -ENOENT) {
        *ret_nonce = random != 0 && !kv_nonce_is_reserved(random) ? random : 1;
        kv_put_u64(data, *ret_nonce);
        kv_put_u32(data + 8, kv_crc32c(data, 8, 0));
        return kv_meta_write_file(disk, "joining", data, FILE_BYTES, ret_error);
    }
    size = status;
    if (status == 0) {
        size = disk->ops->pread(disk->disk, file, data, sizeof data, 0);
        disk->ops->close(disk->disk, file);
    }
    if (size < 0) {
        return kv_error_set(ret_error, KV_IO, "cannot read %s/joining", disk->name);
    }
    if (size != FILE_BYTES || kv_get_u32(data + 8) != kv_crc32c(data, 8, 0)) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "%s/joining is damaged: start the node with an empty directory",
                            disk->name);
    }
    *ret_nonce = kv_get_u64(data);
    return 0;
}

bool kv_joining_has_begun(const struct kv_disk *disk)
{
    struct kv_file *file;

    if (disk->ops->open(disk->disk, "joining", KV_DISK_READ, &file) != 0) {
        return false;
    }
    disk->ops->close(disk->disk, file);
    return true;
}

int kv_joining_begin_instead(const struct kv_disk *disk,
                             uint64_t random,
                             struct kv_error *ret_error)
{
    uint64_t nonce;

    /* In this order: a crash between the steps leaves an empty directory. */
    if (disk->ops->unlink(disk->disk, "founding") != 0 ||
        disk->ops->sync_dir(disk->disk, ".") != 0) {
        return kv_error_set(ret_error, KV_IO, "cannot delete %s/founding", disk->name);
    }
    return kv_joining_nonce(disk, random, &nonce, ret_error);
}

int kv_joining_check(const struct kv_disk *disk, uint64_t node_id, struct kv_error *ret_error)
{
    if (!kv_joining_has_begun(disk)) {
        return kv_error_set(ret_error,
                            KV_WRONG_NODE,
                            "%s belongs to node %" PRIu64 ", a first member of its cluster, and no "
                            "node answers at the addresses of --join: start it without --join, or "
                            "choose an empty --data-dir",
                            disk->name,
                            node_id);
    }
    return 0;
}

/* ---------------------------------------------------------------- removed */

int kv_joining_note_removed(const struct kv_disk *disk,
                            const char *date,
                            struct kv_error *ret_error)
{
    return kv_meta_write_file(disk, "removed", (const uint8_t *)date, strlen(date), ret_error);
}

int kv_joining_check_removed(const struct kv_disk *disk,
                             uint64_t node_id,
                             struct kv_error *ret_error)
{
    struct kv_file *file;
    char date[32] = "";
    int status = disk->ops->open(disk->disk, "removed", KV_DISK_READ, &file);

    if (status == -ENOENT) {
        return 0;
    }
    if (status == 0) {
        if (disk->ops->pread(disk->disk, file, date, sizeof date - 1, 0) < 0) {
            date[0] = '\0';
        }
        disk->ops->close(disk->disk, file);
    }
    return kv_error_set(ret_error,
                        KV_WRONG_NODE,
                        "node %" PRIu64 " was removed%s; start it with an empty directory and "
                        "--join",
                        node_id,
                        date);
}
