/* What a key holds, of any type, as one message: dump and restore. */
#include "proto/keyspace.h"
#include "server/machine/commands/command.h"
#include "server/machine/types/list.h"
#include "server/machine/types/map.h"
#include "server/machine/types/zset.h"

#include <math.h>

/* Bytes of an element on the wire besides its name and value, at most. */
enum { ELEMENT_OVERHEAD_BYTES = 24 };

/* ---------------------------------------------------------------- dump */

KV_VALIDATE_KEY(dump)

struct dump {
    struct kv_machine *machine;
    struct kv_answer *answer;
    struct kv_collection collection;
    Kv__Content *content;
    size_t n;       /* elements */
    uint64_t bytes; /* of the reply */
};

static int too_large(const struct dump *dump)
{
    return kv_reply_too_large(dump->machine, dump->answer, "read the key in pieces");
}

static void dump_hash(struct dump *dump)
{
    Kv__FieldContent *fields = kv_reply_alloc(dump->machine, dump->n * sizeof *fields);
    Kv__Content *content = dump->content;
    struct kv_map_cursor cursor;
    struct kv_element element;

    content->fields = kv_reply_alloc(dump->machine, dump->n * sizeof(Kv__FieldContent *));
    kv_map_seek(&dump->collection, kv_slice_of(NULL, 0), &cursor);
    while (content->n_fields < dump->n && kv_map_next(&cursor, &element)) {
        Kv__FieldContent *field = &fields[content->n_fields];

        kv__field_content__init(field);
        field->name = kv_proto_of_slice(element.name);
        field->value = kv_proto_of_slice(element.value);
        if (element.expires_at_ms != 0) {
            field->until_ms = dump->machine->settings.epoch_ms + (uint64_t)element.expires_at_ms;
        }
        content->fields[content->n_fields++] = field;
        dump->bytes += element.name.size + element.value.size;
    }
}

static void add_element(struct dump *dump, struct kv_slice element)
{
    Kv__Content *content = dump->content;

    if (!content->elements) {
        content->elements = kv_reply_alloc(dump->machine, dump->n * sizeof *content->elements);
    }
    content->elements[content->n_elements++] = kv_proto_of_slice(element);
    dump->bytes += element.size;
}

static void dump_set(struct dump *dump)
{
    struct kv_map_cursor cursor;
    struct kv_element element;

    kv_map_seek(&dump->collection, kv_slice_of(NULL, 0), &cursor);
    while (dump->content->n_elements < dump->n && kv_map_next(&cursor, &element)) {
        add_element(dump, element.name);
    }
}

static int dump_list(struct dump *dump)
{
    struct kv_machine_list_cursor cursor;
    struct kv_slice element;
    const int status = kv_machine_list_seek(&dump->collection, 0, &dump->answer->refusal, &cursor);

    while (status == 0 && dump->content->n_elements < dump->n &&
           kv_machine_list_next(&cursor, &element)) {
        add_element(dump, element);
    }
    return status;
}

static int dump_zset(struct dump *dump)
{
    Kv__Content *content = dump->content;
    struct kv_machine_zset_cursor cursor;
    struct kv_machine_zset_view view;
    Kv__ZSetMember *members;
    const int status =
        kv_machine_zset_view_open(&dump->collection, false, &dump->answer->refusal, &view);

    if (status != 0) {
        return status;
    }
    members = kv_reply_alloc(dump->machine, dump->n * sizeof *members);
    content->members = kv_reply_alloc(dump->machine, dump->n * sizeof(Kv__ZSetMember *));
    content->n_members = dump->n;
    kv_machine_zset_seek(&view, 0, false, &cursor);
    /* Each member is copied, so this ends as soon as the reply is too large. */
    for (size_t i = 0; i < dump->n && dump->bytes <= kv_reply_room(dump->machine); i++) {
        struct kv_machine_zset_member member;

        kv_machine_zset_next(&cursor, &member);
        kv__zset_member__init(&members[i]);
        members[i].member = kv_proto_of_slice(member.member);
        members[i].score = member.score;
        content->members[i] = &members[i];
        dump->bytes += member.member.size;
    }
    return 0;
}

static int dump_collection(struct dump *dump, struct kv_slice key, enum kv_machine_type type)
{
    int status = kv_collection_open(
        &dump->machine->store, key, type, 0, &dump->answer->refusal, &dump->collection);

    if (status == 0) {
        dump->n = (size_t)kv_collection_count(&dump->collection);
        dump->bytes = dump->n * (uint64_t)ELEMENT_OVERHEAD_BYTES;
        status = kv_machine_work(dump->machine, dump->n, dump->answer);
    }
    if (status != 0) {
        return status;
    }
    if (type == KV_MACHINE_TYPE_HASH) {
        dump_hash(dump);
    } else if (type == KV_MACHINE_TYPE_SET) {
        dump_set(dump);
    } else {
        status = type == KV_MACHINE_TYPE_LIST ? dump_list(dump) : dump_zset(dump);
    }
    return status;
}

static int dump_stream(struct dump *dump, ProtobufCBinaryData key)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__StreamDump command = KV__STREAM_DUMP__INIT;
    const Kv__StreamDumpResult *result;
    int status;

    command.key = key;
    request.command_case = KV__REQUEST__COMMAND_STREAM_DUMP;
    request.stream_dump = &command;
    status = kv_run_stream_dump(dump->machine, &request, dump->answer);
    if (status != 0) {
        return status;
    }
    result = dump->answer->reply.stream_dump;
    dump->answer->reply.result_case = KV__REPLY__RESULT__NOT_SET;
    dump->content->stream = result->content;
    return result->more ? too_large(dump) : 0;
}

int kv_run_dump(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const struct kv_slice key = kv_slice_of_proto(request->dump->key);
    const struct kv_record *record = kv_store_get(&machine->store, key);
    struct dump dump = {.machine = machine, .answer = answer};
    struct kv_string string;
    struct kv_slice text;
    int status = 0;

    if (!record) {
        return kv_answer_not_found(answer);
    }
    kv_cache_note_read(&machine->store, record);
    dump.content = kv_reply_alloc(machine, sizeof *dump.content);
    kv__content__init(dump.content);
    dump.content->type = (Kv__Type)record->type;
    if (kv_record_string(machine, record, &string)) {
        status = kv_string_text(machine, &string, answer, &text);
        dump.content->type = KV__TYPE__TYPE_STRING;
        dump.content->value = kv_proto_of_slice(text);
        dump.content->is_json = record->type == KV_MACHINE_TYPE_STRING &&
                                kv_record_life(record).flags == KV_JSON_MARK &&
                                kv_machine_version(machine) >= KV_JSON_VERSION;
        dump.bytes = text.size;
    } else if (dump.content->type == KV__TYPE__TYPE_LIMITER) {
        status = kv_error_set(
            &answer->refusal.error, KV_WRONG_TYPE, "the key is a rate limiter, which has no dump");
    } else if (dump.content->type == KV__TYPE__TYPE_STREAM) {
        status = dump_stream(&dump, request->dump->key);
    } else {
        status = dump_collection(&dump, key, (enum kv_machine_type)record->type);
    }
    if (status == 0 && dump.bytes > kv_reply_room(machine)) {
        status = too_large(&dump);
    }
    if (status == 0) {
        answer->reply.result_case = KV__REPLY__RESULT_DUMP;
        answer->reply.dump = dump.content;
    }
    return status;
}

/* ---------------------------------------------------------------- restore: checks */

/* Tells whether the content has the part of its type, and no other. */
static bool is_of_its_type(const Kv__Content *content)
{
    const Kv__Type type = content->type;
    const bool has_elements = type == KV__TYPE__TYPE_LIST || type == KV__TYPE__TYPE_SET;

    return (type == KV__TYPE__TYPE_STRING || (content->value.len == 0 && !content->is_json)) &&
           (type == KV__TYPE__TYPE_HASH) == (content->n_fields > 0) &&
           has_elements == (content->n_elements > 0) &&
           (type == KV__TYPE__TYPE_ZSET) == (content->n_members > 0) &&
           (type == KV__TYPE__TYPE_STREAM) == (content->stream != NULL) &&
           (type == KV__TYPE__TYPE_STRING || content->stream ||
            content->n_fields + content->n_elements + content->n_members > 0);
}

static int check_elements(const Kv__Content *content,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    int status = kv_check_value(content->value, settings, ret_error);

    for (size_t i = 0; i < content->n_fields && status == 0; i++) {
        status = kv_check_names(&content->fields[i]->name, 1, "field", settings, ret_error);
        status =
            status ? status
                   : kv_check_field(
                         content->fields[i]->name, content->fields[i]->value, settings, ret_error);
    }
    for (size_t i = 0; i < content->n_elements && status == 0; i++) {
        status = content->type == KV__TYPE__TYPE_LIST
                     ? kv_check_value(content->elements[i], settings, ret_error)
                     : kv_check_names(&content->elements[i], 1, "member", settings, ret_error);
    }
    for (size_t i = 0; i < content->n_members && status == 0; i++) {
        status =
            isnan(content->members[i]->score)
                ? kv_error_set(ret_error, KV_INVALID, "the score of member %zu is not a number", i)
                : kv_check_names(&content->members[i]->member, 1, "member", settings, ret_error);
    }
    return status;
}

/* The request that restores a stream. */
struct load {
    Kv__Request request;
    Kv__StreamLoad command;
};

static const Kv__Request *load_of(const Kv__Restore *restore, struct load *load)
{
    *load = (struct load){KV__REQUEST__INIT, KV__STREAM_LOAD__INIT};
    load->command.key = restore->key;
    load->command.content = restore->content->stream;
    load->command.replace = !restore->continues;
    load->request.command_case = KV__REQUEST__COMMAND_STREAM_LOAD;
    load->request.stream_load = &load->command;
    return &load->request;
}

int kv_validate_restore(const Kv__Request *request,
                        const struct kv_machine_settings *settings,
                        struct kv_error *ret_error)
{
    const Kv__Restore *command = request->restore;
    const Kv__Content *content = command->content;
    struct load load;
    int status = kv_check_key(command->key, settings, ret_error);

    if (status == 0 && command->expiry_case == KV__RESTORE__EXPIRY_TTL_MS) {
        status = kv_check_ttl_given(command->ttl_ms, ret_error);
    }
    status = status ? status : kv_check_value(command->tail, settings, ret_error);
    if (status != 0) {
        return status;
    }
    if (!content || !is_of_its_type(content) ||
        (command->tail.len > 0 && content->type != KV__TYPE__TYPE_STRING)) {
        return kv_error_set(ret_error, KV_INVALID, "the content is empty, or not of its type");
    }
    if (command->continues && (command->if_absent || content->type == KV__TYPE__TYPE_STRING)) {
        return kv_error_set(
            ret_error, KV_INVALID, "only a collection can be continued, and not with if_absent");
    }
    return content->stream ? kv_validate_stream_load(load_of(command, &load), settings, ret_error)
                           : check_elements(content, settings, ret_error);
}

/* ---------------------------------------------------------------- restore */

static int put_fields(const struct kv_machine *machine,
                      const Kv__Content *content,
                      struct kv_collection *hash,
                      struct kv_answer *answer)
{
    int status = 0;

    for (size_t i = 0; i < content->n_fields && status == 0; i++) {
        const Kv__FieldContent *field = content->fields[i];
        int64_t end_ms = 0;

        if (field->until_ms > 0) {
            status = kv_until_end_ms(machine, field->until_ms, answer, &end_ms);
        }
        if (status == 0 && end_ms != KV_END_PASSED) {
            (void)kv_map_put_until(
                hash, kv_slice_of_proto(field->name), kv_slice_of_proto(field->value), end_ms);
        }
    }
    return status;
}

static int
put_elements(const Kv__Content *content, struct kv_collection *collection, struct kv_answer *answer)
{
    int status = 0;

    for (size_t i = 0; i < content->n_elements && status == 0; i++) {
        const struct kv_slice element = kv_slice_of_proto(content->elements[i]);

        if (content->type == KV__TYPE__TYPE_LIST) {
            status = kv_machine_list_insert(
                collection, kv_collection_count(collection), element, &answer->refusal);
        } else {
            (void)kv_map_put(collection, element, kv_slice_of(NULL, 0));
        }
    }
    for (size_t i = 0; i < content->n_members; i++) {
        const Kv__ZSetMember *member = content->members[i];

        (void)kv_machine_zset_put(collection, kv_slice_of_proto(member->member), member->score);
    }
    return status;
}

static int restore_collection(struct kv_machine *machine,
                              const Kv__Restore *command,
                              int64_t end_ms,
                              struct kv_answer *answer)
{
    const Kv__Content *content = command->content;
    const enum kv_machine_type type = (enum kv_machine_type)content->type;
    const struct kv_slice key = kv_slice_of_proto(command->key);
    struct kv_collection collection;
    int status = kv_machine_work(
        machine, content->n_fields + content->n_elements + content->n_members, answer);

    if (status == 0 && command->continues) {
        status = kv_collection_open(&machine->store, key, type, 0, &answer->refusal, &collection);
    } else if (status == 0) {
        kv_collection_create(&machine->store, key, type, &collection);
    }
    status = status ? status : put_fields(machine, content, &collection, answer);
    status = status ? status : put_elements(content, &collection, answer);
    if (status == 0 && end_ms != 0) {
        collection.life.expires_at_ms = end_ms;
        collection.life.lease_id = 0;
        collection.changed = true;
    }
    if (status == 0) {
        kv_collection_commit(&collection);
    }
    return status;
}

static int restore_string(struct kv_machine *machine,
                          const Kv__Restore *command,
                          int64_t end_ms,
                          struct kv_answer *answer)
{
    const struct kv_slice value = kv_slice_of_proto(command->content->value);
    Kv__Request request = KV__REQUEST__INIT;
    Kv__SetRange tail = KV__SET_RANGE__INIT;
    const int status = command->tail.len > 0
                           ? kv_check_edited_size(machine, value.size + command->tail.len, answer)
                           : 0;

    if (status != 0) {
        return status;
    }
    kv_put_string(machine,
                  kv_slice_of_proto(command->key),
                  value,
                  &(struct kv_life){.expires_at_ms = end_ms,
                                    .flags = command->content->is_json ? KV_JSON_MARK : 0});
    tail.key = command->key;
    tail.offset = value.size;
    tail.value = command->tail;
    request.command_case = KV__REQUEST__COMMAND_SET_RANGE;
    request.set_range = &tail;
    return tail.value.len > 0 ? kv_run_set_range(machine, &request, answer) : 0;
}

static int restore_stream(struct kv_machine *machine,
                          const Kv__Restore *command,
                          int64_t end_ms,
                          struct kv_answer *answer)
{
    const struct kv_slice key = kv_slice_of_proto(command->key);
    struct load load;
    const int status = kv_run_stream_load(machine, load_of(command, &load), answer);

    if (status == 0 && end_ms != 0) {
        const struct kv_record *record = kv_store_get(&machine->store, key);
        struct kv_life life = kv_record_life(record);

        life.expires_at_ms = end_ms;
        life.lease_id = 0;
        kv_store_commit(&machine->store, kv_store_begin_copy(&machine->store, record, key, &life));
    }
    return status;
}

/* Finds the cluster time at which the key expires; 0: none is named. */
static int find_end(const struct kv_machine *machine,
                    const Kv__Restore *command,
                    struct kv_answer *answer,
                    int64_t *ret_end_ms)
{
    if (command->expiry_case == KV__RESTORE__EXPIRY_UNTIL_MS) {
        return kv_until_end_ms(machine, command->until_ms, answer, ret_end_ms);
    }
    *ret_end_ms = 0;
    if (command->expiry_case != KV__RESTORE__EXPIRY_TTL_MS) {
        return 0;
    }
    *ret_end_ms = kv_ttl_end_ms(machine, command->ttl_ms);
    return kv_check_ttl(machine, command->ttl_ms, answer);
}

int kv_run_restore(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Restore *command = request->restore;
    const struct kv_slice key = kv_slice_of_proto(command->key);
    const bool is_present = kv_store_get(&machine->store, key) != NULL;
    int64_t end_ms;
    int status;

    if (command->if_absent && is_present) {
        kv_cache_note_read(&machine->store, kv_store_get(&machine->store, key));
        return kv_error_set(&answer->refusal.error, KV_EXISTS, "the key exists");
    }
    status = find_end(machine, command, answer, &end_ms);
    if (status != 0) {
        return status;
    }
    if (end_ms == KV_END_PASSED) {
        if (is_present) {
            kv_store_delete(&machine->store, key);
        }
    } else if (command->content->type == KV__TYPE__TYPE_STRING) {
        status = restore_string(machine, command, end_ms, answer);
    } else if (command->content->stream) {
        status = restore_stream(machine, command, end_ms, answer);
    } else {
        status = restore_collection(machine, command, end_ms, answer);
    }
    if (status != 0) {
        return status;
    }
    kv_answer_done(answer, kv_store_get(&machine->store, key) != NULL);
    KV_ANSWER(answer, RESTORE, restore, done);
    return 0;
}
