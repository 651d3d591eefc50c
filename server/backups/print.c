/* What a folder can restore, for people. */
#include "server/backups/folder.h"

#include <inttypes.h>

bool kv_folder_gap_revisions(const struct kv_folder_backup *backup,
                             int64_t *ret_first,
                             int64_t *ret_last)
{
    *ret_first = backup->gap_from->last.revision + 1;
    *ret_last = backup->first.revision - 1;
    return backup->gap_from->lineage == backup->lineage && *ret_first <= *ret_last;
}

static void print_revisions(int64_t first, int64_t last, FILE *out)
{
    if (first == last) {
        fprintf(out, "revision %" PRId64, first);
    } else {
        fprintf(out, "revisions %" PRId64 " to %" PRId64, first, last);
    }
}

static void print_gap(const struct kv_folder_backup *backup, FILE *out)
{
    int64_t first, last;

    fputs("gap: ", out);
    if (backup->gap_from->lineage != backup->lineage) {
        fputs("another cluster begins, ", out);
    } else if (kv_folder_gap_revisions(backup, &first, &last)) {
        fputs(backup->gap_from->is_end_open ? "at most " : "", out);
        print_revisions(first, last, out);
        fputs(", ", out);
    }
    fprintf(out,
            "after %s and before %s\n",
            kv_time_text(backup->gap_from->last.time_ms).text,
            kv_time_text(backup->first.time_ms).text);
}

void kv_folder_print_keys(uint64_t cluster_id, uint64_t keys, bool is_log_uncounted, FILE *out)
{
    fprintf(out,
            "cluster %" PRIu64 ", %" PRIu64 " key%s%s",
            cluster_id,
            keys,
            keys == 1 ? "" : "s",
            is_log_uncounted ? " before the log" : "");
}

static void print_backup(const struct kv_folder_backup *backup, bool shows_keys, FILE *out)
{
    fprintf(out, "%s: ", backup->name);
    if (shows_keys) {
        kv_folder_print_keys(backup->cluster_id, backup->keys, backup->is_log_uncounted, out);
        fputs(", ", out);
    }
    print_revisions(backup->first.revision, backup->last.revision, out);
    fprintf(out,
            "%s, %s",
            backup->is_end_open ? " and perhaps later ones" : "",
            kv_time_text(backup->first.time_ms).text);
    if (backup->last.time_ms != backup->first.time_ms) {
        fprintf(out, " to %s", kv_time_text(backup->last.time_ms).text);
    }
    fputc('\n', out);
    if (backup->twice_until_ms != 0) {
        fprintf(out,
                "  the clock was set back: from %s until %s only revisions can be restored\n",
                kv_time_text(backup->twice_from_ms).text,
                kv_time_text(backup->twice_until_ms).text);
    }
    if (backup->log_fault.status != 0) {
        fprintf(out, "  later changes are unusable: %s\n", backup->log_fault.message);
    }
}

void kv_folder_print(const struct kv_folder *folder, bool shows_keys, FILE *out)
{
    for (size_t i = 0; i < folder->n_sound; i++) {
        if (folder->backups[i].gap_from) {
            print_gap(&folder->backups[i], out);
        }
        print_backup(&folder->backups[i], shows_keys, out);
    }
    for (size_t i = folder->n_sound; i < folder->n; i++) {
        const struct kv_folder_backup *backup = &folder->backups[i];

        fprintf(out, "%s: unusable: %s\n", backup->name, backup->fault.message);
    }
}
