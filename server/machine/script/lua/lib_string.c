/* The functions of `string` whose work is not proportional to the strings that they make. */
#include "server/machine/script/lua/lib.h"

#include <ctype.h>

static void init_matcher(struct kv_lua_matcher *matcher, lua_State *lua, int subject, int pattern)
{
    size_t size;

    matcher->lua = lua;
    matcher->subject = luaL_checklstring(lua, subject, &size);
    matcher->subject_end = matcher->subject + size;
    matcher->pattern = luaL_checkstring(lua, pattern);
}

/* Takes a `^` from the start of the pattern. */
static bool take_anchor(struct kv_lua_matcher *matcher)
{
    bool is_anchored = *matcher->pattern == '^';

    matcher->pattern += is_anchored;
    return is_anchored;
}

/* Finds the first match at or after `from`. */
static bool search(struct kv_lua_matcher *matcher,
                   const char *from,
                   bool is_anchored,
                   struct kv_lua_capture *ret_match)
{
    for (;; from++) {
        *ret_match = (struct kv_lua_capture){from, kv_lua_match(matcher, from)};
        if (ret_match->end != NULL || is_anchored || from == matcher->subject_end) {
            return ret_match->end != NULL;
        }
    }
}

/* A pattern without captures has the whole match as its first one. */
static void
push_capture(const struct kv_lua_matcher *matcher, struct kv_lua_capture match, int index)
{
    if (index < matcher->n_captures) {
        match = matcher->captures[index];
    } else if (index > 0) {
        luaL_error(matcher->lua, "invalid capture index");
    }
    if ((matcher->open_captures >> index & 1) != 0) {
        luaL_error(matcher->lua, "unfinished capture");
    }
    if (match.end == NULL) {
        lua_pushinteger(matcher->lua, match.start - matcher->subject + 1);
    } else {
        lua_pushlstring(matcher->lua, match.start, (size_t)(match.end - match.start));
    }
}

static int push_captures(const struct kv_lua_matcher *matcher, struct kv_lua_capture match)
{
    int n = matcher->n_captures > 0 ? matcher->n_captures : 1;

    luaL_checkstack(matcher->lua, n, "too many captures");
    for (int index = 0; index < n; index++) {
        push_capture(matcher, match, index);
    }
    return n;
}

/* Returns the place in the subject that the third argument names. */
static const char *check_start(const struct kv_lua_matcher *matcher)
{
    ptrdiff_t size = matcher->subject_end - matcher->subject;
    ptrdiff_t position = luaL_optinteger(matcher->lua, 3, 1);
    ptrdiff_t offset = position < 0 ? size + position : position - 1;

    return matcher->subject + (offset < 0 ? 0 : offset > size ? size : offset);
}

static bool search_plain(const struct kv_lua_matcher *matcher,
                         const char *from,
                         size_t size,
                         struct kv_lua_capture *ret_match)
{
    while ((size_t)(matcher->subject_end - from) >= size) {
        size_t n_places = (size_t)(matcher->subject_end - from) - size + 1;
        const char *place = size == 0 ? from : memchr(from, *matcher->pattern, n_places);
        size_t same = 0;

        if (place == NULL) {
            kv_lua_charge(n_places / KV_LUA_STEP_BYTES);
            return false;
        }
        while (same < size && place[same] == matcher->pattern[same]) {
            same++;
        }
        kv_lua_charge(1 + (size_t)(place - from) / KV_LUA_STEP_BYTES + same / KV_LUA_SCANNED_BYTES);
        if (same == size) {
            *ret_match = (struct kv_lua_capture){place, place + size};
            return true;
        }
        from = place + 1;
    }
    return false;
}

static bool is_plain(const char *pattern)
{
    size_t size = strcspn(pattern, "^$*+?.([%-");

    kv_lua_charge(size / KV_LUA_SCANNED_BYTES);
    return pattern[size] == '\0';
}

static int string_find(lua_State *lua)
{
    struct kv_lua_matcher matcher;
    struct kv_lua_capture match;
    const char *from;
    bool is_found;

    init_matcher(&matcher, lua, 1, 2);
    from = check_start(&matcher);
    if (lua_toboolean(lua, 4) || is_plain(matcher.pattern)) {
        matcher.n_captures = 0;
        is_found = search_plain(&matcher, from, lua_objlen(lua, 2), &match);
    } else {
        is_found = search(&matcher, from, take_anchor(&matcher), &match);
    }
    if (!is_found) {
        lua_pushnil(lua);
        return 1;
    }
    lua_pushinteger(lua, match.start - matcher.subject + 1);
    lua_pushinteger(lua, match.end - matcher.subject);
    return matcher.n_captures == 0 ? 2 : 2 + push_captures(&matcher, match);
}

static int string_match(lua_State *lua)
{
    struct kv_lua_matcher matcher;
    struct kv_lua_capture match;
    const char *from;

    init_matcher(&matcher, lua, 1, 2);
    from = check_start(&matcher);
    if (!search(&matcher, from, take_anchor(&matcher), &match)) {
        lua_pushnil(lua);
        return 1;
    }
    return push_captures(&matcher, match);
}

/* The upvalues are the subject, the pattern, and the offset at which the search continues. */
static int next_match(lua_State *lua)
{
    lua_Integer offset = lua_tointeger(lua, lua_upvalueindex(3));
    struct kv_lua_matcher matcher;
    struct kv_lua_capture match;

    init_matcher(&matcher, lua, lua_upvalueindex(1), lua_upvalueindex(2));
    if (offset > matcher.subject_end - matcher.subject ||
        !search(&matcher, matcher.subject + offset, false, &match)) {
        return 0;
    }
    lua_pushinteger(lua, match.end - matcher.subject + (match.end == match.start));
    lua_replace(lua, lua_upvalueindex(3));
    return push_captures(&matcher, match);
}

static int string_gmatch(lua_State *lua)
{
    (void)luaL_checkstring(lua, 1);
    (void)luaL_checkstring(lua, 2);
    lua_settop(lua, 2);
    lua_pushinteger(lua, 0);
    lua_pushcclosure(lua, next_match, 3);
    return 1;
}

enum { REPLACEMENT = 3 }; /* the argument of gsub */

static void add_range(struct kv_lua_text *text, const char *start, const char *end)
{
    kv_lua_text_add(text, start, (size_t)(end - start));
}

/* Pops a string or a number, and appends it. */
static void add_top(struct kv_lua_text *text)
{
    size_t size;
    const char *bytes = lua_tolstring(text->lua, -1, &size);

    kv_lua_text_add(text, bytes, size);
    lua_pop(text->lua, 1);
}

static void add_template(struct kv_lua_text *text,
                         const struct kv_lua_matcher *matcher,
                         struct kv_lua_capture match)
{
    size_t size;
    const char *template = lua_tolstring(text->lua, REPLACEMENT, &size);

    kv_lua_charge(size);
    for (size_t i = 0; i < size; i++) {
        bool is_escaped = template[i] == '%';
        uint8_t byte = (uint8_t) template[i += is_escaped];

        if (!is_escaped || !isdigit(byte)) {
            kv_lua_text_add_byte(text, byte);
        } else if (byte == '0') {
            add_range(text, match.start, match.end);
        } else {
            push_capture(matcher, match, byte - '1');
            add_top(text);
        }
    }
}

static void add_replacement(struct kv_lua_text *text,
                            const struct kv_lua_matcher *matcher,
                            struct kv_lua_capture match)
{
    lua_State *lua = text->lua;

    kv_lua_charge(KV_LUA_VALUE_STEPS);
    if (lua_isstring(lua, REPLACEMENT)) {
        add_template(text, matcher, match);
        return;
    }
    if (lua_istable(lua, REPLACEMENT)) {
        push_capture(matcher, match, 0);
        lua_gettable(lua, REPLACEMENT);
    } else {
        lua_pushvalue(lua, REPLACEMENT);
        lua_call(lua, push_captures(matcher, match), 1);
    }
    if (!lua_toboolean(lua, -1)) {
        lua_pop(lua, 1);
        add_range(text, match.start, match.end);
    } else if (lua_isstring(lua, -1)) {
        add_top(text);
    } else {
        luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
    }
}

static int string_gsub(lua_State *lua)
{
    struct kv_lua_matcher matcher;
    struct kv_lua_capture match;
    struct kv_lua_text text;
    const char *copied;
    const char *from;
    bool is_anchored;
    int n_wanted;
    int n = 0;

    init_matcher(&matcher, lua, 1, 2);
    n_wanted = luaL_optint(lua, 4, INT_MAX);
    luaL_argcheck(lua,
                  lua_isstring(lua, REPLACEMENT) || lua_istable(lua, REPLACEMENT) ||
                      lua_isfunction(lua, REPLACEMENT),
                  REPLACEMENT,
                  "string/function/table expected");
    is_anchored = take_anchor(&matcher);
    kv_lua_text_init(&text, lua);
    from = copied = matcher.subject;
    while (n < n_wanted && from <= matcher.subject_end && (n == 0 || !is_anchored) &&
           search(&matcher, from, is_anchored, &match)) {
        add_range(&text, copied, match.start);
        add_replacement(&text, &matcher, match);
        copied = match.end;
        from = match.end + (match.end == match.start);
        n++;
    }
    add_range(&text, copied, matcher.subject_end);
    kv_lua_text_push(&text);
    lua_pushinteger(lua, n);
    return 2;
}

static int string_rep(lua_State *lua)
{
    size_t size;
    const char *bytes = luaL_checklstring(lua, 1, &size);
    int n = luaL_checkint(lua, 2);
    size_t total = n > 0 ? size * (size_t)n : 0; /* both are below 2^31 */
    struct kv_lua_text text;
    char *repeated;

    kv_lua_text_init(&text, lua);
    repeated = kv_lua_text_extend(&text, total);
    memcpy(repeated, bytes, total > 0 ? size : 0);
    for (; size > 0 && size < total; size *= 2) {
        memcpy(repeated + size, repeated, size < total - size ? size : total - size);
    }
    return kv_lua_text_push(&text);
}

void kv_lua_open_string(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"find", string_find},
        {"format", kv_lua_format},
        {"gfind", string_gmatch},
        {"gmatch", string_gmatch},
        {"gsub", string_gsub},
        {"match", string_match},
        {"rep", string_rep},
        {NULL, NULL},
    };

    luaL_register(lua, "string", functions);
}
