/* kvctl's commands on the settings of the cluster. */
#include "client/kvctl/admin/admin.h"
#include "client/lib/blocking.h"
#include "common/format.h"
#include "common/text/spelling.h"
#include "proto/eviction.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

/* ---------------------------------------------------------------- names of values */

/* Returns the name of a value of a setting with this unit. NULL: it has none. */
static const char *name_of_value(const char *unit, uint64_t value)
{
    static const char *const states[] = {"off", "on", "auto"};

    if (strcmp(unit, "policy") == 0) {
        return value < KV_EVICTION_POLICIES ? kv_eviction_policy_name(value) : NULL;
    }
    return (strcmp(unit, "flag") == 0 && value <= 1) || (strcmp(unit, "mode") == 0 && value <= 2)
               ? states[value]
               : NULL;
}

const char *
kvctl_setting_text(const char *unit, uint64_t value, char ret_text[KV_AMOUNT_TEXT_BYTES])
{
    const char *name = name_of_value(unit, value);

    if (name) {
        return name;
    }
    kv_format(ret_text, KV_AMOUNT_TEXT_BYTES, "%" PRIu64, value);
    return ret_text;
}

/* ---------------------------------------------------------------- list, get */

int kvctl_read_setting(struct kvctl *kvctl,
                       const char *name,
                       struct kvctl_setting *ret_setting,
                       struct kv_error *ret_error)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__ConfigGet get = KV__CONFIG_GET__INIT;
    const Kv__ConfigEntry *entry;
    Kv__Reply *reply;
    int status;

    get.name = (char *)name;
    options.serializable = options.serializable && !kvctl->args.command->writes;
    status = kvctl_ask(
        kvctl->client, KVCTL_REQUEST(CONFIG_GET, config_get, &get), &options, &reply, ret_error);
    if (status != 0) {
        return status;
    }
    entry = reply->config_get->entry;
    if (!entry) {
        kv_reply_free(reply);
        (void)kv_missing_result(ret_error);
        return KV_INTERNAL;
    }
    *ret_setting = (struct kvctl_setting){.entry = kv_config_entry_of_proto(entry), .reply = reply};
    return 0;
}

static bool is_text(const struct kv_config_entry *entry)
{
    return strcmp(entry->unit, "text") == 0;
}

/* Without a zero byte at its end. */
static const char *text_of(const struct kv_config_entry *entry)
{
    return entry->text.size > 0 ? entry->text.data : "";
}

static void print_text_setting(struct kvctl *kvctl, const struct kv_config_entry *entry)
{
    const int size = (int)entry->text.size;

    if (kvctl->in_table) {
        fprintf(
            kvctl->out, "%s\t%.*s\ttext\t-\t%s\n", entry->name, size, text_of(entry), entry->help);
    } else if (kvctl->args.format == KVCTL_TEXT) {
        fprintf(kvctl->out,
                "%-16s %-12.*s text (at most %" PRIu64 " bytes): %s\n",
                entry->name,
                size,
                text_of(entry),
                entry->max,
                entry->help);
    } else {
        fprintf(kvctl->out, "%.*s\n", size, text_of(entry));
    }
}

static void
print_setting(struct kvctl *kvctl, struct kvctl_out *out, const struct kv_config_entry *entry)
{
    if (is_text(entry) && kvctl->args.format != KVCTL_JSON) {
        print_text_setting(kvctl, entry);
        return;
    }
    if (kvctl->in_table) {
        fprintf(out->file,
                "%s\t%" PRIu64 "\t%s\t%" PRIu64 "\t%s\n",
                entry->name,
                entry->value,
                entry->unit,
                entry->default_value,
                entry->help);
        return;
    }
    switch (kvctl->args.format) {
    case KVCTL_TEXT:
        fprintf(out->file,
                "%-16s %-12" PRIu64 " %s (default %" PRIu64 ", %" PRIu64 "..%" PRIu64 "): %s\n",
                entry->name,
                entry->value,
                entry->unit,
                entry->default_value,
                entry->min,
                entry->max,
                entry->help);
        break;
    case KVCTL_JSON:
        kvctl_out_begin(out, NULL);
        kvctl_out_string(out, "name", entry->name);
        kvctl_out_u64(out, "value", entry->value);
        kvctl_out_u64(out, "default", entry->default_value);
        kvctl_out_u64(out, "min", entry->min);
        kvctl_out_u64(out, "max", entry->max);
        kvctl_out_string(out, "unit", entry->unit);
        if (is_text(entry)) {
            kvctl_out_text(out, "text", entry->text);
        }
        kvctl_out_string(out, "help", entry->help);
        kvctl_out_end(out);
        break;
    case KVCTL_VALUE:
        fprintf(out->file, "%" PRIu64 "\n", entry->value);
        break;
    }
}

const char *const kvctl_unlisted_settings[] = {"data-room",
                                               "etcd-value-limit",
                                               "history-share",
                                               KVCTL_HOLD_SETTING,
                                               "memory-room",
                                               "short-history",
                                               "redis-wide",
                                               "stream-eviction",
                                               "last-standby",
                                               "last-unrelated-backup",
                                               NULL};

static int print_unlisted(struct kvctl *kvctl, struct kvctl_out *out, struct kv_error *ret_error)
{
    for (const char *const *name = kvctl_unlisted_settings; *name; name++) {
        struct kvctl_setting setting;
        const int status = kvctl_read_setting(kvctl, *name, &setting, ret_error);

        /* An older machine version lacks some of them. */
        if (status == 0) {
            print_setting(kvctl, out, &setting.entry);
            kv_reply_free(setting.reply);
        } else if (status != KV_NOT_FOUND && status != KV_UNSUPPORTED) {
            return status;
        }
    }
    return 0;
}

int kvctl_run_config_list(struct kvctl *kvctl)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kvctl_out out = kvctl_out_of(kvctl);
    struct kv_config_list list;
    struct kv_error error;
    int status;

    if (kv_config_list(kvctl->client, &options, &list, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    kvctl_out_begin_list(&out, NULL);
    for (size_t i = 0; i < list.n_entries; i++) {
        print_setting(kvctl, &out, &list.entries[i]);
    }
    status = kvctl->args.set[KVCTL_ALL_SETTINGS] ? print_unlisted(kvctl, &out, &error) : 0;
    kvctl_out_end_list(&out);
    kv_config_list_free(&list);
    return status == 0 ? KVCTL_OK : kvctl_fail(kvctl, &error);
}

static const struct kv_config_entry *find_setting(const struct kv_config_list *list,
                                                  const char *name)
{
    for (size_t i = 0; i < list->n_entries; i++) {
        if (strcmp(list->entries[i].name, name) == 0) {
            return &list->entries[i];
        }
    }
    return NULL;
}

static int get_text(struct kvctl *kvctl)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    const struct kv_config_entry *entry;
    struct kv_config_list list;
    struct kv_error error;

    if (kv_config_list(kvctl->client, &options, &list, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    entry = find_setting(&list, kvctl->args.arguments[0]);
    if (entry) {
        struct kvctl_out out = kvctl_out_of(kvctl);

        kvctl_out_begin(&out, NULL);
        kvctl_out_text(&out, "value", entry->text);
        kvctl_out_end(&out);
    }
    kv_config_list_free(&list);
    return KVCTL_OK;
}

int kvctl_run_config_get(struct kvctl *kvctl)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_error error;
    uint64_t value;

    if (kv_config_get(kvctl->client, kvctl->args.arguments[0], &options, &value, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    if (strcmp(kvctl->args.arguments[0], "cache-prefix") == 0) {
        return get_text(kvctl);
    }
    kvctl_print_number(kvctl, "value", value);
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- effects on other settings */

/* The settings that the cluster changes together with another one, and what that means. */
static const struct {
    const char *name, *meaning;
} dependents[] = {
    {"etcd-value-limit", "value-limit now holds for clients of etcd, too"},
    {"history-share", "history-bytes no longer follows data-limit"},
    {"short-history", "all writes now share one history"},
    {"history-bytes", "it follows data-limit"},
};
enum { N_DEPENDENTS = sizeof dependents / sizeof dependents[0] };

/* Reads them, but for the one that the command sets. One that cannot be read has no reply. */
static void read_dependents(struct kvctl *kvctl, struct kvctl_setting ret_settings[N_DEPENDENTS])
{
    int status = 0;

    for (size_t i = 0; i < N_DEPENDENTS; i++) {
        struct kv_error error;

        ret_settings[i].reply = NULL;
        if ((status == 0 || status == KV_NOT_FOUND || status == KV_UNSUPPORTED) &&
            strcmp(dependents[i].name, kvctl->args.arguments[0]) != 0) {
            status = kvctl_read_setting(kvctl, dependents[i].name, &ret_settings[i], &error);
        }
    }
}

static void free_dependents(struct kvctl_setting settings[N_DEPENDENTS])
{
    for (size_t i = 0; i < N_DEPENDENTS; i++) {
        kv_reply_free(settings[i].reply);
    }
}

/* Names each setting that the command has moved, and the command that moves it back. `previous` is
 * the former value of the command's own setting. */
static void report_effects(struct kvctl *kvctl,
                           const struct kvctl_setting before[N_DEPENDENTS],
                           uint64_t previous)
{
    const bool is_data_limit = strcmp(kvctl->args.arguments[0], "data-limit") == 0;
    struct kvctl_setting after[N_DEPENDENTS];

    read_dependents(kvctl, after);
    fflush(kvctl->out);
    for (size_t i = 0; i < N_DEPENDENTS; i++) {
        const struct kv_config_entry *old = &before[i].entry, *now = &after[i].entry;
        char from[KV_AMOUNT_TEXT_BYTES], to[KV_AMOUNT_TEXT_BYTES], back[KV_AMOUNT_TEXT_BYTES];

        if (!before[i].reply || !after[i].reply || old->value == now->value) {
            continue;
        }
        /* To set history-bytes itself would end its link to data-limit. */
        fprintf(kvctl->err,
                "kvctl config set: this also changed %s from %s to %s: %s; to undo that, run "
                "`kvctl config set %s %s`\n",
                old->name,
                kvctl_setting_text(old->unit, old->value, from),
                kvctl_setting_text(old->unit, now->value, to),
                dependents[i].meaning,
                is_data_limit ? "data-limit" : old->name,
                kvctl_setting_text(old->unit, is_data_limit ? previous : old->value, back));
    }
    free_dependents(after);
}

/* ---------------------------------------------------------------- set */

bool kvctl_parse_setting(const char *text, const char *unit, uint64_t *ret_value)
{
    int64_t number;

    if (kvctl_parse_number(text, 0, INT64_MAX, &number)) {
        *ret_value = (uint64_t)number;
        return true;
    }
    for (uint64_t value = 0; name_of_value(unit, value); value++) {
        if (strcasecmp(text, name_of_value(unit, value)) == 0) {
            *ret_value = value;
            return true;
        }
    }
    return (strcmp(unit, "ms") == 0 && kv_parse_time(text, ret_value) == 0) ||
           (strcmp(unit, "bytes") == 0 && kv_parse_size(text, ret_value) == 0);
}

/* "history-age: 10m", "topic-limit: 1000 topics". */
static void show_setting(FILE *out, const char *name, const char *unit, uint64_t value)
{
    char text[KV_AMOUNT_TEXT_BYTES];

    if (strcmp(unit, "ms") == 0) {
        fprintf(out, "%s: %s\n", name, kv_format_time(value, text));
    } else if (strcmp(unit, "bytes") == 0) {
        fprintf(out, "%s: %s\n", name, kv_format_size(value, text));
    } else {
        fprintf(out, "%s: %" PRIu64 " %s\n", name, value, unit);
    }
}

const char *kvctl_setting_forms(const char *unit, char ret_text[KVCTL_FORMS_BYTES])
{
    size_t used = 0;

    if (!name_of_value(unit, 0)) {
        return strcmp(unit, "ms") == 0      ? KV_TIME_FORMS ", or a number of milliseconds"
               : strcmp(unit, "bytes") == 0 ? KV_SIZE_FORMS ", or a number of bytes"
                                            : "a whole number, 0 or more";
    }
    for (uint64_t value = 0; name_of_value(unit, value); value++) {
        kv_format(ret_text + used, KVCTL_FORMS_BYTES - used, "%s, ", name_of_value(unit, value));
        used = strlen(ret_text);
    }
    kv_format(ret_text + used, KVCTL_FORMS_BYTES - used, "or a number");
    return ret_text;
}

static int wrong_setting(struct kvctl *kvctl, const char *unit)
{
    char forms[KVCTL_FORMS_BYTES];

    return kvctl_usage(kvctl,
                       "config set: %s must be %s, not \"%.100s\"",
                       kvctl->args.arguments[0],
                       kvctl_setting_forms(unit, forms),
                       kvctl->args.arguments[1]);
}

/* Sets the setting that the first argument names to a number or a text. */
static int send_setting(struct kvctl *kvctl,
                        uint64_t value,
                        const char *text,
                        uint64_t *ret_previous,
                        struct kv_error *ret_error)
{
    Kv__ConfigSet set = KV__CONFIG_SET__INIT;
    Kv__Reply *reply;
    int status;

    set.name = (char *)kvctl->args.arguments[0];
    set.value = value;
    set.text = kv_proto_str(text);
    status = kvctl_send(kvctl, KVCTL_REQUEST(CONFIG_SET, config_set, &set), &reply, ret_error);
    if (status == 0 && reply->result_case != KV__REPLY__RESULT_CONFIG_SET) {
        status = kv_missing_result(ret_error);
    } else if (status == 0 && ret_previous) {
        *ret_previous = reply->config_set->previous;
    }
    kv_reply_free(reply);
    return status;
}

/* shown_unit: empty for an unlisted setting, as in the released output. */
static int set_setting(struct kvctl *kvctl, const char *unit, const char *shown_unit)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    const char *name = kvctl->args.arguments[0];
    struct kvctl_out out = kvctl_out_of(kvctl);
    struct kvctl_setting before[N_DEPENDENTS];
    struct kv_error error;
    uint64_t previous = 0;
    uint64_t value;

    if (!kvctl_parse_setting(kvctl->args.arguments[1], unit, &value)) {
        return wrong_setting(kvctl, unit);
    }
    read_dependents(kvctl, before);
    if (send_setting(kvctl, value, "", &previous, &error) < 0) {
        free_dependents(before);
        return kvctl_fail(kvctl, &error);
    }
    if (out.format == KVCTL_TEXT) {
        fprintf(out.file, "OK, was %" PRIu64 "\n", previous);
        show_setting(out.file, name, shown_unit, value);
    } else {
        kvctl_out_begin(&out, NULL);
        kvctl_out_u64(&out, "previous", previous);
        kvctl_out_show(&out, KVCTL_IN_JSON);
        kvctl_out_u64(&out, "value", value);
        kvctl_out_end(&out);
    }
    report_effects(kvctl, before, previous);
    free_dependents(before);
    /* A follower has applied the change when it has answered a read. */
    options.serializable = false;
    if (strcmp(name, "data-limit") == 0 &&
        kv_config_get(kvctl->client, name, &options, &value, &error) == 0) {
        kvctl_warn_of_data_limit(kvctl, kvctl->client, "kvctl config set");
    }
    if (strcmp(name, "history-bytes") == 0 &&
        kv_config_get(kvctl->client, "short-history", &options, &value, &error) == 0 &&
        value == 0) {
        fputs(
            "kvctl config set: writes of Redis, Memcached and DynamoDB clients share this history; "
            "`kvctl config set short-history on` gives them a short one\n",
            kvctl->err);
    }
    return KVCTL_OK;
}

/* entry: the setting as it was just before. */
static int set_text(struct kvctl *kvctl, const struct kv_config_entry *entry)
{
    const char *text = kvctl->args.arguments[1];
    const int size = (int)entry->text.size;
    struct kvctl_out out = kvctl_out_of(kvctl);
    struct kv_error error;

    if (send_setting(kvctl, 0, text, NULL, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    if (out.format == KVCTL_TEXT) {
        fprintf(
            out.file, "OK, was \"%.*s\"\n%s: \"%s\"\n", size, text_of(entry), entry->name, text);
    } else {
        kvctl_out_begin(&out, NULL);
        kvctl_out_text(&out, "previous", entry->text);
        kvctl_out_show(&out, KVCTL_IN_JSON);
        kvctl_out_string(&out, "value", text);
        kvctl_out_end(&out);
    }
    return KVCTL_OK;
}

int kvctl_run_config_set(struct kvctl *kvctl)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_config_list list;
    struct kv_error error;
    const struct kv_config_entry *entry;
    struct kvctl_setting unlisted = {0};
    int code;

    if (kv_config_list(kvctl->client, &options, &list, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    entry = find_setting(&list, kvctl->args.arguments[0]);
    if (!entry && kvctl_read_setting(kvctl, kvctl->args.arguments[0], &unlisted, &error) != 0) {
        /* The server names the settings that there are. */
        code = kvctl_fail(kvctl, &error);
    } else if (entry && is_text(entry)) {
        code = set_text(kvctl, entry);
    } else {
        code = entry ? set_setting(kvctl, entry->unit, entry->unit)
                     : set_setting(kvctl, unlisted.entry.unit, "");
    }
    kv_reply_free(unlisted.reply);
    kv_config_list_free(&list);
    return code;
}
