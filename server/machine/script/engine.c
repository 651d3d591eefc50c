/* The images that an engine keeps, and its two tasks: compiling a text and running it. */
#include "proto/bytes.h"
#include "server/machine/script/internal.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/reached.h"
#include "server/machine/store/memory.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    IMAGE_CHUNK_BYTES = 1024,
    COPIED_STEP_BYTES = 256, /* of an image: one long copy is fast */
    ANSWER_KEPT_BYTES = 64 * KV_KIB,
};

void *kv_script_alloc(struct kv_arena *arena, const void *bytes, size_t size)
{
    void *memory = bytes ? kv_arena_copy(arena, bytes, size) : kv_arena_alloc(arena, size + 1);

    if (!memory) {
        kv_out_of_memory("a script");
    }
    return memory;
}

struct kv_slice kv_script_small_name(struct kv_slice name, uint8_t ret_bytes[KV_LUA_NAME_BYTES_MAX])
{
    const size_t size = name.size <= KV_LUA_NAME_BYTES_MAX ? name.size : 0;

    for (size_t i = 0; i < size; i++) {
        const uint8_t c = name.data[i];

        ret_bytes[i] = c >= 'A' && c <= 'Z' ? c | 0x20 : c;
    }
    return kv_slice_of(ret_bytes, size);
}

/* ---------------------------------------------------------------- tasks */

int kv_script_refuse(struct kv_refusal *refusal, const char *limit, uint64_t value, const char *why)
{
    KV_REACHED("script-stopped");
    refusal->hint.limit = (char *)(uintptr_t)limit;
    refusal->hint.limit_value = value;
    return kv_error_set(&refusal->error,
                        KV_TOO_LARGE,
                        "the script is stopped and has changed nothing: %s (%s is %" PRIu64 ")",
                        why,
                        limit,
                        value);
}

void kv_script_exceed(const char *limit, uint64_t value, const char *why)
{
    struct kv_script_engine *engine = kv_script_running();

    engine->status = kv_script_refuse(engine->refusal, limit, value, why);
    kv_lua_cancel();
}

void kv_script_exceed_allowance(void)
{
    struct kv_held *held = kv_script_running()->run->held;

    held->was_exceeded = true;
    kv_script_exceed("command-memory",
                     held->max_bytes,
                     "it needs more bytes of memory than the setting data-limit allows");
}

void kv_script_hold(uint64_t *sum, uint64_t bytes)
{
    const struct kv_held *held = kv_script_running()->run->held;

    *sum += bytes;
    if (kv_held_bytes(held) > held->max_bytes) {
        kv_script_exceed_allowance();
    }
}

void kv_script_forget_call(struct kv_script_engine *engine, struct kv_arena *arena)
{
    kv_arena_reset(arena);
    kv_copies_rewind(engine->run->copies, engine->run->copies_mark);
    if (arena->used_bytes > ANSWER_KEPT_BYTES) {
        kv_arena_deinit(arena);
    }
    if (engine->answer.capacity > ANSWER_KEPT_BYTES) {
        kv_buf_deinit(&engine->answer);
    }
    engine->run->held->scratch_bytes = engine->scratch_bytes;
}

static int perform(struct kv_script_engine *engine, const struct kv_lua_task *task)
{
    struct kv_refusal *refusal = engine->refusal;
    const char *text;

    switch (kv_lua_vm_run(engine->vm, task, &text)) {
    case KV_LUA_RETURNED:
        return 0;
    case KV_LUA_RAISED:
        return kv_error_set(&refusal->error, KV_INVALID, "%s", text);
    case KV_LUA_STOPPED:
        refusal->hint.limit = (char *)(uintptr_t) "script";
        return kv_error_set(&refusal->error,
                            KV_TOO_LARGE,
                            "the script is stopped and has changed nothing: %s",
                            text);
    case KV_LUA_NO_ROOM:
        return kv_script_refuse(
            refusal, "script-memory", KV_LUA_MEMORY_BYTES, "it needs too many bytes of memory");
    case KV_LUA_CANCELLED:
        break;
    }
    return engine->status;
}

/* ---------------------------------------------------------------- the engine */

static bool count_nothing(void *arg, uint64_t elements)
{
    (void)arg;
    (void)elements;
    return true;
}

struct kv_script_engine *kv_script_engine_open(void)
{
    struct kv_script_engine *engine = kv_machine_alloc(sizeof *engine);
    const struct kv_lua_task task = {
        .body = kv_script_open_globals, .work = count_nothing, .arg = engine};
    struct kv_slice base;
    const char *text;

    memset(engine, 0, sizeof *engine);
    engine->vm = kv_lua_vm_open();
    kv_arena_init(&engine->arena, KV_REPLY_MEMORY_BYTES_MAX);
    kv_buf_init(&engine->answer, KV_LUA_MEMORY_BYTES);
    kv_buf_init(&engine->base, KV_LUA_MEMORY_BYTES);
    kv_redis_trace_init(&engine->trace);
    kv_script_init_calls(engine);
    KV_ASSERT(kv_lua_vm_run(engine->vm, &task, &text) == KV_LUA_RETURNED);
    base = kv_lua_vm_save(engine->vm);
    if (kv_buf_append(&engine->base, base.data, base.size) != 0) {
        kv_out_of_memory("a script");
    }
    return engine;
}

static void free_kept(struct kv_script_kept *kept)
{
    kv_arena_deinit(&kept->arena);
    free(kept);
}

void kv_script_engine_close(struct kv_script_engine *engine)
{
    if (!engine) {
        return;
    }
    for (size_t i = 0; i < engine->n_images; i++) {
        free_kept(engine->images[i].kept);
    }
    kv_redis_trace_clear(&engine->trace);
    kv_redis_host_deinit(&engine->host);
    kv_buf_deinit(&engine->base);
    kv_buf_deinit(&engine->answer);
    kv_arena_deinit(&engine->arena);
    kv_lua_vm_close(engine->vm);
    free(engine->cursors);
    free(engine);
}

/* ---------------------------------------------------------------- images */

/* Compares the whole text. Nodes keep different images, so a collision of any hash would make them
 * diverge. */
static struct kv_script_kept *find_kept(const struct kv_script_engine *engine,
                                        const struct kv_script_text *text)
{
    for (size_t i = 0; i < engine->n_images; i++) {
        struct kv_script_kept *kept = engine->images[i].kept;

        if (engine->images[i].hash == text->hash &&
            kept->image.text.is_library == text->is_library &&
            kv_slice_equal(kept->image.text.bytes, text->bytes)) {
            return kept;
        }
    }
    return NULL;
}

static void drop_least_recent(struct kv_script_engine *engine)
{
    size_t least = 0;

    for (size_t i = 1; i < engine->n_images; i++) {
        least = engine->images[i].kept->used < engine->images[least].kept->used ? i : least;
    }
    engine->images_bytes -= engine->images[least].kept->arena.used_bytes;
    free_kept(engine->images[least].kept);
    engine->images[least] = engine->images[--engine->n_images];
}

static void keep(struct kv_script_engine *engine, struct kv_script_kept *kept)
{
    engine->images_bytes += kept->arena.used_bytes;
    while (engine->n_images == KV_LUA_IMAGES_MAX ||
           (engine->n_images > 0 && engine->images_bytes > engine->limits.images_bytes)) {
        drop_least_recent(engine);
    }
    engine->images[engine->n_images].hash = kept->image.text.hash;
    engine->images[engine->n_images++].kept = kept;
}

void kv_script_engine_follow(struct kv_script_engine *engine, const struct kv_script_limits *limits)
{
    const bool builds_alike = limits->version == engine->limits.version &&
                              limits->compiling_bytes == engine->limits.compiling_bytes;

    while (engine->n_images > 0 &&
           (!builds_alike || limits->images_bytes < engine->limits.images_bytes)) {
        drop_least_recent(engine);
    }
    engine->limits = *limits;
}

static bool hold_compiling(void *arg, uint64_t bytes)
{
    struct kv_script_engine *engine = arg;
    const uint64_t most = engine->limits.compiling_bytes;

    engine->compiled->heap_bytes += bytes;
    if (engine->compiled->heap_bytes <= most) {
        return true;
    }
    engine->status = kv_script_refuse(
        engine->refusal, "script-memory", most, "it needs too many bytes of memory to load");
    return false;
}

static bool loads_library_of_11(const struct kv_script_engine *engine)
{
    return engine->compiled->image.text.is_library && engine->limits.version >= 11;
}

static bool count_compiling(void *arg, uint64_t elements)
{
    struct kv_script_engine *engine = arg;

    kv_fiber_step();
    engine->compiled->elements += elements;
    if (engine->compiled->elements <= KV_LUA_LOAD_STEPS_MAX / KV_LUA_STEPS_PER_ELEMENT) {
        return true;
    }
    engine->status = kv_script_refuse(engine->refusal,
                                      "script-load",
                                      KV_LUA_LOAD_STEPS_MAX,
                                      loads_library_of_11(engine)
                                          ? "FUNCTION LOAD timeout: it takes too many steps to load"
                                          : "it takes too many steps to load");
    return false;
}

/* Only the text and engine->limits go into an image: it has no seed, and its own steps. */
static int build(struct kv_script_engine *engine,
                 const struct kv_script_text *text,
                 struct kv_script_kept *ret_kept)
{
    const struct kv_lua_task task = {.state = kv_slice_of(engine->base.data, engine->base.size),
                                     .body = kv_script_load_text,
                                     .work = count_compiling,
                                     .hold = hold_compiling,
                                     .arg = engine,
                                     .version = engine->limits.version};
    struct kv_script_image *image = &ret_kept->image;
    int status;

    *ret_kept = (struct kv_script_kept){.image.text = *text};
    kv_arena_init_small(&ret_kept->arena, KV_REPLY_MEMORY_BYTES_MAX, IMAGE_CHUNK_BYTES);
    image->text.bytes.data = kv_script_alloc(&ret_kept->arena, text->bytes.data, text->bytes.size);
    engine->compiled = ret_kept;
    status = perform(engine, &task);
    engine->compiled = NULL;
    if (status == 0) {
        image->state = kv_lua_vm_save(engine->vm);
        image->state.data = kv_script_alloc(&ret_kept->arena, image->state.data, image->state.size);
        kv_sha1_hex(text->bytes, image->sha1);
    }
    kv_lua_vm_trim(engine->vm);
    return status;
}

int kv_script_compile(struct kv_script_engine *engine,
                      const struct kv_script_text *text,
                      const struct kv_script_image **ret_image,
                      uint64_t *ret_elements,
                      struct kv_refusal *refusal)
{
    struct kv_script_kept *kept = find_kept(engine, text);

    if (!kept) {
        int status;

        kept = kv_machine_alloc(sizeof *kept);
        engine->refusal = refusal;
        status = build(engine, text, kept);
        if (status != 0) {
            *ret_elements = kept->elements;
            free_kept(kept);
            return status;
        }
        keep(engine, kept);
    }
    kept->used = ++engine->clock;
    *ret_elements = kept->elements;
    *ret_image = &kept->image;
    return 0;
}

/* ---------------------------------------------------------------- runs */

static bool count_running(void *arg, uint64_t elements)
{
    struct kv_script_engine *engine = arg;

    engine->status = engine->run->ops->work(engine->run->arg, elements);
    return engine->status == 0;
}

static bool hold_running(void *arg, uint64_t bytes)
{
    const struct kv_script_engine *engine = arg;

    kv_script_hold(&engine->run->held->script_bytes, bytes);
    return true;
}

static void push_strings(lua_State *lua, const ProtobufCBinaryData *strings, size_t n)
{
    kv_lua_charge(n);
    lua_createtable(lua, (int)n, 0);
    for (size_t i = 0; i < n; i++) {
        kv_script_push(lua, kv_slice_of_proto(strings[i]));
        lua_rawseti(lua, -2, (int)i + 1);
    }
}

/* A script gets its keys and arguments as globals, a function as its two parameters. */
static int run_code(lua_State *lua)
{
    const struct kv_script_engine *engine = kv_script_running();
    const struct kv_script_run *run = engine->run;
    const bool is_function = run->image->text.is_library;
    uint8_t small[KV_LUA_NAME_BYTES_MAX];

    kv_lua_charge(run->image->state.size / COPIED_STEP_BYTES);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, KV_SCRIPT_GLOBALS);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, KV_SCRIPT_HANDLER);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, KV_SCRIPT_CODE);
    if (is_function) {
        kv_script_push(lua, kv_script_small_name(run->function, small));
        lua_rawget(lua, -2);
    }
    push_strings(lua, run->command->keys, run->command->n_keys);
    push_strings(lua, run->command->arguments, run->command->n_arguments);
    if (!is_function) {
        lua_setfield(lua, 1, "ARGV");
        lua_setfield(lua, 1, "KEYS");
    }
    if (lua_pcall(lua, is_function ? 2 : 0, 1, 2) != 0) {
        engine->outcome->result.raised = true;
        kv_script_push_error_text(lua,
                                  is_function ? run->function : kv_slice_str(run->image->sha1));
        kv_script_push_error(lua, lua_tostring(lua, -1));
    }
    kv_script_return(lua);
    return 0;
}

static void swap_arenas(struct kv_arena *a, struct kv_arena *b)
{
    const struct kv_arena former = *a;

    *a = *b;
    *b = former;
}

int kv_script_run(struct kv_script_engine *engine,
                  const struct kv_script_run *run,
                  struct kv_script_outcome *ret_outcome,
                  struct kv_refusal *refusal)
{
    const struct kv_lua_task task = {.state = run->image->state,
                                     .body = run_code,
                                     .work = count_running,
                                     .hold = hold_running,
                                     .arg = engine,
                                     .version = engine->limits.version,
                                     .seed = run->seed,
                                     .uses_seed = &ret_outcome->varies};
    int status;

    kv__script_result__init(&ret_outcome->result);
    ret_outcome->n_continued = 0;
    engine->run = run;
    engine->outcome = ret_outcome;
    engine->refusal = refusal;
    engine->scratch_bytes = run->held->scratch_bytes;
    engine->result_bytes = 0;
    engine->arena.max_bytes = run->arena->max_bytes; /* a wide reader has more */
    swap_arenas(run->arena, &engine->arena);
    status = kv_script_begin_calls(engine)
                 ? perform(engine, &task)
                 : kv_error_set(&refusal->error,
                                KV_PERMISSION,
                                "user %s may not run scripts: its rules for commands forbid them",
                                run->rights->name);
    kv_redis_trace_end_script(&engine->trace,
                              status == 0 && ret_outcome->result.values[0]->kind ==
                                                 KV__SCRIPT_KIND__SCRIPT_ERROR);
    kv_script_end_cursors(engine);
    swap_arenas(run->arena, &engine->arena);
    kv_script_forget_call(engine, &engine->arena);
    run->held->scratch_bytes += engine->result_bytes;
    run->held->script_bytes = 0;
    engine->run = NULL;
    kv_lua_vm_trim(engine->vm);
    return status;
}

void kv_script_end_command(struct kv_script_engine *engine, bool runs_again)
{
    if (!engine->trace.host) {
        return;
    }
    if (!runs_again) {
        kv_redis_trace_report(&engine->trace);
    }
    kv_redis_trace_clear(&engine->trace);
}
