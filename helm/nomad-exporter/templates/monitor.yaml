{{- if and .Values.serviceMonitor.enabled .Values.podMonitor.enabled }}
{{- fail "enable serviceMonitor or podMonitor, not both: Prometheus would scrape each exporter twice" }}
{{- end }}
{{- $kinds := dict "ServiceMonitor" (list .Values.serviceMonitor "endpoints") "PodMonitor" (list .Values.podMonitor "podMetricsEndpoints") }}
{{- range $kind, $monitor := $kinds }}
{{- with index $monitor 0 }}
{{- if .enabled }}
{{- $endpoint := deepCopy (.endpoint | default dict) }}
{{- /* The endpoint's steps stay and come last, because examples/helm gives two releases the same label job there. */}}
{{- range $key, $steps := pick . "relabelings" "metricRelabelings" }}
  {{- if $steps }}
    {{- $_ := set $endpoint $key (concat (deepCopy $steps) (get $endpoint $key | default list)) }}
  {{- end }}
{{- end }}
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
{{- range $key, $duration := pick . "interval" "scrapeTimeout" }}
  {{- if $duration }}
    {{- $_ := set $endpoint $key $duration }}
  {{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: {{ $kind }}
metadata:
  name: {{ include "nomad-exporter.fullname" $ | quote }}
  namespace: {{ .namespace | default $.Release.Namespace | quote }}
  labels:
    {{- include "nomad-exporter.labels" (list $ .additionalLabels) | nindent 4 }}
spec:
  {{- /* By default, a monitor looks for targets only in its own namespace. */}}
  {{- if .namespace }}
  namespaceSelector:
    matchNames: [{{ $.Release.Namespace | quote }}]
  {{- end }}
  {{- if .labelValueLengthLimit }}
  labelValueLengthLimit: {{ int64 .labelValueLengthLimit }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "nomad-exporter.selectorLabels" $ | nindent 6 }}
  {{ index $monitor 1 }}:
    {{- list $endpoint | toYaml | nindent 4 }}
{{- end }}
{{- end }}
{{- end -}}
