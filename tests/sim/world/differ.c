#include "tests/sim/world/differ.h"

#include "server/machine/state/internal.h"

void differ_by(struct kv_machine *machine, uint64_t hash_error)
{
    /* Not the sum over the keys: a Digest would tell the error to a client. */
    machine->leases.hash += hash_error;
}
