# An example for Alertmanager 0.22 and later: pages, tickets, and one notification for one incident.
# Add your own receivers, and the parts that you need to your own file.
route:
  receiver: tickets
  # All alerts about the agents of one cluster are one notification, and those from its telemetry another.
  group_by: [cluster, job, nomad_cluster, nomad_region]
  # Alerts have no order: wait until the cause is there, and inhibits its effects.
  group_wait: 1m
  group_interval: 5m
  repeat_interval: 12h
  routes:
    # To send the alerts about a team's jobs to that team, start the exporter with --poll.jobs-meta team, and add:
    #
    # - matchers: [meta_team="shop"]
    #   receiver: shop
    #   group_by: [alertname, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
    #   group_wait: 10s

    # A job has notifications of its own, so that it neither waits for those about other jobs nor hides among them.
    - matchers: [nomad_job!="", severity="critical"]
      receiver: pager
      group_by: [alertname, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
      group_wait: 10s
      repeat_interval: 1h
    - matchers: [alertname=~"NomadJobDown|NomadDeploymentFailed|NomadDeploymentStuck|NomadDeploymentAwaitsPromotion|NomadPeriodicJobFailed|NomadPeriodicJobOverdue|NomadBatchJobFailed", severity="warning"]
      group_by: [alertname, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
      group_wait: 10s
    # A lost client or a full cluster raises these warnings for many jobs at once, so each of them is one notification.
    - matchers: [alertname=~"NomadJobNotStarting|NomadJobDegraded|NomadJobUnplaceable", severity="warning"]
      group_by: [alertname, cluster, job, nomad_cluster, nomad_region]
    # A cause that pages comes minutes before its effects.
    - matchers: [severity="critical"]
      receiver: pager
      group_wait: 10s
      repeat_interval: 1h
    # Shown beside other alerts, in Alertmanager and in dashboards; nobody is notified.
    - matchers: [severity="info"]
      receiver: nobody

receivers:
  - name: pager # such as pagerduty_configs, opsgenie_configs or webhook_configs
  - name: tickets # such as slack_configs or email_configs
  - name: nobody

# `cluster` is here for those who set it as an external label of each Prometheus.
# A label that is missing on both sides counts as equal, so each rule demands the labels that name its scope.
inhibit_rules:
  # A page says more than the ticket about the same thing.
  - source_matchers: [alertname=~"Nomad.+", severity="critical"]
    target_matchers: [alertname=~"Nomad.+", severity="warning"]
    equal: [alertname, cluster, job, nomad_cluster, nomad_region, agent, nomad_namespace, nomad_job]

  # Without an exporter, all that is known about Nomad is old.
  - source_matchers: [alertname="NomadExporterDown", severity="critical", job!=""]
    target_matchers: [alertname=~"Nomad.+", alertname!="NomadExporterDown", job!=""]
    equal: [cluster, job]

  # One fault of the exporter fails the polls of all agents.
  - source_matchers: [alertname="NomadAllPollsFailing", nomad_cluster!=""]
    target_matchers: [alertname="NomadPollFailing", nomad_cluster!=""]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Failed polls are the reason why jobs are not read.
  - source_matchers: [alertname=~"NomadAllPollsFailing|NomadPollFailing", nomad_cluster!=""]
    target_matchers: [alertname="NomadJobsUnread", nomad_cluster!=""]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Without a quorum there is no leader.
  - source_matchers: [alertname="NomadQuorumLost", nomad_cluster!=""]
    target_matchers: [alertname="NomadNoLeader", nomad_cluster!=""]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Without a leader no heartbeat counts, and gossip and Raft do not converge.
  # Certificates are not in the list: an expired one may be the cause.
  - source_matchers: [alertname=~"NomadQuorumLost|NomadNoLeader", nomad_cluster!=""]
    target_matchers:
      - alertname=~"NomadClientsNotReady|NomadAgentNotLive|NomadLeaderContactLost|NomadApplyLag|NomadGossipUnhealthy|NomadServerFailed|NomadServersNotConverging|NomadNoFailureTolerance|NomadVotersMissing|NomadLeaderFlapping"
      - nomad_cluster!=""
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Without a leader nothing is placed. Alerts about Nomad's own telemetry have no label `job`.
  - source_matchers: [alertname=~"NomadQuorumLost|NomadNoLeader|NomadLeaderHangs", nomad_cluster!=""]
    target_matchers: [alertname=~"NomadAllocationsQueued|NomadAllocationsFailing|NomadEvaluationsWaiting", nomad_cluster!=""]
    equal: [cluster, nomad_cluster, nomad_region]

  # Without a leader nothing is replaced, deployed or launched. A job that is down is always told.
  - source_matchers: [alertname=~"NomadQuorumLost|NomadNoLeader|NomadLeaderHangs", nomad_cluster!=""]
    target_matchers:
      - alertname=~"NomadJobNotStarting|NomadJobDegraded|NomadJobUnplaceable|NomadDeploymentStuck|NomadPeriodicJobOverdue|NomadJobsUnread|NomadJobsIncomplete"
      - nomad_cluster!=""
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Two clusters with one name contradict each other.
  - source_matchers: [alertname="NomadTwoLeaders", nomad_cluster!=""]
    target_matchers: [alertname="NomadConflictingViews", nomad_cluster!=""]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Most clients are one problem, not one for each. A few have tickets that name them.
  - source_matchers: [alertname="NomadClientsNotReady", severity="critical", nomad_cluster!=""]
    target_matchers: [alertname="NomadNodeDown", nomad_cluster!=""]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Of the alerts about one job, the worst is told. Its text names a failed deployment or placement as the cause.
  - source_matchers: [alertname="NomadJobDown", nomad_job!=""]
    target_matchers: [alertname="NomadJobNotStarting", nomad_job!=""]
    equal: [severity, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
  - source_matchers: [alertname=~"NomadJobDown|NomadJobNotStarting", nomad_job!=""]
    target_matchers: [alertname="NomadJobDegraded", nomad_job!=""]
    equal: [severity, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
  - source_matchers: [alertname=~"NomadJobDown|NomadJobNotStarting|NomadJobDegraded", nomad_job!=""]
    target_matchers: [alertname=~"NomadJobUnplaceable|NomadDeploymentFailed|NomadDeploymentStuck", nomad_job!=""]
    equal: [severity, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]

  # The state of a job says more than the guesses from telemetry about the same job, unless you have made a guess more severe.
  - source_matchers:
      - &states alertname=~"NomadJobDown|NomadJobNotStarting|NomadJobDegraded|NomadJobUnplaceable|NomadDeploymentFailed|NomadDeploymentStuck|NomadPeriodicJobFailed|NomadPeriodicJobOverdue|NomadBatchJobFailed"
      - severity="critical"
      - nomad_job!=""
    target_matchers:
      - &guesses alertname=~"NomadAllocationsQueued|NomadAllocationsPending|NomadAllocationsFailing|NomadTaskRestarting"
      - nomad_job!=""
    equal: [cluster, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
  - source_matchers: [*states, severity="warning", nomad_job!=""]
    target_matchers: [*guesses, severity!="critical", nomad_job!=""]
    equal: [cluster, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
