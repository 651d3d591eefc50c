/* Inside kvctl: what the commands on configuration share. */
#ifndef KV_KVCTL_CONFIG_H
#define KV_KVCTL_CONFIG_H

#include "client/kvctl/config/diff.h"

extern const struct kvctl_group kvctl_configuration_group;

int kvctl_run_export(struct kvctl *kvctl);
int kvctl_run_import(struct kvctl *kvctl);
int kvctl_run_rollback(struct kvctl *kvctl);
/* --- lines.c: export and import with --lines --- */
int kvctl_export_lines(struct kvctl *kvctl);
int kvctl_import_lines(struct kvctl *kvctl);
/* Tells whether an import has an option that is for redis or etcd alone. */
bool kvctl_is_move(const struct kvctl_args *args);
int kvctl_run_move(struct kvctl *kvctl);
int kvctl_run_edit(struct kvctl *kvctl);

/* Makes all revisions of an etcd COMPACTED here, if the cluster has no keys or --raise-revision is
 * given. Otherwise warns, unless they are so already. Returns 1 if it has raised the revision, 0,
 * or the error of a request. */
int kvctl_raise_revision(struct kvctl *kvctl,
                         int64_t source_revision,
                         struct kv_error *ret_error) KV_MUST_CHECK;

/* Prepares the keys of `past` for a rollback. With --keep-ttl they get their former deadlines, and
 * those that are due leave the document. Otherwise they lose their TTLs, with a warning. An enum
 * kvctl_exit, said. */
int kvctl_plan_deadlines(struct kvctl *kvctl,
                         struct kvctl_document *past,
                         const struct kvctl_document *present);

struct kvctl_source kvctl_source_of(const struct kvctl *kvctl);
/* Keys that begin with it; all for "". */
struct kv_range_spec kvctl_prefix_spec(const char *prefix);
/* A path with its slash: what ends with a letter or digit (app) gets one, app/ app_ and app: are as
 * they stand. In the arena, or the word itself. */
const char *kvctl_path(struct kvctl *kvctl, struct kv_arena *arena, const char *prefix);
/* What is below such a path, or, when there is nothing, the key that is called so; *ret_path is
 * that path or key. Otherwise as the next one. */
int kvctl_load_path(struct kvctl *kvctl,
                    struct kv_arena *arena,
                    const char *word,
                    int64_t at_revision,
                    struct kvctl_document *document,
                    const char **ret_path);
/* The range, sorted; an enum kvctl_exit, said. What is left out is said as well. */
int kvctl_load_range(struct kvctl *kvctl,
                     const struct kv_range_spec *range,
                     int64_t at_revision,
                     struct kvctl_document *document);
/* --format, or what --output says. An enum kvctl_exit. */
int kvctl_notation(struct kvctl *kvctl, enum kvctl_notation *ret_notation);
/* Says it; an exit code for a local fault (a file that is wrong is a wrong command line). */
int kvctl_local_fault(struct kvctl *kvctl, const struct kv_error *error);

/* The same for a document that could not be read, with all of its mistakes. */
int kvctl_document_fault(struct kvctl *kvctl,
                         const struct kvctl_document *document,
                         const struct kv_error *error);
/* Says the notes of a document, or its mistakes. */
void kvctl_tell_notes(struct kvctl *kvctl, const struct kvctl_document *document, bool notes);

#endif
