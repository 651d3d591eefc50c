/* A place for one Lua state at a time, which is counted and can be stopped. A state is saved as
 * bytes, and each run begins with a copy of such bytes. They are valid only in the place that has
 * made them. One thread at a time. Without memory the process ends (machine.h). */
#ifndef KV_MACHINE_SCRIPT_VM_H
#define KV_MACHINE_SCRIPT_VM_H

#include "common/bytes.h"
#include "server/machine/script/libraries.h"

struct kv_lua_vm;

struct kv_lua_vm *kv_lua_vm_open(void);
/* Takes NULL. */
void kv_lua_vm_close(struct kv_lua_vm *vm);

struct kv_lua_task {
    struct kv_slice state; /* of kv_lua_vm_save(); empty: a new one */
    lua_CFunction body;    /* runs in protected mode, with an empty stack */
    /* Counts KV_LUA_STEPS_PER_ELEMENT steps for each element. False: the task is stopped. */
    bool (*work)(void *arg, uint64_t elements);
    /* Counts bytes of the region that the task is first to use. False: it is stopped. May be NULL.
     */
    bool (*hold)(void *arg, uint64_t bytes);
    void *arg;
    uint32_t version; /* of the machine */
    uint64_t seed;
    bool *uses_seed; /* is set when the task reads the seed; may be NULL */
};

enum kv_lua_end {
    KV_LUA_RETURNED,
    KV_LUA_RAISED,    /* the body has raised an error */
    KV_LUA_STOPPED,   /* by kv_lua_stop() */
    KV_LUA_NO_ROOM,   /* in KV_LUA_MEMORY_BYTES */
    KV_LUA_CANCELLED, /* by `work` or `hold`, or by kv_lua_cancel() */
};

/* *ret_text: the error, or the reason of the stop; borrowed until the next run. */
enum kv_lua_end
kv_lua_vm_run(struct kv_lua_vm *vm, const struct kv_lua_task *task, const char **ret_text);
/* Returns the state of a task that has returned; borrowed until the next run. */
struct kv_slice kv_lua_vm_save(struct kv_lua_vm *vm);
/* Gives the memory that a large run has used back to the system, and with it the state. */
void kv_lua_vm_trim(struct kv_lua_vm *vm);

/* --- of the task that runs on this thread --- */

void *kv_lua_arg(void);
/* Ends the task for a reason that its owner knows. */
_Noreturn void kv_lua_cancel(void);
/* Makes the task of this place the one of the thread again. A fiber that may have paused calls
 * this, because another machine may have run a task meanwhile. */
void kv_lua_vm_resume(struct kv_lua_vm *vm);

#endif
