{{/*
Values that had another name in an earlier release. Both names work, and the current name takes precedence.
So a current name must have an empty default in values.yaml: a template cannot tell a default from the user's choice.
*/}}

{{/* The number of exporters. The former name is `replicas`. The function `default` would replace a user's 0. */}}
{{- define "nomad-exporter.replicaCount" -}}
{{- if not (kindIs "invalid" .Values.replicaCount) }}
  {{- .Values.replicaCount }}
{{- else if not (kindIs "invalid" .Values.replicas) }}
  {{- .Values.replicas }}
{{- else }}
  {{- 1 }}
{{- end }}
{{- end }}

{{/* The labels of an object of the operator; call with its values. The former name is `labels`. */}}
{{- define "nomad-exporter.additionalLabels" -}}
{{- mergeOverwrite (dict) (.labels | default dict) .additionalLabels | toJson }}
{{- end }}
