{{- $values := .Values.podDisruptionBudget | default dict }}
{{- /* An exporter that is not ready serves nobody, so it may be evicted. */}}
{{- $spec := dict "unhealthyPodEvictionPolicy" "AlwaysAllow" }}
{{- /* Without values, only several exporters have a budget, because one exporter has no other to take over. */}}
{{- $isEnabled := gt (int .Values.replicaCount) 1 }}
{{- range $key, $value := omit $values "enabled" }}
  {{- /* A plain `if $value` would drop a user's 0. */}}
  {{- if not (or (kindIs "invalid" $value) (eq (toString $value) "")) }}
    {{- $_ := set $spec $key $value }}
    {{- $isEnabled = true }}
  {{- end }}
{{- end }}
{{- if kindIs "bool" $values.enabled }}
  {{- $isEnabled = $values.enabled }}
{{- end }}
{{- if $isEnabled }}
{{- $limits := pick $spec "minAvailable" "maxUnavailable" }}
{{- if gt (len $limits) 1 }}
  {{- fail "podDisruptionBudget must have either minAvailable or maxUnavailable (got both)" }}
{{- else if not $limits }}
  {{- $_ := set $spec "maxUnavailable" 1 }}
{{- end }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "nomad-exporter.metadata" (list . "" nil) | nindent 2 }}
spec:
  {{- toYaml $spec | nindent 2 }}
  selector:
    matchLabels:
      {{- include "nomad-exporter.selectorLabels" . | nindent 6 }}
{{- end -}}
