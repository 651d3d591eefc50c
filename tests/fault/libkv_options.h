/* Options of a client from the arguments of a program in this folder. */
#ifndef KV_TESTS_FAULT_LIBKV_OPTIONS_H
#define KV_TESTS_FAULT_LIBKV_OPTIONS_H

#include <kv/client.h>
#include <stdlib.h>
#include <string.h>

/* Returns the VALUE of the argument NAME=VALUE; NULL: there is none. */
static inline const char *argument_of(char **argv, const char *name)
{
    const size_t size = strlen(name);

    for (; *argv; argv++) {
        if (strncmp(*argv, name, size) == 0 && (*argv)[size] == '=') {
            return *argv + size + 1;
        }
    }
    return NULL;
}

/* The arguments are named as the fields. The options borrow *ret_tls. */
static inline void
read_options(char **argv, struct kv_client_options *options, struct kv_tls_options *ret_tls)
{
    const char *deadline = argument_of(argv, "deadline_ms");

    *ret_tls = (struct kv_tls_options){
        .ca = argument_of(argv, "ca"),
        .cert = argument_of(argv, "cert"),
        .key = argument_of(argv, "key"),
        .server_name = argument_of(argv, "server_name"),
        .fingerprint = argument_of(argv, "fingerprint"),
        .crl = argument_of(argv, "crl"),
    };
    options->tls = ret_tls->ca || ret_tls->fingerprint || argument_of(argv, "tls") ? ret_tls : NULL;
    options->user = argument_of(argv, "user");
    options->password = argument_of(argv, "password");
    options->local_dir = argument_of(argv, "local_dir");
    options->deadline_ms = deadline ? (unsigned)strtoul(deadline, NULL, 10) : 0;
}

#endif
