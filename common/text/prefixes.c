#include "common/text/prefixes.h"

#include "common/math/min_max.h"

#include <stdlib.h>
#include <string.h>

struct kv_prefix_group {
    struct kv_name name; /* first */
    struct kv_dlist members;
    uint8_t text[];
};

static struct kv_prefix_group *find(const struct kv_prefixes *index, struct kv_slice prefix)
{
    return (struct kv_prefix_group *)kv_names_find(&index->groups, 0, prefix);
}

static struct kv_prefix_group *add_group(struct kv_prefixes *index, struct kv_slice prefix)
{
    struct kv_prefix_group *group = calloc(1, sizeof *group + prefix.size);

    if (!group) {
        return NULL;
    }
    memcpy(group->text, prefix.data, prefix.size);
    group->name.text = kv_slice_of(group->text, prefix.size);
    if (kv_names_add(&index->groups, &group->name) != 0) {
        free(group);
        return NULL;
    }
    index->n_of_size[prefix.size]++;
    return group;
}

int kv_prefixes_add(struct kv_prefixes *index, struct kv_prefixed *member, struct kv_slice prefix)
{
    struct kv_prefix_group *group;

    prefix.size = kv_min_size(prefix.size, KV_PREFIX_BYTES_MAX);
    group = find(index, prefix);
    member->group = group ? group : add_group(index, prefix);
    if (!member->group) {
        return KV_NO_MEMORY;
    }
    kv_dlist_prepend(&member->group->members, &member->link);
    return 0;
}

void kv_prefixes_remove(struct kv_prefixes *index, struct kv_prefixed *member)
{
    struct kv_prefix_group *group = member->group;

    kv_dlist_remove(&group->members, &member->link);
    member->group = NULL;
    if (kv_dlist_is_empty(&group->members)) {
        index->n_of_size[group->name.text.size]--;
        kv_names_remove(&index->groups, &group->name);
        free(group);
    }
}

struct kv_prefixed *kv_prefixes_next(const struct kv_prefixes *index,
                                     struct kv_slice text,
                                     const struct kv_prefixed *member)
{
    const size_t most = kv_min_size(text.size, KV_PREFIX_BYTES_MAX);

    if (member && member->link.next) {
        return KV_CONTAINER_OF(member->link.next, struct kv_prefixed, link);
    }
    for (size_t size = member ? member->group->name.text.size + 1 : 0;
         size <= most && index->groups.n > 0;
         size++) {
        const struct kv_prefix_group *group =
            index->n_of_size[size] > 0 ? find(index, kv_slice_of(text.data, size)) : NULL;

        if (group) {
            return KV_DLIST_FIRST(&group->members, struct kv_prefixed, link);
        }
    }
    return NULL;
}
