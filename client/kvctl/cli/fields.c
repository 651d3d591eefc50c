/* From words and options to the fields of a request, by the descriptor of its message. */
#include "client/kvctl/cli/request.h"
#include "common/assert.h"
#include "proto/bytes.h"

#include <string.h>

enum { NAME_BYTES = 48 };

/* An option sets this field, if the message has it. */
static const char *const usual_fields[KVCTL_N_OPTIONS] = {
    [KVCTL_AT] = "at_revision",
    [KVCTL_CURSOR] = "cursor",
    [KVCTL_DESC] = "descending",
    [KVCTL_IDLE] = "min_idle_ms",
    [KVCTL_LEASE] = "lease_id",
    [KVCTL_LIMIT] = "limit",
    [KVCTL_NX] = "if_absent",
    [KVCTL_OFFSET] = "offset",
    [KVCTL_REPEATS] = "repeats",
    [KVCTL_REV] = "descending",
    [KVCTL_STORE] = "store",
    [KVCTL_TTL] = "ttl_ms",
    [KVCTL_UNTIL] = "until_ms",
    [KVCTL_XX] = "if_present",
};

/* Copies the first word of a text. Returns the text after it and its space. */
static const char *take_word(const char *text, char ret_word[NAME_BYTES])
{
    const size_t size = strcspn(text, " ");

    KV_ASSERT(size < NAME_BYTES);
    memcpy(ret_word, text, size);
    ret_word[size] = '\0';
    return text + size + (text[size] == ' ');
}

/* Finds how the help names the i-th word: COUNT in "KEY [COUNT]". */
static void name_of_word(const struct kvctl_call *call, size_t i, char ret_name[NAME_BYTES])
{
    const char *usage = call->args->command->arguments;

    for (size_t k = 0; k <= i; k++) {
        usage = take_word(usage + strspn(usage, "["), ret_name);
    }
    ret_name[strcspn(ret_name, "].")] = '\0';
}

/* Returns the place of the field's value, and makes the field the case of its oneof. */
static void *choose(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        memcpy((char *)message + field->quantifier_offset, &field->id, sizeof field->id);
    }
    return (char *)message + field->offset;
}

static void
set_number(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field, int64_t number)
{
    if (field->type == PROTOBUF_C_TYPE_INT64 || field->type == PROTOBUF_C_TYPE_UINT64) {
        *(int64_t *)choose(message, field) = number;
    } else {
        KV_ASSERT(field->type == PROTOBUF_C_TYPE_BOOL || field->type == PROTOBUF_C_TYPE_ENUM);
        *(int *)choose(message, field) = (int)number;
    }
}

/* Reads "true", a number, or the name of a value of the field's enum. */
static int64_t constant_of(const ProtobufCFieldDescriptor *field, const char *text)
{
    int64_t number = 1;
    bool is_known =
        strcmp(text, "true") == 0 || kvctl_parse_number(text, INT64_MIN, INT64_MAX, &number);

    if (field->type == PROTOBUF_C_TYPE_ENUM) {
        const ProtobufCEnumValue *value =
            protobuf_c_enum_descriptor_get_value_by_name(field->descriptor, text);

        is_known = value != NULL;
        number = value ? value->value : 0;
    }
    KV_ASSERT(is_known);
    return number;
}

static enum kvctl_option_id own_option(const struct kvctl_command *command, const char *name)
{
    for (const enum kvctl_option_id *id = command->options;; id++) {
        KV_ASSERT(id && *id != KVCTL_N_OPTIONS);
        if (strcmp(kvctl_options[*id].name, name) == 0) {
            return *id;
        }
    }
}

static int take_option(struct kvctl_call *call,
                       ProtobufCMessage *message,
                       const ProtobufCFieldDescriptor *field,
                       enum kvctl_option_id id)
{
    const struct kvctl_args *args = call->args;

    if (!args->set[id]) {
        return KVCTL_OK;
    }
    if (id == KVCTL_CURSOR) {
        return kvctl_cursor(call, choose(message, field));
    }
    if (field->type == PROTOBUF_C_TYPE_BYTES) {
        *(ProtobufCBinaryData *)choose(message, field) = kv_proto_str(args->strings[id]);
    } else {
        set_number(message, field, kvctl_options[id].type == KVCTL_FLAG ? 1 : args->numbers[id]);
    }
    return KVCTL_OK;
}

/* Reads the words from *next on that the field takes, and moves *next after them. */
static int take_words(struct kvctl_call *call,
                      ProtobufCMessage *message,
                      const ProtobufCFieldDescriptor *field,
                      bool are_values,
                      size_t *next)
{
    const bool is_list = field->label == PROTOBUF_C_LABEL_REPEATED;
    const size_t n = is_list ? call->args->n_arguments - *next : 1;
    void *place = choose(message, field);
    char name[NAME_BYTES];
    int code = KVCTL_OK;

    name_of_word(call, *next, name);
    if (is_list) {
        /* No kind of element is larger. */
        place = *(void **)place = kvctl_alloc(call, n * sizeof(ProtobufCBinaryData));
        memcpy((char *)message + field->quantifier_offset, &n, sizeof n);
    }
    for (size_t k = 0; k < n && code == KVCTL_OK; k++) {
        const size_t i = (*next)++;

        if (field->type == PROTOBUF_C_TYPE_BYTES) {
            ProtobufCBinaryData *bytes = (ProtobufCBinaryData *)place + k;

            *bytes = kvctl_word(call, i);
            code = are_values ? kvctl_value(call, i, bytes) : KVCTL_OK;
        } else if (field->type == PROTOBUF_C_TYPE_INT64) {
            code = kvctl_integer(call, i, name, (int64_t *)place + k);
        } else if (field->type == PROTOBUF_C_TYPE_UINT64) {
            code = kvctl_count(call, i, name, (uint64_t *)place + k);
        } else {
            KV_ASSERT(field->descriptor == &kv__stream_id__descriptor);
            code = kvctl_xid(call, call->args->arguments[i], name, (Kv__StreamId **)place + k);
        }
    }
    return code;
}

/* Takes one item of kvctl_command.fields apart, in place. */
static int take_item(struct kvctl_call *call, ProtobufCMessage *message, char *item, size_t *next)
{
    const bool is_value = item[0] == '@';
    char *source = strchr(item, '=');
    const ProtobufCFieldDescriptor *field;

    if (source) {
        *source++ = '\0';
    }
    field = protobuf_c_message_descriptor_get_field_by_name(message->descriptor, item + is_value);
    KV_ASSERT(field);
    if (!source) {
        return *next < call->args->n_arguments ? take_words(call, message, field, is_value, next)
                                               : KVCTL_OK;
    }
    if (strncmp(source, "--", 2) == 0) {
        return take_option(call, message, field, own_option(call->args->command, source + 2));
    }
    set_number(message, field, constant_of(field, source));
    return KVCTL_OK;
}

int kvctl_fill_fields(struct kvctl_call *call)
{
    const struct kvctl_command *command = call->args->command;
    ProtobufCMessage *message = kvctl_begin(call, command->request);
    const char *items = command->fields ? command->fields : "";
    size_t next = 0;
    int code = KVCTL_OK;

    while (*items && code == KVCTL_OK) {
        char item[NAME_BYTES];

        items = take_word(items, item);
        code = take_item(call, message, item, &next);
    }
    for (const enum kvctl_option_id *id = command->options;
         id && *id != KVCTL_N_OPTIONS && code == KVCTL_OK;
         id++) {
        const char *name = call->args->set[*id] ? usual_fields[*id] : NULL;
        const ProtobufCFieldDescriptor *field =
            name ? protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name)
                 : NULL;

        code = field ? take_option(call, message, field, *id) : KVCTL_OK;
    }
    return code;
}
