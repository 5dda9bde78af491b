# An example for Alertmanager 0.22 and later. It sends critical alerts and warnings to different receivers. While the
# alert about a cause fires, it suppresses the alerts about the effects.
# Nobody is notified until you fill in the receivers. If you already run Alertmanager, copy the routes and the inhibit
# rules into your own file.
route:
  receiver: tickets
  # All warnings about the agents and nodes of a region are one notification, however many clients they concern.
  # The warnings from the region's telemetry have no label `job`, so they are a second notification.
  group_by: [cluster, job, nomad_cluster, nomad_region]
  # Alerts arrive in any order. The wait gives a cause the time to arrive and inhibit its effects.
  group_wait: 1m
  group_interval: 5m
  repeat_interval: 12h
  routes:
    # To send the alerts about a team's Nomad jobs to that team, start the exporter with --poll.jobs-meta team, and add:
    #
    # - matchers: [meta_team="shop"]
    #   receiver: shop
    #   group_by: [alertname, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
    #   group_wait: 10s

    # Each Nomad job has its own notifications, so that they neither wait for those about other jobs nor hide among them.
    - matchers: [nomad_job!="", severity="critical"]
      receiver: pager
      group_by: [alertname, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
      group_wait: 10s
      repeat_interval: 1h
    - matchers: [alertname=~"NomadJobDown|NomadDeploymentFailed|NomadDeploymentStuck|NomadDeploymentAwaitsPromotion|NomadPeriodicJobFailed|NomadPeriodicJobOverdue|NomadBatchJobFailed", severity="warning"]
      group_by: [alertname, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
      group_wait: 10s
    # A lost client or a full cluster raises these warnings for many jobs at once, so each name is one notification.
    - matchers: [alertname=~"NomadJobNotStarting|NomadJobDegraded|NomadJobUnplaceable", severity="warning"]
      group_by: [alertname, cluster, job, nomad_cluster, nomad_region]
    # A short wait is enough, because the critical alert about a cause fires before those about its effects.
    - matchers: [severity="critical"]
      receiver: pager
      group_wait: 10s
      repeat_interval: 1h
    # These alerts are only shown, in Alertmanager and in the dashboards.
    - matchers: [severity="info"]
      receiver: nobody

receivers:
  - name: pager # for critical alerts; add, for example, pagerduty_configs, opsgenie_configs or webhook_configs
  - name: tickets # for warnings; add, for example, slack_configs or email_configs
  - name: nobody

# The label `cluster` matters only if you set it as an external label of each Prometheus.
# A label that is missing on both sides counts as equal, so each rule demands the labels that name its scope.
inhibit_rules:
  # A critical alert says more than the warning about the same thing. Agents of different exporters can have the same
  # label `agent`, so `member` must be equal, too.
  - source_matchers: [alertname=~"Nomad.+", severity="critical"]
    target_matchers: [alertname=~"Nomad.+", severity="warning"]
    equal: [alertname, cluster, job, nomad_cluster, nomad_region, agent, member, nomad_namespace, nomad_job]

  # Without an exporter, everything that is known about Nomad is out of date.
  - source_matchers: [alertname="NomadExporterDown", severity="critical", job!=""]
    target_matchers: [alertname=~"Nomad.+", alertname!="NomadExporterDown", job!=""]
    equal: [cluster, job]

  # One fault of the exporter fails the polls of all agents.
  - source_matchers: [alertname="NomadAllPollsFailing", nomad_cluster!=""]
    target_matchers: [alertname="NomadPollFailing", nomad_cluster!=""]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # If polls fail, the Nomad jobs usually cannot be read for the same reason.
  - source_matchers: [alertname=~"NomadAllPollsFailing|NomadPollFailing", nomad_cluster!=""]
    target_matchers: [alertname="NomadJobsUnread", nomad_cluster!=""]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Without a quorum there is no leader.
  - source_matchers: [alertname="NomadQuorumLost", nomad_cluster!=""]
    target_matchers: [alertname="NomadNoLeader", nomad_cluster!=""]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Without a leader, the servers accept no heartbeat, and the other alerts about servers add nothing.
  # The alerts about certificates are not inhibited, because an expired certificate may be the cause.
  - source_matchers: [alertname=~"NomadQuorumLost|NomadNoLeader", nomad_cluster!=""]
    target_matchers:
      - alertname=~"NomadClientsNotReady|NomadClientsUnreachable|NomadAgentNotLive|NomadLeaderContactLost|NomadApplyLag|NomadGossipUnhealthy|NomadServerFailed|NomadServersNotConverging|NomadNoFailureTolerance|NomadVotersMissing|NomadLeaderFlapping"
      - nomad_cluster!=""
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Without a working leader, nothing is placed. The alerts from Nomad's own telemetry have no label `job`.
  - source_matchers: [alertname=~"NomadQuorumLost|NomadNoLeader|NomadLeaderHangs", nomad_cluster!=""]
    target_matchers: [alertname=~"NomadAllocationsQueued|NomadAllocationsFailing|NomadAllocationsUnknown|NomadEvaluationsWaiting", nomad_cluster!=""]
    equal: [cluster, nomad_cluster, nomad_region]

  # Without a working leader, nothing is replaced, deployed or launched. NomadJobDown is still sent.
  - source_matchers: [alertname=~"NomadQuorumLost|NomadNoLeader|NomadLeaderHangs", nomad_cluster!=""]
    target_matchers:
      - alertname=~"NomadJobNotStarting|NomadJobDegraded|NomadJobUnplaceable|NomadDeploymentStuck|NomadPeriodicJobOverdue|NomadJobsUnread|NomadJobsIncomplete"
      - nomad_cluster!=""
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Two clusters with one name contradict each other.
  - source_matchers: [alertname="NomadTwoLeaders", nomad_cluster!=""]
    target_matchers: [alertname="NomadConflictingViews", nomad_cluster!=""]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # The loss of most clients is one incident. If only a few clients are lost, the warnings that name them are sent.
  - source_matchers: [alertname="NomadClientsNotReady", severity="critical", nomad_cluster!=""]
    target_matchers: [alertname=~"NomadNodeDown|NomadNodeDisconnected", nomad_cluster!=""]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # When a disconnected client goes down, both warnings can fire for a moment.
  - source_matchers: [alertname="NomadNodeDown", agent!=""]
    target_matchers: [alertname="NomadNodeDisconnected", agent!=""]
    equal: [cluster, job, nomad_cluster, nomad_region, agent]

  # A task restarts after it was killed for lack of memory. No other alert names that cause, so nothing inhibits it.
  - source_matchers: [alertname="NomadTaskOutOfMemory", task!=""]
    target_matchers: [alertname="NomadTaskRestarting", task!=""]
    equal: [severity, cluster, nomad_cluster, nomad_region, nomad_namespace, nomad_job, task_group, task]

  # Of the alerts about one Nomad job, only the worst is sent. Its text names a failed deployment or placement.
  - source_matchers: [alertname="NomadJobDown", nomad_job!=""]
    target_matchers: [alertname="NomadJobNotStarting", nomad_job!=""]
    equal: [severity, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
  - source_matchers: [alertname=~"NomadJobDown|NomadJobNotStarting", nomad_job!=""]
    target_matchers: [alertname="NomadJobDegraded", nomad_job!=""]
    equal: [severity, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
  - source_matchers: [alertname=~"NomadJobDown|NomadJobNotStarting|NomadJobDegraded", nomad_job!=""]
    target_matchers: [alertname=~"NomadJobUnplaceable|NomadDeploymentFailed|NomadDeploymentStuck", nomad_job!=""]
    equal: [severity, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]

  # The state of a Nomad job says more than what the telemetry suggests about the same job. An alert from telemetry is
  # still sent if you have given it a higher severity.
  - source_matchers:
      - &states alertname=~"NomadJobDown|NomadJobNotStarting|NomadJobDegraded|NomadJobUnplaceable|NomadDeploymentFailed|NomadDeploymentStuck|NomadPeriodicJobFailed|NomadPeriodicJobOverdue|NomadBatchJobFailed"
      - severity="critical"
      - nomad_job!=""
    target_matchers:
      - &guesses alertname=~"NomadAllocationsQueued|NomadAllocationsPending|NomadAllocationsFailing|NomadAllocationsUnknown|NomadTaskRestarting"
      - nomad_job!=""
    equal: [cluster, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
  - source_matchers: [*states, severity="warning", nomad_job!=""]
    target_matchers: [*guesses, severity!="critical", nomad_job!=""]
    equal: [cluster, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
