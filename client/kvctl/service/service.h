/* Inside kvctl: the commands that give a service its configuration, as a file or as variables. */
#ifndef KV_KVCTL_SERVICE_H
#define KV_KVCTL_SERVICE_H

#include "client/kvctl/cli/cli.h"

int kvctl_run_render(struct kvctl *kvctl);
int kvctl_run_service(struct kvctl *kvctl);

#endif
