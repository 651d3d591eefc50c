/* Sets: members. What is combined of several: set_combine.c. */
#include "server/machine/commands/command.h"

#include "common/assert.h"
#include "server/machine/types/map.h"

/* Bytes of a member on the wire besides itself, at most. */
enum { MEMBER_OVERHEAD_BYTES = 8 };

/* ---------------------------------------------------------------- checks */

int kv_validate_set_add(const Kv__Request *request,
                        const struct kv_machine_settings *settings,
                        struct kv_error *ret_error)
{
    const Kv__SetAdd *command = request->set_add;
    int status = kv_check_key(command->key, settings, ret_error);

    return status ? status
                  : kv_check_names_in_order(
                        command->members, command->n_members, "member", settings, ret_error);
}

int kv_validate_set_remove(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    const Kv__SetRemove *command = request->set_remove;
    int status = kv_check_key(command->key, settings, ret_error);

    return status ? status
                  : kv_check_names_in_order(
                        command->members, command->n_members, "member", settings, ret_error);
}

int kv_validate_set_has(const Kv__Request *request,
                        const struct kv_machine_settings *settings,
                        struct kv_error *ret_error)
{
    const Kv__SetHas *command = request->set_has;
    int status = kv_check_key(command->key, settings, ret_error);

    return status ? status
                  : kv_check_names(
                        command->members, command->n_members, "member", settings, ret_error);
}

int kv_validate_set_members(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    int status = kv_check_key(request->set_members->key, settings, ret_error);

    return status ? status : kv_check_cursor(request->set_members->cursor, settings, ret_error);
}

KV_VALIDATE_KEY(set_len)
KV_VALIDATE_KEY(set_pop)
KV_VALIDATE_KEY(set_random)

/* ---------------------------------------------------------------- helpers */

static int open_set(struct kv_machine *machine,
                    ProtobufCBinaryData key,
                    int64_t revision,
                    struct kv_answer *answer,
                    struct kv_collection *ret_set)
{
    return kv_collection_open(&machine->store,
                              kv_slice_of_proto(key),
                              KV_MACHINE_TYPE_SET,
                              revision,
                              &answer->refusal,
                              ret_set);
}

/* Members by chance as the result's elements. They stay where they are until the
 * end of the entry, also when they are taken out: as what the next version replaces. */
static int pick(struct kv_machine *machine,
                struct kv_collection *set,
                struct kv_choice choice,
                struct kv_answer *answer)
{
    Kv__ElementsResult *result = &answer->result.elements;
    const int status = kv_choose(machine, kv_collection_count(set), &choice, answer);
    uint64_t bytes = 0;

    if (status != 0) {
        return status;
    }
    kv__elements_result__init(result);
    result->n_elements = choice.n;
    result->elements = kv_reply_alloc(machine, result->n_elements * sizeof *result->elements);
    for (size_t i = 0; i < result->n_elements && bytes <= kv_reply_room(machine); i++) {
        struct kv_element element;

        kv_map_nth(set, choice.positions[i], &element);
        result->elements[i] = kv_proto_of_slice(element.name);
        bytes += element.name.size + MEMBER_OVERHEAD_BYTES;
    }
    return bytes <= kv_reply_room(machine)
               ? 0
               : kv_reply_too_large(machine, answer, "ask for fewer members at once");
}

/* ---------------------------------------------------------------- changes */

int kv_run_set_add(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__SetAdd *command = request->set_add;
    struct kv_collection set;
    uint64_t added = 0;
    int status = open_set(machine, command->key, 0, answer, &set);

    if (status == 0) {
        status = kv_machine_work(machine, command->n_members, answer);
    }
    if (status != 0) {
        return status;
    }
    for (size_t i = 0; i < command->n_members; i++) {
        struct kv_slice member = kv_slice_of_proto(command->members[i]);

        /* What is there already is no change. */
        if (!kv_map_has(&set, member)) {
            (void)kv_map_put(&set, member, kv_slice_of(NULL, 0));
            added++;
        }
    }
    kv_collection_commit(&set);
    kv_answer_count(answer, added);
    KV_ANSWER(answer, SET_ADD, set_add, count);
    return 0;
}

int kv_run_set_remove(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__SetRemove *command = request->set_remove;
    struct kv_collection set;
    uint64_t removed = 0;
    int status = open_set(machine, command->key, 0, answer, &set);

    if (status == 0) {
        status = kv_machine_work(machine, command->n_members, answer);
    }
    if (status != 0) {
        return status;
    }
    for (size_t i = 0; i < command->n_members; i++) {
        removed += kv_map_remove(&set, kv_slice_of_proto(command->members[i]));
    }
    kv_collection_commit(&set);
    kv_answer_count(answer, removed);
    KV_ANSWER(answer, SET_REMOVE, set_remove, count);
    return 0;
}

int kv_run_set_pop(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__SetPop *command = request->set_pop;
    const Kv__ElementsResult *result = &answer->result.elements;
    struct kv_collection set;
    int status = open_set(machine, command->key, 0, answer, &set);

    if (status == 0) {
        status = pick(machine, &set, (struct kv_choice){.n = command->count}, answer);
    }
    if (status != 0) {
        return status;
    }
    if (result->n_elements > 0 && result->n_elements == kv_collection_count(&set)) {
        kv_store_delete(&machine->store, kv_slice_of_proto(command->key));
    } else {
        for (size_t i = 0; i < result->n_elements; i++) {
            (void)kv_map_remove(&set, kv_slice_of_proto(result->elements[i]));
        }
        kv_collection_commit(&set);
    }
    KV_ANSWER(answer, SET_POP, set_pop, elements);
    return 0;
}

/* ---------------------------------------------------------------- reads */

int kv_run_set_has(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__SetHas *command = request->set_has;
    Kv__PresentResult *result = &answer->result.present;
    struct kv_collection set;
    int status = open_set(machine, command->key, command->at_revision, answer, &set);

    if (status == 0) {
        status = kv_machine_work(machine, command->n_members, answer);
    }
    if (status != 0) {
        return status;
    }
    kv__present_result__init(result);
    result->n_present = command->n_members;
    result->present = kv_reply_alloc(machine, result->n_present * sizeof *result->present);
    for (size_t i = 0; i < command->n_members && status == 0; i++) {
        result->present[i] = kv_map_has(&set, kv_slice_of_proto(command->members[i]));
        status = kv_machine_work(machine, 0, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, SET_HAS, set_has, present);
    }
    return status;
}

int kv_run_set_len(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__SetLen *command = request->set_len;
    struct kv_collection set;
    int status = open_set(machine, command->key, command->at_revision, answer, &set);

    if (status != 0) {
        return status;
    }
    kv_answer_count(answer, kv_collection_count(&set));
    KV_ANSWER(answer, SET_LEN, set_len, count);
    return 0;
}

int kv_collect_names(struct kv_machine *machine,
                     struct kv_collection *map,
                     struct kv_slice after,
                     uint64_t limit,
                     struct kv_answer *answer)
{
    Kv__ElementsResult *result = &answer->result.elements;
    struct kv_copies *copies = &machine->store.copies;
    uint64_t room = kv_reply_room(machine);
    struct kv_map_cursor cursor;
    struct kv_element element;
    size_t capacity = 0;
    int status = 0;

    if (limit == 0 || limit > kv_page_elements(machine) / 2) {
        limit = kv_page_elements(machine) / 2;
    }
    kv__elements_result__init(result);
    status = kv_map_page_name(map, &after, &answer->refusal);
    kv_map_seek(map, after, &cursor);
    for (size_t mark = kv_copies_mark(copies); status == 0 && kv_map_next(&cursor, &element);
         mark = kv_copies_mark(copies)) {
        uint64_t cost = element.name.size + MEMBER_OVERHEAD_BYTES;

        if (after.size > 0 && kv_slice_equal(element.name, after)) {
            continue;
        }
        if (result->n_elements > 0 && (result->n_elements >= limit || cost > room)) {
            const ProtobufCBinaryData last = result->elements[result->n_elements - 1];

            result->cursor = kv_proto_of_slice(kv_map_page_end(map, kv_slice_of_proto(last)));
            result->more = result->cursor.len > 0;
            /* No cursor leads behind the empty name: one more goes with it. */
            if (result->more) {
                break;
            }
        }
        status = kv_machine_work(machine, cursor.n_visited, answer);
        cursor.n_visited = 0;
        result->elements = kv_reply_grow(
            machine, result->elements, result->n_elements, &capacity, sizeof *result->elements);
        result->elements[result->n_elements++] =
            kv_proto_of_slice(kv_copies_keep_part(copies, mark, element.name));
        room -= cost < room ? cost : room;
    }
    return status;
}

int kv_run_set_members(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__SetMembers *command = request->set_members;
    Kv__ElementsResult *result = &answer->result.elements;
    struct kv_collection set;
    int status = open_set(machine, command->key, command->at_revision, answer, &set);

    if (status == 0) {
        status = kv_collect_names(
            machine, &set, kv_slice_of_proto(command->cursor), command->limit, answer);
    }
    if (status == 0 && command->with_rest && result->more) {
        result->rest =
            kv_map_count_after(&set, kv_slice_of_proto(result->elements[result->n_elements - 1]));
    }
    if (status == 0) {
        KV_ANSWER(answer, SET_MEMBERS, set_members, elements);
    }
    return status;
}

int kv_run_set_random(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__SetRandom *command = request->set_random;
    struct kv_collection set;
    int status = open_set(machine, command->key, 0, answer, &set);

    if (status == 0) {
        status = pick(machine,
                      &set,
                      (struct kv_choice){.n = command->count, .repeats = command->repeats},
                      answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, SET_RANDOM, set_random, elements);
    }
    return status;
}
