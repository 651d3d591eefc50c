/* The revision at which a cluster begins that is restored at a given time.
 *
 * It depends on the clock, not on the backup. A restore knows nothing of earlier restores, and
 * must still exceed them, whichever backups they used. It has at most 14 digits until April 2032,
 * because Lua prints no more. docs/internals/snapshots.md has the reasons for the numbers. */
#ifndef KV_BACKUPS_PACE_H
#define KV_BACKUPS_PACE_H

#include <stdint.h>

/* 2026-01-01. A clock that is before it was never set. */
constexpr int64_t KV_PACE_FIRST_US = 1'767'225'600'000'000;
constexpr int64_t KV_PACE_US_PER_REVISION = 2;
/* The pace begins with one step. A cluster that is ahead of the pace gets further ones. */
constexpr int64_t KV_PACE_STEP = 1'000'000'000'000;

static inline int64_t kv_pace_revision(int64_t unix_us)
{
    const int64_t passed_us = unix_us > KV_PACE_FIRST_US ? unix_us - KV_PACE_FIRST_US : 0;

    return KV_PACE_STEP + passed_us / KV_PACE_US_PER_REVISION;
}

#endif
