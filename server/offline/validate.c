#include "server/offline/validate.h"

#include "server/machine/commands/requests.h"
#include "server/machine/state/settings.h"
#include "server/machine/store/protect/prefixes.h"

int kv_offline_validate(const Kv__Request *request, struct kv_error *ret_error)
{
    return kv_command_validate(request, kv_machine_settings_loosest(), ret_error);
}

bool kv_offline_can_protect(size_t n_prefixes, size_t size_bytes)
{
    return n_prefixes <= KV_PROTECTED_MAX && size_bytes <= KV_PROTECTED_BYTES_MAX;
}
