# A node of a cluster of three. Every option and its default: kvd --help; check with kvd --config FILE --check-config
# (docs/operations/configuration.md).
node-id: 1
cluster: production
members: 1=node1.example:4701,2=node2.example:4701,3=node3.example:4701
data-dir: /var/lib/kvd
client-listen: 0.0.0.0:4700
client-address: node1.example:4700
peer-listen: 0.0.0.0:4701
http-listen: 127.0.0.1:4702
redis-listen: 127.0.0.1:4703
log-level: info
# TLS for clients and between the nodes (docs/operations/peer-tls.md).
#tls: require
#peer-tls: require
#tls-cert: /etc/kvd/tls/node-1.pem
#tls-key: /etc/kvd/tls/node-1.key
#tls-ca: /etc/kvd/tls/ca.pem
#tls-crl: /etc/kvd/tls/crl.pem
