/* What a command answers with, and how it makes that: memory, limits of a reply, keys and values as
 * the protocol has them. */
#ifndef KV_MACHINE_ANSWER_H
#define KV_MACHINE_ANSWER_H

#include "server/machine/commands/requests.h"
#include "server/machine/state/allowance.h"
#include "server/machine/state/internal.h"
#include "server/machine/store/bounds.h"
#include "server/machine/types/string.h"

/* What a command answers with; filled by its handler, borrows the machine's memory. */
struct kv_answer {
    Kv__Reply reply;
    struct kv_refusal refusal;
    union {
        Kv__PutResult put;
        Kv__GetResult get;
        Kv__AppendResult append;
        Kv__StrLenResult strlen;
        Kv__GetRangeResult get_range;
        Kv__JsonResult json;
        Kv__DeleteResult delete_;
        Kv__ExistsResult exists;
        Kv__CountResult count;
        Kv__RangeResult range;
        Kv__TypeResult type;
        Kv__DoneResult done;
        Kv__ConfigListResult config_list;
        Kv__ConfigGetResult config_get;
        Kv__ConfigSetResult config_set;
        Kv__CounterResult counter;
        Kv__HashGetResult hash_get;
        Kv__HashFieldsResult hash_fields;
        Kv__PresentResult present;
        Kv__NumbersResult numbers;
        Kv__ElementsResult elements;
        Kv__ZSetAddResult zset_add;
        Kv__ZSetScoreResult zset_score;
        Kv__ZSetRankResult zset_rank;
        Kv__ZSetMembersResult zset_members;
        Kv__StreamAddResult stream_add;
        Kv__StreamEntries stream_entries;
        Kv__StreamReadResult stream_read;
        Kv__StreamInfoResult stream_info;
        Kv__StreamDumpResult stream_dump;
        Kv__GroupClaimResult group_claim;
        Kv__GroupPendingResult group_pending;
        Kv__BitsResult bits;
        Kv__GeoResult geo;
        Kv__LimiterResult limiter;
        Kv__TxnResult txn;
        Kv__CompactResult compact;
        Kv__SessionOpenResult session_open;
        Kv__KeyHistoryResult key_history;
        Kv__DigestResult digest;
        Kv__RevisionAtResult revision_at;
        Kv__TtlResult ttl;
        Kv__LeaseResult lease;
        Kv__LeaseKeepAliveResult lease_keep_alive;
        Kv__LeaseInfoResult lease_info;
        Kv__LeaseListResult lease_list;
        Kv__PublishResult publish;
        Kv__TopicListResult topic_list;
        Kv__SubscribersResult subscribers;
        Kv__WhoAmIResult who_am_i;
        Kv__UserSetResult user_set;
        Kv__UserListResult user_list;
        Kv__RoleListResult role_list;
        Kv__QuotaListResult quota_list;
        Kv__ScriptResult script;
        Kv__LibraryListResult library_list;
    } result;
    Kv__KeyValue kv;
};

/* Counts what the command touches, and what it passed over: KV_TOO_LARGE beyond the work limit. */
static inline int KV_MUST_CHECK kv_machine_work(struct kv_machine *machine,
                                                uint64_t n,
                                                struct kv_answer *answer)
{
    return kv_store_work(&machine->store, n, &answer->refusal);
}
/* KV_TOO_LARGE: the versions that the command has made, and `more` bytes, are over what one may
 * make or hold. */
int kv_machine_check_written(struct kv_machine *machine,
                             uint64_t more,
                             struct kv_answer *answer) KV_MUST_CHECK;
void kv_machine_reset_scratch(struct kv_machine *machine);
void kv_answer_init(struct kv_answer *answer);
/* Makes the refusal that came with this status the reply. */
void kv_answer_refuse(struct kv_answer *answer, int status);
/* Tells whether a command has failed for a limit that Redis lacks. */
bool kv_answer_meets_limit(const struct kv_answer *answer, int status);
/* Tells whether a limit has left out elements that the read asked for, at any depth of a
 * transaction. A page with a limit and a cursor is whole at any length. */
bool kv_reply_is_cut(const Kv__Request *request, const Kv__Reply *reply);
/* Returns KV_TOO_LARGE, with the limit that has cut such a reply. */
int kv_reply_refuse_cut(const struct kv_machine *machine,
                        struct kv_answer *answer,
                        const char *advice) KV_MUST_CHECK;
/* Memory for the reply, until the next command. */
static inline void *kv_reply_alloc(struct kv_machine *machine, size_t size)
{
    return kv_store_alloc(&machine->store, size);
}
/* An array for the reply with room for one more than n: itself, or a larger copy. */
static inline void *
kv_reply_grow(struct kv_machine *machine, void *array, size_t n, size_t *capacity, size_t item_size)
{
    return kv_store_grow(&machine->store, array, n, capacity, item_size);
}
/* What a reply may hold; a little less than the frame. */
uint64_t kv_reply_room(const struct kv_machine *machine);
/* KV_TOO_LARGE: the reply does not fit. */
int kv_reply_too_large(const struct kv_machine *machine,
                       struct kv_answer *answer,
                       const char *advice) KV_MUST_CHECK;
static inline void kv_answer_count(struct kv_answer *answer, uint64_t count)
{
    kv__count_result__init(&answer->result.count);
    answer->result.count.count = count;
}
static inline void kv_answer_done(struct kv_answer *answer, bool done)
{
    kv__done_result__init(&answer->result.done);
    answer->result.done.done = done;
}
static inline int KV_MUST_CHECK kv_answer_not_found(struct kv_answer *answer)
{
    return kv_error_set(&answer->refusal.error, KV_NOT_FOUND, "the key does not exist");
}
/* The answer's result is this one. */
#define KV_ANSWER(answer, RESULT, field, member)               \
    ((answer)->reply.result_case = KV__REPLY__RESULT_##RESULT, \
     (answer)->reply.field = &(answer)->result.member)

/* What the record is to the commands for strings: a string's bytes, or a counter's digits. False:
 * neither. Borrows the record or the machine's memory. */
bool kv_record_string(struct kv_machine *machine,
                      const struct kv_record *record,
                      struct kv_string *ret_string);
/* Gives all bytes of a string. Those of a paged one are copied, and count as
 * memory. KV_TOO_LARGE: they exceed the reply limit or the allowance. */
int kv_string_text(struct kv_machine *machine,
                   const struct kv_string *string,
                   struct kv_answer *answer,
                   struct kv_slice *ret_text) KV_MUST_CHECK;
/* The same for part->size bytes from an offset on, which lie within the string. */
int kv_string_part(struct kv_machine *machine,
                   const struct kv_string *string,
                   size_t offset,
                   struct kv_answer *answer,
                   struct kv_slice *part) KV_MUST_CHECK;
/* Returns the bytes that the record's value takes in a list of keys: none of a long string. */
static inline size_t kv_listed_size(const struct kv_record *record)
{
    return kv_record_length(record) <= KV_VALUE_BYTES_MAX ? kv_record_length(record) : 0;
}
/* As kv_record_string(), and gives the bytes as a list has them. The caller bounds their sum. */
bool kv_record_text(struct kv_machine *machine,
                    const struct kv_record *record,
                    struct kv_slice *ret_text);
/* What it is to those for counters: a counter's number, or that of a string of digits. */
bool kv_record_number(const struct kv_machine *machine,
                      const struct kv_record *record,
                      int64_t *ret_number);
/* Fills metadata, and unless keys_only a string's value, as kv_record_text() gives it. */
void kv_key_value_fill(struct kv_machine *machine,
                       Kv__KeyValue *kv,
                       const struct kv_record *record,
                       bool keys_only);
/* The same for the reply of the running command, whose rule must let it read the key. */
static inline void kv_answer_key_value(struct kv_machine *machine,
                                       Kv__KeyValue *kv,
                                       const struct kv_record *record,
                                       bool keys_only)
{
    kv_cover_assert(&machine->store.cover, kv_record_key(record), KV_TOUCH_ANSWER);
    kv_key_value_fill(machine, kv, record, keys_only);
}

/* Counts the live keys of a range. *ret_first: the rank of its first key. */
uint64_t
kv_count_keys(const struct kv_machine *machine, const Kv__KeyRange *range, uint64_t *ret_first);

/* Scratch arrays with room for n. */
void kv_machine_reserve_kvs(struct kv_machine *machine, size_t n);
void kv_machine_reserve_records(struct kv_machine *machine, size_t n);

#endif
