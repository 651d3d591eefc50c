/* The exports of other stores: `consul kv export` and `etcdctl get -w json`. Both are JSON with
 * values in base64. */
#include "client/kvctl/formats/document.h"
#include "common/text/number.h"

#include <string.h>

static const struct kvctl_node *member(const struct kvctl_node *node, const char *name)
{
    const struct kvctl_node *child = node && node->kind == KVCTL_MAPPING ? node->first : NULL;

    while (child && !kvctl_bytes_equal(child->name, kv_bytes_str(name))) {
        child = child->next;
    }
    return child;
}

/* Returns 0 if the member is absent, or no integer. */
static int64_t integer_of(const struct kvctl_node *node, const char *name)
{
    const struct kvctl_node *child = member(node, name);
    int64_t number;

    return child && kv_int64_parse(kv_slice_of(child->text.data, child->text.size), &number)
               ? number
               : 0;
}

enum kvctl_notation kvctl_dump_kind(const struct kvctl_node *root)
{
    const struct kvctl_node *header = member(root, "header");
    const struct kvctl_node *pairs = member(root, "kvs");

    if (root->kind == KVCTL_SEQUENCE && (!root->first || member(root->first, "key"))) {
        return KVCTL_CONSUL;
    }
    return member(header, "cluster_id") && (!pairs || pairs->kind == KVCTL_SEQUENCE)
               ? KVCTL_ETCD
               : KVCTL_JSON_TEXT;
}

bool kvctl_is_answer(const struct kvctl_node *root)
{
    const struct kvctl_node *pairs = member(root, "kvs");
    const struct kvctl_node *pair = pairs && pairs->kind == KVCTL_SEQUENCE ? pairs->first : root;

    return member(pair, "key") && member(pair, "type") && member(pair, "mod_revision");
}

static int read_pair(struct kvctl_document *document,
                     const struct kvctl_reading *reading,
                     enum kvctl_notation kind,
                     const struct kvctl_node *pair)
{
    const struct kvctl_node *key = member(pair, "key");
    const struct kvctl_node *value = member(pair, "value");
    struct kvctl_entry *entry;
    struct kv_bytes name;
    struct kv_bytes bytes = kv_bytes_of("", 0);
    int status;

    /* An empty value: etcd leaves it out, and everything with it when keys alone were asked for. */
    if (!key || key->kind != KVCTL_SCALAR ||
        (value ? value->kind != KVCTL_SCALAR && value->kind != KVCTL_NULL : kind == KVCTL_CONSUL)) {
        return kvctl_wrong(document,
                           pair->line,
                           "expected an object with key and value, as %s writes it",
                           kind == KVCTL_CONSUL ? "consul kv export" : "etcdctl get -w json");
    }
    name = key->text;
    status = kind == KVCTL_ETCD ? kvctl_decode_text(document, key->line, key->text, &name) : 0;
    if (status == 0 && value && value->kind == KVCTL_SCALAR) {
        status = kvctl_decode_text(document, value->line, value->text, &bytes);
    }
    if (status == 0) {
        status = kvctl_join_key(document, pair->line, reading->into, name, &name);
    }
    if (status < 0) {
        return status;
    }
    entry = kvctl_document_add(document);
    if (!entry) {
        return KV_NO_MEMORY;
    }
    entry->key = name;
    entry->line = pair->line;
    entry->type = KV_TYPE_STRING;
    entry->value = bytes;
    entry->lease_id = integer_of(pair, "lease");
    return 0;
}

int kvctl_read_dump(struct kvctl_document *document,
                    const struct kvctl_reading *reading,
                    enum kvctl_notation kind,
                    const struct kvctl_node *root)
{
    const struct kvctl_node *pairs = kind == KVCTL_ETCD ? member(root, "kvs") : root;
    const struct kvctl_node *count = member(root, "count");
    const struct kvctl_node *more = member(root, "more");
    size_t leased = 0;

    if ((kind == KVCTL_ETCD ? root->kind != KVCTL_MAPPING : root->kind != KVCTL_SEQUENCE) ||
        (pairs && pairs->kind != KVCTL_SEQUENCE)) {
        kvctl_wrong(document,
                    root->line,
                    "the file is not an export of %s",
                    kind == KVCTL_CONSUL ? "consul kv export" : "etcdctl get -w json");
        return 0;
    }
    document->etcd_revision = integer_of(member(root, "header"), "revision");
    for (const struct kvctl_node *pair = pairs ? pairs->first : NULL; pair; pair = pair->next) {
        leased += member(pair, "lease") != NULL;
        if (read_pair(document, reading, kind, pair) == KV_NO_MEMORY) {
            return KV_NO_MEMORY;
        }
    }
    if (leased > 0) {
        kvctl_note(document,
                   root->line,
                   "keys with a lease in etcd: %zu; here they do not expire",
                   leased);
    }
    if (kind == KVCTL_ETCD && more && kvctl_bytes_equal(more->text, kv_bytes_str("true"))) {
        kvctl_note(document,
                   more->line,
                   "the file has only a part of the %.*s keys: etcdctl was run with --limit",
                   count ? (int)count->text.size : 0,
                   count ? (const char *)count->text.data : "");
    }
    return 0;
}
