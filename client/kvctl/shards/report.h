/* Inside kvctl: the report of the trial, for other commands than `shard report`. */
#ifndef KV_KVCTL_SHARDS_REPORT_H
#define KV_KVCTL_SHARDS_REPORT_H

#include "client/kvctl/shards/shards.h"

/* Prints the report to standard error, unless it is empty. A failure is a warning. */
void kvctl_shards_warn_of_report(struct kvctl_shards *shards);

#endif
