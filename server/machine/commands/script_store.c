/* Which scripts, libraries and cursors the table of scripts takes, and which make room for them. */
#include "common/math/min_max.h"
#include "proto/gates.h"
#include "server/machine/commands/script.h"
#include "server/machine/state/evict_streams.h"

#include <inttypes.h>

enum { COPIED_PER_ELEMENT = 64 }; /* items of the table */

int kv_work_on_scripts(struct kv_machine *machine, struct kv_answer *answer)
{
    return kv_machine_work(
        machine, kv_scripts_place(machine->scripts, KV_SCRIPTS_KINDS) / COPIED_PER_ELEMENT, answer);
}

/* Returns how many bytes the table may have with the item. Passing items have a lower bound of
 * their own, because they take room from the data although no client has asked for that. */
static uint64_t table_bytes_max(const struct kv_machine *machine,
                                const struct kv_scripts_item *item)
{
    const struct kv_scripts *scripts = machine->scripts;
    const uint64_t most = kv_allowance_part(&machine->settings, KV_ALLOWANCE_SCRIPTS);
    const size_t n = kv_scripts_place(scripts, KV_SCRIPTS_KINDS);
    uint64_t bytes = kv_allowance_part(&machine->settings, KV_ALLOWANCE_PASSING);

    if (!kv_scripts_is_passing(item)) {
        return most;
    }
    for (size_t i = 0; i < n && bytes < most; i++) {
        const struct kv_scripts_item *other = kv_scripts_at(scripts, i);

        bytes += kv_scripts_is_passing(other) ? 0 : kv_scripts_cost(other);
    }
    return kv_min_u64(bytes, most);
}

static bool has_room(const struct kv_machine *machine, const struct kv_scripts_item *item)
{
    const struct kv_scripts *scripts = machine->scripts;
    const bool is_text = item->kind == KV_SCRIPTS_SCRIPT || item->kind == KV_SCRIPTS_LIBRARY;

    return kv_scripts_place(scripts, KV_SCRIPTS_FUNCTION) + is_text <= KV_LUA_STORED_MAX &&
           kv_scripts_bytes(scripts) + kv_scripts_cost(item) <= table_bytes_max(machine, item);
}

static int refuse_full(const struct kv_machine *machine, struct kv_answer *answer)
{
    answer->refusal.hint.limit = (char *)(uintptr_t) "scripts";
    answer->refusal.hint.limit_value = KV_LUA_STORED_MAX;
    return kv_error_set(&answer->refusal.error,
                        KV_TOO_LARGE,
                        "at most %u scripts and libraries, with %" PRIu64
                        " bytes, can be loaded: flush "
                        "the scripts, or delete a library",
                        KV_LUA_STORED_MAX,
                        kv_allowance_part(&machine->settings, KV_ALLOWANCE_SCRIPTS));
}

int kv_store_script(struct kv_machine *machine,
                    const struct kv_scripts_item *item,
                    struct kv_answer *answer)
{
    int status = 0;

    while (status == 0 && !has_room(machine, item)) {
        const struct kv_scripts_item *oldest =
            kv_scripts_oldest(machine->scripts, KV_SCRIPTS_SCRIPT);

        if (!oldest) {
            return refuse_full(machine, answer);
        }
        kv_scripts_remove(&machine->scripts, oldest);
        status = kv_work_on_scripts(machine, answer);
    }
    if (status == 0) {
        machine->store.held.made_bytes += kv_scripts_cost(item);
        kv_scripts_put(&machine->scripts, item);
    }
    return status;
}

int kv_check_scripts_space(struct kv_machine *machine,
                           uint64_t bytes_before,
                           struct kv_answer *answer)
{
    const uint64_t limit = kv_settings_data_limit(&machine->settings);
    const uint64_t held = kv_machine_held_bytes(machine);

    if (kv_scripts_bytes(machine->scripts) <= bytes_before || limit == 0 || held <= limit) {
        return 0;
    }
    kv_machine_evict_streams(machine, held - limit);
    return kv_machine_check_room(machine, 0, &answer->refusal);
}

/* Tells whether a new cursor replaces an older one. */
static bool displaces_cursor(const struct kv_machine *machine, const struct kv_scripts_item *item)
{
    const struct kv_scripts *scripts = machine->scripts;
    const size_t n = kv_scripts_count(scripts, KV_SCRIPTS_CURSOR);

    if (!kv_machine_has(machine, KV_SINCE_ONE_CURSOR)) {
        return n == KV_LUA_CURSORS_MAX;
    }
    return n > 0 && !kv_scripts_find(scripts, KV_SCRIPTS_CURSOR, item->name) &&
           (n == KV_LUA_CURSORS_MAX ||
            (!has_room(machine, item) && !kv_scripts_oldest(scripts, KV_SCRIPTS_SCRIPT)));
}

void kv_store_if_room(struct kv_machine *machine, struct kv_scripts_item item)
{
    struct kv_scripts *saved = kv_scripts_hold(machine->scripts);
    struct kv_answer ignored;
    bool is_kept;

    kv_answer_init(&ignored);
    item.number = machine->applied_index;
    if (item.kind == KV_SCRIPTS_CURSOR && kv_machine_has(machine, KV_SINCE_ONE_CURSOR)) {
        const uint8_t n_open =
            kv_scripts_cursor_walks(kv_scripts_find(saved, item.kind, item.name));

        item.number =
            kv_scripts_cursor_number(item.number, (uint8_t)kv_min_u64(n_open + 1u, UINT8_MAX));
    }
    while (item.kind == KV_SCRIPTS_CURSOR && displaces_cursor(machine, &item)) {
        kv_scripts_remove(&machine->scripts, kv_scripts_oldest(machine->scripts, item.kind));
    }
    is_kept = kv_work_on_scripts(machine, &ignored) == 0 &&
              kv_store_script(machine, &item, &ignored) == 0 &&
              kv_check_scripts_space(machine, kv_scripts_bytes(saved), &ignored) == 0;
    kv_scripts_settle(&machine->scripts, saved, is_kept);
}

void kv_continue_cursor(struct kv_machine *machine, uint64_t number)
{
    uint8_t name[sizeof number];
    const struct kv_scripts_item *stored;
    uint8_t n_open;

    kv_put_u64(name, number);
    stored = kv_scripts_find(machine->scripts, KV_SCRIPTS_CURSOR, kv_slice_of(name, sizeof name));
    n_open = kv_scripts_cursor_walks(stored);
    if (n_open > 0) {
        struct kv_scripts_item item = *stored;

        item.number = kv_scripts_cursor_number(machine->applied_index, n_open - 1);
        kv_scripts_put(&machine->scripts, &item);
    }
}

struct kv_scripts_item kv_script_item_of(const struct kv_script_image *image)
{
    return (struct kv_scripts_item){
        .kind = KV_SCRIPTS_SCRIPT, .name = kv_slice_str(image->sha1), .body = image->text.bytes};
}

const struct kv_scripts_item *
kv_script_find(const struct kv_machine *machine, enum kv_scripts_kind kind, struct kv_slice name)
{
    uint8_t small[KV_LUA_NAME_BYTES_MAX];

    return kv_scripts_find(machine->scripts, kind, kv_script_small_name(name, small));
}
