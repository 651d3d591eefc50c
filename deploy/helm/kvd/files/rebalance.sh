#!/bin/sh
# Makes shards of the clusters in the arguments, and evens out the slots. KVCTL_ENDPOINTS is shard 1.
# The Job runs this after settings.sh.
set -eu

is_new=$IS_INSTALL
for endpoints in "$KVCTL_ENDPOINTS" "$@"; do
    until kvctl --endpoints "$endpoints" health; do
        sleep 1
    done
    # A rollback repeats the Job of the installation. By then an empty shard 1 has lost its data,
    # and must not claim all slots.
    status=$(kvctl --endpoints "$endpoints" status --output json)
    if echo "$status" | grep -q '"shard": *[1-9]'; then
        is_new=false
    fi
done
[ "$is_new" = false ] || kvctl shard init
for endpoints; do
    kvctl shard add "$endpoints"
done
# The moves may need a higher data-limit.
apply_settings
exec kvctl shard rebalance
