/* Categories of commands, and a user's rules: words such as "+@read", "-get" or "+client|id", of
 * which a later one overrides an earlier one. */
#include "proto/redis/access.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define NAME(bit, name) name,
static const char *const category_names[] = {KV_REDIS_CATEGORY_MAP(NAME)};
#undef NAME

/* The categories that follow from the group or from a flag of a command. */
static const struct {
    uint32_t categories;
    const char *group;
    enum kv_redis_flag flag;
} implied[] = {
    {KV_REDIS_AT_KEYSPACE, "generic", 0},
    {KV_REDIS_AT_SET, "set", 0},
    {KV_REDIS_AT_SORTEDSET, "sorted-set", 0},
    {KV_REDIS_AT_LIST, "list", 0},
    {KV_REDIS_AT_HASH, "hash", 0},
    {KV_REDIS_AT_STRING, "string", 0},
    {KV_REDIS_AT_BITMAP, "bitmap", 0},
    {KV_REDIS_AT_HYPERLOGLOG, "hyperloglog", 0},
    {KV_REDIS_AT_GEO, "geo", 0},
    {KV_REDIS_AT_STREAM, "stream", 0},
    {KV_REDIS_AT_CONNECTION, "connection", 0},
    {KV_REDIS_AT_TRANSACTION, "transactions", 0},
    {KV_REDIS_AT_SCRIPTING, "scripting", 0},
    {KV_REDIS_AT_JSON, "json", 0},
    {KV_REDIS_AT_READ, "", KV_REDIS_FLAG_READONLY},
    {KV_REDIS_AT_WRITE, "", KV_REDIS_FLAG_WRITE},
    {KV_REDIS_AT_PUBSUB, "", KV_REDIS_FLAG_PUBSUB},
    {KV_REDIS_AT_ADMIN | KV_REDIS_AT_DANGEROUS, "", KV_REDIS_FLAG_ADMIN},
    {KV_REDIS_AT_FAST, "", KV_REDIS_FLAG_FAST},
    {KV_REDIS_AT_BLOCKING, "", KV_REDIS_FLAG_BLOCKING},
};

uint32_t kv_redis_category_find(struct kv_slice name)
{
    for (size_t i = 0; i < KV_REDIS_CATEGORIES; i++) {
        if (kv_redis_word_is(name, category_names[i] + 1)) {
            return 1u << i;
        }
    }
    return 0;
}

uint32_t kv_redis_categories_of(const struct kv_redis_command *command)
{
    uint32_t bits = kv_redis_has_flag(command, KV_REDIS_FLAG_FAST) ? 0 : KV_REDIS_AT_SLOW;

    for (size_t i = 0; i < sizeof implied / sizeof implied[0]; i++) {
        if (strcmp(command->group, implied[i].group) == 0 ||
            kv_redis_has_flag(command, implied[i].flag)) {
            bits |= implied[i].categories;
        }
    }
    return (bits | command->also_in) & ~command->not_in;
}

void kv_redis_translate_acl_cat(struct kv_redis_call *call)
{
    const uint32_t bit = call->n_words == 3 ? kv_redis_category_find(call->words[2]) : 0;
    size_t n = 0;

    if (call->n_words > 3) {
        kv_redis_acl_arity_error(call);
    } else if (call->n_words == 2) {
        kv_redis_write_array(call->out, KV_REDIS_CATEGORIES);
        for (size_t i = 0; i < KV_REDIS_CATEGORIES; i++) {
            kv_redis_write_string(call->out, category_names[i] + 1);
        }
    } else if (bit == 0) {
        kv_redis_write_error(call->out,
                             "ERR Unknown category '%.*s'",
                             (int)(call->words[2].size < 128 ? call->words[2].size : 128),
                             (const char *)call->words[2].data);
    } else {
        for (size_t row = 0; kv_redis_command_at(row); row++) {
            n += (call->host->categories[row] & bit) != 0;
        }
        kv_redis_write_array(call->out, n);
        for (size_t row = 0; kv_redis_command_at(row); row++) {
            if (call->host->categories[row] & bit) {
                kv_redis_write_string(call->out, kv_redis_command_at(row)->name);
            }
        }
    }
}

/* ---------------------------------------------------------------- rules */

/* What a rule names. Zero: nothing that this version knows. */
struct target {
    bool is_all;
    uint32_t category;
    const struct kv_redis_command *command; /* with its parts */
};

static struct target target_of(struct kv_slice rule)
{
    const struct kv_slice name = kv_slice_of(rule.data + 1, rule.size - 1);

    if (name.size > 0 && name.data[0] == '@') {
        return (struct target){
            .is_all = kv_redis_word_is(name, "@all"),
            .category = kv_redis_category_find(kv_slice_of(name.data + 1, name.size - 1))};
    }
    return (struct target){.command = kv_redis_command_find(name)};
}

/* Returns the rule at *at, and moves after it. Empty: there are no more. */
static struct kv_slice next_rule(const char **at)
{
    const char *start = *at + strspn(*at, " ");

    *at = start + strcspn(start, " ");
    return kv_slice_of(start, (size_t)(*at - start));
}

static void
apply(const struct kv_redis_host *host, struct kv_slice rule, struct kv_redis_rows *denied)
{
    const struct target target = target_of(rule);
    const struct kv_redis_command *command;

    if (target.command && !kv_redis_has_parts(target.command)) {
        kv_redis_rows_set(denied, kv_redis_command_row(target.command), rule.data[0] == '-');
        return;
    }
    for (size_t row = 0; (command = kv_redis_command_at(row)); row++) {
        if (target.is_all || (host->categories[row] & target.category) ||
            (target.command && kv_redis_is_part_of(command, target.command))) {
            kv_redis_rows_set(denied, row, rule.data[0] == '-');
        }
    }
}

/* Other clients than this port store rules unchecked. A rule that names nothing has no effect, as
 * "-eval"; a word that is no rule takes all commands away. */
void kv_redis_rules_deny(const struct kv_redis_host *host,
                         const char *rules,
                         struct kv_redis_rows *ret_denied)
{
    struct kv_slice rule = next_rule(&rules);

    *ret_denied = (struct kv_redis_rows){0};
    /* "+get" alone allows nothing else, and "-get" alone all else. */
    if (rule.size > 0 && rule.data[0] == '+') {
        apply(host, kv_slice_str("-@all"), ret_denied);
    }
    for (; rule.size > 0; rule = next_rule(&rules)) {
        if (rule.data[0] != '+' && rule.data[0] != '-') {
            apply(host, kv_slice_str("-@all"), ret_denied);
            return;
        }
        apply(host, rule, ret_denied);
    }
}

static bool is_replaced(struct kv_slice rule, const struct target *by)
{
    const struct target target = target_of(rule);

    return by->is_all || (by->category && by->category == target.category) ||
           (by->command && target.command &&
            (target.command == by->command || kv_redis_is_part_of(target.command, by->command)));
}

int kv_redis_rules_add(char rules[KV_REDIS_RULES_BYTES_MAX + 1], struct kv_slice rule)
{
    const struct target target = target_of(rule);
    char changed[KV_REDIS_RULES_BYTES_MAX + 64];
    const char *at = rules;
    struct kv_slice former = next_rule(&at);
    size_t size = 0;

    if (!target.is_all && !target.category && !target.command) {
        return KV_NOT_FOUND;
    }
    /* The first rule may go, so what it implies is written out. */
    if (!target.is_all && (former.size == 0 || !target_of(former).is_all)) {
        size = (size_t)sprintf(changed,
                               former.size > 0 && former.data[0] == '+' ? "-@all " : "+@all ");
    }
    for (; former.size > 0; former = next_rule(&at)) {
        if (!is_replaced(former, &target)) {
            size += (size_t)sprintf(changed + size, "%.*s ", (int)former.size, former.data);
        }
    }
    if (size + rule.size > KV_REDIS_RULES_BYTES_MAX) {
        return KV_TOO_LARGE;
    }
    for (size_t i = 0; i < rule.size; i++) {
        changed[size++] = (char)tolower(rule.data[i]);
    }
    memcpy(rules, changed, size);
    rules[size] = '\0';
    return 0;
}
