/* What the files of the commands share: the table of commands, checks of requests, handlers. */
#ifndef KV_MACHINE_COMMAND_H
#define KV_MACHINE_COMMAND_H

#include "common/text/quote.h"
#include "server/machine/commands/answer.h"

typedef int (*kv_validate_fn)(const Kv__Request *request,
                              const struct kv_machine_settings *settings,
                              struct kv_error *ret_error);
typedef int (*kv_run_fn)(struct kv_machine *machine,
                         const Kv__Request *request,
                         struct kv_answer *answer);

/* How the machine serves a command. */
struct kv_command {
    kv_validate_fn validate; /* 0 or a negative status with ret_error; NULL: there is no such
                                command */
    /* 0 or a negative status with answer->refusal. What a write that fails has changed by then is
     * taken back by the caller. NULL: no reply of the machine's answers the command. */
    kv_run_fn run;
    bool overdraws; /* KV_OVERDRAWS */
};
const struct kv_command *kv_command_find(const Kv__Request *request);
/* Runs such a command, with kv_machine_note_overdraft(). */
int kv_command_overdraw(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_answer *answer) KV_MUST_CHECK;

static inline int kv_command_run(const struct kv_command *command,
                                 struct kv_machine *machine,
                                 const Kv__Request *request,
                                 struct kv_answer *answer)
{
    return (command->overdraws ? kv_command_overdraw : command->run)(machine, request, answer);
}

/* Each command of proto/commands.h has kv_validate_NAME and kv_run_NAME, in the file of its group.
 */
#define KV_DECLARE_COMMAND(name, ...)                                  \
    int kv_validate_##name(const Kv__Request *request,                 \
                           const struct kv_machine_settings *settings, \
                           struct kv_error *ret_error);                \
    int kv_run_##name(                                                 \
        struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer);
KV_COMMAND_MAP(KV_DECLARE_COMMAND)
#undef KV_DECLARE_COMMAND
/* Defines kv_validate_NAME of a command of which nothing can be told without the state. */
#define KV_VALIDATE_NOTHING(name)                                      \
    int kv_validate_##name(const Kv__Request *request,                 \
                           const struct kv_machine_settings *settings, \
                           struct kv_error *ret_error)                 \
    {                                                                  \
        (void)request;                                                 \
        (void)settings;                                                \
        (void)ret_error;                                               \
        return 0;                                                      \
    }

/* Defines kv_validate_NAME of a command of which only the key can be wrong. */
#define KV_VALIDATE_KEY(name)                                          \
    int kv_validate_##name(const Kv__Request *request,                 \
                           const struct kv_machine_settings *settings, \
                           struct kv_error *ret_error)                 \
    {                                                                  \
        return kv_check_key(request->name->key, settings, ret_error);  \
    }

/* Returns the work of one page, or of one batch of a lease's keys. It is the work limit, unless
 * that is too high for the memory of a page. */
uint64_t kv_page_elements(const struct kv_machine *machine);

/* --- check.c: what can be told of a request without the state --- */
int kv_check_key(ProtobufCBinaryData key,
                 const struct kv_machine_settings *settings,
                 struct kv_error *ret_error) KV_MUST_CHECK;
/* Returns the settings for a grant or a quota, whose prefixes do not follow key-limit: all grants
 * of a user must fit one item of a snapshot. */
static inline struct kv_machine_settings kv_with_short_keys(struct kv_machine_settings settings)
{
    settings.key_bytes = KV_KEY_BYTES_MAX;
    return settings;
}
int kv_check_value(ProtobufCBinaryData value,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* Checks the value, and that it fits one element together with the name. */
int kv_check_field(ProtobufCBinaryData name,
                   ProtobufCBinaryData value,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* Checks one or more keys. */
int kv_check_keys(const ProtobufCBinaryData *keys,
                  size_t n,
                  const char *what,
                  const struct kv_machine_settings *settings,
                  struct kv_error *ret_error) KV_MUST_CHECK;
int kv_check_distinct(const ProtobufCBinaryData *names,
                      size_t n,
                      const char *what,
                      struct kv_error *ret_error) KV_MUST_CHECK;
int kv_check_range(const Kv__KeyRange *range,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error) KV_MUST_CHECK;
int kv_check_bound(ProtobufCBinaryData bound,
                   const char *what,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* Checks one or more fields or members, as `what` says. Before version 7 they are like keys. */
int kv_check_names(const ProtobufCBinaryData *names,
                   size_t n,
                   const char *what,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* The same of names that are applied one after the other. Before version 7 none comes twice. */
int kv_check_names_in_order(const ProtobufCBinaryData *names,
                            size_t n,
                            const char *what,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error) KV_MUST_CHECK;
int kv_check_cursor(ProtobufCBinaryData cursor,
                    const struct kv_machine_settings *settings,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Of the members of a sorted set: it may start with the empty name. */
int kv_check_members_range(const Kv__KeyRange *range,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error) KV_MUST_CHECK;
/* first..last, both included, negative ones from the end, as [*ret_from, *ret_to) of size. */
void kv_clamp_range(
    uint64_t size, int64_t first, int64_t last, uint64_t *ret_from, uint64_t *ret_to);
/* What a set or sorted set is made of. */
struct kv_sources {
    Kv__Combination combination;
    const ProtobufCBinaryData *keys;
    size_t n_keys;
    ProtobufCBinaryData store; /* empty: nowhere */
};
int kv_check_sources(const struct kv_sources *sources,
                     const struct kv_machine_settings *settings,
                     struct kv_error *ret_error) KV_MUST_CHECK;

/* --- access.c --- */
/* Finds the user of an identity; closed by kv_caller_close(). */
void kv_caller_open(struct kv_machine *machine, uint64_t identity, struct kv_caller *ret_caller);
void kv_caller_close(struct kv_caller *caller);
/* Returns the keys that the caller may read; NULL: all. */
const struct kv_spans *kv_caller_readable(const struct kv_caller *caller);
/* Checks a valid request of machine->caller. KV_UNAUTHENTICATED, KV_PERMISSION. */
int kv_access_check(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* The same for a lease that the request finds in the state, or names among many. */
int kv_access_check_lease(struct kv_machine *machine,
                          const Kv__Request *request,
                          int64_t lease_id,
                          struct kv_error *ret_error) KV_MUST_CHECK;
/* Returns whether a list shows the lease to machine->caller. */
bool kv_access_sees_lease(struct kv_machine *machine, const struct kv_machine_lease *lease);
/* As kv_session_find_live() for machine->caller, who becomes the owner of a session without one.
 * Also KV_UNAUTHENTICATED. */
int kv_access_session(struct kv_machine *machine,
                      uint64_t session_id,
                      struct kv_sessions_one **ret_one,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* Gives a session without an owner to machine->caller. */
void kv_access_adopt_session(struct kv_machine *machine, struct kv_sessions_one *one);
/* Checks that machine->caller may take one more of those that are left. KV_BUSY. */
enum kv_shared_limit { KV_SHARED_SESSIONS, KV_SHARED_LEASES };
int kv_access_check_share(const struct kv_machine *machine,
                          enum kv_shared_limit limit,
                          struct kv_refusal *refusal) KV_MUST_CHECK;

/* --- role.c: what users, roles and quotas share --- */
struct kv_grants {
    Kv__Grant **grants;
    size_t n;
};
/* Both take NULL as no change. */
int kv_check_grant_change(const Kv__GrantChange *change,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error) KV_MUST_CHECK;
/* Replaces *grants by a changed copy, which lives until the next command. KV_NOT_FOUND,
 * KV_TOO_LARGE. */
int kv_change_grants(struct kv_machine *machine,
                     const Kv__GrantChange *change,
                     struct kv_grants *grants,
                     struct kv_error *ret_error) KV_MUST_CHECK;
/* A user or role that a command names, and its table. */
struct kv_presence {
    const char *what;
    const char *name;
    bool is_there, if_absent, if_present;
    size_t n, most;
};
/* KV_EXISTS, KV_NOT_FOUND, KV_TOO_LARGE. */
int kv_check_presence(const struct kv_presence *presence, struct kv_error *ret_error) KV_MUST_CHECK;
/* KV_TOO_LARGE: the record does not fit in the place of one of former_size bytes (0: none). */
int kv_check_users_room(const struct kv_machine *machine,
                        const ProtobufCMessage *record,
                        size_t former_size,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* What is left of a reply that lists messages. */
struct kv_list_room {
    uint64_t limit; /* 0: none */
    uint64_t bytes;
    uint64_t n;
};
/* Takes the room for one more, if it is there; the first always fits. */
bool kv_list_has_room(struct kv_list_room *room, size_t size);

/* --- user.c --- */
int kv_check_rate(uint64_t per_s, struct kv_error *ret_error) KV_MUST_CHECK;

/* --- quota.c --- */
/* KV_QUOTA: the changes since that point have raised an amount above its limit. */
int kv_check_quotas(struct kv_machine *machine,
                    const struct kv_store_point *since,
                    struct kv_refusal *refusal) KV_MUST_CHECK;

/* --- cache.c --- */
/* The reads between these two calls count as uses, if the cache needs them. */
void kv_cache_begin_command(struct kv_machine *machine, const Kv__Request *request);
void kv_cache_end_command(struct kv_machine *machine);
/* Notes each key that a request names, for one that does not run between those calls. */
void kv_cache_note_named_keys(struct kv_machine *machine, const Kv__Request *request);
void kv_cache_end_entry(struct kv_machine *machine);
/* Returns the answer to Range.with_use, or NULL. */
Kv__KeyUse *kv_cache_describe_use(struct kv_machine *machine, const Kv__Range *range);
/* Notes a range of one key as a read of it. A longer range uses none of its keys. */
void kv_cache_note_range(struct kv_machine *machine, const Kv__Range *range);

/* --- generic.c --- */
/* Counts the work of a walk that the command is about to make, and adds its keys to *n, until there
 * are `limit` (0: all). walk->fn gets each key, and changes nothing. KV_TOO_LARGE, KV_BUSY. */
struct kv_walk;
int kv_survey_walk(struct kv_machine *machine,
                   const struct kv_walk *walk,
                   uint64_t limit,
                   size_t *n,
                   struct kv_answer *answer) KV_MUST_CHECK;

/* --- range.c --- */
/* Counts as Range does with count_only: it leaves keys out by rights and slots. */
int kv_count_filtered(struct kv_machine *machine,
                      const Kv__Count *count,
                      struct kv_answer *answer,
                      uint64_t *ret_count) KV_MUST_CHECK;

/* --- expiry.c --- */
/* What can be told of a ttl, or lease, that is asked for: KV_INVALID. */
int kv_check_ttl_given(uint64_t ttl_ms, struct kv_error *ret_error) KV_MUST_CHECK;
int kv_check_lease_id(int64_t lease_id,
                      const struct kv_machine_settings *settings,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* KV_OUT_OF_BOUNDS: beyond the setting; 0 (none) is not. */
int kv_check_ttl(const struct kv_machine *machine,
                 uint64_t ttl_ms,
                 struct kv_answer *answer) KV_MUST_CHECK;
/* When something of this ttl ends; of 0: 0, never. */
int64_t kv_ttl_end_ms(const struct kv_machine *machine, uint64_t ttl_ms);
/* Converts a Unix time to the cluster time of an expiry, or to KV_END_PASSED. As kv_check_ttl(). */
enum { KV_END_PASSED = -1 };
int kv_until_end_ms(const struct kv_machine *machine,
                    uint64_t until_ms,
                    struct kv_answer *answer,
                    int64_t *ret_end_ms) KV_MUST_CHECK;
/* Returns the cluster time of the entry; for a read, that of the leader when it was confirmed. */
static inline int64_t kv_present_ms(const struct kv_machine *machine)
{
    return machine->read_time_ms > machine->cluster_time_ms ? machine->read_time_ms
                                                            : machine->cluster_time_ms;
}
/* Until then; 1 at least. */
int64_t kv_remaining_ms(const struct kv_machine *machine, int64_t end_ms);

/* --- lease.c --- */
/* KV_NOT_FOUND: no such lease, or it has ended. */
int kv_lease_find_live(const struct kv_machine *machine,
                       int64_t lease_id,
                       struct kv_machine_lease **ret_lease,
                       struct kv_error *ret_error) KV_MUST_CHECK;

/* --- bits.c --- */
/* Returns the bytes that a string needs for the fields which the valid command writes. */
uint64_t kv_bits_reach(const Kv__Bits *command);

/* --- string.c --- */
/* KV_WRONG_TYPE: the key is something else. */
int kv_get_string(struct kv_machine *machine,
                  struct kv_slice key,
                  int64_t revision,
                  struct kv_string *ret_string,
                  struct kv_answer *answer) KV_MUST_CHECK;
/* The same after kv_check_keys_at(). */
int kv_read_string(struct kv_machine *machine,
                   ProtobufCBinaryData key,
                   int64_t revision,
                   struct kv_string *ret_string,
                   struct kv_answer *answer) KV_MUST_CHECK;
/* Returns the digest of a value, and counts its work. The caller checks the work limit. */
uint64_t kv_digest_value(struct kv_machine *machine, const struct kv_string *string);
/* Fills answer->kv with the key and its whole value. As kv_string_text(). */
int kv_answer_string(struct kv_machine *machine,
                     const struct kv_string *string,
                     struct kv_answer *answer) KV_MUST_CHECK;
/* Describes an edit that writes n_bytes, and leaves a string of at least `end` bytes. */
struct kv_string_edit kv_plan_edit(struct kv_machine *machine,
                                   struct kv_slice key,
                                   const struct kv_string *before,
                                   uint64_t end,
                                   size_t n_bytes);
/* KV_TOO_LARGE: no edit may leave a string of this size. */
int kv_check_edited_size(const struct kv_machine *machine,
                         uint64_t size,
                         struct kv_answer *answer) KV_MUST_CHECK;
/* KV_TOO_LARGE: above the setting value-limit. */
int kv_check_value_size(const struct kv_machine *machine,
                        uint64_t size,
                        struct kv_answer *answer) KV_MUST_CHECK;
void kv_put_string(struct kv_machine *machine,
                   struct kv_slice key,
                   struct kv_slice value,
                   const struct kv_life *life);
/* Commits the next version of a live key of any type, with the same value. */
void kv_put_same_value(struct kv_machine *machine,
                       const struct kv_record *record,
                       const struct kv_life *life);

/* --- hash.c --- */
struct kv_collection;
/* As kv_collection_open(). */
int kv_open_hash(struct kv_machine *machine,
                 ProtobufCBinaryData key,
                 int64_t revision,
                 struct kv_answer *answer,
                 struct kv_collection *ret_hash) KV_MUST_CHECK;

/* --- zset.c --- */
/* As kv_collection_open(). */
int kv_open_zset(struct kv_machine *machine,
                 ProtobufCBinaryData key,
                 int64_t revision,
                 struct kv_answer *answer,
                 struct kv_collection *ret_zset) KV_MUST_CHECK;

/* --- random.c --- */
/* Returns a number for the running operation; within a write the same on all nodes. */
uint64_t kv_random_seed(struct kv_machine *machine);
/* Positions in a collection, chosen by chance. */
struct kv_choice {
    uint64_t n;   /* wanted, 0: one; afterwards: chosen */
    bool repeats; /* a position may come twice; otherwise they ascend */
    const uint64_t *positions;
};
/* Chooses among `length` positions; within a write all nodes choose alike. KV_TOO_LARGE. */
int kv_choose(struct kv_machine *machine,
              uint64_t length,
              struct kv_choice *choice,
              struct kv_answer *answer) KV_MUST_CHECK;

/* --- zset_combine.c --- */
struct kv_machine_zset_item;
/* Replaces the key by a sorted set of these members, and answers with their number. KV_TOO_LARGE.
 */
int kv_store_zset(struct kv_machine *machine,
                  ProtobufCBinaryData key,
                  const struct kv_machine_zset_item *members,
                  size_t n,
                  struct kv_answer *answer) KV_MUST_CHECK;

/* --- set.c --- */
/* Answers with the names in a hash or set behind `after`, at most `limit`; 0: what one reply holds.
 */
int kv_collect_names(struct kv_machine *machine,
                     struct kv_collection *map,
                     struct kv_slice after,
                     uint64_t limit,
                     struct kv_answer *answer) KV_MUST_CHECK;

/* --- watch.c --- */
/* Of a watch or a subscription. */
int kv_check_progress(uint64_t progress_ms, struct kv_error *ret_error) KV_MUST_CHECK;

/* --- compare.c --- */
int kv_check_compare(const Kv__Compare *compare,
                     const struct kv_machine_settings *settings,
                     struct kv_error *ret_error) KV_MUST_CHECK;
/* Of the state as it is now. KV_TOO_LARGE: the work limit. */
int kv_compare(struct kv_machine *machine,
               const Kv__Compare *compare,
               struct kv_answer *answer,
               bool *ret_holds) KV_MUST_CHECK;

/* --- txn.c --- */
/* Runs before a write that is a transaction. A long MULTI borrows what the data limit has free, and
 * history gives way to it. */
void kv_prepare_txn(struct kv_machine *machine, const Kv__Txn *txn);
/* Runs a valid request as an operation of a transaction with each_alone: its failure is taken back,
 * and is its reply. Fails itself only when a read on trial gives up. */
int kv_run_alone(struct kv_machine *machine,
                 const Kv__Request *request,
                 struct kv_answer *answer) KV_MUST_CHECK;

/* --- answer.c --- */
/* CountResult.outcomes. */
enum kv_outcome { KV_OUTCOME_ABSENT = -1, KV_OUTCOME_DELETED = 1, KV_OUTCOME_KEPT };
/* Begins the result of a deletion, with room for n outcomes; 0: it lists none. KV_TOO_LARGE. */
int kv_begin_outcomes(struct kv_machine *machine, size_t n, struct kv_answer *answer) KV_MUST_CHECK;
void kv_add_outcome(struct kv_answer *answer, enum kv_outcome outcome);
/* Runs a command for machine->caller and gives its reply, whatever becomes of it. False: it was a
 * read on trial, which has given up. */
bool kv_machine_answer(struct kv_machine *machine,
                       const Kv__Request *request,
                       enum kv_command_class cls,
                       kv_machine_reply_fn fn,
                       void *arg);

/* --- session.c --- */
/* What can be told of a stamp without the state. */
int kv_stamp_validate(const Kv__Request *request,
                      enum kv_command_class cls,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* A write with a stamp: runs it, or gives the answer of the time when it was run. False: it waits.
 */
bool kv_execute_stamped(struct kv_machine *machine,
                        const Kv__Request *request,
                        kv_machine_reply_fn fn,
                        void *arg);
/* Ends the sessions whose deadline is reached, by (deadline, id), a bounded number. */
void kv_session_expire(struct kv_machine *machine);
/* Frees the session, and ends its waiting pops. */
void kv_session_remove(struct kv_machine *machine, struct kv_sessions_one *one);
/* Keeps the answer of a sequence that is not done yet and not acknowledged. */
void kv_session_keep(struct kv_machine *machine,
                     struct kv_sessions_one *one,
                     uint64_t sequence,
                     uint64_t command_hash,
                     Kv__Reply *reply);
/* KV_INVALID, KV_SESSION_EXPIRED. */
int kv_session_find_live(struct kv_machine *machine,
                         uint64_t id,
                         struct kv_sessions_one **ret_one,
                         struct kv_error *ret_error) KV_MUST_CHECK;

/* --- wait.c --- */
/* A pop that has to wait, of a sequence that is not done: 1: it waits, as a try before or from now
 * on; 0: it is to be run; else KV_INVALID, KV_BUSY. */
int kv_wait_start(struct kv_machine *machine,
                  const Kv__Request *request,
                  uint64_t command_hash,
                  struct kv_error *ret_error) KV_MUST_CHECK;
/* Which key a pop takes from: the first of them that holds something. One that may wait leaves what
 * is for others. */
int kv_pop_choose(struct kv_machine *machine,
                  const Kv__Request *request,
                  struct kv_answer *answer,
                  ProtobufCBinaryData *ret_key) KV_MUST_CHECK;
/* What can be told of a pop's keys and its time without the state. */
int kv_pop_check_keys(const Kv__Request *request,
                      const struct kv_machine_settings *settings,
                      struct kv_error *ret_error) KV_MUST_CHECK;
int kv_pop_check_time(const Kv__Request *request,
                      const struct kv_machine_settings *settings,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* Returns whether the queue's key has an answer for its waiters. */
bool kv_wait_is_due(struct kv_store *store, const struct kv_waiters_queue *queue);
/* Answers those that wait for keys which have got something for them: a bounded number. */
void kv_wait_serve(struct kv_machine *machine);
/* Ends those whose deadline is reached, a bounded number. */
void kv_wait_expire(struct kv_machine *machine);
/* Ends those of the session up to the sequence that it has acknowledged: nobody wants them. */
void kv_wait_acknowledged(struct kv_machine *machine, const struct kv_sessions_one *one);
/* Ends those of a session that ends. */
void kv_wait_session_ended(struct kv_machine *machine, uint64_t session_id);

#endif
