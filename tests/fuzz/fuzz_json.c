/* JSON documents, paths, reads and edits, on a real state machine.
 *
 * The first line of the input is the key's value. Each further line is a command, with tabs between
 * its words: a head, a path, and values or more paths. The head has three bytes: the operation
 * (edits from 'A' on, reads from 'a' on), the start and the stop ('4' is 0).
 *
 * Each command first runs with too little memory, then with too few steps, then with enough. */
#include "common/assert.h"
#include "common/crc32c.h"
#include "common/text/json_read.h"
#include "server/machine/commands/types/json.h"
#include "server/machine/machine.h"
#include "tests/support/c/request.h"

#include <math.h>

enum {
    COMMANDS_MAX = 12,
    WORDS_MAX = 4,
    BLOCKS_MAX = 4096,
    BLOCK_BYTES_MAX = 64 * KV_KIB,
    CHARGES_MAX = 16,
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* ---------------------------------------------------------------- memory and steps */

static struct allowance {
    unsigned blocks, charges;
    unsigned first_steps; /* they move the first charge to any place */
} left;
static const struct allowance enough = {BLOCKS_MAX, CHARGES_MAX, 0};
static const struct kv_json_work_ops *machine_ops;

/* Each allocation is a block of the heap, so that a sanitizer knows its end. */
static struct block {
    struct block *older;
    _Alignas(16) uint8_t data[];
} * blocks;

static void *allocate(struct kv_json_work *work, size_t size)
{
    struct block *block = malloc(sizeof *block + size);

    (void)work;
    KV_ASSERT(block);
    block->older = blocks;
    blocks = block;
    return block->data;
}

static void free_blocks(void)
{
    while (blocks) {
        struct block *older = blocks->older;

        free(blocks);
        blocks = older;
    }
}

static struct kv_slice copy_of(struct kv_slice text)
{
    void *copy = allocate(NULL, text.size);

    return kv_slice_of(text.size > 0 ? memcpy(copy, text.data, text.size) : copy, text.size);
}

static void charge_nothing(struct kv_json_work *work, uint64_t steps)
{
    (void)steps;
    KV_ASSERT(work->status == 0);
}

static void *allocate_scarce(struct kv_json_work *work, size_t size)
{
    KV_ASSERT(work->status == 0);
    if (left.blocks-- == 0 || size > BLOCK_BYTES_MAX) {
        kv_json_fail(work, KV_TOO_LARGE, "no memory");
        return NULL;
    }
    return machine_ops->alloc(work, size) ? allocate(work, size) : NULL;
}

static void charge_scarce(struct kv_json_work *work, uint64_t steps)
{
    KV_ASSERT(work->status == 0);
    machine_ops->charge(work, left.charges-- == 0 ? UINT64_C(1) << 40 : steps);
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): names of the linker */
__typeof__(kv_json_begin) __real_kv_json_begin, __wrap_kv_json_begin;

void __wrap_kv_json_begin(struct kv_machine *machine,
                          struct kv_answer *answer,
                          struct kv_json_command *ret_command)
{
    static const struct kv_json_work_ops ops = {charge_scarce, allocate_scarce};

    __real_kv_json_begin(machine, answer, ret_command);
    machine_ops = ret_command->work.ops;
    ret_command->work.ops = &ops;
    ret_command->work.steps = left.first_steps;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* ---------------------------------------------------------------- texts */

static bool is_finite(struct kv_slice number)
{
    char *text = memcpy(allocate(NULL, number.size + 1), number.data, number.size);

    text[number.size] = '\0';
    KV_ASSERT(!kv_json_fits_double(number) || isfinite(strtod(text, NULL)));
    return kv_json_fits_double(number);
}

static bool is_valid(struct kv_slice text, size_t depth_max)
{
    struct kv_json_reader reader = {.text = text, .depth_max = depth_max, .values_max = SIZE_MAX};

    do {
        const struct kv_json_token token = kv_json_next(&reader);

        if (token.kind == KV_JSON_FAULT ||
            (token.kind == KV_JSON_NUMBER && !is_finite(token.text))) {
            return false;
        }
    } while (reader.depth > 0);
    return kv_json_at_end(&reader);
}

static void check_names_differ(struct kv_slice text)
{
    struct kv_json_reader reader = {
        .text = text, .depth_max = KV_JSON_DEPTH_MAX, .values_max = SIZE_MAX};
    struct kv_slice *names = allocate(NULL, text.size / 4 * sizeof *names);
    size_t firsts[KV_JSON_DEPTH_MAX + 1] = {0}, n = 0;

    do {
        const struct kv_json_token token = kv_json_next(&reader);

        if (token.kind == KV_JSON_OBJECT || token.kind == KV_JSON_ARRAY) {
            firsts[reader.depth] = n;
        } else if (token.kind == KV_JSON_END) {
            n = firsts[reader.depth + 1];
        } else if (token.kind == KV_JSON_NAME) {
            for (size_t i = firsts[reader.depth]; i < n; i++) {
                KV_ASSERT(!kv_slice_equal(names[i], token.text));
            }
            names[n++] = token.text;
        }
    } while (reader.depth > 0);
}

/* Checks that exactly the valid texts open, and that the result stays as it is when it is opened
 * again. Returns whether the text is compact. */
static bool check_open(struct kv_slice text)
{
    static const struct kv_json_work_ops ops = {charge_nothing, allocate};
    struct kv_json_work work = {.ops = &ops};
    struct kv_json json, again;

    KV_ASSERT(kv_json_open(&work, copy_of(text), &json) == is_valid(text, KV_JSON_DEPTH_MAX));
    if (work.status != 0) {
        KV_ASSERT(work.status == KV_INVALID && work.error && work.line > 0 && work.column > 0);
        return false;
    }
    KV_ASSERT(json.text.size <= text.size && is_valid(json.text, json.depth));
    KV_ASSERT(kv_json_open(&work, copy_of(json.text), &again));
    KV_ASSERT(kv_slice_equal(again.text, json.text) && again.depth == json.depth);
    KV_ASSERT(kv_json_equal(&json, 0, &again, 0));
    check_names_differ(json.text);
    return kv_slice_equal(json.text, text);
}

/* ---------------------------------------------------------------- commands */

static const ProtobufCBinaryData key = {1, (uint8_t[]){'k'}};

struct outcome {
    Kv__Code code;
    bool has_changed;
};

static void on_reply(void *arg, Kv__Reply *reply)
{
    struct outcome *outcome = arg;

    outcome->code = reply->code;
    if (reply->result_case == KV__REPLY__RESULT_JSON_READ ||
        reply->result_case == KV__REPLY__RESULT_JSON_EDIT) {
        const struct kv_slice text = kv_slice_of_proto(reply->json_read->json);

        KV_ASSERT(text.size == 0 || is_valid(text, KV_JSON_DEPTH_MAX + 2));
        outcome->has_changed = reply->json_read->changed > 0;
    } else if (reply->result_case == KV__REPLY__RESULT_GET) {
        KV_ASSERT(check_open(kv_slice_of_proto(reply->get->kv->value)));
    }
}

static struct outcome ask(struct kv_machine *machine, void *command)
{
    Kv__Request request = request_for(command);
    struct outcome outcome = {0};

    if (kv_command_writes(&request)) {
        const uint64_t index = kv_machine_applied_index(machine) + 1;

        KV_ASSERT(kv_machine_begin(machine, index, KV_MACHINE_VERSION, 1) == 0);
        kv_machine_execute(machine, &request, on_reply, &outcome);
        kv_machine_end(machine);
    } else {
        kv_machine_read(machine, &request, on_reply, &outcome);
    }
    return outcome;
}

static void run_command(struct kv_machine *machine, void *command, uint32_t dice)
{
    const struct allowance tries[] = {
        {dice % 12, CHARGES_MAX, 0},
        {BLOCKS_MAX, 0, KV_JSON_CHARGED_STEPS - (dice >> 8) % (KV_JSON_CHARGED_STEPS >> dice % 7)},
        enough};
    const uint64_t hash = kv_machine_state_hash(machine);
    const int64_t revision = kv_machine_revision(machine);
    struct outcome outcome = {0};
    Kv__Get get = KV__GET__INIT;

    for (size_t i = 0; i < sizeof tries / sizeof tries[0] && !outcome.has_changed; i++) {
        left = tries[i];
        outcome = ask(machine, command);
        KV_ASSERT(kv_machine_revision(machine) == revision + outcome.has_changed);
        KV_ASSERT(outcome.has_changed ? outcome.code == KV__CODE__OK
                                      : kv_machine_state_hash(machine) == hash);
    }
    if (outcome.has_changed) {
        get.key = key;
        (void)ask(machine, &get);
    }
}

static struct kv_slice take_until(struct kv_slice *rest, uint8_t separator)
{
    const uint8_t *end = memchr(rest->data, separator, rest->size);
    const struct kv_slice part = {rest->data, end ? (size_t)(end - rest->data) : rest->size};

    *rest = kv_slice_after(*rest, part.size + (end != NULL));
    return part;
}

static int64_t index_of(uint8_t byte)
{
    return byte == 0 ? INT64_MIN : byte == UINT8_MAX ? INT64_MAX : byte - '4';
}

static void run_line(struct kv_machine *machine, struct kv_slice line, uint32_t dice)
{
    const struct kv_slice head = take_until(&line, '\t');
    ProtobufCBinaryData words[WORDS_MAX] = {{0}};
    Kv__JsonEdit edit = KV__JSON_EDIT__INIT;
    Kv__JsonRead read = KV__JSON_READ__INIT;
    size_t n = 0;

    if (head.size < 3) {
        return;
    }
    do {
        words[n] = kv_proto_of_slice(copy_of(take_until(&line, '\t')));
        (void)check_open(kv_slice_of_proto(words[n]));
    } while (++n < WORDS_MAX && line.size > 0);
    edit.key = read.key = key;
    edit.start = read.start = index_of(head.data[1]);
    edit.stop = read.stop = index_of(head.data[2]);
    edit.operation = (Kv__JsonEdit__Operation)((head.data[0] - 'A') & 15);
    edit.path = words[0];
    edit.values = words + 1;
    edit.n_values = n - 1;
    read.operation = (Kv__JsonRead__Operation)((head.data[0] - 'a') & 15);
    read.paths = words;
    read.n_paths = read.operation == KV__JSON_READ__OPERATION__ARRINDEX ? 1 : n;
    read.value = words[1];
    read.indent = read.newline = read.space = kv_proto_of_slice(kv_slice_of(" ", read.stop > 0));
    run_command(machine, head.data[0] < 'a' ? &edit.base : &read.base, dice);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint32_t dice = kv_crc32c(data, size, 0);
    struct kv_slice rest = kv_slice_of(data, size);
    struct kv_machine *machine;
    Kv__Put put = KV__PUT__INIT;

    KV_ASSERT(kv_machine_open(&machine) == 0);
    machine->settings.version = KV_MACHINE_VERSION;
    put.key = key;
    put.value = kv_proto_of_slice(take_until(&rest, '\n'));
    (void)check_open(kv_slice_of_proto(put.value));
    KV_ASSERT(ask(machine, &put).code == KV__CODE__OK);
    for (uint32_t i = 0; i < COMMANDS_MAX && rest.size > 0; i++) {
        run_line(machine, take_until(&rest, '\n'), dice >> i);
    }
    kv_machine_check_invariants(machine);
    kv_machine_close(machine);
    free_blocks();
    return 0;
}
