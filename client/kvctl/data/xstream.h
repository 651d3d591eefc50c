/* Inside kvctl: what the commands of stream keys (commands_xstream.c) and of their groups
 * (commands_xgroup.c) share. */
#ifndef KV_KVCTL_XSTREAM_H
#define KV_KVCTL_XSTREAM_H

#include "client/kvctl/data/data.h"
#include "client/lib/commands/xstream.h"

#define KVCTL_ENTRIES_HELP                                                                    \
    "Text: an entry per line, with its id and each FIELD=VALUE, separated by tabs. --output " \
    "value "                                                                                  \
    "prints the values."

/* Reads --block; the call gets that much longer for its answer. An enum kvctl_exit. */
int kvctl_xblock(struct kvctl_call *call, uint64_t *ret_ms);

/* Prints entries into the open list, with the key unless it is NULL. */
void kvctl_show_xentries(struct kvctl_call *call,
                         const ProtobufCBinaryData *key,
                         Kv__StreamEntry *const *entries,
                         size_t n);
/* Prints the result of StreamRead or GroupRead. Without entries: (nil), KVCTL_NOT_MET. */
int kvctl_show_xread(struct kvctl_call *call, const Kv__Reply *reply);

#endif
