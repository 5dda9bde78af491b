{{- include "nomad-exporter.setDefaults" . -}}
{{- if .Values.prometheusRule.enabled }}
{{- $labels := include "nomad-exporter.additionalLabels" .Values.prometheusRule | fromJson }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "nomad-exporter.metadata" (list . "" $labels) | nindent 2 }}
spec:
  {{- include "nomad-exporter.rules" . | nindent 2 }}
{{- end -}}
