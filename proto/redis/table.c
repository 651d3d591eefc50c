/* The rows of table.h, and their look-up. */
#include "proto/redis/command.h"

#include <string.h>

/* The rows name bits without their prefix. */
#define FLAG(name, text) name = KV_REDIS_FLAG_##name,
#define KEY_FLAG(name, text) name = KV_REDIS_KEY_##name,
#define BIT(name, ...) name = KV_REDIS_##name,
enum { KV_REDIS_FLAG_MAP(FLAG) KV_REDIS_KEY_FLAG_MAP(KEY_FLAG) KV_REDIS_CATEGORY_MAP(BIT) };
enum { KV_REDIS_VARIANT_MAP(BIT) KV_REDIS_TRAIT_MAP(BIT) };

/* Sets of flags, and of key flags, that many rows have. */
enum {
    ALWAYS =
        NOSCRIPT | LOADING | STALE | FAST | NO_AUTH | ALLOW_BUSY, /* opens or ends a connection */
    SMALL = NOSCRIPT | LOADING | STALE,
    TXN = NOSCRIPT | LOADING | STALE | FAST | ALLOW_BUSY, /* begins or ends a transaction */
    REPLICA = ADMIN | NOSCRIPT | STALE | NO_ASYNC_LOADING,
    WAIT_FAST = WRITE | NOSCRIPT | BLOCKING | FAST, /* waits for an element */
    WAIT_MANY = WRITE | BLOCKING | MOVABLEKEYS,
    STORE = WRITE | DENYOOM | MOVABLEKEYS, /* stores several keys as one */
    SCRIPT = NOSCRIPT | STALE | SKIP_MONITOR | NO_MANDATORY_KEYS | MOVABLEKEYS,
    TOPICS = PUBSUB | NOSCRIPT | LOADING | STALE,
    RESHARD = ADMIN | STALE | NO_ASYNC_LOADING, /* changes a Redis Cluster */
    OPERATOR = ADMIN | NOSCRIPT | LOADING | STALE,
    READS = KV_REDIS_KEY_READS,
    TAKES = RW | ACCESS | DELETE,
    REPLACES = OW | UPDATE,
};

#define JSON_READ(name) .since = 12, .operation = KV__JSON_READ__OPERATION__##name
#define JSON_EDIT(name) .since = 12, .operation = KV__JSON_EDIT__OPERATION__##name

static const struct kv_redis_command table[] = {
#define ROW(name_, arity_, group_, flags_, needs_, keys_, translate_, render_, ...) \
    {.name = (name_),                                                               \
     .group = (group_),                                                             \
     .flags = (flags_),                                                             \
     .arity = (arity_),                                                             \
     .needs = KV_REDIS_NEEDS_##needs_,                                              \
     .keys = KV_REDIS_KEYS_##keys_,                                                 \
     .translate = kv_redis_translate_##translate_,                                  \
     .render = kv_redis_render_##render_,                                           \
     .otherwise = KV_REDIS_##__VA_ARGS__},
    KV_REDIS_COMMAND_MAP(ROW)
#undef ROW
};

static uint8_t small_letter(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? c | 0x20 : c;
}

/* As strcmp() of the word in small letters. */
static int compare(struct kv_slice word, const char *name)
{
    for (size_t i = 0; i < word.size; i++) {
        const int difference = small_letter(word.data[i]) - (uint8_t)name[i];

        if (name[i] == '\0') {
            return 1;
        }
        if (difference != 0) {
            return difference;
        }
    }
    return name[word.size] == '\0' ? 0 : -1;
}

const struct kv_redis_command *kv_redis_command_find(struct kv_slice name)
{
    size_t from = 0;
    size_t to = sizeof table / sizeof table[0];

    while (from < to) {
        const size_t middle = (from + to) / 2;
        const int order = compare(name, table[middle].name);

        if (order == 0) {
            return &table[middle];
        }
        if (order < 0) {
            to = middle;
        } else {
            from = middle + 1;
        }
    }
    return NULL;
}

bool kv_redis_word_is(struct kv_slice word, const char *name)
{
    for (size_t i = 0; i < word.size; i++) {
        const uint8_t wanted = (uint8_t)name[i];

        if (wanted >= 'a' && wanted <= 'z'
                ? (word.data[i] | 0x20) != wanted
                : small_letter(word.data[i]) != wanted || wanted == '\0') {
            return false;
        }
    }
    return name[word.size] == '\0';
}

const struct kv_redis_command *kv_redis_command_at(size_t row)
{
    return row < sizeof table / sizeof table[0] ? &table[row] : NULL;
}

size_t kv_redis_command_row(const struct kv_redis_command *command)
{
    return (size_t)(command - table);
}
_Static_assert(sizeof table / sizeof table[0] <= KV_REDIS_COMMANDS_MAX, "each row is counted");

bool kv_redis_is_part_of(const struct kv_redis_command *part,
                         const struct kv_redis_command *command)
{
    const size_t size = strlen(command->name);

    return strncmp(part->name, command->name, size) == 0 && part->name[size] == '|';
}

bool kv_redis_has_parts(const struct kv_redis_command *command)
{
    return command->translate == kv_redis_translate_container;
}
