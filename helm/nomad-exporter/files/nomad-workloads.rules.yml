# Rules for Nomad's own telemetry: jobs, tasks, evaluations and the machines of clients. This file is yours to change.
#
# They need the scrape configuration of docs/prometheus.md, which adds the labels agent, nomad_cluster and nomad_region.
# Prometheus stores Nomad's label job as exported_job. Alerts have nomad_job and nomad_namespace.
#
# Thresholds, beside the `for` of each alert:
#   offset 10m  NomadAllocationsQueued, nomad:job_pending:count: the default progress_deadline of a deployment.
#   [1d]        nomad:job_failing:count: how long a failure counts if the job neither recovers nor is purged.
#   / 2         nomad:job_failing:count: a group that keeps half of its allocations has recovered.
#   4 in 1h     nomad:task_restarting:count: the default restart policies allow 2 restarts, and 3 for a batch job.
#   0.05        NomadNodeMemoryLow: the share of the memory that is available.
#   90          NomadNodeDiskLow: the percentage of the space or of the inodes that is used.
groups:
  # The order matters: a rule reads what the rules above it have just recorded, and with `offset 1s` what they recorded
  # at the evaluation before.
  - name: nomad-workloads
    rules:
      # The server whose job summary is current. A former leader serves its last one for a minute, but expects no
      # heartbeats.
      - record: nomad:telemetry_leader:info
        expr: |
          group by (nomad_cluster, nomad_region, agent) (
            topk by (nomad_cluster, nomad_region) (1, nomad_nomad_heartbeat_active and nomad_nomad_job_status_running{agent!=""})
          )

      # The labels of a client's current series. After a change of its status, the old series stay for a minute.
      - record: nomad:telemetry_client:info
        expr: |
          group by (nomad_cluster, nomad_region, agent, node_status, node_scheduling_eligibility) (
            topk by (nomad_cluster, agent) (1, last_over_time(nomad_client_uptime{agent!=""}[3m]))
          )

      # Allocations by status, if there are any. Each run of a periodic or parameterized job is an exported_job of its own,
      # with its parent as nomad_job. Without a leader there is no summary, so the last one is kept for an hour.
      - record: nomad:job_allocations:count
        expr: |
          max by (nomad_cluster, nomad_region, nomad_namespace, nomad_job, task_group, exported_job, status) (
            label_replace(label_replace(label_replace(
              {__name__=~"nomad_nomad_job_summary_(queued|starting|running|complete|failed|lost)"} > 0
              and on (nomad_cluster, nomad_region, agent) nomad:telemetry_leader:info,
              "status", "$1", "__name__", "nomad_nomad_job_summary_(.+)"),
              "nomad_job", "$1", "exported_job", "(.+?)(/(dispatch|periodic)-.*)?"),
              "nomad_namespace", "$1", "namespace", "(.+)")
          )
          or nomad:job_allocations:count
            and on (nomad_cluster, nomad_region) last_over_time(nomad:telemetry_leader:info[1h])
            unless on (nomad_cluster, nomad_region) nomad:telemetry_leader:info

      # Allocations that ended since the evaluation before. The summary counts over the whole life of a job, so what it
      # has at the first look at a cluster is history. The first summary of a new leader may lack jobs, hence the range,
      # which must cover the lookback delta of Prometheus.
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

      # Nomad does not export how many allocations should run. What ran before the first failure comes closest; 0 if
      # some have just completed, because fewer may be wanted now.
      - record: nomad:job_running:before_failure
        expr: |
          max_over_time(nomad:job_allocations:count{status="running"}[5m])
          * ignoring (exported_job, status) group_left () (min_over_time(nomad:job_failed:bool[5m]) and nomad:job_failed:bool == 1)
          unless ignoring (exported_job, status) nomad:job_failing:count offset 1s

      # The recent failures of task groups that have not recovered.
      - record: nomad:job_failing:count
        expr: |
          sum without (status) (sum_over_time(nomad:job_allocations:increase{status="failed"}[1d]))
          # No allocation has completed since, and the job was not purged.
          and last_over_time(nomad:job_failed:bool[1d]) == 1
          and ignoring (exported_job, status) nomad:job_allocations:count{status="failed"}
          unless ignoring (exported_job, status) (
            # Recovered: the run that failed has at least half of its allocations; a failed canary is never replaced.
            nomad:job_allocations:count{status="running"} and ignoring (status) nomad:job_allocations:count{status="failed"}
            unless nomad:job_allocations:count{status="running"} < last_over_time(nomad:job_running:before_failure[1d]) / 2
            # None has just failed.
            unless ignoring (exported_job, status) last_over_time(nomad:job_failed:bool[5m])
            # No replacement has waited since.
            unless ignoring (exported_job, status) (
              (nomad:job_failing:count offset 1s)
              and on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) label_replace(label_replace(
                last_over_time(nomad_nomad_broker_eval_waiting[3m]),
                "nomad_job", "$1", "exported_job", "(.+)"),
                "nomad_namespace", "$1", "namespace", "(.+)")
            )
          )

      # Allocations that have a client and do not start. In a rolling update or a drain, others end meanwhile.
      - record: nomad:job_pending:count
        expr: |
          sum without (exported_job, status) (
            nomad:job_allocations:count{status="starting"} and nomad:job_allocations:count{status="starting"} offset 10m
          )
          unless ignoring (status) last_over_time(nomad:job_allocations:increase[10m])

      # Nomad's counter of restarts, also while a scrape fails.
      - record: nomad:task_restarts:count
        expr: |
          max by (nomad_cluster, nomad_region, nomad_namespace, nomad_job, task_group, task, agent, alloc_id) (
            label_replace(label_replace(
              nomad_client_allocs_restart{agent!=""},
              "nomad_job", "$1", "exported_job", "(.+?)(/(dispatch|periodic)-.*)?"),
              "nomad_namespace", "$1", "namespace", "(.+)")
          )
          or nomad:task_restarts:count and on (nomad_cluster, agent) up{agent!=""} == 0

      # Restarts since the evaluation before. increase() misses them: the counter begins at 1, and Nomad drops it a minute
      # after the last restart.
      - record: nomad:task_restarts:increase
        expr: |
          (nomad:task_restarts:count - (nomad:task_restarts:count offset 1s) >= 0 or nomad:task_restarts:count) > 0

      # The recent restarts of tasks that restart again and again, until they end. By allocation, because a restart of a
      # whole job is no fault.
      - record: nomad:task_restarting:count
        expr: |
          sum_over_time(nomad:task_restarts:increase[1h]) >= 4
          unless on (nomad_cluster, alloc_id, task) last_over_time(nomad_client_allocs_complete[1h])
          unless on (nomad_cluster, alloc_id, task) last_over_time(nomad_client_allocs_failed[1h])

      # The same run must have waited ten minutes ago: a queue of dispatched jobs that moves is no fault.
      - alert: NomadAllocationsQueued
        expr: |
          sum by (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            nomad:job_allocations:count{status="queued"} and nomad:job_allocations:count{status="queued"} offset 10m
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            has allocations that find no client: {{ $value }}.
          description: >-
            {{ $job := printf `{nomad_cluster=%q, nomad_region=%q, namespace=%q, exported_job=~%q}`
            $labels.nomad_cluster $labels.nomad_region $labels.nomad_namespace
            (printf `%s(/(dispatch|periodic)-.*)?` (reReplaceAll `[[:punct:]]` `\$0` $labels.nomad_job)) -}}
            {{ with printf "max(nomad_nomad_blocked_evals_job_cpu%s) > 0" $job | query -}}
            CPU is lacking: they need {{ . | first | value | printf "%.0f" }} MHz. {{ end -}}
            {{ with printf "max(nomad_nomad_blocked_evals_job_memory%s) > 0" $job | query -}}
            Memory is lacking: they need {{ . | first | value | printf "%.0f" }} MiB. {{ end -}}
            First look: `nomad job status -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            under Placement Failure.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllocationsQueued'

      # An allocation is also pending between two restarts of its task, which has its own alert.
      - alert: NomadAllocationsPending
        expr: |
          sum without (task_group) (nomad:job_pending:count unless ignoring (task, agent, alloc_id) nomad:task_restarting:count)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            has allocations that are placed and do not start: {{ $value }}.
          description: >-
            They wait for a template, an image, a volume or their next restart; more clients do not help.
            First look: `nomad job status -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then the events in `nomad alloc status`.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllocationsPending'

      # Telemetry cannot tell a job that somebody has stopped from a job that Nomad has given up, but the exporter can.
      - alert: NomadAllocationsFailing
        expr: |
          sum without (task_group) (nomad:job_failing:count)
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad_job_state{state=~"stopped|scaled_to_zero"}
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            has not recovered from failed allocations: {{ $value }} in the last day.
          description: >-
            Telemetry does not tell how many allocations should run, or whether Nomad will replace the failed ones.
            First look: `nomad job status -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then `nomad alloc status` of a failed allocation.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllocationsFailing'

      # Nomad usually replaces them. The warnings are NomadNodeDown, and NomadAllocationsQueued if no client has room.
      - alert: NomadAllocationsLost
        expr: |
          sum without (task_group, status) (sum_over_time(nomad:job_allocations:increase{status="lost"}[15m]))
        for: 0s
        labels:
          severity: info
        annotations:
          summary: >-
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            lost allocations with their client: {{ $value }} in 15 minutes.
          description: >-
            If the client is only cut off, they still run there, beside any replacements.
            First look: `nomad node status`, then
            `nomad job status -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllocationsLost'

      - alert: NomadTaskRestarting
        expr: |
          sum without (agent, alloc_id) (nomad:task_restarting:count)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Task {{ $labels.task }} of job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} restarted {{ $value }} times in an hour.
          description: >-
            Its allocation has not failed, so Nomad does not move it, and shows the job as running.
            First look: `nomad job status -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then the events in `nomad alloc status`.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTaskRestarting'

      # Nomad calls them ready. Those that it calls waiting are delayed on purpose, and blocked ones wait for a client.
      - alert: NomadEvaluationsWaiting
        expr: |
          max by (nomad_cluster, nomad_region) (last_over_time(nomad_nomad_broker_total_ready{agent!=""}[3m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Evaluations of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} wait for a scheduler: {{ $value }}.
          description: >-
            New jobs and replacements are placed late; running allocations are not affected. A restart of the leader does
            not shorten the queue. First look: `nomad eval list -namespace '*' -status pending`.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadEvaluationsWaiting'

      # What the machine uses, not what is allocated: Nomad fills a client on purpose.
      - alert: NomadNodeMemoryLow
        expr: |
          min by (nomad_cluster, nomad_region, agent) (
            last_over_time(nomad_client_host_memory_available[3m]) / last_over_time(nomad_client_host_memory_total[3m])
            and on (nomad_cluster, agent, node_status, node_scheduling_eligibility) nomad:telemetry_client:info
          ) < 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Client {{ $labels.agent }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} has
            {{ $value | humanizePercentage }} of its memory left.
          description: >-
            The kernel may kill tasks, and Nomad still places new ones there.
            First look: `nomad node status -self -stats` on the client.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadNodeMemoryLow'

      # Mounted images, such as snaps and CDs, are always full.
      - alert: NomadNodeDiskLow
        expr: |
          max by (nomad_cluster, nomad_region, agent, disk) (
            last_over_time({__name__=~"nomad_client_host_disk_(used|inodes)_percent", disk!~"/dev/(loop|sr).*"}[3m])
            and on (nomad_cluster, agent, node_status, node_scheduling_eligibility) nomad:telemetry_client:info
          ) > 90
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Disk {{ $labels.disk }} of client {{ $labels.agent }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            is {{ $value | printf "%.0f" }}% full.
          description: >-
            Tasks fail when the space or the inodes run out, and Nomad still places new ones there.
            First look: `df -h; df -i` on the client.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadNodeDiskLow'

      # Otherwise the rules above are silent without a word. An agent that is down has its own alert.
      - alert: NomadTelemetryMissing
        expr: |
          count by (nomad_cluster, nomad_region) (
            max by (nomad_cluster, nomad_region, agent) (up{agent!=""}) == 0
            and on (nomad_cluster, agent) min_over_time(nomad_agent_up[3m]) == 1
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Prometheus cannot scrape running agents of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}: {{ $value }}.
          description: >-
            Alerts about their jobs, memory and disks cannot fire; the alerts of the exporter still work.
            First look: the error on the page Targets of Prometheus.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTelemetryMissing'
