/* Categories of commands, and a user's rules: words such as "+@read", "-get" or "+client|id", of
 * which a later one overrides an earlier one. */
#include "proto/redis/access.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

/* A command is in a category by its group, by a flag, or by its name. kvd has no command of some
 * categories: rules may name them nevertheless. */
static const struct category {
    const char *name;
    const char *group;
    const char *flag;
    const char *names; /* each between spaces */
} categories[] = {
    {"@keyspace", "generic", NULL, " dbsize flushall flushdb restore-asking swapdb "},
    {"@read", NULL, "readonly", NULL},
    {"@write", NULL, "write", NULL},
    {"@set", "set", NULL, " sort sort_ro "},
    {"@sortedset", "sorted-set", NULL, " sort sort_ro "},
    {"@list", "list", NULL, " sort sort_ro "},
    {"@hash", "hash", NULL, NULL},
    {"@string", "string", NULL, NULL},
    {"@bitmap", "bitmap", NULL, NULL},
    {"@hyperloglog", "hyperloglog", NULL, NULL},
    {"@geo", "geo", NULL, NULL},
    {"@stream", "stream", NULL, NULL},
    {"@pubsub", NULL, "pubsub", NULL},
    {"@admin", NULL, "admin", " lastsave role "},
    {"@fast", NULL, "fast", NULL},
    {"@slow", NULL, NULL, NULL},
    {"@blocking", NULL, "blocking", NULL},
    {"@dangerous",
     NULL,
     "admin",
     " flushall flushdb info keys lastsave migrate restore restore-asking role sort sort_ro "
     "swapdb "},
    {"@connection", "connection", NULL, " asking command readonly readwrite wait waitaof "},
    {"@transaction", "transactions", NULL, NULL},
    {"@scripting", "scripting", NULL, NULL},
};
enum { CATEGORIES = sizeof categories / sizeof categories[0] };
_Static_assert(CATEGORIES <= 32, "a category has a bit");

const char *kv_redis_category_at(size_t i)
{
    return i < CATEGORIES ? categories[i].name : NULL;
}

uint32_t kv_redis_category_find(struct kv_slice name)
{
    for (size_t i = 0; i < CATEGORIES; i++) {
        if (kv_redis_word_is(name, categories[i].name + 1)) {
            return 1u << i;
        }
    }
    return 0;
}

static bool
is_in(const struct category *category, const char *name, const struct kv_redis_command *command)
{
    /* WAIT, WAITAOF and SORT are of the group "generic", but not of its category. */
    const bool by_group = category->group && command->translate != kv_redis_translate_wait &&
                          command->translate != kv_redis_translate_sort;
    /* The flag "readonly" of EVAL_RO does not make it one of @read. */
    const bool by_flag = category->flag && command->render != kv_redis_render_eval;

    return (by_group && strcmp(category->group, command->group) == 0) ||
           (by_flag && kv_redis_has_flag(command, category->flag)) ||
           (category->names && strstr(category->names, name));
}

uint32_t kv_redis_categories_of(const struct kv_redis_command *command)
{
    uint32_t bits =
        kv_redis_has_flag(command, "fast") ? 0 : kv_redis_category_find(kv_slice_str("slow"));
    char name[32];

    snprintf(name, sizeof name, " %.*s ", (int)strcspn(command->name, "|"), command->name);
    for (size_t i = 0; i < CATEGORIES; i++) {
        bits |= (uint32_t)is_in(&categories[i], name, command) << i;
    }
    return bits;
}

void kv_redis_translate_acl_cat(struct kv_redis_call *call)
{
    const uint32_t bit = call->n_words == 3 ? kv_redis_category_find(call->words[2]) : 0;
    size_t n = 0;

    if (call->n_words > 3) {
        kv_redis_acl_arity_error(call);
    } else if (call->n_words == 2) {
        kv_redis_write_array(call->out, CATEGORIES);
        for (size_t i = 0; i < CATEGORIES; i++) {
            kv_redis_write_string(call->out, categories[i].name + 1);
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

    if (target.command && target.command->translate != kv_redis_translate_container) {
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
