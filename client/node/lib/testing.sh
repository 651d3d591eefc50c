#!/bin/sh
# Runs kvd, whose command line is the arguments, on free ports and in a temporary folder.
#
# When the node serves, prints its ports and its folder, and closes standard output. Otherwise
# prints the reason. The end of standard input ends the node and deletes the folder. The kernel
# closes that pipe when the test process dies, so also SIGKILL leaves nothing.
#
# The packages for Python and Node.js have equal copies of this file.
exec 2>&1
if ! command -v "$1" >/dev/null; then
    printf '%s\n' "$1 was not found: install the server kvd, which runs on Linux,"
    echo "and put it on PATH, or pass its path as the option 'program'"
    exit 1
fi

node='' folder=''
trap 'kill -s KILL $node 2>/dev/null; wait 2>/dev/null; rm -rf "$folder"' EXIT
trap 'exit 1' HUP INT PIPE TERM
folder=$(mktemp -d "${TMPDIR:-/tmp}/kvd-test-XXXXXX") || exit 1

free=127.0.0.1:0
program=$1
shift
"$program" --wal-segment-size 20MiB "$@" --log-level info \
    --data-dir "$folder/data" --ports-file "$folder/ports" \
    --client-listen $free --peer-listen $free --http-listen $free --redis-listen $free \
    >"$folder/log" 2>&1 &
node=$!

tries=3000
until grep -qs -e ' kvd serving ' -e '"event":"serving"' "$folder/log"; do
    if ! kill -0 $node 2>/dev/null; then
        echo "kvd has exited:"
    elif [ $((tries -= 1)) -eq 0 ]; then
        echo "kvd does not serve after a minute:"
    else
        sleep 0.02
        continue
    fi
    tail -n 20 "$folder/log"
    exit 1
done

cat "$folder/ports"
printf %s "$folder"
exec >/dev/null 2>&1
read -r _
