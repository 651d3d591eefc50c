/* What each command does to its keys. Proxies route and authorize by these flags of Redis. */
#include "proto/redis/command.h"

/* The options follow the words that the command must have. */
static bool has_option(const struct kv_redis_call *call,
                       const struct kv_redis_command *command,
                       const char *option)
{
    for (uint32_t i = 2 + (uint32_t)-command->arity; i < call->n_words; i++) {
        if (kv_redis_is(call, i, option)) {
            return true;
        }
    }
    return false;
}

static uint32_t flags_of_row(const struct kv_redis_command *command, bool is_first)
{
    if (command->first_key == 0) {
        return kv_redis_has_flag(command, KV_REDIS_FLAG_READONLY) ? KV_REDIS_KEY_READS
                                                                  : KV_REDIS_KEY_CHANGES;
    }
    return is_first || command->other_keys == 0 ? command->first_key : command->other_keys;
}

uint32_t kv_redis_spec_flags(const struct kv_redis_command *command, bool is_first)
{
    if (command->translate == kv_redis_translate_delex) {
        return KV_REDIS_KEY_RW | KV_REDIS_KEY_DELETE | KV_REDIS_KEY_VARIABLE;
    }
    if (command->translate == kv_redis_translate_set ||
        (command->translate == kv_redis_translate_bitfield &&
         kv_redis_has_flag(command, KV_REDIS_FLAG_WRITE))) {
        return KV_REDIS_KEY_CHANGES | KV_REDIS_KEY_VARIABLE;
    }
    return flags_of_row(command, is_first);
}

uint32_t kv_redis_key_flags(const struct kv_redis_call *call,
                            const struct kv_redis_command *command,
                            bool is_first)
{
    if (command->translate == kv_redis_translate_set && has_option(call, command, "get")) {
        return KV_REDIS_KEY_CHANGES;
    }
    if (command->translate == kv_redis_translate_bitfield && !has_option(call, command, "set") &&
        !has_option(call, command, "incrby")) {
        return KV_REDIS_KEY_READS;
    }
    if (command->translate == kv_redis_translate_delex && call->n_words > 4) {
        return KV_REDIS_KEY_RW | KV_REDIS_KEY_DELETE; /* a condition reads the value */
    }
    return flags_of_row(command, is_first);
}
