{{- if .Values.dashboards.enabled }}
{{- include "nomad-exporter.requireFiles" (list . "dashboards" "files/grafana/*.json") }}
{{- $runbooks := .Values.prometheusRule.runbooks }}
{{- with include "nomad-exporter.linkUrl" . }}
  {{- $runbooks = $runbooks | default (printf "%s/runbooks" .) }}
{{- end }}
{{- $prefix := (include "nomad-exporter.web" . | fromJson).routePrefix }}
{{- range $path, $content := .Files.Glob "files/grafana/*.json" }}
{{- /* In the query for the link to the runbooks, $1 is the address of a Pod. */}}
{{- $dashboard := $content | toString | replace "http://$1/" (printf "http://$1%s/" $prefix) | fromJson }}
{{- with $runbooks }}
  {{- include "nomad-exporter.linkDashboard" (list $dashboard .) }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "nomad-exporter.metadata" (list $ (base $path | trimSuffix ".json" | printf "-%s") $.Values.dashboards.labels) | nindent 2 }}
  {{- with $.Values.dashboards.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  {{- /* Without white space: kubectl apply refuses objects above 256 KiB. */}}
  {{ base $path }}: {{ $dashboard | toRawJson | quote }}
{{- end }}
{{- end -}}
