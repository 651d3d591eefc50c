/* A check of the rules in proto/commands.h themselves, in builds for development and fuzzing: a
 * command touches only what its needs name. So a field that a rule forgets aborts a test, whether
 * that test has users or not (A2). Other builds compile it to nothing. */
#ifndef KV_MACHINE_COVER_H
#define KV_MACHINE_COVER_H

#include "proto/needs.h"

enum { KV_COVER_NEEDS_MAX = 16 }; /* a larger request is not checked: each touch looks at all */

struct kv_cover {
    struct kv_need needs[KV_COVER_NEEDS_MAX];
    Kv__KeyRange ranges[KV_COVER_NEEDS_MAX]; /* of the needs */
    size_t n;
    bool is_checked; /* false: no command runs, or it may touch anything */
};

enum kv_touch {
    KV_TOUCH_LOOK,   /* at a key, with either right */
    KV_TOUCH_ANSWER, /* with a key's value or revisions */
    KV_TOUCH_CHANGE,
    KV_TOUCH_PUBLISH,
};

#ifdef KV_COVER_ENABLED
/* Borrows the valid request until kv_cover_end(). */
void kv_cover_begin(struct kv_cover *cover, const Kv__Request *request);
void kv_cover_assert(const struct kv_cover *cover, struct kv_slice name, enum kv_touch touch);
#else
#define kv_cover_begin(cover, request) ((void)0)
#define kv_cover_assert(cover, name, touch) ((void)0)
#endif

static inline void kv_cover_end(struct kv_cover *cover)
{
    cover->is_checked = false;
}

#endif
