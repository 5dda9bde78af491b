# Recording and alerting rules for nomad-exporter. This file is yours to change.
#
# severity: critical pages, warning is a ticket, info is shown with other alerts only. alertmanager.yml, beside this file,
# sends them, and lets the cause suppress its effects. `make rules RUNBOOKS=URL` writes another address of the runbooks.
#
# Thresholds, beside the `for` of each alert:
#   [3m]      how long a sample counts: one lost scrape changes nothing. The scrape interval is at most a minute.
#   [30s]     NomadQuorumLost: nobody has seen a quorum for this long. Elections and restarts of one server do not matter.
#   0.5, 0.1  NomadClientsNotReady: the share of the clients that pages, or is a ticket; 2 clients at least.
#   86400     NomadAgentNotLive: after a day, a client that no monitored server knows was removed.
#   4 in 30m  NomadLeaderFlapping: a rolling restart of three servers changes the leader at most three times.
#   3         NomadNoFailureTolerance: fewer voters never tolerate a failure, as planned.
#   1         NomadGossipUnhealthy: memberlist's awareness is 0 if healthy, and rises with each missed probe.
#   604800    NomadCertificateExpiring, NomadExporterCertificateExpiring: a ticket 7 days before the end, and
#   86400     a page the day before. Lower both for certificates that live for days, as those of Vault may.
#   0.2       NomadExporterTokenExpiring: the share of a token's validity that is left, or 7 days. Nomad renews a workload
#             identity at half of it.
#   0.9       NomadPollFailing: the share of the scrapes in 5m. A large fleet always has single time-outs.
#   20        NomadAllPollsFailing: seconds without an answer. Verdicts outlast the fault for 45 (--poll.max-age).
#   [1d]      NomadExporterDown: how long an exporter that has vanished is missed.
groups:
  # What the alerts need, and those that cannot wait: another group may be evaluated up to an interval later.
  - name: nomad
    rules:
      # Who each exporter monitors. Only the past knows the region and the role of an agent that was dead when it restarted.
      - record: nomad:agent_info:instance
        expr: |
          group by (job, instance, nomad_cluster, nomad_region, agent, member, role) (last_over_time(nomad_agent_info[3m]))
          or on (job, instance, nomad_cluster, agent)
            group by (job, instance, nomad_cluster, agent) (last_over_time(nomad_agent_live[3m]))
            * on (job, nomad_cluster, agent) group_left (nomad_region, member, role)
              topk by (job, nomad_cluster, agent) (1, last_over_time(nomad:agent_info:instance{nomad_region!=""}[1h]))
          or on (job, instance, nomad_cluster, agent)
            group by (job, instance, nomad_cluster, agent) (last_over_time(nomad_agent_live[3m]))

      # The same, with the label `exporter` if the exporter monitors one agent, as on each node: it alone speaks for that
      # agent, whatever other nodes are called. Of several exporters of an agent, the one that sees no fault is right.
      - record: nomad:agent_info:view
        expr: |
          label_replace(
            nomad:agent_info:instance and on (job, instance) count by (job, instance) (nomad:agent_info:instance) == 1,
            "exporter", "$1", "instance", "(.+)"
          )
          or on (job, instance) nomad:agent_info:instance

      - record: nomad:agent_live:best
        expr: |
          max by (job, nomad_cluster, nomad_region, agent, member, role, exporter) (
            last_over_time(nomad_agent_live[3m])
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          )

      - record: nomad:agent_ready:best
        expr: |
          max by (job, nomad_cluster, nomad_region, agent, member, role, exporter) (
            last_over_time(nomad_agent_ready[3m])
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          )

      # Whether the servers see a client as down. `member` is the name that its own agent reports, which differs from
      # `agent` if another agent has that name, or if the cluster has several regions.
      - record: nomad:node_down:best
        expr: |
          group by (job, nomad_cluster, nomad_region, agent, member) (last_over_time(nomad_node_name_info[3m]))
          * on (job, nomad_cluster, nomad_region, agent) group_left ()
            max by (job, nomad_cluster, nomad_region, agent) (last_over_time(nomad_node_status{status=~"down|disconnected"}[3m]))
          or on (job, nomad_cluster, nomad_region, agent) label_replace(
            max by (job, nomad_cluster, nomad_region, agent) (last_over_time(nomad_node_status{status=~"down|disconnected"}[3m])),
            "member", "$1", "agent", "(.+)"
          )

      # Agents that vanished with the exporter beside them, and when; for a day. Not if that exporter has a new address, and
      # not if monitored servers know the client: then they decide.
      - record: nomad:agent_gone:timestamp
        expr: |
          max by (job, nomad_cluster, nomad_region, agent, member, role, exporter) (
            last_over_time(nomad:agent_gone:timestamp[10m]) > time() - 86400
            or on (job, exporter) 0 * last_over_time(nomad:agent_info:view{exporter!=""}[10m]) + time()
          )
          and on (job) nomad:agent_info:view
          unless on (job, exporter) nomad:agent_info:view
          unless on (job, nomad_cluster, agent, member) (
            nomad:agent_info:view unless on (job, instance) last_over_time(nomad:agent_info:view[10m] offset 10m)
          )
          unless on (nomad_cluster, nomad_region, member) nomad:node_down:best

      # Agents that no exporter gets a response from. Clients that the servers see as down, or no longer list, are left to
      # NomadNodeDown: the servers know which of them were drained.
      - record: nomad:agent_not_live:best
        expr: |
          (
            nomad:agent_live:best == 0
            unless on (nomad_cluster, nomad_region, member) nomad:node_down:best == 1
            unless on (job, nomad_cluster, nomad_region, member) (
              nomad:agent_live:best{role="client"}
              and on (job, nomad_cluster, nomad_region) nomad:node_down:best
              unless on (job, nomad_cluster, nomad_region, member) nomad:node_down:best
            )
          ) + 1
          or on (job, nomad_cluster, nomad_region, agent, member, role, exporter) 0 * nomad:agent_gone:timestamp + 1

      # The same, with the time since when.
      - record: nomad:agent_not_live:timestamp
        expr: |
          last_over_time(nomad:agent_not_live:timestamp[10m])
          and on (job, nomad_cluster, nomad_region, agent, member, role, exporter) nomad:agent_not_live:best
          or on (job, nomad_cluster, nomad_region, agent, member, role, exporter) 0 * nomad:agent_not_live:best + time()

      # Whether each client is ready. One that vanished with its exporter is not, while that is still to be scraped; if
      # discovery has removed the target, too, the client may have been drained.
      - record: nomad:client_ready:best
        expr: |
          nomad:agent_ready:best{role="client"}
          or on (job, nomad_cluster, nomad_region, agent, member, role, exporter)
            0 * nomad:agent_gone:timestamp{role="client"}
            and on (job, exporter) label_replace(last_over_time(up[3m]) == 0, "exporter", "$1", "instance", "(.+)")

      # Clients that cannot work: those that the servers see as down without a drain or, if no server is monitored, those
      # that are not ready.
      - record: nomad:client_not_ready:info
        expr: |
          nomad:node_down:best == 1
          and on (job, nomad_cluster, nomad_region, agent) last_over_time(nomad_node_eligible[3m]) == 1
          or (nomad:client_ready:best == 0) + 1
            unless on (job, nomad_cluster, nomad_region) nomad:node_down:best
            unless on (nomad_cluster, nomad_region, member) nomad:node_down:best == 1

      # Clients that may have allocations.
      - record: nomad:cluster_clients:count
        expr: |
          sum by (job, nomad_cluster, nomad_region) (
            max by (job, nomad_cluster, nomad_region, status) (last_over_time(nomad_cluster_nodes{eligible="true"}[3m]))
          )
          or on (job, nomad_cluster, nomad_region) count by (job, nomad_cluster, nomad_region) (nomad:client_ready:best)

      - record: nomad:cluster_clients_not_ready:count
        expr: |
          count by (job, nomad_cluster, nomad_region) (nomad:client_not_ready:info)
          or on (job, nomad_cluster, nomad_region) 0 * nomad:cluster_clients:count

      # Servers: by the exporter that monitors most or, if each monitors one, by all of them.
      - record: nomad:cluster_servers:count
        expr: |
          sum by (job, nomad_cluster, nomad_region) (
            max by (job, nomad_cluster, nomad_region, exporter) (
              sum without (state) (last_over_time(nomad_cluster_servers[3m]))
              * on (job, instance) group_left (exporter) group by (job, instance, exporter) (nomad:agent_info:view)
            )
            or on (job, nomad_cluster, nomad_region, exporter) 0 * nomad:agent_gone:timestamp{role=~"server.*"} + 1
          )

      # Those of them that respond.
      - record: nomad:cluster_servers_live:count
        expr: |
          sum by (job, nomad_cluster, nomad_region) (
            max by (job, nomad_cluster, nomad_region, exporter) (
              sum without (state) (last_over_time(nomad_cluster_servers{state!="not_live"}[3m]))
              * on (job, instance) group_left (exporter) group by (job, instance, exporter) (nomad:agent_info:view)
            )
            or on (job, nomad_cluster, nomad_region, exporter) 0 * nomad:agent_gone:timestamp{role=~"server.*"}
          )

      # Whether any exporter sees a leader.
      - record: nomad:cluster_has_leader:best
        expr: |
          max by (job, nomad_cluster, nomad_region) (last_over_time(nomad_cluster_has_leader[3m]))

      # Voters of the Raft configuration, whatever their health.
      - record: nomad:cluster_voters:count
        expr: |
          max by (job, nomad_cluster, nomad_region) (sum without (health) (last_over_time(nomad_cluster_voters[3m])))

      # Voters that can be lost, by the best evidence of any exporter; absent while it is not known. If no exporter monitors
      # all servers, dead ones still prove the loss: none is live, or there is no leader and fewer are live than the quorum needs.
      - record: nomad:cluster_failure_tolerance:best
        expr: |
          max by (job, nomad_cluster, nomad_region) (last_over_time(nomad_cluster_failure_tolerance[3m]))
          or on (job, nomad_cluster, nomad_region) (max_over_time(nomad:cluster_servers_live:count[30s]) == 0) - 1
          or on (job, nomad_cluster, nomad_region) (
            nomad:cluster_servers_live:count
            - on (job, nomad_cluster, nomad_region) max by (job, nomad_cluster, nomad_region) (last_over_time(nomad_cluster_quorum_size[3m]))
            < 0 and nomad:cluster_servers:count >= nomad:cluster_voters:count and nomad:cluster_has_leader:best == 0
          )

      # Not one sample, and no `for`: with scrapes every minute, that would cost another minute.
      - alert: NomadQuorumLost
        expr: |
          nomad:cluster_failure_tolerance:best < 0
          unless on (job, nomad_cluster, nomad_region) max_over_time(nomad:cluster_failure_tolerance:best[30s]) >= 0
        for: 0s
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} has no quorum:
            {{ with printf "nomad:cluster_servers_live:count{job=%q, nomad_cluster=%q, nomad_region=%q}" $labels.job $labels.nomad_cluster $labels.nomad_region | query }}{{ . | first | value }}{{ else }}some{{ end }}
            of
            {{ with printf "nomad:cluster_servers:count{job=%q, nomad_cluster=%q, nomad_region=%q}" $labels.job $labels.nomad_cluster $labels.nomad_region | query }}{{ . | first | value }}{{ else }}some{{ end }}
            servers respond; running jobs go on, nothing new is placed.
          description: >-
            {{ with printf "topk(5, nomad:agent_not_live:timestamp{role=~\"server.*\", job=%q, nomad_cluster=%q, nomad_region=%q})" $labels.job $labels.nomad_cluster $labels.nomad_region | query }}Not
            responding:{{ range $i, $each := sortByLabel "agent" . }}{{ if $i }},{{ end }}
            {{ or .Labels.member .Labels.agent }}{{ end }}. {{ end }}Start them, and restart no server that runs.
            First look: `nomad server members`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadQuorumLost'

      # Half of the clients at once is the network or the servers, so the allocations move for nothing.
      - alert: NomadClientsNotReady
        expr: |
          nomad:cluster_clients_not_ready:count / nomad:cluster_clients:count > 0.5
          and nomad:cluster_clients_not_ready:count >= 2
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ with printf "nomad:cluster_clients_not_ready:count{job=%q, nomad_cluster=%q, nomad_region=%q}" $labels.job $labels.nomad_cluster $labels.nomad_region | query }}{{ . | first | value }}{{ else }}some{{ end }}
            of
            {{ with printf "nomad:cluster_clients:count{job=%q, nomad_cluster=%q, nomad_region=%q}" $labels.job $labels.nomad_cluster $labels.nomad_region | query }}{{ . | first | value }}{{ else }}some{{ end }}
            clients of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} are down or without servers; their jobs
            move to the others.
          description: >-
            {{ with printf "topk(5, nomad:client_not_ready:info{job=%q, nomad_cluster=%q, nomad_region=%q})" $labels.job $labels.nomad_cluster $labels.nomad_region | query }}Among
            them:{{ range $i, $each := sortByLabel "agent" . }}{{ if $i }},{{ end }}
            {{ or .Labels.member .Labels.agent }}{{ end }}. {{ end }}Look for what they have in common, such as a
            network or a rack, and restart none of them before.
            First look: `nomad node status`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadClientsNotReady'

      # Longer than a reboot. A single client has an alert of its own.
      - alert: NomadClientsNotReady
        expr: |
          nomad:cluster_clients_not_ready:count / nomad:cluster_clients:count > 0.1
          and nomad:cluster_clients_not_ready:count >= 2
          unless nomad:cluster_clients_not_ready:count / nomad:cluster_clients:count > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ with printf "nomad:cluster_clients_not_ready:count{job=%q, nomad_cluster=%q, nomad_region=%q}" $labels.job $labels.nomad_cluster $labels.nomad_region | query }}{{ . | first | value }}{{ else }}some{{ end }}
            of
            {{ with printf "nomad:cluster_clients:count{job=%q, nomad_cluster=%q, nomad_region=%q}" $labels.job $labels.nomad_cluster $labels.nomad_region | query }}{{ . | first | value }}{{ else }}some{{ end }}
            clients of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} are down or without servers; the others
            work.
          description: >-
            {{ with printf "topk(5, nomad:client_not_ready:info{job=%q, nomad_cluster=%q, nomad_region=%q})" $labels.job $labels.nomad_cluster $labels.nomad_region | query }}Among
            them:{{ range $i, $each := sortByLabel "agent" . }}{{ if $i }},{{ end }}
            {{ or .Labels.member .Labels.agent }}{{ end }}. {{ end }}Look for what they have in common, such as a
            network or a rack.
            First look: `nomad node status`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadClientsNotReady'

  - name: nomad-clusters
    rules:
      # Each agent once, with its region if it ever reported one: to join with series of the agent.
      - record: nomad:agent_info:region
        expr: |
          topk by (job, nomad_cluster, agent) (1, group by (job, nomad_cluster, nomad_region, agent) (nomad:agent_info:instance))

      # Voters that the cluster was configured for: bootstrap_expect.
      - record: nomad:cluster_voters_expected:best
        expr: |
          max by (job, nomad_cluster, nomad_region) (last_over_time(nomad_cluster_voters_expected[3m]))

      # Elections that each server saw. The counters see also those between two scrapes.
      - record: nomad:agent_elections:increase
        expr: |
          max by (job, instance, nomad_cluster, agent) (increase(nomad_agent_leader_changes_total[30m]))
          + max by (job, instance, nomad_cluster, agent) (increase(nomad_agent_leader_losses_total[30m]))

      # Alive servers of its own region that each server knows.
      - record: nomad:agent_known_peers:max
        expr: |
          max by (job, nomad_cluster, nomad_region, agent, member) (
            last_over_time(nomad_agent_members{status="alive"}[3m])
            * on (job, instance, nomad_cluster, agent, nomad_region) group_left (member) nomad:agent_info:view
          )

      # A server must say so: an exporter with a wrong certificate proves nothing. An election in a wide-area cluster takes
      # up to half a minute.
      - alert: NomadNoLeader
        expr: |
          nomad:cluster_has_leader:best == 0
          and on (job, nomad_cluster, nomad_region) (
            max by (job, nomad_cluster, nomad_region, agent, member, role, exporter) (
              last_over_time(nomad_agent_leader_reachable[3m])
              * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
            ) == 0
            or nomad:cluster_failure_tolerance:best < 0
          )
        for: 2m
        keep_firing_for: 3m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} has no leader: running jobs go on, nothing new is
            placed.
          description: >-
            {{ with printf "topk(5, nomad:agent_not_live:timestamp{role=~\"server.*\", job=%q, nomad_cluster=%q, nomad_region=%q})" $labels.job $labels.nomad_cluster $labels.nomad_region | query }}Not
            responding:{{ range $i, $each := sortByLabel "agent" . }}{{ if $i }},{{ end }}
            {{ or .Labels.member .Labels.agent }}{{ end }}. {{ end }}Restart no server that runs: a leader is elected
            once most of them reach each other.
            First look: `nomad operator raft list-peers -stale=true`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadNoLeader'

      # Servers reach the leader, so an election does not come by itself.
      - alert: NomadLeaderHangs
        expr: |
          min by (job, nomad_cluster, nomad_region) (last_over_time(nomad_cluster_state{state="no_leader"}[3m])) == 1
          and on (job, nomad_cluster, nomad_region) nomad:cluster_has_leader:best == 1
        for: 2m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The leader of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} responds, but applies nothing: running
            jobs go on, nothing new is placed.
          description: >-
            Restart the leader, and no other server. First look: `nomad operator raft list-peers`, which names it.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadLeaderHangs'

      # Raft has one leader in a term, and a deposed one steps down in seconds: these are two clusters. Only the newest scrape
      # counts: the claim of a leader that has died is no claim.
      - alert: NomadTwoLeaders
        expr: |
          count by (job, nomad_cluster, nomad_region) (
            group by (job, nomad_cluster, nomad_region, agent, member) (
              (nomad_agent_leader == 1 and on (job, instance, nomad_cluster, agent) nomad_agent_leader_reachable == 1)
              * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
            )
          ) > 1
        for: 2m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $value }} servers of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} lead at once: both may place
            the same jobs.
          description: >-
            Two clusters have this name, or one was bootstrapped twice. Stop none before you know which one has the jobs.
            First look: `nomad operator raft list-peers` on each of them.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadTwoLeaders'

      # The maximum over observers counts an election once.
      - alert: NomadLeaderFlapping
        expr: |
          max by (job, nomad_cluster, nomad_region) (
            nomad:agent_elections:increase
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          ) >= 4
        for: 5m
        keep_firing_for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} changed or lost its leader {{ $value | humanize }}
            times in half an hour; between elections it works.
          description: >-
            A server or its network is too slow for Raft. Restart none: that is one more election.
            First look: `nomad operator raft list-peers`, then disk and CPU of the leader.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadLeaderFlapping'

      # Only where three or more are expected; and longer than a server needs to be replaced or restarted.
      - alert: NomadNoFailureTolerance
        expr: |
          nomad:cluster_failure_tolerance:best == 0
          and on (job, nomad_cluster, nomad_region) (nomad:cluster_voters_expected:best >= 3 or nomad:cluster_voters:count >= 3)
        for: 20m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} works, but no other server may stop: just enough
            voters are healthy.
          description: >-
            {{ with printf "topk(5, nomad:agent_not_live:timestamp{role=~\"server.*\", job=%q, nomad_cluster=%q, nomad_region=%q})" $labels.job $labels.nomad_cluster $labels.nomad_region | query }}Not
            responding:{{ range $i, $each := sortByLabel "agent" . }}{{ if $i }},{{ end }}
            {{ or .Labels.member .Labels.agent }}{{ end }}. {{ end }}Bring the missing server back before you restart
            any other.
            First look: `nomad operator raft list-peers`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadNoFailureTolerance'

      # Autopilot removes a dead server within a minute, and then the others are all healthy.
      - alert: NomadVotersMissing
        expr: |
          nomad:cluster_voters:count < nomad:cluster_voters_expected:best
        for: 20m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} works with {{ $value }} voters, fewer than its
            bootstrap_expect.
          description: >-
            A server has left, or waits as a non-voter. Start it before you restart any other.
            First look: `nomad operator raft list-peers`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadVotersMissing'

      # By every exporter: one that sees only a part of the servers may be wrong.
      - alert: NomadConflictingViews
        expr: |
          min by (job, nomad_cluster, nomad_region) (last_over_time(nomad_cluster_state{state="conflicting"}[3m])) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Healthy servers of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} report different leaders or
            voters, so nobody knows whether one may stop.
          description: >-
            Two clusters have this name, or a server belongs to another one. Stop no server before that is clear.
            First look: `nomad operator raft list-peers` on each server.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadConflictingViews'

      # Once for a server, not for each observer; only observers of its region that reach a leader count.
      - alert: NomadServerFailed
        expr: |
          max by (job, nomad_cluster, nomad_region, member) (
            max by (job, instance, nomad_cluster, agent, member) (
              last_over_time(nomad_agent_member_status{status="failed"}[3m]) == 1
              and on (job, instance, nomad_cluster, agent) last_over_time(nomad_agent_leader_reachable[3m]) == 1
            )
            * on (job, instance, nomad_cluster, agent, member) group_left (nomad_region)
              group by (job, instance, nomad_cluster, agent, member, nomad_region) (last_over_time(nomad_agent_member_info[3m]))
            and on (job, instance, nomad_cluster, agent, nomad_region) nomad:agent_info:view
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Server {{ $labels.member }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} has failed, as the
            others see it, and has not left.
          description: >-
            Start it, or open port 4648 to it. If it is gone for good: `nomad server force-leave -prune
            {{ $labels.member }}`.
            First look: `nomad server members`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadServerFailed'

      # Gossip converges within a minute, so a lasting difference is a partition, or another gossip key.
      - alert: NomadServersNotConverging
        expr: |
          max by (job, nomad_cluster, nomad_region) (nomad:agent_known_peers:max)
          != min by (job, nomad_cluster, nomad_region) (nomad:agent_known_peers:max)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            A server of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} knows {{ $value }} alive servers, another
            one fewer.
          description: >-
            They do not reach each other on port 4648, or have different gossip keys.
            First look: `nomad server members` on each server.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadServersNotConverging'

      # The view from other regions; the region's own alerts page. Servers that left are not missed.
      - alert: NomadRegionLost
        expr: |
          max by (job, nomad_cluster, nomad_region) (
            last_over_time(nomad_agent_members{status="alive"}[3m])
            unless on (job, instance, nomad_cluster, agent, nomad_region) nomad:agent_info:view
          ) == 0
          and on (job, nomad_cluster, nomad_region) last_over_time(nomad_agent_members{status="failed"}[3m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Other regions of {{ $labels.nomad_cluster }} know no alive server of the region {{ $labels.nomad_region }}.
          description: >-
            Its servers are down, or port 4648 between the regions is closed. The other regions work.
            First look: `nomad server members`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadRegionLost'

      # Different versions are no fault during an upgrade, which ends within a working day.
      - alert: NomadVersionSkew
        expr: |
          count by (job, nomad_cluster, nomad_region) (
            group by (job, nomad_cluster, nomad_region, version) (last_over_time(nomad_agent_info[3m]))
          ) > 1
        for: 4h
        labels:
          severity: info
        annotations:
          summary: >-
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} has run {{ $value }} versions of Nomad for more than
            four hours.
          description: >-
            Finish the upgrade: servers first, then clients. First look: `nomad server members` and `nomad node status`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadVersionSkew'

  - name: nomad-agents
    rules:
      # Longer than a reboot. A drained client was stopped on purpose. Without a leader, the servers update no state, so a
      # client that was down still is.
      - alert: NomadNodeDown
        expr: |
          max by (job, nomad_cluster, nomad_region, agent) (
            nomad:node_down:best == 1
            and on (job, nomad_cluster, nomad_region, agent) last_over_time(nomad_node_eligible[3m]) == 1
            or ALERTS{alertname="NomadNodeDown", alertstate="firing"}
              and on (job, nomad_cluster, nomad_region) nomad:cluster_has_leader:best == 0
          )
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Client {{ $labels.agent }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} is down; Nomad tries to
            move its jobs to other clients.
          description: >-
            It was not drained. Start the machine or its agent; if it is gone for good, `nomad system gc` removes it.
            First look: `nomad node status`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadNodeDown'

      # A page is for lost quorum only: one agent is a ticket, and a reboot is none.
      - alert: NomadAgentNotLive
        expr: |
          max by (job, nomad_cluster, nomad_region, agent, member) (
            nomad:agent_not_live:timestamp{role!="client"}
            or nomad:agent_not_live:timestamp > time() - 86400
          )
        for: 10m
        keep_firing_for: 3m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ or $labels.member $labels.agent }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} does not
            respond to any exporter.
          description: >-
            The agent, its machine or the network to it is down. Restart a server that still runs only if
            `nomad-exporter check quorum` allows it. First look: `systemctl status nomad` on the machine.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAgentNotLive'

      # Without a leader in the cluster, that alert fires instead.
      - alert: NomadLeaderContactLost
        expr: |
          max by (job, nomad_cluster, nomad_region, agent, member) (
            nomad:agent_ready:best == 0
            and on (job, nomad_cluster, nomad_region, agent, member, role, exporter) (
              last_over_time(nomad_agent_verdict_reason{verdict="ready", reason=~"leader_contact_lost|leader_unreachable|no_leader"}[3m])
              * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
            )
            and on (job, nomad_cluster, nomad_region) nomad:cluster_has_leader:best == 1
          )
        for: 5m
        keep_firing_for: 3m
        labels:
          severity: warning
        annotations:
          summary: >-
            Server {{ or $labels.member $labels.agent }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} does
            not reach the leader that the others have.
          description: >-
            Its vote does not count, so stop no other server. Open port 4647 between it and the leader.
            First look: `nomad operator raft list-peers`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadLeaderContactLost'

      # A full disk, a state machine that hangs, or more entries left than --verdict.max-apply-lag.
      - alert: NomadApplyLag
        expr: |
          max by (job, nomad_cluster, nomad_region, agent, member) (
            nomad:agent_ready:best == 0
            and on (job, nomad_cluster, nomad_region, agent, member, role, exporter) (
              last_over_time(nomad_agent_verdict_reason{verdict="ready", reason="raft_apply_lag"}[3m])
              * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
            )
          )
        for: 5m
        keep_firing_for: 3m
        labels:
          severity: warning
        annotations:
          summary: >-
            Server {{ or $labels.member $labels.agent }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            responds, but does not keep up with its leader.
          description: >-
            It does not store or apply new entries, so its vote does not count: stop no other server.
            First look: `df -h` on this server.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadApplyLag'

      # A busy machine or a lossy network. Gossip then marks healthy servers as failed.
      - alert: NomadGossipUnhealthy
        expr: |
          min by (job, nomad_cluster, nomad_region, agent, member) (
            last_over_time(nomad_agent_serf_health_score[3m])
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          ) >= 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            Server {{ or $labels.member $labels.agent }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} is
            slow to answer gossip, and may take healthy servers for failed ones.
          description: >-
            Its gossip health score is {{ $value }}; 0 is healthy. First look: CPU and lost UDP packets of its machine.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadGossipUnhealthy'

      # A cluster without any key is a choice; one server without it is cut off from the others' gossip.
      - alert: NomadGossipEncryptionOff
        expr: |
          min by (job, nomad_cluster, nomad_region, agent, member) (
            last_over_time(nomad_agent_serf_encrypted[3m])
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          ) == 0
          and on (job, nomad_cluster) last_over_time(nomad_agent_serf_encrypted[3m]) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Server {{ or $labels.member $labels.agent }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}
            gossips without encryption, unlike its peers, and does not reach them.
          description: >-
            Add the key, `encrypt` in the block `server`, and restart it if `nomad-exporter check quorum` allows it.
            First look: `nomad server members`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadGossipEncryptionOff'

      # A cluster without ACLs is a choice; one agent without them accepts anybody.
      - alert: NomadAclOff
        expr: |
          min by (job, nomad_cluster, nomad_region, agent, member) (
            last_over_time(nomad_agent_acl_enabled[3m])
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          ) == 0
          and on (job, nomad_cluster) last_over_time(nomad_agent_acl_enabled[3m]) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ or $labels.member $labels.agent }} of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} accepts
            requests without a token, unlike the other agents.
          description: >-
            Its block `acl` is missing or off. Restart a server only if `nomad-exporter check quorum` allows it.
            First look: the agent's configuration.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAclOff'

      # An expired certificate is past zero, and fires too.
      - alert: NomadCertificateExpiring
        expr: |
          min by (job, nomad_cluster, nomad_region, agent, member) (
            last_over_time(nomad_agent_certificate_expiry_timestamp_seconds[3m])
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          ) - time() < 86400
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The certificate of {{ or $labels.member $labels.agent }} of
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} expires in {{ $value | humanizeDuration }}; then
            nobody reaches this agent.
          description: >-
            Renew it, then `systemctl reload nomad`; no restart is needed.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadCertificateExpiring'

      # Time for a renewal by hand.
      - alert: NomadCertificateExpiring
        expr: |
          min by (job, nomad_cluster, nomad_region, agent, member) (
            last_over_time(nomad_agent_certificate_expiry_timestamp_seconds[3m])
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          ) - time() < 604800
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The certificate of {{ or $labels.member $labels.agent }} of
            {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} expires in {{ $value | humanizeDuration }}.
          description: >-
            Renew it, then `systemctl reload nomad`; no restart is needed.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadCertificateExpiring'

  - name: nomad-exporter
    rules:
      # By an inventory of jobs seen before: absent() loses labels, and one job would hide another.
      - alert: NomadExporterDown
        expr: |
          group by (job) (last_over_time(nomad_exporter_build_info[1d]))
          unless on (job) last_over_time(nomad_exporter_build_info[3m])
        for: 2m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            No exporter of the job {{ $labels.job }} is scraped: Nomad may work, but nobody watches it.
          description: >-
            Until it is back, no other alert about Nomad can fire. First look: `systemctl status nomad-exporter`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadExporterDown'

      # No name of a job is fixed: a target that once had our build information is ours.
      - alert: NomadExporterDown
        expr: |
          max by (job, instance) (last_over_time(up[3m])) == 0
          and on (job, instance) last_over_time(nomad_exporter_build_info[1d])
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            The exporter {{ $labels.instance }} of the job {{ $labels.job }} is not scraped.
          description: >-
            It is down, or Prometheus cannot reach it. First look: `systemctl status nomad-exporter` on its machine.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadExporterDown'

      # All verdicts are then unknown, and unknown pages nobody else.
      - alert: NomadExporterStalled
        expr: |
          group by (job) (last_over_time(nomad_agent_verdict_reason{verdict="live", reason="exporter_stalled"}[3m]))
          unless on (job) last_over_time(nomad_agent_verdict_reason{verdict="live", reason!="exporter_stalled"}[3m])
        for: 2m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The exporters of the job {{ $labels.job }} serve metrics, but poll no agent: nobody watches Nomad.
          description: >-
            Restart the exporters, not Nomad. First look: `journalctl -u nomad-exporter -e`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadExporterStalled'

      # The polls of a few agents can stall while those of the others go on.
      - alert: NomadExporterStalled
        expr: |
          count by (job, instance) (
            group by (job, instance, nomad_cluster, agent) (
              last_over_time(nomad_agent_verdict_reason{verdict="live", reason="exporter_stalled"}[3m])
            )
            unless on (job, instance, nomad_cluster, agent)
              last_over_time(nomad_agent_verdict_reason{verdict="live", reason!="exporter_stalled"}[3m])
          )
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            The exporter {{ $labels.instance }} of the job {{ $labels.job }} no longer polls {{ $value }} agents.
          description: >-
            What it says of them is old. Restart the exporter, not Nomad. First look: `journalctl -u nomad-exporter -e`.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadExporterStalled'

      # A page needs all exporters to see the fault, so one that is cut off must not go unnoticed. Those that monitor one
      # agent each cannot agree.
      - alert: NomadExportersDisagree
        expr: |
          count by (job, nomad_cluster, nomad_region) (
            group by (job, nomad_cluster, nomad_region, state) (
              last_over_time(nomad_cluster_state{state!="unknown"}[3m]) == 1
              and on (job, instance) nomad:agent_info:view{exporter=""}
            )
          ) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Exporters of the job {{ $labels.job }} see {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} in
            {{ $value }} different states.
          description: >-
            One of them is cut off, or monitors other agents, and may prevent a page.
            First look: `curl -s localhost:9441/health/quorum` on each exporter.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadExportersDisagree'

      # One alert for a reason: a rejected token concerns every agent. Dead agents have their own.
      - alert: NomadPollFailing
        expr: |
          count by (job, nomad_cluster, nomad_region, reason) (
            max by (job, nomad_cluster, nomad_region, agent, member, role, exporter, reason) (
              (
                sum by (job, instance, nomad_cluster, agent, source, reason) (
                  count_over_time(nomad_exporter_poll_failing[5m])
                )
                > on (job, instance, nomad_cluster, agent) group_left ()
                0.9 * sum by (job, instance, nomad_cluster, agent) (count_over_time(nomad_agent_live[5m]))
              )
              * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
            )
            unless on (job, nomad_cluster, nomad_region, agent, member, role, exporter) nomad:agent_live:best == 0
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Polls of {{ $value }} live agents of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} fail:
            {{ $labels.reason }}.
          description: >-
            The agents respond, but the exporter lacks a part of what it needs. Restart no agent for it.
            First look: `curl -s localhost:9441/` on the exporter, which names the remedy.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadPollFailing'

      # At once: verdicts outlast the fault only until --poll.max-age.
      - alert: NomadAllPollsFailing
        expr: |
          min by (job, nomad_cluster, nomad_region) (
            (
              timestamp(nomad_exporter_poll_last_success_timestamp_seconds{source="health"})
              - nomad_exporter_poll_last_success_timestamp_seconds{source="health"}
            )
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          ) > 20
          and on (job, nomad_cluster, nomad_region) (
            nomad_exporter_poll_failing{source="health", reason=~"certificate_expired|credentials|dns|internal|proxy|tls|unauthorized"}
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          )
        for: 0s
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The exporter reaches no agent of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }}, because of its own
            certificate, proxy or name server; Nomad may work.
          description: >-
            Soon all agents count as not ready, and a load balancer that asks the exporter stops using them. Do not restart
            Nomad. First look: `curl -s localhost:9441/` on the exporter, which names the remedy.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAllPollsFailing'

      # By its validity: a workload identity lives for an hour, and is renewed long before its end.
      - alert: NomadExporterTokenExpiring
        expr: |
          min by (job, nomad_cluster, nomad_region) (
            (
              last_over_time(nomad_exporter_token_expiry_timestamp_seconds[3m]) - time()
              < clamp_max(0.2 * last_over_time(nomad_exporter_token_validity_seconds[3m]), 604800)
            )
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          )
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            The exporter's token for {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} expires in
            {{ $value | humanizeDuration }}; then it knows only whether agents live.
          description: >-
            Write a new one to the token file; no restart is needed.
            First look: `nomad acl token self` with this token.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadExporterTokenExpiring'

      # All polls of the cluster fail with it.
      - alert: NomadExporterCertificateExpiring
        expr: |
          min by (job, nomad_cluster, nomad_region) (
            last_over_time(nomad_exporter_client_certificate_expiry_timestamp_seconds[3m])
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          ) - time() < 86400
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The exporter's certificate for {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} expires in
            {{ $value | humanizeDuration }}; then nobody watches this cluster.
          description: >-
            Replace the files; no restart is needed.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadExporterCertificateExpiring'

      # Time for a renewal by hand.
      - alert: NomadExporterCertificateExpiring
        expr: |
          min by (job, nomad_cluster, nomad_region) (
            last_over_time(nomad_exporter_client_certificate_expiry_timestamp_seconds[3m])
            * on (job, instance, nomad_cluster, agent) group_left (nomad_region, member, role, exporter) nomad:agent_info:view
          ) - time() < 604800
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The exporter's certificate for {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} expires in
            {{ $value | humanizeDuration }}.
          description: >-
            Replace the files; no restart is needed.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadExporterCertificateExpiring'

      # The next restart would fail, or accept an emptied file.
      - alert: NomadExporterReloadFailed
        expr: |
          max by (job, instance) (last_over_time(nomad_exporter_config_last_reload_successful[3m])) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The exporter {{ $labels.instance }} could not load its changed configuration, and goes on with the previous
            one.
          description: >-
            Do not restart it before the file is right. First look: `nomad-exporter --config.check` with the same options.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadExporterReloadFailed'

      # After a restart, an exporter knows no agent until a seed answers: no other alert about this cluster can fire.
      - alert: NomadDiscoveryFailing
        expr: |
          group by (job, nomad_cluster, nomad_region) (last_over_time(nomad_exporter_discovery_agents{state="polled"}[3m]) == 0)
          unless on (job, nomad_cluster) last_over_time(nomad_agent_live[3m])
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            No agent of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} is discovered: nobody watches this cluster.
          description: >-
            Nomad may work, or all its servers may be down.
            First look: `curl -s localhost:9441/` on the exporter, which names the remedy.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadDiscoveryFailing'

      # Longer than an election or a reboot. The agents that are known stay monitored.
      - alert: NomadDiscoveryFailing
        expr: |
          group by (job, nomad_cluster, nomad_region) (last_over_time(nomad_exporter_discovery_failing[3m]))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Discovery of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} fails: new agents are not monitored.
          description: >-
            The known agents still are. Do not restart the exporter: it would forget them.
            First look: `curl -s localhost:9441/` on the exporter, which names the remedy.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadDiscoveryFailing'

      # Longer than the reboot of a seed. Nothing else shows this fault before the exporter's next start.
      - alert: NomadSeedsDown
        expr: |
          max by (job, nomad_cluster, nomad_region) (last_over_time(nomad_exporter_discovery_answering_seeds[3m])) == 0
          unless on (job, nomad_cluster, nomad_region) last_over_time(nomad_exporter_discovery_failing[3m])
        for: 20m
        labels:
          severity: warning
        annotations:
          summary: >-
            No seed of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} answers: after a restart, the exporter
            would find no agent.
          description: >-
            Discovery still works through the servers that it knows. Do not restart the exporter before a seed answers.
            First look: `curl -s localhost:9441/` on the exporter, which names the seed.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadSeedsDown'

      # A network that is missing in the configuration, or a stranger.
      - alert: NomadAgentsRefused
        expr: |
          max by (job, nomad_cluster, nomad_region, reason) (last_over_time(nomad_exporter_discovery_refused_agents[3m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value }} agents of {{ $labels.nomad_cluster }}/{{ $labels.nomad_region }} are not monitored:
            {{ $labels.reason }}.
          description: >-
            They received no token. Find out whose they are before you allow them.
            First look: `curl -s localhost:9441/` on the exporter, which names the remedy.
          runbook_url: '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}http://{{ . | first | label "instance" }}{{ end }}/runbooks#NomadAgentsRefused'
