# Add this file to the configuration of every Nomad agent, so that Prometheus can scrape Nomad's own telemetry.
# An agent reads it only when it starts. Restart one server at a time.
telemetry {
  prometheus_metrics         = true
  publish_node_metrics       = true # CPU, memory and disks of a client
  publish_allocation_metrics = true # CPU and memory of each task
}
