/* A stop is a jump out of Lua to the start of the run. Lua's own errors could be caught by pcall,
 * and the state needs no unwinding, since the next run overwrites it. */
#include "server/machine/script/lua/vm.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/limits.h"
#include "common/math/decimal.h"
#include "common/memory/region.h"
#include "server/machine/script/lua/imports.h"
#include "server/machine/script/lua/memory.h"
#include "server/machine/store/memory.h"

#include <setjmp.h>
#include <stdlib.h>
#include <string.h>

enum {
    ALLOCATION_STEPS = 2,
    ALLOCATED_STEP_BYTES = 64, /* this also pays for the collector, and for tables that grow */
    KEPT_BYTES = 4 * KV_MIB,   /* of memory, between runs */
    HELD_PIECE_BYTES = 64 * KV_KIB,
    /* For each other step. So allocations pay for all collections of a heap that keeps doubling. */
    FREE_UPKEEP_STEPS = 2 * ALLOCATED_STEP_BYTES / KV_LUA_STEP_BYTES,
    FREE_UPKEEP_VERSION = 12,
};

struct kv_lua_vm {
    /* Lua 5.1 hashes an object by the low 32 bits of its address. In a region these are the same on
     * all nodes, and so is the order of every table. */
    struct kv_lua_memory *memory;
    lua_State *lua; /* the first block of every state */
    bool is_large;  /* more than KEPT_BYTES were used */
    const struct kv_lua_task *task;
    uint64_t steps;      /* not counted as work yet */
    uint64_t free_steps; /* left for kv_lua_charge_upkeep() */
    uint64_t held_bytes; /* of the region, counted by `hold` */
    struct kv_lua_notes notes;
    jmp_buf start;
    enum kv_lua_end end;
    const char *text;
};

static _Thread_local struct kv_lua_vm *running;

struct kv_lua_vm *kv_lua_vm_open(void)
{
    struct kv_lua_vm *vm = kv_machine_alloc(sizeof *vm);

    *vm = (struct kv_lua_vm){.memory = kv_region_open(KV_LUA_MEMORY_BYTES)};
    if (!vm->memory) {
        kv_out_of_memory("the memory of scripts");
    }
    return vm;
}

void kv_lua_vm_close(struct kv_lua_vm *vm)
{
    if (vm) {
        kv_region_close(vm->memory, KV_LUA_MEMORY_BYTES);
        free(vm);
    }
}

/* ---------------------------------------------------------------- the running task */

static _Noreturn void leave(enum kv_lua_end end, const char *text)
{
    running->end = end;
    running->text = text;
    longjmp(running->start, 1);
}

void kv_lua_stop(const char *reason)
{
    leave(KV_LUA_STOPPED, reason);
}

void kv_lua_cancel(void)
{
    leave(KV_LUA_CANCELLED, "");
}

void kv_lua_may_pause(uint64_t steps)
{
    struct kv_lua_vm *vm = running;
    const uint64_t elements = steps / KV_LUA_STEPS_PER_ELEMENT;

    for (uint64_t i = 0; i < elements && i < KV_APPLY_STEPS; i++) {
        kv_fiber_step();
    }
    kv_lua_vm_resume(vm);
}

void kv_lua_charge(uint64_t steps)
{
    struct kv_lua_vm *vm = running;
    bool goes_on;

    if (!vm) {
        return;
    }
    vm->steps += steps < UINT32_MAX ? steps : UINT32_MAX;
    if (vm->steps < KV_LUA_STEPS_PER_ELEMENT) {
        return;
    }
    /* `work` is one step of the fiber, however many elements it gets. */
    if (vm->steps >= 2 * (uint64_t)KV_LUA_STEPS_PER_ELEMENT) {
        kv_lua_may_pause(vm->steps - KV_LUA_STEPS_PER_ELEMENT);
    }
    vm->free_steps += FREE_UPKEEP_STEPS * (vm->steps - vm->steps % KV_LUA_STEPS_PER_ELEMENT);
    goes_on = vm->task->work(vm->task->arg, vm->steps / KV_LUA_STEPS_PER_ELEMENT);
    vm->steps %= KV_LUA_STEPS_PER_ELEMENT;
    kv_lua_vm_resume(vm);
    if (!goes_on) {
        kv_lua_cancel();
    }
}

void kv_lua_charge_upkeep(uint64_t steps)
{
    struct kv_lua_vm *vm = running;
    const uint64_t available = kv_lua_version() >= FREE_UPKEEP_VERSION ? vm->free_steps : 0;
    const uint64_t waived = steps < available ? steps : available;

    kv_lua_may_pause(waived);
    kv_lua_charge(steps - waived);
    /* This also takes back the free steps that the charge has added. */
    vm->free_steps = available - waived;
}

uint32_t kv_lua_version(void)
{
    return running->task->version;
}

uint64_t kv_lua_seed(void)
{
    if (running->task->uses_seed) {
        *running->task->uses_seed = true;
    }
    return running->task->seed;
}

struct kv_lua_notes *kv_lua_notes(void)
{
    return &running->notes;
}

void *kv_lua_arg(void)
{
    return running->task->arg;
}

void kv_lua_vm_resume(struct kv_lua_vm *vm)
{
    running = vm;
    kv_decimal_reader = vm && vm->task->version < 11 ? strtod : kv_decimal_read;
}

/* Pages stay in memory when the top falls again, so its highest place counts. */
static void hold_up_to(struct kv_lua_vm *vm, uint64_t top)
{
    const uint64_t former = vm->held_bytes;

    if (top <= former) {
        return;
    }
    vm->held_bytes = (top + HELD_PIECE_BYTES - 1) / HELD_PIECE_BYTES * HELD_PIECE_BYTES;
    if (vm->task->hold && !vm->task->hold(vm->task->arg, vm->held_bytes - former)) {
        kv_lua_cancel();
    }
}

/* ---------------------------------------------------------------- what Lua calls */

static void *allocate(void *arg, void *bytes, size_t former_size, size_t size)
{
    struct kv_lua_vm *vm = arg;

    if (size == 0) {
        if (bytes) {
            kv_lua_memory_free(vm->memory, bytes);
        }
        return NULL;
    }
    bytes = kv_lua_memory_resize(vm->memory, bytes, size);
    if (!bytes) {
        leave(KV_LUA_NO_ROOM, "");
    }
    vm->is_large |= vm->memory->top > KEPT_BYTES;
    hold_up_to(vm, vm->memory->top);
    if (size > former_size) {
        kv_lua_charge(ALLOCATION_STEPS + size / ALLOCATED_STEP_BYTES);
    }
    return bytes;
}

static void count_instructions(lua_State *lua, lua_Debug *event)
{
    (void)lua;
    (void)event;
    kv_lua_charge(KV_LUA_STEPS_PER_ELEMENT);
}

static int call_body(lua_State *lua)
{
    lua_settop(lua, 0);
    return running->task->body(lua);
}

/* ---------------------------------------------------------------- runs */

static void run(struct kv_lua_vm *vm)
{
    const struct kv_slice state = vm->task->state;

    if (state.size > 0) {
        hold_up_to(vm, state.size);
        memcpy(vm->memory, state.data, state.size);
        vm->is_large |= state.size > KEPT_BYTES;
    } else {
        kv_lua_memory_init(vm->memory);
        vm->lua = lua_newstate(allocate, vm);
    }
    lua_sethook(vm->lua, count_instructions, LUA_MASKCOUNT, KV_LUA_STEPS_PER_ELEMENT);
    if (lua_cpcall(vm->lua, call_body, NULL) != 0) {
        vm->end = KV_LUA_RAISED;
        vm->text = lua_type(vm->lua, -1) == LUA_TSTRING ? lua_tostring(vm->lua, -1) : "error";
    }
}

enum kv_lua_end
kv_lua_vm_run(struct kv_lua_vm *vm, const struct kv_lua_task *task, const char **ret_text)
{
    vm->task = task;
    vm->steps = 0;
    vm->free_steps = 0;
    vm->held_bytes = 0;
    vm->notes = (struct kv_lua_notes){0};
    vm->end = KV_LUA_RETURNED;
    vm->text = "";
    kv_lua_vm_resume(vm);
    if (setjmp(vm->start) == 0) {
        run(vm);
    }
    kv_lua_vm_resume(NULL);
    vm->task = NULL;
    *ret_text = vm->text;
    return vm->end;
}

struct kv_slice kv_lua_vm_save(struct kv_lua_vm *vm)
{
    KV_ASSERT(vm->end == KV_LUA_RETURNED);
    return kv_slice_of(vm->memory, vm->memory->top);
}

void kv_lua_vm_trim(struct kv_lua_vm *vm)
{
    if (vm->is_large) {
        kv_region_trim(vm->memory, KV_LUA_MEMORY_BYTES, KEPT_BYTES);
        vm->is_large = false;
    }
}
