/* Every option of kvctl, in the order of enum kvctl_option_id. The rows are in options/. */
#include "client/kvctl/cli/options.h"

const struct kvctl_option kvctl_options[] = {
/* clang-format off */
#include "client/kvctl/cli/options/global.h"
#include "client/kvctl/cli/options/general.h"
#include "client/kvctl/cli/options/access.h"
#include "client/kvctl/cli/options/types.h"
#include "client/kvctl/cli/options/operations.h"
    /* clang-format on */
};
const size_t kvctl_n_options = sizeof kvctl_options / sizeof kvctl_options[0];

const enum kvctl_option_id *const kvctl_connection_options = KVCTL_OPTIONS(KVCTL_ENDPOINTS,
                                                                           KVCTL_TLS,
                                                                           KVCTL_CA,
                                                                           KVCTL_CERT,
                                                                           KVCTL_KEY,
                                                                           KVCTL_SERVER_NAME,
                                                                           KVCTL_USER,
                                                                           KVCTL_PASSWORD_FILE,
                                                                           KVCTL_LOCAL_DIR,
                                                                           KVCTL_SHARD,
                                                                           KVCTL_DB);

bool kvctl_options_have(const enum kvctl_option_id *list, size_t id)
{
    while (list && *list != KVCTL_N_OPTIONS) {
        if (*list++ == id) {
            return true;
        }
    }
    return false;
}

bool kvctl_is_global_option(size_t id)
{
    return kvctl_options_have(kvctl_connection_options, id) ||
           kvctl_options_have(
               KVCTL_OPTIONS(
                   KVCTL_OUTPUT, KVCTL_TIMEOUT, KVCTL_SERIALIZABLE, KVCTL_HELP, KVCTL_LINES),
               id);
}
