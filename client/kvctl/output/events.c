/* Events and messages on paper: a line each. */
#include "client/kvctl/output/output.h"

#include <inttypes.h>
#include <kv/topic.h>
#include <kv/watch.h>
#include <math.h>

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

static void print_text(FILE *file, const struct kv_event *event)
{
    fprintf(file, "%" PRId64 "\t%s\t", event->pair.mod_revision, kv_event_kind_name(event->kind));
    kvctl_print_escaped(file, event->pair.key);
    if (event->kind == KV_EVENT_PUT) {
        fputc('\t', file);
        kvctl_print_text_value(file, &event->pair);
        print_changes(file, event);
    }
    if (event->previous) {
        fputs("\t(before: ", file);
        kvctl_print_text_value(file, event->previous);
        fputc(')', file);
    }
    fputc('\n', file);
}

/* ---------------------------------------------------------------- JSON */

static void print_json_list(FILE *file, const char *name, const struct kv_bytes *list, size_t n)
{
    if (n == 0) {
        return;
    }
    fprintf(file, ",\"%s\":[", name);
    for (size_t i = 0; i < n; i++) {
        fputs(i ? ",{" : "{", file);
        kvctl_print_json_bytes(file, "name", list[i]);
        fputc('}', file);
    }
    fputc(']', file);
}

static void print_json_fields(FILE *file, const struct kv_event *event)
{
    fputs(event->n_fields ? ",\"fields\":[" : "", file);
    for (size_t i = 0; i < event->n_fields; i++) {
        fputs(i ? ",{" : "{", file);
        kvctl_print_json_bytes(file, "name", event->fields[i].name);
        fputc(',', file);
        kvctl_print_json_bytes(file, "value", event->fields[i].value);
        fputc('}', file);
    }
    fputs(event->n_fields ? "]" : "", file);
}

static void print_json_members(FILE *file, const struct kv_event *event)
{
    fputs(event->n_members ? ",\"members\":[" : "", file);
    for (size_t i = 0; i < event->n_members; i++) {
        fputs(i ? ",{" : "{", file);
        kvctl_print_json_bytes(file, "member", event->members[i].member);
        fputs(isinf(event->members[i].score) ? ",\"score\":\"" : ",\"score\":", file);
        kvctl_print_score(file, event->members[i].score);
        fputs(isinf(event->members[i].score) ? "\"}" : "}", file);
    }
    fputs(event->n_members ? "]" : "", file);
}

static void print_json_entries(FILE *file, const struct kv_event *event)
{
    char id[KV_XID_TEXT_SIZE];

    for (size_t i = 0; i < event->n_entries; i++) {
        const struct kv_xentry *entry = &event->entries[i];

        fputs(i ? "," : ",\"entries\":[", file);
        fprintf(file, "{\"id\":\"%s\",\"fields\":[", kv_xid_format(entry->id, id));
        for (size_t k = 0; k < entry->n_fields; k++) {
            fputs(k ? ",{" : "{", file);
            kvctl_print_json_bytes(file, "name", entry->fields[k].name);
            fputc(',', file);
            kvctl_print_json_bytes(file, "value", entry->fields[k].value);
            fputc('}', file);
        }
        fputs("]}", file);
    }
    fputs(event->n_entries ? "]" : "", file);
    for (size_t i = 0; i < event->n_removed_ids; i++) {
        fputs(i ? "," : ",\"removed_ids\":[", file);
        fprintf(file, "\"%s\"", kv_xid_format(event->removed_ids[i], id));
    }
    fputs(event->n_removed_ids ? "]" : "", file);
}

static void print_json(FILE *file, const struct kv_event *event)
{
    fprintf(file,
            "{\"kind\":\"%s\",\"revision\":%" PRId64 ",",
            kv_event_kind_name(event->kind),
            event->pair.mod_revision);
    kvctl_print_json_bytes(file, "key", event->pair.key);
    if (event->kind == KV_EVENT_PUT) {
        fputs(",\"kv\":", file);
        kvctl_print_json_pair(file, &event->pair, false);
    }
    if (event->previous) {
        fputs(",\"previous\":", file);
        kvctl_print_json_pair(file, event->previous, false);
    }
    print_json_fields(file, event);
    print_json_list(file, "elements", event->elements, event->n_elements);
    print_json_members(file, event);
    print_json_entries(file, event);
    print_json_list(file, "removed", event->removed, event->n_removed);
    fputs(event->replaced ? ",\"replaced\":true}\n" : "}\n", file);
}

void kvctl_print_event(FILE *file, const struct kv_event *event, enum kvctl_format format)
{
    switch (format) {
    case KVCTL_TEXT:
        print_text(file, event);
        break;
    case KVCTL_JSON:
        print_json(file, event);
        break;
    case KVCTL_VALUE:
        kvctl_print_raw_value(file, &event->pair);
        fputc('\n', file);
        break;
    }
}

void kvctl_print_message(FILE *file, const struct kv_message *message, enum kvctl_format format)
{
    switch (format) {
    case KVCTL_TEXT:
        fprintf(file, "%" PRId64 "\t", message->revision);
        kvctl_print_escaped(file, message->topic);
        fputc('\t', file);
        kvctl_print_text(file, message->payload);
        fputc('\n', file);
        break;
    case KVCTL_JSON:
        fprintf(file, "{\"revision\":%" PRId64 ",", message->revision);
        kvctl_print_json_bytes(file, "topic", message->topic);
        fputc(',', file);
        kvctl_print_json_bytes(file, "payload", message->payload);
        fputs("}\n", file);
        break;
    case KVCTL_VALUE:
        kvctl_print_raw(file, message->payload);
        fputc('\n', file);
        break;
    }
}
