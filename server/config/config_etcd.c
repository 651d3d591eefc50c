/* Reads the configuration file of etcd for deploy/etcd, which knows what its keys mean. */
#include "common/text/text.h"
#include "server/config/config_internal.h"

#include <errno.h>
#include <string.h>
#include <yaml.h>

struct reader {
    const char *path;
    yaml_document_t document;
    struct kv_buf out; /* bounded, because an alias repeats a value */
    struct kv_error error;
};

static int fail(struct reader *reader, yaml_mark_t mark, const char *what)
{
    return kv_error_set(
        &reader->error, KV_INVALID, "%.200s line %zu: %s", reader->path, mark.line + 1, what);
}

static yaml_node_t *node_at(struct reader *reader, int index)
{
    return yaml_document_get_node(&reader->document, index);
}

/* Appends the text of a scalar, and then the byte `end`. */
static int add_scalar(struct reader *reader, const yaml_node_t *node, char end)
{
    const char *text = (const char *)node->data.scalar.value;
    size_t size;

    if (node->type != YAML_SCALAR_NODE) {
        return fail(reader, node->start_mark, "expected one value");
    }
    size = node->data.scalar.length;
    if (strlen(text) != size) {
        return fail(reader, node->start_mark, "a value has a zero byte");
    }
    if (node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && kv_text_is_null(text, size)) {
        size = 0;
    }
    if (kv_buf_append(&reader->out, text, size) != 0 || kv_buf_append(&reader->out, &end, 1) != 0) {
        return fail(reader, node->start_mark, "the values are too long");
    }
    return 0;
}

/* Appends a key with a scalar or a list of scalars. Leaves out an empty list, and a mapping. outer:
 * the key of the mapping that has the pair; NULL: none. */
static int add_pair(struct reader *reader, const yaml_node_t *outer, const yaml_node_pair_t *pair)
{
    const yaml_node_t *value = node_at(reader, pair->value);
    const bool is_list = value->type == YAML_SEQUENCE_NODE;
    const yaml_node_item_t *item = is_list ? value->data.sequence.items.start : &pair->value;
    const yaml_node_item_t *end = is_list ? value->data.sequence.items.top : item + 1;
    int status;

    if (item == end || value->type == YAML_MAPPING_NODE) {
        return 0;
    }
    status = outer ? add_scalar(reader, outer, '.') : 0;
    if (status == 0) {
        status = add_scalar(reader, node_at(reader, pair->key), '=');
    }
    for (; item < end && status == 0; item++) {
        status = add_scalar(reader, node_at(reader, *item), item + 1 < end ? ',' : '\0');
    }
    return status;
}

static int add_section(struct reader *reader, const yaml_node_t *key, const yaml_node_t *section)
{
    int status = 0;

    for (const yaml_node_pair_t *pair = section->data.mapping.pairs.start;
         pair < section->data.mapping.pairs.top && status == 0;
         pair++) {
        status = add_pair(reader, key, pair);
    }
    return status;
}

static int add_document(struct reader *reader)
{
    const yaml_node_t *root = yaml_document_get_root_node(&reader->document);
    int status = 0;

    if (!root || (root->type == YAML_SCALAR_NODE && root->data.scalar.length == 0)) {
        return 0;
    }
    if (root->type != YAML_MAPPING_NODE) {
        return fail(reader, root->start_mark, "expected lines of \"key: value\"");
    }
    for (const yaml_node_pair_t *pair = root->data.mapping.pairs.start;
         pair < root->data.mapping.pairs.top && status == 0;
         pair++) {
        const yaml_node_t *value = node_at(reader, pair->value);

        status = value->type == YAML_MAPPING_NODE
                     ? add_section(reader, node_at(reader, pair->key), value)
                     : add_pair(reader, NULL, pair);
    }
    return status;
}

static int read_text(struct reader *reader, struct kv_slice text)
{
    yaml_parser_t parser;
    int status;

    if (!yaml_parser_initialize(&parser)) {
        return kv_error_set(&reader->error, KV_NO_MEMORY, "out of memory");
    }
    yaml_parser_set_input_string(&parser, text.size ? text.data : (const uint8_t *)"", text.size);
    if (yaml_parser_load(&parser, &reader->document)) {
        status = add_document(reader);
        yaml_document_delete(&reader->document);
    } else {
        /* What is no character has an offset, and no mark. */
        if (parser.error == YAML_READER_ERROR) {
            parser.problem_mark.line = kv_text_line(text, parser.problem_offset) - 1;
        }
        status = fail(reader, parser.problem_mark, parser.problem ? parser.problem : "no memory");
    }
    yaml_parser_delete(&parser);
    return status;
}

int kv_config_etcd_main(int argc, char *const *argv)
{
    struct reader reader = {};
    struct kv_buf raw;
    int status;

    if (argc != 3 || strcmp(argv[1], "--read-etcd-config") != 0) {
        return -1;
    }
    reader.path = argv[2];
    kv_buf_init(&raw, KV_CONFIG_FILE_BYTES_MAX);
    kv_buf_init(&reader.out, KV_CONFIG_FILE_BYTES_MAX);
    status = kv_config_read_bytes(reader.path, &raw, &reader.error);
    if (status == 0) {
        status = read_text(&reader, kv_slice_of(raw.data, raw.size));
    }
    if (status == 0 && reader.out.size > 0 &&
        (fwrite(reader.out.data, reader.out.size, 1, stdout) != 1 || fflush(stdout) != 0)) {
        status = kv_error_set(&reader.error, KV_IO, "cannot write the output: %s", strerror(errno));
    }
    if (status != 0) {
        kv_log_say("kvd: %s", reader.error.message);
    }
    kv_buf_deinit(&reader.out);
    kv_buf_deinit(&raw);
    return status == 0 ? 0 : 1;
}
