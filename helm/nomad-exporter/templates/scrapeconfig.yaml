{{- with .Values.scrapeConfig }}
{{- if .enabled }}
{{- $values := . }}
{{- $spec := deepCopy (.spec | default dict) }}
{{- range $key, $_ := pick $spec "authorization" "basicAuth" "oauth2" }}
{{- fail (printf "scrapeConfig.spec.%s: Nomad asks for no token there, and Prometheus would send it to every agent" $key) }}
{{- end }}
{{- range $key, $_ := pick $spec "httpSDConfigs" "tlsConfig" }}
{{- fail (printf "scrapeConfig.spec.%s: the chart sets this field; TLS belongs in scrapeConfig.tlsConfig" $key) }}
{{- end }}
{{- include "nomad-exporter.setActions" $spec }}
{{- $prefix := (include "nomad-exporter.web" $ | fromJson).routePrefix }}
{{- $exporter := printf "http://%s.%s.svc:%v%s" (include "nomad-exporter.fullname" $) $.Release.Namespace $.Values.service.port $prefix }}
{{- /* Each role in each region has its own name in the certificates, so it needs its own ScrapeConfig. */}}
{{- range $region := .regions }}
{{- range $role := list "server" "client" }}
---
apiVersion: monitoring.coreos.com/v1alpha1
kind: ScrapeConfig
metadata:
  {{- $suffix := regexReplaceAll "[^a-z0-9]" (printf "-%s-%ss" $region $role | lower) "-" }}
  {{- include "nomad-exporter.metadata" (list $ $suffix $values.additionalLabels) | nindent 2 }}
spec:
  httpSDConfigs:
    - url: {{ printf "%s/sd?role=%s" $exporter $role | quote }}
  {{- /* Replaces the token of the scrape class. The operator would fill in an authorization without credentials. */}}
  authorization:
    credentials:
      name: {{ printf "%s-empty-token" (include "nomad-exporter.fullname" $) | quote }}
      key: token
  tlsConfig:
    {{- merge (deepCopy (default dict $values.tlsConfig)) (dict "serverName" (printf "%s.%s.nomad" $role $region)) | toYaml | nindent 4 }}
  relabelings:
    {{- if gt (len $values.regions) 1 }}
    - {sourceLabels: [__meta_nomad_region], regex: {{ regexQuoteMeta $region | quote }}, action: keep}
    {{- end }}
    - {sourceLabels: [__meta_nomad_agent], targetLabel: agent, action: replace}
    - {sourceLabels: [__meta_nomad_cluster], targetLabel: nomad_cluster, action: replace}
    - {sourceLabels: [__meta_nomad_region], targetLabel: nomad_region, action: replace}
    {{- with $spec.relabelings }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with omit $spec "relabelings" }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}
