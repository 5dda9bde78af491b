{{/*
Where the exporter serves, according to its --web.* settings in extraArgs and extraEnv, as JSON.

port, probePort: the ports at which others reach the Pod. probePort is empty if there is no port for probes.
routePrefix, metricsPath: the prefix of all paths of the main port, and the whole path of the metrics.
externalUrl: the URL of links for people, or nothing. Like the prefix, it has no slash at its end.
*/}}
{{- define "nomad-exporter.web" -}}
{{- $external := include "nomad-exporter.webSetting" (list . "external-url") }}
{{- $authority := regexFind `^https?://[^/]+` $external }}
{{- $externalPath := trimPrefix $authority $external | include "nomad-exporter.plainPath" }}
{{- /* Every notification shows the link, so a password must not be part of it. */}}
{{- $origin := regexReplaceAll `//.*@` $authority "//" }}
{{- $externalUrl := "" }}
{{- /* nomad_exporter/config/parsers.py has the same pattern of a host. */}}
{{- if and (regexMatch `^https?://([A-Za-z0-9_.-]+|\[[0-9A-Fa-f:.]+\])(:[0-9]+)?$` $origin) $externalPath }}
  {{- $externalUrl = print $origin $externalPath | trimSuffix "/" }}
{{- end }}

{{- $prefix := include "nomad-exporter.webSetting" (list . "route-prefix") | default $externalPath }}
{{- $prefix = include "nomad-exporter.plainPath" $prefix | trimSuffix "/" }}
{{- $metrics := include "nomad-exporter.webSetting" (list . "telemetry-path") | default "/metrics" }}
{{- $metrics = include "nomad-exporter.plainPath" $metrics | default "/metrics" }}

{{- $ports := include "nomad-exporter.webPorts" (list . "listen-address") | fromJsonArray }}
{{- $port := "9441" }}
{{- /* Another container may be an authenticating proxy at port 9441, which the Service must not bypass. */}}
{{- $hasSidecar := not (empty .Values.extraContainers) }}
{{- range .Values.initContainers }}
  {{- if eq (get . "restartPolicy") "Always" }}
    {{- $hasSidecar = true }}
  {{- end }}
{{- end }}
{{- if and $ports (not (has $port $ports)) (not $hasSidecar) }}
  {{- $port = first $ports }}
{{- end }}
{{- $probePort := include "nomad-exporter.webPorts" (list . "probe-listen-address") | fromJsonArray | first | default "" }}

{{- dict "port" $port "probePort" $probePort "routePrefix" $prefix "metricsPath" (print $prefix $metrics) "externalUrl" $externalUrl | toJson }}
{{- end }}

{{/* A path as the exporter serves it, "/" for an empty text, or nothing if Kubernetes has yet to expand a $(VARIABLE). */}}
{{- define "nomad-exporter.plainPath" -}}
{{- if regexMatch `^(/[A-Za-z0-9._~-]+)*/?$` . }}
  {{- trimSuffix "/" . | default "/" }}
{{- end }}
{{- end }}

{{/* The ports of a setting's addresses that can be reached from outside the Pod, as JSON; call it like webValues. */}}
{{- define "nomad-exporter.webPorts" -}}
{{- $ports := list }}
{{- range $address := include "nomad-exporter.webValues" . | fromJsonArray }}
  {{- $port := splitList ":" $address | last }}
  {{- $isLocal := regexMatch `^(unix:|localhost:|127\.|\[::1\]:)` $address }}
  {{- if and (regexMatch `^[1-9][0-9]*$` $port) (not $isLocal) }}
    {{- $ports = append $ports $port }}
  {{- end }}
{{- end }}
{{- toJson $ports }}
{{- end }}

{{/* The value of a setting that has only one, or nothing; call it like webValues. */}}
{{- define "nomad-exporter.webSetting" -}}
{{- include "nomad-exporter.webValues" . | fromJsonArray | last | default "" }}
{{- end }}

{{/* The values of a setting, as JSON; call with a list of the root and the name of the flag without "--web.". */}}
{{- define "nomad-exporter.webValues" -}}
{{- include "nomad-exporter.flagValues" (list (index . 0) (print "web." (index . 1))) }}
{{- end }}

{{/*
The values of a setting in extraArgs or extraEnv, as JSON; call with a list of the root and the flag without "--".
As in the exporter, flags take precedence over the variable.
*/}}
{{- define "nomad-exporter.flagValues" -}}
{{- $root := index . 0 }}
{{- $flag := print "--" (index . 1) }}
{{- $variable := print "NOMAD_EXPORTER_" (regexReplaceAll `[.-]` (index . 1) "_" | upper) }}
{{- $ofVariable := list }}
{{- range $entry := $root.Values.extraEnv }}
  {{- if eq (toString $entry.name) $variable }}
    {{- $ofVariable = regexFindAll `\S+` ($entry.value | default "" | toString) -1 }}
  {{- end }}
{{- end }}
{{- $ofFlags := list }}
{{- $previous := "" }}
{{- range $argument := $root.Values.extraArgs }}
  {{- if eq $previous $flag }}
    {{- $ofFlags = append $ofFlags $argument }}
  {{- else if hasPrefix (print $flag "=") $argument }}
    {{- $ofFlags = append $ofFlags (trimPrefix (print $flag "=") $argument) }}
  {{- end }}
  {{- $previous = $argument }}
{{- end }}
{{- $ofFlags | default $ofVariable | toJson }}
{{- end }}

{{/* The URL of the first host of the Ingress, or nothing if that host does not lead to all pages of the exporter. */}}
{{- define "nomad-exporter.ingressUrl" -}}
{{- $ingress := .Values.ingress }}
{{- $prefix := (include "nomad-exporter.web" . | fromJson).routePrefix }}
{{- if and $ingress.enabled $ingress.hosts }}
  {{- $first := first $ingress.hosts }}
  {{- $hasAllPaths := empty $first.paths }}
  {{- range $first.paths }}
    {{- $isAbovePrefix := hasPrefix (print (trimSuffix "/" .path) "/") (print $prefix "/") }}
    {{- if and $isAbovePrefix (ne (get . "pathType") "Exact") }}
      {{- $hasAllPaths = true }}
    {{- end }}
  {{- end }}
  {{- if and $hasAllPaths (not (hasPrefix "*" $first.host)) }}
    {{- printf "%s://%s%s" (empty $ingress.tls | ternary "http" "https") $first.host $prefix }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The URL with which links for people begin, or nothing if they must use the address of a Pod. */}}
{{- define "nomad-exporter.linkUrl" -}}
{{- (include "nomad-exporter.web" . | fromJson).externalUrl | default (include "nomad-exporter.ingressUrl" .) }}
{{- end }}
