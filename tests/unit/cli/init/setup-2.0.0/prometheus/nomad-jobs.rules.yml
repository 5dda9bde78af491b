# This file was written with --alerts-file. To update it, pass that option again.
# init does that for you if init.yml names the file.
# The rule files in the folder prometheus of the exporter's source have comments that explain these rules.
groups:
- name: nomad-runs
  interval: 15s
  rules:
  - alert: NomadPeriodicJobFailed
    expr: nomad:alerts:due{alert="NomadPeriodicJobFailed", severity="warning"}
    labels:
      severity: warning
      alert_source: nomad-exporter
      alert: ''
      id: ''
      team: platform
    annotations:
      summary: '{{ with printf "time() - topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query -}} {{ . | first | label "summary" }} {{- if gt (. | first | value) 180.0 }} An exporter last saw this {{ . | first | value | humanizeDuration }} ago.{{ end }} {{- else -}} {{ $labels.alert }} fires for {{ $labels.nomad_cluster }}, but Prometheus lacks its texts. {{- end }}'
      description: '{{ with printf "topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query }}{{ . | first | label "description" }}{{ end }}'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomadperiodicjobfailed
      exporter_url: https://ops.example.org/nomad
  - alert: NomadPeriodicJobFailed
    expr: nomad:alerts:due{alert="NomadPeriodicJobFailed", severity="critical"}
    labels:
      severity: critical
      alert_source: nomad-exporter
      alert: ''
      id: ''
      team: platform
    annotations:
      summary: '{{ with printf "time() - topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query -}} {{ . | first | label "summary" }} {{- if gt (. | first | value) 180.0 }} An exporter last saw this {{ . | first | value | humanizeDuration }} ago.{{ end }} {{- else -}} {{ $labels.alert }} fires for {{ $labels.nomad_cluster }}, but Prometheus lacks its texts. {{- end }}'
      description: '{{ with printf "topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query }}{{ . | first | label "description" }}{{ end }}'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomadperiodicjobfailed
      exporter_url: https://ops.example.org/nomad
  - alert: NomadPeriodicJobOverdue
    expr: nomad:alerts:due{alert="NomadPeriodicJobOverdue", severity="warning"}
    labels:
      severity: warning
      alert_source: nomad-exporter
      alert: ''
      id: ''
      team: platform
    annotations:
      summary: '{{ with printf "time() - topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query -}} {{ . | first | label "summary" }} {{- if gt (. | first | value) 180.0 }} An exporter last saw this {{ . | first | value | humanizeDuration }} ago.{{ end }} {{- else -}} {{ $labels.alert }} fires for {{ $labels.nomad_cluster }}, but Prometheus lacks its texts. {{- end }}'
      description: '{{ with printf "topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query }}{{ . | first | label "description" }}{{ end }}'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomadperiodicjoboverdue
      exporter_url: https://ops.example.org/nomad
  - alert: NomadPeriodicJobOverdue
    expr: nomad:alerts:due{alert="NomadPeriodicJobOverdue", severity="critical"}
    labels:
      severity: critical
      alert_source: nomad-exporter
      alert: ''
      id: ''
      team: platform
    annotations:
      summary: '{{ with printf "time() - topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query -}} {{ . | first | label "summary" }} {{- if gt (. | first | value) 180.0 }} An exporter last saw this {{ . | first | value | humanizeDuration }} ago.{{ end }} {{- else -}} {{ $labels.alert }} fires for {{ $labels.nomad_cluster }}, but Prometheus lacks its texts. {{- end }}'
      description: '{{ with printf "topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query }}{{ . | first | label "description" }}{{ end }}'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomadperiodicjoboverdue
      exporter_url: https://ops.example.org/nomad
  - alert: NomadBatchJobFailed
    expr: nomad:alerts:due{alert="NomadBatchJobFailed", severity="warning"}
    labels:
      severity: warning
      alert_source: nomad-exporter
      alert: ''
      id: ''
      team: platform
    annotations:
      summary: '{{ with printf "time() - topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query -}} {{ . | first | label "summary" }} {{- if gt (. | first | value) 180.0 }} An exporter last saw this {{ . | first | value | humanizeDuration }} ago.{{ end }} {{- else -}} {{ $labels.alert }} fires for {{ $labels.nomad_cluster }}, but Prometheus lacks its texts. {{- end }}'
      description: '{{ with printf "topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query }}{{ . | first | label "description" }}{{ end }}'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomadbatchjobfailed
      exporter_url: https://ops.example.org/nomad
  - alert: NomadBatchJobFailed
    expr: nomad:alerts:due{alert="NomadBatchJobFailed", severity="critical"}
    labels:
      severity: critical
      alert_source: nomad-exporter
      alert: ''
      id: ''
      team: platform
    annotations:
      summary: '{{ with printf "time() - topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query -}} {{ . | first | label "summary" }} {{- if gt (. | first | value) 180.0 }} An exporter last saw this {{ . | first | value | humanizeDuration }} ago.{{ end }} {{- else -}} {{ $labels.alert }} fires for {{ $labels.nomad_cluster }}, but Prometheus lacks its texts. {{- end }}'
      description: '{{ with printf "topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query }}{{ . | first | label "description" }}{{ end }}'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomadbatchjobfailed
      exporter_url: https://ops.example.org/nomad
  - alert: NomadCriticalJobStopped
    expr: nomad:alerts:due{alert="NomadCriticalJobStopped", severity="critical"}
    labels:
      severity: critical
      alert_source: nomad-exporter
      alert: ''
      id: ''
      team: platform
    annotations:
      summary: '{{ with printf "time() - topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query -}} {{ . | first | label "summary" }} {{- if gt (. | first | value) 180.0 }} An exporter last saw this {{ . | first | value | humanizeDuration }} ago.{{ end }} {{- else -}} {{ $labels.alert }} fires for {{ $labels.nomad_cluster }}, but Prometheus lacks its texts. {{- end }}'
      description: '{{ with printf "topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query }}{{ . | first | label "description" }}{{ end }}'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomadcriticaljobstopped
      exporter_url: https://ops.example.org/nomad
  - alert: NomadDeploymentStuck
    expr: nomad:alerts:due{alert="NomadDeploymentStuck", severity="warning"}
    labels:
      severity: warning
      alert_source: nomad-exporter
      alert: ''
      id: ''
      team: platform
    annotations:
      summary: '{{ with printf "time() - topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query -}} {{ . | first | label "summary" }} {{- if gt (. | first | value) 180.0 }} An exporter last saw this {{ . | first | value | humanizeDuration }} ago.{{ end }} {{- else -}} {{ $labels.alert }} fires for {{ $labels.nomad_cluster }}, but Prometheus lacks its texts. {{- end }}'
      description: '{{ with printf "topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query }}{{ . | first | label "description" }}{{ end }}'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomaddeploymentstuck
      exporter_url: https://ops.example.org/nomad
  - alert: NomadDeploymentStuck
    expr: nomad:alerts:due{alert="NomadDeploymentStuck", severity="critical"}
    labels:
      severity: critical
      alert_source: nomad-exporter
      alert: ''
      id: ''
      team: platform
    annotations:
      summary: '{{ with printf "time() - topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query -}} {{ . | first | label "summary" }} {{- if gt (. | first | value) 180.0 }} An exporter last saw this {{ . | first | value | humanizeDuration }} ago.{{ end }} {{- else -}} {{ $labels.alert }} fires for {{ $labels.nomad_cluster }}, but Prometheus lacks its texts. {{- end }}'
      description: '{{ with printf "topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query }}{{ . | first | label "description" }}{{ end }}'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomaddeploymentstuck
      exporter_url: https://ops.example.org/nomad
  - alert: NomadDeploymentAwaitsPromotion
    expr: nomad:alerts:due{alert="NomadDeploymentAwaitsPromotion", severity="warning"}
    labels:
      severity: warning
      alert_source: nomad-exporter
      alert: ''
      id: ''
      team: platform
    annotations:
      summary: '{{ with printf "time() - topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query -}} {{ . | first | label "summary" }} {{- if gt (. | first | value) 180.0 }} An exporter last saw this {{ . | first | value | humanizeDuration }} ago.{{ end }} {{- else -}} {{ $labels.alert }} fires for {{ $labels.nomad_cluster }}, but Prometheus lacks its texts. {{- end }}'
      description: '{{ with printf "topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query }}{{ . | first | label "description" }}{{ end }}'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomaddeploymentawaitspromotion
      exporter_url: https://ops.example.org/nomad
  - alert: NomadJobsIncomplete
    expr: nomad:alerts:due{alert="NomadJobsIncomplete", severity="warning"}
    labels:
      severity: warning
      alert_source: nomad-exporter
      alert: ''
      id: ''
      team: platform
    annotations:
      summary: '{{ with printf "time() - topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query -}} {{ . | first | label "summary" }} {{- if gt (. | first | value) 180.0 }} An exporter last saw this {{ . | first | value | humanizeDuration }} ago.{{ end }} {{- else -}} {{ $labels.alert }} fires for {{ $labels.nomad_cluster }}, but Prometheus lacks its texts. {{- end }}'
      description: '{{ with printf "topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))" $labels.job $labels.id | query }}{{ . | first | label "description" }}{{ end }}'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomadjobsincomplete
      exporter_url: https://ops.example.org/nomad
- name: nomad-jobs-monitoring
  interval: 30s
  rules:
  - alert: NomadJobsUnread
    expr: |
      group without (alert, id, severity) (nomad:alerts:due{alert="NomadJobsUnread"})
      # A new exporter cannot know that the jobs were read within the last day.
      or on (job, nomad_cluster, nomad_region) topk by (job, nomad_cluster, nomad_region) (1,
        group without (instance, pod, node) (max_over_time(nomad_cluster_jobs_monitored[1d]) == 1)
        unless on (job, nomad_cluster, nomad_region) max_over_time(nomad_cluster_jobs_monitored[15m]) == 1
        and on (job, nomad_cluster, nomad_region) max_over_time(nomad_cluster_has_leader[3m] offset 11m) == 1
      )
    labels:
      severity: warning
      alert_source: nomad-exporter
      team: platform
    annotations:
      summary: The jobs in the region {{ $labels.nomad_region }} of {{ $labels.nomad_cluster }} are not read, so their state is unknown.
      description: 'A job that is down raises no NomadJobDown. First look: the exporter''s status page, which names the remedy.'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomadjobsunread
      exporter_url: https://ops.example.org/nomad
  - alert: NomadJobsIncomplete
    expr: |
      topk by (job) (1, group without (instance, pod, node, condition) (nomad_cluster_jobs))
      unless on (job) nomad:exporter_clusters:timestamp
    for: 15m
    labels:
      severity: warning
      alert_source: nomad-exporter
      reason: rules_missing
      team: platform
    annotations:
      summary: No alert about a job can fire until you load nomad.rules.yml.
      description: 'Add that file to `rule_files`, and reload Prometheus. First look: the page /rules of Prometheus.'
      runbook_url: https://wiki.example.org/nomad-runbooks#nomadjobsincomplete
      exporter_url: https://ops.example.org/nomad
