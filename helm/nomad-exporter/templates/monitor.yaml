{{- if and .Values.serviceMonitor.enabled .Values.podMonitor.enabled }}
{{- fail "enable serviceMonitor or podMonitor, not both: Prometheus would scrape each exporter twice" }}
{{- end }}
{{- $kinds := dict "ServiceMonitor" (list .Values.serviceMonitor "endpoints") "PodMonitor" (list .Values.podMonitor "podMetricsEndpoints") }}
{{- range $kind, $monitor := $kinds }}
{{- with index $monitor 0 }}
{{- if .enabled }}
{{- $endpoint := deepCopy (.endpoint | default dict) }}
{{- include "nomad-exporter.setActions" $endpoint }}
{{- if not (hasKey $endpoint "port") }}
  {{- $_ := set $endpoint "port" "http" }}
{{- end }}
{{- /* Otherwise a label of the target, such as role, would replace ours, by which rules and dashboards select. */}}
{{- if not (hasKey $endpoint "honorLabels") }}
  {{- $_ := set $endpoint "honorLabels" true }}
{{- end }}
{{- $metricsPath := (include "nomad-exporter.web" $ | fromJson).metricsPath }}
{{- if ne $metricsPath "/metrics" }}
  {{- $_ := set $endpoint "path" ($endpoint.path | default $metricsPath) }}
{{- end }}
{{- with .interval }}
  {{- $_ := set $endpoint "interval" . }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: {{ $kind }}
metadata:
  {{- include "nomad-exporter.metadata" (list $ "" .additionalLabels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "nomad-exporter.selectorLabels" $ | nindent 6 }}
  {{ index $monitor 1 }}:
    {{- list $endpoint | toYaml | nindent 4 }}
{{- end }}
{{- end }}
{{- end -}}
