{{/*
The probes are about the exporter itself. /health/live and /health/ready are about the agents: an agent that is down must
not take away the exporter that says so.
*/}}
{{- define "nomad-exporter.defaultProbes" -}}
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
{{- end }}

{{/* The probes, at the port and the prefix that the exporter's settings give, and with the changes of the values. */}}
{{- define "nomad-exporter.probes" -}}
{{- $web := include "nomad-exporter.web" . | fromJson }}
{{- $probes := include "nomad-exporter.defaultProbes" . | fromYaml }}
{{- range $name, $probe := $probes }}
  {{- $changes := get $.Values $name | default dict }}
  {{- /* The port for probes has no prefix and no TLS, so a probe with its own path or with HTTPS is meant for the main port. */}}
  {{- $request := $changes.httpGet | default dict }}
  {{- $isForMainPort := or $request.path (eq (get $request "scheme") "HTTPS") }}
  {{- if and $web.probePort (not $isForMainPort) }}
    {{- $_ := set $probe.httpGet "port" (atoi $web.probePort) }}
  {{- else }}
    {{- $_ := set $probe.httpGet "path" (print $web.routePrefix $probe.httpGet.path) }}
  {{- end }}
  {{- $_ := mergeOverwrite $probe $changes }}
  {{- /* Kubernetes refuses a probe with two handlers. */}}
  {{- if or $changes.exec $changes.tcpSocket $changes.grpc }}
    {{- $_ := unset $probe "httpGet" }}
  {{- end }}
{{- end }}
{{- toYaml $probes }}
{{- end }}
