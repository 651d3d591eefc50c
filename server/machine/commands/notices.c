#include "server/machine/commands/notices.h"

#include "proto/keyspace.h"
#include "server/machine/access/rights.h"
#include "server/machine/commands/command.h"
#include "server/machine/state/changes.h"
#include "server/machine/types/stream.h"

/* How a command's event follows from the records that it has made. */
enum {
    REMOVES = 1,  /* the event also precedes the `del` of a collection that became empty */
    EXPIRES = 2,  /* `expire` follows */
    TRIMS = 4,    /* `xtrim` follows */
    REPLACES = 8, /* `new` also precedes it when the key existed */
    REPEATS = 16, /* a key that is written twice has two events */
    NO_DEL = 32,  /* with REMOVES: no `del` follows */
};

struct event {
    char kind; /* 0: redis has no event for the command */
    const char *name;
    unsigned flags;
    const ProtobufCBinaryData *key; /* not NULL: it has the event even if nothing has changed */
};

static unsigned database_of(ProtobufCBinaryData key)
{
    struct kv_slice name = kv_slice_of_proto(key);

    return kv_keyspace_split(&name);
}

bool kv_notices_is_flush(const Kv__Delete *command, bool is_in_progress)
{
    const Kv__KeyRange *range = command->n_ranges > 0 ? command->ranges[0] : NULL;

    if (!range || command->n_keys > 0 || command->only_asks) {
        return false;
    }
    /* Nothing else reports the keys of a gradual deletion. */
    if (is_in_progress) {
        return true;
    }
    if (range->special == KV__KEY_RANGE__SPECIAL__PREFIX) {
        return range->start.len == KV_DATABASE_BYTES && database_of(range->start) > 0;
    }
    return range->special == KV__KEY_RANGE__SPECIAL__ALL ||
           (kv_slice_compare(kv_slice_of_proto(range->start), kv_slice_of("", 1)) <= 0 &&
            kv_slice_has_prefix(kv_slice_of_proto(range->end),
                                kv_slice_of(KV_DATABASE_PREFIX, KV_RESERVED_BYTES)));
}

/* ---------------------------------------------------------------- the events of commands */

static const char *push_name(Kv__ListEnd end)
{
    return end == KV__LIST_END__LIST_LEFT ? "lpush" : "rpush";
}

static const char *pop_name(Kv__ListEnd end)
{
    return end == KV__LIST_END__LIST_LEFT ? "lpop" : "rpop";
}

static const char *store_name(Kv__Combination combination, bool is_sorted)
{
    if (combination == KV__COMBINATION__COMBINE_UNION) {
        return is_sorted ? "zunionstore" : "sunionstore";
    }
    if (combination == KV__COMBINATION__COMBINE_INTERSECTION) {
        return is_sorted ? "zinterstore" : "sinterstore";
    }
    return is_sorted ? "zdiffstore" : "sdiffstore";
}

static const char *span_name(const Kv__ZSetSpan *span)
{
    if (span && span->span_case == KV__ZSET_SPAN__SPAN_SCORES) {
        return "zremrangebyscore";
    }
    return span && span->span_case == KV__ZSET_SPAN__SPAN_MEMBERS ? "zremrangebylex"
                                                                  : "zremrangebyrank";
}

static struct event event_of_put(const Kv__Put *put)
{
    const bool expires = put->expiry_case == KV__PUT__EXPIRY_TTL_MS ||
                         put->expiry_case == KV__PUT__EXPIRY_UNTIL_MS ||
                         put->expiry_case == KV__PUT__EXPIRY_LEASE_ID;

    return (struct event){'$', "set", expires ? EXPIRES : 0, NULL};
}

/* Without a condition it has its event also when the key had this very deadline. */
static struct event event_of_expire(const Kv__Expire *command)
{
    const bool has_condition =
        command->if_endless || command->if_ending || command->if_later || command->if_earlier;

    if (command->expiry_case == KV__EXPIRE__EXPIRY_PERSIST ||
        command->expiry_case == KV__EXPIRE__EXPIRY__NOT_SET) {
        return (struct event){.kind = 'g', .name = "persist"};
    }
    return (struct event){'g', "expire", 0, has_condition ? NULL : &command->key};
}

static struct event event_of_hash_expire(const Kv__HashExpire *command, const Kv__Reply *reply)
{
    enum { DELETED = 2 };

    for (size_t i = 0; i < reply->hash_expire->n_numbers; i++) {
        if (reply->hash_expire->numbers[i] == DELETED) {
            return (struct event){'h', "hdel", REMOVES, NULL};
        }
    }
    return (struct event){
        .kind = 'h',
        .name = command->expiry_case == KV__HASH_EXPIRE__EXPIRY__NOT_SET ? "hpersist" : "hexpire"};
}

static const char *group_name(Kv__GroupAction action)
{
    return action == KV__GROUP_ACTION__GROUP_CREATE ? "xgroup-create"
           : action == KV__GROUP_ACTION__GROUP_MOVE ? "xgroup-setid"
                                                    : "xgroup-destroy";
}

static const char *json_name(Kv__JsonEdit__Operation operation)
{
    static const char *const names[] = {
        [KV__JSON_EDIT__OPERATION__SET] = "json.set",
        [KV__JSON_EDIT__OPERATION__SET_NX] = "json.set",
        [KV__JSON_EDIT__OPERATION__SET_XX] = "json.set",
        [KV__JSON_EDIT__OPERATION__MSET] = "json.mset",
        [KV__JSON_EDIT__OPERATION__MERGE] = "json.merge",
        [KV__JSON_EDIT__OPERATION__DEL] = "json.del",
        [KV__JSON_EDIT__OPERATION__CLEAR] = "json.clear",
        [KV__JSON_EDIT__OPERATION__TOGGLE] = "json.toggle",
        [KV__JSON_EDIT__OPERATION__NUMINCRBY] = "json.numincrby",
        [KV__JSON_EDIT__OPERATION__NUMMULTBY] = "json.nummultby",
        [KV__JSON_EDIT__OPERATION__STRAPPEND] = "json.strappend",
        [KV__JSON_EDIT__OPERATION__ARRAPPEND] = "json.arrappend",
        [KV__JSON_EDIT__OPERATION__ARRINSERT] = "json.arrinsert",
        [KV__JSON_EDIT__OPERATION__ARRPOP] = "json.arrpop",
        [KV__JSON_EDIT__OPERATION__ARRTRIM] = "json.arrtrim",
    };

    return names[operation];
}

#define EVENT(tag, ...)                                   \
    case KV__REQUEST__COMMAND_##tag:                      \
        *ret_event = (struct event){.kind = __VA_ARGS__}; \
        break

/* Of strings and keys. *ret_event stays as it is for other commands, here and below. */
static void find_string_event(const Kv__Request *request, struct event *ret_event)
{
    switch (request->command_case) {
        EVENT(GETSET, '$', "set");
        EVENT(PUT_MANY, '$', "set", REPEATS);
        EVENT(APPEND, '$', "append", 0, &request->append->key);
        EVENT(SET_RANGE, '$', "setrange");
        EVENT(COUNTER_ADD, '$', "incrby", 0, &request->counter_add->key);
        EVENT(BITS, '$', "setbit");
        EVENT(BIT_COMBINE, '$', "set");
        EVENT(HLL_ADD, '$', "pfadd");
        EVENT(HLL_MERGE, '$', "pfadd", 0, &request->hll_merge->key);
        EVENT(JSON_EDIT, 'd', json_name(request->json_edit->operation), REMOVES | NO_DEL);
        EVENT(COPY, 'g', "copy_to", REPLACES);
        EVENT(RESTORE, 'g', "restore", REPLACES);
        EVENT(PERSIST, 'g', "persist");
        EVENT(TOUCH, 0);
    case KV__REQUEST__COMMAND_PUT:
        *ret_event = event_of_put(request->put);
        break;
    case KV__REQUEST__COMMAND_EXPIRE:
        *ret_event = event_of_expire(request->expire);
        break;
    case KV__REQUEST__COMMAND_DECIMAL_ADD:
        *ret_event = request->decimal_add->part_case == KV__DECIMAL_ADD__PART_FIELD
                         ? (struct event){'h', "hincrbyfloat", 0, &request->decimal_add->key}
                         : (struct event){'$', "incrbyfloat", 0, &request->decimal_add->key};
        break;
    default:
        break;
    }
}

static void
find_collection_event(const Kv__Request *request, const Kv__Reply *reply, struct event *ret_event)
{
    switch (request->command_case) {
        EVENT(HASH_SET,
              'h',
              "hset",
              0,
              request->hash_set->if_absent ? NULL : &request->hash_set->key);
        EVENT(HASH_DELETE, 'h', "hdel", REMOVES);
        EVENT(HASH_ADD, 'h', "hincrby", 0, &request->hash_add->key);
        EVENT(LIST_PUSH, 'l', push_name(request->list_push->end));
        EVENT(LIST_POP, 'l', pop_name(request->list_pop->end), REMOVES);
        EVENT(LIST_SET, 'l', "lset", 0, &request->list_set->key);
        EVENT(LIST_INSERT, 'l', "linsert");
        EVENT(LIST_REMOVE, 'l', "lrem", REMOVES);
        EVENT(LIST_TRIM, 'l', "ltrim", REMOVES, &request->list_trim->key);
        EVENT(SORT, 'l', "sortstore");
        EVENT(SET_ADD, 's', "sadd");
        EVENT(SET_REMOVE, 's', "srem", REMOVES);
        EVENT(SET_POP, 's', "spop", REMOVES);
        EVENT(SET_COMBINE, 's', store_name(request->set_combine->combination, false));
        EVENT(ZSET_ADD, 'z', request->zset_add->increment ? "zincr" : "zadd");
        EVENT(ZSET_REMOVE, 'z', "zrem", REMOVES);
        EVENT(ZSET_RANGE, 'z', "zrangestore");
        EVENT(ZSET_POP, 'z', request->zset_pop->greatest ? "zpopmax" : "zpopmin", REMOVES);
        EVENT(ZSET_REMOVE_RANGE, 'z', span_name(request->zset_remove_range->span), REMOVES);
        EVENT(ZSET_COMBINE, 'z', store_name(request->zset_combine->combination, true));
        EVENT(GEO_ADD, 'z', "zadd");
        EVENT(GEO_SEARCH,
              'z',
              request->geo_search->from_radius ? "georadiusstore" : "geosearchstore");
    case KV__REQUEST__COMMAND_HASH_EXPIRE:
        *ret_event = event_of_hash_expire(request->hash_expire, reply);
        break;
    default:
        break;
    }
}

static void
find_stream_event(const Kv__Request *request, const Kv__Reply *reply, struct event *ret_event)
{
    switch (request->command_case) {
        EVENT(STREAM_ADD, 't', "xadd", reply->stream_add->trimmed > 0 ? TRIMS : 0);
        EVENT(STREAM_TRIM, 't', "xtrim");
        EVENT(STREAM_DELETE, reply->stream_delete->count > 0 ? 't' : 0, "xdel");
        EVENT(STREAM_SET, 't', "xsetid", 0, &request->stream_set->key);
        EVENT(STREAM_LOAD, 'g', "restore");
        EVENT(GROUP_SET,
              't',
              group_name(request->group_set->action),
              0,
              reply->group_set->done ? &request->group_set->key : NULL);
        EVENT(GROUP_CONSUMER,
              't',
              request->group_consumer->remove ? "xgroup-delconsumer" : "xgroup-createconsumer");
        EVENT(GROUP_ACK, 0);
    default:
        break;
    }
}
#undef EVENT

/* ---------------------------------------------------------------- from records to notices */

static void name_record(struct kv_machine *machine,
                        const struct event *event,
                        const struct kv_record *record,
                        bool is_new)
{
    if (record->tombstone) {
        if (event->flags & REMOVES) {
            kv_changes_add_notice(machine, record, event->kind, event->name);
        }
        if (!(event->flags & NO_DEL)) {
            kv_changes_add_notice(machine, record, 'g', "del");
        }
        return;
    }
    if (is_new || (event->flags & REPLACES)) {
        kv_changes_add_notice(machine, record, 'n', "new");
    }
    if (event->kind != 0) {
        kv_changes_add_notice(machine, record, event->kind, event->name);
    }
    if (event->flags & EXPIRES) {
        kv_changes_add_notice(machine, record, 'g', "expire");
    }
    if (event->flags & TRIMS) {
        kv_changes_add_notice(machine, record, 't', "xtrim");
    }
}

static void name_records(struct kv_machine *machine, const struct event *event)
{
    const struct kv_record *record = kv_changes_next_unnamed(machine);
    const struct kv_record *first = NULL; /* of the records of one key */

    if (!record && event->key) {
        record = kv_store_peek(&machine->store, kv_slice_of_proto(*event->key));
        if (record) {
            kv_changes_add_notice(machine, record, event->kind, event->name);
        }
        return;
    }
    for (; record; record = kv_changes_next_unnamed(machine)) {
        first = first ? first : record;
        if (!record->superseded || (event->flags & REPEATS)) {
            name_record(machine, event, record, kv_record_is_new(first));
            first = NULL;
        }
    }
}

/* Takes the records of a command with two keys. Returns the newest of `from` and of `to`; false:
 * nothing has changed. */
static bool take_pair(struct kv_machine *machine,
                      ProtobufCBinaryData from,
                      ProtobufCBinaryData to,
                      const struct kv_record *ret_pair[2])
{
    bool has_changed = false;

    while (kv_changes_next_unnamed(machine)) {
        has_changed = true;
    }
    ret_pair[0] = kv_machine_newest_record(machine, kv_slice_of_proto(from));
    ret_pair[1] = kv_machine_newest_record(machine, kv_slice_of_proto(to));
    return has_changed;
}

static void name_rename(struct kv_machine *machine, const Kv__Rename *command)
{
    const bool moves = database_of(command->key) != database_of(command->to);
    const struct kv_record *pair[2];

    if (take_pair(machine, command->key, command->to, pair)) {
        kv_changes_add_notice(machine, pair[1], 'n', "new");
        kv_changes_add_notice(machine, pair[0], 'g', moves ? "move_from" : "rename_from");
        kv_changes_add_notice(machine, pair[1], 'g', moves ? "move_to" : "rename_to");
    }
}

/* The push comes first. A rotation has its events even if the list stays the same. */
static void
name_list_move(struct kv_machine *machine, const Kv__ListMove *command, const Kv__Reply *reply)
{
    const struct event push = {.kind = 'l', .name = push_name(command->to_end)};
    const struct event pop = {'l', pop_name(command->from), REMOVES, NULL};
    const struct kv_record *pair[2];

    if (take_pair(machine, command->key, command->to, pair) || reply->list_move->n_elements > 0) {
        name_record(machine, &push, pair[1], pair[0] != pair[1] && kv_record_is_new(pair[1]));
        name_record(machine, &pop, pair[0], false);
    }
}

static bool is_new_consumer(const struct kv_record *element)
{
    const struct kv_slice name = kv_element_name(element);

    return !element->tombstone && kv_record_is_new(element) &&
           name.size > KV_STREAMS_GROUP_PREFIX_BYTES && name.data[0] == KV_STREAMS_OF_GROUP &&
           name.data[KV_STREAMS_GROUP_PREFIX_BYTES] == KV_STREAMS_CONSUMER;
}

/* A read or a claim of a group has an event only if it creates its consumer. The records of
 * elements precede that of their key. */
static void name_new_consumers(struct kv_machine *machine)
{
    const struct kv_machine_history *history = &machine->store.history;
    uint64_t *next = &machine->store.notices.named_until;
    bool has_created = false;

    while (*next < kv_history_end_sequence(history)) {
        const struct kv_record *record = kv_history_at(history, (*next)++);

        if (has_created && !record->is_element) {
            kv_changes_add_notice(machine, record, 't', "xgroup-createconsumer");
        }
        has_created = record->is_element && (has_created || is_new_consumer(record));
    }
}

void kv_notices_name(struct kv_machine *machine, const Kv__Request *request, const Kv__Reply *reply)
{
    struct event event = {.kind = '$', .name = "set"};

    if (!machine->store.notices.is_wanted || machine->reading) {
        return;
    }
    if (request->command_case == KV__REQUEST__COMMAND_RENAME) {
        name_rename(machine, request->rename);
    } else if (request->command_case == KV__REQUEST__COMMAND_LIST_MOVE) {
        name_list_move(machine, request->list_move, reply);
    } else if (request->command_case == KV__REQUEST__COMMAND_GROUP_READ ||
               request->command_case == KV__REQUEST__COMMAND_GROUP_CLAIM) {
        name_new_consumers(machine);
    } else if (request->command_case == KV__REQUEST__COMMAND_DATABASE_SWAP ||
               (request->command_case == KV__REQUEST__COMMAND_DELETE &&
                kv_notices_is_flush(request->delete_, reply->delete_->in_progress))) {
        machine->store.notices.named_until = kv_history_end_sequence(&machine->store.history);
        kv_changes_add_notice(machine, NULL, 0, NULL);
    } else {
        find_string_event(request, &event);
        find_collection_event(request, reply, &event);
        find_stream_event(request, reply, &event);
        name_records(machine, &event);
    }
}

bool kv_machine_may_read(struct kv_machine *machine, uint64_t identity, struct kv_slice key)
{
    const struct kv_need need = {.kind = KV_NEED_KEY, .rights = KV_RIGHT_READ, .name = key};
    struct kv_caller caller;
    bool may_read;

    kv_caller_open(machine, identity, &caller);
    may_read = caller.mode != KV__AUTH_MODE__AUTH_ON || caller.is_root ||
               (caller.rights && kv_rights_lack(caller.rights, &need) == 0);
    kv_caller_close(&caller);
    return may_read;
}
