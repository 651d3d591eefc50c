#include "server/offline/left_out.h"

#include "common/format.h"
#include "proto/json.h"
#include "raft/members/meta.h"
#include "server/machine/machine.h"
#include "server/machine/store/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Far more than the text of the largest request: a byte becomes at most six characters, and a field
 * of two bytes at most its name. */
#define JSON_BYTES_MAX (32 * (size_t)KV_ENTRY_BYTES_MAX)

/* Reads up to 18 digits, which cannot overflow, and the character after them. Returns 0 for any
 * other text. */
static uint64_t read_number(const char **text, char end)
{
    const char *digits = *text;
    const size_t n = strspn(digits, "0123456789");

    if (n > 18 || digits[n] != end) {
        return 0;
    }
    *text += n + 1;
    return strtoull(digits, NULL, 10);
}

static struct kv_left_out_command *find(struct kv_left_out *list, uint64_t entry, uint64_t command)
{
    for (size_t i = 0; i < list->n; i++) {
        if (list->commands[i].entry == entry && list->commands[i].command == command) {
            return &list->commands[i];
        }
    }
    return NULL;
}

bool kv_left_out_add(struct kv_left_out *list, const char *text)
{
    const uint64_t entry = read_number(&text, '.');
    const uint64_t command = entry != 0 ? read_number(&text, '\0') : 0;
    struct kv_left_out_command *commands;

    if (command == 0 || command > UINT32_MAX) {
        return false;
    }
    if (find(list, entry, command)) {
        return true;
    }
    commands = realloc(list->commands, (list->n + 1) * sizeof *commands);
    if (!commands) {
        return false;
    }
    commands[list->n++] = (struct kv_left_out_command){entry, (uint32_t)command, NULL, 0};
    list->commands = commands;
    return true;
}

void kv_left_out_free(struct kv_left_out *list)
{
    for (size_t i = 0; i < list->n; i++) {
        if (list->commands[i].request) {
            kv__request__free_unpacked(list->commands[i].request, &kv_machine_allocator);
        }
    }
    free(list->commands);
    *list = (struct kv_left_out){0};
}

bool kv_left_out_takes(struct kv_left_out *list,
                       uint64_t entry,
                       uint32_t command,
                       struct kv_slice bytes)
{
    struct kv_left_out_command *found = find(list, entry, command);

    if (found && !found->request) {
        found->request = kv__request__unpack(&kv_machine_allocator, bytes.size, bytes.data);
        found->size_bytes = bytes.size;
    }
    return found != NULL;
}

int kv_left_out_tell(const struct kv_left_out *list, struct kv_error *ret_error)
{
    for (size_t i = 0; i < list->n; i++) {
        const struct kv_left_out_command *each = &list->commands[i];
        const ProtobufCFieldDescriptor *field;

        if (!each->request) {
            return kv_error_set(ret_error,
                                KV_NOT_FOUND,
                                "the log after the newest snapshot has no command %" PRIu64
                                ".%" PRIu32 ": take the number from the line crash_loop of a node",
                                each->entry,
                                each->command);
        }
        field = protobuf_c_message_descriptor_get_field(&kv__request__descriptor,
                                                        (unsigned)each->request->command_case);
        printf("Command %" PRIu64 ".%" PRIu32 " will be left out: %s, %zu bytes.\n",
               each->entry,
               each->command,
               field ? field->name : "unknown",
               each->size_bytes);
    }
    return 0;
}

static int save(const struct kv_left_out_command *command,
                const struct kv_disk *disk,
                const char *name,
                struct kv_error *ret_error)
{
    static const struct kv_json_style style = {.omits_defaults = true};
    struct kv_buf text;
    struct kv_json_writer writer = {.to = &text};
    struct kv_arena arena;
    int status;

    kv_buf_init(&text, JSON_BYTES_MAX);
    kv_arena_init(&arena, SIZE_MAX);
    kv_json_put_message(&writer, NULL, &kv_machine_expand(command->request, &arena)->base, &style);
    kv_arena_deinit(&arena);
    kv_json_end_line(&writer);
    status = writer.status == 0
                 ? kv_meta_write_file(disk, name, text.data, text.size, ret_error)
                 : kv_error_set(ret_error, KV_NO_MEMORY, "no memory to write %s", name);
    kv_buf_deinit(&text);
    return status;
}

int kv_left_out_save(const struct kv_left_out *list,
                     const struct kv_disk *disk,
                     const char *folder,
                     struct kv_error *ret_error)
{
    int status = 0;

    for (size_t i = 0; i < list->n && status == 0; i++) {
        char name[96]; /* the folder has less than 32 characters */

        kv_format(name,
                  sizeof name,
                  "%s/left-out-%" PRIu64 ".%" PRIu32 ".json",
                  folder,
                  list->commands[i].entry,
                  list->commands[i].command);
        status = save(&list->commands[i], disk, name, ret_error);
    }
    return status;
}
