/* From a text to its image: the first line, the compiler, and the functions of a library. */
#include "server/machine/script/internal.h"

#include "common/format.h"
#include "common/math/min_max.h"

#include <stdarg.h>
#include <string.h>

enum {
    QUOTED_BYTES = 128,  /* of a word in an error */
    GARBAGE_KIB = 256,   /* a run may make so much before the collector starts */
    PAUSE_PERCENT = 200, /* later it starts when the memory in use has doubled */
};

#define BAD_NAME                                                                               \
    "Library names can only contain letters, numbers, or underscores(_) and must be at least " \
    "one character long"

const char *const kv_script_flag_names[KV_SCRIPT_FLAGS] = {
    "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"};

static _Noreturn void fail(lua_State *lua, const char *format, ...) KV_PRINTF(2, 3);
static _Noreturn void fail(lua_State *lua, const char *format, ...)
{
    char text[KV_ERROR_MESSAGE_SIZE];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    lua_pushstring(lua, text);
    (void)lua_error(lua);
    __builtin_unreachable();
}

static _Noreturn void
fail_at(lua_State *lua, const char *before, struct kv_slice word, const char *after)
{
    const int size = word.size < QUOTED_BYTES ? (int)word.size : QUOTED_BYTES;

    fail(lua, "%s%.*s%s", before, size, (const char *)word.data, after);
}

/* ---------------------------------------------------------------- the first line */

/* Takes the next word from the front of a line. Empty: there are no more. */
static struct kv_slice take_word(struct kv_slice *line, const char *separators)
{
    size_t start = 0, end;
    struct kv_slice word;

    while (start < line->size && strchr(separators, line->data[start])) {
        start++;
    }
    for (end = start; end < line->size && !strchr(separators, line->data[end]);) {
        end++;
    }
    word = kv_slice_of(line->data + start, end - start);
    *line = kv_slice_of(line->data + end, line->size - end);
    return word;
}

static struct kv_slice take_option(struct kv_slice *line)
{
    return take_word(line, " \t\r");
}

static bool take_prefix(struct kv_slice *word, const char *prefix)
{
    const size_t size = strlen(prefix);

    if (word->size < size || !kv_redis_word_is(kv_slice_of(word->data, size), prefix)) {
        return false;
    }
    *word = kv_slice_of(word->data + size, word->size - size);
    return true;
}

/* Returns the bit of a flag; 0: there is none. */
static uint8_t flag_of(struct kv_slice name)
{
    for (unsigned i = 0; i < KV_SCRIPT_FLAGS; i++) {
        if (kv_redis_word_is(name, kv_script_flag_names[i])) {
            return (uint8_t)(1u << i);
        }
    }
    return 0;
}

static bool is_name(struct kv_slice name)
{
    for (size_t i = 0; i < name.size && i < KV_LUA_NAME_BYTES_MAX; i++) {
        const uint8_t c = name.data[i];

        if (c != '_' && (c < '0' || c > '9') && ((c | 0x20) < 'a' || (c | 0x20) > 'z')) {
            return false;
        }
    }
    return name.size > 0;
}

static void check_name(lua_State *lua, struct kv_slice name)
{
    if (!is_name(name)) {
        fail(lua, BAD_NAME);
    }
    if (name.size > KV_LUA_NAME_BYTES_MAX) {
        fail(lua, "a name has at most %u bytes", KV_LUA_NAME_BYTES_MAX);
    }
}

static void read_script_line(lua_State *lua, struct kv_slice line, struct kv_script_image *image)
{
    struct kv_slice word = take_option(&line);

    if (!kv_slice_equal(word, kv_slice_str("#!lua"))) {
        fail_at(lua, "Unexpected engine in script shebang: ", word, "");
    }
    while ((word = take_option(&line)).size > 0) {
        struct kv_slice flag;

        if (!take_prefix(&word, "flags=")) {
            fail_at(lua, "Unknown lua shebang option: ", word, "");
        }
        while ((flag = take_word(&word, ",")).size > 0) {
            if (flag_of(flag) == 0) {
                fail_at(lua, "Unexpected flag in script shebang: ", flag, "");
            }
            image->flags |= flag_of(flag);
        }
    }
}

/* Finds no flag that read_script_line() would not find in a valid line. */
static uint8_t peek_flags(struct kv_slice text)
{
    enum { LINE_BYTES_MAX = 256 };
    const uint8_t *end = kv_slice_has_prefix(text, kv_slice_str("#!"))
                             ? memchr(text.data, '\n', kv_min_size(text.size, LINE_BYTES_MAX))
                             : NULL;
    struct kv_slice line = kv_slice_of(text.data, end ? (size_t)(end - text.data) : 0);
    uint8_t flags = 0;

    while (line.size > 0) {
        flags |= flag_of(take_word(&line, " \t\r=,"));
    }
    return flags;
}

bool kv_script_declares_no_writes(const struct kv_scripts *stored, const Kv__Script *command)
{
    const bool is_function = command->source_case == KV__SCRIPT__SOURCE_FUNCTION;
    const struct kv_slice source = kv_slice_of_proto(command->text); /* all are at this place */
    const struct kv_scripts_item *item;
    uint8_t small[KV_LUA_NAME_BYTES_MAX];

    if (command->source_case == KV__SCRIPT__SOURCE_TEXT) {
        return peek_flags(source) & KV_SCRIPT_NO_WRITES;
    }
    item = kv_scripts_find(stored,
                           is_function ? KV_SCRIPTS_FUNCTION : KV_SCRIPTS_SCRIPT,
                           kv_script_small_name(source, small));
    return item && ((is_function ? kv_scripts_function_of(item).flags : peek_flags(item->body)) &
                    KV_SCRIPT_NO_WRITES);
}

static struct kv_slice unquote(struct kv_slice word)
{
    const bool is_quoted = word.size >= 2 && (word.data[0] == '"' || word.data[0] == '\'') &&
                           word.data[word.size - 1] == word.data[0];

    return is_quoted ? kv_slice_of(word.data + 1, word.size - 2) : word;
}

static void read_library_line(lua_State *lua, struct kv_slice line, struct kv_script_image *image)
{
    struct kv_slice engine = take_option(&line);
    struct kv_slice word;

    while ((word = take_option(&line)).size > 0) {
        if (!take_prefix(&word, "name=")) {
            fail_at(lua, "Invalid metadata value given: ", word, "");
        }
        if (image->name.data) {
            fail(lua, "Invalid metadata value, name argument was given multiple times");
        }
        image->name = kv_lua_version() >= 11 ? unquote(word) : word;
    }
    if (!image->name.data) {
        fail(lua, "Library name was not given");
    }
    check_name(lua, image->name);
    if (take_prefix(&engine, "#!") && !kv_redis_word_is(engine, "lua")) {
        fail_at(lua, "Engine '", engine, "' not found");
    }
}

/* Returns the code. It begins with the end of the first line, so that lines keep their numbers. */
static struct kv_slice read_first_line(lua_State *lua, struct kv_script_image *image)
{
    const struct kv_slice text = image->text.bytes;
    const uint8_t *end = memchr(text.data, '\n', text.size);
    struct kv_slice line;

    image->has_shebang = kv_slice_has_prefix(text, kv_slice_str("#!"));
    if (!image->has_shebang && image->text.is_library) {
        fail(lua, "Missing library metadata");
    }
    if (!image->has_shebang) {
        return text;
    }
    if (!end) {
        fail(lua, image->text.is_library ? "Invalid library metadata" : "Invalid script shebang");
    }
    line = kv_slice_of(text.data, (size_t)(end - text.data));
    (image->text.is_library ? read_library_line : read_script_line)(lua, line, image);
    return kv_slice_of(end, text.size - line.size);
}

/* ---------------------------------------------------------------- redis.register_function */

/* Where the arguments are on the stack. */
enum { NAME = 1, CALLBACK, DESCRIPTION, FLAGS, NAMED };

static const struct {
    const char *name;
    int type;
    const char *error;
} parameters[NAMED] = {
    [NAME] = {"function_name",
              LUA_TSTRING,
              "function_name argument given to redis.register_function must be a string"},
    [CALLBACK] = {"callback",
                  LUA_TFUNCTION,
                  "callback argument given to redis.register_function must be a function"},
    [DESCRIPTION] = {"description",
                     LUA_TSTRING,
                     "description argument given to redis.register_function must be a string"},
    [FLAGS] = {"flags",
               LUA_TTABLE,
               "flags argument to redis.register_function must be a table representing function "
               "flags"},
};

/* From version 11 on, the running function has an upvalue: the name of its table. */
static void require(lua_State *lua, bool holds, const char *error)
{
    if (!holds) {
        const char *name = lua_tostring(lua, lua_upvalueindex(1));
        const char *text = lua_pushfstring(lua, "ERR %s", error);

        (void)kv_script_raise(lua, name ? luaL_gsub(lua, text, "redis", name) : text);
        __builtin_unreachable();
    }
}

static uint8_t read_flags(lua_State *lua, int table)
{
    uint8_t flags = 0;

    for (int i = 1; lua_rawgeti(lua, table, i), !lua_isnil(lua, -1); i++) {
        const uint8_t flag = lua_isstring(lua, -1) ? flag_of(kv_script_slice(lua, -1)) : 0;

        require(lua, flag != 0, "unknown flag given");
        kv_lua_charge(KV_SCRIPT_FLAGS);
        flags |= flag;
        lua_pop(lua, 1);
    }
    lua_pop(lua, 1);
    return flags;
}

/* Moves the fields of the only argument to their places, and returns the flags. */
static uint8_t read_named(lua_State *lua)
{
    uint8_t flags;

    require(lua,
            lua_istable(lua, 1),
            "calling redis.register_function with a single argument is only applicable to Lua "
            "table (representing named arguments).");
    while (lua_gettop(lua) < NAMED) {
        lua_pushnil(lua);
        lua_insert(lua, 1);
    }
    lua_pushnil(lua);
    while (lua_next(lua, NAMED)) {
        int place = lua_type(lua, -2) == LUA_TSTRING ? NAME : NAMED;

        while (place < NAMED &&
               !kv_redis_word_is(kv_script_slice(lua, -2), parameters[place].name)) {
            place++;
        }
        require(lua, place < NAMED, "unknown argument given to redis.register_function");
        require(lua, lua_type(lua, -1) == parameters[place].type, parameters[place].error);
        lua_replace(lua, place);
    }
    flags = lua_istable(lua, FLAGS) ? read_flags(lua, FLAGS) : 0;
    require(
        lua, !lua_isnil(lua, NAME), "redis.register_function must get a function name argument");
    require(lua, !lua_isnil(lua, CALLBACK), "redis.register_function must get a callback argument");
    return flags;
}

static struct kv_slice copy_string(lua_State *lua, int index, struct kv_script_kept *kept)
{
    const struct kv_slice bytes = kv_script_slice(lua, index);

    kv_lua_charge(bytes.size);
    return kv_slice_of(kv_script_alloc(&kept->arena, bytes.data, bytes.size), bytes.size);
}

static void add_function(struct kv_script_kept *kept, const struct kv_scripts_function *function)
{
    struct kv_script_image *image = &kept->image;
    const struct kv_scripts_function *former = image->functions;

    if (image->n_functions == KV_LUA_FUNCTIONS_MAX) {
        kv_script_exceed("functions", KV_LUA_FUNCTIONS_MAX, "it registers too many functions");
    }
    if (image->n_functions == kept->functions_capacity) {
        kept->functions_capacity = 2 * kept->functions_capacity + 4;
        image->functions =
            kv_script_alloc(&kept->arena, NULL, kept->functions_capacity * sizeof *former);
        for (size_t i = 0; i < image->n_functions; i++) {
            image->functions[i] = former[i];
        }
    }
    image->functions[image->n_functions++] = *function;
}

int kv_script_register_function(lua_State *lua)
{
    struct kv_script_kept *kept = kv_script_running()->compiled;
    const int n = lua_gettop(lua);
    struct kv_scripts_function function = {0};
    uint8_t small[KV_LUA_NAME_BYTES_MAX];

    require(
        lua, kept != NULL, "redis.register_function can only be called on FUNCTION LOAD command");
    require(lua, n == 1 || n == 2, "wrong number of arguments to redis.register_function");
    if (n == 1) {
        function.flags = read_named(lua);
    }
    require(
        lua, lua_isstring(lua, NAME), "first argument to redis.register_function must be a string");
    require(lua,
            lua_isfunction(lua, CALLBACK),
            "second argument to redis.register_function must be a function");
    lua_settop(lua, DESCRIPTION);
    check_name(lua, kv_script_slice(lua, NAME));
    function.library = kept->image.name;
    function.name = copy_string(lua, NAME, kept);
    function.has_description = !lua_isnil(lua, DESCRIPTION);
    function.description = copy_string(lua, DESCRIPTION, kept);

    lua_rawgeti(lua, LUA_REGISTRYINDEX, KV_SCRIPT_CODE);
    kv_script_push(lua, kv_script_small_name(function.name, small));
    lua_pushvalue(lua, -1);
    lua_rawget(lua, -3);
    require(lua, lua_isnil(lua, -1), "Function already exists in the library");
    lua_pop(lua, 1);
    lua_pushvalue(lua, CALLBACK);
    lua_rawset(lua, -3);
    add_function(kept, &function);
    return 0;
}

/* ---------------------------------------------------------------- the image */

/* Pushes the compiled code. */
static void compile(lua_State *lua, struct kv_slice code, bool is_library)
{
    const char *name = is_library ? "@user_function" : "@user_script";
    const char *what = is_library ? "function" : "script (new function)";

    /* Lua would take this as bytecode, which it trusts. */
    if (code.size > 0 && code.data[0] == LUA_SIGNATURE[0]) {
        fail(lua, "Error compiling %s: %s:1: unexpected symbol near 'char(27)'", what, name + 1);
    }
    kv_lua_charge(code.size);
    /* The parser of Lua 5.1.5 does not keep the name from being collected. */
    lua_pushstring(lua, name);
    if (luaL_loadbuffer(lua, (const char *)code.data, code.size, name) != 0) {
        fail(lua, "Error compiling %s: %s", what, lua_tostring(lua, -1));
    }
}

static void register_functions(lua_State *lua, const struct kv_script_image *image)
{
    lua_newtable(lua);
    lua_rawseti(lua, LUA_REGISTRYINDEX, KV_SCRIPT_CODE);
    if ((kv_lua_version() >= 11 ? kv_script_call_body(lua) : lua_pcall(lua, 0, 0, 0)) != 0) {
        kv_script_push_error_text(lua, kv_slice_of(NULL, 0));
        fail(lua, "Error registering functions: %s", lua_tostring(lua, -1));
    }
    if (image->n_functions == 0) {
        fail(lua, "No functions registered");
    }
}

int kv_script_load_text(lua_State *lua)
{
    struct kv_script_image *image = &kv_script_running()->compiled->image;

    if (kv_lua_version() >= 11) {
        kv_script_add_globals_of_11(lua);
    }
    compile(lua, read_first_line(lua, image), image->text.is_library);
    if (image->text.is_library) {
        register_functions(lua, image);
    } else {
        lua_rawseti(lua, LUA_REGISTRYINDEX, KV_SCRIPT_CODE);
    }
    lua_settop(lua, 0);
    (void)lua_gc(
        lua, LUA_GCSETPAUSE, PAUSE_PERCENT + 100 * GARBAGE_KIB / lua_gc(lua, LUA_GCCOUNT, 0));
    (void)lua_gc(lua, LUA_GCCOLLECT, 0);
    (void)lua_gc(lua, LUA_GCSETPAUSE, PAUSE_PERCENT);
    return 0;
}
