/* From a command's words to its request, and from the reply to text: what the commands share. */
#include "client/kvctl/cli/request.h"
#include "client/lib/bytes.h"
#include "client/lib/commands/xstream.h"
#include "common/limits.h"

#include <kv/keys.h>
#include <stdlib.h>
#include <string.h>

/* The values of one request, and the messages around them. */
#define ARENA_BYTES_MAX (4 * KV_REQUEST_BYTES_MAX)

/* ---------------------------------------------------------------- filling */

void *kvctl_alloc(struct kvctl_call *call, size_t size)
{
    void *memory = kv_arena_alloc(call->arena, size + 1);

    if (!memory) {
        fprintf(call->kvctl->err,
                "kvctl: out of memory: one request may take %zu bytes\n",
                call->arena->max_bytes);
        exit(KVCTL_LOCAL);
    }
    memset(memory, 0, size + 1);
    return memory;
}

void *kvctl_new(struct kvctl_call *call, const ProtobufCMessageDescriptor *descriptor)
{
    void *message = kvctl_alloc(call, descriptor->sizeof_message);

    protobuf_c_message_init(descriptor, message);
    return message;
}

void *kvctl_begin(struct kvctl_call *call, Kv__Request__CommandCase number)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(&kv__request__descriptor, number);

    call->request.command_case = number;
    /* Any member of the union: they are all pointers to messages. */
    call->request.put = kvctl_new(call, field->descriptor);
    return call->request.put;
}

ProtobufCBinaryData kvctl_word(const struct kvctl_call *call, size_t i)
{
    return kv_proto_str(call->args->arguments[i]);
}

ProtobufCBinaryData *kvctl_words(struct kvctl_call *call, size_t i, size_t *ret_n)
{
    size_t n = call->args->n_arguments - i;
    ProtobufCBinaryData *list = kvctl_alloc(call, n * sizeof *list);

    for (size_t k = 0; k < n; k++) {
        list[k] = kvctl_word(call, i + k);
    }
    *ret_n = n;
    return list;
}

int kvctl_value(struct kvctl_call *call, size_t i, ProtobufCBinaryData *ret_value)
{
    const char *word = call->args->arguments[i];
    struct kv_error error;
    struct kv_bytes value;
    void *memory;
    int status;

    if ((call->nested || call->kvctl->in_shell) && strcmp(word, "-") == 0) {
        return kvctl_usage(call->kvctl,
                           "a transaction or a shell cannot read a value from standard input (-): "
                           "use @FILE, or @/dev/tty");
    }
    if (call->input_taken && strcmp(word, "-") == 0) {
        return kvctl_usage(call->kvctl, "standard input (-) can be one value only");
    }
    call->input_taken = call->input_taken || strcmp(word, "-") == 0;
    status = kvctl_read_value(word, stdin, &value, &memory, &error);
    if (status < 0) {
        kvctl_print_line(call->kvctl->err, "kvctl: %s", error.message);
        return status == KV_TOO_LARGE ? KVCTL_REFUSED : KVCTL_LOCAL;
    }
    if (value.size > KV_REQUEST_BYTES_MAX - call->value_bytes) {
        free(memory);
        fprintf(call->kvctl->err,
                "kvctl %s: the values have more than the %llu bytes of one request\n",
                call->args->command->name,
                (unsigned long long)KV_REQUEST_BYTES_MAX);
        return KVCTL_REFUSED;
    }
    call->value_bytes += value.size;
    *ret_value = (ProtobufCBinaryData){value.size, kvctl_alloc(call, value.size)};
    if (value.size > 0) {
        memcpy(ret_value->data, value.data, value.size);
    }
    free(memory);
    return KVCTL_OK;
}

int kvctl_values(struct kvctl_call *call, size_t i, ProtobufCBinaryData **ret_list, size_t *ret_n)
{
    size_t n = call->args->n_arguments - i;
    ProtobufCBinaryData *list = kvctl_alloc(call, n * sizeof *list);

    for (size_t k = 0; k < n; k++) {
        int code = kvctl_value(call, i + k, &list[k]);

        if (code != KVCTL_OK) {
            return code;
        }
    }
    *ret_list = list;
    *ret_n = n;
    return KVCTL_OK;
}

int kvctl_integer(struct kvctl_call *call, size_t i, const char *name, int64_t *ret_number)
{
    const char *word = call->args->arguments[i];

    if (kvctl_parse_number(word, INT64_MIN, INT64_MAX, ret_number)) {
        return KVCTL_OK;
    }
    return kvctl_usage(call->kvctl,
                       "%s: %s must be a whole number between -2^63 and 2^63-1, not \"%.100s\"",
                       call->args->command->name,
                       name,
                       word);
}

int kvctl_count(struct kvctl_call *call, size_t i, const char *name, uint64_t *ret_count)
{
    int64_t number;

    if (!kvctl_parse_number(call->args->arguments[i], 1, INT64_MAX, &number)) {
        return kvctl_usage(call->kvctl,
                           "%s: %s must be a whole number above zero, not \"%.100s\"",
                           call->args->command->name,
                           name,
                           call->args->arguments[i]);
    }
    *ret_count = (uint64_t)number;
    return KVCTL_OK;
}

int kvctl_score(struct kvctl_call *call, size_t i, const char *name, double *ret_score)
{
    if (kvctl_parse_score(call->args->arguments[i], ret_score)) {
        return KVCTL_OK;
    }
    return kvctl_usage(call->kvctl,
                       "%s: %s must be a number of about 1e-308 to 1e308, inf or -inf, not "
                       "\"%.100s\"",
                       call->args->command->name,
                       name,
                       call->args->arguments[i]);
}

int kvctl_xid(struct kvctl_call *call, const char *text, const char *name, Kv__StreamId **ret_id)
{
    struct kv_xid id;

    if (!kv_xid_parse(text, &id)) {
        return kvctl_usage(call->kvctl,
                           "%s: %s must be an id such as 1700000000000-0 or 5, not \"%.100s\"",
                           call->args->command->name,
                           name,
                           text);
    }
    *ret_id = kvctl_alloc(call, sizeof **ret_id);
    **ret_id = kv_xid_to_proto(id);
    return KVCTL_OK;
}

static int hex_digit(char c)
{
    const char *digits = "0123456789abcdef";
    const char *at = c ? strchr(digits, c) : NULL;

    return at ? (int)(at - digits) : -1;
}

int kvctl_block_time(struct kvctl_call *call, size_t i, uint64_t *ret_ms)
{
    const char *text = call->args->arguments[i];
    int64_t number;
    int64_t ms;

    if (kvctl_parse_number(text, 1, KV_DEADLINE_MAX_MS / 1000, &number)) {
        ms = number * 1000;
    } else if (!kvctl_parse_duration_ms(text, &ms) || ms > KV_DEADLINE_MAX_MS) {
        return kvctl_usage(
            call->kvctl,
            "%s: TIME must be 500ms, 5s, 5 (seconds) or 2m, at most 10m, not \"%.100s\"",
            call->args->command->name,
            text);
    }
    *ret_ms = (uint64_t)ms;
    call->wait_ms = (unsigned)ms;
    return KVCTL_OK;
}

int kvctl_cursor(struct kvctl_call *call, ProtobufCBinaryData *ret_cursor)
{
    const char *text = call->args->strings[KVCTL_CURSOR];
    size_t length = text ? strlen(text) : 0;
    uint8_t *bytes = kvctl_alloc(call, length / 2);

    for (size_t i = 0; i + 1 < length; i += 2) {
        if (hex_digit(text[i]) < 0 || hex_digit(text[i + 1]) < 0) {
            length = 1;
            break;
        }
        bytes[i / 2] = (uint8_t)(hex_digit(text[i]) << 4 | hex_digit(text[i + 1]));
    }
    if (length % 2 != 0) {
        return kvctl_usage(
            call->kvctl, "--cursor must be the cursor of an earlier answer, not \"%.100s\"", text);
    }
    *ret_cursor = (ProtobufCBinaryData){length / 2, bytes};
    return KVCTL_OK;
}

int kvctl_select_range(struct kvctl *kvctl,
                       const struct kvctl_args *args,
                       struct kv_range_spec *ret_spec)
{
    bool between = args->set[KVCTL_FROM] || args->set[KVCTL_TO];

    if (args->set[KVCTL_PREFIX] + between + args->set[KVCTL_ALL] > 1) {
        return kvctl_usage(
            kvctl, "%s takes one of --prefix, --from/--to and --all", args->command->name);
    }
    *ret_spec = (struct kv_range_spec){.kind = KV_RANGE_ALL};
    if (args->set[KVCTL_PREFIX]) {
        ret_spec->kind = args->strings[KVCTL_PREFIX][0] ? KV_RANGE_PREFIX : KV_RANGE_ALL;
        ret_spec->start = kv_bytes_str(args->strings[KVCTL_PREFIX]);
        return KVCTL_OK;
    }
    if (args->set[KVCTL_FROM]) {
        ret_spec->kind = KV_RANGE_FROM;
        ret_spec->start = kv_bytes_str(args->strings[KVCTL_FROM]);
    }
    if (args->set[KVCTL_TO]) {
        ret_spec->kind = KV_RANGE_BETWEEN;
        ret_spec->end = kv_bytes_str(args->strings[KVCTL_TO]);
        if (!args->set[KVCTL_FROM]) {
            /* The least key there can be. */
            ret_spec->start = kv_bytes_of("\0", 1);
        }
    }
    return KVCTL_OK;
}

int kvctl_range_message(struct kvctl_call *call, Kv__KeyRange **ret_range)
{
    static const Kv__KeyRange__Special specials[] = {
        [KV_RANGE_PREFIX] = KV__KEY_RANGE__SPECIAL__PREFIX,
        [KV_RANGE_FROM] = KV__KEY_RANGE__SPECIAL__FROM_KEY,
        [KV_RANGE_ALL] = KV__KEY_RANGE__SPECIAL__ALL,
    };
    Kv__KeyRange *range = kvctl_new(call, &kv__key_range__descriptor);
    struct kv_range_spec spec;
    int code = kvctl_select_range(call->kvctl, call->args, &spec);

    if (code != KVCTL_OK) {
        return code;
    }
    range->special = specials[spec.kind];
    range->start = kv_bytes_to_proto(spec.start);
    range->end = kv_bytes_to_proto(spec.end);
    *ret_range = range;
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- running */

void kvctl_show_nil(struct kvctl_call *call)
{
    if (call->out.format != KVCTL_VALUE) {
        kvctl_out_nil(&call->out, NULL);
    }
}

static struct kv_call_options options_of(const struct kvctl_call *call)
{
    struct kv_call_options options = kvctl_call_options(call->kvctl);
    uint64_t deadline_ms = (uint64_t)options.deadline_ms + call->wait_ms;

    options.deadline_ms =
        deadline_ms > KV_DEADLINE_MAX_MS ? KV_DEADLINE_MAX_MS : (unsigned)deadline_ms;
    return options;
}

/* What waits at the server is ended there by a signal, not left behind. */
static int send_command(struct kvctl_call *call,
                        const struct kv_call_options *options,
                        Kv__Reply **ret_reply,
                        struct kv_error *ret_error,
                        int *ret_signal_code)
{
    int status;

    if (call->wait_ms == 0) {
        return kvctl_send(call->kvctl, &call->request, ret_reply, ret_error);
    }
    kvctl_interrupts_begin();
    status = kv_call(call->kvctl->client, &call->request, options, ret_reply, ret_error);
    if (status < 0 && kvctl_interrupted() && !call->kvctl->in_shell) {
        *ret_signal_code = kvctl_interrupt_code();
    }
    kvctl_interrupts_end();
    return status;
}

void kvctl_hint_at_prefix(const struct kvctl *kvctl,
                          const struct kvctl_args *args,
                          const char *command)
{
    struct kv_bytes prefix;

    if (args->n_arguments != 1 || args->set[KVCTL_IS_PREFIX] ||
        kvctl_out_of(kvctl).format != KVCTL_TEXT) {
        return;
    }
    prefix = kv_bytes_str(args->arguments[0]);
    if (prefix.size == 0 || !strchr("/:*", args->arguments[0][prefix.size - 1])) {
        return;
    }
    prefix.size -= args->arguments[0][prefix.size - 1] == '*';
    fprintf(kvctl->err,
            "kvctl %s: the argument names one key; for all keys with that prefix use: %s --prefix ",
            args->command->name,
            command);
    kvctl_quote_for_bash(kvctl->err, prefix);
    fputc('\n', kvctl->err);
}

int kvctl_show_outcome(struct kvctl_call *call,
                       int status,
                       const Kv__Reply *reply,
                       const struct kv_error *error)
{
    struct kv_error missing;
    int code = KVCTL_OK;

    if (reply && (int)reply->result_case == (int)call->request.command_case) {
        /* Also some refusals have a result: what is there instead. */
        code = call->args->command->print(call, reply);
    } else if (status == 0) {
        status = kv_error_set(&missing, KV_INTERNAL, "the reply of the server has no result");
        error = &missing;
    }
    return status < 0 ? kvctl_fail_request(call->kvctl, &call->request, error) : code;
}

static int send_and_print(struct kvctl_call *call)
{
    struct kv_call_options options = options_of(call);
    int signal_code = 0;
    int64_t until_ms = kvctl_now_ms() + options.deadline_ms;
    struct kv_error error;
    Kv__Reply *reply;
    int code;
    int status = send_command(call, &options, &reply, &error, &signal_code);

    if (signal_code != 0) {
        kv_reply_free(reply);
        return signal_code;
    }
    if (status == KV_DEADLINE && reply && call->wait_ms > 0 && kvctl_now_ms() < until_ms) {
        /* The server waited as long as it was asked to, in vain. */
        kvctl_show_nil(call);
        kv_reply_free(reply);
        return KVCTL_NOT_MET;
    }
    code = kvctl_show_outcome(call, status, reply, &error);
    if (status == KV_NOT_FOUND && call->request.command_case == KV__REQUEST__COMMAND_GET) {
        kvctl_hint_at_prefix(call->kvctl, call->args, "get");
    }
    kv_reply_free(reply);
    return code;
}

int kvctl_fill(struct kvctl_call *call)
{
    const struct kvctl_command *command = call->args->command;
    int code;

    kv__request__init(&call->request);
    call->out = kvctl_out_of(call->kvctl);
    code = command->request ? kvctl_fill_fields(call) : KVCTL_OK;
    return code == KVCTL_OK && command->fill ? command->fill(call) : code;
}

int kvctl_run_call(struct kvctl *kvctl, int (*send)(struct kvctl_call *call))
{
    struct kv_arena arena;
    struct kvctl_call call = {.kvctl = kvctl, .args = &kvctl->args, .arena = &arena};
    int code;

    kv_arena_init(&arena, ARENA_BYTES_MAX);
    code = kvctl_fill(&call);
    if (code == KVCTL_OK) {
        code = send(&call);
    }
    kv_arena_deinit(&arena);
    return code;
}

int kvctl_run_request(struct kvctl *kvctl)
{
    return kvctl_run_call(kvctl, send_and_print);
}
