# Alerting rules for the state of jobs, deployments and periodic runs, as nomad-exporter judges it. This file is yours to change.
#
# The alerts about a job are warnings, or critical if --verdict.critical-jobs selects the job. So most alerts have two rules,
# which share their texts. They have the labels of nomad_job_meta, by which alertmanager.yml can route them to a team.
# The state of a job is in the texts and not in the labels, because a changed label would be a new alert.
#
# Thresholds, beside the `for` of each alert:
#   interval  NomadJobDown notifies within 3 minutes: 30s until the exporter reads the job, at most 1m until the scrape,
#             15s until the evaluation, 1m of `for`, and 10s of group_wait.
#   [3m]      how long a state is kept while jobs are not read: one lost scrape does not restart a long `for`.
#   [1m]      nomad:job_degraded:info, and so nomad:job_labels:info: a crashing task may be running during one read.
#   5m        keep_firing_for: a restart of the exporter, or a task that runs for a moment, resolves nothing.
#   [10m]     nomad:job_problem:info: how long a restart may take without losing the failure of a periodic job.
#   [1d]      NomadJobsUnread: how long jobs that were monitored are missed.
#
# In the commands of the alerts, reReplaceAll escapes single quotes, so that any name can be pasted into a shell.
groups:
  # The order matters: a rule reads what the rules above it have just recorded. On vmalert, a rule reads older records,
  # which delays the alerts.
  - name: nomad-jobs
    interval: 15s
    rules:
      # The states that may need attention, as any exporter sees them. While no exporter has jobs, the last states are kept.
      # A restarted exporter calls a failed periodic job `scheduled` if Nomad has collected its runs, so that failure is kept
      # until there is another result.
      - record: nomad:job_problem:info
        expr: |
          group by (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job, state, condition) (
            nomad_job_state{condition!~"ok|unknown"}
            or nomad_job_state{state=~"awaiting_promotion|rolled_back"}
            or nomad:job_problem:info
              and on (job, nomad_cluster, nomad_region) last_over_time(nomad_cluster_jobs[3m])
              unless on (job, nomad_cluster, nomad_region) nomad_cluster_jobs
            or last_over_time(nomad:job_problem:info{state=~"failed|interrupted"}[10m])
              and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad_job_state{state="scheduled"}
              unless on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad_job_state{state="succeeded"}[10m])
          )

      # One series for each of these jobs, with the labels of its meta. PromQL cannot select labels by their prefix, so this
      # rule drops the usual labels of a target instead. If your exporters differ in another label, add that label.
      # Otherwise topk picks one of them, and on VictoriaMetrics not always the same, which interrupts the alerts.
      - record: nomad:job_labels:info
        expr: |
          topk by (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            1,
            group without (instance, namespace, pod, container, service, endpoint, node, cluster, region) (
              last_over_time(nomad_job_meta[3m])
              and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad:job_problem:info[1m])
            )
          )
          or on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job)
            group without (state, condition) (last_over_time(nomad:job_problem:info[1m]))

      # The same, with the severity of the job's alerts.
      - record: nomad:job_severity:info
        expr: |
          label_replace(nomad:job_labels:info, "severity", "critical", "", "")
            and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad_job_critical[3m])
          or on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) label_replace(nomad:job_labels:info, "severity", "warning", "", "")

      # Jobs that are down in the newest scrape. Once the alert fires, a start does not end it: a crash loop is one alert.
      - record: nomad:job_down:info
        expr: |
          group by (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            nomad_job_state{condition="down"}
            or nomad:job_problem:info{condition="starting"}
              and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) ALERTS{alertname="NomadJobDown", alertstate="firing"}
          )

      # Jobs that lack allocations. A drain is `replacing` all the time, and a crash loop only now and then. A deployment that
      # has failed or is stuck has an alert of its own. Once the alert fires, no change of the state ends it.
      - record: nomad:job_degraded:info
        expr: |
          group without (state, condition) (last_over_time(nomad:job_problem:info{condition=~"down|starting|degraded"}[1m]))
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            last_over_time(nomad:job_problem:info{condition="degraded", state!~"replacing|deployment_failed|deployment_stuck"}[3m])
            or ALERTS{alertname="NomadJobDegraded", alertstate="firing"}
          )

      # Longer than the 30 seconds after which Nomad first replaces a failed allocation.
      - alert: NomadJobDown
        expr: |
          nomad:job_severity:info{severity="critical"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_down:info
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations: &down
          summary: &allocations >-
            {{ $job := printf `job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            {{- $short := printf `min by (task_group) (nomad_job_allocations_running{%s}) < (max by (task_group) (nomad_job_allocations_wanted{%s})
            or group by (task_group) (nomad_job_allocations_running{%s}))` $job $job $job | query }}
            {{- range $i, $group := sortByLabel "task_group" $short }}{{ if $i }},{{ else }} has{{ end }} {{ printf "%.0f" .Value }}
            {{- with printf `max(nomad_job_allocations_wanted{%s, task_group=%q})` $job .Labels.task_group | query }}
            of {{ . | first | value | printf "%.0f" }}{{ end }} running in group {{ .Labels.task_group }}
            {{- else }}{{ if printf `nomad:job_problem:info{%s, condition="faulty"}` $job | query }} has an allocation that does not work
            {{- else }} has had too few running allocations{{ end }}{{ end }}
            {{- with printf `max(nomad_job_missing_nodes{%s}) > 0` $job | query }}; nodes on which it has failed: {{ . | first | value }}{{ end }}
            {{- with printf `nomad:job_problem:info{%s}` $job | query }}{{ $state := . | first | label "state" }}
            {{- if eq $state "given_up" }}; Nomad has given up
            {{- else if eq $state "unplaceable" }}; Nomad finds no client
            {{- else if eq $state "disconnected" }}; allocations on disconnected clients may still run
            {{- else if eq $state "crash_looping" }}; a task is crash-looping
            {{- else if eq $state "not_starting" }}; a task does not start
            {{- else if eq $state "starting" "replacing" }}; an allocation is starting
            {{- else if eq $state "not_running" }}; no allocation is starting
            {{- else if eq $state "unhealthy" }}; allocations have not become healthy
            {{- else if eq $state "deployment_failed" }}; its deployment has failed
            {{- else if eq $state "deployment_stuck" }}; its deployment is stuck
            {{- end }}{{ end }}
            {{- with printf `group by (reason) (nomad_job_placement_failure{%s, reason!="unknown"})` $job | query }}
            (reason:{{ range sortByLabel "reason" . }} {{ .Labels.reason }}{{ end }}){{ end }}.
          description: >-
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then its Placement Failure or the events of its newest allocation.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadJobDown'

      - alert: NomadJobDown
        expr: |
          nomad:job_severity:info{severity="warning"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_down:info
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations: *down

      # The default progress_deadline of a deployment. Short times without a starting allocation count, too. So do a
      # canary, a batch job and a run that do not get going.
      - alert: NomadJobNotStarting
        expr: |
          nomad:job_severity:info{severity="critical"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            nomad:job_problem:info{condition=~"down|starting"} or nomad:job_problem:info{state=~"crash_looping|not_starting", condition="faulty"}
          )
          unless on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) ALERTS{alertname="NomadJobDown", alertstate="firing"}
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations: &not-starting
          summary: *allocations
          description: >-
            A task may wait for an image, a template or a volume, or crash at each start.
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then the events of its newest allocation.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadJobNotStarting'

      - alert: NomadJobNotStarting
        expr: |
          nomad:job_severity:info{severity="warning"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            nomad:job_problem:info{condition=~"down|starting"} or nomad:job_problem:info{state=~"crash_looping|not_starting", condition="faulty"}
          )
          unless on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) ALERTS{alertname="NomadJobDown", alertstate="firing"}
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations: *not-starting

      # Longer than Nomad needs to replace an allocation, and sooner than NomadAllocationsFailing guesses the same fault.
      - alert: NomadJobDegraded
        expr: |
          nomad:job_severity:info{severity="critical"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_degraded:info
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations: &degraded
          summary: *allocations
          description: >-
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then its Placement Failure or the events of a failed allocation.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadJobDegraded'

      - alert: NomadJobDegraded
        expr: |
          nomad:job_severity:info{severity="warning"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_degraded:info
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations: *degraded

      # A batch job, a periodic run or a new version waits for a client. A service that lacks allocations has an alert above.
      - alert: NomadJobUnplaceable
        expr: |
          nomad:job_severity:info{severity="critical"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_problem:info{state="unplaceable", condition="faulty"}
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations: &unplaceable
          summary: >-
            {{ $job := printf `job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            has allocations that find no client
            {{- with printf `sum(max by (task_group) (nomad_job_allocations_queued{%s})) > 0` $job | query }}: {{ . | first | value }}{{ end }}
            {{- with printf `group by (reason) (nomad_job_placement_failure{%s, reason!="unknown"})` $job | query }}
            (reason:{{ range sortByLabel "reason" . }} {{ .Labels.reason }}{{ end }}){{ end }}.
          description: >-
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            under Placement Failure. For a periodic job, ask for the run that is pending.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadJobUnplaceable'

      - alert: NomadJobUnplaceable
        expr: |
          nomad:job_severity:info{severity="warning"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_problem:info{state="unplaceable", condition="faulty"}
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations: *unplaceable

  # A group of their own, because Mimir accepts at most 20 rules in a group by default. These alerts read the records of the
  # group above, which can be one interval old.
  - name: nomad-jobs-deployments-and-runs
    interval: 15s
    rules:
      # Without read-job, the only sign of a failed deployment is allocations that run and never became healthy.
      - alert: NomadDeploymentFailed
        expr: |
          nomad:job_severity:info{severity="critical"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            nomad_job_deployment_status{status=~"failed|rolled_back"} or nomad:job_problem:info{state="unhealthy", condition="faulty"}
          )
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations: &deployment-failed
          summary: >-
            {{ $job := printf `job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            {{ with printf `nomad_job_deployment_status{%s, status=~"failed|rolled_back"}` $job | query -}}
            has failed to deploy version {{ . | first | label "version" }}
            {{- if . | first | label "status" | eq "rolled_back" }}, and was rolled back{{ else }}, and was not rolled back{{ end }}.
            {{- else }}has allocations that run and have not become healthy.{{ end }}
          description: >-
            {{ $job := printf `job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            {{ with printf `max(nomad_job_deployment_allocations_healthy{%s})` $job | query }}Healthy in the deployment: {{ . | first | value }}
            {{- with printf `max(nomad_job_deployment_allocations_wanted{%s})` $job | query }} of {{ . | first | value }}{{ end }}. {{ end -}}
            {{ with printf `sum(min by (task_group) (nomad_job_allocations_running{%s}))` $job | query }}Running in the job: {{ . | first | value }}
            {{- with printf `sum(max by (task_group) (nomad_job_allocations_wanted{%s}))` $job | query }} of {{ . | first | value }}{{ end }}. {{ end -}}
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then the events and the checks of an allocation of that version.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadDeploymentFailed'

      - alert: NomadDeploymentFailed
        expr: |
          nomad:job_severity:info{severity="warning"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            nomad_job_deployment_status{status=~"failed|rolled_back"} or nomad:job_problem:info{state="unhealthy", condition="faulty"}
          )
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations: *deployment-failed

      # The exporter has already waited for the deployment's progress.
      - alert: NomadDeploymentStuck
        expr: |
          nomad:job_severity:info{severity="critical"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_problem:info{state="deployment_stuck"}
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations: &deployment-stuck
          summary: >-
            {{ $job := printf `job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            The deployment
            {{- with printf `nomad_job_deployment_status{%s}` $job | query }} of version {{ . | first | label "version" }}{{ end }}
            of job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            makes no progress.
          description: >-
            {{ $job := printf `job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            {{ with printf `max(nomad_job_deployment_allocations_healthy{%s})` $job | query }}Healthy in the deployment: {{ . | first | value }}
            {{- with printf `max(nomad_job_deployment_allocations_wanted{%s})` $job | query }} of {{ . | first | value }}{{ end }}. {{ end -}}
            {{ with printf `sum(min by (task_group) (nomad_job_allocations_running{%s}))` $job | query }}Running in the job: {{ . | first | value }}
            {{- with printf `sum(max by (task_group) (nomad_job_allocations_wanted{%s}))` $job | query }} of {{ . | first | value }}{{ end }}. {{ end -}}
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            under Placement Failure and Latest Deployment.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadDeploymentStuck'

      - alert: NomadDeploymentStuck
        expr: |
          nomad:job_severity:info{severity="warning"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_problem:info{state="deployment_stuck"}
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations: *deployment-stuck

      # A reminder, and so a warning for every job. Raise the hour if you watch canaries for longer.
      - alert: NomadDeploymentAwaitsPromotion
        expr: |
          nomad:job_labels:info
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_problem:info{state="awaiting_promotion"}
        for: 1h
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $job := printf `job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            The deployment
            {{- with printf `nomad_job_deployment_status{%s}` $job | query }} of version {{ . | first | label "version" }}{{ end }}
            of job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            waits for the promotion of its canaries.
          description: >-
            {{ $job := printf `job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            {{ with printf `max(nomad_job_deployment_allocations_healthy{%s})` $job | query }}Healthy in the deployment: {{ . | first | value }}
            {{- with printf `max(nomad_job_deployment_allocations_wanted{%s})` $job | query }} of {{ . | first | value }}{{ end }}. {{ end -}}
            {{ with printf `sum(min by (task_group) (nomad_job_allocations_running{%s}))` $job | query }}Running in the job: {{ . | first | value }}
            {{- with printf `sum(max by (task_group) (nomad_job_allocations_wanted{%s}))` $job | query }} of {{ . | first | value }}{{ end }}. {{ end -}}
            If the canaries work: `nomad job promote -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadDeploymentAwaitsPromotion'

      # The alert lasts until a run succeeds. The texts format times without toTime, which older versions of vmalert lack.
      - alert: NomadPeriodicJobFailed
        expr: |
          nomad:job_severity:info{severity="critical"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_problem:info{state=~"failed|interrupted"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad_job_info{kind="periodic"}
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations: &periodic-failed
          summary: >-
            {{ $job := printf `job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            A run of the periodic job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            {{ if printf `nomad:job_problem:info{%s, state="interrupted"}` $job | query }}was interrupted{{ else }}has failed{{ end }}
            {{- with printf `max(nomad_job_periodic_last_result_timestamp_seconds{%s, result="failure"})` $job | query }}
            (launched at {{ . | first | value | humanizeTimestamp | reReplaceAll `:[0-9.]+ [+]0000` "" }}){{ end }}.
            {{ with printf `max(nomad_job_periodic_last_result_timestamp_seconds{%s, result="success"})` $job | query -}}
            The last successful run was launched at {{ . | first | value | humanizeTimestamp | reReplaceAll `:[0-9.]+ [+]0000` "" }}.
            {{- else }}No successful run is known.{{ end }}
          description: >-
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then the same command for the run that has failed.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadPeriodicJobFailed'

      - alert: NomadPeriodicJobFailed
        expr: |
          nomad:job_severity:info{severity="warning"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_problem:info{state=~"failed|interrupted"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad_job_info{kind="periodic"}
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations: *periodic-failed

      # A run that takes a little longer than its period is no fault.
      - alert: NomadPeriodicJobOverdue
        expr: |
          nomad:job_severity:info{severity="critical"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_problem:info{state=~"overdue|run_hangs"}
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations: &periodic-overdue
          summary: >-
            {{ $job := printf `job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            The periodic job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            has missed a launch
            {{- with printf `max(nomad_job_periodic_due_timestamp_seconds{%s})` $job | query }}
            that was due at {{ . | first | value | humanizeTimestamp | reReplaceAll `:[0-9.]+ [+]0000` "" }}{{ end }}
            {{- if printf `nomad:job_problem:info{%s, state="run_hangs"}` $job | query }}, because an earlier run has not ended{{ end }}.
            {{ with printf `max(nomad_job_periodic_last_result_timestamp_seconds{%s, result="success"})` $job | query -}}
            The last successful run was launched at {{ . | first | value | humanizeTimestamp | reReplaceAll `:[0-9.]+ [+]0000` "" }}.
            {{- else }}No successful run is known.{{ end }}
          description: >-
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            which lists the runs and the next launch.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadPeriodicJobOverdue'

      - alert: NomadPeriodicJobOverdue
        expr: |
          nomad:job_severity:info{severity="warning"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_problem:info{state=~"overdue|run_hangs"}
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations: *periodic-overdue

      # The alert lasts until the job is run again, stopped, or collected as garbage. For a parameterized job, it lasts
      # until a run succeeds.
      - alert: NomadBatchJobFailed
        expr: |
          nomad:job_severity:info{severity="critical"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_problem:info{state=~"failed|interrupted"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad_job_info{kind=~"batch|parameterized"}
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations: &batch-failed
          summary: >-
            {{ $job := printf `job=%q, nomad_cluster=%q, nomad_region=%q, nomad_namespace=%q, nomad_job=%q`
            $labels.job $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.nomad_job -}}
            {{ if printf `nomad_job_info{%s, kind="parameterized"}` $job | query }}A dispatched run of the{{ else }}The batch{{ end }}
            job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            {{ if printf `nomad:job_problem:info{%s, state="interrupted"}` $job | query }}was interrupted{{ else }}has failed{{ end }},
            and Nomad does not try it again.
          description: >-
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then the events and the log of a failed allocation.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadBatchJobFailed'

      - alert: NomadBatchJobFailed
        expr: |
          nomad:job_severity:info{severity="warning"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_problem:info{state=~"failed|interrupted"}
          and on (job, nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad_job_info{kind=~"batch|parameterized"}
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations: *batch-failed

  # Otherwise the rules above are silent without a word. A token that never had the capabilities raises nothing.
  - name: nomad-jobs-monitoring
    rules:
      # No exporter reads the jobs, although the cluster works. Later than NomadPollFailing, which names a lasting reason.
      - alert: NomadJobsUnread
        expr: |
          group by (job, nomad_cluster, nomad_region) (
            max_over_time(nomad_cluster_jobs_monitored[1d]) == 1
            or last_over_time(nomad_agent_info{role=~"server.*"}[3m])
              and on (job, instance, nomad_cluster, agent) last_over_time(nomad_exporter_poll_failing{source="jobs"}[3m])
          )
          and on (job, nomad_cluster, nomad_region) last_over_time(nomad_cluster_has_leader[3m]) == 1
          unless on (job, nomad_cluster, nomad_region) nomad_cluster_jobs_monitored == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            The jobs of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} are not read, so their state is unknown.
          description: >-
            A job that is down raises no NomadJobDown. First look: `curl -s localhost:9441/health/jobs` on the exporter,
            which names the remedy.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadJobsUnread'

      # A request fails, jobs stay unknown, or a limit leaves jobs out. Longer than the first reads of a large region take.
      - alert: NomadJobsIncomplete
        expr: |
          group by (job, nomad_cluster, nomad_region) (
            last_over_time(nomad_cluster_jobs_incomplete[3m])
            or last_over_time(nomad_cluster_jobs{condition="unknown"}[3m]) > 0
              unless on (job, instance, nomad_cluster, nomad_region)
                last_over_time(nomad_cluster_jobs_capability{capability="read-job-scaling"}[3m]) == 0
            or last_over_time(nomad_agent_info{role=~"server.*"}[3m])
              and on (job, instance, nomad_cluster, agent) last_over_time(nomad_exporter_poll_omitted_values{source="jobs"}[3m])
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            Facts about jobs of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} are not read
            {{- with printf `nomad_cluster_jobs_incomplete{job=%q, nomad_cluster=%q, nomad_region=%q}`
            $labels.job $labels.nomad_cluster $labels.nomad_region | query }}: {{ . | first | label "reason" }}{{ end }}.
          description: >-
            Alerts that need these facts cannot fire. First look: `curl -s localhost:9441/` on the exporter, which names
            the remedy.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadJobsIncomplete'
