/* The warnings of a node: what an operator must mend, before it hurts if possible. A status lists
 * them, /metrics counts them by kind, and the log says when each begins and ends. Core thread. */
#ifndef KV_WARNINGS_H
#define KV_WARNINGS_H

#include "server/api/dynamodb/keeper_host.h"
#include "server/node/node.h"
#include "server/security.h"

/* Three of each TLS keeper, six of the options, three of the data, three of tables, seven of
 * delays, one of stalled writes, two of exports, one to spare, and one for the disk of each
 * member. */
enum { KV_WARNINGS_MAX = 29 + KV_MEMBERS_MAX };

/* The text identifies a warning, so it has no figure that changes while the trouble lasts. */
struct kv_warning {
    unsigned kind;
    char text[KV_ERROR_MESSAGE_SIZE];
    char table[KV_DYNAMO_NAME_BYTES_MAX + 1]; /* that the text names; "": none */
    const char *nameless_text;                /* for users who may not know that table */
};

struct kv_warning_list {
    struct kv_warning items[KV_WARNINGS_MAX];
    size_t n;
};

struct kv_warnings {
    const struct kv_config *config;
    const struct kv_security *security;
    const struct kv_server *server; /* the owner sets it before the first look */
    uint64_t memory_bytes;          /* of this process; 0: not known */
    uint64_t fitting_bytes;         /* the data limit that fits this memory */
    uint64_t due_ms;                /* of the next look, by the node's uptime */
    uint64_t period_began_ms;       /* in which delays are compared, likewise */
    struct kv_warning_delay {
        uint64_t before_ns; /* the reason's counter then */
        bool lasts;
    } delays[KV_FLOW_N_REASONS];
    struct kv_warning_list current;
    char *texts[KV_WARNINGS_MAX]; /* of the newest status */
};

/* Borrows config and security. Reads files. */
void kv_warnings_init(struct kv_warnings *warnings,
                      const struct kv_config *config,
                      const struct kv_security *security);
/* Looks for trouble if a second has passed, and fills in status->warnings. */
void kv_warnings_update(struct kv_warnings *warnings,
                        const struct kv_node *node,
                        struct kv_node_status *status);
/* Looks for trouble now, and fills in the texts that this identity may see. They last until the
 * next call of this module. */
void kv_warnings_fill_status(struct kv_warnings *warnings,
                             struct kv_node *node,
                             uint64_t identity,
                             Kv__StatusResult *result);

#endif
