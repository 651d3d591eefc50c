/* The output of `kvctl apply`: its steps, and the present state as a file. Neither has a secret. */
#include "client/kvctl/access/access.h"
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/apply/apply.h"
#include "client/lib/bytes.h"
#include "common/text/json_records.h"
#include "proto/bytes.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static bool is_text_setting(const Kv__ConfigEntry *entry)
{
    return strcmp(entry->unit, "text") == 0;
}

/* Returns the value of a setting that is a number, as a person writes it. */
static const char *value_text(const Kv__ConfigEntry *entry, char text[KV_AMOUNT_TEXT_BYTES])
{
    const char *shown = strcmp(entry->unit, "ms") == 0      ? kv_format_time(entry->value, text)
                        : strcmp(entry->unit, "bytes") == 0 ? kv_format_size(entry->value, text)
                                                            : NULL;

    return shown && entry->value > 0 ? shown : kvctl_setting_text(entry->unit, entry->value, text);
}

/* ---------------------------------------------------------------- an item as lines */

static void
describe_grants(const struct kvctl *kvctl, FILE *file, Kv__Grant *const *grants, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        fputs("grant ", file);
        kvctl_print_grant(kvctl, file, grants[i]);
        fputc('\n', file);
    }
}

static void describe_limits(FILE *file, const void *message)
{
    const char *name;
    uint64_t value;

    for (size_t i = 0; (name = kvctl_limit_at(message, i, &value)); i++) {
        if (value != 0) {
            fprintf(file, "%s %" PRIu64 "\n", name, value);
        }
    }
}

static void describe_user(const struct kvctl *kvctl, FILE *file, const Kv__User *user)
{
    fputs(user->enabled ? "" : "disabled\n", file);
    fputs(user->by_certificate ? "certificate\n" : "", file);
    for (size_t i = 0; i < user->n_roles; i++) {
        kvctl_print_line(file, "role %s", user->roles[i]);
    }
    describe_grants(kvctl, file, user->grants, user->n_grants);
    describe_limits(file, user->limits);
    if (user->redis_rules[0]) {
        fputs("redis_rules ", file);
        kvctl_print_escaped(file, kv_bytes_str(user->redis_rules));
        fputc('\n', file);
    }
}

/* Returns an owned text: a newline, and a line for each fact of the item. NULL: no memory. */
static char *
describe(const struct kvctl *kvctl, enum kvctl_common kind, const struct kvctl_item *item)
{
    char *text = NULL, value[KV_AMOUNT_TEXT_BYTES];
    size_t size;
    FILE *file = open_memstream(&text, &size);

    if (!file) {
        return NULL;
    }
    fputc('\n', file);
    if (item && kind == KVCTL_COMMON_SETTINGS && is_text_setting(item->setting)) {
        kvctl_print_word(kvctl, file, kv_bytes_of_proto(item->setting->text));
        fputc('\n', file);
    } else if (item && kind == KVCTL_COMMON_SETTINGS) {
        fprintf(file, "%s\n", value_text(item->setting, value));
    } else if (item && kind == KVCTL_COMMON_QUOTAS) {
        describe_limits(file, item->quota);
    } else if (item && kind == KVCTL_COMMON_ROLES) {
        fputs(item->role->operate ? "operate\n" : "", file);
        fputs(item->role->audit ? "audit\n" : "", file);
        describe_grants(kvctl, file, item->role->grants, item->role->n_grants);
    } else if (item && kind == KVCTL_COMMON_USERS) {
        describe_user(kvctl, file, item->user);
    }
    fclose(file);
    return text;
}

/* ---------------------------------------------------------------- steps */

static void put_fact(struct kvctl_out *out, char sign, const char *text, size_t size)
{
    if (out->format == KVCTL_JSON) {
        kvctl_out_text(out, NULL, kv_bytes_of(text, size));
    } else {
        fprintf(out->file, "    %c %.*s\n", sign, (int)size, text);
    }
}

/* Writes the lines of one description that the other lacks. */
static void put_facts(struct kvctl_out *out, char sign, const char *text, const char *other)
{
    for (const char *at = text; at && other && at[1]; at = strchr(at + 1, '\n')) {
        const size_t size = strcspn(at + 1, "\n");
        const char *line = other;

        while (line[1] && strncmp(line, at, size + 2) != 0) {
            line = strchr(line + 1, '\n');
        }
        if (!line[1]) {
            put_fact(out, sign, at + 1, size);
        }
    }
}

/* Writes the user's access keys whose ids the other lacks, and returns their number. */
static uint32_t
put_keys(struct kvctl_out *out, char sign, const Kv__User *user, const Kv__User *other)
{
    char text[32 + KV_ACCESS_KEY_ID_BYTES];
    uint32_t n = 0;

    for (size_t i = 0; user && i < user->n_access_keys; i++) {
        if (!kvctl_find_access_key(other, user->access_keys[i]->id)) {
            snprintf(text, sizeof text, "access key %s", user->access_keys[i]->id);
            put_fact(out, sign, text, strlen(text));
            n++;
        }
    }
    return n;
}

static void put_repeated(struct kvctl_out *out, char sign, const char *text, int64_t n)
{
    for (; n > 0; n--) {
        put_fact(out, sign, text, strlen(text));
    }
}

static void
put_details(const struct kvctl *kvctl, struct kvctl_out *out, const struct kvctl_step *step)
{
    char *before = describe(kvctl, step->kind, step->present);
    char *after = describe(kvctl, step->kind, step->wanted);

    kvctl_out_begin_list(out, "removed");
    put_facts(out, '-', before, after);
    put_repeated(out, '-', "password", step->secrets.passwords_removed);
    if (step->keys) {
        put_keys(out, '-', kvctl_user_of(step->present), step->keys);
    }
    kvctl_out_end_list(out);
    kvctl_out_begin_list(out, "added");
    put_facts(out, '+', after, before);
    put_repeated(out, '+', "password", step->secrets.passwords_added);
    if (step->keys) {
        const int64_t n_ids = put_keys(out, '+', step->keys, kvctl_user_of(step->present));

        put_repeated(
            out, '+', "new secret of an access key", step->secrets.access_keys_added - n_ids);
    }
    kvctl_out_end_list(out);
    free(before);
    free(after);
}

enum action { CREATE, CHANGE, DELETE, N_ACTIONS };

static enum action action_of(const struct kvctl_step *step)
{
    return !step->present ? CREATE : step->wanted ? CHANGE : DELETE;
}

static void
put_step(const struct kvctl *kvctl, struct kvctl_out *out, const struct kvctl_step *step)
{
    static const char *const verbs[] = {"create", "change", "delete"};
    const struct kv_bytes name =
        kv_bytes_of_proto((step->wanted ? step->wanted : step->present)->name);

    kvctl_out_begin(out, NULL);
    if (out->format == KVCTL_JSON) {
        kvctl_out_string(out, "action", verbs[action_of(step)]);
        kvctl_out_string(out, "kind", kvctl_item_noun(step->kind));
        kvctl_out_key(out, "name", name);
        if (step->shard != KVCTL_SEED) {
            kvctl_out_u64(out, "shard", step->shard);
        }
    } else {
        fprintf(out->file, "%s %s ", verbs[action_of(step)], kvctl_item_noun(step->kind));
        if (name.size > 0) {
            kvctl_print_word(kvctl, out->file, name);
        } else {
            fputs("--all", out->file);
        }
        if (step->shard != KVCTL_SEED) {
            fprintf(out->file, " on shard %u", step->shard);
        }
        fputc('\n', out->file);
    }
    put_details(kvctl, out, step);
    kvctl_out_end(out);
}

void kvctl_apply_report(struct kvctl_apply *apply, bool is_complete)
{
    struct kvctl_out out = kvctl_out_of(apply->kvctl);
    const bool is_dry = kvctl_apply_is_dry(apply);
    size_t n[N_ACTIONS] = {};

    kvctl_out_begin(&out, NULL);
    kvctl_out_begin_list(&out, "changes");
    for (const struct kvctl_step *step = apply->first_step; step; step = step->next) {
        if (step->is_done) {
            put_step(apply->kvctl, &out, step);
            n[action_of(step)]++;
        }
    }
    kvctl_out_end_list(&out);
    if (out.format == KVCTL_JSON) {
        kvctl_out_u64(&out, "created", n[CREATE]);
        kvctl_out_u64(&out, "changed", n[CHANGE]);
        kvctl_out_u64(&out, "deleted", n[DELETE]);
        kvctl_out_bool(&out, "dry_run", is_dry);
        kvctl_out_bool(&out, "complete", is_complete);
    } else if (n[CREATE] + n[CHANGE] + n[DELETE] > 0) {
        fprintf(out.file,
                is_dry ? "dry run: %zu to create, %zu to change, %zu to delete\n"
                       : "%zu created, %zu changed, %zu deleted\n",
                n[CREATE],
                n[CHANGE],
                n[DELETE]);
    } else if (is_complete) {
        fputs("nothing to change\n", out.file);
    }
    kvctl_out_end(&out);
}

/* ---------------------------------------------------------------- the state as a file */

static void write_key(struct kv_json_writer *json, const char *name, ProtobufCBinaryData key)
{
    kv_records_put_bytes(json, name, kv_slice_of_proto(key));
}

static void write_flag(struct kv_json_writer *json, const char *name, bool value, bool usual)
{
    if (value != usual) {
        kv_json_put_bool(json, name, value);
    }
}

static void write_limits(struct kv_json_writer *json, const char *object, const void *message)
{
    bool is_open = false;
    const char *name;
    uint64_t value;

    for (size_t i = 0; (name = kvctl_limit_at(message, i, &value)); i++) {
        if (value != 0 && object && !is_open) {
            kv_json_begin_object(json, object);
            is_open = true;
        }
        if (value != 0) {
            kv_json_put_uint(json, name, value);
        }
    }
    if (is_open) {
        kv_json_end_object(json);
    }
}

static void write_grant(struct kv_json_writer *json, const Kv__Grant *grant)
{
    static const Kv__KeyRange none = KV__KEY_RANGE__INIT;
    const Kv__KeyRange *range = grant->range ? grant->range : &none;

    kv_json_begin_object(json, NULL);
    kv_json_put_string(json, "right", !grant->read ? "write" : grant->write ? "readwrite" : "read");
    write_flag(json, "topics", grant->topics, false);
    if (range->special == KV__KEY_RANGE__SPECIAL__ALL) {
        kv_json_put_bool(json, "all", true);
    } else if (range->special == KV__KEY_RANGE__SPECIAL__PREFIX) {
        write_key(json, "prefix", range->start);
    } else if (range->special == KV__KEY_RANGE__SPECIAL__NONE && range->end.len == 0) {
        write_key(json, "key", range->start);
    } else if (range->end.len == 0 || range->start.len != 1 || range->start.data[0] != 0) {
        write_key(json, "from", range->start);
    }
    if (range->end.len > 0) {
        write_key(json, "to", range->end);
    }
    kv_json_end_object(json);
}

static void write_grants(struct kv_json_writer *json, Kv__Grant *const *grants, size_t n)
{
    if (n > 0) {
        kv_json_begin_array(json, "grants");
        for (size_t i = 0; i < n; i++) {
            write_grant(json, grants[i]);
        }
        kv_json_end_array(json);
    }
}

static void write_user(struct kv_json_writer *json, const Kv__User *user)
{
    if (user->n_roles > 0) {
        kv_json_begin_array(json, "roles");
        for (size_t i = 0; i < user->n_roles; i++) {
            kv_json_put_string(json, NULL, user->roles[i]);
        }
        kv_json_end_array(json);
    }
    if (!user->has_password && strcmp(user->name, KVCTL_DEFAULT_USER) == 0) {
        kv_json_begin_array(json, "passwords");
        kv_json_end_array(json);
    }
    write_flag(json, "certificate", user->by_certificate, false);
    write_flag(json, "enabled", user->enabled, true);
    write_grants(json, user->grants, user->n_grants);
    write_limits(json, "limits", user->limits);
    if (user->redis_rules[0]) {
        kv_json_put_string(json, "redis_rules", user->redis_rules);
    }
}

static void
write_item(struct kv_json_writer *json, enum kvctl_common kind, const struct kvctl_item *item)
{
    if (kind == KVCTL_COMMON_ROLES || kind == KVCTL_COMMON_USERS) {
        kv_json_put_name(json, kv_slice_of_proto(item->name));
    }
    kv_json_begin_object(json, NULL);
    if (kind == KVCTL_COMMON_USERS) {
        write_user(json, item->user);
    } else if (kind == KVCTL_COMMON_ROLES) {
        write_flag(json, "operate", item->role->operate, false);
        write_flag(json, "audit", item->role->audit, false);
        write_grants(json, item->role->grants, item->role->n_grants);
    } else {
        if (item->name.len > 0) {
            write_key(json, "prefix", item->name);
        }
        write_flag(json, "all", item->name.len == 0, false);
        write_limits(json, NULL, kind == KVCTL_COMMON_QUOTAS ? item->quota : NULL);
    }
    kv_json_end_object(json);
}

/* Leaves out defaults, and the values that the cluster derives or that each shard has by itself. */
static void write_setting(const struct kvctl_apply *apply,
                          struct kv_json_writer *json,
                          const Kv__ConfigEntry *entry)
{
    const struct kvctl_item *share = kvctl_catalog_find(
        &apply->targets[0].present[KVCTL_COMMON_SETTINGS], kv_proto_str("history-share"));
    char text[KV_AMOUNT_TEXT_BYTES];
    const char *value = value_text(entry, text);

    if (entry->value == entry->default_value || kvctl_is_managed_setting(entry->name) ||
        (apply->n_targets > 1 && !kvctl_is_common_setting(entry->name)) ||
        (share && share->setting->value != 0 && strcmp(entry->name, "history-bytes") == 0)) {
        return;
    }
    kv_json_put_name(json, kv_slice_str(entry->name));
    if (is_text_setting(entry)) {
        write_key(json, NULL, entry->text);
    } else if (value[strspn(value, "0123456789")]) {
        kv_json_put_string(json, NULL, value);
    } else {
        kv_json_put_uint(json, NULL, entry->value);
    }
}

int kvctl_apply_print(struct kvctl_apply *apply)
{
    const bool is_json = apply->kvctl->args.format == KVCTL_JSON;
    struct kv_buf text;
    struct kv_json_writer json = {
        .to = is_json ? NULL : &text, .file = apply->kvctl->out, .escapes = KV_JSON_FOR_TERMINAL};
    int status = 0;

    kv_buf_init(&text, KVCTL_FILE_BYTES_MAX);
    kv_json_begin_object(&json, NULL);
    for (enum kvctl_common kind = 0; kind < KVCTL_N_COMMON; kind++) {
        const struct kvctl_catalog *catalog = &apply->targets[0].present[kind];
        const bool is_list = kind == KVCTL_COMMON_QUOTAS || kind == KVCTL_COMMON_PROTECTED;

        if (!kvctl_section_name(kind)) {
            continue;
        }
        (is_list ? kv_json_begin_array : kv_json_begin_object)(&json, kvctl_section_name(kind));
        for (size_t i = 0; i < catalog->n; i++) {
            if (kind == KVCTL_COMMON_SETTINGS) {
                write_setting(apply, &json, catalog->items[i].setting);
            } else {
                write_item(&json, kind, &catalog->items[i]);
            }
        }
        (is_list ? kv_json_end_array : kv_json_end_object)(&json);
    }
    kv_json_end_object(&json);
    kv_json_end_line(&json);
    if (!is_json) {
        status = json.status ? kv_error_set(&apply->shards->error, KV_NO_MEMORY, "out of memory")
                             : kvctl_json_to_yaml(&text, apply->kvctl->out, &apply->shards->error);
    }
    kv_buf_deinit(&text);
    return status;
}
