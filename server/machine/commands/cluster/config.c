/* Commands on the settings. */
#include "server/machine/commands/command.h"
#include "server/machine/state/retention.h"

static Kv__ConfigEntry *make_entry(struct kv_machine *machine, const struct kv_setting *setting)
{
    Kv__ConfigEntry *entry = kv_reply_alloc(machine, sizeof *entry);

    kv__config_entry__init(entry);
    entry->name = (char *)(uintptr_t)setting->name;
    entry->value = kv_settings_get(&machine->settings, setting);
    entry->text = kv_proto_of_slice(kv_settings_text(&machine->settings, setting));
    entry->default_value = kv_settings_new_value(setting, machine->settings.version);
    entry->min = setting->min;
    entry->max = kv_settings_max(setting, machine->settings.version);
    entry->unit = (char *)(uintptr_t)setting->unit;
    entry->help = (char *)(uintptr_t)setting->help;
    return entry;
}

int kv_validate_config_get(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    return kv_settings_check_name(request->config_get->name, settings->version, ret_error);
}

int kv_validate_config_set(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    const Kv__ConfigSet *command = request->config_set;
    const struct kv_setting *setting = kv_settings_find(command->name);
    const int status = kv_settings_check_name(command->name, settings->version, ret_error);

    if (status != 0) {
        return status;
    }
    if (setting->text_offset != 0) {
        return command->value == 0
                   ? kv_settings_check_text(setting, kv_slice_of_proto(command->text), ret_error)
                   : kv_error_set(
                         ret_error, KV_INVALID, "%s is a text, not a number", setting->name);
    }
    if (command->text.len > 0 && settings->version >= 10) {
        return kv_error_set(ret_error, KV_INVALID, "%s is a number, not a text", setting->name);
    }
    return kv_settings_check(command->name, command->value, settings->version, ret_error);
}

KV_VALIDATE_NOTHING(config_list)

int kv_run_config_list(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    Kv__ConfigEntry **entries = kv_reply_alloc(machine, KV_SETTINGS_MAX * sizeof *entries);
    const struct kv_setting *setting;
    size_t n = 0;

    (void)request;
    for (size_t i = 0; (setting = kv_settings_at(i, machine->settings.version)); i++) {
        if (!setting->is_unlisted) {
            entries[n++] = make_entry(machine, setting);
        }
    }
    kv__config_list_result__init(&answer->result.config_list);
    answer->result.config_list.n_entries = n;
    answer->result.config_list.entries = entries;
    KV_ANSWER(answer, CONFIG_LIST, config_list, config_list);
    return 0;
}

/* Validation has found the setting, here and below. */
int kv_run_config_get(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    kv__config_get_result__init(&answer->result.config_get);
    answer->result.config_get.entry =
        make_entry(machine, kv_settings_find(request->config_get->name));
    KV_ANSWER(answer, CONFIG_GET, config_get, config_get);
    return 0;
}

int kv_run_config_set(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__ConfigSet *command = request->config_set;
    const struct kv_setting *setting = kv_settings_find(command->name);
    const uint64_t previous = kv_settings_get(&machine->settings, setting);
    /* A client of a new cluster may have come before its first version. */
    const bool is_done = !command->at_bootstrap || machine->is_first_entry ||
                         (machine->is_founding_entry && previous == setting->default_value);
    struct kv_machine_settings *before = kv_reply_alloc(machine, sizeof *before);

    *before = machine->settings;
    kv__config_set_result__init(&answer->result.config_set);
    answer->result.config_set.previous = previous;
    answer->result.config_set.previous_text = kv_proto_of_slice(kv_settings_text(before, setting));
    if (is_done && setting->text_offset != 0) {
        kv_settings_set_text(&machine->settings, setting, kv_slice_of_proto(command->text));
    } else if (is_done) {
        kv_settings_change(&machine->settings, setting, command->value, !command->at_bootstrap);
        kv_retention_follow_setting(machine);
    }
    /* Reads of keys that now enter the cache were not recorded. */
    if (before->eviction_policy != machine->settings.eviction_policy ||
        !kv_slice_equal(kv_settings_cache_prefix(before),
                        kv_settings_cache_prefix(&machine->settings))) {
        kv_cache_restart_idle_times(&machine->store.cache);
    }
    KV_ANSWER(answer, CONFIG_SET, config_set, config_set);
    return 0;
}
