/* Scripts: how they are compiled and run, and what a running script does to the machine
 * (docs/internals/scripts.md). Each call of a script is an operation, as those of a transaction
 * are.
 */
#include "server/machine/commands/script.h"

#include "common/assert.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/frame.h"
#include "proto/gates.h"
#include "proto/pack.h"
#include "server/machine/commands/noop.h"
#include "server/machine/commands/shards/slots.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    LONG_ELEMENT_BYTES = 1024,
    COMPARED_STEP_BYTES = 256,
    JSON_WORK_PER_ELEMENT = 4, /* of a script, which takes about 1 us */
    /* From this version on, each element that a call works on gives back a part of script-steps. So
     * many bytes of the store pay for one such element. */
    REFUNDS_VERSION = 12,
    REFUND_PARTS = 20000,
    REFUND_BYTES = 16,
    /* From KV_SINCE_LARGE_SCRIPTS on, each of the first calls gives such a part back, too. */
    FREE_CALLS = 500000,
    FREE_IMAGE_BYTES = KV_LUA_MEMORY_BYTES / KV_LUA_FREE_TEXTS_MAX / 2,
};

ProtobufCBinaryData kv_reply_bytes(struct kv_machine *machine, struct kv_slice bytes)
{
    uint8_t *copy = kv_reply_alloc(machine, bytes.size);

    if (bytes.size > 0) {
        memcpy(copy, bytes.data, bytes.size);
    }
    return (ProtobufCBinaryData){bytes.size, copy};
}

/* ---------------------------------------------------------------- compiling */

int kv_check_script_text(ProtobufCBinaryData text, struct kv_error *ret_error)
{
    return text.len <= KV_LUA_TEXT_BYTES_MAX
               ? 0
               : kv_error_set(ret_error,
                              KV_TOO_LARGE,
                              "the text has %zu bytes, the limit is %llu",
                              text.len,
                              KV_LUA_TEXT_BYTES_MAX);
}

struct kv_script_text kv_script_text_of(ProtobufCBinaryData text, bool is_library)
{
    const struct kv_slice bytes = kv_slice_of_proto(text);

    return (struct kv_script_text){bytes, kv_scripts_hash_body(bytes), is_library};
}

/* The work may not depend on the images that this node has. So the first few texts of a command
 * count as compiled, and all others as new. Their images must fit the engine together, or they
 * would replace each other at no cost. */
static bool counts_as_compiled(struct kv_machine *machine, const struct kv_script_image *image)
{
    const struct kv_script_text *text = &image->text;
    const uint64_t share =
        kv_allowance_part(&machine->settings, KV_ALLOWANCE_IMAGES) / KV_LUA_FREE_TEXTS_MAX;

    if (image->state.size > FREE_IMAGE_BYTES || image->state.size + text->bytes.size > share) {
        return false;
    }
    for (size_t i = 0; i < machine->n_free_texts; i++) {
        if (machine->free_texts[i] == text->hash) {
            return true;
        }
    }
    if (machine->n_free_texts == KV_LUA_FREE_TEXTS_MAX) {
        return false;
    }
    machine->free_texts[machine->n_free_texts++] = text->hash;
    return true;
}

int kv_compile(struct kv_machine *machine,
               const struct kv_script_text *text,
               struct kv_answer *answer,
               const struct kv_script_image **ret_image)
{
    const struct kv_script_limits limits = {
        .version = kv_machine_version(machine),
        .compiling_bytes = kv_allowance_part(&machine->settings, KV_ALLOWANCE_COMPILING),
        .images_bytes = kv_allowance_part(&machine->settings, KV_ALLOWANCE_IMAGES)};
    uint64_t elements = 0;
    int status = kv_machine_work(machine, 0, answer);

    if (status != 0) {
        return status;
    }
    if (!machine->engine) {
        machine->engine = kv_script_engine_open();
    }
    kv_script_engine_follow(machine->engine, &limits);
    status = kv_script_compile(machine->engine, text, ret_image, &elements, &answer->refusal);
    if (status != 0) {
        machine->store.work += elements;
        return status;
    }
    return counts_as_compiled(machine, *ret_image)
               ? 0
               : kv_store_steps(&machine->store, elements, &answer->refusal);
}

/* ---------------------------------------------------------------- what a script does */

struct script {
    struct kv_machine *machine;
    struct kv_answer *answer;
    uint64_t own_elements;   /* of Lua itself; from version 11 on also one for each call */
    uint64_t refunded_steps; /* of those elements */
    uint64_t data_bytes;     /* the most that the store has had during the run */
    uint64_t stored_bytes;   /* store.data_bytes at its start */
    uint64_t n_calls;
    uint64_t free_steps; /* that the first calls have given back beside refunded_steps */
    bool has_written;
    /* The first limit that a call has met and that Redis lacks. Its status is 0 until then. */
    struct kv_refusal met;
};

static int refuse_work(const struct script *script, uint64_t limit)
{
    struct kv_refusal *refusal = &script->answer->refusal;

    KV_REACHED("script-over-work-limit");
    refusal->hint.limit = (char *)(uintptr_t) "work-limit";
    refusal->hint.limit_value = limit;
    return kv_error_set(&refusal->error,
                        KV_TOO_LARGE,
                        "the script is stopped and has changed nothing: it does more work than "
                        "%" PRIu64 " elements or %" PRIu64
                        " instructions (setting work-limit): do it in pieces",
                        limit,
                        limit * KV_LUA_STEPS_PER_ELEMENT);
}

static int check_steps(const struct script *script)
{
    const uint64_t most = script->machine->settings.script_steps;

    return script->own_elements * KV_LUA_STEPS_PER_ELEMENT <=
                   most + script->refunded_steps + script->free_steps
               ? 0
               : kv_script_refuse(&script->answer->refusal,
                                  "script-steps",
                                  most,
                                  "its instructions, its calls and the bytes of its strings take "
                                  "too many steps: do it in pieces, or raise the setting");
}

/* A wider reader has more elements for the calls, and no more for Lua. */
static int count_work(void *arg, uint64_t elements)
{
    struct script *script = arg;
    struct kv_machine *machine = script->machine;

    script->own_elements += elements;
    if (kv_store_steps(&machine->store, elements, &script->answer->refusal) != 0) {
        return refuse_work(script, machine->store.work_max);
    }
    if (kv_machine_version(machine) >= 11) {
        return check_steps(script);
    }
    return machine->narrow_elements > 0 && script->own_elements > machine->narrow_elements
               ? refuse_work(script, machine->narrow_elements)
               : 0;
}

static uint64_t count_steps(void *arg)
{
    const struct script *script = arg;

    return script->own_elements * KV_LUA_STEPS_PER_ELEMENT;
}

static bool is_long(const struct script *script)
{
    return script->own_elements > KV_READ_ELEMENTS;
}

/* Programs rely on Redis to finish a script that has begun to write. So a limit that kvd meets in
 * the middle is no error for the script to handle: all of it is taken back. */
static int check_limits(const struct script *script, const struct kv_answer *call)
{
    struct kv_store *store = &script->machine->store;
    const int status = -(int)call->reply.code;

    /* A dry run cannot pause, and long elements count only here. */
    store->gave_up |= script->machine->dry == KV_DRY_ON && is_long(script);
    if (kv_store_gives_up(store, 0) || store->work > store->work_max) {
        return refuse_work(script, store->work_max);
    }
    if (!script->has_written ||
        (status != KV_TOO_LARGE && status != KV_NO_SPACE && status != KV_QUOTA)) {
        return 0;
    }
    script->answer->refusal.hint = call->refusal.hint;
    return kv_error_set(&script->answer->refusal.error,
                        status,
                        "the script is stopped and has changed nothing: %s",
                        call->refusal.error.message);
}

static bool forbids_writes(const struct script *script)
{
    return script->met.error.status != 0 && script->met.error.status != KV_NO_SPACE;
}

/* A script may handle the refusal of a call, but must then change nothing: its writes may rely on
 * that call, as a DEL relies on the LRANGE before it. In a full store it may go on to make room, as
 * in Redis. */
static int check_met(const struct script *script)
{
    if (!script->has_written || !forbids_writes(script)) {
        return 0;
    }
    script->answer->refusal = script->met;
    return script->met.error.status;
}

static int meet_limit(struct script *script, int status, const struct kv_refusal *refusal)
{
    if (!forbids_writes(script)) {
        /* The other fields of a hint borrow from the call. */
        script->met.hint.limit = refusal->hint.limit;
        script->met.hint.limit_value = refusal->hint.limit_value;
        kv_error_set(&script->met.error,
                     status,
                     "the script is stopped and has changed nothing: %s",
                     refusal->error.message);
    }
    return check_met(script);
}

static int refused(void *arg, struct kv_slice error)
{
    struct kv_refusal refusal = {.hint = KV__HINT__INIT};

    kv_error_set(&refusal.error, KV_TOO_LARGE, "%.*s", (int)error.size, (const char *)error.data);
    return meet_limit(arg, KV_TOO_LARGE, &refusal);
}

/* BUSY is for a slot that moves, which Redis has too. */
static int check_call(struct script *script, const Kv__Request *request, struct kv_answer *call)
{
    const int status = -(int)call->reply.code;
    struct kv_answer cut;

    if (status == 0 && kv_reply_is_cut(request, &call->reply)) {
        kv_answer_init(&cut);
        return meet_limit(script,
                          kv_reply_refuse_cut(script->machine, &cut, "read less in one call"),
                          &cut.refusal);
    }
    if (status == KV_OUT_OF_BOUNDS &&
        request->command_case == KV__REQUEST__COMMAND_LIMITER_ACQUIRE) {
        return meet_limit(script, KV_TOO_LARGE, &call->refusal);
    }
    if (status != KV_BUSY && kv_answer_meets_limit(call, status)) {
        return meet_limit(script, status == KV_INVALID ? KV_TOO_LARGE : status, &call->refusal);
    }
    return check_met(script);
}

int kv_script_met_limit(const struct kv_answer *answer)
{
    const bool is_of_script = answer->reply.result_case == KV__REPLY__RESULT_SCRIPT ||
                              answer->reply.result_case == KV__REPLY__RESULT_SCRIPT_READ;

    return is_of_script ? answer->refusal.error.status : 0;
}

/* No node has seen the request, so the gates of the active version are checked here. From version
 * 12 on, the translation of a call sets only fields of the active version. */
static int
check_gates(struct kv_machine *machine, const Kv__Request *request, struct kv_error *ret_error)
{
    const struct kv_gate *gate = NULL;
    struct kv_slice packed;
    uint8_t *bytes;
    bool has_unknown;
    int status;

    if (kv_machine_has(machine, KV_SINCE_GATED_CALLS)) {
        return 0;
    }
    /* Not in the arena, which would keep the copy of each call until the script ends. */
    bytes = malloc(kv_proto_size(&request->base));
    if (!bytes) {
        kv_out_of_memory("a script");
    }
    packed = kv_slice_of(bytes, kv_proto_pack(&request->base, bytes));
    status = kv_proto_scan_gates(
        &kv__request__descriptor, packed, SIZE_MAX, &has_unknown, &gate, ret_error);
    free(bytes);
    if (status != 0 || !gate || gate->since <= kv_machine_version(machine)) {
        return status;
    }
    return kv_error_set(ret_error, KV_UNSUPPORTED, "%s is not active yet", gate->name);
}

struct weighing {
    const struct kv_store *store;
    uint64_t n_elements; /* that the call has touched */
    uint64_t bytes;
};

static int weigh_key(void *arg, const struct kv_need *need)
{
    struct weighing *weighing = arg;
    const struct kv_record *record =
        need->kind == KV_NEED_KEY ? kv_store_peek(weighing->store, need->name) : NULL;
    const struct kv_large large =
        record && record->is_large ? kv_record_large(record) : (struct kv_large){0};

    if (record && record->type == KV_MACHINE_TYPE_STRING) {
        weighing->bytes +=
            kv_min_u64(kv_record_length(record), weighing->n_elements * KV_BITMAP_ELEMENT_BYTES);
    } else if (large.count > 0 && large.bytes / large.count >= LONG_ELEMENT_BYTES) {
        weighing->bytes +=
            large.bytes / large.count * kv_min_u64(large.count, weighing->n_elements);
    }
    return 0;
}

/* JSON.MGET and JSON.MSET are transactions. */
static bool is_of_json(const Kv__Request *request)
{
    if (request->command_case == KV__REQUEST__COMMAND_TXN && request->txn->n_then > 0) {
        request = request->txn->then[0];
    }
    return request->command_case == KV__REQUEST__COMMAND_JSON_READ ||
           request->command_case == KV__REQUEST__COMMAND_JSON_EDIT;
}

/* An element is one unit of work, whatever its size. So a loop of calls that compare long elements
 * could run for hours. They cost steps by the mean size in their collection. A bitmap costs
 * steps by its bytes, and a JSON command by its work. */
static void charge_long_elements(struct script *script, const Kv__Request *request, uint64_t work)
{
    struct weighing weighing = {.store = &script->machine->store, .n_elements = work - 1};
    const struct kv_caller *caller = &script->machine->caller;

    if (work > 1 && is_of_json(request)) {
        script->own_elements += work / JSON_WORK_PER_ELEMENT;
    } else if (work > 1 && kv_machine_version(script->machine) >= 11) {
        uint64_t elements;

        (void)kv_command_needs(request, weigh_key, &weighing);
        elements = weighing.bytes / COMPARED_STEP_BYTES / KV_LUA_STEPS_PER_ELEMENT;
        script->own_elements += elements;
        /* The limits of a user's work must follow the time, too. */
        if (caller->work_max != 0 || caller->has_work_rate) {
            script->machine->store.work += elements;
        }
    }
}

/* So a script can work through all data. A loop without calls gets nothing back, and one that works
 * on the same keys again and again soon gets no more. */
static void refund(struct script *script, uint64_t work)
{
    const struct kv_machine *machine = script->machine;
    const uint64_t steps = machine->settings.script_steps / REFUND_PARTS;
    const uint64_t used = script->own_elements * KV_LUA_STEPS_PER_ELEMENT - script->free_steps;
    const bool is_generous = kv_machine_has(machine, KV_SINCE_LARGE_SCRIPTS);
    const uint64_t stored_bytes = machine->store.data_bytes;
    /* The weight of a small element pays for less than it takes to test and add it. */
    const uint64_t added_bytes =
        is_generous ? stored_bytes - kv_min_u64(stored_bytes, script->stored_bytes) : 0;

    script->data_bytes =
        kv_max_u64(script->data_bytes, kv_machine_live_bytes(machine) + added_bytes);
    script->refunded_steps = kv_min_u64(kv_min_u64(script->refunded_steps + work * steps, used),
                                        script->data_bytes / REFUND_BYTES * steps);
    if (is_generous && script->n_calls++ < FREE_CALLS) {
        script->free_steps += kv_min_u64(steps, used - script->refunded_steps);
    }
}

static int execute(void *arg, const Kv__Request *request, const Kv__Reply **ret_reply)
{
    struct script *script = arg;
    struct kv_machine *machine = script->machine;
    const uint64_t written_bytes = machine->store.written_bytes;
    const uint64_t work = machine->store.work;
    struct kv_answer *call = kv_reply_alloc(machine, sizeof *call);
    int status;

    script->own_elements += kv_machine_version(machine) >= 11 && machine->narrow_elements == 0;
    kv_answer_init(call);
    status = check_gates(machine, request, &call->refusal.error);
    status =
        status ? status : kv_command_validate(request, &machine->settings, &call->refusal.error);
    status = status ? status : kv_access_check(machine, request, &call->refusal.error);
    if (status == 0 && machine->store.shards) {
        status = kv_slots_check_call(machine, request, &call->refusal);
    }
    /* The script has touched no key yet, so its client can take it to the other shard. */
    if (status == KV_MOVED) {
        script->answer->refusal = call->refusal;
        return status;
    }
    if (status == 0) {
        kv_machine_expire_named(machine, request);
        kv_cover_begin(&machine->store.cover, request);
        status = kv_run_alone(machine, request, call);
        kv_cover_end(&machine->store.cover);
        if (status == 0 && kv_machine_version(machine) >= REFUNDS_VERSION) {
            refund(script, machine->store.work - work);
        }
        charge_long_elements(script, request, machine->store.work - work);
    }
    if (status != 0) {
        kv_answer_refuse(call, status);
    }
    if (call->reply.code != KV__CODE__OK) {
        machine->store.work++;
    } else if (machine->store.written_bytes > written_bytes) {
        script->has_written = true;
    }
    *ret_reply = &call->reply;
    /* A refused write has copied its bytes, too. Only this limit bounds their sum. */
    if (machine->store.written_bytes > written_bytes &&
        machine->store.written_bytes > machine->store.written_max) {
        return kv_script_refuse(&script->answer->refusal,
                                "written-bytes",
                                machine->store.written_max,
                                "it writes too many bytes");
    }
    status = check_limits(script, call);
    if (status != 0 || !kv_machine_has(machine, KV_SINCE_WHOLE_MULTI)) {
        return status;
    }
    /* A message without a topic counts no bytes. */
    script->has_written |= call->reply.result_case == KV__REPLY__RESULT_PUBLISH;
    return check_call(script, request, call);
}

/* ---------------------------------------------------------------- script, script_read */

int kv_validate_script(const Kv__Request *request,
                       const struct kv_machine_settings *settings,
                       struct kv_error *ret_error)
{
    const Kv__Script *command = request->script;

    (void)settings;
    if (command->source_case == KV__SCRIPT__SOURCE__NOT_SET) {
        return kv_error_set(ret_error, KV_INVALID, "the command names no text, SHA1 or function");
    }
    if (command->database >= KV_REDIS_DATABASES) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "there is no database %u: 0 to %u",
                            command->database,
                            KV_REDIS_DATABASES - 1);
    }
    return command->source_case == KV__SCRIPT__SOURCE_TEXT
               ? kv_check_script_text(command->text, ret_error)
               : 0;
}

int kv_validate_script_read(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    return kv_validate_script(request, settings, ret_error);
}

/* Finds the text to run, and of a function its name and flags. KV_NOT_FOUND. */
static int find_text(const struct kv_machine *machine,
                     const Kv__Script *command,
                     struct kv_script_text *ret_text,
                     struct kv_scripts_function *ret_function,
                     struct kv_error *ret_error)
{
    const bool is_function = command->source_case == KV__SCRIPT__SOURCE_FUNCTION;
    const struct kv_scripts_item *item;

    if (command->source_case == KV__SCRIPT__SOURCE_TEXT) {
        *ret_text = kv_script_text_of(command->text, false);
        return 0;
    }
    item = is_function
               ? kv_script_find(machine, KV_SCRIPTS_FUNCTION, kv_slice_of_proto(command->function))
               : kv_script_find(machine, KV_SCRIPTS_SCRIPT, kv_slice_of_proto(command->sha1));
    if (!item) {
        return kv_error_set(ret_error,
                            KV_NOT_FOUND,
                            is_function ? "no library has this function: load its library"
                                        : "no script has this SHA1: send its text");
    }
    if (is_function) {
        *ret_function = kv_scripts_function_of(item);
        item = kv_scripts_find(machine->scripts, KV_SCRIPTS_LIBRARY, ret_function->library);
    }
    *ret_text = (struct kv_script_text){item->body, item->body_hash, is_function};
    return 0;
}

/* Applies the flags of a function, or of a script's first line. The data limit is checked again at
 * the end of the command, so allow-oom lasts until then. */
static int apply_flags(struct kv_machine *machine,
                       struct kv_script_run *run,
                       uint8_t function_flags,
                       struct kv_error *ret_error)
{
    const uint8_t flags = run->image->flags | function_flags;
    const bool writes = !(flags & KV_SCRIPT_NO_WRITES);

    if (run->is_read_only && writes && run->image->has_shebang) {
        return kv_error_set(
            ret_error, KV_INVALID, "Can not execute a script with write flag using *_ro command.");
    }
    run->is_read_only |= !writes;
    machine->may_overdraw |=
        writes && (flags & KV_SCRIPT_ALLOW_OOM) && kv_machine_version(machine) >= 11;
    return 0;
}

static bool is_new_text(const struct kv_machine *machine, const struct kv_script_run *run)
{
    return run->command->source_case == KV__SCRIPT__SOURCE_TEXT &&
           !kv_script_find(machine, KV_SCRIPTS_SCRIPT, kv_slice_str(run->image->sha1));
}

/* Stores what a script that may write leaves behind. status: of its run. Returns that status, or
 * KV_TOO_LARGE if a dry run gives up. */
static int keep_for_later(const struct script *script,
                          const struct kv_script_run *run,
                          const struct kv_script_outcome *outcome,
                          int status)
{
    struct kv_machine *machine = script->machine;
    const bool is_new = status == 0 && is_new_text(machine, run);
    const size_t n_cursors = status == 0 ? outcome->n_cursors : 0;
    const size_t n_continued = status == 0 ? outcome->n_continued : 0;

    if (!kv_noop_end_script(machine,
                            run->command,
                            is_new || n_cursors + n_continued > 0 || outcome->varies ||
                                is_long(script))) {
        return KV_TOO_LARGE;
    }
    if (is_new) {
        kv_store_if_room(machine, kv_script_item_of(run->image));
    }
    for (size_t i = 0; i < n_continued; i++) {
        kv_continue_cursor(machine, outcome->continued[i]);
    }
    for (size_t i = 0; i < n_cursors; i++) {
        kv_store_if_room(machine, outcome->cursors[i]);
    }
    return status;
}

static int perform(struct kv_machine *machine,
                   const struct kv_script_run *run,
                   struct kv_answer *answer,
                   struct kv_script_outcome *ret_outcome)
{
    const bool is_checked = machine->store.cover.is_checked;
    struct kv_cover cover;
    int status;

    /* The calls have their own needs. Those of a transaction around the script hold again later. */
    if (is_checked) {
        cover = machine->store.cover;
    }
    status = kv_script_run(machine->engine, run, ret_outcome, &answer->refusal);
    if (is_checked) {
        machine->store.cover = cover;
    }
    kv_machine_reset_scratch(machine);
    return status;
}

static uint64_t owner_of_cursors(const struct kv_machine *machine)
{
    const struct kv_caller *caller = &machine->caller;

    return caller->user_id == 0 && kv_machine_has(machine, KV_SINCE_ONE_CURSOR) ? caller->default_id
                                                                                : caller->user_id;
}

int kv_run_script(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    static const struct kv_script_ops ops = {count_work, count_steps, execute, refused};
    const bool is_read = request->command_case == KV__REQUEST__COMMAND_SCRIPT_READ;
    const struct kv_caller *caller = &machine->caller;
    const bool is_replayed = !machine->reading && machine->dry != KV_DRY_ON &&
                             machine->applied_index <= machine->unobserved_index;
    struct script script = {.machine = machine,
                            .answer = answer,
                            .data_bytes = kv_machine_live_bytes(machine),
                            .stored_bytes = machine->store.data_bytes,
                            .met.hint = KV__HINT__INIT};
    struct kv_script_run run = {
        .command = request->script,
        .is_read_only = is_read || request->script->read_only,
        .is_unlogged = machine->reading,
        .unix_ms = machine->settings.epoch_ms + (uint64_t)machine->cluster_time_ms,
        .seed = kv_random_seed(machine) + (uint64_t)machine->cluster_time_ms,
        .subscribed = machine->subscribed,
        .reply_bytes = kv_reply_room(machine),
        .user_id = owner_of_cursors(machine),
        .rights = caller->mode == KV__AUTH_MODE__AUTH_ON ? caller->rights : NULL,
        .stored = machine->scripts,
        .arena = &machine->store.arena,
        .copies = &machine->store.copies,
        .copies_mark = kv_copies_mark(&machine->store.copies),
        .held = &machine->store.held,
        .observer = is_replayed ? NULL : machine->script_observer,
        .ops = &ops,
        .arg = &script,
    };
    struct kv_scripts_function function = {0};
    struct kv_script_outcome outcome;
    struct kv_script_text text;
    int status = find_text(machine, run.command, &text, &function, &answer->refusal.error);

    run.function = function.name;
    outcome.varies = false;
    if (!is_read) {
        kv_noop_begin_script(machine);
    }
    status = status ? status : kv_compile(machine, &text, answer, &run.image);
    status = status ? status : apply_flags(machine, &run, function.flags, &answer->refusal.error);
    status = status ? status : perform(machine, &run, answer, &outcome);
    status = is_read ? status : keep_for_later(&script, &run, &outcome, status);
    if (status != 0) {
        return status;
    }
    kv_script_share_cursors(&run, &outcome);
    answer->refusal = script.met;
    if (forbids_writes(&script) && (is_read || kv_machine_has(machine, KV_SINCE_WHOLE_MULTI))) {
        answer->reply.hint = &answer->refusal.hint; /* its connection then spares its keys */
    }
    answer->result.script = outcome.result;
    KV_ANSWER(answer, SCRIPT, script, script);
    answer->reply.result_case = is_read ? KV__REPLY__RESULT_SCRIPT_READ : KV__REPLY__RESULT_SCRIPT;
    return 0;
}

int kv_run_script_read(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    return kv_run_script(machine, request, answer);
}
