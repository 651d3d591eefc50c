/* Inside kvctl: what the commands on users, roles and quotas share (access.c). Functions that
 * return an int give an enum kvctl_exit, and have printed the reason of a failure. */
#ifndef KV_KVCTL_ACCESS_H
#define KV_KVCTL_ACCESS_H

#include "client/kvctl/cli/cli.h"
#include "common/limits.h"

#define KVCTL_GRANT_ARGUMENTS "read|write|readwrite KEY... | --prefix P | --from A [--to B] | --all"
#define KVCTL_GRANT_OPTIONS KVCTL_PREFIX, KVCTL_FROM, KVCTL_TO, KVCTL_ALL, KVCTL_TOPICS

/* --- from words --- */
/* A change of grants with the memory that it points to; it borrows from the command line. */
struct kvctl_grants {
    Kv__GrantChange change;
    Kv__Grant *pointers[KV_GRANTS_MAX];
    Kv__Grant grants[KV_GRANTS_MAX];
    Kv__KeyRange ranges[KV_GRANTS_MAX];
};
/* Reads KVCTL_GRANT_ARGUMENTS, which follow the name of the user or role. */
int kvctl_read_grants(struct kvctl *kvctl, bool revokes, struct kvctl_grants *ret_grants);
/* Reads PREFIX or --all. It refuses an empty PREFIX, which is an unset variable of a script. */
int kvctl_read_prefix(struct kvctl *kvctl, ProtobufCBinaryData *ret_prefix);
/* Refuses two options that contradict each other. */
int kvctl_check_exclusive(struct kvctl *kvctl,
                          enum kvctl_option_id one,
                          enum kvctl_option_id other);
/* Refuses a command that would change nothing: none of its own options is given. */
int kvctl_check_any_option(struct kvctl *kvctl);

/* --- to text --- */
/* "off", "trial", "on"; "unknown" for a mode of a later server. */
const char *kvctl_mode_name(Kv__AuthMode mode);
/* Prints a word so that it can be typed again: into kvctl's shell if that runs, else into bash. */
void kvctl_print_word(const struct kvctl *kvctl, FILE *out, struct kv_bytes word);
/* Prints the words that make this grant: "read --prefix app/". */
void kvctl_print_grant(const struct kvctl *kvctl, FILE *out, const Kv__Grant *grant);
/* Print in the format of --output: a line, and one for each grant; a JSON object; the name. */
void kvctl_print_user(const struct kvctl *kvctl, struct kvctl_out *out, const Kv__User *user);
void kvctl_print_role(const struct kvctl *kvctl, struct kvctl_out *out, const Kv__Role *role);
/* Begins the list at the top level, unless a page before has begun it. */
void kvctl_begin_items(struct kvctl_out *out);

/* --- auth_report.c --- */
int kvctl_run_auth_report(struct kvctl *kvctl);

/* --- commands_auth.c --- */
/* Asks which user the connection is; the caller frees the reply. An enum kv_status. */
int kvctl_ask_who(struct kvctl *kvctl,
                  Kv__Reply **ret_reply,
                  struct kv_error *ret_error) KV_MUST_CHECK;

/* access_key.c: kvctl user access-key. Returns the exit code. */
int kvctl_run_access_key(struct kvctl *kvctl);

#endif
