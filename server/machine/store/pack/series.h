/* The older versions of a key, packed or not.
 *
 * A series is a record that stands in the chain of `older` for several successive versions. Its
 * value is their pack. It has the key, mod_revision, version and `older` of the oldest of them. So
 * it is moved and freed like any version. The version after a series is a live record of its own.
 *
 * Only a record of the running command may be asked for its `older` directly. */
#ifndef KV_MACHINE_SERIES_H
#define KV_MACHINE_SERIES_H

#include "server/machine/store/pack/pack.h"

static inline bool kv_is_series(const struct kv_record *record)
{
    return record && record->type == KV_RECORD_SERIES;
}

/* Tells whether the version may be in a series, or directly after one. */
static inline bool kv_series_takes(const struct kv_record *record)
{
    return !record->is_element && record->version > 1 && !record->drops && kv_pack_takes(record);
}

/* The versions, oldest first, stay the caller's. Their numbers rise by one. */
struct kv_record *
kv_series_new(struct kv_record *const *versions, size_t n, struct kv_slabs *slabs);
struct kv_record *kv_series_copy(struct kv_record *series, size_t row, struct kv_copies *copies);
int64_t kv_series_mod_revision(const struct kv_record *series, size_t row);

/* Returns the version that the record replaced, or NULL. */
struct kv_record *kv_record_older(const struct kv_record *record, struct kv_copies *copies);
/* Takes a step from a record after the revision towards the version that was there then. That
 * version is the only copy that it makes. Adds to *n_passed how many versions the step has. */
const struct kv_record *kv_record_step_back(const struct kv_record *record,
                                            int64_t revision,
                                            struct kv_copies *copies,
                                            uint64_t *n_passed);
/* Live at the revision, or NULL. Looks at no `older` of a record with mod_revision <= revision
 * (M11). */
const struct kv_record *
kv_record_at(const struct kv_record *newest, int64_t revision, struct kv_copies *copies);
/* Returns the oldest version after a revision at which the key was not live. There is one. */
struct kv_record *kv_record_first_after(struct kv_record *newest, int64_t revision);

#endif
