/* The options of the connection and their variables, for every client that kvctl opens. */
#include "client/kvctl/cli/login.h"
#include "common/format.h"
#include "common/text/spelling.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define ENDPOINTS_DEFAULT "127.0.0.1:4700"

static const char *const variables[] = {
    [KVCTL_ENDPOINTS] = "KVCTL_ENDPOINTS",
    [KVCTL_TLS] = "KVCTL_TLS",
    [KVCTL_CA] = "KVCTL_CA",
    [KVCTL_CERT] = "KVCTL_CERT",
    [KVCTL_KEY] = "KVCTL_KEY",
    [KVCTL_SERVER_NAME] = "KVCTL_SERVER_NAME",
    [KVCTL_USER] = "KVCTL_USER",
    [KVCTL_PASSWORD_FILE] = "KVCTL_PASSWORD_FILE",
    [KVCTL_LOCAL_DIR] = "KVCTL_LOCAL",
};

/* Returns NULL for a variable that is empty, too. */
static const char *variable_of(enum kvctl_option_id id)
{
    const char *value = getenv(variables[id]);

    return value && value[0] ? value : NULL;
}

static const char *value_of(const struct kvctl *kvctl, enum kvctl_option_id id)
{
    return kvctl->args.set[id] ? kvctl->args.strings[id] : variable_of(id);
}

const struct kvctl_option *kvctl_connection_option(const struct kvctl_args *args)
{
    for (size_t i = 0; i < kvctl_n_options; i++) {
        if (args->set[i] && kvctl_options_have(kvctl_connection_options, i)) {
            return &kvctl_options[i];
        }
    }
    return NULL;
}

bool kvctl_is_denied(int status)
{
    return status == KV_UNAUTHENTICATED || status == KV_PERMISSION;
}

/* An empty value is a variable of a script that is not set. libkv judges the endpoints. */
static int check_values(struct kvctl *kvctl)
{
    for (size_t i = KVCTL_TLS; i <= KVCTL_LOCAL_DIR; i++) {
        if (kvctl->args.strings[i] && kvctl->args.strings[i][0] == '\0') {
            return kvctl_usage(kvctl, "--%s is empty", kvctl_options[i].name);
        }
    }
    return KVCTL_OK;
}

static int choose_tls(struct kvctl *kvctl)
{
    struct kvctl_login *login = kvctl->login;
    const char *wanted = variable_of(KVCTL_TLS);

    if (wanted && kv_parse_truth(wanted, &login->has_tls) < 0) {
        return kvctl_usage(kvctl, "KVCTL_TLS must be " KV_TRUTH_FORMS ", not \"%.100s\"", wanted);
    }
    login->tls = (struct kv_tls_options){
        .ca = value_of(kvctl, KVCTL_CA),
        .cert = value_of(kvctl, KVCTL_CERT),
        /* The key of the variables does not fit the certificate of the option. */
        .key = kvctl->args.set[KVCTL_CERT] && variable_of(KVCTL_CERT)
                   ? kvctl->args.strings[KVCTL_KEY]
                   : value_of(kvctl, KVCTL_KEY),
        .server_name = value_of(kvctl, KVCTL_SERVER_NAME),
    };
    if (login->tls.key && !login->tls.cert) {
        return kvctl_usage(kvctl, "--key (KVCTL_KEY) is the private key of a --cert: name both");
    }
    login->has_tls = login->has_tls || kvctl->args.set[KVCTL_TLS] || login->tls.ca ||
                     login->tls.cert || login->tls.server_name;
    return KVCTL_OK;
}

/* --local and the options that it replaces exclude each other; each beats the others' variables. */
static int choose_node(struct kvctl *kvctl)
{
    const bool *set = kvctl->args.set;
    const bool is_remote = set[KVCTL_ENDPOINTS] || set[KVCTL_USER] || set[KVCTL_PASSWORD_FILE];
    struct kvctl_login *login = kvctl->login;

    if (set[KVCTL_LOCAL_DIR] && is_remote) {
        return kvctl_usage(kvctl,
                           "--local is the administrator of one node: leave out --endpoints, "
                           "--user and --password-file");
    }
    login->local_dir = is_remote ? NULL : value_of(kvctl, KVCTL_LOCAL_DIR);
    if (login->local_dir && !set[KVCTL_LOCAL_DIR] && variable_of(KVCTL_USER)) {
        return kvctl_usage(kvctl, "KVCTL_LOCAL and KVCTL_USER are both set: unset one of them");
    }
    kvctl->endpoints = login->local_dir ? login->local_dir : value_of(kvctl, KVCTL_ENDPOINTS);
    kvctl->endpoints = kvctl->endpoints ? kvctl->endpoints : ENDPOINTS_DEFAULT;
    return KVCTL_OK;
}

static bool is_regular_file(const char *path)
{
    struct stat info;

    return path && strcmp(path, "-") != 0 && stat(path, &info) == 0 && S_ISREG(info.st_mode);
}

static int choose_user(struct kvctl *kvctl)
{
    struct kvctl_login *login = kvctl->login;
    const char *usual = variable_of(KVCTL_USER);
    const char *path = value_of(kvctl, KVCTL_PASSWORD_FILE);
    int code;

    login->user = value_of(kvctl, KVCTL_USER);
    if (!login->user && kvctl->args.set[KVCTL_PASSWORD_FILE]) {
        return kvctl_usage(kvctl,
                           "--password-file is for the login of a --user; user add and user "
                           "passwd take --new-password-file");
    }
    if (!login->user) {
        return KVCTL_OK;
    }
    /* The password of the variables is not that of another user. */
    if (usual && strcmp(usual, login->user) != 0) {
        path = kvctl->args.strings[KVCTL_PASSWORD_FILE];
    }
    if (!path && strchr(login->user, ':')) {
        return kvctl_usage(kvctl,
                           "--user takes a name, not NAME:PASSWORD; a name with a colon needs "
                           "--password-file");
    }
    if (login->asks_nothing && !is_regular_file(path)) {
        return kvctl_usage(kvctl, "the password of %.100s is not in a file", login->user);
    }
    login->password_path = is_regular_file(path) ? path : NULL;
    code = kvctl_password_read(kvctl, login->user, path, &login->password);
    login->first_password = login->password;
    return code;
}

int kvctl_login_prepare(struct kvctl *kvctl)
{
    int code = check_values(kvctl);

    code = code ? code : choose_tls(kvctl);
    code = code ? code : choose_node(kvctl);
    return code || kvctl->login->local_dir ? code : choose_user(kvctl);
}

void kvctl_login_forget(struct kvctl_login *login)
{
    kvctl_password_forget(&login->password);
    kvctl_password_forget(&login->first_password);
}

/* On a client's thread. An unchanged file says nothing: after `user passwd` it is outdated. */
static bool read_password(void *arg, char *ret_password, size_t size)
{
    struct kvctl_login *login = arg;
    struct kvctl_password now;

    if (!kvctl_password_read_again(login->password_path, &now)) {
        return false;
    }
    if (strcmp(now.text, login->first_password.text) != 0) {
        login->has_file_changed = true;
    }
    kv_format(ret_password, size, "%s", now.text);
    kvctl_password_forget(&now);
    return login->has_file_changed;
}

struct kv_client_options kvctl_client_options(const struct kvctl *kvctl, const char *endpoints)
{
    struct kvctl_login *login = kvctl->login;

    return (struct kv_client_options){
        .endpoints = login->local_dir ? NULL : endpoints,
        .name = "kvctl",
        .stay = true,
        .impatient = true,
        .no_session = true,
        .tls = login->has_tls ? &login->tls : NULL,
        .user = login->user,
        .password = login->user ? login->password.text : NULL,
        .read_password = login->password_path ? read_password : NULL,
        .read_password_arg = login,
        .local_dir = login->local_dir,
        .shard = login->shard,
    };
}
