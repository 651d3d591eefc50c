# TLS for the three nodes of docker-compose.yml, with a CA for development:
#   docker-compose -f deploy/docker-compose.yml build
#   docker-compose -f deploy/docker-compose.yml -f deploy/docker-compose.tls.yml up -d
#   docker-compose -f deploy/docker-compose.yml exec -T node1 cat /etc/kvd/tls/ca.pem >ca.pem
#   kvctl --ca ca.pem --endpoints 127.0.0.1:4700,127.0.0.1:4710,127.0.0.1:4720 health
# The certificates name nodeN, localhost and 127.0.0.1. KVD_CERT_NAMES="NAME..." adds more names.

x-node: &node
  depends_on:
    certs:
      condition: service_completed_successfully
  environment:
    KVD_TLS: require
    KVD_PEER_TLS: require
    KVD_TLS_CERT: /etc/kvd/tls/node.pem
    KVD_TLS_KEY: /etc/kvd/tls/node.key
    KVD_TLS_CA: /etc/kvd/tls/ca.pem
    KVD_TLS_CRL: /etc/kvd/tls/crl.pem

services:
  certs:
    image: kvd
    pull_policy: never
    # New volumes belong to root.
    user: root
    network_mode: none
    entrypoint: ["/usr/local/lib/kvd/certs", "/certs", "3"]
    environment:
      KVD_CERT_NAMES: ${KVD_CERT_NAMES:-}
    healthcheck:
      disable: true
    volumes: ["ca:/certs/ca", "tls1:/certs/node1", "tls2:/certs/node2", "tls3:/certs/node3"]
  node1:
    <<: *node
    volumes: ["tls1:/etc/kvd/tls:ro"]
  node2:
    <<: *node
    volumes: ["tls2:/etc/kvd/tls:ro"]
  node3:
    <<: *node
    volumes: ["tls3:/etc/kvd/tls:ro"]
  kvctl:
    environment:
      KVCTL_CA: /etc/kvd/tls/ca.pem
    volumes: ["tls1:/etc/kvd/tls:ro"]

volumes:
  ca:
  tls1:
  tls2:
  tls3:
