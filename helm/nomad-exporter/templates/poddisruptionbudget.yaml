{{- /* One replica has no budget: a budget would block the drain of its node. */}}
{{- if gt (int .Values.replicaCount) 1 }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "nomad-exporter.metadata" (list . "" nil) | nindent 2 }}
spec:
  maxUnavailable: 1
  # An exporter that is not ready serves nobody, so it may be evicted.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "nomad-exporter.selectorLabels" . | nindent 6 }}
{{- end -}}
