# The chart's default values as released in 0.1.0. Never change this file.
config:
  defaults: {}
  agents: []
secrets: []
configSecret: ""
serviceMonitor:
  enabled: false
  labels: {}
  endpoint: {}
podMonitor:
  enabled: false
  labels: {}
  endpoint: {}
podAnnotations: {}
prometheusRule:
  enabled: false
  labels: {}
dashboards:
  enabled: false
  labels: {grafana_dashboard: "1"}
  annotations: {}
image:
  repository: nomad-exporter
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
resources:
  requests: {cpu: 10m, memory: 64Mi}
securityContext:
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
  readOnlyRootFilesystem: true
podSecurityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
replicas: 1
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
service:
  type: ClusterIP
  annotations: {}
networkPolicy:
  enabled: false
  from: [{podSelector: {}}]
fullnameOverride: ""
commonLabels: {}
podLabels: {}
