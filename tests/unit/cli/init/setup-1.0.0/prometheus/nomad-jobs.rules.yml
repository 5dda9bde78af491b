# This file was written with --alerts-file. To update it, pass that option again.
# init does that for you if init.yml names the file.
# Alerting rules for runs and deployments of jobs, and for jobs that cannot be read.
# To change an alert, use nomad-exporter init --alerts-file.
#
# These rules need nomad.rules.yml. Its group nomad-problems has the other alerts about jobs, and explains them all.
#
# Thresholds:
#   [1d]   NomadJobsUnread: how long jobs that were monitored are missed.
#
# In the commands of the alerts, reReplaceAll escapes single quotes, so that any name can be pasted into a shell.
groups:
  - name: nomad-jobs
    interval: 15s
    rules:
      # The alert lasts until a run succeeds.
      - alert: NomadPeriodicJobFailed
        expr: |
          group without (alert, subject) (
            nomad_internal:job_and_node_alerts:due{alert="NomadPeriodicJobFailed", severity="critical"}
          )
        for: 0s
        labels:
          severity: critical
          alert_source: nomad-exporter
          team: platform
        annotations: &periodic-job-failed
          summary: &summary >-
            {{ $about := printf `__name__="nomad_problem_start_timestamp_seconds",
            job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}}
            {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}`
            $about $reads | query -}}
            {{ . | first | label "summary" }}
            {{- else -}}
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            had this problem when it was last seen, and no repair has been seen since.
            {{- end }}
          description: &remedy >-
            {{ $about := printf `__name__="nomad_problem_start_timestamp_seconds",
            job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}}
            {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}`
            $about $reads | query -}}
            {{ . | first | label "remedy" }}
            {{- else -}}
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`.
            {{- end }}
          runbook_url: https://wiki.example.org/nomad-runbooks#nomadperiodicjobfailed
          exporter_url: https://ops.example.org/nomad

      - alert: NomadPeriodicJobFailed
        expr: |
          group without (alert, subject) (
            nomad_internal:job_and_node_alerts:due{alert="NomadPeriodicJobFailed", severity="warning"}
          )
        for: 0s
        labels:
          severity: warning
          alert_source: nomad-exporter
          team: platform
        annotations:
          summary: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "summary" }} {{- else -}} Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{ if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }} had this problem when it was last seen, and no repair has been seen since. {{- end }}'
          description: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "remedy" }} {{- else -}} First look: `nomad job status -region ''{{ reReplaceAll `''` `''\''''` $labels.nomad_region }}'' -namespace {{ $labels.nomad_namespace }} -- ''{{ reReplaceAll `''` `''\''''` $labels.nomad_job }}''`. {{- end }}'
          runbook_url: https://wiki.example.org/nomad-runbooks#nomadperiodicjobfailed
          exporter_url: https://ops.example.org/nomad

      - alert: NomadPeriodicJobOverdue
        expr: |
          group without (alert, subject) (
            nomad_internal:job_and_node_alerts:due{alert="NomadPeriodicJobOverdue", severity="critical"}
          )
        for: 0s
        labels:
          severity: critical
          alert_source: nomad-exporter
          team: platform
        annotations: &periodic-job-overdue
          summary: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "summary" }} {{- else -}} Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{ if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }} had this problem when it was last seen, and no repair has been seen since. {{- end }}'
          description: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "remedy" }} {{- else -}} First look: `nomad job status -region ''{{ reReplaceAll `''` `''\''''` $labels.nomad_region }}'' -namespace {{ $labels.nomad_namespace }} -- ''{{ reReplaceAll `''` `''\''''` $labels.nomad_job }}''`. {{- end }}'
          runbook_url: https://wiki.example.org/nomad-runbooks#nomadperiodicjoboverdue
          exporter_url: https://ops.example.org/nomad

      - alert: NomadPeriodicJobOverdue
        expr: |
          group without (alert, subject) (
            nomad_internal:job_and_node_alerts:due{alert="NomadPeriodicJobOverdue", severity="warning"}
          )
        for: 0s
        labels:
          severity: warning
          alert_source: nomad-exporter
          team: platform
        annotations:
          summary: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "summary" }} {{- else -}} Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{ if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }} had this problem when it was last seen, and no repair has been seen since. {{- end }}'
          description: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "remedy" }} {{- else -}} First look: `nomad job status -region ''{{ reReplaceAll `''` `''\''''` $labels.nomad_region }}'' -namespace {{ $labels.nomad_namespace }} -- ''{{ reReplaceAll `''` `''\''''` $labels.nomad_job }}''`. {{- end }}'
          runbook_url: https://wiki.example.org/nomad-runbooks#nomadperiodicjoboverdue
          exporter_url: https://ops.example.org/nomad

      # The alert lasts until the job is run again, stopped, or collected as garbage. For a parameterized job, it lasts
      # until a run succeeds.
      - alert: NomadBatchJobFailed
        expr: |
          group without (alert, subject) (
            nomad_internal:job_and_node_alerts:due{alert="NomadBatchJobFailed", severity="critical"}
          )
        for: 0s
        labels:
          severity: critical
          alert_source: nomad-exporter
          team: platform
        annotations: &batch-job-failed
          summary: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "summary" }} {{- else -}} Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{ if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }} had this problem when it was last seen, and no repair has been seen since. {{- end }}'
          description: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "remedy" }} {{- else -}} First look: `nomad job status -region ''{{ reReplaceAll `''` `''\''''` $labels.nomad_region }}'' -namespace {{ $labels.nomad_namespace }} -- ''{{ reReplaceAll `''` `''\''''` $labels.nomad_job }}''`. {{- end }}'
          runbook_url: https://wiki.example.org/nomad-runbooks#nomadbatchjobfailed
          exporter_url: https://ops.example.org/nomad

      - alert: NomadBatchJobFailed
        expr: |
          group without (alert, subject) (
            nomad_internal:job_and_node_alerts:due{alert="NomadBatchJobFailed", severity="warning"}
          )
        for: 0s
        labels:
          severity: warning
          alert_source: nomad-exporter
          team: platform
        annotations:
          summary: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "summary" }} {{- else -}} Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{ if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }} had this problem when it was last seen, and no repair has been seen since. {{- end }}'
          description: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "remedy" }} {{- else -}} First look: `nomad job status -region ''{{ reReplaceAll `''` `''\''''` $labels.nomad_region }}'' -namespace {{ $labels.nomad_namespace }} -- ''{{ reReplaceAll `''` `''\''''` $labels.nomad_job }}''`. {{- end }}'
          runbook_url: https://wiki.example.org/nomad-runbooks#nomadbatchjobfailed
          exporter_url: https://ops.example.org/nomad

      # A job that --verdict.critical-jobs names without a wildcard is missing, stopped or scaled to 0.
      - alert: NomadCriticalJobStopped
        expr: |
          group without (alert, subject) (
            nomad_internal:job_and_node_alerts:due{alert="NomadCriticalJobStopped", severity="critical"}
          )
        for: 0s
        labels:
          severity: critical
          alert_source: nomad-exporter
          team: platform
        annotations:
          summary: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "summary" }} {{- else -}} Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{ if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }} had this problem when it was last seen, and no repair has been seen since. {{- end }}'
          description: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "remedy" }} {{- else -}} First look: `nomad job status -region ''{{ reReplaceAll `''` `''\''''` $labels.nomad_region }}'' -namespace {{ $labels.nomad_namespace }} -- ''{{ reReplaceAll `''` `''\''''` $labels.nomad_job }}''`. {{- end }}'
          runbook_url: https://wiki.example.org/nomad-runbooks#nomadcriticaljobstopped
          exporter_url: https://ops.example.org/nomad

      - alert: NomadDeploymentStuck
        expr: |
          group without (alert, subject) (
            nomad_internal:job_and_node_alerts:due{alert="NomadDeploymentStuck", severity="critical"}
          )
        for: 0s
        labels:
          severity: critical
          alert_source: nomad-exporter
          team: platform
        annotations: &deployment-stuck
          summary: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "summary" }} {{- else -}} Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{ if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }} had this problem when it was last seen, and no repair has been seen since. {{- end }}'
          description: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "remedy" }} {{- else -}} First look: `nomad job status -region ''{{ reReplaceAll `''` `''\''''` $labels.nomad_region }}'' -namespace {{ $labels.nomad_namespace }} -- ''{{ reReplaceAll `''` `''\''''` $labels.nomad_job }}''`. {{- end }}'
          runbook_url: https://wiki.example.org/nomad-runbooks#nomaddeploymentstuck
          exporter_url: https://ops.example.org/nomad

      - alert: NomadDeploymentStuck
        expr: |
          group without (alert, subject) (
            nomad_internal:job_and_node_alerts:due{alert="NomadDeploymentStuck", severity="warning"}
          )
        for: 0s
        labels:
          severity: warning
          alert_source: nomad-exporter
          team: platform
        annotations:
          summary: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "summary" }} {{- else -}} Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{ if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }} had this problem when it was last seen, and no repair has been seen since. {{- end }}'
          description: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "remedy" }} {{- else -}} First look: `nomad job status -region ''{{ reReplaceAll `''` `''\''''` $labels.nomad_region }}'' -namespace {{ $labels.nomad_namespace }} -- ''{{ reReplaceAll `''` `''\''''` $labels.nomad_job }}''`. {{- end }}'
          runbook_url: https://wiki.example.org/nomad-runbooks#nomaddeploymentstuck
          exporter_url: https://ops.example.org/nomad

      # A reminder after an hour, and so a warning for every job. Set a `for` if you watch canaries for longer.
      - alert: NomadDeploymentAwaitsPromotion
        expr: |
          group without (alert, subject) (
            nomad_internal:job_and_node_alerts:due{alert="NomadDeploymentAwaitsPromotion", severity="warning"}
          )
        for: 0s
        labels:
          severity: warning
          alert_source: nomad-exporter
          team: platform
        annotations:
          summary: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "summary" }} {{- else -}} Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{ if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }} had this problem when it was last seen, and no repair has been seen since. {{- end }}'
          description: '{{ $about := printf `__name__="nomad_problem_start_timestamp_seconds", job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q` $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}} {{ $reads := `and on (job, instance, nomad_cluster, nomad_region) nomad_cluster_jobs` -}} {{ with printf `{%[1]s, cause!="ended"} %[2]s or on () {%[1]s} %[2]s or on () {%[1]s}` $about $reads | query -}} {{ . | first | label "remedy" }} {{- else -}} First look: `nomad job status -region ''{{ reReplaceAll `''` `''\''''` $labels.nomad_region }}'' -namespace {{ $labels.nomad_namespace }} -- ''{{ reReplaceAll `''` `''\''''` $labels.nomad_job }}''`. {{- end }}'
          runbook_url: https://wiki.example.org/nomad-runbooks#nomaddeploymentawaitspromotion
          exporter_url: https://ops.example.org/nomad

  # Otherwise the rules above are silent without a word. A token that never had the capabilities raises nothing.
  - name: nomad-jobs-monitoring
    rules:
      # A new exporter cannot know that the jobs were read before. If they were read by an exporter that is missing,
      # NomadClientsNotPolled has already said so.
      - record: nomad_internal:jobs_no_longer_read:timestamp
        expr: |
          time() * group by (job, nomad_cluster, nomad_region) (
            max_over_time(nomad_cluster_jobs_monitored[1d]) == 1
            and on (job, nomad_cluster, nomad_region) nomad_cluster_has_leader == 1
            unless on (job, nomad_cluster, nomad_region) nomad_cluster_jobs_monitored == 1
            unless on (job, instance) nomad:exporter_missed:info
          )

      # No exporter reads the jobs, although the cluster works.
      - alert: NomadJobsUnread
        expr: |
          group by (job, nomad_cluster, nomad_region) (
            nomad_internal:cluster_alerts:due{alert="NomadJobsUnread"}
            or last_over_time(nomad_internal:jobs_no_longer_read:timestamp[3m])
            or last_over_time(nomad_internal:jobs_no_longer_read:timestamp[3h]) + 90
              > on (job, nomad_cluster) group_left () nomad_internal:exporters_away:timestamp
              # Ten samples last longer than the start of an exporter.
              and count_over_time(nomad_internal:jobs_no_longer_read:timestamp[3h]) > 10
          )
          unless on (job, nomad_cluster, nomad_region) nomad_cluster_jobs_monitored == 1
        for: 15m
        labels:
          severity: warning
          alert_source: nomad-exporter
          team: platform
        annotations:
          summary: >-
            The jobs of {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            are not read, so their state is unknown.
          description: >-
            A job that is down raises no NomadJobDown.
            First look: `curl -s localhost:9441/health/jobs` on the exporter's machine, which names the remedy.
          runbook_url: https://wiki.example.org/nomad-runbooks#nomadjobsunread
          exporter_url: https://ops.example.org/nomad

      # A request fails, or jobs or their service checks stay unknown. The alert also fires if this file is loaded
      # without nomad.rules.yml.
      - alert: NomadJobsIncomplete
        expr: |
          group by (job, nomad_cluster, nomad_region) (
            nomad_internal:job_and_node_alerts:due{alert="NomadJobsIncomplete"}
            or nomad_cluster_jobs unless on (job) nomad_internal:exporter_clusters:timestamp
          )
        for: 15m
        labels:
          severity: warning
          alert_source: nomad-exporter
          team: platform
        annotations:
          summary: >-
            {{ if printf `nomad_exporter_build_info{job=%q} unless on (job) nomad_internal:exporter_clusters:timestamp`
            $labels.job | query -}}
            No alert about a job can fire until you load nomad.rules.yml.
            {{- else -}}
            Facts about jobs of {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            are not read
            {{- with printf `nomad_cluster_jobs_incomplete{job=%q, nomad_cluster=%q, nomad_region=%q}`
            $labels.job $labels.nomad_cluster $labels.nomad_region | query }}:
            {{ . | first | label "reason" }}{{ end }}.
            {{- with printf `nomad_problem_start_timestamp_seconds{job=%q, nomad_cluster=%q, nomad_region=%q,
            kind="checks_unknown"}`
            $labels.job $labels.nomad_cluster $labels.nomad_region | query }} {{ . | first | label "summary" }}{{ end }}
            {{- end }}
          description: >-
            Alerts that need these facts cannot fire. First look: `curl -s localhost:9441/` on the exporter's machine,
            which names the remedy.
          runbook_url: https://wiki.example.org/nomad-runbooks#nomadjobsincomplete
          exporter_url: https://ops.example.org/nomad

  # DEPRECATED. No alert and no dashboard reads anything from here to the end of the file. The records stay for your own
  # rules and queries. If you do not use them, set `deprecatedRecords: false` in --alerts-file or in the chart.
  # The group nomad-deprecated-jobs is switched off by --alerts-file.
