/* When changed keys become idle, for OBJECT IDLETIME (docs/internals/eviction.md). It is part of
 * the state. Core thread.
 *
 * A record has a revision, but no time. A *mark* says: the keys that were changed up to its
 * revision, and after the mark before, are idle from its time on. Merging a mark into the next one
 * only makes idle times shorter.
 *
 * M22: revisions and times of the marks ascend. */
#ifndef KV_MACHINE_IDLE_MARKS_H
#define KV_MACHINE_IDLE_MARKS_H

#include <stddef.h>
#include <stdint.h>

enum { KV_IDLE_MARKS_MAX = 256 };

struct kv_idle_mark {
    int64_t revision;
    int64_t idle_from_ms; /* cluster time */
};

/* Without a mark, idle times are not recorded. */
struct kv_idle_marks {
    size_t n;
    struct kv_idle_mark all[KV_IDLE_MARKS_MAX];
};

/* Covers the revisions up to the mark's. If all places are taken, two old marks are merged. */
void kv_idle_marks_add(struct kv_idle_marks *marks, struct kv_idle_mark mark);
/* Returns from when a key that was changed at the revision is idle. INT64_MAX: no mark covers it.
 */
int64_t kv_idle_marks_find(const struct kv_idle_marks *marks, int64_t revision);
/* 0 without a mark. */
uint64_t kv_idle_marks_hash(const struct kv_idle_marks *marks);
/* Returns whether M22 holds. */
bool kv_idle_marks_are_sound(const struct kv_idle_marks *marks);

#endif
