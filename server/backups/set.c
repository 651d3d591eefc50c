#define _GNU_SOURCE /* strptime, timegm */
#include "server/backups/set.h"

#include "common/crc32c.h"
#include "common/format.h"
#include "common/text/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define BLANKS " \t\r\n"
#define NEXT_STEP "Put it back, or copy a shard's file out of the set to restore it alone"

enum { VERSION = 1 };

/* ---------------------------------------------------------------- the manifest */

/* Returns the checksum of the text. It covers the content, whatever line ends a copy gets. */
static uint32_t format_body(const struct kv_backup_set *set, char *text)
{
    kv_format(text,
              KV_BACKUP_SET_MANIFEST_BYTES_MAX,
              "kvd-backup-set %d\nid %016" PRIx64 "\n",
              VERSION,
              set->sharded_id);
    for (size_t i = 0; i < set->n_files; i++) {
        const struct kv_backup_set_file *file = &set->files[i];

        kv_format(text + strlen(text),
                  KV_BACKUP_SET_MANIFEST_BYTES_MAX - strlen(text),
                  "shard %u bytes %" PRIu64 " head %08x\n",
                  file->shard,
                  file->bytes,
                  file->crc);
    }
    return kv_crc32c(text, strlen(text), 0);
}

void kv_backup_set_format(const struct kv_backup_set *set,
                          char ret_text[KV_BACKUP_SET_MANIFEST_BYTES_MAX])
{
    const uint32_t crc = format_body(set, ret_text);
    const size_t used = strlen(ret_text);

    kv_format(ret_text + used, KV_BACKUP_SET_MANIFEST_BYTES_MAX - used, "crc32c %08x\n", crc);
}

/* Takes "NAME NUMBER" off the text. */
static bool take(const char **text, const char *name, int base, uint64_t *ret_number)
{
    const char *at = *text + strspn(*text, BLANKS);
    char *end;

    if (strncmp(at, name, strlen(name)) != 0) {
        return false;
    }
    at += strlen(name);
    *ret_number = strtoull(at, &end, base);
    *text = end + strspn(end, BLANKS);
    return end > at;
}

static int parse(const char *text, struct kv_backup_set *ret_set)
{
    char body[KV_BACKUP_SET_MANIFEST_BYTES_MAX];
    struct kv_backup_set set = {.n_files = 0};
    uint64_t version, shard, bytes, crc;
    uint64_t last = 0;

    if (!take(&text, "kvd-backup-set", 10, &version)) {
        return KV_CORRUPT;
    }
    if (version != VERSION || !take(&text, "id", 16, &set.sharded_id)) {
        return version > VERSION ? KV_UNSUPPORTED : KV_CORRUPT;
    }
    for (; take(&text, "shard", 10, &shard); last = shard) {
        if (shard <= last || shard > KV_SHARDS_MAX || !take(&text, "bytes", 10, &bytes) ||
            !take(&text, "head", 16, &crc)) {
            return KV_CORRUPT;
        }
        set.files[set.n_files++] =
            (struct kv_backup_set_file){(uint32_t)shard, (uint32_t)crc, bytes};
    }
    if (last == 0 || !take(&text, "crc32c", 16, &crc) || *text || crc != format_body(&set, body)) {
        return KV_CORRUPT;
    }
    *ret_set = set;
    return 0;
}

static int decode(struct kv_slice raw, struct kv_backup_set *ret_set)
{
    struct kv_error unused;
    struct kv_buf scratch;
    struct kv_slice text;
    int status = KV_CORRUPT;

    kv_buf_init(&scratch, 2 * raw.size + 1);
    if (kv_text_decode(raw, KV_BACKUP_SET_MANIFEST, KV_TEXT_SETTINGS, &scratch, &text, &unused) ==
        0) {
        char *string = strndup((const char *)text.data, text.size);

        status = string ? parse(string, ret_set) : KV_NO_MEMORY;
        free(string);
    }
    kv_buf_deinit(&scratch);
    return status;
}

static int
read_manifest(const char *folder, struct kv_backup_set *ret_set, struct kv_error *ret_error)
{
    char raw[2 * KV_BACKUP_SET_MANIFEST_BYTES_MAX];
    char path[PATH_MAX];
    ssize_t size;
    int fd, status;

    snprintf(path, sizeof path, "%s/" KV_BACKUP_SET_MANIFEST, folder);
    fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    size = fd < 0 ? -1 : read(fd, raw, sizeof raw);
    if (size < 0) {
        status = kv_error_set(ret_error,
                              errno == ENOENT ? KV_CORRUPT : KV_IO,
                              "cannot read %.300s: %s. " NEXT_STEP,
                              path,
                              strerror(errno));
    } else if ((status = decode(kv_slice_of(raw, (size_t)size), ret_set)) != 0) {
        kv_error_set(ret_error,
                     status,
                     "%.300s %s",
                     path,
                     status == KV_CORRUPT       ? "is damaged. " NEXT_STEP
                     : status == KV_UNSUPPORTED ? "is of a newer kvd"
                                                : "does not fit into memory");
    }
    if (fd >= 0) {
        close(fd);
    }
    return status;
}

/* ---------------------------------------------------------------- one set */

static int check_file(const char *folder,
                      struct kv_backup_set *set,
                      size_t i,
                      enum kv_folder_depth depth,
                      struct kv_error *ret_error)
{
    const struct kv_backup_set_file *file = &set->files[i];
    struct kv_folder_backup backup;
    const char *fault = NULL;
    char path[PATH_MAX];
    struct stat what;

    snprintf(path, sizeof path, "%s/" KV_BACKUP_SET_FILE_FORMAT, folder, file->shard);
    if (stat(path, &what) != 0 || !S_ISREG(what.st_mode)) {
        fault = "is missing";
    } else if (kv_folder_read_one(folder, strrchr(path, '/') + 1, depth, &backup) != 0) {
        return kv_error_set(ret_error,
                            backup.fault.status,
                            "the file of shard %u is unusable: %.350s. " NEXT_STEP,
                            file->shard,
                            backup.fault.message);
    } else if (backup.crc != file->crc) {
        fault = "is of another set or shard";
    } else if ((uint64_t)what.st_size < file->bytes) {
        fault = "is cut short";
    } else {
        set->head = i == 0 ? backup : set->head;
        set->keys += backup.keys;
    }
    return fault ? kv_error_set(ret_error,
                                KV_CORRUPT,
                                "the file of shard %u %s: %.300s. " NEXT_STEP,
                                file->shard,
                                fault,
                                path)
                 : 0;
}

int kv_backup_set_read(const char *path,
                       enum kv_folder_depth depth,
                       struct kv_backup_set *ret_set,
                       struct kv_error *ret_error)
{
    int status = read_manifest(path, ret_set, ret_error);

    for (size_t i = 0; status == 0 && i < ret_set->n_files; i++) {
        status = check_file(path, ret_set, i, depth, ret_error);
    }
    return status;
}

static bool parse_name(const char *text, struct kv_backup_set_name *ret_name)
{
    struct tm utc = {0};
    const char *end = strptime(text, KV_BACKUP_SET_NAME_FORMAT, &utc);

    kv_format(ret_name->text, sizeof ret_name->text, "%s", text);
    ret_name->time_s = timegm(&utc);
    return end && *end == '\0' && strlen(text) == sizeof ret_name->text - 1;
}

bool kv_backup_set_is_at(const char *path)
{
    struct kv_backup_set_name name;
    char other[PATH_MAX];
    struct stat what;

    if (stat(path, &what) != 0 || !S_ISDIR(what.st_mode)) {
        return false;
    }
    if (realpath(path, other) && parse_name(strrchr(other, '/') + 1, &name)) {
        return true;
    }
    /* A copy of a set may have any name. */
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        snprintf(other, sizeof other, "%s/" KV_BACKUP_SET_FILE_FORMAT, path, n);
        if (access(other, F_OK) == 0) {
            snprintf(other, sizeof other, "%s/" KV_BACKUP_SET_MANIFEST, path);
            return access(other, F_OK) == 0;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- a folder of sets */

static int is_set(const struct dirent *entry)
{
    struct kv_backup_set_name name;

    return parse_name(entry->d_name, &name);
}

int kv_backup_set_list(const char *folder,
                       struct kv_backup_set_list *ret_list,
                       struct kv_error *ret_error)
{
    struct dirent **entries;
    const int n = scandir(folder, &entries, is_set, alphasort);

    *ret_list = (struct kv_backup_set_list){.n = 0};
    if (n < 0) {
        return kv_error_set(ret_error, KV_IO, "cannot list %.300s: %s", folder, strerror(errno));
    }
    ret_list->names = calloc((size_t)n + 1, sizeof *ret_list->names);
    for (int i = 0; i < n; i++) {
        if (ret_list->names) {
            (void)parse_name(entries[i]->d_name, &ret_list->names[ret_list->n++]);
        }
        free(entries[i]);
    }
    free(entries);
    return ret_list->names ? 0 : kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
}

static int resolve_set(const char *path, uint32_t shard, char *ret_path, struct kv_error *ret_error)
{
    struct kv_backup_set set = {.n_files = 0};
    const int status = kv_backup_set_read(path, KV_FOLDER_HEADS, &set, ret_error);

    if (status != 0) {
        return status;
    }
    if (shard == 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%.300s is a backup set of %zu shards: restore each with --shard N",
                            path,
                            set.n_files);
    }
    for (size_t i = 0; i < set.n_files; i++) {
        if (set.files[i].shard == shard) {
            snprintf(ret_path, PATH_MAX, "%s/" KV_BACKUP_SET_FILE_FORMAT, path, shard);
            return 0;
        }
    }
    return kv_error_set(ret_error,
                        KV_NOT_FOUND,
                        "the set %.300s has no shard %u: if it was added later, start an empty "
                        "cluster with --sharded, and run `kvctl shard repair --from` with this set",
                        path,
                        shard);
}

/* Tells whether the folder has a backup of a single cluster from after that time. */
static bool has_later_backup(const char *path, int64_t time_s)
{
    struct kv_folder folder;
    struct kv_error unused;
    bool has = false;

    if (kv_folder_read(path, KV_FOLDER_HEADS, &folder, &unused) == 0) {
        for (size_t i = 0; i < folder.n; i++) {
            has |= folder.backups[i].name_ms > time_s * 1000;
        }
        kv_folder_deinit(&folder);
    }
    return has;
}

int kv_backup_set_find(const char *path, char ret_path[PATH_MAX], struct kv_error *ret_error)
{
    struct kv_backup_set_list list;
    struct stat what;
    int status;

    snprintf(ret_path, PATH_MAX, "%s", path);
    if (kv_backup_set_is_at(path)) {
        return 1;
    }
    if (stat(path, &what) != 0 || !S_ISDIR(what.st_mode)) {
        return 0;
    }
    status = kv_backup_set_list(path, &list, ret_error);
    if (list.n > 0 && !has_later_backup(path, list.names[list.n - 1].time_s)) {
        snprintf(ret_path, PATH_MAX, "%s/%s", path, list.names[list.n - 1].text);
        status = 1;
    }
    free(list.names);
    return status;
}

static int resolve_file(const char *path, char *ret_path, struct kv_error *ret_error)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash ? slash + 1 : path;
    char folder[PATH_MAX];
    char expected[32];

    snprintf(folder, sizeof folder, "%.*s", slash ? (int)(slash - path) : 1, slash ? path : ".");
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        kv_format(expected, sizeof expected, KV_BACKUP_SET_FILE_FORMAT, n);
        if (strcmp(name, expected) == 0 && kv_backup_set_is_at(folder)) {
            return resolve_set(folder, n, ret_path, ret_error);
        }
    }
    return 0;
}

int kv_backup_set_resolve(const char *path,
                          uint32_t shard,
                          char ret_path[PATH_MAX],
                          struct kv_error *ret_error)
{
    char set[PATH_MAX];
    const int found = kv_backup_set_find(path, set, ret_error);

    snprintf(ret_path, PATH_MAX, "%s", path);
    if (found != 0) {
        return found < 0 ? found : resolve_set(set, shard, ret_path, ret_error);
    }
    if (shard != 0) {
        return kv_error_set(ret_error,
                            KV_NOT_FOUND,
                            "%.300s is no set (shards-TIME), and no folder whose newest backup is "
                            "one: name a set, or leave out --shard",
                            path);
    }
    return resolve_file(path, ret_path, ret_error);
}
