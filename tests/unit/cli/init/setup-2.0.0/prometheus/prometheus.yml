# Written by nomad-exporter init. Relative paths start at the directory of this file.
# If you already run Prometheus, copy the scrape jobs into your own file.
# Then add THIS_DIRECTORY/*.rules.yml to your rule_files.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [nomad-jobs.rules.yml, nomad-workloads.rules.yml, nomad.rules.yml]

alerting:
  alertmanagers:
  - static_configs:
    - targets: ['localhost:9093']

# The first scrape job is the exporter. The others get Nomad's own telemetry from the agents that the exporter lists.
# That telemetry is off by default. These jobs have no targets until you switch it on.
# If only some agents of a region have it, the others get up == 0.
# Keep the labels agent, nomad_cluster and nomad_region, because the rules and the dashboards need them.
# Add no ACL token. Nomad serves its telemetry without a token, and Prometheus would send it to every target.
scrape_configs:
  - job_name: nomad
    honor_labels: true
    scheme: http
    metrics_path: /nomad/metrics
    static_configs:
    - targets: ['exporter.example.org:9441']
  - job_name: nomad-servers
    http_sd_configs:
    - url: http://exporter.example.org:9441/nomad/sd?role=server
    tls_config:
      ca_file: /etc/nomad-exporter/nomad-agent-ca.pem
      cert_file: /etc/nomad-exporter/global-cli-nomad.pem
      key_file: /etc/nomad-exporter/global-cli-nomad-key.pem
      server_name: server.global.nomad
    relabel_configs:
    - source_labels: [__meta_nomad_agent]
      target_label: agent
    - source_labels: [__meta_nomad_cluster]
      target_label: nomad_cluster
    - source_labels: [__meta_nomad_region]
      target_label: nomad_region
  - job_name: nomad-clients
    http_sd_configs:
    - url: http://exporter.example.org:9441/nomad/sd?role=client
    tls_config:
      ca_file: /etc/nomad-exporter/nomad-agent-ca.pem
      cert_file: /etc/nomad-exporter/global-cli-nomad.pem
      key_file: /etc/nomad-exporter/global-cli-nomad-key.pem
      server_name: client.global.nomad
    relabel_configs:
    - source_labels: [__meta_nomad_agent]
      target_label: agent
    - source_labels: [__meta_nomad_cluster]
      target_label: nomad_cluster
    - source_labels: [__meta_nomad_region]
      target_label: nomad_region
