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

        # These symptoms name no machine, and wait for ten minutes or more. Their changes are not urgent.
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
            # To notify a team of its Nomad jobs, match nomad_namespace="shop" here, or with --poll.jobs-meta team:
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

# The exporter itself holds back most symptoms of a fault. These rules cover what one exporter cannot know.
# A label that is missing on both sides counts as equal, so each rule demands the labels that name its scope.
inhibit_rules:
  # A fault can raise a critical alert and then a warning of the same name, as the loss of the only exporter does.
  # Agents of different exporters can have the same label `agent`, so `member` must be equal, too.
  - source_matchers: [alert_source="nomad-exporter", severity="critical"]
    target_matchers: [alert_source="nomad-exporter", severity="warning"]
    equal: [alertname, cluster, job, nomad_cluster, nomad_region, agent, member, nomad_namespace, nomad_job]

  # When all polls fail, the warning with their reason follows the page. The exporter cannot hold that warning back,
  # because the warning is all that you get if a partner still reads the agents.
  - source_matchers: [alert_source="nomad-exporter", alertname="NomadAllPollsFailing", nomad_cluster!=""]
    target_matchers: [alert_source="nomad-exporter", alertname=~"NomadPollFailing|NomadJobsUnread"]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # The quorum is lost, and the servers return but elect nobody. A partner that starts then only sees no leader.
  - source_matchers: [alert_source="nomad-exporter", alertname="NomadQuorumLost", nomad_cluster!=""]
    target_matchers: [alert_source="nomad-exporter", alertname="NomadNoLeader"]
    equal: [cluster, job, nomad_cluster, nomad_region]

  # Minutes after scheduling has stopped, the telemetry shows work that waits.
  # The exporter does not read the telemetry, whose alerts have no label `job`.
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

  # A task is killed for lack of memory, and then its restarts add up.
  - source_matchers: [alert_source="nomad-exporter", alertname="NomadTaskOutOfMemory", task!=""]
    target_matchers: [alert_source="nomad-exporter", alertname="NomadTaskRestarting"]
    equal: [severity, cluster, nomad_cluster, nomad_region, nomad_namespace, nomad_job, task_group, task]

  # The exporter reports the state of a Nomad job, and minutes later the telemetry suggests the same fault.
  # An alert from telemetry is still sent if you have given it a higher severity.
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
