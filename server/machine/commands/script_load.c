/* The commands of stored scripts: load, exists and flush. */
#include "server/machine/commands/script.h"

#include <inttypes.h>

enum { PRESENT_BYTES = 2 }; /* of one boolean in a reply */

int kv_validate_script_load(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    (void)settings;
    return kv_check_script_text(request->script_load->text, ret_error);
}

struct amount {
    uint64_t n, bytes;
};

static void add_to(struct amount *amount, const struct kv_scripts_item *item)
{
    amount->n += item->kind == KV_SCRIPTS_SCRIPT || item->kind == KV_SCRIPTS_LIBRARY;
    amount->bytes += kv_scripts_cost(item);
}

/* Any user may load scripts, and only a flush removes them. So a user gets at most as much of the
 * table as stays free, in texts and in bytes. */
static int check_share(const struct kv_machine *machine,
                       const struct kv_scripts_item *loaded,
                       struct kv_answer *answer)
{
    const uint64_t most = kv_allowance_part(&machine->settings, KV_ALLOWANCE_SCRIPTS);
    struct amount own = {0}, all = {0};

    for (size_t i = 0; i < kv_scripts_place(machine->scripts, KV_SCRIPTS_KINDS); i++) {
        const struct kv_scripts_item *item = kv_scripts_at(machine->scripts, i);

        if (item->number == loaded->number) {
            add_to(&own, item);
        }
        if (!kv_scripts_is_passing(item)) {
            add_to(&all, item);
        }
    }
    if (own.n + all.n + 2 <= KV_LUA_STORED_MAX &&
        own.bytes + all.bytes + 2 * kv_scripts_cost(loaded) <= most) {
        return 0;
    }
    answer->refusal.hint.limit = (char *)(uintptr_t) "scripts";
    answer->refusal.hint.limit_value = KV_LUA_STORED_MAX;
    return kv_error_set(&answer->refusal.error,
                        KV_TOO_LARGE,
                        "user %s has loaded %" PRIu64 " scripts with %" PRIu64
                        " bytes, and the rest is for other users: send the text with each run, or "
                        "flush the scripts",
                        machine->caller.rights->name,
                        own.n,
                        own.bytes);
}

static bool has_share(const struct kv_machine *machine)
{
    const struct kv_caller *caller = &machine->caller;

    return kv_machine_version(machine) >= 11 && caller->mode == KV__AUTH_MODE__AUTH_ON &&
           caller->rights && !caller->is_root;
}

/* A script that was only run so far is stored again, so that it makes no room for others. */
static int
load(struct kv_machine *machine, const struct kv_script_image *image, struct kv_answer *answer)
{
    const uint64_t bytes = kv_scripts_bytes(machine->scripts);
    struct kv_scripts_item item = kv_script_item_of(image);
    const struct kv_scripts_item *former = kv_script_find(machine, KV_SCRIPTS_SCRIPT, item.name);
    int status;

    if (former && !kv_slice_equal(former->body, item.body)) {
        return kv_error_set(&answer->refusal.error,
                            KV_EXISTS,
                            "another text with the SHA1 %s is stored: change this one",
                            image->sha1);
    }
    if (former && !kv_scripts_is_passing(former)) {
        return 0;
    }
    if (former) {
        kv_scripts_remove(&machine->scripts, former);
    }
    status = kv_work_on_scripts(machine, answer);
    if (status == 0 && has_share(machine)) {
        item.number = KV_SCRIPTS_OF_USER + machine->caller.user_id;
        status = check_share(machine, &item, answer);
    }
    status = status ? status : kv_store_script(machine, &item, answer);
    return status ? status : kv_check_scripts_space(machine, bytes, answer);
}

int kv_run_script_load(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const struct kv_script_text text = kv_script_text_of(request->script_load->text, false);
    Kv__ElementsResult *result = &answer->result.elements;
    const struct kv_script_image *image = NULL;
    int status = kv_compile(machine, &text, answer, &image);

    status = status ? status : load(machine, image, answer);
    if (status != 0) {
        return status;
    }
    kv__elements_result__init(result);
    result->elements = kv_reply_alloc(machine, sizeof *result->elements);
    result->elements[result->n_elements++] = kv_reply_bytes(machine, kv_slice_str(image->sha1));
    KV_ANSWER(answer, SCRIPT_LOAD, script_load, elements);
    return 0;
}

KV_VALIDATE_NOTHING(script_exists)

int kv_run_script_exists(struct kv_machine *machine,
                         const Kv__Request *request,
                         struct kv_answer *answer)
{
    const Kv__ScriptExists *command = request->script_exists;
    Kv__PresentResult *result = &answer->result.present;
    const int status = kv_machine_work(machine, command->n_sha1s, answer);

    if (status != 0) {
        return status;
    }
    if (command->n_sha1s * PRESENT_BYTES > kv_reply_room(machine)) {
        return kv_reply_too_large(machine, answer, "ask for fewer scripts");
    }
    kv__present_result__init(result);
    result->n_present = command->n_sha1s;
    result->present = kv_reply_alloc(machine, command->n_sha1s * sizeof *result->present);
    for (size_t i = 0; i < command->n_sha1s; i++) {
        result->present[i] =
            kv_script_find(machine, KV_SCRIPTS_SCRIPT, kv_slice_of_proto(command->sha1s[i])) !=
            NULL;
    }
    KV_ANSWER(answer, SCRIPT_EXISTS, script_exists, present);
    return 0;
}

KV_VALIDATE_NOTHING(script_flush)

int kv_run_script_flush(struct kv_machine *machine,
                        const Kv__Request *request,
                        struct kv_answer *answer)
{
    const int status = kv_work_on_scripts(machine, answer);

    (void)request;
    if (status != 0) {
        return status;
    }
    kv__count_result__init(&answer->result.count);
    answer->result.count.count =
        kv_scripts_remove_all(&machine->scripts, KV_SCRIPTS_SCRIPT, NULL, NULL);
    (void)kv_scripts_remove_all(&machine->scripts, KV_SCRIPTS_CURSOR, NULL, NULL);
    KV_ANSWER(answer, SCRIPT_FLUSH, script_flush, count);
    return 0;
}
