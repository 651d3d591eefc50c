/* Events and messages on paper: a line each. */
#include "client/kvctl/output/output.h"

#include <inttypes.h>
#include <kv/topic.h>
#include <kv/watch.h>

/* ---------------------------------------------------------------- text */

static void print_entries(FILE *file, const struct kv_event *event)
{
    char id[KV_XID_TEXT_SIZE];

    for (size_t i = 0; i < event->n_entries; i++) {
        const struct kv_xentry *entry = &event->entries[i];

        fprintf(file, " +%s", kv_xid_format(entry->id, id));
        for (size_t k = 0; k < entry->n_fields; k++) {
            fputc(' ', file);
            kvctl_print_escaped(file, entry->fields[k].name);
            fputc('=', file);
            kvctl_print_escaped(file, entry->fields[k].value);
        }
    }
    for (size_t i = 0; i < event->n_removed_ids; i++) {
        fprintf(file, " -%s", kv_xid_format(event->removed_ids[i], id));
    }
}

static void print_changes(FILE *file, const struct kv_event *event)
{
    print_entries(file, event);
    for (size_t i = 0; i < event->n_fields; i++) {
        fputc(' ', file);
        kvctl_print_escaped(file, event->fields[i].name);
        fputc('=', file);
        kvctl_print_escaped(file, event->fields[i].value);
    }
    for (size_t i = 0; i < event->n_elements; i++) {
        fputs(" +", file);
        kvctl_print_escaped(file, event->elements[i]);
    }
    for (size_t i = 0; i < event->n_members; i++) {
        fputc(' ', file);
        kvctl_print_escaped(file, event->members[i].member);
        fputc('=', file);
        kvctl_print_score(file, event->members[i].score);
    }
    for (size_t i = 0; i < event->n_removed; i++) {
        fputs(" -", file);
        kvctl_print_escaped(file, event->removed[i]);
    }
}

static void print_text(FILE *file, const struct kv_event *event, bool by_name)
{
    fprintf(file, "%" PRId64 "\t%s\t", event->pair.mod_revision, kv_event_kind_name(event->kind));
    kvctl_print_key(file, event->pair.key, by_name);
    if (event->kind == KV_EVENT_PUT) {
        fputc('\t', file);
        kvctl_print_value(file, &event->pair, by_name);
        print_changes(file, event);
    }
    if (event->previous) {
        fputs("\t(before: ", file);
        kvctl_print_value(file, event->previous, by_name);
        fputc(')', file);
    }
    fputc('\n', file);
}

/* ---------------------------------------------------------------- JSON */

static void
write_names(struct kvctl_out *out, const char *title, const struct kv_bytes *names, size_t n)
{
    if (n == 0) {
        return;
    }
    kvctl_out_begin_list(out, title);
    for (size_t i = 0; i < n; i++) {
        kvctl_out_begin(out, NULL);
        kvctl_out_key(out, "name", names[i]);
        kvctl_out_end(out);
    }
    kvctl_out_end_list(out);
}

static void write_field(struct kvctl_out *out, struct kv_bytes name, struct kv_bytes value)
{
    kvctl_out_begin(out, NULL);
    kvctl_out_key(out, "name", name);
    kvctl_out_bytes(out, "value", value);
    kvctl_out_end(out);
}

static void write_entries(struct kvctl_out *out, const struct kv_event *event)
{
    if (event->n_entries > 0) {
        kvctl_out_begin_list(out, "entries");
        for (size_t i = 0; i < event->n_entries; i++) {
            const struct kv_xentry *entry = &event->entries[i];

            kvctl_out_begin(out, NULL);
            kvctl_out_xid(out, "id", entry->id);
            kvctl_out_begin_list(out, "fields");
            for (size_t k = 0; k < entry->n_fields; k++) {
                write_field(out, entry->fields[k].name, entry->fields[k].value);
            }
            kvctl_out_end_list(out);
            kvctl_out_end(out);
        }
        kvctl_out_end_list(out);
    }
    if (event->n_removed_ids > 0) {
        kvctl_out_begin_list(out, "removed_ids");
        for (size_t i = 0; i < event->n_removed_ids; i++) {
            kvctl_out_xid(out, NULL, event->removed_ids[i]);
        }
        kvctl_out_end_list(out);
    }
}

static void write_event(struct kvctl_out *out, const struct kv_event *event)
{
    kvctl_out_begin(out, NULL);
    kvctl_out_string(out, "kind", kv_event_kind_name(event->kind));
    kvctl_out_i64(out, "revision", event->pair.mod_revision);
    kvctl_out_key(out, "key", event->pair.key);
    if (event->kind == KV_EVENT_PUT) {
        kvctl_out_pair(out, "kv", &event->pair, false);
    }
    if (event->previous) {
        kvctl_out_pair(out, "previous", event->previous, false);
    }
    if (event->n_fields > 0) {
        kvctl_out_begin_list(out, "fields");
        for (size_t i = 0; i < event->n_fields; i++) {
            write_field(out, event->fields[i].name, event->fields[i].value);
        }
        kvctl_out_end_list(out);
    }
    write_names(out, "elements", event->elements, event->n_elements);
    if (event->n_members > 0) {
        kvctl_out_begin_list(out, "members");
        for (size_t i = 0; i < event->n_members; i++) {
            kvctl_out_begin(out, NULL);
            kvctl_out_key(out, "member", event->members[i].member);
            kvctl_out_score(out, "score", event->members[i].score);
            kvctl_out_end(out);
        }
        kvctl_out_end_list(out);
    }
    write_entries(out, event);
    write_names(out, "removed", event->removed, event->n_removed);
    if (event->replaced) {
        kvctl_out_bool(out, "replaced", true);
    }
    kvctl_out_end(out);
}

void kvctl_out_event(struct kvctl_out *out, const struct kv_event *event)
{
    if (out->format == KVCTL_JSON) {
        write_event(out, event);
    } else if (out->format == KVCTL_TEXT) {
        print_text(out->file, event, out->by_name);
    } else {
        kvctl_out_pair(out, NULL, &event->pair, false);
    }
}

void kvctl_print_event(FILE *file, const struct kv_event *event, enum kvctl_format format)
{
    struct kvctl_out out = kvctl_out_to(file, format);

    kvctl_out_event(&out, event);
}

void kvctl_print_message(struct kvctl_out *out, const struct kv_message *message)
{
    kvctl_out_begin(out, NULL);
    kvctl_out_show(out, KVCTL_IN_JSON_AND_TEXT);
    kvctl_out_i64(out, "revision", message->revision);
    kvctl_out_key(out, "topic", message->topic);
    kvctl_out_show(out, KVCTL_ALWAYS);
    kvctl_out_bytes(out, "payload", message->payload);
    kvctl_out_end(out);
}
