# Prometheus with the rules for nomad-exporter: prometheus --config.file=examples/prometheus.yml
# Relative paths start at the directory of this file.

global:
  scrape_interval: 15s
  evaluation_interval: 15s

scrape_configs:
  - job_name: nomad
    static_configs:
      - targets: ["localhost:9441"]

  # Nomad's own telemetry on every agent, without TLS; docs/prometheus.md has the jobs for TLS, and the agents' settings.
  # Add no token: Nomad asks for none there, and Prometheus would send it to every address in the list.
  - job_name: nomad-agents
    http_sd_configs:
      - url: http://localhost:9441/sd
    relabel_configs:
      - {source_labels: [__meta_nomad_agent], target_label: agent}
      - {source_labels: [__meta_nomad_cluster], target_label: nomad_cluster}
      - {source_labels: [__meta_nomad_region], target_label: nomad_region}

rule_files:
  - ../prometheus/nomad.rules.yml
  - ../prometheus/nomad-jobs.rules.yml
  - ../prometheus/nomad-workloads.rules.yml

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["localhost:9093"]
