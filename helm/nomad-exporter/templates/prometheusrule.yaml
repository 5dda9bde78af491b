{{- if .Values.prometheusRule.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "nomad-exporter.metadata" (list . "" .Values.prometheusRule.additionalLabels) | nindent 2 }}
spec:
  {{- include "nomad-exporter.rules" . | nindent 2 }}
{{- end -}}
