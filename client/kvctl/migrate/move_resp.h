/* A client of redis, in RESP2, for an import. Commands are collected and sent together. A reply is
 * read item by item: the elements of an array follow its head. Errors are kept in the import. */
#ifndef KV_KVCTL_MOVE_RESP_H
#define KV_KVCTL_MOVE_RESP_H

#include "client/kvctl/migrate/move.h"

struct kvctl_resp {
    struct kvctl_move *move;
    struct kvctl_link link;
    struct kv_buf out;
    int64_t sent_ms;  /* of the last command */
    uint64_t n_pongs; /* unread; they follow the replies of all other commands that were sent */
};

enum kvctl_resp_kind {
    KVCTL_RESP_NONE, /* the import has failed */
    KVCTL_RESP_NIL,
    KVCTL_RESP_ERROR,
    KVCTL_RESP_STRING,
    KVCTL_RESP_INTEGER,
    KVCTL_RESP_ARRAY,
};

struct kvctl_resp_item {
    enum kvctl_resp_kind kind;
    int64_t number;       /* of an integer; the elements of an array */
    struct kv_slice text; /* stays until the next item is read */
};

/* Connects and logs in. `resp` is zeroed or closed, and must be closed after a failure, too. */
void kvctl_resp_open(struct kvctl_resp *resp, struct kvctl_move *move);
void kvctl_resp_close(struct kvctl_resp *resp);
/* Adds a command: the words, which are separated by spaces, and then `last` unless that is NULL. */
void kvctl_resp_add(struct kvctl_resp *resp, const char *words, const struct kv_slice *last);
/* Sends the commands that were added, and returns the next item. Commands may be added only after
 * all earlier replies are read. */
struct kvctl_resp_item kvctl_resp_next(struct kvctl_resp *resp);
/* Fails the import unless the item is of this kind. `command` is for the message. */
bool kvctl_resp_check(struct kvctl_resp *resp,
                      struct kvctl_resp_item item,
                      enum kvctl_resp_kind kind,
                      const char *command);
/* Returns the next item, checked. After a failure it is zero. */
struct kvctl_resp_item
kvctl_resp_expect(struct kvctl_resp *resp, enum kvctl_resp_kind kind, const char *command);
/* Reads so many items, with the elements of those that are arrays. */
void kvctl_resp_skip(struct kvctl_resp *resp, int64_t n);
/* Sends a PING after a silence, so that the server's `timeout` does not close the connection. It
 * reads nothing, so it may be called between the items of a pipeline. */
void kvctl_resp_ping_if_idle(struct kvctl_resp *resp);
/* Reads the replies of these PINGs, as the next command does. No other reply may be unread. */
void kvctl_resp_skip_pongs(struct kvctl_resp *resp);

#endif
