/* JsonRead of kv.proto. */
#include "common/math/min_max.h"
#include "server/machine/commands/types/json.h"

#define READ(name) KV__JSON_READ__OPERATION__##name

struct reading {
    struct kv_json_command command;
    const Kv__JsonRead *read;
    struct kv_json value; /* of ARRINDEX */
};

int kv_validate_json_read(const Kv__Request *request,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error)
{
    const Kv__JsonRead *read = request->json_read;

    if ((unsigned)read->operation > READ(RESP) || read->n_paths == 0 ||
        (read->n_paths > 1 && read->operation > READ(MATCHES))) {
        return kv_error_set(
            ret_error, KV_INVALID, "the operation is unknown, or has a wrong number of paths");
    }
    return kv_check_key(read->key, settings, ret_error);
}

static void put(struct kv_json_command *command, uint8_t c)
{
    kv_json_add_byte(&command->work, &command->result, c);
}

static struct kv_json_matches find(struct kv_json_command *command, ProtobufCBinaryData text)
{
    struct kv_json_path path;

    return kv_json_compile(&command->work, kv_slice_of_proto(text), &path)
               ? kv_json_find(&command->json, &path, NULL)
               : (struct kv_json_matches){0};
}

/* ---------------------------------------------------------------- a result for each match */

static int64_t index_of(const struct reading *reading, size_t array)
{
    const struct kv_json *json = &reading->command.json;
    const size_t n = kv_json_items(json, array).n;
    const size_t stop = reading->read->stop == 0 ? n : kv_json_clamp(reading->read->stop, n, n);
    size_t i = kv_json_clamp(reading->read->start, n, n > 0 ? n - 1 : 0);

    for (size_t at = kv_json_after(json, kv_json_first(json, array), i); at != 0 && i < stop; i++) {
        if (kv_json_equal(json, at, &reading->value, 0)) {
            return (int64_t)i;
        }
        at = kv_json_after(json, at, 1);
    }
    return -1;
}

static void answer_names(struct kv_json_command *command, size_t object)
{
    const struct kv_json *json = &command->json;

    put(command, '[');
    for (size_t at = kv_json_first(json, object); at != 0; at = kv_json_after(json, at, 1)) {
        kv_json_add_comma(&command->work, &command->result);
        kv_json_answer(command, kv_json_span(json, at, kv_json_string_end(json, at)));
    }
    put(command, ']');
}

static void answer_match(struct reading *reading, size_t value)
{
    struct kv_json_command *command = &reading->command;
    const struct kv_json *json = &command->json;
    int64_t number;

    switch (reading->read->operation) {
    case READ(STRLEN):
        number = (int64_t)kv_json_length(json, value);
        break;
    case READ(ARRLEN):
    case READ(OBJLEN):
        number = (int64_t)kv_json_items(json, value).n;
        break;
    case READ(ARRINDEX):
        number = index_of(reading, value);
        break;
    case READ(MEMORY):
        number = (int64_t)kv_json_value(json, value).size;
        break;
    case READ(TYPE):
        put(command, '"');
        kv_json_answer(command, kv_slice_str(kv_json_type_name(json, value)));
        put(command, '"');
        return;
    case READ(OBJKEYS):
        answer_names(command, value);
        return;
    default:
        kv_json_answer(command, kv_json_value(json, value));
        return;
    }
    kv_json_add_integer(&command->work, &command->result, number);
}

static void answer_matches(struct reading *reading, struct kv_json_matches matches)
{
    static const uint8_t kinds[READ(RESP) + 1] = {[READ(STRLEN)] = '"',
                                                  [READ(ARRLEN)] = '[',
                                                  [READ(ARRINDEX)] = '[',
                                                  [READ(OBJLEN)] = '{',
                                                  [READ(OBJKEYS)] = '{'};
    const uint8_t kind = kinds[reading->read->operation];
    struct kv_json_command *command = &reading->command;

    put(command, '[');
    for (size_t i = 0; i < matches.n && kv_json_spend(&command->work, 1); i++) {
        const size_t value = matches.all[i].value;

        kv_json_add_comma(&command->work, &command->result);
        if (kind == 0 || kind == kv_json_kind(&command->json, value)) {
            answer_match(reading, value);
            continue;
        }
        kv_json_answer(command, kv_slice_str("null"));
        if (i == 0) {
            command->answer->result.json.first_type =
                (char *)(uintptr_t)kv_json_type_name(&command->json, value);
        }
    }
    put(command, ']');
}

/* ---------------------------------------------------------------- GET */

static void begin_line(struct reading *reading, size_t depth)
{
    kv_json_answer(&reading->command, kv_slice_of_proto(reading->read->newline));
    for (size_t i = 0; i < depth && reading->read->indent.len > 0; i++) {
        kv_json_answer(&reading->command, kv_slice_of_proto(reading->read->indent));
    }
}

/* Writes the result again, with white space. */
static void format(struct reading *reading)
{
    struct kv_json_command *command = &reading->command;
    const struct kv_json json = {.work = &command->work, .text = kv_json_text_of(&command->result)};
    const uint8_t *text = json.text.data;
    size_t depth = 0;

    command->result = (struct kv_json_list){0};
    for (size_t at = 0, end; at < json.text.size && command->work.status == 0; at = end) {
        const bool is_empty = kv_json_opens(text[at]) && kv_json_closes(text[at + 1]);

        end = text[at] == '"' ? kv_json_string_end(&json, at) : at + 1 + is_empty;
        if (kv_json_closes(text[at])) {
            begin_line(reading, --depth);
        }
        kv_json_answer(command, kv_json_span(&json, at, end));
        if (text[at] == ':') {
            kv_json_answer(command, kv_slice_of_proto(reading->read->space));
        } else if (text[at] == ',') {
            begin_line(reading, depth);
        } else if (kv_json_opens(text[at]) && !is_empty) {
            begin_line(reading, ++depth);
        }
    }
}

static bool is_repeated(struct reading *reading, size_t i)
{
    const ProtobufCBinaryData *paths = reading->read->paths;

    for (size_t k = 0; k < i && kv_json_spend(&reading->command.work, 2 + paths[i].len / 16); k++) {
        if (kv_slice_equal(kv_slice_of_proto(paths[k]), kv_slice_of_proto(paths[i]))) {
            return true;
        }
    }
    return false;
}

/* Several paths become the names of an object. They are legacy paths only if all of them are. */
static void answer_get(struct reading *reading)
{
    struct kv_json_command *command = &reading->command;
    const Kv__JsonRead *read = reading->read;
    bool is_legacy = true;

    for (size_t i = 0; i < read->n_paths; i++) {
        is_legacy = is_legacy && kv_json_is_legacy(kv_slice_of_proto(read->paths[i]));
    }
    for (size_t i = 0; i < read->n_paths && command->work.status == 0; i++) {
        const struct kv_json_matches matches = find(command, read->paths[i]);

        if (is_legacy && matches.n == 0) {
            command->answer->result.json.missing_path = (uint32_t)i;
            command->result.size = 0;
            return;
        }
        if (is_repeated(reading, i)) {
            continue;
        }
        if (read->n_paths > 1) {
            kv_json_answer(command, kv_slice_str(i == 0 ? "{\"" : ",\""));
            kv_json_add_escaped(
                &command->work, &command->result, kv_slice_of_proto(read->paths[i]));
            kv_json_answer(command, kv_slice_str("\":"));
        }
        if (is_legacy) {
            answer_match(reading, matches.all[0].value);
        } else {
            answer_matches(reading, matches);
        }
    }
    if (read->n_paths > 1) {
        put(command, '}');
    }
    if (read->indent.len + read->newline.len + read->space.len > 0) {
        format(reading);
    }
}

static void answer_paths(struct reading *reading)
{
    struct kv_json_command *command = &reading->command;
    const Kv__JsonRead *read = reading->read;

    if (read->operation == READ(GET)) {
        answer_get(reading);
    } else if (read->operation == READ(MATCHES)) {
        for (size_t i = 0; i < read->n_paths && command->work.status == 0; i++) {
            put(command, i == 0 ? '[' : ',');
            answer_matches(reading, find(command, read->paths[i]));
        }
        put(command, ']');
    } else {
        struct kv_json_matches matches = find(command, read->paths[0]);

        if (kv_json_is_legacy(kv_slice_of_proto(read->paths[0]))) {
            matches.n = kv_min_size(matches.n, 1);
        }
        answer_matches(reading, matches);
    }
}

int kv_run_json_read(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__JsonRead *read = request->json_read;
    struct reading reading;

    kv_json_begin(machine, answer, &reading.command);
    reading.read = read;
    if ((read->operation != READ(ARRINDEX) ||
         kv_json_open(&reading.command.work, kv_slice_of_proto(read->value), &reading.value)) &&
        kv_json_load(&reading.command, read->key, false)) {
        answer_paths(&reading);
    }
    return kv_json_finish(&reading.command, KV__REPLY__RESULT_JSON_READ);
}
