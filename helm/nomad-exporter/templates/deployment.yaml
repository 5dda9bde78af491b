{{- include "nomad-exporter.setDefaults" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "nomad-exporter.metadata" (list . "" nil) | nindent 2 }}
spec:
  replicas: {{ include "nomad-exporter.replicaCount" . }}
  selector:
    matchLabels:
      {{- include "nomad-exporter.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "nomad-exporter.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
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
            - {name: http, containerPort: 9441}
          # About the exporter itself. /health/live and /health/ready are about the agents: an agent that is down must not
          # take away the exporter that says so.
          startupProbe:
            httpGet: {path: /-/healthy, port: http}
            timeoutSeconds: 5
            # On a busy node, the start can take longer than the liveness probe would wait.
            periodSeconds: 2
            failureThreshold: 90
            terminationGracePeriodSeconds: 2
          livenessProbe:
            httpGet: {path: /-/healthy, port: http}
            timeoutSeconds: 5
            # An exporter that hangs ignores SIGTERM, and would use up the Pod's 30 s.
            terminationGracePeriodSeconds: 2
          readinessProbe:
            httpGet: {path: /-/ready, port: http}
            timeoutSeconds: 5
            # The first probe may come before the first polls have ended, and a new Pod waits for the next.
            periodSeconds: 2
            failureThreshold: 15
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
