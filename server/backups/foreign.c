/* Files that are given in the place of a backup. */
#include "server/backups/folder.h"

#include "proto/log_copy.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

const char *const kv_folder_packed_suffixes[] = {".gz", ".zst", ".xz", ".bz2", ".lz4", NULL};

#define UNPACK(format, command) "compressed with " format ": unpack it first, with `" command "`"
#define RDB \
    "an RDB file of Redis or Valkey: start a cluster, and run `kvctl import --from-rdb FILE`"

static const struct {
    size_t offset;
    const char *magic; /* has no zero byte */
    const char *what;
} formats[] = {
    {0, "\x1f\x8b", UNPACK("gzip", "gzip -d")},
    {0, "\x28\xb5\x2f\xfd", UNPACK("zstd", "zstd -d")},
    {0, "\xfd\x37zXZ", UNPACK("xz", "xz -d")},
    {0, "BZh", UNPACK("bzip2", "bzip2 -d")},
    {0, "\x04\x22\x4d\x18", UNPACK("lz4", "lz4 -d")},
    {0, "PK\x03\x04", "a zip archive: unpack it first, with `unzip`"},
    {257, "ustar", "a tar archive: unpack it first, with `tar -xf`"},
    {0, "age-encryption.org/", "encrypted with age: decrypt it first, with `age -d`"},
    {0, "-----BEGIN PGP MESSAGE", "encrypted with OpenPGP: decrypt it first, with `gpg -d`"},
    /* The first meta page of bbolt, after its header. */
    {16, "\xed\xda\x0c\xed", "a snapshot of etcd: `kvd restore` makes a cluster of it"},
    {0, "REDIS0", RDB},
    {0, "VALKEY0", RDB},
    {0, "{\"version\":", "an export: start a cluster, and run `kvctl import --lines FILE`"},
    {0, KV_LOG_PIECE_MAGIC, "the log of `kvctl snapshot follow`: give its folder to `kvd restore`"},
};

int kv_folder_check_format(const char *path, struct kv_error *ret_error)
{
    char front[512] = {0};
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    const bool is_read = fd >= 0 && pread(fd, front, sizeof front, 0) > 0;

    if (fd >= 0) {
        close(fd);
    }
    /* The numbers and keys in a backup may look like any magic. */
    if (!is_read || memcmp(front, "kvdsnap", strlen("kvdsnap")) == 0) {
        return 0;
    }
    for (size_t i = 0; i < sizeof formats / sizeof formats[0]; i++) {
        if (memcmp(front + formats[i].offset, formats[i].magic, strlen(formats[i].magic)) == 0) {
            return kv_error_set(ret_error, KV_WRONG_TYPE, "%.300s is %s", path, formats[i].what);
        }
    }
    return 0;
}
