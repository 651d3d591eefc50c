#include "common/assert.h"
#include "common/log.h"

#include <stdlib.h>

enum { EXIT_FAULT = 6 };

void kv_assert_failed(const char *expression, const char *file, int line)
{
    kv_log_say("kvd: assertion failed: %s (%s:%d). This is a bug in kvd; please report this line.",
               expression,
               file,
               line);
    abort();
}

void kv_out_of_memory(const char *what)
{
    kv_log_say(
        "kvd: out of memory: there is none left for %s. This node ends; what was acknowledged is "
        "on disk. Give the machine more memory, or let the store hold less (kvctl config set "
        "data-limit), and start kvd again.",
        what);
    kv_log_exit(EXIT_FAULT);
}
