/* Users on the Redis port: what the files of the commands share.
 *
 * The machine checks rights to keys and topics. This front only narrows them: by the column `needs`
 * of the table, and by the user's rules. Both use the users that this node has applied. */
#ifndef KV_FRONT_REDIS_ACCESS_H
#define KV_FRONT_REDIS_ACCESS_H

#include "proto/redis/command.h"

/* The user of a client without a login. */
#define KV_REDIS_DEFAULT "default"
#define KV_REDIS_LOADING "LOADING this node waits for a leader, and has not read its users yet"

static inline bool kv_redis_rows_have(const struct kv_redis_rows *rows,
                                      const struct kv_redis_command *command)
{
    const size_t row = kv_redis_command_row(command);

    return rows->bits[row / 64] >> row % 64 & 1;
}

static inline void kv_redis_rows_set(struct kv_redis_rows *rows, size_t row, bool is_set)
{
    const uint64_t bit = 1ULL << row % 64;

    rows->bits[row / 64] = is_set ? rows->bits[row / 64] | bit : rows->bits[row / 64] & ~bit;
}

/* --- rules.c: categories, and rules such as "+@all -flushall" --- */

/* Returns the bit of a category, which is named without its "@"; 0: there is none. */
uint32_t kv_redis_category_find(struct kv_slice name);
uint32_t kv_redis_categories_of(const struct kv_redis_command *command);
/* Finds the rows that the rules take away. */
void kv_redis_rules_deny(const struct kv_redis_host *host,
                         const char *rules,
                         struct kv_redis_rows *ret_denied);
/* Appends a rule, and removes those that it replaces. KV_NOT_FOUND: it names no command or
 * category. KV_TOO_LARGE. */
int kv_redis_rules_add(char rules[KV_REDIS_RULES_BYTES_MAX + 1],
                       struct kv_slice rule) KV_MUST_CHECK;

/* --- access.c --- */

/* Checks the command of a call against the client's user. False: it is answered. */
bool kv_redis_admit(struct kv_redis_call *call) KV_MUST_CHECK;
/* The same of all channels of SUBSCRIBE or PSUBSCRIBE, so that none begins if one is refused. */
bool kv_redis_admit_channels(struct kv_redis_call *call) KV_MUST_CHECK;
/* Whether the client may see every key. */
bool kv_redis_reads_all(const struct kv_redis_client *client);
/* Writes the error for PERMISSION of the store. Any thread. */
void kv_redis_write_refusal(const struct kv_redis_call *call,
                            const char *message,
                            struct kv_redis_out *out);

/* --- connection.c --- */

/* Whether the command is AUTH, or HELLO with AUTH. */
bool kv_redis_logs_in(const struct kv_redis_call *call);

/* --- denials.c: ACL LOG --- */

/* reason: as in struct kv_redis_denial. */
void kv_redis_note_denial(const struct kv_redis_call *call,
                          const char *reason,
                          struct kv_slice object);
void kv_redis_note_wrong_password(const struct kv_redis_call *call, const char *name);

/* --- acl.c --- */

/* Answers that a subcommand of ACL has too many words. */
void kv_redis_acl_arity_error(struct kv_redis_call *call);
/* Asks for a user; `step` gets a UserListResult, or NOT_FOUND. */
void kv_redis_ask_user(struct kv_redis_call *call,
                       char *name,
                       void (*step)(struct kv_redis_call *, const Kv__Reply *));
/* Calls `step` when this node has applied the writes of the dialog, so that its next commands go by
 * the changed users. The reply is of no use. */
void kv_redis_await_users(struct kv_redis_call *call,
                          void (*step)(struct kv_redis_call *, const Kv__Reply *));

#endif
