# Prometheus in the profile "monitoring" of docker-compose.yml.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [kvd.rules.yml]

scrape_configs:
  - job_name: kvd
    static_configs:
      - targets: ["node1:4702", "node2:4702", "node3:4702"]
