/* Strings, numbers, calls, errors and the collector. */
#include "server/machine/script/lua/imports.h"

#include "common/bytes.h"
#include "common/limits.h"
#include "common/math/decimal.h"
#include "server/machine/script/lua/lib.h"

#include <stdlib.h>

enum {
    LONG_STRING_BYTES = 4 * KV_KIB, /* longer than the keys of tables usually are */
    HASHED_PIECE_BYTES = 64 * KV_KIB,
    MOVED_PIECE_BUCKETS = 1024,
    MOVED_PIECE_STEPS = 16 * MOVED_PIECE_BUCKETS,
    /* A piece of a cycle marks 16 KiB of objects or one larger table, or sweeps 1,600 objects. */
    COLLECTED_PIECE_PERCENT = 1600,
    COLLECTED_PIECE_STEPS = 8000,
    COLLECTED_FREE_KIB =
        1024, /* the allocations have paid for a heap that is in the CPU's caches */
};

/* Reads every byte, as redis 7 does. Lua skips bytes of long strings, so that similar keys collide.
 * The hash decides the order of pairs(), and with it the bytes of cjson and cmsgpack. */
static uint32_t hash_of(const char *bytes, size_t size)
{
    uint32_t hash = (uint32_t)size;

    while (size > 0) {
        hash ^= (hash << 5) + (hash >> 2) + (uint8_t)bytes[--size];
        if (size % HASHED_PIECE_BYTES == HASHED_PIECE_BYTES - 1) {
            kv_lua_may_pause(HASHED_PIECE_BYTES / KV_LUA_SCANNED_BYTES);
        }
    }
    return hash;
}

/* Reads eight bytes at a time. A loop that appends to a string hashes all of it in each round. */
static uint32_t hash_of_long(const char *bytes, size_t size)
{
    uint64_t hash = hash_of(bytes + size - size % 8, size % 8) + (uint64_t)size;

    for (size_t end = 8; end <= size; end += 8) {
        hash = (hash ^ kv_get_u64((const uint8_t *)bytes + end - 8)) * 0x9e3779b97f4a7c15;
        hash ^= hash >> 32;
        if (end % HASHED_PIECE_BYTES == 0) {
            kv_lua_may_pause(HASHED_PIECE_BYTES / KV_LUA_STEP_BYTES);
        }
    }
    return (uint32_t)hash;
}

/* Allocates and orders as luaS_resize() does, but can pause. */
static void double_buckets(struct kv_lua_thread *thread)
{
    struct kv_lua_shared *shared = thread->shared;
    const size_t n = (size_t)shared->n_buckets;
    struct kv_lua_string **buckets = luaM_realloc_(thread, NULL, 0, 2 * n * sizeof(void *));

    for (size_t i = 0; i < n; i++) {
        struct kv_lua_string *string, *next;

        buckets[i] = buckets[n + i] = NULL;
        for (string = shared->buckets[i]; string != NULL; string = next) {
            struct kv_lua_string **bucket = &buckets[string->hash & (2 * n - 1)];

            next = string->next;
            string->next = *bucket;
            *bucket = string;
        }
        if (i % MOVED_PIECE_BUCKETS == MOVED_PIECE_BUCKETS - 1) {
            kv_lua_may_pause(MOVED_PIECE_STEPS);
        }
    }
    (void)luaM_realloc_(thread, shared->buckets, n * sizeof(void *), 0);
    shared->buckets = buckets;
    shared->n_buckets *= 2;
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
    if (++shared->n_strings > (uint32_t)shared->n_buckets &&
        shared->collector_phase != KV_LUA_COLLECTOR_SWEEPS_STRINGS) {
        double_buckets(thread);
    }
    return string;
}

struct kv_lua_string *kv_lua_intern(struct kv_lua_thread *thread, const char *bytes, size_t size)
{
    struct kv_lua_shared *shared = thread->shared;
    const bool is_long = size > LONG_STRING_BYTES && kv_lua_version() >= 11;
    uint32_t hash = is_long ? hash_of_long(bytes, size) : hash_of(bytes, size);
    struct kv_lua_string *string = shared->buckets[hash & (shared->n_buckets - 1)];
    uint64_t steps = 1 + size / (is_long ? KV_LUA_STEP_BYTES : KV_LUA_SCANNED_BYTES);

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
    (void)format;
    va_start(arguments);
    number = va_arg(arguments, double);
    va_end(arguments);
    return (int)kv_lua_number_text(number, KV_LUA_DIGITS, text);
}

int kv_lua_read_number(const char *text, double *ret_number)
{
    kv_lua_charge_reading(strlen(text));
    return luaO_str2d(text, ret_number);
}

double kv_lua_read_double(const char *text, char **ret_end)
{
    return kv_decimal_reader(text, ret_end);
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

/* Runs a whole cycle, in pieces. No script runs between them, so the heap ends as after one piece.
 * Garbage was paid for by its allocation, but what survives is marked again in each cycle. */
void kv_lua_collect(struct kv_lua_thread *thread)
{
    lua_State *lua = (void *)thread;
    const int percent = lua_gc(lua, LUA_GCSETSTEPMUL, COLLECTED_PIECE_PERCENT);
    int live_kib;

    /* A state that has not asked for whole cycles keeps Lua's incremental steps. */
    if (percent != 0) {
        (void)lua_gc(lua, LUA_GCSETSTEPMUL, percent);
        luaC_step(thread);
        return;
    }
    do {
        luaC_step(thread);
        kv_lua_may_pause(COLLECTED_PIECE_STEPS);
    } while (thread->shared->collector_phase != KV_LUA_COLLECTOR_RESTS);
    (void)lua_gc(lua, LUA_GCSETSTEPMUL, 0);
    live_kib = lua_gc(lua, LUA_GCCOUNT, 0);
    if (live_kib > COLLECTED_FREE_KIB && kv_lua_version() >= 11) {
        kv_lua_charge_upkeep((uint64_t)(live_kib - COLLECTED_FREE_KIB) * KV_KIB /
                             KV_LUA_STEP_BYTES);
    }
}
