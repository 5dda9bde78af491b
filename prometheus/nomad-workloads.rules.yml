# Rules for Nomad's own telemetry: jobs, tasks, the scheduler's evaluations and the machines of agents.
# To change an alert, use nomad-exporter init --alerts-file.
#
# They need the scrape jobs that nomad-exporter init writes, which add the labels agent, nomad_cluster and nomad_region.
# Prometheus stores Nomad's label job as exported_job. Alerts have nomad_job and nomad_namespace.
#
# Thresholds, beside the `for` of each alert:
#   offset 10m  nomad:job_pending:count: the default progress_deadline of a deployment.
#   offset 13m  NomadAllocationsQueued, NomadAllocationsPending: a part of their wait of 15 minutes. A `for` between
#   offset 3m   2m and 10m does not survive a restart of Prometheus. NomadTaskRestarting waits 5 minutes in this way.
#   [10m]       nomad_job_muted: how long an exporter may be away before its muted jobs raise alerts.
#   [70m]       nomad_job_muted: how long a purged job stays muted. It must be longer than a kill or a restart counts.
#   [70m]       nomad:job_alias:info: how long a job's name is remembered, for the same reason.
#   [1d]        nomad:job_failing:count: how long a failure counts if the job neither recovers nor is purged.
#   / 2         nomad:job_failing:count: a group that keeps more than half of its allocations has recovered.
#   15m         nomad:job_running:before_update:
# longer than the default progress_deadline, by which an update has failed.
#   4 in 1h     nomad:task_restarting:count: the default restart policies allow 2 restarts, and 3 for a batch job.
#   [1h]        NomadTaskOutOfMemory: how long a kill counts. By default, Nomad delays a replacement for up to an hour.
#   0.05        NomadNodeMemoryLow: the share of the memory that is available.
#   90          NomadNodeDiskLow: the percentage of the space or of the inodes that is used.
#   250         NomadServerDiskSlow: the mean milliseconds of a write to the Raft log. A healthy disk needs a few.
#   0.8         NomadAgentOpenFilesHigh: the share of its limit of open files that an agent uses.
#   [1h]        NomadServerDiskSlow, NomadAgentOpenFilesHigh: how long the last value holds if the agent reports none.
#   [7d]        NomadTelemetryMissing: how long the telemetry of a region is missed after its last successful scrape.
#   [3h]        NomadTelemetryMissing, NomadTelemetryIncomplete: how long they last while no exporter is there.
#
# Records named nomad_internal:* can change in any release. A record named *:switch is above 0 when something begins,
# 0 when it ends, and absent otherwise. So last_over_time() tells which of the two happened last.
#
# The order in a group matters: a rule reads what the rules above it have just recorded, and with `offset 1s` what they
# recorded at the previous rule evaluation. That needs Prometheus' own rule engine: on vmalert, NomadAllocationsFailing,
# NomadAllocationsLost and NomadTaskRestarting may never fire, and NomadAllocationsPending can fire wrongly.
#
# In the commands of the alerts, reReplaceAll escapes single quotes, so that any name can be pasted into a shell.
groups:
  # What the exporter knows about jobs.
  # Servers label their series with a job's ID, but clients label those of tasks with its name.
  # The name of a periodic or dispatched run is its ID.
  - name: nomad-workloads-names
    interval: 15s
    rules:
      # Each job whose name differs from its ID, and each job that has such a name as its ID. exported_job is that name.
      - record: nomad:job_name:info
        expr: |
          group by (nomad_cluster, nomad_region, nomad_namespace, nomad_job, exported_job) (
            label_replace(nomad_job_name_info, "exported_job", "$1", "name", "(.+)")
            or label_replace(nomad_job_info, "exported_job", "$1", "nomad_job", "(.+)")
              and on (nomad_cluster, nomad_region, nomad_namespace, exported_job)
                label_replace(last_over_time(nomad_job_name_info[70m]), "exported_job", "$1", "name", "(.+)")
          )

      # The names that can mean only one job, with the labels of both Nomad and the exporter.
      - record: nomad:job_alias:info
        expr: |
          label_replace(last_over_time(nomad:job_name:info[70m]), "namespace", "$1", "nomad_namespace", "(.+)")
          and on (nomad_cluster, nomad_region, nomad_namespace, exported_job)
            count without (nomad_job) (last_over_time(nomad:job_name:info[70m])) == 1

      # Jobs whose problem has ended in the last hour. Their alerts from telemetry end at once. These alerts would
      # otherwise outlast the alert about the problem, which inhibits them, and be sent after the repair.
      - record: nomad:job_repaired:info
        expr: |
          group by (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            last_over_time(
              nomad:alerts:due{nomad_job!="", alert!="NomadDeploymentAwaitsPromotion"}[1h]
            )
              unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:alerts:due
            or nomad_problem_start_timestamp_seconds{cause="ended", nomad_job!="", kind!="deployment_waits"}
          )

  - name: nomad-workloads-tasks
    rules:
      # Nomad's counter of restarts. It is 0 after Nomad has dropped it, and absent while a scrape fails.
      - record: nomad_internal:task_restarts:count
        expr: |
          max by (nomad_cluster, nomad_region, nomad_namespace, nomad_job, task_group, task, agent, alloc_id) (
            label_replace(label_replace(
              nomad_client_allocs_restart{agent!=""}
              or 0 * last_over_time(nomad_client_allocs_restart{agent!=""}[1h])
                unless on (nomad_cluster, nomad_region, agent) up{agent!=""} == 0,
              "nomad_job", "$1", "exported_job", "(.+?)(/(dispatch|periodic)-.*)?"),
              "nomad_namespace", "$1", "namespace", "(.+)")
          )

      # Restarts since the previous rule evaluation. increase() misses them: the counter begins at 1, and Nomad drops it
      # a minute after the last restart.
      - record: nomad:task_restarts:increase
        expr: |
          (
            nomad_internal:task_restarts:count - last_over_time(nomad_internal:task_restarts:count[1h] offset 1s) >= 0
            or nomad_internal:task_restarts:count
          ) > 0

      # The recent restarts of tasks that restart again and again, until they end.
      # By allocation, because a restart of a whole job is no fault.
      # The job's ID replaces its name only here, so that no count is split when a name becomes known.
      - record: nomad:task_restarting:count
        expr: |
          max without (exported_job) (
            label_replace(sum_over_time(nomad:task_restarts:increase[1h]), "exported_job", "$1", "nomad_job", "(.+)")
              * on (nomad_cluster, nomad_region, nomad_namespace, exported_job) group_left (nomad_job)
                nomad:job_alias:info
            or ignoring (nomad_job, exported_job) sum_over_time(nomad:task_restarts:increase[1h])
          ) >= 4
          unless on (nomad_cluster, alloc_id, task) last_over_time(nomad_client_allocs_complete[1h])
          unless on (nomad_cluster, alloc_id, task) last_over_time(nomad_client_allocs_failed[1h])

      - alert: NomadTaskRestarting
        expr: |
          sum without (agent, alloc_id) (nomad:task_restarting:count and nomad:task_restarting:count offset 3m)
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad_job_muted[10m])
          # The job was muted, and then purged.
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            last_over_time(nomad_job_muted[70m])
            unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad_job_info[3m])
          )
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_repaired:info
        for: 2m
        labels:
          severity: warning
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Task {{ $labels.task }} of job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in
            {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            restarted {{ $value }} times in an hour.
          description: >-
            Find the cause in the task's events, even if Nomad shows the job as running.
            Intended restarts count too, as for a changed template.
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`
            {{- with printf `topk(1, nomad:task_restarting:count{nomad_cluster=%q,
            nomad_region=%q, nomad_namespace=%q, nomad_job=%q, task_group=%q, task=%q})`
            $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace
            $labels.nomad_job $labels.task_group $labels.task | query }},
            then `nomad alloc status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} {{ . | first | label "alloc_id" }}`{{ end }}.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTaskRestarting'

      # 1 when a task of a job is killed for lack of memory, and 0 when the exporter sees the repair of that job.
      - record: nomad_internal:job_killed:switch
        expr: |
          0 * group by (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            nomad_problem_start_timestamp_seconds{cause="ended", nomad_job!="", kind!="deployment_waits"}
          )
          or group by (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            nomad:job_alias:info
              and on (nomad_cluster, nomad_region, namespace, exported_job) nomad_client_allocs_oom_killed{agent!=""}
            or label_replace(label_replace(
              nomad_client_allocs_oom_killed{agent!=""},
              "nomad_job", "$1", "exported_job", "(.+?)(/(dispatch|periodic)-.*)?"),
              "nomad_namespace", "$1", "namespace", "(.+)")
          )

      # increase() misses a kill: the counter begins at 1, and Nomad drops it a minute after the last kill.
      # So any sample proves a recent kill, and the highest value of each allocation is a lower bound of their number.
      # Nomad counts only a kill that ends the task, so the kill of a child process can go unreported. The driver must
      # also set OOMKilled, which Docker may miss with cgroups v2.
      - alert: NomadTaskOutOfMemory
        expr: |
          sum without (alloc_id) (
            max by (nomad_cluster, nomad_region, nomad_namespace, nomad_job, task_group, task, alloc_id) (
              max_over_time(nomad_client_allocs_oom_killed{agent!=""}[1h])
                * on (nomad_cluster, nomad_region, namespace, exported_job) group_left (nomad_namespace, nomad_job)
                  nomad:job_alias:info
              or ignoring (nomad_job) label_replace(label_replace(
                max_over_time(nomad_client_allocs_oom_killed{agent!=""}[1h]),
                "nomad_job", "$1", "exported_job", "(.+?)(/(dispatch|periodic)-.*)?"),
                "nomad_namespace", "$1", "namespace", "(.+)")
            )
          )
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad_job_muted[10m])
          # The job was muted, and then purged.
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            last_over_time(nomad_job_muted[70m])
            unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad_job_info[3m])
          )
          # The kills before a repair no longer count, but a later kill does.
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job)
            last_over_time(nomad_internal:job_killed:switch[1h]) == 0
        for: 0s
        labels:
          severity: warning
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Task {{ $labels.task }} of job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in
            {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            was killed for lack of memory in the last hour.
            Kills so far: at least {{ $value }}.
          description: >-
            The task has reached its memory limit, or its client has run out of memory.
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`
            {{- $kills := printf `__name__="nomad_client_allocs_oom_killed",
            nomad_cluster=%q, nomad_region=%q, namespace=%q, task_group=%q, task=%q`
            $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace $labels.task_group $labels.task }}
            {{- $has_name := printf `and on (nomad_cluster, nomad_region, namespace, exported_job)
            nomad:job_alias:info{nomad_job=%q}` $labels.nomad_job }}
            {{- with printf `topk(1, max_over_time({%[1]s}[1h]) %[2]s
            or max_over_time({%[1]s, exported_job=~%[3]q}[1h]))` $kills $has_name
            (printf `%s(/(dispatch|periodic)-.*)?` (reReplaceAll `[\\.+*?()|{}^$\x5b\x5d]` `\$0`
            $labels.nomad_job)) | query }},
            then `nomad alloc status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} {{ . | first | label "alloc_id" }}`{{ end }}.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTaskOutOfMemory'

  - name: nomad-workloads
    rules:
      # The server whose job summary is current. A former leader serves its last one for a minute, but expects no
      # heartbeats.
      - record: nomad:telemetry_leader:info
        expr: |
          group by (nomad_cluster, nomad_region, agent) (
            topk by (nomad_cluster, nomad_region) (
              1, nomad_nomad_heartbeat_active and nomad_nomad_job_status_running{agent!=""}
            )
          )

      # The leader's job summary, without its zeros.
      - record: nomad_internal:job_summary:count
        expr: |
          max by (nomad_cluster, nomad_region, nomad_namespace, nomad_job, task_group, exported_job, status) (
            label_replace(label_replace(label_replace(
              {__name__=~"nomad_nomad_job_summary_(queued|starting|running|complete|failed|lost|unknown)"} > 0
              and on (nomad_cluster, nomad_region, agent) nomad:telemetry_leader:info,
              "status", "$1", "__name__", "nomad_nomad_job_summary_(.+)"),
              "nomad_job", "$1", "exported_job", "(.+?)(/(dispatch|periodic)-.*)?"),
              "nomad_namespace", "$1", "namespace", "(.+)")
          )

      # The last summary, recorded once when the leader is lost. The zeros overwrite what an earlier loss has recorded.
      - record: nomad_internal:job_summary:last
        expr: |
          (nomad_internal:job_summary:count offset 1s or 0 * last_over_time(nomad_internal:job_summary:count[1h]))
          and on (nomad_cluster, nomad_region) nomad:telemetry_leader:info offset 1s
          unless on (nomad_cluster, nomad_region) nomad:telemetry_leader:info

      # Allocations by status, if there are any. Each run of a periodic or parameterized job is an exported_job of its
      # own, with its parent as nomad_job. Without a leader there is no summary, so the last one is kept for an hour.
      - record: nomad:job_allocations:count
        expr: |
          nomad_internal:job_summary:count
          or last_over_time(nomad_internal:job_summary:last[1h]) > 0
            unless on (nomad_cluster, nomad_region) nomad:telemetry_leader:info

      # Allocations that ended since the previous rule evaluation. The summary counts over the whole life of a job, so
      # what it has at the first look at a cluster is history. The first summary of a new leader may lack jobs, hence
      # the range, which must cover the lookback delta of Prometheus.
      - record: nomad:job_allocations:increase
        expr: |
          sum without (exported_job) (
            (
              nomad:job_allocations:count{status=~"complete|failed|lost"}
              - last_over_time(nomad:job_allocations:count{status=~"complete|failed|lost"}[5m] offset 1s)
              or nomad:job_allocations:count{status=~"complete|failed|lost"}
                and on (nomad_cluster, nomad_region) nomad:job_allocations:count offset 1s
            ) > 0
          )

      # 1 when an allocation fails, and 0 when one completes.
      - record: nomad:job_failed:bool
        expr: |
          0 * group without (status) (nomad:job_allocations:increase{status="complete"})
          or group without (status) (nomad:job_allocations:increase{status="failed"})

      # What ran just before a failure; 0 if some allocations have just completed, because fewer may be wanted now.
      - record: nomad_internal:job_running:at_failure
        expr: |
          max_over_time(nomad:job_allocations:count{status="running"}[5m])
          * ignoring (exported_job, status) group_left () (
            min_over_time(nomad:job_failed:bool[5m]) and nomad:job_failed:bool == 1
          )

      # Nomad does not export how many allocations should run. What ran before the first failure comes closest.
      # So a further failure does not lower the number, unless an allocation has completed in between.
      - record: nomad:job_running:before_failure
        expr: |
          nomad_internal:job_running:at_failure
          unless (
            nomad_internal:job_running:at_failure < max_over_time(nomad_internal:job_running:at_failure[1d])
            and ignoring (status) nomad:job_allocations:count{status="failed"} offset 1s
            and ignoring (exported_job, status) last_over_time(nomad:job_failed:bool[1d] offset 1s) == 1
          )

      # What ran 15 minutes before a failure. An update that fails has stopped some allocations, and more have failed.
      # If at least as many have completed as failed, the value is 0, because fewer may be wanted now.
      - record: nomad:job_running:before_update
        expr: |
          (nomad:job_allocations:count{status="running"} offset 15m)
          * ignoring (exported_job, status) group_left () (
            sum_over_time(nomad:job_allocations:increase{status="failed"}[15m])
              > bool ignoring (status) sum_over_time(nomad:job_allocations:increase{status="complete"}[15m])
            or nomad:job_failed:bool
          )
          and ignoring (exported_job, status) nomad:job_failed:bool == 1

      # 1 for five minutes after a failure, and then 0 as soon as no replacement waits for its reschedule delay.
      - record: nomad_internal:job_retrying:switch
        expr: |
          last_over_time(nomad:job_failed:bool[5m]) == 1
          or 0 * (last_over_time(nomad:job_failed:bool[1d]) == 1)
            unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) label_replace(label_replace(
              last_over_time(nomad_nomad_broker_eval_waiting[3m]),
              "nomad_job", "$1", "exported_job", "(.+?)(/(dispatch|periodic)-.*)?"),
              "nomad_namespace", "$1", "namespace", "(.+)")

      # The recent failures of task groups that have not recovered.
      - record: nomad:job_failing:count
        expr: |
          sum without (status) (sum_over_time(nomad:job_allocations:increase{status="failed"}[1d]))
          # No allocation has completed since.
          and last_over_time(nomad:job_failed:bool[1d]) == 1
          # The job was not purged.
          # When Nomad collects a failed run as garbage, its parent remains, with a summary of zeros.
          and on (nomad_cluster, nomad_region, nomad_namespace, nomad_job, task_group) (
            nomad:job_allocations:count{status="failed"}
            or label_replace(label_replace(
              nomad_nomad_job_summary_running == 0,
              "nomad_job", "$1", "exported_job", "(.+)"),
              "nomad_namespace", "$1", "namespace", "(.+)")
              unless on (nomad_cluster, nomad_region, nomad_namespace, exported_job) nomad:job_allocations:count
          )
          unless ignoring (exported_job, status) (
            # Recovered: the run that failed still has enough allocations.
            # Not all, because a failed canary is never replaced.
            nomad:job_allocations:count{status="running"}
            and ignoring (status) nomad:job_allocations:count{status="failed"}
            unless nomad:job_allocations:count{status="running"}
              < last_over_time(nomad:job_running:before_failure[1d]) / 2
            # Exactly half is too little, unless the other half were canaries, which did not run before the update.
            unless nomad:job_allocations:count{status="running"}
              <= last_over_time(nomad:job_running:before_update[1d]) / 2
            # None has just failed, and no replacement has waited since.
            unless ignoring (exported_job, status) last_over_time(nomad_internal:job_retrying:switch[1d]) == 1
          )

      # Allocations that have a client and do not start. In a rolling update or a drain, others end meanwhile.
      - record: nomad:job_pending:count
        expr: |
          sum without (exported_job, status) (
            nomad:job_allocations:count{status="starting"} and nomad:job_allocations:count{status="starting"} offset 10m
          )
          unless ignoring (status) last_over_time(nomad:job_allocations:increase[10m])

      # The same run must have waited 13 minutes ago: a queue of dispatched jobs that moves is no fault.
      # Nomad keeps the count of a task group that was removed while it was queued, even after a stop of the job.
      - alert: NomadAllocationsQueued
        expr: |
          sum by (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            nomad:job_allocations:count{status="queued"} and nomad:job_allocations:count{status="queued"} offset 13m
          )
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job)
            nomad_job_state{state=~"stopped|scaled_to_zero"}
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad_job_muted[10m])
        for: 2m
        labels:
          severity: warning
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            has allocations that wait for a client: {{ $value }}.
          description: >-
            {{ $job := printf `{nomad_cluster=%q, nomad_region=%q, namespace=%q, exported_job=~%q}`
            $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace
            (printf `%s(/(dispatch|periodic)-.*)?` (reReplaceAll `[\\.+*?()|{}^$\x5b\x5d]` `\$0` $labels.nomad_job)) -}}
            {{ with printf "max(nomad_nomad_blocked_evals_job_cpu%s) > 0" $job | query -}}
            CPU is lacking: they need {{ . | first | value | printf "%.0f" }} MHz. {{ end -}}
            {{ with printf "max(nomad_nomad_blocked_evals_job_memory%s) > 0" $job | query -}}
            Memory is lacking: they need {{ . | first | value | printf "%.0f" }} MiB. {{ end -}}
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            under Placement Failure.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllocationsQueued'

      # An allocation is also pending between two restarts of its task, which has its own alert.
      - alert: NomadAllocationsPending
        expr: |
          sum without (task_group) (
            nomad:job_pending:count
            and ignoring (exported_job, status) nomad:job_allocations:count{status="starting"} offset 13m
            unless ignoring (task, agent, alloc_id) nomad:task_restarting:count
          )
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job)
            nomad_job_state{state=~"stopped|scaled_to_zero"}
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad_job_muted[10m])
        for: 2m
        labels:
          severity: warning
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            has allocations that are placed and do not start: {{ $value }}.
          description: >-
            A task may wait for a template, an image, a volume or its next restart.
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then the events of a pending allocation.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllocationsPending'

      # Telemetry cannot tell a job that somebody has stopped from a job that Nomad has given up, but the exporter can.
      # Once the alert fires, a replacement that runs for less than four minutes does not end it.
      # This is the only alert that reads ALERTS. A record cannot tell whether the alert fires or still waits, and
      # `keep_firing_for` would also keep it after a stop or a repair.
      - alert: NomadAllocationsFailing
        expr: |
          sum without (task_group) (
            nomad:job_failing:count
            or last_over_time(nomad:job_failing:count[4m])
              and on (nomad_cluster, nomad_region, nomad_namespace, nomad_job)
                ALERTS{alertname="NomadAllocationsFailing", alertstate="firing"}
          )
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job)
            nomad_job_state{state=~"stopped|scaled_to_zero"}
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad_job_muted[10m])
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_repaired:info
        for: 10m
        labels:
          severity: warning
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            has not recovered from failed allocations: {{ $value }} in the last day.
          description: >-
            It is unknown whether Nomad will replace the failed allocations.
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then the events of a failed allocation.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllocationsFailing'

      # Nomad usually replaces them. The warnings are NomadNodeDown, and NomadAllocationsQueued if no client has room.
      - alert: NomadAllocationsLost
        expr: |
          sum without (task_group, status) (sum_over_time(nomad:job_allocations:increase{status="lost"}[15m]))
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad_job_muted[10m])
          # The job was muted, and then purged.
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            last_over_time(nomad_job_muted[70m])
            unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad_job_info[3m])
          )
        for: 0s
        labels:
          severity: info
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            lost allocations with their client: {{ $value }} in 15 minutes.
          description: >-
            If the client is only cut off, the allocations may still run there, beside any replacements.
            First look: `nomad node status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'`, then
            `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllocationsLost'

      # A replaced allocation stays unknown, too, and telemetry has no wanted count. So it proves that a replacement is
      # missing only if the task group has fewer other allocations than unknown ones.
      - alert: NomadAllocationsUnknown
        expr: |
          sum by (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            nomad:job_allocations:count{status="unknown"}
            unless ignoring (status) (
              sum without (status) (nomad:job_allocations:count{status=~"queued|starting|running"})
              >= ignoring (status) nomad:job_allocations:count{status="unknown"}
            )
          )
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job)
            nomad_job_state{state=~"stopped|scaled_to_zero"}
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) last_over_time(nomad_job_muted[10m])
        for: 10m
        labels:
          severity: warning
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            has allocations on disconnected clients, and not all have a replacement. Unknown allocations: {{ $value }}.
          description: >-
            Nomad does not know whether the allocations still run.
            If the job must not run twice, start no copy before you know.
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            which names their nodes.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllocationsUnknown'

      # The evaluations that Nomad calls ready.
      # Those that it calls waiting are delayed on purpose, and blocked ones wait for a client.
      - alert: NomadEvaluationsWaiting
        expr: |
          max by (nomad_cluster, nomad_region) (last_over_time(nomad_nomad_broker_total_ready{agent!=""}[3m])) > 0
        for: 10m
        labels:
          severity: warning
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Evaluations of {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            wait for a scheduler: {{ $value }}.
          description: >-
            New jobs and replacements may be placed late. A restart of the leader does not shorten the queue.
            First look: `nomad eval list -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace '*' -status pending`.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadEvaluationsWaiting'

  - name: nomad-workloads-clients
    rules:
      # The labels of a client's current series. After a change of its status, the old series stay for a minute.
      - record: nomad:telemetry_client:info
        expr: |
          group by (nomad_cluster, nomad_region, agent, node_status, node_scheduling_eligibility) (
            topk by (nomad_cluster, nomad_region, agent) (1, last_over_time(nomad_client_uptime{agent!=""}[3m]))
          )

      # What the machine uses, not what is allocated: Nomad fills a client on purpose.
      - alert: NomadNodeMemoryLow
        expr: |
          min by (nomad_cluster, nomad_region, agent) (
            last_over_time(nomad_client_host_memory_available[3m])
              / last_over_time(nomad_client_host_memory_total[3m]) < 0.05
            and on (nomad_cluster, nomad_region, agent, node_status, node_scheduling_eligibility)
              nomad:telemetry_client:info
          )
        for: 10m
        labels:
          severity: warning
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Client {{ $labels.agent }} of {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            has {{ $value | humanizePercentage }} of its memory left.
          description: >-
            The kernel may kill tasks. Make the client ineligible until you have freed some memory.
            First look: `nomad node status -self -stats` on the client.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadNodeMemoryLow'

      # Mounted images, such as snaps and CDs, are always full.
      # Nomad deletes logs from 80 %, but only on the disk of the allocations, and no series says which disk that is.
      - alert: NomadNodeDiskLow
        expr: |
          max by (nomad_cluster, nomad_region, agent, disk) (
            last_over_time(
              {__name__=~"nomad_client_host_disk_(used|inodes)_percent", disk!~"/dev/(loop|sr).*"}[3m]
            ) > 90
            and on (nomad_cluster, nomad_region, agent, node_status, node_scheduling_eligibility)
              nomad:telemetry_client:info
          )
        for: 10m
        labels:
          severity: warning
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Disk {{ $labels.disk }} of client {{ $labels.agent }} of {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            is {{ $value | printf "%.0f" }}% full.
          description: >-
            Free some space or inodes before tasks fail.
            If this disk holds the allocations, Nomad may already be deleting the logs of failed tasks.
            First look: `df -h; df -i` on the client.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadNodeDiskLow'

  - name: nomad-workloads-agents
    rules:
      # Raft times the write to the server's own log under one name on the leader, and under another on a follower.
      # Both exist with any log store, unlike nomad_raft_boltdb_*. The quantiles cover only ten seconds, and an idle
      # cluster writes once a minute. The 3m must stay well below the `for`, or one slow write would fire the alert.
      # A disk that hangs completes no write.
      # So the last mean holds while the server runs, or a hang would end the alert.
      - alert: NomadServerDiskSlow
        expr: |
          last_over_time(
            max by (nomad_cluster, nomad_region, agent) (
              rate(nomad_raft_leader_dispatchLog_sum[3m]) / (rate(nomad_raft_leader_dispatchLog_count[3m]) > 0)
              or rate(nomad_raft_rpc_appendEntries_storeLogs_sum[3m])
                / (rate(nomad_raft_rpc_appendEntries_storeLogs_count[3m]) > 0)
            )[1h:1m]
          ) > 250
          and on (nomad_cluster, nomad_region, agent) max_over_time(up{agent!=""}[3m]) == 1
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: warning
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Server {{ $labels.agent }} of {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            has a slow disk: a write to its Raft log takes {{ $value | printf "%.0f" }} ms on average.
          description: >-
            Changes in the region may be delayed. Find out what keeps the disk busy.
            First look: `iostat -x 5 3` on the server.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadServerDiskSlow'

      # Many programs have these series, but only the targets from the exporter's /sd have both labels.
      # An agent at its limit cannot open files in /proc, so these series can vanish. The long range keeps the alert.
      - alert: NomadAgentOpenFilesHigh
        expr: |
          max by (nomad_cluster, nomad_region, agent) (
            last_over_time(process_open_fds{agent!="", nomad_region!=""}[1h])
              / last_over_time(process_max_fds{agent!="", nomad_region!=""}[1h])
          ) > 0.8
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: warning
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Agent {{ $labels.agent }} of {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            uses {{ $value | humanizePercentage }} of its limit of open files.
          description: >-
            At the limit, an agent accepts no new connections, and a client cannot start tasks. Raise the limit.
            First look: `sudo lsof -nP -p "$(systemctl show -p MainPID --value nomad)"` on the agent's machine.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAgentOpenFilesHigh'

  # Otherwise the rules above are silent without a word. If Prometheus scrapes no telemetry at all, nothing fires.
  - name: nomad-workloads-monitoring
    interval: 1m
    rules:
      # The leader, as the exporter sees it, if Prometheus scrapes it. Filtered telemetry may not tell who leads.
      - record: nomad:telemetry_scraped_leader:info
        expr: |
          group by (nomad_cluster, nomad_region, agent) (
            last_over_time(nomad_agent_info{role=~"server.*"}[3m])
            and on (job, instance, nomad_cluster, agent) last_over_time(nomad_agent_leader[3m]) == 1
            and on (nomad_cluster, nomad_region, agent) max_over_time(up{agent!=""}[3m]) == 1
          )

      # One series for each region with working telemetry, so that looking back for a week is cheap in a large fleet.
      - record: nomad:telemetry_scraped_region:info
        expr: group by (nomad_cluster, nomad_region) (up{agent!=""} == 1)

      # Nomad's telemetry is off by default, so failed scrapes are a fault only in a region where a scrape has worked.
      # An agent that is down has its own alert. Failed polls have no region, so nomad_agent_info provides it.
      - record: nomad_internal:telemetry_gap:count
        expr: |
          count by (nomad_cluster, nomad_region) (
            max by (nomad_cluster, nomad_region, agent) (up{agent!=""}) == 0
            and on (nomad_cluster, nomad_region, agent) (
              last_over_time(nomad_agent_info[3m])
              unless on (job, instance, nomad_cluster, agent)
                last_over_time(nomad_exporter_poll_failing{source="self"}[3m])
            )
          )
          and on (nomad_cluster, nomad_region) last_over_time(nomad:telemetry_scraped_region:info[7d])
        labels:
          cause: not_scraped

      # The rules need two gauges to find the leader, and six statuses of its summary.
      # A region without jobs has no summary.
      # The status `unknown` is not required, because Nomad has it only since 1.3.
      - record: nomad_internal:telemetry_gap:count
        expr: |
          group by (nomad_cluster, nomad_region) (
            nomad:telemetry_scraped_leader:info
              unless on (nomad_cluster, nomad_region, agent) (
                last_over_time(nomad_nomad_heartbeat_active[3m]) and last_over_time(nomad_nomad_job_status_running[3m])
              )
            or last_over_time({__name__=~"nomad_nomad_job_status_(running|pending)",agent!=""}[3m]) > 0
              unless on (nomad_cluster, nomad_region, agent) count by (nomad_cluster, nomad_region, agent) (
                group by (nomad_cluster, nomad_region, agent, __name__) (
                  last_over_time(
                    {__name__=~"nomad_nomad_job_summary_(queued|starting|running|complete|failed|lost)"}[3m]
                  )
                )
              ) == 6
          )
        labels:
          cause: no_job_summary

      # Every server has this gauge, even if it has no evaluations.
      - record: nomad_internal:telemetry_gap:count
        expr: |
          group by (nomad_cluster, nomad_region) (
            nomad:telemetry_scraped_leader:info
            unless on (nomad_cluster, nomad_region, agent) last_over_time(nomad_nomad_broker_total_ready[3m])
          )
        labels:
          cause: no_broker_series

      # The counters of tasks exist only after an event, so no rule can tell whether a filter hides them.
      - record: nomad_internal:telemetry_gap:count
        expr: |
          count by (nomad_cluster, nomad_region) (
            max by (nomad_cluster, nomad_region, agent) (max_over_time(up{agent!=""}[3m])) == 1
            unless on (nomad_cluster, nomad_region, agent) (
              last_over_time(nomad_client_uptime[3m])
              and on (nomad_cluster, nomad_region, agent) last_over_time(nomad_client_host_memory_available[3m])
              and on (nomad_cluster, nomad_region, agent) last_over_time(nomad_client_host_disk_used_percent[3m])
            )
            and on (nomad_cluster, nomad_region, agent) last_over_time(nomad_agent_info{role=~".*client"}[3m])
          )
        labels:
          cause: no_host_series

      # Series without the labels name no region,
      # so this finds each region whose servers or clients are no targets with the labels.
      # Nomad's own label `host` tells whether a second scrape job only duplicates agents that have the labels.
      # With `disable_hostname`, there is no such label, and its absence on both sides must not pass for the same host.
      - record: nomad_internal:telemetry_gap:count
        expr: |
          group by (nomad_cluster, nomad_region) (
            # The servers.
            last_over_time(nomad_agent_info{role=~"server.*"}[3m])
              unless on (nomad_cluster, nomad_region) (
                up{agent!=""}
                and on (nomad_cluster, nomad_region, agent) last_over_time(nomad_agent_info{role=~"server.*"}[3m])
              )
              and on () (
                last_over_time(nomad_nomad_heartbeat_active{agent=""}[3m])
                unless on (host) nomad_nomad_heartbeat_active{agent!="",host!=""}
              )
            # The clients.
            or last_over_time(nomad_cluster_clients{state="ready"}[3m]) > 0
              unless on (nomad_cluster, nomad_region) (
                up{agent!=""}
                unless on (nomad_cluster, nomad_region, agent) last_over_time(nomad_agent_info{role="server"}[3m])
              )
              and on () (
                last_over_time(nomad_client_uptime{agent=""}[3m])
                unless on (host) nomad_client_uptime{agent!="",host!=""}
              )
          )
        labels:
          cause: no_labels

      # The gaps above need the exporter's list of agents, so they vanish with the exporter.
      # This record keeps their alerts.
      # It has the value of a gap that has lasted for ten minutes,
      # and is 0 when an exporter is there and the gap is not.
      - record: nomad_internal:lasting_telemetry_gap:switch
        expr: |
          nomad_internal:telemetry_gap:count
            and nomad_internal:telemetry_gap:count offset 10m
            and count_over_time(nomad_internal:telemetry_gap:count[10m]) >= 10
            and on (nomad_cluster) last_over_time(nomad_alert_judged_timestamp_seconds{alert="NomadPollFailing"}[5m])
          or 0 * last_over_time(nomad_internal:telemetry_gap:count[3h])
            unless nomad_internal:telemetry_gap:count
            and on (nomad_cluster) nomad_alert_judged_timestamp_seconds{alert="NomadPollFailing"}

      - alert: NomadTelemetryMissing
        expr: |
          max by (nomad_cluster, nomad_region) (
            nomad_internal:telemetry_gap:count{cause="not_scraped"}
            or last_over_time(nomad_internal:lasting_telemetry_gap:switch{cause="not_scraped"}[3h]) > 0
          )
        for: 10m
        labels:
          severity: warning
          alert_source: nomad-exporter
        annotations:
          summary: >-
            Prometheus cannot scrape {{ $value }} of the running agents of {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}.
          description: >-
            Alerts that need their telemetry cannot fire.
            First look: the error of each target in Prometheus, under Status.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTelemetryMissing'

      - alert: NomadTelemetryIncomplete
        expr: |
          max by (nomad_cluster, nomad_region) (
            nomad_internal:telemetry_gap:count{cause="no_job_summary"}
            or last_over_time(nomad_internal:lasting_telemetry_gap:switch{cause="no_job_summary"}[3h]) > 0
          )
        for: 15m
        labels:
          severity: warning
          alert_source: nomad-exporter
          cause: no_job_summary
        annotations:
          summary: >-
            The telemetry of the leader of {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            lacks series about jobs.
          description: >-
            The alerts about allocations need these series. First look: the `telemetry` block of the servers.
            Its filters must allow nomad.nomad.job_summary, nomad.nomad.job_status and nomad.nomad.heartbeat.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTelemetryIncomplete'

      - alert: NomadTelemetryIncomplete
        expr: |
          max by (nomad_cluster, nomad_region) (
            nomad_internal:telemetry_gap:count{cause="no_broker_series"}
            or last_over_time(nomad_internal:lasting_telemetry_gap:switch{cause="no_broker_series"}[3h]) > 0
          )
        for: 15m
        labels:
          severity: warning
          alert_source: nomad-exporter
          cause: no_broker_series
        annotations:
          summary: >-
            The telemetry of the leader of {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            lacks series about evaluations.
          description: >-
            NomadEvaluationsWaiting cannot fire. First look: the `telemetry` block of the servers.
            Its filters must allow nomad.nomad.broker.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTelemetryIncomplete'

      - alert: NomadTelemetryIncomplete
        expr: |
          max by (nomad_cluster, nomad_region) (
            nomad_internal:telemetry_gap:count{cause="no_host_series"}
            or last_over_time(nomad_internal:lasting_telemetry_gap:switch{cause="no_host_series"}[3h]) > 0
          )
        for: 15m
        labels:
          severity: warning
          alert_source: nomad-exporter
          cause: no_host_series
        annotations:
          summary: >-
            Clients of {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            whose telemetry lacks series about their machine: {{ $value }}.
          description: >-
            NomadNodeMemoryLow and NomadNodeDiskLow need these series. First look: the `telemetry` block of the clients.
            It needs `publish_node_metrics = true`, and its filters must allow nomad.client.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTelemetryIncomplete'

      - alert: NomadTelemetryIncomplete
        expr: |
          max by (nomad_cluster, nomad_region) (
            nomad_internal:telemetry_gap:count{cause="no_labels"}
            or last_over_time(nomad_internal:lasting_telemetry_gap:switch{cause="no_labels"}[3h]) > 0
          )
        for: 15m
        labels:
          severity: warning
          alert_source: nomad-exporter
          cause: no_labels
        annotations:
          summary: >-
            The servers or the clients of {{ $labels.nomad_cluster }}{{
            if not (eq $labels.nomad_region $labels.nomad_cluster "unknown" "") }}/{{ $labels.nomad_region }}{{ end }}
            are not scraped with
            the labels that the rules need, and some of Nomad's telemetry arrives without these labels.
          description: >-
            Alerts that need this telemetry cannot fire. First look: the scrape job of Nomad's telemetry,
            which must set the labels agent, nomad_cluster and nomad_region from the exporter's /sd.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTelemetryIncomplete'
