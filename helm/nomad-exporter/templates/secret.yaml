{{- if .Values.scrapeConfig.enabled }}
# The token is empty on purpose. A ScrapeConfig that names no credentials inherits those of its scrape class, and
# Prometheus would send them to every Nomad agent.
apiVersion: v1
kind: Secret
metadata:
  {{- include "nomad-exporter.metadata" (list . "-empty-token" nil) | nindent 2 }}
data:
  token: ""
{{- end -}}
