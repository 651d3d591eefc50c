/* The libraries of functions in the lines of export and import (lines.c): {"library": CODE}. */
#ifndef KV_KVCTL_LINES_LIBRARIES_H
#define KV_KVCTL_LINES_LIBRARIES_H

#include "client/kvctl/cli/cli.h"
#include "client/kvctl/formats/document.h"

#include <kv/script.h>

/* Lists the libraries without their code. A cluster that knows no scripts has none. */
int kvctl_list_libraries(struct kvctl *kvctl,
                         struct kv_libraries *ret_libraries,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* Reads the code of each listed library that still exists, and writes its line. */
int kvctl_write_libraries(struct kvctl *kvctl,
                          struct kv_json_writer *out,
                          const struct kv_libraries *listed,
                          struct kv_error *ret_error) KV_MUST_CHECK;
/* Loads the CODE of a line. Returns 1, or 0 if it exists and --if-absent is given. KV_INVALID:
 * also a malformed line. */
int kvctl_import_library(struct kvctl *kvctl,
                         const struct kvctl_node *code,
                         bool is_base64,
                         struct kv_error *ret_error) KV_MUST_CHECK;

#endif
