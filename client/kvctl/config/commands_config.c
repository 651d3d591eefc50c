/* The rows of the commands that keep a service's configuration; their functions are in the files
 * named after them. */
#include "client/kvctl/config/config.h"
#include "client/kvctl/service/service.h"

#define FILE_HELP                                                                                  \
    "A file maps keys to values, in YAML or JSON. A text is a string. Other types are {$counter: " \
    "5},\n{$hash: {NAME: VALUE}}, {$list: [...]}, {$set: [...]}, {$zset: {MEMBER: SCORE}}, "       \
    "{$stream: [...]}, and {$base64: ...} for bytes\nthat are not text. A mapping inside of "      \
    "another one has the keys "                                                                    \
    "below it: config: {theme: dark} is the key\nconfig/theme."

static const struct kvctl_command commands[] = {
    {.name = "export",
     .arguments = "[PREFIX]",
     .options = KVCTL_OPTIONS(KVCTL_IS_PREFIX, KVCTL_NOTATION, KVCTL_AT, KVCTL_AS_LINES),
     .summary = "write keys with their types as YAML or JSON",
     .details = FILE_HELP
     "\n$ttl_ms is the remaining time of a key, $lease its lease, and $flags the flags of a "
     "string.\nAll "
     "keys are of one revision, unless it is compacted while they are read;\n"
     "a message on standard error reports that.\nWith --lines the output is a JSON object "
     "per key, for any number of keys, and always of one revision.",
     .example = "kvctl export config/ --format json",
     .run = kvctl_run_export},
    {.name = "import",
     .arguments = "FILE | --from-redis HOST:PORT | --from-rdb FILE | --from-etcd HOST:PORT",
     .min_arguments = 0,
     .max_arguments = 1,
     .options = KVCTL_OPTIONS(KVCTL_PREFIX,
                              KVCTL_ALL,
                              KVCTL_DRY_RUN,
                              KVCTL_DIFF,
                              KVCTL_DELETE_MISSING,
                              KVCTL_ATOMIC,
                              KVCTL_NOTATION,
                              KVCTL_LISTS,
                              KVCTL_NULLS,
                              KVCTL_INTO,
                              KVCTL_AS_LINES,
                              KVCTL_IF_ABSENT,
                              KVCTL_MOVE,
                              KVCTL_FROM_REDIS,
                              KVCTL_FROM_RDB,
                              KVCTL_FROM_ETCD,
                              KVCTL_MATCH,
                              KVCTL_KEEP_FOLLOWING,
                              KVCTL_ENABLE_NOTIFICATIONS,
                              KVCTL_RAISE_REVISION,
                              KVCTL_JOURNAL,
                              KVCTL_SOURCE_USER,
                              KVCTL_SOURCE_PASSWORD_FILE,
                              KVCTL_SOURCE_TLS,
                              KVCTL_SOURCE_CA,
                              KVCTL_SOURCE_CERT,
                              KVCTL_SOURCE_KEY,
                              KVCTL_SOURCE_SERVER_NAME),
     .writes = true,
     .session = true,
     .summary = "set keys from a file, in one transaction if possible; or from redis or etcd",
     .details = FILE_HELP
     "\nimport also reads .env, INI, TOML and .properties files, and the exports of `consul kv "
     "export` and\n`etcdctl get -w json`. The name and the text of the file, or --format, "
     "determine the format. FILE may be -\n(standard input). --prefix selects a part of the file. "
     "A file with an error changes nothing. If another\nclient changes one of the keys first, "
     "nothing is applied and the exit code is 2. A file that is too large for\none transaction is "
     "applied in several, unless --atomic is given; after a failure, run the same command "
     "again.\n$ttl_ms applies to new keys, and to new or changed fields of hashes; existing keys "
     "keep their time.\nWith --lines FILE is what export --lines "
     "or `kvd export` wrote, of any size. It is applied piece by piece; after a failure,\nrun the "
     "same command again. --if-absent leaves existing keys as they are.\n--from-redis and "
     "--from-etcd copy all keys of a server, and overwrite keys of the same name. The same "
     "command\nagain writes only what differs, and deletes the imported keys that the source no "
     "longer has. A key that the\ncluster cannot hold is named, and the exit code is 4. See "
     "docs/guide/migration.md.",
     .example = "kvctl import config.yaml --prefix config/ --delete-missing --diff",
     .run = kvctl_run_import},
    {.name = "edit",
     .arguments = "PREFIX",
     .options = KVCTL_OPTIONS(KVCTL_IS_PREFIX, KVCTL_YES),
     .writes = true,
     .session = true,
     .summary = "edit keys in an editor, and apply the changes in one transaction",
     .details = "Opens the keys below PREFIX, as export writes them, in $VISUAL, $EDITOR or vi. "
                "Then it prints the changes, and\nasks before it applies them. If another client "
                "changed one of these keys first, kvctl names the keys, applies\nnothing, keeps "
                "the file, and the exit code is 2.",
     .example = "kvctl edit config/",
     .run = kvctl_run_edit},
    {.name = "rollback",
     .arguments = "KEY | PREFIX/ | --prefix P | --all --to WHEN",
     .min_arguments = 0,
     .max_arguments = 1,
     .options = KVCTL_OPTIONS(KVCTL_PREFIX,
                              KVCTL_ALL,
                              KVCTL_BACK_TO,
                              KVCTL_KEEP_TTL,
                              KVCTL_DRY_RUN,
                              KVCTL_DIFF,
                              KVCTL_ATOMIC),
     .writes = true,
     .session = true,
     .summary = "return keys to their state at a revision or time, in one transaction if possible",
     .details =
         "Newer keys are deleted. Deleted keys come back with their type, but without a time to "
         "live.\nWith --keep-ttl each key and hash field gets the deadline that it had then, and "
         "is "
         "absent if that has\npassed. Keys that have or had a lease, such as locks, stay as they "
         "are. If another "
         "client\nchanges one of the keys first, nothing is applied and the exit "
         "code is 2. A rollback that is too large for one\ntransaction is applied in several, "
         "unless --atomic is given; after a failure, run the same command again. The\nerror "
         "COMPACTED means that the cluster no longer has that revision. WHEN is a revision, a time "
         "ago such as\n10m, or a date such as 2026-12-24T17:15:00Z; without a zone it is UTC. "
         "kvctl prints the revision of a time.",
     .example = "kvctl rollback config/ --to 10m --dry-run",
     .run = kvctl_run_rollback},
    {.name = "render",
     .arguments = "TEMPLATE FILE",
     .options = KVCTL_OPTIONS(KVCTL_WATCH, KVCTL_ONCE, KVCTL_DEBOUNCE, KVCTL_CHECK, KVCTL_EXEC),
     .summary = "write a file from a template and keys",
     .details =
         "In a template:\n\n  {{ key \"app/db/host\" }}                    a string or counter, "
         "which must exist\n  {{ key \"app/db/port\" | default \"5432\" }}   or this default\n  {{ "
         "hash \"user:1\" \"name\" }}               a field of a hash\n  {{ range prefix \"app/\" "
         "}} {{ .key }} {{ .name }} {{ .value }} {{ else }} {{ end }}\n  {{ if exists \"app/tls\" "
         "}} {{ else }} {{ end }}     or `if not exists`\n  {{ include \"other.tmpl\" }}   {{ # a "
         "comment }}   {{ \"{{\" }}\n\nFilters after a |: json and shell quote the value, base64 "
         "encodes it. {{- and -}} remove the white space\nbefore and after. All keys are of one "
         "revision. TEMPLATE may be - (standard input), FILE - (standard output).\nFILE is "
         "replaced as a whole, only if its content changes, and keeps its mode. {} or $KV_FILE is "
         "the path of the\nnew file for --check, and that of FILE for --exec. With --watch an "
         "error is printed, FILE stays as it is, and\nkvctl waits for the next change.",
     .example = "kvctl render app.tmpl /etc/app.conf --watch --check 'app -t {}' --exec 'systemctl "
                "reload app'",
     .run = kvctl_run_render},
    {.name = "run",
     .arguments = "--prefix P [--prefix P ...] -- COMMAND [ARGUMENTS]",
     .min_arguments = 1,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_PREFIX,
                              KVCTL_ON_CHANGE,
                              KVCTL_DEBOUNCE,
                              KVCTL_GRACE,
                              KVCTL_CACHE,
                              KVCTL_RESTART_ON_EXIT),
     .opens = true,
     .summary = "run a command with keys as its environment",
     .details =
         "With --prefix app/ the key app/db-host becomes the variable DB_HOST: upper case, and _ "
         "for every character\nthat is not a letter or digit. A later prefix overrides an earlier "
         "one, and both override inherited\nvariables. A message names each key that cannot be a "
         "variable. kvctl passes signals on, and its exit code is\nthat of the command; 127 if the "
         "command does not exist, 126 if it cannot be started. When keys change, the\ncommand gets "
         "TERM (KILL after --grace) and is started again, unless --on-change is given. While the "
         "cluster is\nunavailable the command goes on; --cache FILE also allows to start it then.",
     .example = "kvctl run --prefix app/ --cache /var/lib/app/config.json -- app --serve",
     .run = kvctl_run_service},
};
const struct kvctl_group kvctl_configuration_group =
    KVCTL_GROUP("configuration", "configuration", commands);
