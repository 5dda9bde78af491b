# Prometheus with the rules for nomad-exporter: prometheus --config.file=examples/prometheus.yml
# Relative paths start at the directory of this file. docs/reference/prometheus.md explains each part.

# Intervals of up to a minute work, too, but alerts then fire later.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

scrape_configs:
  # The exporter. If a second exporter monitors the same agents, add it to this list.
  - job_name: nomad
    # Otherwise a label of the target, such as role, would replace the exporter's label of that name.
    honor_labels: true
    # A lower global limit would fail the scrape as soon as a fault begins, because a remedy is a long label.
    label_value_length_limit: 4096
    static_configs:
      - targets: ["localhost:9441"]

  # Nomad's own telemetry, from every agent. Until you switch it on, this job has no targets.
  # docs/reference/prometheus.md has the agents' settings, and the scrape jobs for TLS.
  # Add no ACL token: Nomad serves its telemetry without one, and Prometheus would send the token to every target.
  - job_name: nomad-agents
    http_sd_configs:
      - url: http://localhost:9441/sd
    # The rules and the dashboards need these three labels.
    relabel_configs:
      - {source_labels: [__meta_nomad_agent], target_label: agent}
      - {source_labels: [__meta_nomad_cluster], target_label: nomad_cluster}
      - {source_labels: [__meta_nomad_region], target_label: nomad_region}

rule_files:
  - ../prometheus/nomad.rules.yml
  - ../prometheus/nomad-jobs.rules.yml
  - ../prometheus/nomad-workloads.rules.yml

# prometheus/alertmanager.yml is an example for this Alertmanager. Nobody is notified until you fill in its receivers.
alerting:
  alertmanagers:
    - static_configs:
        - targets: ["localhost:9093"]
