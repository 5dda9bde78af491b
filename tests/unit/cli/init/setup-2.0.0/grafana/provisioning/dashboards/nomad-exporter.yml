# Grafana must be able to read this path. If you move the dashboards, change the path.
apiVersion: 1
providers:
- name: nomad-exporter
  folder: Nomad
  options:
    path: /etc/nomad-exporter/setup/grafana/dashboards
