#!/bin/sh
# Runs before Helm changes any object. A failure stops the upgrade or the rollback.
# OLD_* describe the running release, and NEW_* the wanted one.
#
# Most upgrades need no answer from the cluster, so they can repair one that is down.
set -eu

fail() {
    echo "$*" >&2
    exit 1
}

# Kubernetes replaces the pods from the last to the first, also while an earlier one is down.
check_rollout_keeps_quorum() {
    members=$(kvctl member list) || case $? in
    3) return 0 ;; # no node answers
    *) refuse_rollout "the members cannot be listed" ;;
    esac
    quorum=$(($(echo "$members" | grep -c ", voter") / 2 + 1))
    up=$(echo "$members" | grep -E ", voter(, leader)?\$") || true
    # A cluster without a quorum has none to lose.
    [ "$(echo "$up" | grep -c .)" -ge "$quorum" ] || return 0
    # The last pod must be ready again before the next one stops. So its state does not matter.
    others=$(echo "$up" | grep -vc ": peer $NAME-$((OLD_REPLICAS - 1))[.]") || true
    [ "$others" -lt "$quorum" ] || return 0
    echo "$members"
    refuse_rollout "a node is down, so the restart of another would lose the quorum"
}

refuse_rollout() {
    fail "$1. Repair that first. If this change is the repair, upgrade with" \
        "--set forceRollout=TEXT and a new TEXT, or roll back with --no-hooks"
}

[ -n "${OLD_REPLICAS:-}" ] || exit 0
[ "$NEW_REPLICAS" -gt 0 ] || fail "that revision only restores, and would stop the running cluster"
case $OLD_TLS-$NEW_TLS in
off-require | require-off) fail "the nodes would refuse each other: set tls.mode=allow first" ;;
esac
if [ "$OLD_TLS" = off ]; then
    unset KVCTL_CA
fi
# Helm keeps values, so only a changed forceRollout counts.
[ "${NEW_FORCE:-}" != "${OLD_FORCE:-}" ] || NEW_FORCE=
if [ -n "${OLD_CLIENT_CERT:-}" ]; then
    [ -e /run/kvd/client.crt ] || [ -n "${NEW_FORCE:-}" ] ||
        refuse_rollout "the running nodes require a certificate, and tls.clientSecret names none"
    export KVCTL_CERT=/run/kvd/client.crt KVCTL_KEY=/run/kvd/client.key
fi
if [ "$OLD_USERS-$NEW_USERS" = false-true ] && [ "$(kvctl auth status)" != on ]; then
    fail "rootPasswordSecret protects only a new cluster: add the user root with that password," \
        "and run kvctl auth on first"
fi
if [ "$SHARD" = 1 ] && [ -z "${OLD_SHARDS:-}" ] && [ "$NEW_SHARDS" -gt 0 ]; then
    kvctl shard list --output json | grep -q '"mode": *"on"' ||
        fail "shards may refuse what clients do today: run kvctl shard init, report and on first"
elif [ "$SHARD" = 1 ] && [ "$NEW_SHARDS" -lt "${OLD_SHARDS:-0}" ] && [ "$OLD_SHARDS" -gt 1 ]; then
    listed=$(kvctl shard list --output json) || fail "all shards must answer before one can go"
    for each in $(seq "$((NEW_SHARDS + 1))" "$OLD_SHARDS"); do
        case $listed in
        *".$NAME-s$each-peers."*) fail "$NAME-s$each is a shard: run kvctl shard remove first" ;;
        esac
    done
fi
if [ "$NEW_REPLICAS" -ge "$OLD_REPLICAS" ]; then
    if [ -n "${NEW_FORCE:-}" ]; then
        echo "forceRollout: the quorum is not checked"
    elif [ "$NEW_POD" != "${OLD_POD:-}" ] && [ "$OLD_REPLICAS" -gt 1 ]; then
        check_rollout_keeps_quorum
    fi
    exit 0
fi

# Members leave one at a time while their pods still run, so each step has a quorum.
stays=": peer $NAME-[0-$((NEW_REPLICAS - 1))][.]$NAME-peers:"
leaves=": peer $NAME-[$NEW_REPLICAS-9][.]$NAME-peers:"

# Prints the id of one member that must leave, and whose line has the word $1.
leaving() {
    echo "$members" | sed -n "s/^node \([0-9]*\)$leaves.*$1.*/\1/p" | tail -n 1
}

while true; do
    members=$(kvctl member list --timeout 30s)
    # The quorum may need the members that answer, so they leave last.
    id=$(leaving unreachable)
    id=${id:-$(leaving "")}
    [ -n "$id" ] || break
    voters=$(echo "$members" | grep -cE "$stays.*, voter(, leader)?\$") || true
    if [ "$voters" != "$NEW_REPLICAS" ] || ! kvctl health --timeout 30s; then
        echo "$members"
        fail "each of the $NEW_REPLICAS pods that stay must be a healthy voter: repair them first"
    fi
    echo "removing node $id"
    kvctl member remove "$id" --yes
done
echo "$members"
