#!/bin/sh
# Runs kvctl apply with the arguments, once the cluster serves. SHARDS names the StatefulSet of each
# shard. The Job's deadline ends all waits.
set -eu

if ! kvctl apply --help >/dev/null 2>&1; then
    echo "apply.document needs an image of 0.13.0 or newer: change image.tag" >&2
    exit 1
fi
# Another Job adds the shards, and copies only a part of the settings to them.
for name in $SHARDS; do
    echo "waiting until $name is a shard"
    until kvctl shard list --output json | grep -qF ".$name-peers."; do
        sleep 1
    done
done
until kvctl apply "$@"; do
    code=$?
    case $code in
    3 | 5) sleep 1 ;; # the nodes start, or an upgrade replaces them
    *) exit "$code" ;;
    esac
done
