#!/bin/sh
# Restores the backup $1 into the volume of the first pod. start.sh reads the two files beside it.
# Further arguments are options of kvd restore.
set -eu
cd /var/lib/kvd
if [ -e data/meta ] && [ ! -e data/restoring ]; then
    echo "the volume of the first pod has data: delete its claim to restore" >&2
    exit 1
fi
# After a failure the pods must not begin an empty cluster.
touch restoring
echo 1 >founders
sync restoring founders
# Some shared folders cannot sync a directory. kvd restore warns of that.
sync . 2>/dev/null || sync -f .
if [ -n "${KVD_BACKUP_REMOTE:-}" ]; then
    if [ ! -e /usr/libexec/kvd-offsite ]; then
        echo "restore.remote needs an image of 0.12.0 or newer: change image.tag" >&2
        exit 1
    fi
    /usr/libexec/kvd-offsite fetch /backups "$BACKUP_NAME"
fi
# Its output explains a start without the chart.
kvd restore "$@" --data-dir data >/dev/null
rm restoring
echo "restored $1: to start the nodes, upgrade the release as its notes say"
