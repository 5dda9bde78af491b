{{/*
One line for each change in prometheusRule that can lose an alert, or send it to the wrong receiver.
nomad_exporter/cli/init/side_effects.py has the same warnings for `nomad-exporter init`, and explains the tables.
The lifetimes are a copy of LOOK_BACKS in nomad_exporter/problems/alerts/table.py.
*/}}
{{- define "nomad-exporter.sideEffects" -}}
{{- $identifying := list "alertname" "cluster" "job" "instance" "nomad_cluster" "nomad_region" "agent" "member" "nomad_namespace" "nomad_job" "task_group" "task" "driver" "disk" "cause" "reason" "source" "filter" "kind" "role" }}
{{- $lifetimes := dict "NomadTaskOutOfMemory" "1h" "NomadAllocationsFailing" "70m" "NomadClientsNotPolled" "1d" "NomadExporterDown" "1d" "NomadServerExportersDown" "1d" "NomadJobsUnread" "1d" }}
{{- $urgency := dict "info" 0 "warning" 1 "critical" 2 }}
{{- $jobsOfSeverity := dict "critical" "the critical jobs" "warning" "the jobs that are not critical" }}
{{- $aboutLabel := "%s: the label %s tells alerts apart. With a fixed value, the rule can fail, and Alertmanager can group or hide the wrong alerts. Use another name." }}
{{- $lines := list }}

{{- range $label, $_ := .Values.prometheusRule.alertLabels }}
  {{- if has $label $identifying }}
    {{- $lines = append $lines (printf $aboutLabel "alertLabels" $label) }}
  {{- end }}
{{- end }}

{{- /* The rules after the changes. */}}
{{- $alerts := list }}
{{- $enabledNames := list }}
{{- range $group := (include "nomad-exporter.rules" . | fromYaml).groups }}
  {{- range $rule := $group.rules }}
    {{- with $name := $rule.alert }}
      {{- $severity := $rule.labels.severity }}
      {{- $enabledNames = append $enabledNames $name }}
      {{- $alerts = append $alerts (dict "alertname" $name "severity" $severity "urgency" (dig $severity $urgency.warning $urgency)) }}
      {{- if not (hasKey $urgency $severity) }}
        {{- $lines = append $lines (printf "%s: our alertmanager.yml has no route for the severity %s, so the alert goes to the receiver of warnings. Use critical, warning or info in lower case, or add a route." $name $severity) }}
      {{- end }}
      {{- with $lifetime := get $lifetimes $name }}
        {{- if ge (include "nomad-exporter.toSeconds" ($rule.for | default "0s") | int64) (include "nomad-exporter.toSeconds" $lifetime | int64) }}
          {{- $lines = append $lines (printf "%s: the rule looks back for only %s, so with for: %s it may never fire. Choose a shorter time." $name $lifetime $rule.for) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* The rules as they are shipped, each with its change. */}}
{{- $knownNames := list }}
{{- range $path, $_ := .Files.Glob "files/prometheus/*.rules.yml" }}
  {{- range $group := ($.Files.Get $path | fromYaml).groups }}
    {{- range $rule := $group.rules }}
      {{- $knownNames = append $knownNames $rule.alert }}
      {{- if has $rule.alert $enabledNames }}
        {{- $severity := $rule.labels.severity }}
        {{- $ofAlert := get (default dict $.Values.prometheusRule.alerts) $rule.alert | default dict }}
        {{- $ofSeverity := get $ofAlert $severity | default dict }}
        {{- $isEnabled := dig "enabled" (dig "enabled" true $ofAlert) $ofSeverity }}
        {{- if $isEnabled }}
          {{- range $label := keys ($ofAlert.labels | default dict) ($ofSeverity.labels | default dict) }}
            {{- if has $label $identifying }}
              {{- $lines = append $lines (printf $aboutLabel $rule.alert $label) }}
            {{- end }}
          {{- end }}
        {{- else if regexMatch "(Job|Deployment)[A-Z]" $rule.alert }}
          {{- $lines = append $lines (printf "%s: the %s rule is switched off, so %s never raise this alert. To choose which jobs page you, keep both rules, and set config.verdict.critical_jobs." $rule.alert $severity (get $jobsOfSeverity $severity)) }}
        {{- else }}
          {{- $lines = append $lines (printf "%s: the %s rule is switched off. The other rule has a different condition, so check in the runbook that it covers what you need." $rule.alert $severity) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{- range $name, $_ := .Values.prometheusRule.alerts }}
  {{- if not (has $name $knownNames) }}
    {{- $lines = append $lines (printf "%s: no alert of this release has that name, so its changes are ignored." $name) }}
  {{- end }}
{{- end }}

{{- /* The alerts that hide alerts with a higher severity. */}}
{{- $inhibitRules := (.Files.Get "files/prometheus/alertmanager.yml" | fromYaml).inhibit_rules }}
{{- range $source := $alerts }}
  {{- $hidden := list }}
  {{- range $rule := $inhibitRules }}
    {{- if and (not (has "severity" $rule.equal)) (include "nomad-exporter.canMatch" (list $source $rule.source_matchers)) }}
      {{- range $target := $alerts }}
        {{- if and (lt $source.urgency $target.urgency) (include "nomad-exporter.canMatch" (list $target $rule.target_matchers)) }}
          {{- $hidden = append $hidden (printf "%s (%s)" $target.alertname $target.severity) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- if $hidden }}
    {{- $lines = append $lines (printf "%s: while this alert fires as %s, Alertmanager can hide %s. Give an alert at least the severity of the alerts that it hides." $source.alertname $source.severity (uniq $hidden | sortAlpha | join ", ")) }}
  {{- end }}
{{- end }}
{{- uniq $lines | sortAlpha | join "\n" }}
{{- end }}

{{/* "true" if matchers accept the name and the severity of an alert; call with a list of the alert and the matchers. */}}
{{- define "nomad-exporter.canMatch" -}}
{{- $alert := index . 0 }}
{{- $result := "true" }}
{{- range $matcher := index . 1 }}
  {{- $parts := splitList `"` $matcher }}
  {{- $label := first $parts | trimAll "=!~" }}
  {{- if hasKey $alert $label }}
    {{- $isFound := regexMatch (printf "^(%s)$" (index $parts 1)) (get $alert $label) }}
    {{- $isNegated := contains "!" (first $parts) }}
    {{- if eq $isFound $isNegated }}
      {{- $result = "" }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $result }}
{{- end }}

{{/* The seconds of a duration of Prometheus, without its milliseconds. */}}
{{- define "nomad-exporter.toSeconds" -}}
{{- $units := dict "ms" 0 "s" 1 "m" 60 "h" 3600 "d" 86400 "w" 604800 "y" 31536000 }}
{{- $seconds := 0 }}
{{- range $part := regexFindAll "[0-9]+[a-z]+" . -1 }}
  {{- $number := regexFind "[0-9]+" $part }}
  {{- $seconds = add $seconds (mul (atoi $number) (get $units (trimPrefix $number $part))) }}
{{- end }}
{{- $seconds }}
{{- end }}
