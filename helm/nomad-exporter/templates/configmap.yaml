{{- if not .Values.configSecret }}
{{- if not (or .Values.config.discover .Values.config.agents) }}
{{- fail "config.discover must have the address of one agent, such as {address: \"http://10.0.0.1:4646\"}, or config.agents must list the Nomad agents to monitor" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "nomad-exporter.metadata" (list . "" nil) | nindent 2 }}
data:
  nomad-exporter.yml: |
    {{- toYaml (empty .Values.config.discover | ternary (omit .Values.config "discover") .Values.config) | nindent 4 }}
{{- end -}}
