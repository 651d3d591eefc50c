# Where Grafana finds the dashboard in the profile "monitoring" of docker-compose.yml.
apiVersion: 1
providers:
  - name: kvd
    type: file
    options:
      path: /etc/grafana/dashboards
