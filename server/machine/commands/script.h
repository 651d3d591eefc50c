/* What the commands of scripts (script*.c) and of libraries (library.c) share. */
#ifndef KV_MACHINE_COMMANDS_SCRIPT_H
#define KV_MACHINE_COMMANDS_SCRIPT_H

#include "server/machine/commands/command.h"
#include "server/machine/script/engine.h"

int kv_check_script_text(ProtobufCBinaryData text, struct kv_error *ret_error) KV_MUST_CHECK;
struct kv_script_text kv_script_text_of(ProtobufCBinaryData text, bool is_library);
/* As kv_script_compile(), and counts the work. */
int kv_compile(struct kv_machine *machine,
               const struct kv_script_text *text,
               struct kv_answer *answer,
               const struct kv_script_image **ret_image) KV_MUST_CHECK;
/* Counts the work of a copy of the table, which a change makes. KV_TOO_LARGE. */
int kv_work_on_scripts(struct kv_machine *machine, struct kv_answer *answer) KV_MUST_CHECK;
/* Borrows from the image. */
struct kv_scripts_item kv_script_item_of(const struct kv_script_image *image);
/* Ignores the case of the name. NULL: nothing is stored under it. */
const struct kv_scripts_item *
kv_script_find(const struct kv_machine *machine, enum kv_scripts_kind kind, struct kv_slice name);
/* Stores an item. Scripts that were only run make room for it. KV_TOO_LARGE. */
int kv_store_script(struct kv_machine *machine,
                    const struct kv_scripts_item *item,
                    struct kv_answer *answer) KV_MUST_CHECK;
/* Stores what a run leaves behind, if there is room. The run succeeds without it, too. */
void kv_store_if_room(struct kv_machine *machine, struct kv_scripts_item item);
/* Notes that a walk has continued a stored cursor, which may then be dropped sooner. */
void kv_continue_cursor(struct kv_machine *machine, uint64_t number);
/* KV_NO_SPACE: the table has grown from this size, beyond the data limit. Records of DynamoDB
 * streams make room first. */
int kv_check_scripts_space(struct kv_machine *machine,
                           uint64_t bytes_before,
                           struct kv_answer *answer) KV_MUST_CHECK;
/* Takes the answer of a command that has succeeded. Of a script whose call has met a limit that
 * Redis lacks, returns that status, and answer->refusal describes it. Otherwise returns 0. */
int kv_script_met_limit(const struct kv_answer *answer) KV_MUST_CHECK;
/* Copies bytes for the reply. */
ProtobufCBinaryData kv_reply_bytes(struct kv_machine *machine, struct kv_slice bytes);

#endif
