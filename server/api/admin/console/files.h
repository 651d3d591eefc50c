/* The files of the folder page/. embed.cmake makes their table at build time. */
#ifndef KV_CONSOLE_FILES_H
#define KV_CONSOLE_FILES_H

#include <stddef.h>

struct kv_console_file {
    const char *name; /* NULL: the end of the table */
    const char *type; /* for Content-Type */
    const unsigned char *data;
    size_t size;
};

extern const struct kv_console_file kv_console_files[];

#endif
