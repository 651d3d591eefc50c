#include "server/machine/store/cache/idle_marks.h"

#include <string.h>

/* Times of marks are multiples of this. It changes only with a version of the machine. */
enum { GRID_MS = 250 };

/* Merges the mark whose keys lose the least share of their idle time. */
static void merge_one(struct kv_idle_marks *marks, int64_t now_ms)
{
    struct kv_idle_mark *all = marks->all;
    uint64_t best_ratio = 0;
    size_t best = 1;

    for (size_t i = 1; i + 1 < marks->n; i++) {
        const uint64_t age = (uint64_t)(now_ms - all[i + 1].idle_from_ms) / GRID_MS;
        const uint64_t span =
            (uint64_t)(all[i + 1].idle_from_ms - all[i - 1].idle_from_ms) / GRID_MS;
        const uint64_t ratio = 256 * age / span;

        if (ratio > best_ratio) {
            best_ratio = ratio;
            best = i;
        }
    }
    marks->n--;
    memmove(all + best, all + best + 1, (marks->n - best) * sizeof *all);
}

void kv_idle_marks_add(struct kv_idle_marks *marks, struct kv_idle_mark mark)
{
    mark.idle_from_ms += GRID_MS - mark.idle_from_ms % GRID_MS;
    if (marks->n > 0) {
        struct kv_idle_mark *last = &marks->all[marks->n - 1];

        if (mark.revision == last->revision || mark.idle_from_ms <= last->idle_from_ms) {
            last->revision = mark.revision;
            return;
        }
    }
    if (marks->n == KV_IDLE_MARKS_MAX) {
        merge_one(marks, mark.idle_from_ms);
    }
    marks->all[marks->n++] = mark;
}

int64_t kv_idle_marks_find(const struct kv_idle_marks *marks, int64_t revision)
{
    size_t low = 0, high = marks->n;

    while (low < high) {
        const size_t middle = (low + high) / 2;

        if (marks->all[middle].revision < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < marks->n ? marks->all[low].idle_from_ms : INT64_MAX;
}

uint64_t kv_idle_marks_hash(const struct kv_idle_marks *marks)
{
    const uint64_t factor = UINT64_C(0x94d049bb133111eb);
    uint64_t hash = 0;

    for (size_t i = 0; i < marks->n; i++) {
        hash = (hash + (uint64_t)marks->all[i].revision) * factor;
        hash = (hash + (uint64_t)marks->all[i].idle_from_ms) * factor;
    }
    return hash;
}

bool kv_idle_marks_are_sound(const struct kv_idle_marks *marks)
{
    struct kv_idle_mark before = {-1, 0};

    for (size_t i = 0; i < marks->n; before = marks->all[i++]) {
        if (marks->all[i].revision <= before.revision ||
            marks->all[i].idle_from_ms <= before.idle_from_ms ||
            marks->all[i].idle_from_ms % GRID_MS != 0) {
            return false;
        }
    }
    return true;
}
