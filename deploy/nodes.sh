# Shared by deploy/up and deploy/down: where the local nodes live and which process is whose.
# The portable archive has them as kvd-up and kvd-down, so they need no more than BusyBox.
# shellcheck shell=dash disable=SC2034

ROOT=$(CDPATH='' cd -- "$HERE/.." && pwd -P)
if [ -d "$ROOT/lib/kvd" ]; then
    BUILDS=no UP=kvd-up DOWN=kvd-down DOCS=$ROOT/share/doc/kvd
    KVD=$ROOT/bin/kvd KVCTL=$ROOT/bin/kvctl
else
    BUILDS=yes UP=deploy/up DOWN=deploy/down DOCS=docs
    KVD=$ROOT/build/release/server/kvd KVCTL=$ROOT/build/release/client/kvctl
fi
HOST=127.0.0.1
# Nodes are ten ports apart: client, peer, http and redis port of a node follow one another.
PORT_STEP=10
# With shards the nodes are numbered through: shard 2 begins with node NODES + 1.
SHARD_PORT_STEP=100

fail() {
    printf '%s: %s\n' "${0##*/}" "$*" >&2
    exit 1
}

# The absolute path of a directory that may not exist yet.
absolute() {
    local parent
    [ -n "$1" ] || fail "--data needs a directory"
    if [ -e "$1" ] || [ "$1" = . ]; then
        readlink -f -- "$1"
        return
    fi
    parent=$(absolute "$(dirname -- "$1")")
    case $(basename -- "$1") in
    .) printf '%s\n' "$parent" ;;
    ..) dirname -- "$parent" ;;
    *) printf '%s/%s\n' "${parent%/}" "$(basename -- "$1")" ;;
    esac
}

uptime_s() {
    cut -d . -f 1 /proc/uptime
}

node_dir() {
    if [ "$1" = controller ]; then
        printf '%s/controller\n' "$DIR"
    else
        printf '%s/node%d\n' "$DIR" "$1"
    fi
}

client_port() {
    local shard=$((($1 - 1) / NODES))
    echo $((PORT + shard * SHARD_PORT_STEP + ($1 - 1) % NODES * PORT_STEP))
}

# Prints the pid of node $1 if it runs. A pid file may be stale and its number may be another
# process's by now: only a kvd that was started with this node's data directory counts. The
# controller is known by its working directory.
running_pid() {
    local dir pid argument
    dir=$(node_dir "$1")
    pid=$(cat "$dir/pid" 2>/dev/null) || return 1
    case $pid in '' | *[!0-9]*) return 1 ;; esac
    argument=--data-dir=$dir/data
    if [ "$1" = controller ]; then
        [ "/proc/$pid/cwd" -ef "$dir" ] || return 1
        argument=controller
    fi
    # A zombie has ended; its command line is empty.
    tr '\0' '\n' <"/proc/$pid/cmdline" | grep -qxF -e "$argument" && echo "$pid"
} 2>/dev/null
