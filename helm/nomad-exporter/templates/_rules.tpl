{{/* The project's rules, with the changes of the values. They are never rendered: alerts have templates of their own. */}}
{{- define "nomad-exporter.rules" -}}
{{- $values := .Values.prometheusRule -}}
{{- $rules := .Files.Get "files/nomad.rules.yml" | fromYaml -}}
{{- $jobs := .Files.Get "files/nomad-jobs.rules.yml" | fromYaml -}}
{{- $workloads := .Files.Get "files/nomad-workloads.rules.yml" | fromYaml -}}
{{- $_ := set $rules "groups" (concat $rules.groups $jobs.groups $workloads.groups) -}}
{{- include "nomad-exporter.checkAlerts" (list $rules $values.alerts) -}}
{{- range $group := $rules.groups }}
  {{- $kept := list }}
  {{- range $rule := $group.rules }}
    {{- $isEnabled := true }}
    {{- if $rule.alert }}
      {{- /* From the general to the special: the last change counts. */}}
      {{- $ofAlert := get $values.alerts $rule.alert | default dict }}
      {{- $ofSeverity := get $ofAlert $rule.labels.severity | default dict }}
      {{- range $change := list (pick $values "runbooks") $ofAlert $ofSeverity }}
        {{- if hasKey $change "enabled" }}
          {{- $isEnabled = $change.enabled }}
        {{- end }}
        {{- with $change.for }}
          {{- $_ := set $rule "for" . }}
        {{- end }}
        {{- range $name, $value := $change.labels }}
          {{- $_ := set $rule.labels $name $value }}
        {{- end }}
        {{- with $change.severity }}
          {{- $_ := set $rule.labels "severity" . }}
        {{- end }}
        {{- with $change.runbooks }}
          {{- $link := regexReplaceAllLiteral "(?s)^.*#" $rule.annotations.runbook_url (printf "%s#" .) }}
          {{- $_ := set $rule.annotations "runbook_url" $link }}
        {{- end }}
      {{- end }}
    {{- end }}
    {{- if $isEnabled }}
      {{- $kept = append $kept $rule }}
    {{- end }}
  {{- end }}
  {{- $_ := set $group "rules" $kept }}
{{- end }}
{{- toYaml $rules }}
{{- end }}

{{/* Refuse changes of unknown alerts and severities; call with a list of the rules and the changes. */}}
{{- define "nomad-exporter.checkAlerts" -}}
{{- $severities := dict }}
{{- range $group := (index . 0).groups }}
  {{- range $rule := $group.rules }}
    {{- if $rule.alert }}
      {{- $_ := set $severities $rule.alert (append (get $severities $rule.alert | default list) $rule.labels.severity) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- range $alert, $change := index . 1 }}
  {{- if not (hasKey $severities $alert) }}
    {{- fail (printf "prometheusRule.alerts: unknown alert %q (known: %s)" $alert (keys $severities | sortAlpha | join ", ")) }}
  {{- end }}
  {{- $known := concat (get $severities $alert) (list "enabled" "for" "labels" "runbooks" "severity") }}
  {{- range $key, $_ := $change }}
    {{- if not (has $key $known) }}
      {{- fail (printf "prometheusRule.alerts.%s: unknown severity or key %q (known: %s)" $alert $key (join ", " $known)) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
