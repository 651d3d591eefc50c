#include "client/kvctl/apply/nodes.h"

#include "client/lib/bytes.h"
#include "common/format.h"
#include "common/text/quote.h"
#include "common/text/spelling.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

char *kvctl_string_of(struct kvctl_apply *apply, size_t line, struct kv_bytes text)
{
    char *copy = kvctl_apply_alloc(apply, text.size + 1);

    if (text.size > 0) {
        memcpy(copy, text.data, text.size);
    }
    if (strlen(copy) != text.size) {
        kvctl_wrong(&apply->document, line, "a text has a zero byte: remove it");
        return NULL;
    }
    return copy;
}

bool kvctl_is_of_kind(struct kvctl_apply *apply,
                      const struct kvctl_node *node,
                      enum kvctl_node_kind kind,
                      const char *what)
{
    if (!node || node->kind == kind) {
        return node != NULL;
    }
    /* A file that was cut off ends so. */
    if (node->kind == KVCTL_NULL) {
        kvctl_wrong(&apply->document,
                    kvctl_line_of(node),
                    "%s has no value: if it is meant to be empty, write %s",
                    what,
                    kind == KVCTL_MAPPING ? "{}" : "[]");
    } else {
        kvctl_wrong(&apply->document,
                    kvctl_line_of(node),
                    "%s must be %s",
                    what,
                    kind == KVCTL_MAPPING ? "a mapping: lines of NAME: VALUE"
                                          : "a list: [A, B], or lines that begin with a dash");
    }
    return false;
}

static void refuse_member(struct kvctl_apply *apply,
                          const struct kvctl_node *member,
                          const char *what,
                          const char *const *names)
{
    const char *name = kvctl_string_of(apply, kvctl_line_of(member), member->name);
    char quoted[KV_QUOTED_NAME_BYTES], advice[256] = "it takes ";
    const char *nearest;
    size_t n = 0;

    for (; names[n]; n++) {
        const size_t used = strlen(advice);

        kv_format(advice + used, sizeof advice - used, "%s%s", n > 0 ? ", " : "", names[n]);
    }
    nearest = name ? kvctl_nearest_in(name, names, n) : NULL;
    if (nearest) {
        kv_format(advice, sizeof advice, "did you mean %s?", nearest);
    }
    kv_quote_name(kv_slice_of(member->name.data, member->name.size), quoted, sizeof quoted);
    /* Without a value the name may be a secret: {password:abc}. */
    kvctl_wrong(&apply->document,
                kvctl_line_of(member),
                "%s has an unknown key%s%s: %s",
                what,
                member->kind == KVCTL_NULL ? "" : " ",
                member->kind == KVCTL_NULL ? "" : quoted,
                advice);
}

bool kvctl_read_members(struct kvctl_apply *apply,
                        const struct kvctl_node *node,
                        const char *what,
                        const char *const *names,
                        const struct kvctl_node **ret_members)
{
    for (size_t i = 0; names[i]; i++) {
        ret_members[i] = NULL;
    }
    if (!kvctl_is_of_kind(apply, node, KVCTL_MAPPING, what)) {
        return false;
    }
    for (const struct kvctl_node *member = node->first; member; member = member->next) {
        size_t i = 0;

        while (names[i] && !kvctl_bytes_equal(member->name, kv_bytes_str(names[i]))) {
            i++;
        }
        if (!names[i]) {
            refuse_member(apply, member, what, names);
        } else if (ret_members[i]) {
            kvctl_wrong(&apply->document,
                        kvctl_line_of(member),
                        "%s appears twice: first on line %zu",
                        names[i],
                        kvctl_line_of(ret_members[i]));
        } else {
            ret_members[i] = member;
        }
    }
    return true;
}

char *kvctl_read_string(struct kvctl_apply *apply, const struct kvctl_node *node, const char *what)
{
    if (node && !kvctl_is_scalar(node)) {
        kvctl_wrong(&apply->document,
                    kvctl_line_of(node),
                    node->kind == KVCTL_NULL ? "%s has no value" : "%s must be one value",
                    what);
        return NULL;
    }
    return node ? kvctl_string_of(apply, node->line, node->text) : NULL;
}

/* Returns the value as a string; "" if it is none. */
static const char *word_of(struct kvctl_apply *apply, const struct kvctl_node *node)
{
    const char *text = kvctl_is_scalar(node) ? kvctl_string_of(apply, node->line, node->text) : "";

    return text ? text : "";
}

static void
refuse_value(struct kvctl_apply *apply, const struct kvctl_node *node, const char *forms)
{
    kvctl_wrong(&apply->document,
                kvctl_line_of(node),
                "%.*s must be %s",
                (int)node->name.size,
                (const char *)node->name.data,
                forms);
}

bool kvctl_read_truth(struct kvctl_apply *apply, const struct kvctl_node *node, bool usual)
{
    bool truth = usual;

    if (node && kv_parse_truth(word_of(apply, node), &truth) != 0) {
        refuse_value(apply, node, KV_TRUTH_FORMS);
    }
    return truth;
}

uint64_t kvctl_read_limit(struct kvctl_apply *apply, const struct kvctl_node *node)
{
    const bool is_size = node && kvctl_has_prefix(node->name, kv_bytes_str("bytes"));
    const char *text = node ? word_of(apply, node) : "0";
    uint64_t limit;
    char *end;

    errno = 0;
    limit = strtoull(text, &end, 10);
    if (!node || (isdigit((unsigned char)text[0]) && !*end && errno == 0) ||
        (is_size && kv_parse_size(text, &limit) == 0 && limit != UINT64_MAX)) {
        return limit;
    }
    refuse_value(apply,
                 node,
                 is_size ? KV_SIZE_FORMS ", or a number of bytes"
                         : "a whole number; 0 is no limit");
    return 0;
}

ProtobufCBinaryData kvctl_read_key(struct kvctl_apply *apply, const struct kvctl_node *node)
{
    const struct kvctl_node *coded = node->n_children == 1 ? node->first : NULL;
    struct kv_bytes key = kv_bytes_str("");

    if (kvctl_is_scalar(node)) {
        key = node->text;
    } else if (coded && kvctl_bytes_equal(coded->name, kv_bytes_str("$base64"))) {
        if (kvctl_decode_text(&apply->document, coded->line, coded->text, &key) != 0) {
            kvctl_wrong(&apply->document, coded->line, "the key or prefix cannot be decoded");
            return kv_bytes_to_proto(kv_bytes_str(""));
        }
    } else if (node->kind != KVCTL_NULL) {
        kvctl_wrong(&apply->document,
                    kvctl_line_of(node),
                    "a key or prefix is one text, or {$base64: TEXT}: quote one that ends with a "
                    "colon");
        return kv_bytes_to_proto(key);
    }
    /* A variable of a template that is not set must not mean all keys. */
    if (key.size == 0) {
        kvctl_wrong(&apply->document,
                    kvctl_line_of(node),
                    "a key or prefix is empty: for all keys write all: true");
    }
    return kv_bytes_to_proto(key);
}
