# Values of the second of two releases that divide the clients; first-half.yml has those of the other release.
# Pass this file after your own values.
# "Divide the clients among several exporters" in docs/reference/deployment.md has the commands.

config:
  # This list replaces the one in your values. Copy your entries here, and give each of them the filter.
  discover:
    - address: https://10.0.0.1:4646
      filter: ID matches "^[89a-f]"
  # The first release reads the jobs.
  poll: {jobs: false}

# The rules merge only exporters with the same label job. By default, each release would have its own.
# If your values have relabelings below `endpoint`, copy them into this file.
# Helm replaces a list instead of merging it.
serviceMonitor: &one-scrape-job
  endpoint:
    relabelings: [{targetLabel: job, replacement: nomad-exporter}]
podMonitor: *one-scrape-job

# The alerts and the dashboards of the first release cover both exporters.
prometheusRule: {enabled: false}
dashboards: {enabled: false}

# Both exporters list all servers, but Prometheus must scrape the telemetry of each server only once.
scrapeConfig:
  spec:
    relabelings: [{sourceLabels: [__meta_nomad_role], regex: client, action: keep}]

resources:
  requests: {cpu: 1, memory: 1Gi}
