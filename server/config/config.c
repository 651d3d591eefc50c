#include "server/config/config.h"

#include "common/crc32c.h"
#include "common/limits.h"
#include "common/text/spelling.h"
#include "server/config/config_internal.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

/* A name that is this close to an option's was meant to be it; less for short ones: KVD_BIN is not
 * KVD_JOIN. */
enum { NEAR_EDITS = 2, LETTERS_PER_EDIT = 3 };

const struct kv_option *kv_option_find(const char *name, size_t size)
{
    for (size_t i = 0; i < kv_n_options; i++) {
        if (strlen(kv_options[i].name) == size && memcmp(kv_options[i].name, name, size) == 0) {
            return &kv_options[i];
        }
    }
    return NULL;
}

/* Edits between two names, for "did you mean". */
static size_t edit_distance(const char *a, const char *b)
{
    size_t row[65];
    size_t n = strlen(b) < 64 ? strlen(b) : 64;

    for (size_t j = 0; j <= n; j++) {
        row[j] = j;
    }
    for (size_t i = 1; a[i - 1] != '\0'; i++) {
        size_t diagonal = row[0];

        row[0] = i;
        for (size_t j = 1; j <= n; j++) {
            size_t changed = diagonal + (a[i - 1] != b[j - 1]);
            size_t best = row[j] < row[j - 1] ? row[j] + 1 : row[j - 1] + 1;

            diagonal = row[j];
            row[j] = changed < best ? changed : best;
        }
    }
    return row[n];
}

/* What other servers call it. */
static const char *option_elsewhere(const char *name)
{
    static const char *const names[][2] = {
        {"port", "client-listen"},
        {"listen", "client-listen"},
        {"bind", "client-listen"},
        {"advertise", "client-address"},
        {"http-port", "http-listen"},
        {"redis-port", "redis-listen"},
        {"peer-port", "peer-listen"},
        {"dir", "data-dir"},
        {"id", "node-id"},
        {"name", "cluster"},
        {"peers", "members"},
        {"initial-cluster", "members"},
    };

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(names[i][0], name) == 0) {
            return names[i][1];
        }
    }
    return NULL;
}

const char *kv_option_nearest(const char *name)
{
    const char *best = option_elsewhere(name);
    size_t size = strlen(name);
    size_t least = size / 2 + 1;

    /* The beginning of a name was meant to be the whole. */
    for (size_t i = 0; i < kv_n_options && size >= 3 && !best; i++) {
        if (strncmp(kv_options[i].name, name, size) == 0) {
            best = kv_options[i].name;
        }
    }
    if (best) {
        return best;
    }
    for (size_t i = 0; i < kv_n_options; i++) {
        size_t edits = edit_distance(name, kv_options[i].name);

        if (edits < least) {
            least = edits;
            best = kv_options[i].name;
        }
    }
    return best;
}

static int set_defaults(struct kv_config *config, struct kv_error *ret_error)
{
    int status = 0;

    memset(config, 0, sizeof *config);
    for (size_t i = 0; i < kv_n_options && status == 0; i++) {
        status =
            kv_option_set(config, &kv_options[i], kv_options[i].default_text, "default", ret_error);
    }
    return status;
}

/* KVD_DATA_DIR for data-dir. */
static void variable_of(const struct kv_option *option, char name[64])
{
    snprintf(name, 64, "KVD_%s", option->name);
    for (char *p = name; *p; p++) {
        *p = *p == '-' ? '_' : (char)(*p >= 'a' && *p <= 'z' ? *p - 'a' + 'A' : *p);
    }
}

/* Wrappers have variables of their own that begin so: only what is close to an option is taken for
 * a mistake. */
static int
check_unknown_variable(const char *variable, const char *equals, struct kv_error *ret_error)
{
    char name[64];
    char nearest[64];

    snprintf(name, sizeof name, "%.*s", (int)(equals - variable), variable);
    for (size_t i = 0; i < kv_n_options; i++) {
        const size_t letters = strlen(kv_options[i].name);
        const size_t edits =
            letters / LETTERS_PER_EDIT < NEAR_EDITS ? letters / LETTERS_PER_EDIT : NEAR_EDITS;

        variable_of(&kv_options[i], nearest);
        if (edit_distance(name, nearest) <= edits) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "unknown environment variable %s: did you mean %s?",
                                name,
                                nearest);
        }
    }
    return 0;
}

static int
read_environment(struct kv_config *config, char *const *environment, struct kv_error *ret_error)
{
    for (; environment && *environment; environment++) {
        const char *equals = strchr(*environment, '=');
        bool known = false;

        if (!equals || strncmp(*environment, "KVD_", 4) != 0) {
            continue;
        }
        for (size_t i = 0; i < kv_n_options; i++) {
            char name[64];
            int status;

            variable_of(&kv_options[i], name);
            if (strlen(name) != (size_t)(equals - *environment) ||
                strncmp(name, *environment, strlen(name)) != 0) {
                continue;
            }
            known = true;
            status = kv_option_set(config, &kv_options[i], equals + 1, name, ret_error);
            if (status != 0) {
                return status;
            }
        }
        if (!known && strncmp(*environment, "KVD_CONFIG=", 11) != 0) {
            int status = check_unknown_variable(*environment, equals, ret_error);

            if (status != 0) {
                return status;
            }
        }
    }
    return 0;
}

static const char *find_environment(char *const *environment, const char *name)
{
    for (; environment && *environment; environment++) {
        if (strncmp(*environment, name, strlen(name)) == 0 && (*environment)[strlen(name)] == '=') {
            return *environment + strlen(name) + 1;
        }
    }
    return NULL;
}

/* One flag; *at is moved past its value. */
static int read_flag(struct kv_config *config,
                     int argc,
                     char *const *argv,
                     int *at,
                     const char **ret_file,
                     enum kv_config_action *ret_action,
                     struct kv_error *ret_error)
{
    const char *flag = argv[*at];
    const char *equals = strchr(flag, '=');
    size_t size = equals ? (size_t)(equals - flag) : strlen(flag);
    const struct kv_option *option;
    const char *value = equals ? equals + 1 : NULL;
    char place[80];

    if (strcmp(flag, "--help") == 0 || strcmp(flag, "-h") == 0) {
        *ret_action = KV_CONFIG_HELP;
        return 0;
    }
    if (strcmp(flag, "--version") == 0) {
        *ret_action = KV_CONFIG_VERSION;
        return 0;
    }
    if (strcmp(flag, "--check-config") == 0) {
        *ret_action = KV_CONFIG_CHECK;
        return 0;
    }
    if (strncmp(flag, "--", 2) != 0) {
        return kv_error_set(
            ret_error, KV_INVALID, "unexpected argument \"%.60s\": see kvd --help", flag);
    }
    option = kv_option_find(flag + 2, size - 2);
    if (!option && !(size == 8 && strncmp(flag, "--config", 8) == 0)) {
        char name[64];
        const char *nearest;

        snprintf(name, sizeof name, "%.*s", (int)(size - 2), flag + 2);
        nearest = kv_option_nearest(name);
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "unknown flag --%s%s%s%s",
                            name,
                            nearest ? ": did you mean --" : "; see kvd --help",
                            nearest ? nearest : "",
                            nearest ? "?" : "");
    }
    if (!value && option && option->type == KV_OPTION_BOOL &&
        (*at + 1 >= argc || strncmp(argv[*at + 1], "--", 2) == 0)) {
        value = "true";
    }
    if (!value) {
        if (*at + 1 >= argc) {
            return kv_error_set(ret_error, KV_INVALID, "%.60s needs a value", flag);
        }
        value = argv[++*at];
    }
    if (!option) {
        *ret_file = value;
        return 0;
    }
    snprintf(place, sizeof place, "flag --%s", option->name);
    return kv_option_set(config, option, value, place, ret_error);
}

static int read_flags(struct kv_config *config,
                      int argc,
                      char *const *argv,
                      const char **ret_file,
                      enum kv_config_action *ret_action,
                      struct kv_error *ret_error)
{
    int status = 0;

    for (int i = 1; i < argc && status == 0; i++) {
        status = read_flag(config, argc, argv, &i, ret_file, ret_action, ret_error);
    }
    return status;
}

int kv_config_load(int argc,
                   char *const *argv,
                   char *const *environment,
                   struct kv_config *ret_config,
                   enum kv_config_action *ret_action,
                   struct kv_error *ret_error)
{
    const char *file = find_environment(environment, "KVD_CONFIG");
    struct kv_config flags;
    int status = set_defaults(&flags, ret_error);

    *ret_action = KV_CONFIG_RUN;
    /* Flags are read first for --config and --help, and again last, since they win. */
    if (status == 0) {
        status = read_flags(&flags, argc, argv, &file, ret_action, ret_error);
    }
    if (status != 0 || *ret_action == KV_CONFIG_HELP || *ret_action == KV_CONFIG_VERSION) {
        return status;
    }
    status = set_defaults(ret_config, ret_error);
    if (status == 0 && file) {
        status = kv_config_read_file(ret_config, file, ret_error);
    }
    if (status == 0) {
        status = read_environment(ret_config, environment, ret_error);
    }
    if (status == 0) {
        status = read_flags(ret_config, argc, argv, &file, ret_action, ret_error);
    }
    return status == 0 ? kv_config_check(ret_config, ret_error) : status;
}

static void print_default(const struct kv_option *option, FILE *out)
{
    fprintf(out, "%s", option->default_text[0] ? option->default_text : "none");
}

static void print_amount(const struct kv_option *option, uint64_t value, FILE *out)
{
    char text[KV_AMOUNT_TEXT_BYTES];

    if (option->type == KV_OPTION_NUMBER) {
        fprintf(out, "%" PRIu64, value);
    } else {
        fputs(option->type == KV_OPTION_TIME ? kv_format_time(value, text)
                                             : kv_format_size(value, text),
              out);
    }
}

void kv_config_print_help(FILE *out)
{
    static const struct {
        const char *name;
        const char *help;
    } others[] = {
        {"config FILE", "read this YAML file (or the one that KVD_CONFIG names)"},
        {"check-config", "check the configuration, print the values in force, and exit"},
        {"help", "print this help, and exit"},
        {"version", "print the version, and exit"},
    };

    fprintf(
        out,
        "Usage: kvd [--config FILE] [--OPTION VALUE]...\n"
        "       kvd inspect wal|snapshot PATH    print and check the files of a node\n"
        "       kvd restore FILE --data-dir DIR  make a new cluster of a backup\n"
        "       kvd recover --data-dir DIR       continue after the loss of most nodes\n"
        "       kvd export FILE|DIR              print all keys\n"
        "Each of these has its own --help.\n\n"
        "kvd is a replicated, strongly consistent in-memory key-value store.\n"
        "Each option is a flag (--node-id 1 or --node-id=1), an environment variable "
        "(KVD_NODE_ID=1)\nand a key of the YAML file (node-id: 1). A flag overrides a variable, "
        "and a variable overrides the file.\n\n");
    for (size_t i = 0; i < kv_n_options; i++) {
        fprintf(out, "  --%-20s %s\n  %-22s (default ", kv_options[i].name, kv_options[i].help, "");
        print_default(&kv_options[i], out);
        fprintf(out, ")\n");
    }
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        fprintf(out, "  --%-20s %s\n", others[i].name, others[i].help);
    }
    fprintf(
        out,
        "\nExit codes: 0 stopped by a signal; 1 wrong options or configuration; 2 cannot start (a "
        "port, the data\ndirectory); 3 data directory in use; 4 data of another node or cluster, "
        "or "
        "of a newer format; 5 corrupt\ndata; 6 storage or internal fault while running; 7 removed "
        "from the\ncluster.\n");
}

void kv_config_print_markdown(FILE *out)
{
    fprintf(out, "| option | default | from | to | what |\n|---|---|---|---|---|\n");
    for (size_t i = 0; i < kv_n_options; i++) {
        const struct kv_option *option = &kv_options[i];
        bool has_bounds = !kv_option_is_text(option) && option->type != KV_OPTION_BOOL;

        fprintf(out, "| `%s` | ", option->name);
        print_default(option, out);
        fprintf(out, " | ");
        if (has_bounds) {
            print_amount(option, option->min, out);
        }
        fprintf(out, " | ");
        if (has_bounds) {
            print_amount(option, option->max, out);
        }
        fprintf(out, " | %s |\n", option->help);
    }
}

static void print_quoted(const char *name, const char *text, FILE *out)
{
    fprintf(out, "%s: \"", name);
    for (; *text; text++) {
        fprintf(out, *text == '"' || *text == '\\' ? "\\%c" : "%c", *text);
    }
    fprintf(out, "\"\n");
}

/* An option that 0.10.0 lacks is printed only when it is in use. So scripts get the lines that they
 * know, and that release knows each option of the output. */
static bool is_printed(const struct kv_option *option, const char *field)
{
    static const char *const newer[] = {"console-edit",
                                        "dynamodb-prefix",
                                        "dynamodb-stream-retention",
                                        "dynamodb-strict",
                                        "etcd-metrics",
                                        "etcd-name",
                                        "etcd-request-limit",
                                        "http-published-on",
                                        "link-tls-ca",
                                        "log-format",
                                        "log-keys",
                                        "memory-limit",
                                        "redis-socket-access",
                                        "redis-wide",
                                        "sentinel-listen",
                                        "sharded"};
    struct kv_config defaults;
    struct kv_error error;

    for (size_t i = 0; i < sizeof newer / sizeof newer[0]; i++) {
        if (strcmp(option->name, newer[i]) == 0 && set_defaults(&defaults, &error) == 0) {
            return memcmp(field, (const char *)&defaults + option->offset, option->size) != 0;
        }
    }
    return true;
}

void kv_config_print(const struct kv_config *config, FILE *out)
{
    for (size_t i = 0; i < kv_n_options; i++) {
        const struct kv_option *option = &kv_options[i];
        const char *field = (const char *)config + option->offset;

        if (!is_printed(option, field)) {
            continue;
        }
        if (kv_option_is_text(option)) {
            print_quoted(option->name, field, out);
        } else if (option->type == KV_OPTION_BOOL) {
            fprintf(out,
                    "%s: %s\n",
                    option->name,
                    *(const bool *)(const void *)field ? "true" : "false");
        } else if (*(const uint64_t *)(const void *)field == KV_CONFIG_AUTO) {
            fprintf(out, "%s: auto\n", option->name);
        } else {
            fprintf(out,
                    "%s: %" PRIu64 "%s\n",
                    option->name,
                    *(const uint64_t *)(const void *)field,
                    option->type == KV_OPTION_TIME   ? "ms"
                    : option->type == KV_OPTION_SIZE ? "B"
                                                     : "");
        }
    }
}
