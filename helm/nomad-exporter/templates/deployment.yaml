{{- $web := include "nomad-exporter.web" . | fromJson -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "nomad-exporter.metadata" (list . "" nil) | nindent 2 }}
spec:
  {{- /* The function `default` would replace a user's 0. */}}
  replicas: {{ kindIs "invalid" .Values.replicaCount | ternary 1 .Values.replicaCount }}
  selector:
    matchLabels:
      {{- include "nomad-exporter.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "nomad-exporter.labels" (list . .Values.podLabels) | nindent 8 }}
      {{- /* No checksum of the configuration: the exporter reloads it. */}}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "nomad-exporter.pod" . | nindent 6 }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        - labelSelector:
            matchLabels:
              {{- include "nomad-exporter.selectorLabels" $ | nindent 14 }}
          {{- omit . "labelSelector" | toYaml | nindent 10 }}
        {{- end }}
      {{- end }}
      containers:
        - name: nomad-exporter
          {{- include "nomad-exporter.container" . | nindent 10 }}
          args:
            - --config.file=/config/nomad-exporter.yml
            - --config.auto-reload
            {{- with .Values.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: http, containerPort: {{ $web.port }}}
          {{- include "nomad-exporter.probes" . | nindent 10 }}
          lifecycle:
            # The Service sends requests to a Pod for a moment after the Pod has been told to stop, so keep answering.
            # The action `sleep` would need Kubernetes 1.30.
            preStop:
              exec: {command: [sleep, "5"]}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end -}}
