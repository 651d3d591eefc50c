/* Inside kvctl: how its connections reach the cluster and log in (login.c), and where passwords
 * come from (password.c). Functions that return an int give an enum kvctl_exit, and have printed
 * the reason of a failure. No message has a password. */
#ifndef KV_KVCTL_LOGIN_H
#define KV_KVCTL_LOGIN_H

#include "client/kvctl/cli/cli.h"
#include "client/kvctl/cli/database/database.h"
#include "common/limits.h"

#include <stdatomic.h>

/* --- password.c --- */
/* 1 to KV_PASSWORD_BYTES_MAX bytes, without a zero byte or a line break. */
struct kvctl_password {
    char text[KV_PASSWORD_BYTES_MAX + 1];
};
/* Takes the password out of a file's bytes: without the byte-order mark and the blank lines at the
 * end, and in UTF-8 if the file is in UTF-16. KV_INVALID, KV_NO_MEMORY; the message has `name`. */
int kvctl_password_parse(struct kv_bytes content,
                         const char *name,
                         struct kvctl_password *ret_password,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* Reads the password of a login from a file, from the first line of standard input ("-"), or from
 * the terminal (NULL). */
int kvctl_password_read(struct kvctl *kvctl,
                        const char *user,
                        const char *path,
                        struct kvctl_password *ret_password);
/* Reads a regular file again, and prints nothing. Any thread. False: it has no password now. */
bool kvctl_password_read_again(const char *path, struct kvctl_password *ret_password);
/* Reads the password of the server that an import reads, in the same way. */
int kvctl_password_read_source(struct kvctl *kvctl,
                               const char *user,
                               const char *path,
                               struct kvctl_password *ret_password);
/* Reads a password to remove in the same way. */
int kvctl_password_read_old(struct kvctl *kvctl,
                            const char *user,
                            const char *path,
                            struct kvctl_password *ret_password);
/* Reads a new password in the same way; the terminal asks twice. */
int kvctl_password_read_new(struct kvctl *kvctl,
                            const char *user,
                            const char *path,
                            struct kvctl_password *ret_password);
/* Names what the password has that a person would not type again; NULL: nothing. */
const char *kvctl_password_oddity(const struct kvctl_password *password);
void kvctl_password_forget(struct kvctl_password *password);

/* --- login.c --- */
/* What the options of the connection and their variables say. Strings are borrowed from them. */
struct kvctl_login {
    bool has_database;
    struct kvctl_database database;
    bool has_tls;
    struct kv_tls_options tls;
    const char *user; /* NULL: no login by password */
    struct kvctl_password password;
    const char *password_path;            /* a regular file, which clients read again; else NULL */
    struct kvctl_password first_password; /* that the file had */
    atomic_bool has_file_changed;
    bool has_new_password; /* a client that is open has the former one */
    bool asks_nothing;     /* a password comes from a regular file, or not at all */
    const char *local_dir; /* NULL: the endpoints count */
    unsigned shard;        /* of --shard; 0: none */
    char shard_endpoints[KVCTL_ENDPOINTS_BYTES];
};
/* Fills kvctl->login and kvctl->endpoints, and reads the password. An option beats its variable. */
int kvctl_login_prepare(struct kvctl *kvctl);
/* Overwrites the passwords, after the last client is closed. */
void kvctl_login_forget(struct kvctl_login *login);
/* Returns the options that every client of kvctl begins with: it stays at its node, does not wait
 * for nodes that are away, and has no session. Borrows. */
struct kv_client_options kvctl_client_options(const struct kvctl *kvctl, const char *endpoints);
/* Returns the first option of the connection that is given; NULL: none. */
const struct kvctl_option *kvctl_connection_option(const struct kvctl_args *args);
/* Says whether the node has refused the login or lacks a right of it: trying again is no use. */
bool kvctl_is_denied(int status);

#endif
