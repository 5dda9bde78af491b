{{- if .Values.ingress.enabled }}
{{- if not .Values.ingress.hosts }}
{{- fail "ingress.hosts must have at least one entry, such as {host: nomad-exporter.example.org} (got none)" }}
{{- end }}
{{- $defaultPath := (include "nomad-exporter.web" . | fromJson).routePrefix | default "/" }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "nomad-exporter.metadata" (list . "" nil) | nindent 2 }}
  {{- with .Values.ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .Values.ingress.tls }}
  tls:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    {{- range .Values.ingress.hosts }}
    - host: {{ quote .host }}
      http:
        paths:
          {{- range .paths | default (list (dict "path" $defaultPath)) }}
          - path: {{ quote .path }}
            pathType: {{ .pathType | default "Prefix" }}
            backend:
              service:
                name: {{ include "nomad-exporter.fullname" $ | quote }}
                port: {name: http}
          {{- end }}
    {{- end }}
{{- end -}}
