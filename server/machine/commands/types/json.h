/* What JsonRead and JsonEdit share: one run, whose steps and memory count as the command's. */
#ifndef KV_MACHINE_COMMANDS_JSON_H
#define KV_MACHINE_COMMANDS_JSON_H

#include "common/json/path.h"
#include "server/machine/commands/command.h"

enum { KV_JSON_ELEMENT_STEPS = 256 }; /* are one element of the work limit */

struct kv_json_command {
    struct kv_json_work work;
    struct kv_machine *machine;
    struct kv_answer *answer;
    struct kv_string string; /* that the key holds */
    struct kv_json json;     /* no text: the key is absent */
    bool was_compact;        /* the string has the bytes of `json` */
    struct kv_json_list result;
    /* Before the run: */
    struct kv_arena arena;
    uint64_t scratch_bytes;
};

/* Also begins answer->result.json. */
void kv_json_begin(struct kv_machine *machine,
                   struct kv_answer *answer,
                   struct kv_json_command *ret_command);
/* Opens the key's document. KV_WRONG_TYPE; KV_NOT_FOUND, unless the key may be absent. */
bool kv_json_load(struct kv_json_command *command, ProtobufCBinaryData key, bool may_be_absent);
/* Adds text to the result. KV_TOO_LARGE: the reply limit. */
void kv_json_answer(struct kv_json_command *command, struct kv_slice text);
/* Makes the result or the error the answer, and returns the status. */
int kv_json_finish(struct kv_json_command *command, Kv__Reply__ResultCase result) KV_MUST_CHECK;

#endif
