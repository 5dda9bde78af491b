{{/*
The project's rules, with the changes of the values. They are never rendered: alerts have templates of their own.
nomad_exporter/cli/init/rules.py makes the same changes for `nomad-exporter init`.
*/}}
{{- define "nomad-exporter.rules" -}}
{{- $values := .Values.prometheusRule -}}
{{- $changes := $values.alerts | default dict -}}
{{- $linkUrl := include "nomad-exporter.linkUrl" . -}}
{{- $pod := `http://{{ . | first | label "instance" }}` -}}
{{- $base := $linkUrl | default (print $pod (include "nomad-exporter.web" . | fromJson).routePrefix) -}}
{{- include "nomad-exporter.requireFiles" (list . "prometheusRule" "files/prometheus/*.rules.yml") -}}
{{- $rules := .Files.Get "files/prometheus/nomad.rules.yml" | fromYaml -}}
{{- $jobs := .Files.Get "files/prometheus/nomad-jobs.rules.yml" | fromYaml -}}
{{- $workloads := .Files.Get "files/prometheus/nomad-workloads.rules.yml" | fromYaml -}}
{{- $_ := set $rules "groups" (concat $rules.groups $jobs.groups $workloads.groups) -}}
{{- range $name, $_ := pick (default dict $values.alertLabels) "alert_source" "nomad_fault" "severity" }}
  {{- fail (printf "prometheusRule.alertLabels: the label %s must not be set, because the routes and inhibit rules of Alertmanager depend on it" $name) }}
{{- end }}
{{- if default dict $values.ephemeralNodes | values | compact }}
  {{- fail "prometheusRule.ephemeralNodes must be removed, because the exporter now decides which nodes are ephemeral. Move the names to config.verdict.ephemeral_pools and config.verdict.ephemeral_classes" }}
{{- end }}
{{- $ofAll := dict "runbooks" $values.runbooks "labels" $values.alertLabels -}}
{{- $metaKeys := include "nomad-exporter.flagValues" (list . "poll.jobs-meta") | fromJsonArray -}}
{{- with $metaKeys | default ((.Values.config).poll).jobs_meta }}
  {{- include "nomad-exporter.joinMeta" (list (first $workloads.groups) (toStrings .)) }}
{{- end }}
{{- include "nomad-exporter.checkAlerts" (list $rules $changes) -}}
{{- range $group := $rules.groups }}
  {{- $kept := list }}
  {{- range $rule := $group.rules }}
    {{- $isEnabled := true }}
    {{- if $rule.alert }}
      {{- /* Notifications also derive their link to the status page from this annotation. */}}
      {{- $path := print "/runbooks#" $rule.alert }}
      {{- if and $linkUrl (hasSuffix $path $rule.annotations.runbook_url) }}
        {{- $_ := set $rule.annotations "runbook_url" (print $linkUrl $path) }}
      {{- else }}
        {{- /* The alert about a missing exporter always keeps its lookup, because it has no link if no exporter is left. */}}
        {{- $_ := set $rule.annotations "runbook_url" (replace $pod $base $rule.annotations.runbook_url) }}
      {{- end }}
      {{- $exporter := replace $path "" $rule.annotations.runbook_url }}
      {{- /* From the general to the special: the last change counts. */}}
      {{- $ofAlert := get $changes $rule.alert | default dict }}
      {{- $ofSeverity := get $ofAlert $rule.labels.severity | default dict }}
      {{- range $change := list $ofAll $ofAlert $ofSeverity }}
        {{- if hasKey $change "enabled" }}
          {{- $isEnabled = $change.enabled }}
        {{- end }}
        {{- with $change.for }}
          {{- $_ := set $rule "for" . }}
        {{- end }}
        {{- range $name, $value := $change.labels }}
          {{- if has $name (list "alert_source" "nomad_fault") }}
            {{- fail (printf "prometheusRule.alerts.%s: the label %s must not be set, because the routes and inhibit rules of Alertmanager depend on it" $rule.alert $name) }}
          {{- end }}
          {{- $_ := set $rule.labels $name $value }}
        {{- end }}
        {{- with $change.severity }}
          {{- $_ := set $rule.labels "severity" . }}
        {{- end }}
        {{- with $change.runbooks }}
          {{- /* The notification still links to the exporter's pages. */}}
          {{- $_ := set $rule.annotations "exporter_url" $exporter }}
          {{- /* Sites that publish Markdown write the anchors of headings in lower case. */}}
          {{- $link := printf "%s#%s" . (lower $rule.alert) }}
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

{{/*
Give the alerts from telemetry the meta of their job, as nomad_exporter/cli/init/rules.py does.
Call with a list of the group of these alerts and the keys.
*/}}
{{- define "nomad-exporter.joinMeta" -}}
{{- $group := index . 0 }}
{{- $job := "nomad_cluster, nomad_region, nomad_namespace, nomad_job" }}
{{- $names := list }}
{{- range $key := index . 1 }}
  {{- $names = append $names (print "meta_" (regexReplaceAll `[^a-zA-Z0-9_]` $key "_")) }}
{{- end }}
{{- $labels := join ", " $names }}
{{- range $rule := $group.rules }}
  {{- if contains "nomad:job_excused:info" $rule.expr }}
    {{- $alerts := trimSuffix "\n" $rule.expr | indent 2 }}
    {{- $meta := printf "topk by (%s) (1, nomad:job_meta:info)" $job }}
    {{- $withMeta := printf "(\n%s\n) * on (%s) group_left (%s)\n  %s\n" $alerts $job $labels $meta }}
    {{- $others := printf "# The jobs whose meta is not known.\nor on (%s) (\n%s\n)\n" $job $alerts }}
    {{- $_ := set $rule "expr" (print $withMeta $others) }}
  {{- end }}
{{- end }}
{{- $newest := "timestamp(nomad_job_meta) or max_over_time(timestamp(nomad_job_meta)[70m:1m])" }}
{{- $expr := printf "group by (%s, %s) (\n  topk by (%s) (1,\n    %s\n  )\n)\n" $job $labels $job $newest }}
{{- $_ := set $group "rules" (prepend $group.rules (dict "record" "nomad:job_meta:info" "expr" $expr)) }}
{{- end }}

{{/* Refuse unknown severities and keys of known alerts; call with a list of the rules and the changes. */}}
{{- define "nomad-exporter.checkAlerts" -}}
{{- $severities := dict }}
{{- range $group := (index . 0).groups }}
  {{- range $rule := $group.rules }}
    {{- if $rule.alert }}
      {{- $_ := set $severities $rule.alert (append (get $severities $rule.alert | default list) $rule.labels.severity) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $changes := index . 1 }}
{{- range $alert, $ofAlert := $severities }}
  {{- $known := concat $ofAlert (list "enabled" "for" "labels" "runbooks" "severity") }}
  {{- range $key, $_ := get $changes $alert | default dict }}
    {{- if not (has $key $known) }}
      {{- fail (printf "prometheusRule.alerts.%s: unknown severity or key %q (known: %s)" $alert $key (join ", " $known)) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Make a dashboard link to the runbooks at an address; call with a list of the dashboard and the address. */}}
{{- define "nomad-exporter.linkDashboard" -}}
{{- $templating := (index . 0).templating }}
{{- $address := index . 1 }}
{{- $variables := list }}
{{- range $variable := $templating.list }}
  {{- if eq $variable.name "runbooks" }}
    {{- $current := dict "text" $address "value" $address }}
    {{- $variable = merge (dict "type" "textbox" "query" $address "current" $current) (pick $variable "name" "label") }}
  {{- end }}
  {{- $variables = append $variables $variable }}
{{- end }}
{{- $_ := set $templating "list" $variables }}
{{- end }}
