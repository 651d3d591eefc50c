/* Inside kvctl: text for people. Scripts rely on what goes into a pipe, so a command that has been
 * released changes its output only if kvctl_screen_width() is not 0. */
#ifndef KV_KVCTL_SCREEN_H
#define KV_KVCTL_SCREEN_H

#include "client/kvctl/cli/cli.h"
#include "common/text/spelling.h"

/* Returns COLUMNS, which beats the terminal as in POSIX, or the terminal's width; 0: neither. */
size_t kvctl_table_width(FILE *file);
/* Returns the width for running text; 0: the file is no terminal. */
size_t kvctl_screen_width(FILE *file);
/* Prints ASCII text and a line end, with the cursor at `column`. On a terminal the words fill lines
 * that begin at `indent`; only empty and indented lines keep their breaks. */
void kvctl_print_wrapped(FILE *file, const char *text, size_t column, size_t indent);
/* Formats a size with two or three digits: 512 B, 1.5 MiB, 340 GiB. */
const char *kvctl_rounded_size(uint64_t bytes, char ret_text[KV_AMOUNT_TEXT_BYTES]);

#endif
