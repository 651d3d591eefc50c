/* Commands on JSON documents. The members "a" and "b" of a document are twins: each edit changes
 * both alike, so each read must find them equal. That check needs no state machine. A long string
 * between the twins puts them into different pages. */
#include "common/reached.h"
#include "proto/bytes.h"
#include "tests/sim/world/sim.h"
#include "tests/support/c/allocate.h"
#include "tests/support/c/request.h"

#define EDIT(name) KV__JSON_EDIT__OPERATION__##name
#define TWIN "{\"n\":1, \"x\":0.1, \"on\":true, \"s\":\"\\u00e9\", \"list\":[1,[2],{\"n\":3}]}"
#define BOTH "$['a','b']"
#define ONE_OF(sim, list) (list)[pick(sim, sizeof(list) / sizeof(list)[0])]

enum { PADDING_BYTES_MAX = 9000, DOCUMENT_BYTES = PADDING_BYTES_MAX + 256 };

static const struct edit {
    Kv__JsonEdit__Operation operation;
    const char *path, *value;
} edits[] = {
    /* These mostly keep the length, or add to the end, and so write pages. */
    {EDIT(NUMINCRBY), "$..n", "1"},
    {EDIT(NUMINCRBY), BOTH ".n", "2"},
    {EDIT(SET_XX), "$.*.n", "0"},
    {EDIT(MSET), "$..list[0]", "7"},
    {EDIT(ARRAPPEND), ".log", "\"a line\""},
    {EDIT(SET_NX), "$.last", "{}"},
    /* These write a new value. */
    {EDIT(NUMMULTBY), "$..x", "-1.7e60"},
    {EDIT(TOGGLE), "$..*", NULL},
    {EDIT(STRAPPEND), BOTH ".s", "\"\\n\""},
    {EDIT(MERGE), BOTH, "{\"on\":null,\"more\":{\"on\":false,\"n\":5}}"},
    {EDIT(ARRINSERT), "$..list", "{\"n\":2}"},
    {EDIT(ARRPOP), "$..list", NULL},
    {EDIT(ARRTRIM), "$..*", NULL},
    {EDIT(CLEAR), "$..list[1:]", NULL},
    {EDIT(DEL), "$..list[?(@.n>3||@==7)]", NULL},
    /* These are refused. */
    {EDIT(SET), "$.a[", "1"},
    {EDIT(SET), "$.a", "{\"n\":"},
};

static const char *const paths[] = {"$", "$..*", ".a.list", "b.s", ".none", "$..[?(@.x<$.a.n)]"};

static uint64_t pick(struct sim *sim, uint64_t below)
{
    return sim_random(sim, SIM_RANDOM_TYPES, below);
}

static ProtobufCBinaryData copy_of(struct kv_arena *arena, const char *text)
{
    const size_t size = strlen(text);

    return (ProtobufCBinaryData){size, memcpy(kv_test_alloc(arena, size + 1), text, size + 1)};
}

static Kv__Request edit_of(struct kv_arena *arena, ProtobufCBinaryData key, struct edit edit)
{
    Kv__JsonEdit *command = kv_test_alloc(arena, sizeof *command);

    kv__json_edit__init(command);
    command->key = key;
    command->operation = edit.operation;
    command->path = copy_of(arena, edit.path);
    command->n_values = edit.value != NULL;
    command->values = kv_test_alloc(arena, sizeof *command->values);
    command->values[0] = copy_of(arena, edit.value ? edit.value : "");
    command->stop = 1;
    return request_for(command);
}

static Kv__Request read_of_twins(struct kv_arena *arena, ProtobufCBinaryData key)
{
    Kv__JsonRead *read = kv_test_alloc(arena, sizeof *read);

    kv__json_read__init(read);
    read->key = key;
    read->n_paths = 2;
    read->paths = kv_test_alloc(arena, 2 * sizeof *read->paths);
    read->paths[0] = copy_of(arena, "$.a");
    read->paths[1] = copy_of(arena, "$.b");
    return request_for(read);
}

/* A run has few commands of one kind. This one creates the document, edits it and reads it. */
static Kv__Txn *transaction(struct sim *sim, struct kv_arena *arena, ProtobufCBinaryData key)
{
    const size_t n = 3 + pick(sim, 4);
    Kv__Request *operations = kv_test_alloc(arena, n * sizeof *operations);
    Kv__Txn *txn = kv_test_alloc(arena, sizeof *txn);
    char document[DOCUMENT_BYTES];

    (void)snprintf(document,
                   sizeof document,
                   "{\"a\":" TWIN ",\"padding\":\"%0*d\",\"b\":" TWIN ",\"log\":[]}",
                   (int)pick(sim, PADDING_BYTES_MAX),
                   0);
    operations[0] =
        edit_of(arena, key, (struct edit){pick(sim, 4) ? EDIT(SET_NX) : EDIT(SET), "$", document});
    for (size_t i = 1; i < n - 1; i++) {
        operations[i] = edit_of(arena, key, ONE_OF(sim, edits));
    }
    operations[n - 1] = read_of_twins(arena, key);
    kv__txn__init(txn);
    txn->each_alone = pick(sim, 2) == 0;
    txn->then = kv_test_alloc(arena, n * sizeof(Kv__Request *));
    for (; txn->n_then < n; txn->n_then++) {
        txn->then[txn->n_then] = &operations[txn->n_then];
    }
    return txn;
}

void sim_json_settle(struct sim *sim, struct kv_arena *arena, Kv__Request *request)
{
    const bool is_edit = request->command_case == KV__REQUEST__COMMAND_JSON_EDIT;
    ProtobufCBinaryData key;
    uint64_t kind;

    if (!is_edit && request->command_case != KV__REQUEST__COMMAND_JSON_READ) {
        return;
    }
    key = is_edit ? request->json_edit->key : request->json_read->key;
    kind = pick(sim, 10);
    /* Most have a key that no other command writes: "a/t/1" becomes "a/t/j". */
    if (kind > 0) {
        key.data[key.len - 1] = 'j';
    }
    if (is_edit && kind > 4) {
        request->command_case = KV__REQUEST__COMMAND_TXN;
        request->txn = transaction(sim, arena, key);
    } else if (is_edit) {
        request->json_edit = edit_of(arena, key, ONE_OF(sim, edits)).json_edit;
    } else if (kind > 4) {
        request->json_read = read_of_twins(arena, key).json_read;
    } else {
        request->json_read->n_paths = 1;
        request->json_read->paths[0] = copy_of(arena, ONE_OF(sim, paths));
    }
}

/* Checks a text of the form {"$.a":[TWIN],"$.b":[TWIN]}, and ignores any other. */
static void check_twins(struct sim *sim, struct kv_slice text)
{
    const struct kv_slice first = kv_slice_str("{\"$.a\":["), second = kv_slice_str(",\"$.b\":[");

    for (size_t at = first.size; at < text.size && kv_slice_has_prefix(text, first); at++) {
        if (kv_slice_has_prefix(kv_slice_after(text, at), second)) {
            KV_REACHED("json-twins-compared");
            if (!kv_slice_has_prefix(kv_slice_after(text, at + second.size),
                                     kv_slice_of(text.data + first.size, at - first.size))) {
                sim_fail(sim, "the twins differ: %.*s", (int)text.size, (const char *)text.data);
            }
        }
    }
}

void sim_json_check(struct sim *sim, const Kv__Reply *reply)
{
    if (reply->result_case == KV__REPLY__RESULT_JSON_READ) {
        check_twins(sim, kv_slice_of_proto(reply->json_read->json));
    } else if (reply->result_case == KV__REPLY__RESULT_TXN) {
        for (size_t i = 0; i < reply->txn->n_replies; i++) {
            sim_json_check(sim, reply->txn->replies[i]);
        }
    }
}
