/* The exit codes of a node. */
#ifndef KV_EXIT_CODE_H
#define KV_EXIT_CODE_H

#include "common/status.h"

/* Also in kv_config_print_help and docs/operations. */
enum exit_code {
    EXIT_STOPPED = 0,
    EXIT_USAGE = 1,
    EXIT_CANNOT_START = 2,
    EXIT_DATA_IN_USE = 3,
    EXIT_WRONG_DATA = 4,
    EXIT_CORRUPT = 5,
    EXIT_FAULT = 6,
    EXIT_REMOVED = 7,
};

/* Returns the code for a status that ends the start. */
static inline int exit_code_of(int status)
{
    switch (status) {
    case KV_IN_USE:
        return EXIT_DATA_IN_USE;
    case KV_WRONG_NODE:
    case KV_UNSUPPORTED: /* what is there is of a newer version */
        return EXIT_WRONG_DATA;
    case KV_CORRUPT:
        return EXIT_CORRUPT;
    case KV_INVALID:
        return EXIT_USAGE;
    default:
        return EXIT_CANNOT_START;
    }
}

#endif
