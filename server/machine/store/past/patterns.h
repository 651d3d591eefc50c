/* Patterns of the busy keys: those whose short events are not archived
 * (docs/internals/history/classes.md). All other keys are quiet. The table is part of the state. */
#ifndef KV_MACHINE_PATTERNS_H
#define KV_MACHINE_PATTERNS_H

#include "server/machine/store/past/zones.h"

enum {
    KV_PATTERNS_MAX = 4096,
    KV_PATTERN_PREFIX_BYTES = 112,
    KV_PATTERN_STYLE_BYTES = 16,
    /* Later bytes of a key decide nothing. */
    KV_PATTERN_KEY_BYTES = KV_PATTERN_PREFIX_BYTES + KV_PATTERN_STYLE_BYTES,
    KV_PATTERN_PERIOD_MS = 3600 * 1000,
    KV_PATTERN_PERIOD_BYTES = 64 * 1024, /* with less history in a period, a range is quiet again */
};

/* The revision of a table that is not in use: all keys are busy. */
#define KV_PATTERNS_UNUSED INT64_MAX

/* A style is a set of these bits. It tells what KV_PATTERN_STYLE_BYTES of a key have. */
enum {
    KV_STYLE_DIGITS = 0x01,
    KV_STYLE_LETTERS = 0x0e,    /* a to f, g to z, and capitals */
    KV_STYLE_SEPARATORS = 0xf0, /* ':', '/', '-', and all other bytes */
    KV_STYLE_WORD = 0xf00,      /* the first four once more, before the first separator */
    KV_STYLE_END = 0x1000,      /* the key has fewer bytes */
    KV_STYLES = 0x2000,
};

enum kv_pattern_state {
    KV_PATTERN_ENDED,  /* its keys are quiet after its revision */
    KV_PATTERN_CHOSEN, /* they are busy, but have lost nothing after its revision yet */
    KV_PATTERN_ACTIVE, /* they are busy, and each cut loses their events */
};

/* A key matches if it has the prefix, and its style after that has no other bits. So KV_STYLE_END
 * alone matches one key. */
struct kv_pattern {
    int64_t revision; /* the short events up to here are not archived */
    uint64_t bytes;   /* of history in this period, roughly */
    uint16_t style;
    uint8_t state; /* enum kv_pattern_state */
    uint8_t size;
    uint8_t prefix[KV_PATTERN_PREFIX_BYTES];
};

struct kv_patterns {
    struct kv_pattern *all; /* by ascending prefix; no two have the same */
    size_t n, capacity;
    size_t max;       /* at least 2; tests lower it */
    size_t last;      /* 1 + the pattern of a recent busy event, or 0: a hint, not of the state */
    int64_t revision; /* as that of a pattern, for all keys */
    bool has_news;    /* kv_archive_settle() has work before the next cut */
};

/* What the patterns that meet a span have in sum. */
struct kv_patterns_sum {
    int64_t lost_revision; /* the archive may lack the span's events up to here */
    int64_t busy_revision; /* further cuts lose those up to here */
};

static inline bool kv_patterns_are_used(const struct kv_patterns *patterns)
{
    return patterns->revision != KV_PATTERNS_UNUSED;
}

static inline struct kv_slice kv_pattern_prefix(const struct kv_pattern *pattern)
{
    return kv_slice_of(pattern->prefix, pattern->size);
}

/* Returns the style of the key after so many bytes. */
uint16_t kv_style_of(struct kv_slice key, size_t offset);

void kv_patterns_init(struct kv_patterns *patterns);
void kv_patterns_deinit(struct kv_patterns *patterns);
/* KV_NO_MEMORY. */
int kv_patterns_copy(const struct kv_patterns *patterns,
                     struct kv_patterns *ret_copy) KV_MUST_CHECK;

/* --- reading --- */
/* Tells whether a short event of the key at this revision stays out of the archive. */
bool kv_patterns_have(const struct kv_patterns *patterns, struct kv_slice key, int64_t revision);
/* Makes that question cheap for keys like this one. It changes no answer. */
void kv_patterns_hint(struct kv_patterns *patterns, struct kv_slice key);
struct kv_patterns_sum kv_patterns_sum(const struct kv_patterns *patterns,
                                       const struct kv_key_span *span);

/* --- changing --- */
/* Counts the bytes of a new short event for the key's pattern. False: the key is quiet. */
bool kv_patterns_count(struct kv_patterns *patterns, struct kv_slice key, uint64_t bytes);
/* Makes keys busy: those that begin with so many bytes of this one, and have the style. `base` is
 * the base revision of the store's history. */
void kv_patterns_choose(
    struct kv_patterns *patterns, struct kv_slice key, size_t size, uint16_t style, int64_t base);
/* Gives up the past of one key, up to the revision. */
void kv_patterns_stamp(struct kv_patterns *patterns,
                       struct kv_slice key,
                       int64_t revision,
                       int64_t base);
/* Makes the chosen patterns active. False: there was none. */
bool kv_patterns_activate(struct kv_patterns *patterns);
/* Ends n periods. Active patterns with little history end at the newest revision. Those that have
 * ended by `long_base` are forgotten. */
void kv_patterns_end_periods(struct kv_patterns *patterns,
                             int64_t n,
                             int64_t newest,
                             int64_t long_base);
/* Appends a pattern of a snapshot. False: it does not fit there. */
bool kv_patterns_restore(struct kv_patterns *patterns,
                         const struct kv_pattern *pattern) KV_MUST_CHECK;

void kv_patterns_check_invariants(const struct kv_patterns *patterns);

#endif
