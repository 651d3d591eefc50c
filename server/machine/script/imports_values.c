/* Strings, numbers, calls and errors. */
#include "server/machine/script/imports.h"

#include "server/machine/script/lib.h"

#include <stdlib.h>

/* Reads every byte, as redis 7 does. Lua skips bytes of long strings, so that similar keys collide.
 * The hash decides the order of pairs(), and with it the bytes of cjson and cmsgpack. */
static uint32_t hash_of(const char *bytes, size_t size)
{
    uint32_t hash = (uint32_t)size;

    while (size > 0) {
        hash ^= (hash << 5) + (hash >> 2) + (uint8_t)bytes[--size];
    }
    return hash;
}

static struct kv_lua_string *
add_string(struct kv_lua_thread *thread, const char *bytes, size_t size, uint32_t hash)
{
    struct kv_lua_shared *shared = thread->shared;
    struct kv_lua_string **bucket = &shared->buckets[hash & (shared->n_buckets - 1)];
    struct kv_lua_string *string = luaM_realloc_(thread, NULL, 0, sizeof *string + size + 1);
    char *copy = (char *)(string + 1);

    *string = (struct kv_lua_string){.next = *bucket,
                                     .type = LUA_TSTRING,
                                     .marks = shared->current_white & KV_LUA_WHITES,
                                     .hash = hash,
                                     .size = size};
    memcpy(copy, bytes, size);
    copy[size] = '\0';
    *bucket = string;
    if (++shared->n_strings > (uint32_t)shared->n_buckets) {
        luaS_resize(thread, 2 * shared->n_buckets);
    }
    return string;
}

struct kv_lua_string *kv_lua_intern(struct kv_lua_thread *thread, const char *bytes, size_t size)
{
    struct kv_lua_shared *shared = thread->shared;
    uint32_t hash = hash_of(bytes, size);
    struct kv_lua_string *string = shared->buckets[hash & (shared->n_buckets - 1)];
    uint64_t steps = 1 + size / KV_LUA_SCANNED_BYTES;

    bytes = size == 0 ? "" : bytes;
    for (; string != NULL; string = string->next) {
        steps++;
        if (string->hash == hash && string->size == size) {
            steps += size / KV_LUA_STEP_BYTES;
            if (memcmp(string + 1, bytes, size) == 0) {
                break;
            }
        }
    }
    kv_lua_charge(steps);
    if (string == NULL) {
        return add_string(thread, bytes, size, hash);
    }
    if ((string->marks & KV_LUA_WHITES & ~shared->current_white) != 0) {
        string->marks ^= KV_LUA_WHITES; /* the collector was about to free it */
    }
    return string;
}

int kv_lua_compare(const char *left, const char *right)
{
    size_t same = 0;

    while (left[same] == right[same] && left[same] != '\0') {
        same++;
    }
    kv_lua_charge(1 + same / KV_LUA_SCANNED_BYTES);
    return (uint8_t)left[same] - (uint8_t)right[same];
}

/* The format is always LUA_NUMBER_FMT, and the text has KV_LUA_NUMBER_BYTES. */
int kv_lua_print_number(char *text, int flag, size_t capacity, const char *format, ...)
{
    va_list arguments;
    double number;

    (void)flag;
    (void)capacity;
    va_start(arguments, format);
    number = va_arg(arguments, double);
    va_end(arguments);
    return (int)kv_lua_number_text(number, KV_LUA_DIGITS, text);
}

int kv_lua_read_number(const char *text, double *ret_number)
{
    kv_lua_charge_reading(strlen(text));
    return luaO_str2d(text, ret_number);
}

unsigned long kv_lua_read_unsigned(const char *text, char **ret_end, int base)
{
    kv_lua_charge_reading(strlen(text));
    return strtoul(text, ret_end, base);
}

lua_Integer kv_lua_to_integer(lua_State *lua, int index)
{
    return kv_lua_signed(lua_tonumber(lua, index));
}

static void charge_values(ptrdiff_t n_values)
{
    if (n_values >= KV_LUA_MOVED_VALUES) {
        kv_lua_charge((uint64_t)n_values / KV_LUA_MOVED_VALUES);
    }
}

/* With `...`, a call has any number of arguments and results. */
int kv_lua_enter(struct kv_lua_thread *thread, struct kv_lua_value *function, int n_results)
{
    kv_lua_charge(KV_LUA_CALL_STEPS + (uint64_t)(thread->top - function) / KV_LUA_MOVED_VALUES);
    return luaD_precall(thread, function, n_results);
}

int kv_lua_leave(struct kv_lua_thread *thread, struct kv_lua_value *results)
{
    charge_values(thread->top - results);
    return luaD_poscall(thread, results);
}

/* A new closure searches each of its variables among the later ones of the same function. */
void *kv_lua_find_upvalue(struct kv_lua_thread *thread, struct kv_lua_value *variable)
{
    charge_values(thread->top - variable);
    return luaF_findupval(thread, variable);
}

/* A function of a library reserves the stack for all its results. */
int kv_lua_reserve(lua_State *lua, int n_values)
{
    if (!lua_checkstack(lua, n_values)) {
        return 0;
    }
    charge_values(n_values);
    return 1;
}

int kv_lua_find_frame(lua_State *lua, int level, lua_Debug *ret_frame)
{
    const struct kv_lua_thread *thread = (const void *)lua;
    ptrdiff_t depth = thread->frame - thread->first_frame;

    charge_values(level < depth ? level : depth);
    return lua_getstack(lua, level, ret_frame);
}

static int n_instructions_of(const struct kv_lua_frame *frame)
{
    const struct kv_lua_value *function = frame->function;

    if (function->type != LUA_TFUNCTION || function->as.closure->is_c) {
        return 0;
    }
    return function->as.closure->prototype->n_instructions;
}

/* To name a variable in an error, Lua has read the code of the function or of its caller. */
const char *kv_lua_word_error(struct kv_lua_thread *thread, const char *format, va_list arguments)
{
    uint64_t steps = KV_LUA_ERROR_STEPS + n_instructions_of(thread->frame);

    if (thread->frame > thread->first_frame) {
        steps += n_instructions_of(thread->frame - 1);
    }
    kv_lua_charge(steps);
    return luaO_pushvfstring(thread, format, arguments);
}
