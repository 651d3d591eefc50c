/* The APIs of the client port. */
#ifndef KV_SERVER_APIS_H
#define KV_SERVER_APIS_H

#include "server/net/api.h"

/* Ends with NULL. */
extern const struct kv_api *const kv_apis[];

#endif
