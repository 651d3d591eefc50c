#include "client/kvctl/kvctl.h"
#include "common/standard.h"

#include <signal.h>

int main(int argc, char **argv)
{
    int code;

    kv_standard_streams_open();
    /* A reader that went away shows as a failed write. */
    signal(SIGPIPE, SIG_IGN);
    code = kvctl_main(argc, (const char *const *)argv, stdout, stderr);
    kvctl_interrupt_pass(code);
    return code;
}
