/* Commands on the settings. */
#include "server/machine/commands/command.h"

static Kv__ConfigEntry *make_entry(struct kv_machine *machine, const struct kv_setting *setting)
{
    Kv__ConfigEntry *entry = kv_reply_alloc(machine, sizeof *entry);

    kv__config_entry__init(entry);
    entry->name = (char *)(uintptr_t)setting->name;
    entry->value = kv_settings_get(&machine->settings, setting);
    entry->default_value = setting->default_value;
    entry->min = setting->min;
    entry->max = setting->max;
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
    return kv_settings_check(
        request->config_set->name, request->config_set->value, settings->version, ret_error);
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
    for (; (setting = kv_settings_at(n, machine->settings.version)); n++) {
        entries[n] = make_entry(machine, setting);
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

    kv__config_set_result__init(&answer->result.config_set);
    answer->result.config_set.previous = kv_settings_get(&machine->settings, setting);
    if (!command->at_bootstrap || machine->is_first_entry) {
        kv_settings_set(&machine->settings, setting, command->value);
    }
    KV_ANSWER(answer, CONFIG_SET, config_set, config_set);
    return 0;
}
