/* The lines of the audit log (docs/operations/audit.md). No line holds a value or a secret, and no
 * client can forge a line or a field. Any thread. */
#ifndef KV_NET_AUDIT_H
#define KV_NET_AUDIT_H

#include "proto/needs.h"
#include "server/net/usage/audit_log.h"

/* These stand for a user. No name of a user has a space. */
#define KV_AUDIT_NO_LOGIN "no login"
#define KV_AUDIT_UNKNOWN_USER "unknown user"
#define KV_AUDIT_ADMINISTRATOR "local administrator"
#define KV_AUDIT_LINK "linked shard"

/* A client. */
struct kv_audit_source {
    const char *user;    /* of an existing user, or one of the above */
    const char *address; /* host:port */
    const char *protocol;
    bool is_audited; /* a role of the user has `audit` */
};

/* What a line shows of a key, a range or a topic. */
struct kv_audit_name {
    const char *field; /* static; NULL: there is no name */
    bool has_end;
    size_t size, end_size; /* before they were cut */
    uint8_t start[KV_AUDIT_KEY_BYTES], end[KV_AUDIT_KEY_BYTES];
};

struct kv_audit_event {
    const char *command;
    const Kv__Request *request;       /* valid; NULL: there is none, or it is gone */
    const struct kv_audit_name *name; /* without a request; may be NULL */
    unsigned code;
    bool is_refusal;
    bool is_privileged; /* without a request: a front has run what needs `operate` or root */
    int64_t revision;   /* 0: not known */
    const char *reason; /* of a refusal; may be NULL */
};

/* Is the code one of a missing login, a missing right or a quota? */
static inline bool kv_audit_is_refusal(unsigned code)
{
    return code == KV__CODE__PERMISSION || code == KV__CODE__UNAUTHENTICATED ||
           code == KV__CODE__QUOTA;
}
/* Does the request need `operate` or root, or change a password? */
bool kv_audit_is_privileged(const Kv__Request *request);
/* Copies the first name of a valid request. */
void kv_audit_name_of(const Kv__Request *request, struct kv_audit_name *ret_name);

/* Adds the lines of a refusal, of a privileged request, or of a request of an audited user. Other
 * events have none. */
void kv_audit_add(struct kv_audit_log *log,
                  const struct kv_audit_source *source,
                  const struct kv_audit_event *event);
/* method: static, as "password". code: of the answer. */
void kv_audit_add_login(struct kv_audit_log *log,
                        const struct kv_audit_source *source,
                        const char *method,
                        unsigned code);

#endif
