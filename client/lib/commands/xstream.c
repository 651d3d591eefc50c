/* The ids of entries as text, and copies of whole stream keys. */
#include "client/lib/commands/xstream.h"
#include "client/lib/commands/typed.h"

#include <inttypes.h>
#include <stdio.h>

/* ---------------------------------------------------------------- ids */

char *kv_xid_format(struct kv_xid id, char text[KV_XID_TEXT_SIZE])
{
    snprintf(text, KV_XID_TEXT_SIZE, "%" PRIu64 "-%" PRIu64, id.ms, id.sequence);
    return text;
}

/* Returns what follows the digits. NULL: there are none, or too many. */
static const char *parse_digits(const char *text, uint64_t *ret_value)
{
    const char *p = text;

    for (*ret_value = 0; *p >= '0' && *p <= '9'; p++) {
        const unsigned digit = (unsigned)(*p - '0');

        if (*ret_value > (UINT64_MAX - digit) / 10) {
            return NULL;
        }
        *ret_value = *ret_value * 10 + digit;
    }
    return p > text ? p : NULL;
}

bool kv_xid_parse(const char *text, struct kv_xid *ret_id)
{
    struct kv_xid id = {0, 0};
    const char *rest = parse_digits(text, &id.ms);

    if (rest && *rest == '-') {
        rest = parse_digits(rest + 1, &id.sequence);
    }
    if (!rest || *rest != '\0') {
        return false;
    }
    *ret_id = id;
    return true;
}

int kv_xid_compare(struct kv_xid a, struct kv_xid b)
{
    if (a.ms != b.ms) {
        return a.ms < b.ms ? -1 : 1;
    }
    return (a.sequence > b.sequence) - (a.sequence < b.sequence);
}

/* ---------------------------------------------------------------- dump and load */

int kv_xdump(struct kv_client *client,
             struct kv_bytes key,
             struct kv_bytes cursor,
             const struct kv_get_options *options,
             struct kv_xpiece *ret_piece,
             struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options ? &options->call : NULL, ret_error};
    Kv__StreamDump command = KV__STREAM_DUMP__INIT;
    const Kv__StreamDumpResult *result;
    struct kv_typed_memory *memory;
    uint8_t *content;
    size_t size;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.cursor = kv_bytes_to_proto(cursor);
    command.at_revision = options ? options->at_revision : 0;
    status = kv_typed_begin(&typed, KV__REQUEST__COMMAND_STREAM_DUMP, &command, &memory);
    if (status != 0) {
        return status;
    }
    result = memory->reply->stream_dump;
    size = result->content ? kv__stream_content__get_packed_size(result->content) : 0;
    content = kv_typed_alloc(memory, size, 1);
    if (content && result->content) {
        (void)kv__stream_content__pack(result->content, content);
    }
    status = kv_typed_finish(&typed, memory);
    if (status == 0) {
        *ret_piece = (struct kv_xpiece){
            .content = kv_bytes_of(content, size),
            .more = result->more,
            .cursor = kv_bytes_of_proto(result->cursor),
            .revision = command.at_revision ? command.at_revision : memory->reply->revision,
            .memory = memory,
        };
    }
    return status;
}

void kv_xpiece_free(struct kv_xpiece *piece)
{
    if (piece) {
        kv_typed_memory_free(piece->memory);
        *piece = (struct kv_xpiece){0};
    }
}

int kv_xload(struct kv_client *client,
             struct kv_bytes key,
             struct kv_bytes content,
             bool replace,
             const struct kv_call_options *options,
             struct kv_error *ret_error)
{
    struct kv_typed typed = {client, options, ret_error};
    Kv__StreamLoad command = KV__STREAM_LOAD__INIT;
    int status;

    command.key = kv_bytes_to_proto(key);
    command.replace = replace;
    command.content = kv__stream_content__unpack(NULL, content.size, content.data);
    if (!command.content) {
        return kv_error_set(ret_error, KV_INVALID, "the content is no piece of kv_xdump");
    }
    status = kv_typed_count(&typed, KV__REQUEST__COMMAND_STREAM_LOAD, &command, NULL);
    kv__stream_content__free_unpacked(command.content, NULL);
    return status;
}
