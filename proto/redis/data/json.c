/* The JSON commands become JsonRead and JsonEdit. The state machine checks their paths and values.
 */
#include "proto/redis/data/json.h"

#include "common/text/number.h"

static void refuse_arity(struct kv_redis_call *call)
{
    call->request = NULL;
    kv_redis_write_error(
        call->out, "ERR wrong number of arguments for '%s' command", call->command->name);
}

/* Returns the path in this word; the legacy root if the command has no such word. */
static ProtobufCBinaryData path_at(const struct kv_redis_call *call, uint32_t word)
{
    return word < call->n_words ? kv_redis_bytes(call, word) : kv_proto_of_slice(kv_slice_str("."));
}

/* Leaves *ret_value as it is if the command has no such word. */
static bool read_integer(struct kv_redis_call *call, uint32_t word, int64_t *ret_value)
{
    return word >= call->n_words || kv_redis_integer(call, word, ret_value);
}

/* Reads the word after FORMAT. `text` is the command's name for KV_REDIS_JSON_TEXT. */
static bool read_form(struct kv_redis_call *call, uint32_t word, const char *text)
{
    call->options = kv_redis_is(call, word, "expand")    ? KV_REDIS_JSON_EXPAND
                    : kv_redis_is(call, word, "expand1") ? KV_REDIS_JSON_EXPAND1
                                                         : KV_REDIS_JSON_TEXT;
    call->is_long = call->options == KV_REDIS_JSON_EXPAND;
    if (call->options == KV_REDIS_JSON_TEXT && !kv_redis_is(call, word, text)) {
        kv_redis_write_error(call->out, "ERR wrong reply format");
        return false;
    }
    if (call->protocol < 3) {
        kv_redis_write_error(call->out, "ERR FORMAT argument is not supported on RESP2");
        return false;
    }
    return true;
}

/* ---------------------------------------------------------------- reads */

/* Begins the row's operation with room for n paths. False: no memory, which is answered. */
static bool begin_read(struct kv_redis_call *call, size_t n, Kv__JsonRead *ret_read)
{
    kv__json_read__init(ret_read);
    ret_read->operation = (Kv__JsonRead__Operation)call->command->operation;
    ret_read->paths = kv_redis_alloc(call, n * sizeof *ret_read->paths);
    return ret_read->paths != NULL;
}

static void ask_read(struct kv_redis_call *call, uint32_t key_word, const Kv__JsonRead *read)
{
    Kv__JsonRead *asked =
        kv_redis_ask(call, KV__REQUEST__COMMAND_JSON_READ, &kv__json_read__descriptor);

    if (asked) {
        *asked = *read;
        asked->key = kv_redis_key(call, key_word);
    }
}

void kv_redis_translate_json_read(struct kv_redis_call *call)
{
    const uint32_t key_word = call->command->operation == KV__JSON_READ__OPERATION__MEMORY ? 2 : 1;
    Kv__JsonRead read;

    if (begin_read(call, 1, &read)) {
        read.paths[read.n_paths++] = path_at(call, key_word + 1);
        call->is_long = read.operation == KV__JSON_READ__OPERATION__RESP;
        ask_read(call, key_word, &read);
    }
}

void kv_redis_translate_json_arrindex(struct kv_redis_call *call)
{
    Kv__JsonRead read;

    if (call->n_words > 6) {
        refuse_arity(call);
    } else if (begin_read(call, 1, &read) && read_integer(call, 4, &read.start) &&
               read_integer(call, 5, &read.stop)) {
        read.paths[read.n_paths++] = path_at(call, 2);
        read.value = kv_redis_bytes(call, 3);
        ask_read(call, 1, &read);
    }
}

void kv_redis_translate_json_get(struct kv_redis_call *call)
{
    Kv__JsonRead read;

    if (!begin_read(call, call->n_words - 1, &read)) {
        return;
    }
    for (uint32_t i = 2; i < call->n_words; i++) {
        ProtobufCBinaryData *white = kv_redis_is(call, i, "indent")    ? &read.indent
                                     : kv_redis_is(call, i, "newline") ? &read.newline
                                     : kv_redis_is(call, i, "space")   ? &read.space
                                                                       : NULL;

        if (!white && !kv_redis_is(call, i, "format")) {
            read.paths[read.n_paths] = path_at(call, i);
            read.n_paths += !kv_redis_is(call, i, "noescape");
        } else if (++i == call->n_words) {
            refuse_arity(call);
            return;
        } else if (white) {
            *white = kv_redis_bytes(call, i);
        } else if (call->protocol < 3 && read.n_paths > 0) {
            continue; /* Redis ignores this FORMAT */
        } else if (!read_form(call, i, "string")) {
            return;
        }
    }
    if (read.n_paths == 0) {
        read.paths[read.n_paths++] = path_at(call, call->n_words);
    }
    if (call->options != KV_REDIS_JSON_TEXT) {
        read.operation = KV__JSON_READ__OPERATION__MATCHES;
    }
    ask_read(call, 1, &read);
}

void kv_redis_translate_json_mget(struct kv_redis_call *call)
{
    const uint32_t n = call->n_words - 2;
    Kv__JsonRead read;
    Kv__Txn *txn;

    if (!begin_read(call, 1, &read)) {
        return;
    }
    read.paths[read.n_paths++] = path_at(call, n + 1);
    txn = kv_redis_ask(call, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);
    for (uint32_t word = 1; word <= n && call->request; word++) {
        Kv__JsonRead *one = kv_redis_add_operation(
            call, txn, n, KV__REQUEST__COMMAND_JSON_READ, &kv__json_read__descriptor);

        if (one) {
            txn->each_alone = true;
            *one = read;
            one->key = kv_redis_key(call, word);
        }
    }
}

/* ---------------------------------------------------------------- edits */

/* Takes n values from this word on. */
static void set_values(struct kv_redis_call *call, Kv__JsonEdit *edit, uint32_t word, uint32_t n)
{
    edit->values = kv_redis_alloc(call, n * sizeof *edit->values);
    for (uint32_t i = 0; edit->values && i < n; i++) {
        edit->values[edit->n_values++] = kv_redis_bytes(call, word + i);
    }
}

/* Asks for the row's operation. NULL: no memory, which is answered. */
static Kv__JsonEdit *ask_edit(struct kv_redis_call *call, uint32_t path_word)
{
    Kv__JsonEdit *edit =
        kv_redis_ask(call, KV__REQUEST__COMMAND_JSON_EDIT, &kv__json_edit__descriptor);

    if (edit) {
        edit->operation = (Kv__JsonEdit__Operation)call->command->operation;
        edit->path = path_at(call, path_word);
        edit->key = kv_redis_key(call, 1);
    }
    return call->request ? edit : NULL;
}

/* As in Redis, words after the path are ignored. */
void kv_redis_translate_json_edit(struct kv_redis_call *call)
{
    (void)ask_edit(call, 2);
}

void kv_redis_translate_json_values(struct kv_redis_call *call)
{
    Kv__JsonEdit *edit = ask_edit(call, 2);

    if (edit) {
        set_values(call, edit, 3, call->n_words - 3);
    }
}

void kv_redis_translate_json_set(struct kv_redis_call *call)
{
    Kv__JsonEdit__Operation operation = (Kv__JsonEdit__Operation)call->command->operation;
    Kv__JsonEdit *edit;

    for (uint32_t i = 4; i < call->n_words; i++) {
        if (operation == KV__JSON_EDIT__OPERATION__SET && kv_redis_is(call, i, "nx")) {
            operation = KV__JSON_EDIT__OPERATION__SET_NX;
        } else if (operation == KV__JSON_EDIT__OPERATION__SET && kv_redis_is(call, i, "xx")) {
            operation = KV__JSON_EDIT__OPERATION__SET_XX;
        } else if (!kv_redis_is(call, i, "format") || ++i == call->n_words) {
            kv_redis_syntax_error(call);
            return;
        } else if (!kv_redis_is(call, i, "json") && !kv_redis_is(call, i, "string")) {
            kv_redis_write_error(call->out, "ERR wrong format: kvd reads only JSON");
            return;
        }
    }
    edit = ask_edit(call, 2);
    if (edit) {
        edit->operation = operation;
        set_values(call, edit, 3, 1);
    }
}

void kv_redis_translate_json_mset(struct kv_redis_call *call)
{
    Kv__Txn *txn;

    if (call->n_words % 3 != 1) {
        refuse_arity(call);
        return;
    }
    txn = kv_redis_ask(call, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);
    for (uint32_t word = 1; word < call->n_words && call->request; word += 3) {
        Kv__JsonEdit *edit = kv_redis_add_operation(call,
                                                    txn,
                                                    call->n_words / 3,
                                                    KV__REQUEST__COMMAND_JSON_EDIT,
                                                    &kv__json_edit__descriptor);

        if (edit) {
            edit->operation = KV__JSON_EDIT__OPERATION__MSET;
            edit->path = path_at(call, word + 1);
            edit->key = kv_redis_key(call, word);
        }
        if (edit && call->request) {
            set_values(call, edit, word + 2, 1);
        }
    }
}

void kv_redis_translate_json_strappend(struct kv_redis_call *call)
{
    const bool has_path = call->n_words > 3;
    Kv__JsonEdit *edit = ask_edit(call, has_path ? 2 : call->n_words);

    if (edit) {
        set_values(call, edit, has_path ? 3 : 2, 1);
    }
}

void kv_redis_translate_json_arrinsert(struct kv_redis_call *call)
{
    int64_t index;
    Kv__JsonEdit *edit = kv_redis_integer(call, 3, &index) ? ask_edit(call, 2) : NULL;

    if (edit) {
        edit->start = index;
        set_values(call, edit, 4, call->n_words - 4);
    }
}

void kv_redis_translate_json_arrpop(struct kv_redis_call *call)
{
    const uint32_t word = call->n_words > 3 && kv_redis_is(call, 2, "format") ? 4 : 2;
    Kv__JsonEdit *edit;

    if (word == 4 && !read_form(call, 3, "strings")) {
        return;
    }
    if (call->options != KV_REDIS_JSON_TEXT &&
        kv_json_is_legacy(kv_slice_of_proto(path_at(call, word)))) {
        kv_redis_write_error(call->out, "ERR Legacy paths are supported only with FORMAT STRINGS");
        return;
    }
    edit = ask_edit(call, word);
    /* Redis takes the last element also if the index is no integer. */
    if (edit &&
        (word + 1 >= call->n_words || !kv_int64_parse(call->words[word + 1], &edit->start))) {
        edit->start = -1;
    }
}

void kv_redis_translate_json_arrtrim(struct kv_redis_call *call)
{
    int64_t start, stop;
    Kv__JsonEdit *edit = kv_redis_integer(call, 3, &start) && kv_redis_integer(call, 4, &stop)
                             ? ask_edit(call, 2)
                             : NULL;

    if (edit) {
        edit->start = start;
        edit->stop = stop;
    }
}
