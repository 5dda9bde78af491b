{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "nomad-exporter.metadata" (list . "" nil) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "nomad-exporter.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        {{- toYaml .Values.networkPolicy.from | nindent 8 }}
      ports:
        - {port: http}
{{- end -}}
