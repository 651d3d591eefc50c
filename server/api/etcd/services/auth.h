/* What the files of the service Auth share: auth.c has the mode, the login and the table,
 * auth_users.c the users, and auth_roles.c the roles. The state machine checks every right. */
#ifndef KV_FRONT_ETCD_AUTH_H
#define KV_FRONT_ETCD_AUTH_H

#include "server/api/etcd/services/service.h"

/* The name of the built-in role, and of the user that etcd wants to have it. */
#define KV_ETCD_ROOT "root"

/* The tags of commands. */
enum kv_etcd_auth_step { KV_ETCD_AUTH_READ, KV_ETCD_AUTH_SELF, KV_ETCD_AUTH_WRITE };

/* Names that a call collects page by page, in its kept memory. */
struct kv_etcd_names {
    char **names;
    size_t count;
};

/* Answers with the method's response, which has only a header. */
void kv_etcd_auth_done(struct kv_net_call *call, const Kv__Reply *reply);
/* Submits a WhoAmI with the tag KV_ETCD_AUTH_SELF. */
void kv_etcd_auth_ask_self(struct kv_net_call *call);
/* Submits a UserList with the tag KV_ETCD_AUTH_READ. */
void kv_etcd_auth_ask_users(struct kv_net_call *call, const char *name, const char *cursor);
/* Returns a copy that lives as long as the call. NULL has ended the call. */
char *kv_etcd_auth_keep(struct kv_net_call *call, const char *text) KV_MUST_CHECK;
/* Makes room for so many more names. False has ended the call. */
bool kv_etcd_names_reserve(struct kv_net_call *call,
                           struct kv_etcd_names *names,
                           size_t more) KV_MUST_CHECK;
/* Adds a copy, for which there is room. False has ended the call. */
bool kv_etcd_names_add(struct kv_net_call *call,
                       struct kv_etcd_names *names,
                       const char *name) KV_MUST_CHECK;
void kv_etcd_names_sort(struct kv_etcd_names *names);

/* The handlers `message` and `reply` of a method. */
#define KV_ETCD_AUTH_HANDLERS(name)                                                           \
    void kv_etcd_##name##_message(struct kv_net_call *call, const ProtobufCMessage *message); \
    void kv_etcd_##name##_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)

KV_ETCD_AUTH_HANDLERS(user_add);
KV_ETCD_AUTH_HANDLERS(user_get);
KV_ETCD_AUTH_HANDLERS(user_list);
KV_ETCD_AUTH_HANDLERS(user_delete);
KV_ETCD_AUTH_HANDLERS(user_change_password);
KV_ETCD_AUTH_HANDLERS(user_grant_role);
KV_ETCD_AUTH_HANDLERS(user_revoke_role);
KV_ETCD_AUTH_HANDLERS(role_add);
KV_ETCD_AUTH_HANDLERS(role_get);
KV_ETCD_AUTH_HANDLERS(role_list);
KV_ETCD_AUTH_HANDLERS(role_delete);
KV_ETCD_AUTH_HANDLERS(role_grant_permission);
KV_ETCD_AUTH_HANDLERS(role_revoke_permission);

/* Tells whether the user has the role. */
bool kv_etcd_auth_has_role(const Kv__User *user, const char *role);

#endif
