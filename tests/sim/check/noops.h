/* Holds dry runs (server/machine/commands/noop.h) against the log. */
#ifndef KV_SIM_NOOPS_H
#define KV_SIM_NOOPS_H

#include "server/machine/commands/noop.h"
#include "tests/sim/check/checkers.h"

/* As kv_machine_execute(), after a dry run of the request. If that answers, the log must give the
 * same reply. A trace of the dry run makes the state differ from that of the nodes. */
bool noops_execute(struct checkers *checkers,
                   struct kv_machine *machine,
                   const Kv__Request *request,
                   kv_machine_reply_fn fn,
                   void *arg);

#endif
