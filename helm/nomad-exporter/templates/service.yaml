apiVersion: v1
kind: Service
metadata:
  {{- include "nomad-exporter.metadata" (list . "" nil) | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  ports:
    - {name: http, port: {{ .Values.service.port }}, targetPort: http}
  selector:
    {{- include "nomad-exporter.selectorLabels" . | nindent 4 -}}
