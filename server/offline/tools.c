#include "server/offline/tools.h"

#include "server/offline/export.h"
#include "server/offline/inspect.h"
#include "server/offline/recover.h"
#include "server/offline/restore.h"

#include <string.h>

static const struct {
    const char *name;
    int (*run)(int argc, char *const *argv);
} tools[] = {
    {"inspect", kv_inspect_main},
    {"restore", kv_restore_main},
    {"recover", kv_recover_main},
    {"export", kv_export_main},
};

int kv_tools_main(int argc, char *const *argv)
{
    for (size_t i = 0; argc > 1 && i < sizeof tools / sizeof tools[0]; i++) {
        if (strcmp(argv[1], tools[i].name) == 0) {
            return tools[i].run(argc - 2, argv + 2);
        }
    }
    return -1;
}
