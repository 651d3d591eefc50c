# Three nodes: docker-compose -f deploy/docker-compose.yml up -d --build
# From this machine: kvctl --endpoints 127.0.0.1:4700,127.0.0.1:4710,127.0.0.1:4720 health
# Metrics and health: http://127.0.0.1:4702/metrics, and on 4712 and 4722.
# The console: http://127.0.0.1:4702/console/. KVD_CONSOLE_EDIT=true lets it edit strings.
# Ports are published on 127.0.0.1 alone, since a new cluster has no users: KVD_PUBLISH=ADDRESS publishes them elsewhere.
# Clients on this machine that use the member list need KVD_CLIENT_ADDRESS_1=127.0.0.1:4700, and
# likewise _2 and _3: see docs/operations/containers.md.
# Each node has 1 GiB of memory: KVD_MEMORY=8g gives it more.
# docker-compose.tls.yml adds TLS. "--profile monitoring" adds Prometheus, and Grafana at http://127.0.0.1:3000.
# The nodes know one another by host name, so a container may come back with another address.

x-node: &node
  image: kvd
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 30s
  # The first start derives max-data-bytes from this limit. Without one, each node would count on
  # all memory of the host.
  mem_limit: ${KVD_MEMORY:-1g}
  environment: &environment
    KVD_CLUSTER: compose
    KVD_MEMBERS: 1=node1:4701,2=node2:4701,3=node3:4701
    # A container with an empty volume takes the place of its lost member.
    KVD_REJOIN: "true"
    # The console needs no login only while the ports are published on loopback.
    KVD_HTTP_PUBLISHED_ON: ${KVD_PUBLISH:-127.0.0.1}
    KVD_CONSOLE_EDIT: ${KVD_CONSOLE_EDIT:-false}

services:
  node1:
    <<: *node
    build:
      context: ..
      dockerfile: deploy/Dockerfile
      args:
        DEBIAN_MIRROR: ${DEBIAN_MIRROR:-}
    hostname: node1
    environment:
      <<: *environment
      KVD_NODE_ID: 1
      KVD_CLIENT_ADDRESS: ${KVD_CLIENT_ADDRESS_1:-node1:4700}
      KVD_REDIS_ADDRESS: ${KVD_REDIS_ADDRESS_1:-}
    ports:
      - "${KVD_PUBLISH:-127.0.0.1}:${KVD_PORT_1:-4700}:4700"
      - "${KVD_PUBLISH:-127.0.0.1}:${KVD_HTTP_PORT_1:-4702}:4702"
      - "${KVD_PUBLISH:-127.0.0.1}:${KVD_REDIS_PORT_1:-4703}:4703"
    volumes: ["node1:/var/lib/kvd"]
  node2:
    <<: *node
    depends_on: [node1]
    hostname: node2
    environment:
      <<: *environment
      KVD_NODE_ID: 2
      KVD_CLIENT_ADDRESS: ${KVD_CLIENT_ADDRESS_2:-node2:4700}
      KVD_REDIS_ADDRESS: ${KVD_REDIS_ADDRESS_2:-}
    ports:
      - "${KVD_PUBLISH:-127.0.0.1}:${KVD_PORT_2:-4710}:4700"
      - "${KVD_PUBLISH:-127.0.0.1}:${KVD_HTTP_PORT_2:-4712}:4702"
      - "${KVD_PUBLISH:-127.0.0.1}:${KVD_REDIS_PORT_2:-4713}:4703"
    volumes: ["node2:/var/lib/kvd"]
  node3:
    <<: *node
    depends_on: [node1]
    hostname: node3
    environment:
      <<: *environment
      KVD_NODE_ID: 3
      KVD_CLIENT_ADDRESS: ${KVD_CLIENT_ADDRESS_3:-node3:4700}
      KVD_REDIS_ADDRESS: ${KVD_REDIS_ADDRESS_3:-}
    ports:
      - "${KVD_PUBLISH:-127.0.0.1}:${KVD_PORT_3:-4720}:4700"
      - "${KVD_PUBLISH:-127.0.0.1}:${KVD_HTTP_PORT_3:-4722}:4702"
      - "${KVD_PUBLISH:-127.0.0.1}:${KVD_REDIS_PORT_3:-4723}:4703"
    volumes: ["node3:/var/lib/kvd"]

  # For a host without kvctl: docker compose run --rm kvctl status
  kvctl:
    profiles: [kvctl]
    image: kvd
    pull_policy: never
    entrypoint: [kvctl]
    init: true
    healthcheck: {disable: true}
    environment:
      KVCTL_ENDPOINTS: node1:4700,node2:4700,node3:4700
    # The caller's directory. To write there, add --user "$(id -u):$(id -g)" after "run".
    volumes: [{type: bind, source: "${PWD:-..}", target: /host}]
    working_dir: /host

  prometheus:
    profiles: [monitoring]
    image: prom/prometheus:v2.53.3
    restart: unless-stopped
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
    ports: ["127.0.0.1:${KVD_PROMETHEUS_PORT:-9090}:9090"]
    volumes:
      - ./monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./prometheus/kvd.rules.yml:/etc/prometheus/kvd.rules.yml:ro
      - prometheus:/prometheus
  grafana:
    profiles: [monitoring]
    image: grafana/grafana:11.4.0
    restart: unless-stopped
    depends_on: [prometheus]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/kvd.json
    ports: ["127.0.0.1:${KVD_GRAFANA_PORT:-3000}:3000"]
    volumes:
      - ./monitoring/datasource.yml:/etc/grafana/provisioning/datasources/kvd.yml:ro
      - ./monitoring/dashboards.yml:/etc/grafana/provisioning/dashboards/kvd.yml:ro
      - ./grafana/kvd.json:/etc/grafana/dashboards/kvd.json:ro

volumes:
  prometheus:
  node1:
  node2:
  node3:
