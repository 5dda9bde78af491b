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

{{- /* The rules as they are shipped, each with its change. */}}
{{- $alerts := list }}
{{- $enabled := list }}
{{- $knownNames := list }}
{{- $enabledNames := list }}
{{- range $path, $_ := .Files.Glob "files/prometheus/*.rules.yml" }}
  {{- range $group := ($.Files.Get $path | fromYaml).groups }}
    {{- range $rule := $group.rules }}
      {{- with $name := $rule.alert }}
        {{- $original := $rule.labels.severity }}
        {{- $alert := dict "alertname" $name "original" $original "enabled" true "severity" $original "labels" list }}
        {{- $ofAlert := get (default dict $.Values.prometheusRule.alerts) $name | default dict }}
        {{- range $change := list $ofAlert (get $ofAlert $original | default dict) }}
          {{- $labels := $change.labels | default dict }}
          {{- $_ := set $alert "enabled" (dig "enabled" $alert.enabled $change) }}
          {{- $_ := set $alert "severity" ($change.severity | default (dig "severity" $alert.severity $labels)) }}
          {{- $_ := set $alert "for" ($change.for | default $alert.for) }}
          {{- $_ := set $alert "labels" (concat $alert.labels (keys $labels)) }}
        {{- end }}
        {{- $_ := set $alert "urgency" (dig $alert.severity $urgency.warning $urgency) }}
        {{- $_ := set $alert "shown" (printf "%s (%s)" $name $alert.severity) }}
        {{- $alerts = append $alerts $alert }}
        {{- $knownNames = append $knownNames $name }}
        {{- if $alert.enabled }}
          {{- $enabled = append $enabled $alert }}
          {{- $enabledNames = append $enabledNames $name }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{- range $alert := $enabled }}
  {{- $name := $alert.alertname }}
  {{- if not (hasKey $urgency $alert.severity) }}
    {{- $lines = append $lines (printf "%s: our alertmanager.yml has no route for the severity %s, so the alert goes to the receiver of warnings. Use critical, warning or info in lower case, or add a route." $name $alert.severity) }}
  {{- end }}
  {{- range $label := $alert.labels }}
    {{- if has $label $identifying }}
      {{- $lines = append $lines (printf $aboutLabel $name $label) }}
    {{- end }}
  {{- end }}
  {{- with $lifetime := get $lifetimes $name }}
    {{- if ge (include "nomad-exporter.toSeconds" ($alert.for | default "0s") | int64) (include "nomad-exporter.toSeconds" $lifetime | int64) }}
      {{- $lines = append $lines (printf "%s: the rule looks back for only %s, so with for: %s it may never fire. Choose a shorter time." $name $lifetime $alert.for) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- range $name, $_ := .Values.prometheusRule.alerts }}
  {{- if not (has $name $knownNames) }}
    {{- $lines = append $lines (printf "%s: no alert of this release has that name, so its changes are ignored." $name) }}
  {{- end }}
{{- end }}

{{- /* Each cause with each enabled symptom that the exporter holds back, or that Alertmanager inhibits. */}}
{{- $pairs := list }}
{{- range $row := include "nomad-exporter.symptoms" . | fromYamlArray }}
  {{- range $cause := $alerts }}
    {{- if has $cause.alertname $row.causes }}
      {{- range $symptom := $enabled }}
        {{- $isComparable := or (not $row.sameSeverity) (eq $cause.original $symptom.original) }}
        {{- if and (has $symptom.alertname $row.symptoms) $isComparable }}
          {{- $pairs = append $pairs (dict "cause" $cause "symptom" $symptom) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- range $rule := (.Files.Get "files/prometheus/alertmanager.yml" | fromYaml).inhibit_rules }}
  {{- range $cause := $enabled }}
    {{- if and (not (has "severity" $rule.equal)) (include "nomad-exporter.canMatch" (list $cause $rule.source_matchers)) }}
      {{- range $symptom := $enabled }}
        {{- if and (lt $cause.urgency $symptom.urgency) (include "nomad-exporter.canMatch" (list $symptom $rule.target_matchers)) }}
          {{- $pairs = append $pairs (dict "cause" $cause "symptom" $symptom) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* Each pair is named in the line of the alert that was switched off, lowered or raised. */}}
{{- $symptomsOfMissing := dict }}
{{- $hiddenByStart := dict }}
{{- range $pair := $pairs }}
  {{- $cause := $pair.cause }}
  {{- $symptom := $pair.symptom }}
  {{- if not $cause.enabled }}
    {{- $_ := set $symptomsOfMissing $cause.alertname (append (dig $cause.alertname list $symptomsOfMissing) $symptom.shown) }}
  {{- else if lt $cause.urgency $symptom.urgency }}
    {{- $start := printf "%s: even as %s, this alert can be hidden by" $symptom.alertname $symptom.severity }}
    {{- $other := $cause }}
    {{- if lt $cause.urgency (get $urgency $cause.original) }}
      {{- $start = printf "%s: while this alert fires as %s, it can hide" $cause.alertname $cause.severity }}
      {{- $other = $symptom }}
    {{- end }}
    {{- $_ := set $hiddenByStart $start (append (dig $start list $hiddenByStart) $other.shown) }}
  {{- end }}
{{- end }}
{{- range $start, $others := $hiddenByStart }}
  {{- $lines = append $lines (printf "%s %s. Give a cause at least the severity of the alerts that it hides." $start (uniq $others | sortAlpha | join ", ")) }}
{{- end }}

{{- /* The rules that are switched off. */}}
{{- range $alert := $alerts }}
  {{- if not $alert.enabled }}
    {{- $name := $alert.alertname }}
    {{- $hasOtherRule := has $name $enabledNames }}
    {{- $alsoLost := "" }}
    {{- with get $symptomsOfMissing $name }}
      {{- $alsoLost = printf "While its fault lasts, the exporter still holds back %s. " (uniq . | sortAlpha | join ", ") }}
    {{- end }}
    {{- if and $hasOtherRule (regexMatch "(Job|Deployment)[A-Z]" $name) }}
      {{- $lines = append $lines (printf "%s: the %s rule is switched off, so %s never raise this alert. %sTo choose which jobs page you, keep both rules, and set config.verdict.critical_jobs." $name $alert.original (get $jobsOfSeverity $alert.original) $alsoLost) }}
    {{- else if $hasOtherRule }}
      {{- $lines = append $lines (printf "%s: the %s rule is switched off. %sThe other rule has a different condition, so check in the runbook that it covers what you need." $name $alert.original $alsoLost) }}
    {{- else if $alsoLost }}
      {{- $lines = append $lines (printf "%s: this alert is switched off. %sSwitch the alert on again, or that fault may go unreported." $name $alsoLost) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- uniq $lines | sortAlpha | join "\n" }}
{{- end }}

{{/*
The symptoms that the exporter holds back: a copy of the column held_by in nomad_exporter/problems/alerts/rows/.
With sameSeverity, a cause holds back only those rules that are shipped with the same severity as the cause.
*/}}
{{- define "nomad-exporter.symptoms" -}}
- causes: [NomadQuorumLost]
  symptoms: [NomadNoLeader]
- causes: [NomadQuorumLost, NomadNoLeader]
  symptoms: [NomadApplyLag, NomadGossipUnhealthy, NomadLeaderContactLost, NomadLeaderFlapping, NomadNoFailureTolerance,
    NomadServerFailed, NomadServersNotConverging, NomadVotersMissing]
- causes: [NomadQuorumLost, NomadNoLeader, NomadLeaderHangs]
  symptoms: [NomadClientsNotReady, NomadJobsIncomplete, NomadJobsUnread, NomadSchedulingStalled]
- causes: [NomadTwoLeaders]
  symptoms: [NomadConflictingViews]
- causes: [NomadAgentNotLive, NomadLeaderContactLost, NomadApplyLag]
  symptoms: [NomadGossipUnhealthy, NomadServerFailed]
- causes: [NomadAgentNotLive, NomadLeaderContactLost, NomadApplyLag, NomadServerFailed]
  symptoms: [NomadNoFailureTolerance, NomadServersNotConverging, NomadVotersMissing]
- causes: [NomadNodeDown]
  symptoms: [NomadNodeDisconnected]
- causes: [NomadNodeDown, NomadNodeDisconnected]
  symptoms: [NomadClientsNotReady]
  sameSeverity: true
- causes: [NomadJobNotStarting]
  symptoms: [NomadJobDown]
  sameSeverity: true
- causes: [NomadJobNotStarting, NomadJobDown]
  symptoms: [NomadJobDegraded]
  sameSeverity: true
- causes: [NomadJobNotStarting, NomadJobDown, NomadJobDegraded]
  symptoms: [NomadDeploymentFailed, NomadDeploymentStuck, NomadJobUnplaceable]
  sameSeverity: true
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
