#include "server/offline/choice.h"

#include "common/format.h"
#include "server/offline/past.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

/* Lists of backups have decimal ids, and `kvctl status` has hexadecimal ones. 0: none fits. */
static uint64_t find_id(const struct kv_lineages *lineages, const char *text)
{
    for (size_t i = 0; i < lineages->n_backups; i++) {
        const uint64_t id = lineages->backups[i].cluster_id;
        char decimal[21], hexadecimal[17];

        kv_format(decimal, sizeof decimal, "%" PRIu64, id);
        kv_format(hexadecimal, sizeof hexadecimal, "%016" PRIx64, id);
        if (strcmp(text, decimal) == 0 || strcasecmp(text, hexadecimal) == 0) {
            return id;
        }
    }
    return 0;
}

/* A cluster that was followed from its start has all its keys in the log. */
static void print_choices(struct kv_lineages *lineages)
{
    kv_lineages_count(lineages);
    for (size_t i = 0; i < lineages->n; i++) {
        struct kv_lineage *lineage = &lineages->items[i];

        if (lineage->is_log_uncounted) {
            lineage->is_log_uncounted =
                kv_past_count_keys(lineages->path, lineage->counted->name, &lineage->keys) != 0;
        }
    }
    kv_lineages_print(lineages, stderr);
}

static size_t count_with_id(const struct kv_lineages *lineages, uint64_t cluster_id)
{
    size_t n = 0;

    for (size_t i = 0; i < lineages->n; i++) {
        n += cluster_id == 0 || lineages->items[i].newest->cluster_id == cluster_id;
    }
    return n;
}

static int
take_named(struct kv_restore_choice *choice, const char *named, struct kv_error *ret_error)
{
    const struct kv_lineage_backup *newest;

    choice->cluster_id = find_id(&choice->lineages, named);
    newest = choice->cluster_id ? kv_lineages_find(&choice->lineages, choice->cluster_id) : NULL;
    if (!newest) {
        print_choices(&choice->lineages);
        return kv_error_set(ret_error,
                            KV_NOT_FOUND,
                            "%.300s has no backup of the cluster that --cluster-id names%s",
                            choice->lineages.path,
                            choice->lineages.n > 0 ? ". The lines above show its clusters" : "");
    }
    choice->set = newest->is_set ? newest->name : NULL;
    if (newest->lineage && newest->lineage->newest != newest) {
        fprintf(stderr,
                "kvd restore: warning: the related cluster %" PRIu64 " has the newer backup %s\n",
                newest->lineage->newest->cluster_id,
                newest->lineage->newest->name);
    }
    return 0;
}

int kv_restore_choose(const char *folder,
                      const char *named,
                      struct kv_restore_choice *ret_choice,
                      struct kv_error *ret_error)
{
    int status;

    *ret_choice = (struct kv_restore_choice){.cluster_id = 0};
    status = kv_lineages_read(folder, &ret_choice->lineages, ret_error);
    if (status == 0 && named) {
        status = take_named(ret_choice, named, ret_error);
    }
    if (status == 0 && count_with_id(&ret_choice->lineages, ret_choice->cluster_id) > 1) {
        fprintf(stderr,
                "kvd restore: warning: %s has backups of several clusters that are unrelated. "
                "Name one with --cluster-id, or name a backup:\n",
                folder);
        print_choices(&ret_choice->lineages);
    }
    return status;
}
