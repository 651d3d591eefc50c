/* A certificate authority in a directory: kvctl cert. No command here needs a cluster. */
#define _GNU_SOURCE /* flock, explicit_bzero */
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/cli/file.h"
#include "tls/issue.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    CA_DAYS = 3650,
    NODE_DAYS = 365,
    USER_DAYS = 90,
    DAYS_MAX = 36500,
    NAMES_MAX = 64,                    /* of one node: the certificate fits into a handshake */
    FILE_BYTES_MAX = 16 * 1024 * 1024, /* a list of some 300,000 revoked certificates */
    STEM_BYTES = 208,                  /* of a file's name */
    DIRECTORY_BYTES_MAX = PATH_MAX - 256,
    KEY_MODE = 0600,
    PUBLIC_MODE = 0644,
};

/* The directory of a CA, locked so that two commands do not lose each other's changes. */
struct office {
    struct kvctl *kvctl;
    const char *directory;
    int lock;
    struct kv_buf ca_certificate;
    struct kv_buf ca_key;
    struct kv_error error;
};

struct path {
    char text[PATH_MAX];
};

static struct path path_of(const struct office *office, const char *stem, const char *suffix)
{
    struct path path;

    (void)snprintf(path.text, sizeof path.text, "%s/%s.%s", office->directory, stem, suffix);
    return path;
}

static bool exists(const struct office *office, const char *stem, const char *suffix)
{
    const struct path path = path_of(office, stem, suffix);
    struct stat status;

    return lstat(path.text, &status) == 0;
}

static struct kv_slice slice_of(const struct kv_buf *buf)
{
    return kv_slice_of(buf->data, buf->size);
}

static int no_ca(struct office *office)
{
    return kv_error_set(&office->error,
                        KV_NOT_FOUND,
                        "%.200s has no ca.pem and ca.key: run kvctl cert ca first, or give --dir",
                        office->directory);
}

static int read_ca(struct office *office)
{
    const struct path certificate = path_of(office, "ca", "pem");
    const struct path key = path_of(office, "ca", "key");
    int status = kvctl_file_read(certificate.text, &office->ca_certificate, &office->error);

    if (status == 0) {
        status = kvctl_file_read(key.text, &office->ca_key, &office->error);
    }
    return status == KV_NOT_FOUND ? no_ca(office) : status;
}

/* The caller calls close_office, also after an error. */
static int open_office(struct kvctl *kvctl, bool is_new, struct office *ret_office)
{
    const char *directory = kvctl->args.set[KVCTL_DIR] ? kvctl->args.strings[KVCTL_DIR] : ".";

    *ret_office = (struct office){.kvctl = kvctl, .directory = directory, .lock = -1};
    kv_buf_init(&ret_office->ca_certificate, FILE_BYTES_MAX);
    kv_buf_init(&ret_office->ca_key, FILE_BYTES_MAX);
    errno = ENAMETOOLONG;
    if (strlen(directory) <= DIRECTORY_BYTES_MAX &&
        (!is_new || mkdir(directory, 0755) == 0 || errno == EEXIST)) {
        ret_office->lock = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    }
    if (ret_office->lock < 0 && errno == ENOENT && !is_new) {
        return no_ca(ret_office);
    }
    if (ret_office->lock < 0) {
        return kv_error_set(&ret_office->error,
                            KV_IO,
                            "cannot use the directory %.200s: %s",
                            directory,
                            strerror(errno));
    }
    (void)flock(ret_office->lock, LOCK_EX); /* some file systems have no locks */
    return is_new ? 0 : read_ca(ret_office);
}

/* Prints the error of the status, and returns its exit code. */
static int close_office(struct office *office, int status)
{
    if (office->lock >= 0) {
        close(office->lock);
    }
    if (office->ca_key.size > 0) {
        explicit_bzero(office->ca_key.data, office->ca_key.size);
    }
    kv_buf_deinit(&office->ca_key);
    kv_buf_deinit(&office->ca_certificate);
    if (status == 0) {
        return KVCTL_OK;
    }
    fprintf(office->kvctl->err,
            "kvctl %s: %s\n",
            office->kvctl->args.command->name,
            office->error.message);
    return status == KV_EXISTS ? KVCTL_NOT_MET : status == KV_INVALID ? KVCTL_USAGE : KVCTL_LOCAL;
}

static int prepare_file(struct office *office,
                        struct kvctl_new_file *file,
                        const struct path *path,
                        const struct kv_buf *text,
                        unsigned mode)
{
    /* A key that is replaced keeps its owner and mode, so that the node can read the new one. */
    return kvctl_new_file_write(
        file, path->text, kv_bytes_of(text->data, text->size), mode, false, &office->error);
}

/* Both files are complete before either is replaced. */
static int write_pair(struct office *office, const char *stem, const struct kv_tls_issued *issued)
{
    const struct path key_path = path_of(office, stem, "key");
    const struct path certificate_path = path_of(office, stem, "pem");
    struct kvctl_new_file key = {0};
    struct kvctl_new_file certificate = {0};
    int status = prepare_file(office, &key, &key_path, &issued->key, KEY_MODE);

    if (status == 0) {
        status = prepare_file(
            office, &certificate, &certificate_path, &issued->certificate, PUBLIC_MODE);
    }
    if (status == 0) {
        status = kvctl_new_file_commit(&key, &office->error);
    }
    if (status == 0) {
        status = kvctl_new_file_commit(&certificate, &office->error);
    }
    kvctl_new_file_drop(&key);
    kvctl_new_file_drop(&certificate);
    return status;
}

static int write_list(struct office *office,
                      const struct kv_tls_authority *authority,
                      const struct kv_tls_revocation *revocation)
{
    const struct path path = path_of(office, "crl", "pem");
    struct kvctl_new_file file = {0};
    struct kv_buf list;
    int status;

    kv_buf_init(&list, FILE_BYTES_MAX);
    status = kv_tls_revoke(authority, revocation, &list, &office->error);
    if (status == 0) {
        status = prepare_file(office, &file, &path, &list, PUBLIC_MODE);
    }
    if (status == 0) {
        status = kvctl_new_file_commit(&file, &office->error);
    }
    kv_buf_deinit(&list);
    return status;
}

static void print_pair(const struct office *office, const char *stem, int64_t expires_s)
{
    const struct path key = path_of(office, stem, "key");
    const struct path certificate = path_of(office, stem, "pem");
    const time_t expires = (time_t)expires_s;
    struct kvctl_out out = kvctl_out_of(office->kvctl);
    char date[32] = "";
    struct tm utc;

    if (gmtime_r(&expires, &utc)) {
        (void)strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%SZ", &utc);
    }
    if (out.format != KVCTL_JSON) {
        fprintf(out.file, "wrote %s and %s, valid until %s\n", certificate.text, key.text, date);
        return;
    }
    kvctl_out_begin(&out, NULL);
    kvctl_out_string(&out, "certificate", certificate.text);
    kvctl_out_string(&out, "key", key.text);
    kvctl_out_string(&out, "expires", date);
    kvctl_out_end(&out);
}

static int check_free(struct office *office, const char *stem, enum kv_tls_holder holder)
{
    const bool is_ca = holder == KV_TLS_HOLDER_CA;

    if (is_ca && exists(office, "crl", "pem") && !exists(office, stem, "pem")) {
        stem = "crl";
    }
    if ((!exists(office, stem, "key") && !exists(office, stem, "pem")) ||
        office->kvctl->args.set[KVCTL_YES]) {
        return 0;
    }
    return kv_error_set(&office->error,
                        KV_EXISTS,
                        "%.150s/%.100s.%s exists: %s",
                        office->directory,
                        stem,
                        exists(office, stem, "key") ? "key" : "pem",
                        is_ca ? "choose another --dir for a new CA"
                              : "give --yes to replace key and certificate");
}

static int issue(struct office *office, const char *stem, const struct kv_tls_order *order)
{
    const bool is_ca = order->holder == KV_TLS_HOLDER_CA;
    const struct kv_tls_authority authority = {slice_of(&office->ca_certificate),
                                               slice_of(&office->ca_key)};
    struct kv_tls_issued issued;
    /* This checks the names, before the stem becomes part of a path. */
    int status = kv_tls_issue(is_ca ? NULL : &authority, order, &issued, &office->error);

    if (status == 0) {
        status = check_free(office, stem, order->holder);
    }
    if (status == 0) {
        status = write_pair(office, stem, &issued);
    }
    if (status == 0 && is_ca) {
        /* With an empty list, nodes can have tls-crl from their first start. */
        status = write_list(
            office,
            &(struct kv_tls_authority){slice_of(&issued.certificate), slice_of(&issued.key)},
            &(struct kv_tls_revocation){.now_s = order->now_s});
    }
    if (status == 0) {
        print_pair(office, stem, issued.expires_s);
    }
    kv_tls_issued_deinit(&issued);
    return status;
}

static int run_issue(struct kvctl *kvctl, enum kv_tls_holder holder, const char *stem, int64_t days)
{
    const struct kvctl_args *args = &kvctl->args;
    const struct kv_tls_order order = {
        .holder = holder,
        .names = args->arguments,
        .n_names = args->n_arguments,
        .node_id = (uint64_t)args->numbers[KVCTL_NODE_ID],
        .now_s = time(NULL),
        .days = args->set[KVCTL_DAYS] ? args->numbers[KVCTL_DAYS] : days,
    };
    struct office office;
    int status;

    if (order.days < 1 || order.days > DAYS_MAX) {
        return kvctl_usage(kvctl, "%s: --days must be 1 to %d", args->command->name, DAYS_MAX);
    }
    status = open_office(kvctl, holder == KV_TLS_HOLDER_CA, &office);
    return close_office(&office, status == 0 ? issue(&office, stem, &order) : status);
}

static int run_ca(struct kvctl *kvctl)
{
    return run_issue(kvctl, KV_TLS_HOLDER_CA, "ca", CA_DAYS);
}

static int run_node(struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;
    char stem[STEM_BYTES];

    if (!args->set[KVCTL_NODE_ID]) {
        (void)snprintf(stem, sizeof stem, "node-%.200s", args->arguments[0]);
    } else if (args->numbers[KVCTL_NODE_ID] > 0) {
        (void)snprintf(stem, sizeof stem, "node-%" PRId64, args->numbers[KVCTL_NODE_ID]);
    } else {
        return kvctl_usage(kvctl, "cert node: --node-id must be a number above zero");
    }
    return run_issue(kvctl, KV_TLS_HOLDER_NODE, stem, NODE_DAYS);
}

static int run_user(struct kvctl *kvctl)
{
    char stem[STEM_BYTES];

    (void)snprintf(stem, sizeof stem, "user-%.200s", kvctl->args.arguments[0]);
    return run_issue(kvctl, KV_TLS_HOLDER_USER, stem, USER_DAYS);
}

static void print_list(const struct office *office, const struct path *path)
{
    struct kvctl_out out = kvctl_out_of(office->kvctl);

    if (out.format != KVCTL_JSON) {
        fprintf(
            out.file, "wrote %s: copy it to the tls-crl of each node, and reload\n", path->text);
        return;
    }
    kvctl_out_begin(&out, NULL);
    kvctl_out_string(&out, "crl", path->text);
    kvctl_out_end(&out);
}

static int revoke_file(struct office *office, const char *name)
{
    const struct path path = path_of(office, "crl", "pem");
    struct kv_buf certificate;
    struct kv_buf list;
    int status;

    kv_buf_init(&certificate, FILE_BYTES_MAX);
    kv_buf_init(&list, FILE_BYTES_MAX);
    status = kvctl_file_read(name, &certificate, &office->error);
    if (status == 0 && certificate.size == 0) {
        status = kv_error_set(&office->error, KV_INVALID, "%.200s is empty", name);
    }
    if (status == 0 && exists(office, "crl", "pem")) {
        status = kvctl_file_read(path.text, &list, &office->error);
    }
    if (status == 0) {
        status = write_list(
            office,
            &(struct kv_tls_authority){slice_of(&office->ca_certificate),
                                       slice_of(&office->ca_key)},
            &(struct kv_tls_revocation){slice_of(&list), slice_of(&certificate), time(NULL)});
    }
    if (status == 0) {
        print_list(office, &path);
    }
    kv_buf_deinit(&certificate);
    kv_buf_deinit(&list);
    return status;
}

static int run_revoke(struct kvctl *kvctl)
{
    struct office office;
    const int status = open_office(kvctl, false, &office);

    return close_office(&office,
                        status == 0 ? revoke_file(&office, kvctl->args.arguments[0]) : status);
}

static const struct kvctl_command cert_commands[] = {
    {.name = "cert ca",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_DIR, KVCTL_DAYS),
     .offline = true,
     .summary = "make a certificate authority",
     .details = "Writes ca.pem, ca.key and the empty revocation list crl.pem. The CA is valid for "
                "3650 days.\nAn existing CA is never replaced.",
     .example = "kvctl cert ca --dir certs",
     .run = run_ca},
    {.name = "cert node",
     .arguments = "NAME...",
     .min_arguments = 1,
     .max_arguments = NAMES_MAX,
     .options = KVCTL_OPTIONS(KVCTL_DIR, KVCTL_DAYS, KVCTL_NODE_ID, KVCTL_YES),
     .offline = true,
     .summary = "make the key and certificate of a node",
     .details = "Give each host name and IP address by which clients or other nodes reach the "
                "node.\nWrites node-NAME.pem and node-NAME.key, or node-ID.* with --node-id. The "
                "certificate is\nvalid for 365 days. --yes replaces existing files.",
     .example = "kvctl cert node node1.example 10.0.0.1 --node-id 1 --dir certs",
     .run = run_node},
    {.name = "cert user",
     .arguments = "NAME",
     .options = KVCTL_OPTIONS(KVCTL_DIR, KVCTL_DAYS, KVCTL_YES),
     .offline = true,
     .summary = "make the key and certificate of a user",
     .details = "Writes user-NAME.pem and user-NAME.key. The certificate is valid for 90 days, and "
                "never\nfor a node. --yes replaces existing files.",
     .example = "kvctl cert user ci --dir certs",
     .run = run_user},
    {.name = "cert revoke",
     .arguments = "FILE",
     .options = KVCTL_OPTIONS(KVCTL_DIR),
     .offline = true,
     .summary = "add a certificate to the revocation list",
     .details = "Extends crl.pem. Nodes refuse the certificate after they have read the new list.",
     .example = "kvctl cert revoke certs/user-ci.pem --dir certs",
     .run = run_revoke},
};

const struct kvctl_group kvctl_cert_group =
    KVCTL_GROUP("certificates", "certificates", cert_commands);
