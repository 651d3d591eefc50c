#!/bin/sh
# Starts the node of this pod. The arguments are further options of kvd.
#
# A pod with an empty volume names all pods as first members. So a new cluster begins only if all
# volumes are empty. If another pod has a cluster, the option rejoin makes this one join it.
set -eu
name=${POD_NAME%-*}
id=$((${POD_NAME##*-} + 1))
data=$KVD_DATA_DIR
volume=${data%/*}

# An overlay of the plain manifests may name the members itself.
[ -z "${KVD_MEMBERS:-}" ] || exec kvd --node-id "$id" "$@"

fail() {
    echo "$POD_NAME: $*" >&2
    exit 1
}

address() {
    echo "$name-$(($1 - 1)).$name-peers:4701"
}

if [ -e "$data/removed" ]; then
    # The container restarts between the removal and the end of its pod. Only a later pod may join.
    if [ "$(cat "$volume/pod")" = "$POD_UID" ] || [ "$id" -gt "$REPLICAS" ]; then
        fail "this node was removed from the cluster. To add it again, delete the pod"
    fi
    [ "$REPLICAS" -gt 1 ] || fail "this node was removed, and no other pod is left: raise replicas"
    echo "$POD_NAME: this node was removed earlier; its files move to $volume/removed" >&2
    rm -rf "$volume/removed"
    mv "$data" "$volume/removed"
fi
# A node must also start on a full volume.
echo "$POD_UID" >"$volume/pod" || true

if [ ! -e "$data/meta" ]; then
    [ ! -e "$volume/restoring" ] || fail "the restore has not finished: uninstall, and repeat it"
    [ "$id" -le "$REPLICAS" ] ||
        fail "the cluster has $REPLICAS nodes: change replicas with helm, not with kubectl scale"
    rm -f "$volume/founders"
fi

if [ -e "$data/joining" ]; then
    others=
    for each in $(seq "$REPLICAS"); do
        [ "$each" = "$id" ] || others=$others${others:+,}$(address "$each")
    done
    exec kvd --join "${others:-$(address "$id")}" --peer-address "$(address "$id")" "$@"
fi

# A first member keeps the list with which it began, whatever size the cluster has now.
founders=$REPLICAS
if [ -s "$volume/founders" ]; then
    read -r founders <"$volume/founders"
else
    echo "$founders" >"$volume/founders" || true
fi
members=
for each in $(seq "$founders"); do
    members=$members${members:+,}$each=$(address "$each")
done
exec kvd --node-id "$id" --members "$members" "$@"
