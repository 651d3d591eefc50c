/* Functions that kvd's copy of liblua5.1.a calls in place of its own and those of libc.
 * imports.txt names the function that each replaces; the signatures are the same.
 *
 * Lua counts instructions, but the work of one instruction has no bound. Some instructions also
 * depend on the host. These functions count that work, and give the same results everywhere.
 * The counts decide whether a script is stopped: they change only with a machine version. */
#ifndef KV_MACHINE_SCRIPT_IMPORTS_H
#define KV_MACHINE_SCRIPT_IMPORTS_H

#include "server/machine/script/lua/interpreter.h"

#include <stdbool.h>

/* What one of these functions leaves for the next. All zero at the start of a run. */
struct kv_lua_notes {
    const struct kv_lua_table *growing; /* a key is being added to it */
    int modulo_operands; /* not 0: the next `^` is a `%`, and so many may still have its __mod */
};

/* Returns the notes of the script that runs on this thread (vm.c). */
struct kv_lua_notes *kv_lua_notes(void);

/* --- imports_values.c --- */
struct kv_lua_string *kv_lua_intern(struct kv_lua_thread *thread, const char *bytes, size_t size);
int kv_lua_compare(const char *left, const char *right);
int kv_lua_print_number(char *text, int flag, size_t capacity, const char *format, ...);
int kv_lua_read_number(const char *text, double *ret_number);
double kv_lua_read_double(const char *text, char **ret_end);
unsigned long kv_lua_read_unsigned(const char *text, char **ret_end, int base);
lua_Integer kv_lua_to_integer(lua_State *lua, int index);
int kv_lua_enter(struct kv_lua_thread *thread, struct kv_lua_value *function, int n_results);
int kv_lua_leave(struct kv_lua_thread *thread, struct kv_lua_value *results);
void *kv_lua_find_upvalue(struct kv_lua_thread *thread, struct kv_lua_value *variable);
int kv_lua_reserve(lua_State *lua, int n_values);
int kv_lua_find_frame(lua_State *lua, int level, lua_Debug *ret_frame);
const char *kv_lua_word_error(struct kv_lua_thread *thread, const char *format, va_list arguments);
void kv_lua_collect(struct kv_lua_thread *thread);

/* --- imports_tables.c --- */
struct kv_lua_value *kv_lua_get(struct kv_lua_table *table, const struct kv_lua_value *key);
struct kv_lua_value *kv_lua_get_index(struct kv_lua_table *table, int index);
struct kv_lua_value *kv_lua_get_name(struct kv_lua_table *table, struct kv_lua_string *name);
struct kv_lua_value *kv_lua_set(struct kv_lua_thread *thread,
                                struct kv_lua_table *table,
                                const struct kv_lua_value *key);
struct kv_lua_value *
kv_lua_set_index(struct kv_lua_thread *thread, struct kv_lua_table *table, int index);
struct kv_lua_value *kv_lua_set_name(struct kv_lua_thread *thread,
                                     struct kv_lua_table *table,
                                     struct kv_lua_string *name);
int kv_lua_next(struct kv_lua_thread *thread, struct kv_lua_table *table, struct kv_lua_value *key);
int kv_lua_length(struct kv_lua_table *table);
void *kv_lua_resize(struct kv_lua_thread *thread, void *block, size_t old_size, size_t size);

/* --- imports_compiler.c --- */
void kv_lua_next_token(struct kv_lua_lexer *lexer);
void kv_lua_join_jumps(struct kv_lua_unit *unit, int *jumps, int more);
void kv_lua_begin_operator(struct kv_lua_unit *unit, int operation, struct kv_lua_expression *left);
void kv_lua_end_operator(struct kv_lua_unit *unit,
                         int operation,
                         struct kv_lua_expression *left,
                         struct kv_lua_expression *right);
double kv_lua_fold_power(double x, double y);
double kv_lua_power(double x, double y);
struct kv_lua_value *
kv_lua_find_metamethod(struct kv_lua_thread *thread, const struct kv_lua_value *value, int event);

#endif
