/* Quotas, checked by counting all keys again after each step of the log. The limits come from the
 * commands of the log, not from the machine. */
#ifndef KV_TESTS_SIM_AMOUNTS_H
#define KV_TESTS_SIM_AMOUNTS_H

#include "server/machine/machine.h"
#include "tests/sim/check/checkers.h"

enum { AMOUNTS_QUOTAS_MAX = 16, AMOUNTS_PREFIX_BYTES = 16, AMOUNTS_KINDS = 3 };

/* Keys, bytes and leased keys of a prefix. */
struct amounts_quota {
    uint8_t prefix[AMOUNTS_PREFIX_BYTES];
    size_t prefix_size;
    uint64_t limits[AMOUNTS_KINDS];
    uint64_t used[AMOUNTS_KINDS];
    bool is_counted; /* by the machine; until then the limits hold for a part of the keys */
};

/* Zero-initialise. */
struct amounts {
    struct amounts_quota quotas[AMOUNTS_QUOTAS_MAX];
    size_t n;
};

/* Applies a QuotaSet that was answered OK. */
void amounts_set(struct amounts *amounts, const Kv__QuotaSet *set);
bool amounts_has_limit(const struct amounts *amounts);
/* Counts, and demands the same amounts of the machine. is_write: a command made all changes since
 * the last count, so no amount may have risen above its limit. */
void amounts_count(struct amounts *amounts,
                   const struct kv_machine *machine,
                   bool is_write,
                   struct checkers *checkers);

#endif
