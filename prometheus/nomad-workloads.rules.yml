# Alerting rules for Nomad's own telemetry. To change an alert, use nomad-exporter init --alerts-file.
#
# They need the scrape jobs that nomad-exporter init writes, which add the labels agent, nomad_cluster and nomad_region.
# Prometheus stores Nomad's label job as exported_job. Alerts have nomad_job and nomad_namespace, and a periodic or
# dispatched run counts for its parent. Given --poll.jobs-meta, init and the Helm chart also join the labels meta_KEY.
#
# Nomad serves a series for a minute after its last update. So a task's counter exists only for a minute after an event,
# which increase() misses, and a former leader or an earlier status of a node has old series for a minute.
# The range [3m] lets a sample outlast a failed scrape.
#
# In the commands of the alerts, reReplaceAll escapes single quotes, so that any name can be pasted into a shell.
groups:
  - name: nomad-workloads
    # Do not change the interval: the records have one sample for each minute.
    interval: 1m
    rules:
      # The jobs that raise no alert here, because the exporter knows that they are muted, stopped or repaired.
      # After a repair, an alert would otherwise be sent as soon as the exporter's alert no longer inhibits it.
      - record: nomad:job_excused:info
        expr: |
          group by (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            last_over_time(nomad_job_muted[70m])
            or last_over_time(nomad_job_state{state=~"stopped|scaled_to_zero"}[70m])
            or last_over_time(nomad_problem_start_timestamp_seconds{cause="ended", kind!="deployment_waits"}[1h])
            # The exporter has ended an alert about the job.
            or last_over_time(nomad_alert_due_timestamp_seconds{alert=~"NomadJob.*"}[1h]) == 0
          )

      # Clients label the series of a task with the name of its job. This record has the ID for each name that differs
      # from it, unless the name can also mean another job.
      - record: nomad:job_alias:info
        expr: |
          group without (name) (label_replace(label_replace(
            group by (nomad_cluster, nomad_region, nomad_namespace, nomad_job, name) (
              last_over_time(nomad_job_name_info[70m])
            )
            unless ignoring (nomad_job) count without (nomad_job) (
              group by (nomad_cluster, nomad_region, nomad_namespace, nomad_job, name) (
                last_over_time(nomad_job_name_info[70m])
                or label_replace(last_over_time(nomad_job_info[70m]), "name", "$1", "nomad_job", "(.+)")
              )
            ) > 1,
            "exported_job", "$1", "name", "(.+)"),
            "namespace", "$1", "nomad_namespace", "(.+)"))

      # The restarts in the last minute. The counter exists only after a restart, so the result is at least 1, even if
      # Nomad has dropped the counter meanwhile, and the difference is 0 or less.
      - record: nomad:task_restarts:increase
        expr: |
          label_replace(label_replace(
            (
              clamp_min(nomad_client_allocs_restart - last_over_time(nomad_client_allocs_restart[1m] offset 1m), 1)
              or nomad_client_allocs_restart
            )
            # After a restart of Prometheus, an expired counter stays for five minutes.
            and last_over_time(nomad_client_allocs_restart{agent!=""}[1m]),
            "nomad_job", "$1", "exported_job", "(.+?)(/(dispatch|periodic)-.*)?"),
            "nomad_namespace", "$1", "namespace", "(.+)")

      # The leader's count of allocations by status, without its zeros. Each run is an exported_job of its own.
      - record: nomad:allocations:count
        expr: |
          max by (nomad_cluster, nomad_region, nomad_namespace, nomad_job, exported_job, task_group, status) (
            label_replace(label_replace(label_replace(
              last_over_time(
                {__name__=~"nomad_nomad_job_summary_(queued|starting|running|complete|failed)", agent!=""}[3m]
              ) > 0,
              "status", "$1", "__name__", "nomad_nomad_job_summary_(.+)"),
              "nomad_job", "$1", "exported_job", "(.+?)(/(dispatch|periodic)-.*)?"),
              "nomad_namespace", "$1", "namespace", "(.+)")
          )

      # The allocations that have ended since the previous sample. Counts that exist when a region is first scraped are
      # ignored.
      - record: nomad:allocations:increase
        expr: |
          sum without (exported_job) (
            nomad:allocations:count{status=~"complete|failed"} - (
              nomad:allocations:count offset 1m
              # Look further back only if the whole region had no samples, as without a leader. If only this count
              # had none, the older samples belong to a job that was purged.
              or last_over_time(nomad:allocations:count[70m] offset 1m)
                unless on (nomad_cluster, nomad_region) nomad:allocations:count offset 1m
              # The count is new.
              or 0 * nomad:allocations:count
                and on (nomad_cluster, nomad_region) last_over_time(nomad:allocations:count[70m] offset 1m)
            )
          ) > 0

      # The default restart policies allow two restarts, and three for a batch job.
      # Each allocation counts for itself, because a restart of a whole job is no fault.
      - alert: NomadTaskRestarting
        expr: |
          max by (nomad_cluster, nomad_region, nomad_namespace, nomad_job, task_group, task) (
            (
              sum_over_time(nomad:task_restarts:increase[1h])
                * on (nomad_cluster, nomad_region, namespace, exported_job) group_left (nomad_job) nomad:job_alias:info
              or on (nomad_cluster, alloc_id, task) sum_over_time(nomad:task_restarts:increase[1h])
            )
            # The task has ended.
            unless on (nomad_cluster, alloc_id, task)
              last_over_time({__name__=~"nomad_client_allocs_(complete|failed)"}[1h])
          ) >= 4
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_excused:info
        for: 2m
        labels: {severity: warning, alert_source: nomad-exporter}
        annotations:
          summary: >-
            Task {{ $labels.task }} of job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} keeps restarting.
          description: >-
            It has restarted at least {{ $value }} times in an hour, even if Nomad shows the job as running.
            Intended restarts count too, as for a changed template.
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`
            {{- with printf `topk(1, sum_over_time(nomad:task_restarts:increase{nomad_cluster=%q, nomad_region=%q,
            nomad_namespace=%q, nomad_job=%q, task_group=%q, task=%q}[1h]))` $labels.nomad_cluster $labels.nomad_region
            $labels.nomad_namespace $labels.nomad_job $labels.task_group $labels.task | query }},
            then the events of the allocation {{ . | first | label "alloc_id" }}{{ end }}.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTaskRestarting'

      # Nomad counts only a kill that ends the task, and only if the driver reports it.
      - alert: NomadTaskOutOfMemory
        expr: |
          group by (nomad_cluster, nomad_region, nomad_namespace, nomad_job, task_group, task) (
            last_over_time(nomad_client_allocs_oom_killed{agent!=""}[1h])
              * on (nomad_cluster, nomad_region, namespace, exported_job) group_left (nomad_namespace, nomad_job)
                nomad:job_alias:info
            or on (nomad_cluster, alloc_id, task) label_replace(label_replace(
              last_over_time(nomad_client_allocs_oom_killed{agent!=""}[1h]),
              "nomad_job", "$1", "exported_job", "(.+?)(/(dispatch|periodic)-.*)?"),
              "nomad_namespace", "$1", "namespace", "(.+)")
          )
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_excused:info
        for: 0s
        labels: {severity: warning, alert_source: nomad-exporter}
        annotations:
          summary: >-
            Task {{ $labels.task }} of job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} was killed for lack of memory in the last hour.
          description: >-
            The task has reached its memory limit, or its client has run out of memory.
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then the events of its allocations.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTaskOutOfMemory'

      # The same run must have waited in 14 of the last 20 minutes, because a queue of runs that moves is no fault.
      - alert: NomadAllocationsQueued
        expr: |
          sum by (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            nomad:allocations:count{status="queued"} and count_over_time(nomad:allocations:count[20m]) >= 14
          )
          # Nomad keeps the count of a task group that was removed while it was queued.
          # So the count is believed only if some evaluation of the region is blocked.
          and on (nomad_cluster, nomad_region) last_over_time(nomad_nomad_blocked_evals_total_blocked[3m]) > 0
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_excused:info
        for: 2m
        labels: {severity: warning, alert_source: nomad-exporter}
        annotations:
          summary: >-
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} has allocations that wait for a client: {{ $value }}.
          description: >-
            No client has room for them, or none meets their constraints.
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            under Placement Failure.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllocationsQueued'

      - alert: NomadAllocationsPending
        expr: |
          sum by (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            nomad:allocations:count{status="starting"} and count_over_time(nomad:allocations:count[20m]) >= 14
            # Leave out a rolling update, a drain and a loop of restarts.
            # stddev_over_time() stands in for changes(), which on vmalert counts the first sample of a new leader.
            unless on (nomad_cluster, nomad_region, nomad_namespace, exported_job, task_group) label_replace(
              stddev_over_time(nomad_nomad_job_summary_complete[10m]) > 0
              or resets(nomad_nomad_job_summary_starting[20m]) > 2
              or sum_over_time(nomad_client_allocs_restart[1h:1m]) >= 4,
              "nomad_namespace", "$1", "namespace", "(.+)")
          )
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_excused:info
          # The leader's count can stay wrong after an outage, so a client must confirm it.
          and on (nomad_cluster, nomad_region) last_over_time(nomad_client_allocations_pending[3m]) > 0
        for: 2m
        labels: {severity: warning, alert_source: nomad-exporter}
        annotations:
          summary: >-
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} has allocations that do not start: {{ $value }}.
          description: >-
            A task may wait for a template, an image or a volume.
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then the events of a pending allocation.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllocationsPending'

      # The range outlasts Nomad's delay before a replacement, which is at most an hour by default.
      # The telemetry does not say how many allocations are wanted, so one that runs counts as a recovery.
      - alert: NomadAllocationsFailing
        expr: |
          group by (nomad_cluster, nomad_region, nomad_namespace, nomad_job) (
            # The last allocation of the task group that ended has failed. A minute with a completion has the value 0.
            last_over_time((
              0 * max without (status) (nomad:allocations:increase{status="complete"})
              or max without (status) (nomad:allocations:increase{status="failed"})
            )[70m:1m]) > 0
            # The job was not purged.
            and ignoring (exported_job, status) nomad:allocations:count{status="failed"}
            unless ignoring (exported_job, status) (
              nomad:allocations:count{status="running"} and nomad:allocations:count{status="running"} offset 2m
            )
          )
          unless on (nomad_cluster, nomad_region, nomad_namespace, nomad_job) nomad:job_excused:info
        for: 10m
        labels: {severity: warning, alert_source: nomad-exporter}
        annotations:
          summary: >-
            Job {{ $labels.nomad_namespace }}/{{ $labels.nomad_job }} in
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} has a task group that has failed and does not run.
          description: >-
            It is unknown whether Nomad will replace the failed allocations.
            First look: `nomad job status -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace {{ $labels.nomad_namespace }} -- '{{ reReplaceAll `'` `'\''` $labels.nomad_job }}'`,
            then the events of a failed allocation.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllocationsFailing'

  - name: nomad-resources
    interval: 1m
    rules:
      # The evaluations that Nomad calls ready. Those that it calls waiting are delayed on purpose.
      - alert: NomadEvaluationsWaiting
        expr: max by (nomad_cluster, nomad_region) (last_over_time(nomad_nomad_broker_total_ready{agent!=""}[3m])) > 0
        for: 10m
        labels: {severity: warning, alert_source: nomad-exporter}
        annotations:
          summary: >-
            Evaluations of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} wait for a scheduler: {{ $value }}.
          description: >-
            New jobs and replacements may be placed late. A restart of the leader does not shorten the queue.
            First look: `nomad eval list -region '{{ reReplaceAll `'` `'\''` $labels.nomad_region }}'
            -namespace '*' -status pending`.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadEvaluationsWaiting'

      # What the machine uses, not what is allocated: Nomad fills a client on purpose.
      - alert: NomadNodeMemoryLow
        expr: |
          max by (nomad_cluster, nomad_region, agent) (
            last_over_time(nomad_client_host_memory_available{agent!=""}[3m])
              / last_over_time(nomad_client_host_memory_total[3m])
          ) < 0.05
        for: 10m
        labels: {severity: warning, alert_source: nomad-exporter}
        annotations:
          summary: >-
            Client {{ $labels.agent }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            has {{ $value | humanizePercentage }} of its memory left.
          description: >-
            The kernel may kill tasks. Make the client ineligible until you have freed some memory.
            First look: `nomad node status -self -stats` on the client.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadNodeMemoryLow'

      # Mounted images, such as snaps and CDs, are always full.
      # Nomad deletes logs from 80 %, but only on the disk of the allocations, and no series says which disk that is.
      - alert: NomadNodeDiskLow
        expr: |
          min by (nomad_cluster, nomad_region, agent, disk) (
            last_over_time(nomad_client_host_disk_used_percent{agent!="", disk!~"/dev/(loop|sr).*"}[3m])
          ) > 90
          or min by (nomad_cluster, nomad_region, agent, disk) (
            last_over_time(nomad_client_host_disk_inodes_percent{agent!="", disk!~"/dev/(loop|sr).*"}[3m])
          ) > 90
        for: 10m
        labels: {severity: warning, alert_source: nomad-exporter}
        annotations:
          summary: >-
            Disk {{ $labels.disk }} of client {{ $labels.agent }} of
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} is {{ $value | printf "%.0f" }}% full.
          description: >-
            Free some space or inodes before tasks fail.
            If this disk holds the allocations, Nomad may already be deleting the logs of failed tasks.
            First look: `df -h; df -i` on the client.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadNodeDiskLow'

      # Raft times a write under one name on the leader, and under another on a follower. An idle cluster writes once a
      # minute, so the range of the rates must stay well below the `for`, or one slow write would fire the alert.
      # A disk that hangs completes no write, so the last mean holds while the server runs.
      - alert: NomadServerDiskSlow
        expr: |
          last_over_time(
            max by (nomad_cluster, nomad_region, agent) (
              rate(nomad_raft_leader_dispatchLog_sum[5m]) / (rate(nomad_raft_leader_dispatchLog_count[5m]) > 0)
              or rate(nomad_raft_rpc_appendEntries_storeLogs_sum[5m])
                / (rate(nomad_raft_rpc_appendEntries_storeLogs_count[5m]) > 0)
            )[1h:1m]
          ) > 250
          and on (nomad_cluster, nomad_region, agent) max_over_time(up{agent!=""}[3m]) == 1
        for: 10m
        labels: {severity: warning, alert_source: nomad-exporter}
        annotations:
          summary: >-
            Server {{ $labels.agent }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            has a slow disk: a write to its Raft log takes {{ $value | printf "%.0f" }} ms on average.
          description: >-
            Changes in the region may be delayed. Find out what keeps the disk busy.
            First look: `iostat -x 5 3` on the server.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadServerDiskSlow'

      # Many programs have these series, but only Nomad's agents have both labels.
      # An agent at its limit cannot open files in /proc, so the series can vanish. The long range keeps the alert.
      - alert: NomadAgentOpenFilesHigh
        expr: |
          max by (nomad_cluster, nomad_region, agent) (
            last_over_time(process_open_fds{agent!="", nomad_region!=""}[1h])
              / last_over_time(process_max_fds{agent!="", nomad_region!=""}[1h])
          ) > 0.8
        for: 10m
        labels: {severity: warning, alert_source: nomad-exporter}
        annotations:
          summary: >-
            Agent {{ $labels.agent }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            uses {{ $value | humanizePercentage }} of its limit of open files.
          description: >-
            At the limit, an agent accepts no new connections, and a client cannot start tasks. Raise the limit.
            First look: `sudo lsof -nP -p "$(systemctl show -p MainPID --value nomad)"` on the agent's machine.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAgentOpenFilesHigh'

      # A scrape that fails and a filter have the same effect: the rules above are silent without a word.
      - alert: NomadTelemetryMissing
        expr: |
          count by (nomad_cluster, nomad_region, role) (group by (nomad_cluster, nomad_region, role, agent) (
            (
              last_over_time(nomad_agent_info{role=~"server.*"}[3m]) unless on (nomad_cluster, nomad_region, agent) (
                nomad_nomad_broker_total_ready
                # A leader that has jobs must have their summary.
                unless on (nomad_cluster, nomad_region, agent) (
                  nomad_nomad_job_status_running > 0
                  unless on (nomad_cluster, nomad_region, agent) nomad_nomad_job_summary_failed
                )
              )
              or last_over_time(nomad_agent_info{role=~".*client"}[3m]) unless on (nomad_cluster, nomad_region, agent) (
                nomad_client_host_memory_available
                and on (nomad_cluster, nomad_region, agent) nomad_client_host_disk_used_percent
              )
            )
            and on (nomad_cluster, nomad_region, agent) up{agent!=""}
            # An agent that is down has its own alert.
            unless on (job, instance, nomad_cluster, agent)
              last_over_time(nomad_exporter_poll_failing{source="self"}[3m])
          ))
          # The telemetry is off by default, so it is missed only in a region that has had some.
          and on (nomad_cluster, nomad_region) (up{agent!=""} == 1 or last_over_time(nomad_nomad_heartbeat_active[7d]))
        for: 10m
        labels: {severity: warning, alert_source: nomad-exporter}
        annotations:
          summary: >-
            The telemetry is missing or incomplete for {{ $value }} of the running agents with the role
            {{ $labels.role }} in {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}.
          description: >-
            Alerts that need their telemetry cannot fire. First look: each agent's target in Prometheus, under Status.
            If the target is up, look at the agent's `telemetry` block. A client needs `publish_node_metrics = true`,
            and a filter must allow nomad.nomad and nomad.client.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTelemetryMissing'

      # Series without the three labels name no region, so each region without a labelled target is suspected.
      - alert: NomadTelemetryMissing
        expr: |
          group by (nomad_cluster, nomad_region) (last_over_time(nomad_agent_info{role=~"server.*"}[3m]))
          unless on (nomad_cluster, nomad_region) up{agent!=""}
          and on () (
            last_over_time(nomad_nomad_heartbeat_active{agent=""}[3m])
            # A second scrape job has the same server with the labels.
            unless on (host) nomad_nomad_heartbeat_active{agent!="", host!=""}
          )
        for: 10m
        labels: {severity: warning, alert_source: nomad-exporter, cause: no_labels}
        annotations:
          summary: >-
            The agents of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            are not scraped with the labels that the rules need.
          description: >-
            Some of Nomad's telemetry arrives without these labels, and raises no alert. First look: its scrape job,
            which must set the labels agent, nomad_cluster and nomad_region from the exporter's /sd.
          runbook_url: '{{ with query "nomad_exporter_build_info" }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTelemetryMissing'
