#include "server/config/config_open_to.h"

#include "raft/members/meta.h"

#include <string.h>

static void see_name(void *arg, const char *name)
{
    enum kv_data_age *age = arg;

    if (strcmp(name, KV_META_OPEN_TO) == 0) {
        *age = KV_DATA_MARKED;
    } else if (*age == KV_DATA_NONE && strcmp(name, "meta") == 0) {
        *age = KV_DATA_OLDER;
    }
}

static void see_segment(void *arg, const char *name)
{
    (void)name;
    *(enum kv_data_age *)arg = KV_DATA_OLDER;
}

enum kv_data_age kv_open_to_data_age(const struct kv_disk *disk)
{
    enum kv_data_age age = KV_DATA_NONE;

    (void)disk->ops->list(disk->disk, ".", see_name, &age);
    if (age == KV_DATA_NONE) {
        (void)disk->ops->list(disk->disk, "wal", see_segment, &age);
    }
    return age;
}

int kv_open_to_mark(const struct kv_disk *disk, struct kv_error *ret_error)
{
    return kv_meta_write_file(disk, KV_META_OPEN_TO, (const uint8_t *)"", 0, ret_error);
}
