#!/bin/sh
# Sets each line "NAME VALUE" of SETTINGS. One setting may depend on a later one, so a refusal does
# not stop the others, and Kubernetes repeats the Job.
apply_settings() {
    refused=
    while read -r name value; do
        [ -n "$name" ] || continue
        until kvctl config set -- "$name" "$value"; do
            case $? in
            3 | 5) sleep 1 ;; # no leader yet
            *)
                refused="$refused settings.$name"
                break
                ;;
            esac
        done
    done <<END
$SETTINGS
END
    [ -n "$refused" ] || return 0
    echo "not applied:$refused" >&2
    return 1
}
