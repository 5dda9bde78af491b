{{/* Every template ends with "-}}", which drops the last line break: Helm 4 would keep it, and Helm 3 would not. */}}

{{/* The name of all objects: the release and the chart, unless the release already has the chart's name. */}}
{{- define "nomad-exporter.fullname" -}}
{{- $release := .Release.Name | replace "." "-" -}}
{{- $chart := .Values.nameOverride | default .Chart.Name -}}
{{- $name := contains $chart $release | ternary $release (printf "%s-%s" $release $chart) -}}
{{- /* The name of a Service begins with a letter, that of a release may begin with a digit. */}}
{{- $name = regexMatch "^[0-9]" $name | ternary (printf "%s-%s" $chart $release) $name -}}
{{- .Values.fullnameOverride | default $name | trunc 63 | trimSuffix "-" -}}
{{- end }}

{{/* The name of the Pods' ServiceAccount, or nothing for the default of the namespace. */}}
{{- define "nomad-exporter.serviceAccountName" -}}
{{- if .Values.serviceAccount.name }}
  {{- .Values.serviceAccount.name }}
{{- else if .Values.serviceAccount.create }}
  {{- include "nomad-exporter.fullname" . }}
{{- end }}
{{- end }}

{{/* These labels ignore nameOverride, because the selector of a Deployment cannot be changed. */}}
{{- define "nomad-exporter.selectorLabels" -}}
app.kubernetes.io/name: {{ .Chart.Name | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/*
The labels of an object or a Pod; call with a list of the root and its own labels.
They are merged, because Flux and Kustomize refuse a mapping that has a key twice. A later source wins.
The selector's labels come last, so that no value can separate the Pods from their Deployment and Service.
*/}}
{{- define "nomad-exporter.labels" -}}
{{- $root := index . 0 }}
{{- $labels := dict "app.kubernetes.io/version" $root.Chart.AppVersion "app.kubernetes.io/managed-by" $root.Release.Service }}
{{- $_ := set $labels "helm.sh/chart" (printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_") }}
{{- $selector := include "nomad-exporter.selectorLabels" $root | fromYaml }}
{{- range $source := list $root.Values.commonLabels (index . 1) $selector }}
  {{- range $name, $value := $source }}
    {{- $_ := set $labels $name $value }}
  {{- end }}
{{- end }}
{{- toYaml $labels }}
{{- end }}

{{/* Metadata of an object; call with a list of the root, a suffix of the name, and more labels. */}}
{{- define "nomad-exporter.metadata" -}}
{{- $root := index . 0 -}}
name: {{ printf "%s%s" (include "nomad-exporter.fullname" $root) (index . 1) | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "nomad-exporter.labels" (list $root (index . 2)) | nindent 2 }}
{{- end }}

{{/*
Give each relabeling of an endpoint or of a ScrapeConfig's spec an action; call with a copy of those values.
The operator's CRDs would fill in that default, and Argo CD with server-side apply would then always see a difference.
*/}}
{{- define "nomad-exporter.setActions" -}}
{{- range $relabelings := pick . "relabelings" "metricRelabelings" }}
  {{- range $relabelings }}
    {{- if kindIs "map" . }}
      {{- $_ := set . "action" (.action | default "replace") }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "nomad-exporter.image" -}}
{{- $image := .Values.image }}
{{- $repository := $image.repository }}
{{- $registry := (.Values.global | default dict).imageRegistry | default "" | trimSuffix "/" }}
{{- /* A registry may have a path, which a repository that already begins with it must not get twice. */}}
{{- if and $registry (not (hasPrefix (print $registry "/") $repository)) }}
  {{- /* As for container runtimes, the first part is a registry if it has a dot or a port, or is localhost. */}}
  {{- $path := regexReplaceAll `^([^/]*[.:][^/]*|localhost)/` $repository "" }}
  {{- $repository = printf "%s/%s" $registry $path }}
{{- end }}
{{- if $image.digest }}
  {{- printf "%s@%s" $repository $image.digest }}
{{- else }}
  {{- printf "%s:%s" $repository ($image.tag | default .Chart.AppVersion) }}
{{- end }}
{{- end }}

{{/* What the exporter and the test have in common: image, environment, mounts. */}}
{{- define "nomad-exporter.container" -}}
image: {{ include "nomad-exporter.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- with .Values.extraEnv }}
env:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
volumeMounts:
  - {name: config, mountPath: /config, readOnly: true}
  {{- range $index, $name := .Values.secrets }}
  - {name: secret-{{ $index }}, mountPath: {{ printf "/secrets/%s" $name | quote }}, readOnly: true}
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* What their Pods have in common. Volumes are mounted as folders: a file mounted with subPath never changes. */}}
{{- define "nomad-exporter.pod" -}}
automountServiceAccountToken: {{ .Values.serviceAccount.automountServiceAccountToken }}
{{- with include "nomad-exporter.serviceAccountName" . }}
serviceAccountName: {{ quote . }}
{{- end }}
# Variables such as NOMAD_EXPORTER_PORT would look like settings.
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- /* The test also needs the init containers, because they may write the credentials into a volume. */}}
{{- range $key := list "nodeSelector" "tolerations" "affinity" "priorityClassName" "hostAliases" "dnsConfig" "initContainers" }}
{{- with index $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
volumes:
  - name: config
    {{- if .Values.configSecret }}
    secret: {secretName: {{ .Values.configSecret | quote }}}
    {{- else }}
    configMap: {name: {{ include "nomad-exporter.fullname" . | quote }}}
    {{- end }}
  {{- range $index, $name := .Values.secrets }}
  - name: secret-{{ $index }}
    secret: {secretName: {{ $name | quote }}}
  {{- end }}
  {{- with .Values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/*
Refuse a feature whose files the chart lacks; call with a list of the root, the feature and the pattern of its files.
The folders in files/ are symbolic links, which some tools drop or turn into text files.
*/}}
{{- define "nomad-exporter.requireFiles" -}}
{{- $root := index . 0 }}
{{- $feature := index . 1 }}
{{- $pattern := index . 2 }}
{{- if not ($root.Files.Glob $pattern) }}
  {{- $problem := printf "%s.enabled needs %s in the chart (got no such file)." $feature $pattern }}
  {{- $cause := printf "The symbolic link %s was lost, as happens with core.symlinks=false in git, or with a GitRepository of Flux." (dir $pattern) }}
  {{- $remedy := "Install the packaged chart of a release, or clone with `git clone --config core.symlinks=true`." }}
  {{- fail (printf "%s %s %s" $problem $cause $remedy) }}
{{- end }}
{{- end }}
