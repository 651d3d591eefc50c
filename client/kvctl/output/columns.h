/* Inside kvctl: --output table. A command prints lines with tabs between the cells, as it does for
 * text; a stream between the command and the output aligns them. */
#ifndef KV_KVCTL_COLUMNS_H
#define KV_KVCTL_COLUMNS_H

#include "client/kvctl/output/output.h"

/* Rows are measured and printed in pages, so that a listing of any length needs little memory. */
enum { KVCTL_PAGE_ROWS = 1000, KVCTL_PAGE_BYTES = 1024 * 1024 };

/* Returns a stream that prints its lines to `out` as a table. `titles` has tabs between the titles
 * and is borrowed. Cells are cut so that no line is wider than `width`; 0: no limit. fclose()
 * prints the last page and leaves `out` open. NULL: no memory. */
FILE *kvctl_columns_open(FILE *out, const char *titles, size_t width);

#endif
