{{/*
`helm upgrade --reuse-values` replaces values.yaml with the values of the installed release, and a template cannot read
values.yaml as a file. So every value that the first release did not have is repeated here, with the same default.

Do not repeat the older values. If one of them is missing, the user has removed it with `null`.
*/}}
{{- define "nomad-exporter.addedValues" -}}
config:
  discover: []
serviceMonitor:
  additionalLabels: {}
  interval: ""
podMonitor:
  additionalLabels: {}
  interval: ""
scrapeConfig:
  enabled: false
  additionalLabels: {}
  regions: [global]
  tlsConfig: {}
  spec: {}
prometheusRule:
  additionalLabels: {}
  runbooks: ""
  ephemeralNodes:
    pools: []
    classes: []
  deprecatedRecords: true
  alertLabels: {}
  alerts: {}
startupProbe: {}
livenessProbe: {}
readinessProbe: {}
serviceAccount:
  create: false
  name: ""
  annotations: {}
  automountServiceAccountToken: false
replicaCount: null
service:
  port: 9441
ingress:
  enabled: false
  className: ""
  annotations: {}
  hosts: []
  tls: []
nameOverride: ""
{{- end }}

{{/* Add the missing values to .Values. Every template calls this first, so that the order of rendering does not matter. */}}
{{- define "nomad-exporter.setDefaults" -}}
{{- $defaults := include "nomad-exporter.addedValues" . | fromYaml }}
{{- include "nomad-exporter.setMissing" (list .Values $defaults) }}
{{- end }}

{{/*
Copy the keys that a map lacks from its defaults, at every depth. Call it with a list of the map and the defaults.
The function `merge` would also replace a user's `false`, 0 or empty list.
*/}}
{{- define "nomad-exporter.setMissing" -}}
{{- $values := index . 0 }}
{{- range $key, $default := index . 1 }}
  {{- if not (hasKey $values $key) }}
    {{- $_ := set $values $key $default }}
  {{- else if kindIs "map" $default }}
    {{- include "nomad-exporter.setMissing" (list (get $values $key) $default) }}
  {{- end }}
{{- end }}
{{- end }}
