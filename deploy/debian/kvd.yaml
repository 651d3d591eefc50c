# As installed: one node that serves only this host.
#
# For a cluster, change this file before the first start, because that start fixes the first members.
# /usr/share/doc/kvd/examples/kvd.yaml is the file of a node of three.
#
# Every option and its default: kvd --help
# Check a change: kvd --config /etc/kvd/kvd.yaml --check-config
node-id: 1
# kvd.service can write only here and in /var/log/kvd.
data-dir: /var/lib/kvd
client-listen: 127.0.0.1:4700
peer-listen: 127.0.0.1:4701
http-listen: 127.0.0.1:4702
redis-listen: 127.0.0.1:4703
