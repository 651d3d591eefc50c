/* Which database is chosen, and which commands run in it. */
#include "client/kvctl/cli/login.h"
#include "common/limits.h"

#include <stdlib.h>
#include <string.h>

#define VARIABLE "KVCTL_DB"

enum scope {
    OF_CLUSTER,  /* names no key: it refuses --db, and ignores the variable and the shell's --db */
    IN_DATABASE, /* its keys are translated */
    UNSUPPORTED, /* names keys that are not translated: it refuses a database from any source */
};

/* The rule of a command comes before that of its group. Without a rule it is OF_CLUSTER. */
static const struct {
    enum scope scope;
    const char *names; /* each between commas */
} command_rules[] =
    {
        {IN_DATABASE, ",eval,evalsha,fcall,export,import,edit,rollback,watch,shell,pipe,"},
        {OF_CLUSTER, ",compact,lease grant,lease revoke,lease keepalive,lease info,lease list,"},
        {UNSUPPORTED, ",user grant,user revoke,role grant,role revoke,quota set,quota delete,"},
        {UNSUPPORTED, ",protect,unprotect,apply,shard init,shard home,"},
},
  group_rules[] = {
      {IN_DATABASE, ",strings,counters,hashes,lists,sets,sorted-sets,streams,consumers,"},
      {IN_DATABASE, ",bitmaps,places,sorting,keyspace,expiry,"},
      {UNSUPPORTED, ",configuration,locks,flags,"},
};

static bool is_listed(const char *names, const char *name)
{
    for (const char *at = strstr(names, name); at; at = strstr(at + 1, name)) {
        if (at[-1] == ',' && at[strlen(name)] == ',') {
            return true;
        }
    }
    return false;
}

static const char *group_of(const struct kvctl_command *command)
{
    size_t g = 0;

    /* The rows of a group are one array, and each command is in a group. */
    while ((uintptr_t)command - (uintptr_t)kvctl_groups[g]->commands >=
           kvctl_groups[g]->n_commands * sizeof *command) {
        g++;
    }
    return kvctl_groups[g]->name;
}

/* Such a copy has that server's databases. */
static bool copies_server(const struct kvctl_args *args)
{
    return args->set[KVCTL_FROM_REDIS] || args->set[KVCTL_FROM_RDB] || args->set[KVCTL_FROM_ETCD];
}

static enum scope scope_of(const struct kvctl_args *args)
{
    if (copies_server(args)) {
        return UNSUPPORTED;
    }
    for (size_t i = 0; i < sizeof command_rules / sizeof command_rules[0]; i++) {
        if (is_listed(command_rules[i].names, args->command->name)) {
            return command_rules[i].scope;
        }
    }
    for (size_t i = 0; i < sizeof group_rules / sizeof group_rules[0]; i++) {
        if (is_listed(group_rules[i].names, group_of(args->command))) {
            return group_rules[i].scope;
        }
    }
    return OF_CLUSTER;
}

int kvctl_database_choose(struct kvctl *kvctl)
{
    const bool is_option = kvctl->args.set[KVCTL_DB];
    const char *text = is_option ? kvctl->args.strings[KVCTL_DB] : getenv(VARIABLE);
    int64_t number;

    if (!is_option && (!text || !text[0])) {
        return KVCTL_OK;
    }
    if (!kvctl_parse_number(text, 0, KV_REDIS_DATABASES - 1, &number)) {
        return kvctl_usage(kvctl,
                           "%s must be the number of a Redis database, 0 to %d, not \"%.100s\"",
                           is_option ? "--db" : VARIABLE,
                           KV_REDIS_DATABASES - 1,
                           text);
    }
    kvctl->login->has_database = true;
    kvctl->login->database = kvctl_database_make((uint8_t)number);
    return KVCTL_OK;
}

const struct kvctl_database *kvctl_database_for(const struct kvctl *kvctl)
{
    return kvctl->login->has_database && scope_of(&kvctl->args) == IN_DATABASE
               ? &kvctl->login->database
               : NULL;
}

int kvctl_database_check(struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;

    if (!kvctl->login->has_database || args->set[KVCTL_HELP] ||
        args->command->run == kvctl_run_help) {
        return KVCTL_OK;
    }
    const enum scope scope = scope_of(args);

    if (scope == UNSUPPORTED) {
        kvctl_print_line(kvctl->err,
                         "kvctl %s: %s cannot be confined to database %u, so nothing was done: "
                         "run it without --db and " VARIABLE,
                         args->command->name,
                         copies_server(args) ? "a copy of another server" : "this command",
                         kvctl->login->database.number);
        return KVCTL_USAGE;
    }
    if (scope == OF_CLUSTER && args->set[KVCTL_DB]) {
        kvctl_print_line(kvctl->err,
                         "kvctl %s: this command is the same for all databases: leave out --db",
                         args->command->name);
        return KVCTL_USAGE;
    }
    return KVCTL_OK;
}

void kvctl_database_enter(struct kvctl *kvctl, const struct kvctl_database *database)
{
    kvctl->database = database;
    if (kvctl->client) {
        kv_client_set_filter(kvctl->client, database ? &database->filter : NULL);
    }
}

const struct kvctl_database *kvctl_database_of(const struct kv_client *client)
{
    /* The filter is the first member. */
    return (const struct kvctl_database *)kv_client_filter(client);
}
