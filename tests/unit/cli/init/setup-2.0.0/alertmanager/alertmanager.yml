# A configuration for Alertmanager 0.22 and later, with which each receiver gets one warning and one all-clear for a
# fault. Nobody is notified until you fill in the receivers.
#
# If you already run Alertmanager, merge this file into your own:
#
# 1. Add the whole path of nomad-exporter.tmpl to `templates`.
# 2. Copy the route for alert_source="nomad-exporter", with all routes below it, to the top of your `route.routes`.
# 3. Add alert_source!="nomad-exporter" to `source_matchers` and `target_matchers` of each of your own inhibit rules.
#    Otherwise Alertmanager's stock rule lets a critical alert about one Nomad job hide the warnings about other jobs.
# 4. Copy the inhibit rules and the receivers. If you already have a receiver with one of our names, put `nomad-`
#    before the name of ours, also in our routes.
#    Do not use our template for your own alerts, because it leaves out some of their details.
# 5. Fill in the receivers, reload Alertmanager, and send a test alert.
templates:
  - nomad-exporter.tmpl

route:
  receiver: tickets # for alerts that are not the exporter's, whatever their severity
  group_by: [alertname]
  routes:
    # The first level below this route chooses the group, which is one notification. The second chooses the receivers.
    - matchers: [alert_source="nomad-exporter"]
      receiver: tickets
      # The label `cluster` matters only if you set it as an external label of each Prometheus.
      group_by: [cluster, nomad_cluster, nomad_region, nomad_fault]
      # The alerts about one fault fire within 15 seconds, in any order.
      group_wait: 20s
      # Do not shorten this interval.
      # Prometheus sends an ended alert again every 75 seconds, which a shorter interval takes for news.
      # In a cluster of Alertmanagers, a peer that waits for its turn would also repeat an ended warning.
      group_interval: 90s
      repeat_interval: 12h
      routes:
        # These alerts are only shown, in Alertmanager and in the dashboards.
        - matchers: [severity="info"]
          receiver: nobody

        # An outage of the servers has no other critical alert to wait for.
        - matchers: [nomad_fault="servers", severity="critical"]
          receiver: pager
          group_wait: 10s
          repeat_interval: 1h

        # These symptoms are usually inhibited by their cause, and can outlast it for a moment. Alertmanager looks at
        # them only every five minutes, so it rarely does so in that moment.
        - matchers:
            - alertname=~"NomadNoFailureTolerance|NomadVotersMissing|NomadServersNotConverging|NomadClientsNotReady"
            - severity="warning"
          group_interval: 5m

        # A fault that many jobs can share, such as a dead client, is one group together with all jobs that it hits.
        - matchers: [nomad_fault=~"servers|clients|drivers|capacity|scheduler|registry|vault|csi"]
          routes: &nomad_receivers
            - matchers: [severity="critical"]
              receiver: pager
              repeat_interval: 1h
              continue: true # so that the job's team is notified, too
            # To notify a team of its Nomad jobs, start the exporter with --poll.jobs-meta team, and add here:
            # - matchers: [meta_team="shop"]
            #   receiver: shop

        # A job's own fault is one group, together with the alerts from the telemetry of that job.
        # Queued allocations point to the clients, so many jobs have that alert at once.
        - matchers: [nomad_job!="", alertname!="NomadAllocationsQueued"]
          group_by: [cluster, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
          group_wait: 5s
          routes: *nomad_receivers

        # Each other alert is one group for its region, however many agents it concerns.
        - group_by: [alertname, cluster, job, nomad_cluster, nomad_region]
          group_interval: 2m # Their rules may be evaluated only once a minute.
          routes: *nomad_receivers

# Add, for example, slack_configs, email_configs or pagerduty_configs, and let them use the template:
#
#    slack_configs:
#      - api_url: https://hooks.slack.com/services/YOUR/WEBHOOK
#        title: '{{ template "nomad_exporter.title" . }}'
#        fallback: '{{ template "nomad_exporter.title" . }}'
#        text: '{{ template "nomad_exporter.text" . }}'
#        mrkdwn_in: [pretext]
#        title_link: '' # Slack would otherwise link the title to Alertmanager.
#        send_resolved: true
receivers:
  - name: pager # for critical alerts
  - name: tickets # for warnings
  - name: nobody

# A label that is missing on both sides counts as equal, so each rule demands the labels that name its scope.
# No cause inhibits the alerts about the state of a job, because the pager and the job's team must still get them.
inhibit_rules:
  # A critical alert says more than the warning about the same thing. Agents of different exporters can have the same
  # label `agent`, so `member` must be equal, too.
  - source_matchers: [alert_source="nomad-exporter", severity="critical"]
    target_matchers: [alert_source="nomad-exporter", severity="warning"]
    equal: [alertname, cluster, job, nomad_cluster, nomad_region, agent, member, nomad_namespace, nomad_job]

  # One fault of the exporter fails the polls of all agents, and the reads of jobs.
  - source_matchers: [alert_source="nomad-exporter", alertname="NomadAllPollsFailing", nomad_cluster!=""]
    target_matchers: [alert_source="nomad-exporter", alertname=~"NomadPollFailing|NomadJobsUnread"]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Without an exporter, everything that is known about Nomad is out of date.
  - source_matchers:
      - alert_source="nomad-exporter"
      - alertname="NomadExporterDown"
      - severity="critical"
      - job!=""
      - nomad_cluster=""
    target_matchers: [alert_source="nomad-exporter", alertname!="NomadExporterDown"]
    equal: [cluster, job]
  - source_matchers:
      - alert_source="nomad-exporter"
      - alertname="NomadExporterDown"
      - severity="critical"
      - nomad_cluster!=""
    target_matchers: [alert_source="nomad-exporter", alertname!="NomadExporterDown"]
    equal: [cluster, job, nomad_cluster]

  # Two clusters with one name contradict each other.
  - source_matchers: [alert_source="nomad-exporter", alertname="NomadTwoLeaders", nomad_cluster!=""]
    target_matchers: [alert_source="nomad-exporter", alertname="NomadConflictingViews"]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Without a quorum there is no leader.
  - source_matchers: [alert_source="nomad-exporter", alertname="NomadQuorumLost", nomad_cluster!=""]
    target_matchers: [alert_source="nomad-exporter", alertname="NomadNoLeader"]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Without a leader, these alerts about servers add nothing. The alerts about certificates are
  # still sent, because an expired certificate may be the cause. So is NomadAgentNotLive: the last dead server returns
  # after the quorum, so its inhibited alert would be sent after the repair.
  - source_matchers: [alert_source="nomad-exporter", alertname=~"NomadQuorumLost|NomadNoLeader", nomad_cluster!=""]
    target_matchers:
      - alert_source="nomad-exporter"
      - alertname=~"NomadLeaderContactLost|NomadApplyLag|NomadGossipUnhealthy|NomadServerFailed|NomadServersNotConverging|NomadNoFailureTolerance|NomadVotersMissing|NomadLeaderFlapping|NomadRegionLost"
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Without a working leader, jobs cannot be read, nothing is scheduled, and heartbeats may be lost.
  - source_matchers:
      - alert_source="nomad-exporter"
      - alertname=~"NomadQuorumLost|NomadNoLeader|NomadLeaderHangs"
      - nomad_cluster!=""
    target_matchers:
      - alert_source="nomad-exporter"
      - alertname=~"NomadJobsUnread|NomadJobsIncomplete|NomadSchedulingStalled|NomadClientsNotReady"
    equal: [cluster, job, nomad_cluster, nomad_region]

  # If nothing is scheduled, the telemetry shows work that waits. Alerts from telemetry have no label `job`.
  - source_matchers:
      - alert_source="nomad-exporter"
      - alertname=~"NomadQuorumLost|NomadNoLeader|NomadLeaderHangs|NomadSchedulingStalled"
      - nomad_cluster!=""
    target_matchers: [alert_source="nomad-exporter", alertname="NomadEvaluationsWaiting"]
    equal: [cluster, nomad_cluster, nomad_region]
  - source_matchers:
      - alert_source="nomad-exporter"
      - alertname=~"NomadQuorumLost|NomadNoLeader|NomadLeaderHangs"
      - nomad_cluster!=""
    target_matchers: [alert_source="nomad-exporter", alertname="NomadAllocationsQueued"]
    equal: [cluster, nomad_cluster, nomad_region]

  # The first alert about a broken server names it. The alerts from gossip about the same server come much later.
  - source_matchers:
      - alert_source="nomad-exporter"
      - alertname=~"NomadAgentNotLive|NomadLeaderContactLost|NomadApplyLag"
      - nomad_fault="servers"
      - member!=""
    target_matchers: [alert_source="nomad-exporter", alertname=~"NomadServerFailed|NomadGossipUnhealthy"]
    equal: [cluster, job, nomad_cluster, nomad_region, member]

  # An alert that names a broken server says more than the symptoms of the region, which name none.
  - source_matchers:
      - alert_source="nomad-exporter"
      - alertname=~"NomadAgentNotLive|NomadLeaderContactLost|NomadApplyLag|NomadServerFailed"
      - nomad_fault="servers"
      - nomad_cluster!=""
    target_matchers:
      - alert_source="nomad-exporter"
      - alertname=~"NomadNoFailureTolerance|NomadVotersMissing|NomadServersNotConverging"
    equal: [cluster, job, nomad_cluster, nomad_region]

  # An alert that names a lost client says more than their count. The critical alert about most clients is still sent.
  - source_matchers: [alert_source="nomad-exporter", alertname=~"NomadNodeDown|NomadNodeDisconnected", agent!=""]
    target_matchers: [alert_source="nomad-exporter", alertname="NomadClientsNotReady", severity="warning"]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # When a disconnected client goes down, both warnings can fire for a moment.
  - source_matchers: [alert_source="nomad-exporter", alertname="NomadNodeDown", agent!=""]
    target_matchers: [alert_source="nomad-exporter", alertname="NomadNodeDisconnected"]
    equal: [cluster, job, nomad_cluster, nomad_region, agent]

  # A task restarts after it was killed for lack of memory.
  - source_matchers: [alert_source="nomad-exporter", alertname="NomadTaskOutOfMemory", task!=""]
    target_matchers: [alert_source="nomad-exporter", alertname="NomadTaskRestarting"]
    equal: [severity, cluster, nomad_cluster, nomad_region, nomad_namespace, nomad_job, task_group, task]

  # A job that does not start and then fails has one fault. The rules raise these two alerts only in that order.
  - source_matchers: [alert_source="nomad-exporter", alertname="NomadJobNotStarting", nomad_job!=""]
    target_matchers: [alert_source="nomad-exporter", alertname="NomadJobDown"]
    equal: [severity, nomad_fault, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]

  # Of the other alerts about one fault of one Nomad job, only the worst is sent.
  - source_matchers: [alert_source="nomad-exporter", alertname=~"NomadJobDown|NomadJobNotStarting", nomad_job!=""]
    target_matchers: [alert_source="nomad-exporter", alertname="NomadJobDegraded"]
    equal: [severity, nomad_fault, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
  - source_matchers:
      - alert_source="nomad-exporter"
      - alertname=~"NomadJobDown|NomadJobNotStarting|NomadJobDegraded"
      - nomad_job!=""
    target_matchers:
      - alert_source="nomad-exporter"
      - alertname=~"NomadJobUnplaceable|NomadDeploymentFailed|NomadDeploymentStuck"
    equal: [severity, nomad_fault, cluster, job, nomad_cluster, nomad_region, nomad_namespace, nomad_job]

  # The state of a Nomad job says more than what the telemetry suggests about the same job. An alert from telemetry is
  # still sent if you have given it a higher severity.
  - source_matchers:
      - alert_source="nomad-exporter"
      - &nomad_states alertname=~"NomadJobDown|NomadJobNotStarting|NomadJobDegraded|NomadJobUnplaceable|NomadDeploymentFailed|NomadDeploymentStuck|NomadPeriodicJobFailed|NomadPeriodicJobOverdue|NomadBatchJobFailed|NomadCriticalJobStopped"
      - severity="critical"
      - nomad_job!=""
    target_matchers:
      - alert_source="nomad-exporter"
      - &nomad_guesses alertname=~"NomadAllocationsQueued|NomadAllocationsPending|NomadAllocationsFailing|NomadTaskRestarting|NomadTaskOutOfMemory"
    equal: [cluster, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
  - source_matchers: [alert_source="nomad-exporter", *nomad_states, severity="warning", nomad_job!=""]
    target_matchers: [alert_source="nomad-exporter", *nomad_guesses, severity!="critical"]
    equal: [cluster, nomad_cluster, nomad_region, nomad_namespace, nomad_job]
