#define _GNU_SOURCE /* fopencookie, wcwidth */
#include "client/kvctl/output/columns.h"
#include "common/bytes.h"
#include "common/limits.h"

#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

enum {
    COLUMNS_MAX = 12,
    GAP = 2,
    CUT_WIDTH_MIN = 12, /* a cell that is cut shorter says nothing */
};
/* A page, and one more line with the largest key and value, each byte escaped as \xNN. */
#define BUFFER_BYTES_MAX (KVCTL_PAGE_BYTES + 5 * KV_VALUE_BYTES_MAX)
#define ELLIPSIS "\xe2\x80\xa6"

struct layout {
    size_t n;
    size_t widths[COLUMNS_MAX];
};

struct table {
    FILE *out;
    struct kv_slice titles;
    size_t n_titles;
    size_t width;
    locale_t utf8;      /* the output is UTF-8 in every locale; 0: the system has none */
    struct kv_buf page; /* lines that are not printed yet */
    size_t n_rows;      /* complete ones among them */
    struct layout needed;
    struct layout printed;
};

/* ---------------------------------------------------------------- cells */

/* Takes the text before the next separator off *rest. */
static struct kv_slice take_until(struct kv_slice *rest, char separator)
{
    const uint8_t *end = rest->size ? memchr(rest->data, separator, rest->size) : NULL;
    const struct kv_slice piece = {rest->data, end ? (size_t)(end - rest->data) : rest->size};
    const size_t used = piece.size + (end != NULL);

    *rest = (struct kv_slice){rest->data + used, rest->size - used};
    return piece;
}

/* Returns the width of the longest beginning of the text that takes at most `room` cells of a
 * terminal, and sets its size. */
static size_t measure(struct kv_slice text, size_t room, size_t *ret_size)
{
    size_t width = 0;
    size_t size = 0;

    while (size < text.size) {
        mbstate_t state = {0};
        wchar_t letter;
        size_t length = mbrtowc(&letter, (const char *)text.data + size, text.size - size, &state);
        const bool is_valid = length > 0 && length <= text.size - size;
        const int known = is_valid ? wcwidth(letter) : -1;
        const size_t cells = known < 0 ? 1 : (size_t)known;

        if (cells > room - width) {
            break;
        }
        width += cells;
        size += is_valid ? length : 1;
    }
    *ret_size = size;
    return width;
}

/* Returns the width of what it has printed. */
static size_t print_cell(FILE *out, struct kv_slice cell, size_t room)
{
    size_t size;
    size_t width = measure(cell, room, &size);

    if (size < cell.size) {
        width = measure(cell, room - 1, &size) + 1;
    }
    fwrite(cell.data, 1, size, out);
    fputs(size < cell.size ? ELLIPSIS : "", out);
    return width;
}

static void print_row(FILE *out, const struct layout *layout, struct kv_slice line)
{
    size_t padding = 0;

    for (size_t i = 0; i < layout->n; i++) {
        const struct kv_slice cell = take_until(&line, '\t');

        if (cell.size > 0) {
            fprintf(out, "%*s", (int)padding, "");
            padding = layout->widths[i] - print_cell(out, cell, layout->widths[i]) + GAP;
        } else {
            padding += layout->widths[i] + GAP;
        }
    }
    fputc('\n', out);
}

/* ---------------------------------------------------------------- widths */

/* Widens the first n_max columns for the line, and returns how many of them it has. */
static size_t widen(struct layout *layout, struct kv_slice line, size_t n_max)
{
    size_t n = 0;

    for (; line.size > 0 && n < n_max; n++) {
        size_t size;
        const size_t width = measure(take_until(&line, '\t'), SIZE_MAX, &size);

        layout->widths[n] = width > layout->widths[n] ? width : layout->widths[n];
    }
    return n;
}

/* Returns the width of a line in which no column is wider than `cap`. */
static size_t total(const struct layout *layout, size_t cap)
{
    size_t sum = 0;

    for (size_t i = 0; i < layout->n; i++) {
        sum += (layout->widths[i] < cap ? layout->widths[i] : cap) + (i ? GAP : 0);
    }
    return sum;
}

/* Cuts the widest columns first. The last columns are left out if that is not enough. */
static struct layout fit(struct layout layout, size_t width)
{
    size_t cap = width;

    while (layout.n > 1 && total(&layout, CUT_WIDTH_MIN) > width) {
        layout.n--;
    }
    while (total(&layout, cap) > width) {
        cap--;
    }
    for (size_t i = 0; i < layout.n; i++) {
        layout.widths[i] = layout.widths[i] < cap ? layout.widths[i] : cap;
    }
    return layout;
}

/* ---------------------------------------------------------------- the stream */

/* Columns only grow; the titles are printed again when they do. */
static void print_page(struct table *table)
{
    const struct kv_slice page = {table->page.data, table->page.size};
    const locale_t before = uselocale(table->utf8);
    struct layout layout;

    for (struct kv_slice rest = page; rest.size > 0;) {
        const size_t n = widen(&table->needed, take_until(&rest, '\n'), table->n_titles);

        table->needed.n = n > table->needed.n ? n : table->needed.n;
    }
    (void)widen(&table->needed, table->titles, table->needed.n);
    layout = table->width ? fit(table->needed, table->width) : table->needed;
    if (memcmp(&layout, &table->printed, sizeof layout) != 0) {
        print_row(table->out, &layout, table->titles);
        table->printed = layout;
    }
    for (struct kv_slice rest = page; rest.size > 0;) {
        print_row(table->out, &layout, take_until(&rest, '\n'));
    }
    uselocale(before);
    kv_buf_clear(&table->page);
    table->n_rows = 0;
}

static ssize_t on_write(void *cookie, const char *data, size_t size)
{
    struct table *table = cookie;

    for (size_t used = 0; used < size;) {
        const char *end = memchr(data + used, '\n', size - used);
        const size_t length = end ? (size_t)(end + 1 - (data + used)) : size - used;

        if (kv_buf_append(&table->page, data + used, length) < 0) {
            return 0;
        }
        used += length;
        if (end && (++table->n_rows == KVCTL_PAGE_ROWS || table->page.size >= KVCTL_PAGE_BYTES)) {
            print_page(table);
        }
    }
    return ferror(table->out) ? 0 : (ssize_t)size;
}

static int on_close(void *cookie)
{
    struct table *table = cookie;

    if (table->page.size > 0) {
        print_page(table);
    }
    if (table->utf8) {
        freelocale(table->utf8);
    }
    kv_buf_deinit(&table->page);
    free(table);
    return 0;
}

FILE *kvctl_columns_open(FILE *out, const char *titles, size_t width)
{
    struct table *table = calloc(1, sizeof *table);
    FILE *file;

    if (!table) {
        return NULL;
    }
    table->out = out;
    table->titles = kv_slice_str(titles);
    table->n_titles = widen(&(struct layout){0}, table->titles, COLUMNS_MAX);
    table->width = width;
    table->utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    kv_buf_init(&table->page, BUFFER_BYTES_MAX);
    file = fopencookie(table, "w", (cookie_io_functions_t){.write = on_write, .close = on_close});
    if (!file) {
        (void)on_close(table);
    }
    return file;
}
