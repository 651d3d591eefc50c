#include "server/offline/etcd/log.h"

#include "common/crc32c.h"
#include "common/format.h"
#include "common/math/min_max.h"
#include "server/machine/coordination/leases.h"
#include "server/offline/etcd/bolt.h"
#include "server/offline/etcd/message.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FRAME_BYTES = 8, SECTOR_BYTES = 512, NAME_NUMBER_BYTES = 16 };

/* The fields of walpb.Record, and its types. */
enum { RECORD_TYPE = 1, RECORD_CRC, RECORD_DATA };
enum { TYPE_METADATA = 1, TYPE_ENTRY, TYPE_STATE, TYPE_CRC, TYPE_SNAPSHOT };
/* The fields of raftpb.Entry. A type other than 0 changes the members. */
enum { ENTRY_TYPE = 1, ENTRY_INDEX = 3, ENTRY_DATA };
enum { SNAPSHOT_INDEX = 1 };

/* Fields of etcdserverpb.InternalRaftRequest. */
enum { REQUEST_V2 = 2, REQUEST_LEASE_GRANT = 8, REQUEST_LEASE_REVOKE = 9 };

/* Tells whether a field of a request leaves the keys, leases, users and roles as they are. */
static bool is_harmless(uint64_t number)
{
    static const uint16_t numbers[] = {
        1,    /* ID */
        100,  /* header */
        3,    /* range */
        7,    /* compaction */
        10,   /* alarm */
        11,   /* lease_checkpoint */
        1012, /* authenticate */
        1013, /* auth_status */
        1102, /* auth_user_get */
        1106, /* auth_user_list */
        1107, /* auth_role_list */
        1202, /* auth_role_get */
        1300, /* cluster_version_set */
        1301, /* cluster_member_attr_set */
        1302, /* downgrade_info_set */
        9900, /* downgrade_version_test */
    };

    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        if (numbers[i] == number) {
            return true;
        }
    }
    return false;
}

/* etcd 3.4 stores a lease without a new consistent index, so the db may have this request. */
static bool changes_lease(const struct kv_etcd_log *log, const struct kv_wire_field *request)
{
    const bool grants = request->number == REQUEST_LEASE_GRANT;
    struct kv_etcd_message lease;

    return !kv_etcd_message_read(request->bytes, &lease) ||
           grants != (kv_leases_find(log->leases, (int64_t)lease.fields[grants ? 2 : 1].value) !=
                      nullptr);
}

static bool may_change(const struct kv_etcd_log *log, struct kv_slice request)
{
    struct kv_wire_field field;

    /* A bare request of the API v2 has that field too, as its method. */
    if (kv_wire_find(request, REQUEST_V2, &field)) {
        return false;
    }
    while (request.size > 0) {
        if (!kv_wire_next(&request, &field)) {
            return true;
        }
        if (field.number == REQUEST_LEASE_GRANT || field.number == REQUEST_LEASE_REVOKE
                ? changes_lease(log, &field)
                : !is_harmless(field.number)) {
            return true;
        }
    }
    return false;
}

/* etcd does not sync its commit index, so an entry above it may be acknowledged. Each entry counts
 * until a later one of the same or a lower index replaces it. */
static void take_entry(struct kv_etcd_log *log, const struct kv_wire_field *entry)
{
    const uint64_t index = entry[ENTRY_INDEX].value;

    if (index <= log->newer_index) {
        log->newer_index = 0;
    }
    if (log->newer_index == 0 && index > log->applied_index && entry[ENTRY_TYPE].value == 0 &&
        may_change(log, entry[ENTRY_DATA].bytes)) {
        log->newer_index = index;
    }
}

/* False: the record is damaged. */
static bool take_record(struct kv_etcd_log *log, struct kv_slice bytes)
{
    struct kv_etcd_message record, content;
    struct kv_slice data;
    uint64_t type;

    if (!kv_etcd_message_read(bytes, &record)) {
        return false;
    }
    type = record.fields[RECORD_TYPE].value;
    data = record.fields[RECORD_DATA].bytes;
    if (type == TYPE_CRC && log->crc == 0) {
        log->crc = (uint32_t)record.fields[RECORD_CRC].value;
    } else if (data.size > 0) {
        log->crc = kv_crc32c(data.data, data.size, log->crc);
    }
    if (log->crc != record.fields[RECORD_CRC].value || type < TYPE_METADATA ||
        type > TYPE_SNAPSHOT || !kv_etcd_message_read(data, &content)) {
        return false;
    }
    if (type == TYPE_ENTRY) {
        take_entry(log, content.fields);
    } else if (type == TYPE_SNAPSHOT && content.fields[SNAPSHOT_INDEX].value > log->applied_index) {
        /* The leader has sent a state that has not replaced the db yet. */
        log->newer_index = log->applied_index + 1;
    }
    return true;
}

/* A segment is allocated as zeros, so an interrupted write leaves a sector of them. */
static bool is_torn(struct kv_slice record, uint64_t offset)
{
    static const uint8_t zeros[SECTOR_BYTES];

    while (record.size > 0) {
        const size_t size = kv_min_u64(record.size, SECTOR_BYTES - offset % SECTOR_BYTES);

        if (memcmp(record.data, zeros, size) == 0) {
            return true;
        }
        record = kv_slice_after(record, size);
        offset += size;
    }
    return false;
}

/* Reads the record at *offset, and advances that. 1: the segment has ended. A frame is u64: the
 * size in 56 bits, and with the top bit the bytes of padding in the next three. */
static int read_record(struct kv_etcd_log *log,
                       int fd,
                       bool is_last,
                       uint64_t *offset,
                       struct kv_buf *buf,
                       struct kv_error *ret_error)
{
    const uint64_t at = *offset + FRAME_BYTES;
    uint64_t frame, size, padded;
    int status;

    kv_buf_clear(buf);
    status = kv_bolt_read(fd, *offset, FRAME_BYTES, buf, ret_error);
    if (status != 0) {
        return status;
    }
    frame = kv_get_u64(buf->data);
    if (frame == 0) {
        return 1;
    }
    size = frame << 8 >> 8;
    padded = size + (frame >> 63 ? frame >> 56 & 7 : 0);
    kv_buf_clear(buf);
    if (padded <= buf->max_size - at) {
        status = kv_bolt_read(fd, at, padded, buf, ret_error);
        if (status != 0 || take_record(log, kv_slice_of(buf->data, size))) {
            *offset = at + padded;
            return status;
        }
    }
    return is_last && is_torn(kv_buf_slice(buf), at)
               ? 1
               : kv_error_set(
                     ret_error, KV_CORRUPT, "its record at byte %" PRIu64 " is damaged", *offset);
}

int kv_etcd_log_read_segment(struct kv_etcd_log *log,
                             int fd,
                             bool is_last,
                             struct kv_error *ret_error)
{
    struct kv_buf buf;
    struct stat what;
    int status = 0;

    if (fstat(fd, &what) != 0) {
        return kv_error_set(ret_error, KV_IO, "it cannot be read: %s", strerror(errno));
    }
    if (what.st_size == 0) {
        return 0;
    }
    kv_buf_init(&buf, (size_t)what.st_size);
    for (uint64_t offset = 0; status == 0 && offset + FRAME_BYTES <= buf.max_size;) {
        status = read_record(log, fd, is_last, &offset, &buf, ret_error);
    }
    kv_buf_deinit(&buf);
    return status < 0 ? status : 0;
}

/* ---------------------------------------------------------------- the folder */

/* A segment's name is its sequence number, '-', the index of its first entry, and ".wal". */
static int is_segment(const struct dirent *entry)
{
    static const char digits[] = "0123456789abcdef";
    const char *name = entry->d_name;

    return strspn(name, digits) == NAME_NUMBER_BYTES && name[NAME_NUMBER_BYTES] == '-' &&
           strspn(name + NAME_NUMBER_BYTES + 1, digits) == NAME_NUMBER_BYTES &&
           strcmp(name + 2 * (size_t)NAME_NUMBER_BYTES + 1, ".wal") == 0;
}

static uint64_t first_index_of(const struct dirent *segment)
{
    return strtoull(segment->d_name + NAME_NUMBER_BYTES + 1, nullptr, 16);
}

static int read_file(struct kv_etcd_log *log,
                     const char *folder,
                     const char *name,
                     bool is_last,
                     struct kv_error *ret_error)
{
    char path[PATH_MAX];
    struct kv_error error;
    int fd, status;

    kv_format(path, sizeof path, "%s/%s", folder, name);
    fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return kv_error_set(ret_error, KV_IO, "cannot read its log %s: %s", name, strerror(errno));
    }
    status = kv_etcd_log_read_segment(log, fd, is_last, &error);
    (void)close(fd);
    if (status == 0) {
        return 0;
    }
    return kv_error_set(ret_error,
                        status,
                        "its log %s: %s. Use another member, or a copy of db in another folder, "
                        "which may lack the last writes",
                        name,
                        error.message);
}

int kv_etcd_log_read(struct kv_etcd_log *log, const char *folder, struct kv_error *ret_error)
{
    struct dirent **segments = nullptr;
    const int n = scandir(folder, &segments, is_segment, alphasort);
    int first = n - 1;
    int status = n > 0 ? 0 : KV_NOT_FOUND;

    if (n < 0 && errno != ENOENT && errno != ENOTDIR) {
        return kv_error_set(ret_error, KV_IO, "cannot read its log: %s", strerror(errno));
    }
    while (first >= 0 && first_index_of(segments[first]) > log->applied_index + 1) {
        first--;
    }
    if (n > 0 && first < 0) {
        log->newer_index = log->applied_index + 1;
    }
    for (int i = 0; i < n; i++) {
        if (status == 0 && first >= 0 && i >= first) {
            status = read_file(log, folder, segments[i]->d_name, i == n - 1, ret_error);
        }
        free(segments[i]);
    }
    free((void *)segments);
    return status;
}
