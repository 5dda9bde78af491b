# Values of the first of two releases that divide the clients; second-half.yml has those of the other release.
# Pass this file after your own values.
# "Divide the clients among several exporters" in docs/reference/deployment.md has the commands.

config:
  # This list replaces the one in your values. Copy your entries here, and give each of them the filter.
  discover:
    - address: https://10.0.0.1:4646
      filter: ID matches "^[0-7]"

# The rules merge only exporters with the same label job. By default, each release would have its own.
# If your values have relabelings below `endpoint`, copy them into this file.
# Helm replaces a list instead of merging it.
serviceMonitor: &one-scrape-job
  endpoint:
    relabelings: [{targetLabel: job, replacement: nomad-exporter}]
podMonitor: *one-scrape-job

resources:
  requests: {cpu: 1, memory: 1Gi}
