#include "client/kvctl/cli/screen.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum {
    WIDTH_MAX = 10000,    /* of the variable COLUMNS */
    WIDTH_DEFAULT = 80,   /* of a terminal that has no size, such as a serial line */
    TEXT_WIDTH_MAX = 110, /* longer lines are hard to read */
};

size_t kvctl_table_width(FILE *file)
{
    const char *text = getenv("COLUMNS");
    struct winsize size;
    int64_t width;

    if (text && kvctl_parse_number(text, 1, WIDTH_MAX, &width)) {
        return (size_t)width;
    }
    return ioctl(fileno(file), TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}

size_t kvctl_screen_width(FILE *file)
{
    size_t width;

    if (!isatty(fileno(file))) {
        return 0;
    }
    width = kvctl_table_width(file);
    return width == 0 ? WIDTH_DEFAULT : width < TEXT_WIDTH_MAX ? width : TEXT_WIDTH_MAX;
}

void kvctl_print_wrapped(FILE *file, const char *text, size_t column, size_t indent)
{
    const size_t width = kvctl_screen_width(file);

    if (width == 0) {
        fprintf(file, "%s\n", text);
        return;
    }
    for (size_t gap = 0; *text; text += gap) {
        const size_t size = strcspn(text, " \n");

        if (gap > 0 && column + gap + size > width) {
            fputc('\n', file);
            column = 0;
            gap = indent;
        }
        fprintf(file, "%*s%.*s", (int)gap, "", (int)size, text);
        column += gap + size;
        text += size;
        if (text[0] == '\n' && (text[1] == '\n' || text[1] == ' ')) {
            for (; *text == '\n'; text++) {
                fputc('\n', file);
            }
            column = 0;
        }
        gap = strspn(text, " \n");
    }
    fputc('\n', file);
}

const char *kvctl_rounded_size(uint64_t bytes, char ret_text[KV_AMOUNT_TEXT_BYTES])
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    double value = (double)bytes;
    size_t unit = 0;

    for (; value >= 999.5; unit++) {
        value /= 1024;
    }
    snprintf(
        ret_text, KV_AMOUNT_TEXT_BYTES, "%.*f %s", unit > 0 && value < 9.95, value, units[unit]);
    return ret_text;
}
