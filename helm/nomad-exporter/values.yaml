# The README has examples for the alerts, the Ingress and Nomad's own telemetry.

# What to monitor

# Content of the exporter's configuration file, whose keys are in `docs/reference/configuration.md`.
# The exporter applies a change without a restart.
# It is stored in a ConfigMap, so the chart refuses tokens and passwords here.
config:
  defaults: {}
  #  cluster: production
  #  token_file: /secrets/nomad/token
  #  jobs_token_file: /secrets/nomad/jobs-token
  discover: []
  #  - {address: "https://10.0.0.1:4646"}
  agents: []
  #  - {name: server-1, address: "https://10.0.0.1:4646"}

# Names of the Secrets that hold your tokens, CAs and certificates. Each is mounted as the folder `/secrets/NAME`.
# The exporter reads a file again when it changes.
secrets: []

# Name of a Secret that holds the configuration file under the key `nomad-exporter.yml`.
# Use it instead of `config` if the file contains passwords.
configSecret: ""

# Prometheus and Grafana

serviceMonitor:
  # Create a ServiceMonitor for the Prometheus operator.
  enabled: false
  # Labels by which the operator selects the ServiceMonitor, such as `{release: kube-prometheus-stack}`.
  additionalLabels: {}
  # Time between two scrapes, such as `30s`. If it is empty, Prometheus uses its own default.
  interval: ""
  # Timeout of a scrape, such as `10s`. If it is longer than the interval, the operator ignores the monitor.
  scrapeTimeout: ""
  # Relabelings of the target, in the operator's format, such as `[{targetLabel: team, replacement: platform}]`.
  relabelings: []
  # Relabelings of the scraped series. An alert cannot fire if you drop a metric or a label that its rule reads.
  metricRelabelings: []
  # Longest value of a label that Prometheus accepts from the exporter, in bytes. With 0, Prometheus' global limit applies.
  # Below 2048, scrapes can fail as soon as a fault begins, because the texts of alerts are labels.
  labelValueLengthLimit: 4096
  # Namespace of the monitor. If it is empty, the monitor is in the release's namespace.
  # The operator reads the Secrets and ConfigMaps that `endpoint` names from the monitor's namespace, so create them there.
  # A Prometheus with `ignoreNamespaceSelectors` finds no exporter through a monitor in another namespace.
  namespace: ""
  # Additional fields of the monitor's endpoint, such as `scheme` and `basicAuth`.
  # `interval` and `scrapeTimeout` above take precedence. Relabelings in this value run after those above.
  endpoint: {}

# A PodMonitor instead of the ServiceMonitor, with the same keys. The chart refuses to create both.
# A PodMonitor's namespace is part of the label `job`, so a later change of `namespace` raises `NomadExporterDown` for a day.
podMonitor:
  enabled: false
  additionalLabels: {}
  interval: ""
  scrapeTimeout: ""
  relabelings: []
  metricRelabelings: []
  labelValueLengthLimit: 4096
  namespace: ""
  endpoint: {}

# Annotations of the Pods.
# If your Prometheus selects Pods by annotations, set `{prometheus.io/scrape: "true", prometheus.io/port: "9441"}`.
podAnnotations: {}

scrapeConfig:
  # Create ScrapeConfigs, so that Prometheus scrapes Nomad's own telemetry from every agent.
  # First read "Nomad's own telemetry" in the README.
  enabled: false
  # Labels by which the operator selects the ScrapeConfigs.
  additionalLabels: {}
  # Nomad regions of the agents. The list must not be empty.
  # If the agents use TLS, list every region, because the region is part of the name in their certificates.
  regions: [global]
  # TLS settings of the ScrapeConfigs. If the agents use TLS, set `ca`, `cert` and `keySecret`.
  # The default `serverName` is `server.REGION.nomad` for servers and `client.REGION.nomad` for clients.
  tlsConfig: {}
  # Additional fields of the ScrapeConfigs, such as `scrapeInterval` and `metricRelabelings`.
  # The chart refuses credentials here, because Prometheus would send them to every agent.
  spec: {}

prometheusRule:
  # Create a PrometheusRule with the project's alerts.
  enabled: false
  # Labels by which the operator selects the PrometheusRule.
  additionalLabels: {}
  # URL of the runbooks that the alerts and the dashboards link to, such as `https://wiki.example.org/nomad`.
  # If it is empty, they link to `/runbooks` at `--web.external-url`, at the Ingress, or else at an exporter.
  runbooks: ""
  # Labels to add to all alerts, such as `{namespace: monitoring}` for the route of a namespace.
  alertLabels: {}
  # Changes to individual alerts. Each key is the name of an alert.
  alerts: {}
  #  NomadVersionSkew: {enabled: false}
  #  NomadExporterDown: {labels: {team: platform}, critical: {for: 5m}}

dashboards:
  # Create a ConfigMap for each dashboard. The dashboard sidecar of Grafana's chart loads these ConfigMaps.
  enabled: false
  # Labels by which the sidecar selects the ConfigMaps.
  labels: {grafana_dashboard: "1"}
  # Annotations of the ConfigMaps, such as `{grafana_folder: Nomad}`.
  annotations: {}

# Container

image:
  # Name of the image, including your registry.
  repository: nomad-exporter
  # Tag of the image. If it is empty, the chart uses its `appVersion`.
  tag: ""
  # Digest of the image, such as `sha256:…`. A digest takes precedence over the tag.
  digest: ""
  # When to pull the image.
  pullPolicy: IfNotPresent

global:
  # Registry of the exporter's image, such as `mirror.example.org`. It replaces the registry in `image.repository`.
  # The images of `extraContainers` and `initContainers` stay as you write them.
  imageRegistry: ""

# Secrets with the credentials of the registry, such as `[{name: registry}]`.
imagePullSecrets: []

# Additional flags of the exporter, such as `--log.level=debug` and `--web.enable-lifecycle`.
extraArgs: []

# Additional environment variables, in the format of a container's `env`.
extraEnv: []

# Additional volumes, in the format of a Pod's `volumes`.
extraVolumes: []

# Mounts of the additional volumes, in the format of a container's `volumeMounts`.
extraVolumeMounts: []

# Additional containers in the exporter's Pod, such as an authenticating proxy.
extraContainers: []

# Init containers, in the format of a Pod's `initContainers`. They also run in the Pod of `helm test`.
initContainers: []

# CPU and memory of the exporter's container.
# The defaults fit a small cluster. For 300 clients and 1,000 jobs, request 192Mi.
# See `docs/reference/performance.md`.
resources:
  requests: {cpu: 100m, memory: 128Mi}

# Security context of the container.
# The defaults of this value and of `podSecurityContext` satisfy the Pod Security Standard `restricted`.
securityContext:
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
  readOnlyRootFilesystem: true

# Security context of the Pod.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}

# Changes to the exporter's own startup probe, which asks `/-/healthy`, such as `{failureThreshold: 150}`.
# The chart merges them into its probe. Another handler, such as `tcpSocket`, replaces `httpGet`.
startupProbe: {}

# Changes to the exporter's own liveness probe, which asks `/-/healthy`.
livenessProbe: {}

# Changes to the exporter's own readiness probe, which asks `/-/ready`.
readinessProbe: {}

serviceAccount:
  # Create a ServiceAccount for the Pods. The exporter needs no permissions in Kubernetes.
  create: false
  # Name of the Pods' ServiceAccount.
  # If it is empty, a created account has the name of the other objects. Without `create`, the Pods then use `default`.
  name: ""
  # Annotations of the created ServiceAccount.
  annotations: {}
  # Mount the account's token into the Pods, for example for a Vault agent.
  automountServiceAccountToken: false

# Scheduling

# Number of exporters. If it is not set, one exporter runs. Set 2 for a redundant pair.
# Each exporter polls every agent.
replicaCount: null

# PodDisruptionBudget of the exporters. By default, two or more exporters have a budget with `maxUnavailable: 1`.
# Set `minAvailable`, `maxUnavailable` or `unhealthyPodEvictionPolicy` to get your own budget, even for one exporter.
# `enabled: true` always creates a budget, and `enabled: false` never does.
# A budget that allows no eviction, such as `minAvailable: 1` for one exporter, blocks the drain of its Kubernetes node.
podDisruptionBudget: {}

# Constraints that spread the Pods over Kubernetes nodes or zones. The chart adds the `labelSelector`.
topologySpreadConstraints: []

# Labels of the Kubernetes nodes on which the Pods may run.
nodeSelector: {}

# Tolerations of the Pods.
tolerations: []

# Affinity rules of the Pods.
affinity: {}

# Priority class of the Pods.
priorityClassName: ""

# Network

service:
  # Type of the Service.
  type: ClusterIP
  # Port of the Service. It does not change the port of the Pods.
  port: 9441
  # Annotations of the Service.
  annotations: {}

ingress:
  # Create an Ingress for the status page.
  enabled: false
  # Name of the IngressClass. If it is empty, Kubernetes uses its default class.
  className: ""
  # Annotations of the Ingress.
  annotations: {}
  # Hosts of the Ingress, each with `host` and optionally `paths`. The default path is `/` or the route prefix, with the type `Prefix`.
  hosts: []
  # Certificates, in the format of an Ingress' `tls`.
  tls: []

networkPolicy:
  # Create a NetworkPolicy that restricts who may connect to the exporter. Outgoing connections are not restricted.
  enabled: false
  # Peers that may connect, in the format of a NetworkPolicy's `from`.
  # The default admits every Pod in the release's namespace.
  # If Prometheus or the ingress controller runs in another namespace, add it here.
  from: [{podSelector: {}}]

# Additional entries of the Pods' `/etc/hosts`, such as `[{ip: 10.0.0.1, hostnames: [nomad.example.org]}]`.
hostAliases: []

# Additional DNS settings of the Pods, with the keys `nameservers`, `searches` and `options`.
dnsConfig: {}

# Other objects

# Additional Kubernetes objects, each as a mapping or as a string of YAML. The chart adds no labels to them.
# Helm renders each as a template, so you can use `{{ .Release.Name }}`. To get a literal {{, write {{ `{{` }}.
extraManifests: []

# Names and labels

# Replacement for `nomad-exporter` in the names of the Kubernetes objects. It changes no label or selector.
nameOverride: ""

# Name of the Kubernetes objects. If it is empty, the chart derives the name from the name of the release.
fullnameOverride: ""

# Additional labels of every object except the Pod of `helm test`.
# An object's own labels, such as `podLabels` and `additionalLabels`, take precedence.
# No value changes `app.kubernetes.io/name` or `app.kubernetes.io/instance`, because the selectors use these labels.
commonLabels: {}

# Additional labels of the exporter's Pods.
podLabels: {}
