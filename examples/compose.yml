# Exporter, Prometheus with our rules, Alertmanager and Grafana with our dashboards:
#
#   docker compose --file examples/compose.yml up
#
# Grafana is on port 3000, Prometheus on 9090, Alertmanager on 9093 and the exporter on 9441, all on this machine only.
# The exporter monitors a simulated cluster, which has a page to break it on port 14640. For your own cluster, replace
# the command by the one in the comment, and name one agent in examples/discover.yml.

services:
  exporter:
    image: nomad-exporter
    build: ..
    command: [demo, --host=0.0.0.0]
    # command: [--config.file=/checkout/examples/discover.yml]
    volumes: &checkout ["..:/checkout:ro"]
    # The other containers share the network of this one, so all find each other on localhost, as without containers.
    ports:
      - 127.0.0.1:3000:3000
      - 127.0.0.1:9090:9090
      - 127.0.0.1:9093:9093
      - 127.0.0.1:9441:9441
      - 127.0.0.1:14640:14640

  prometheus:
    image: prom/prometheus:v3.5.0
    command: [--config.file=/checkout/examples/prometheus.yml, --storage.tsdb.path=/prometheus]
    network_mode: service:exporter
    volumes: *checkout

  alertmanager:
    image: prom/alertmanager:v0.28.1
    command: [--config.file=/checkout/prometheus/alertmanager.yml, --storage.path=/alertmanager]
    network_mode: service:exporter
    volumes: *checkout

  grafana:
    image: grafana/grafana:12.1.1
    environment:
      GF_PATHS_PROVISIONING: /checkout/examples/grafana
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /checkout/grafana/nomad-fleet.json
      DASHBOARDS: /checkout/grafana
    network_mode: service:exporter
    volumes: *checkout
