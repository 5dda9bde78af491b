# The comments are the descriptions in the README, which `make docs` writes.

# What to monitor

# The exporter's configuration file; its keys are those of [the exporter](../../docs/configuration.md#many-agents). A change is applied without a restart.
config:
  defaults: {}
  #  cluster: production
  #  token_file: /secrets/nomad/token
  #  jobs_token_file: /secrets/nomad-jobs/token
  discover: []
  #  - {address: "https://10.0.0.1:4646"}
  agents: []
  #  - {name: server-1, address: "https://10.0.0.1:4646"}

# Names of Secrets with tokens, CAs and certificates, mounted as the folders `/secrets/NAME`. Changed files are read again.
secrets: []

# Name of a Secret with the configuration file under the key `nomad-exporter.yml`, in place of `config`; for a file with passwords.
configSecret: ""

# Prometheus and Grafana

serviceMonitor:
  # Create a ServiceMonitor for the Prometheus operator.
  enabled: false
  # Labels by which the operator selects it, such as `{release: kube-prometheus-stack}`.
  labels: {}
  # More fields of the endpoint, such as `interval` and `metricRelabelings`.
  endpoint: {}

podMonitor:
  # Create a PodMonitor instead.
  enabled: false
  # Labels by which the operator selects it.
  labels: {}
  # More fields of the endpoint.
  endpoint: {}

# Annotations of the Pods, such as `{prometheus.io/scrape: "true", prometheus.io/port: "9441"}` for a Prometheus that selects Pods by them.
podAnnotations: {}

scrapeConfig:
  # Create ScrapeConfigs that lead Prometheus to [Nomad's own telemetry](#jobs-and-nodes) on every agent.
  enabled: false
  # Labels by which the operator selects them.
  labels: {}
  # With TLS, all regions of the agents, as in the names of their certificates.
  regions: [global]
  # With TLS, `ca`, `cert` and `keySecret` as in a ScrapeConfig; `serverName` is that of each role by default.
  tlsConfig: {}
  # More fields, such as `scrapeInterval` and `metricRelabelings`. Credentials are refused: every agent would receive them.
  spec: {}

prometheusRule:
  # Create a PrometheusRule with [the project's alerts](../../docs/runbooks.md).
  enabled: false
  # Labels by which the operator selects it.
  labels: {}
  # Address of the runbooks in the links of all alerts, such as `https://wiki.example.org/nomad`; that of the rules if empty.
  runbooks: ""
  ephemeralNodes:
    # Names of the node pools whose machines are [expected to vanish](#spot-and-autoscaled-clients), such as `[spot]`.
    pools: []
    # Names of the node classes whose machines are expected to vanish.
    classes: []
  # [Changes of alerts](#alerts) by the name of the alert.
  alerts: {}
  #  NomadVersionSkew: {enabled: false}
  #  NomadExporterDown: {labels: {team: platform}, critical: {for: 5m}}

dashboards:
  # Create a ConfigMap for each dashboard, for the sidecar of Grafana's chart.
  enabled: false
  # Labels by which the sidecar selects them.
  labels: {grafana_dashboard: "1"}
  # Annotations, such as `{grafana_folder: Nomad}`.
  annotations: {}

# Container

image:
  # Image, with your registry.
  repository: nomad-exporter
  # Tag; the version of the exporter if empty.
  tag: ""
  # Digest, such as `sha256:…`; takes precedence over the tag.
  digest: ""
  # When to pull the image.
  pullPolicy: IfNotPresent

# Secrets with the credentials of the registry, such as `[{name: registry}]`.
imagePullSecrets: []

# More flags, such as `--log.level=debug` and `--web.enable-lifecycle`.
extraArgs: []

# More environment variables, as in a container.
extraEnv: []

# More volumes, as in a Pod.
extraVolumes: []

# Mounts of these volumes, as in a container.
extraVolumeMounts: []

# More containers, such as a proxy that authenticates.
extraContainers: []

# CPU and memory, as in a container. An exporter of one agent uses 45 MB.
resources:
  requests: {cpu: 10m, memory: 64Mi}

# Security context of the container. With that of the Pod, it satisfies the Pod Security Standard `restricted`.
securityContext:
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
  readOnlyRootFilesystem: true

# Security context of the Pod.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}

# Scheduling

# Number of exporters; 2 for a [pair](../../docs/install.md#which-layout), of which each polls every agent.
replicas: 1

# Spread of a pair over nodes or zones, as in a Pod; the label selector is added.
topologySpreadConstraints: []

# Labels of the nodes to run on.
nodeSelector: {}

# Tolerations, as in a Pod.
tolerations: []

# Affinity, as in a Pod.
affinity: {}

# Priority class of the Pods.
priorityClassName: ""

# Network

service:
  # Type of the Service, whose port is 9441.
  type: ClusterIP
  # Annotations of the Service.
  annotations: {}

networkPolicy:
  # Restrict who may connect to the exporter. What the exporter may connect to stays open.
  enabled: false
  # Peers that may connect, as in a NetworkPolicy; every Pod of the namespace by default.
  from: [{podSelector: {}}]

# Names and labels

# Full name of the objects, in place of one made from the name of the release.
fullnameOverride: ""

# Labels of every object.
commonLabels: {}

# More labels of the Pods.
podLabels: {}
