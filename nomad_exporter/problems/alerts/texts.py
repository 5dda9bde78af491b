"""The summary and the description of each alert. A placeholder is a property of ``AlertFacts`` in ``facts.py``.

A summary says what is broken. Notifications take its first sentence as their title. A description says what not to do,
and gives the first command. Neither may have an age or a counter of seconds, because each new text is a new series.
"""

from __future__ import annotations

from typing import NamedTuple


class Texts(NamedTuple):
    """The words of an alert. By default, they are those of its problem."""

    summary: str = "{summary}"
    description: str = "{remedy}"
    ended: str = "{summary}"
    """The summary while the problem is over, and the alert waits for the all-clear of its group."""


OF_PROBLEM = Texts()

TEMPLATES_STOP = (
    "After five minutes without any server, tasks stop if their templates read Nomad variables or services."
)
"""The deadline for whoever is on call. Clients give up on a template after twelve retries, which take 304 seconds."""

_LOOK_AT_STATUS = "First look: `{curl_status}` on the exporter's machine"
_LOOK_AT_REMEDY = f"{_LOOK_AT_STATUS}, which names the remedy."
_LOOK_AT_MEMBERS = "First look: `{server_members}`."
_ASK_BEFORE_RESTART = (
    "restart a running server only if this command on the exporter's machine allows it: `{curl_quorum}`."
)

# Servers.

QUORUM_LOST = Texts(
    "Cluster {place} has no quorum that an exporter can see. {voters_to_bring_back}"
    "Without a quorum, Nomad cannot place or replace allocations. {deadline_of_templates}",
    "{outage_remedy}",
    ended="Ended: cluster {place} has no quorum.",
)
NEVER_ANSWERED = Texts(
    "No agent of {place} has answered since the exporter started, so the quorum may be lost. Not responding: {names}. "
    + TEMPLATES_STOP,
    "The exporter cannot tell whether these agents are servers. Check their addresses, and start those that are down. "
    "If they are only clients, set their `role` in --config.file. "
    "First look: `systemctl status nomad` on their machines.",
    ended="Ended: no agent of {place} has answered.",
)
NO_LEADER = Texts(
    "Cluster {place} has no leader. Nomad cannot place or replace allocations.",
    "{not_responding}{outage_remedy}",
    ended="Ended: cluster {place} has no leader.",
)
LEADER_HANGS = Texts(description="{remedy} First look: `nomad server members`.")
TWO_LEADERS = Texts(
    "{leader_count} servers of {place} claim to be the leader. Each of them may place the same Nomad jobs.",
    "Either two clusters have this name, or the cluster was bootstrapped twice. "
    "Stop no server before you know which leader has your Nomad jobs. First look: `{list_peers}` on each leader.",
)
CONFLICTING_VIEWS = Texts(
    "Healthy servers of {place} report different leaders or voters, so the exporter cannot tell whether a server may "
    "stop.",
    "Two clusters may have this name, or a server may belong to another cluster. Stop no server before that is clear. "
    "First look: `{list_peers}` on each server.",
)
LEADER_FLAPPING = Texts("{flapping_title}. {details}", "{flapping_remedy}")
NO_FAILURE_TOLERANCE = Texts(
    "Cluster {place} has just enough healthy voters for its quorum: no further server may stop.",
    f"{{not_responding}}Bring the missing server back before you restart any other server. {_LOOK_AT_MEMBERS}",
)
VOTERS_MISSING = Texts(
    "Cluster {place} has fewer voters than planned. {details}",
    "A server has left, or is waiting as a non-voter. Bring that server back before you restart any other server. "
    + _LOOK_AT_MEMBERS,
)
SERVER_FAILED = Texts(
    "Other servers of {place} report the server {name} as failed.",
    f"Start the server, or open port 4648 to it. {_LOOK_AT_MEMBERS} "
    "If the server is gone for good, and the remaining servers are healthy, run `{force_leave}`.",
)
NOT_CONVERGING = Texts(
    "The servers of {place} know different members. {details}",
    "The servers may not reach each other on port 4648, or may have different gossip keys. "
    "First look: `nomad server members` on each server.",
)
REGION_LOST = Texts(
    "Other regions of {cluster} know no alive server of the region {region}.",
    "The servers of that region may be down, or port 4648 may be closed between the regions. "
    "First look: `nomad server members`.",
)

# Single agents.

NOT_LIVE = Texts(
    "{server}{summary}",
    "The agent, its machine or the network to it may be down. First look: `systemctl status nomad` on its machine. "
    f"Unless the quorum is lost, {_ASK_BEFORE_RESTART}",
)
LEADER_CONTACT_LOST = Texts("Server {summary}", "Stop no other server. {remedy} First look: `nomad server members`.")
APPLY_LAG = Texts(
    "Server {name} of {place} responds, but does not keep up with the Raft log.",
    "The server's disk may be full or slow. Stop no other server, because the quorum cannot rely on this one. "
    "First look: `df -h` on this server.",
)
GOSSIP_UNHEALTHY = Texts(
    "Server {name} of {place} misses gossip probes, and may report healthy servers as failed.",
    "{details} First look: `uptime` and `netstat -su` on this server, for its load and its lost UDP packets.",
)
GOSSIP_UNENCRYPTED = Texts(
    "Server {name} of {place} does not encrypt its gossip, although another server of the cluster does.",
    f"Add the gossip key as `encrypt` to the block `server`. That needs a restart, but {_ASK_BEFORE_RESTART}",
)
ACL_OFF = Texts(
    "Agent {name} of {place} has ACLs disabled, although another agent of the cluster has them enabled.",
    "The agent may accept requests without a token. Set `acl {{ enabled = true }}`. "
    f"That needs a restart, but {_ASK_BEFORE_RESTART}",
)

# The exporter's access.

ALL_POLLS_FAILING = Texts(
    "The exporter cannot read {place}, so the state of Nomad is unknown. Polls fail because of an expired or rejected "
    "certificate, credentials, DNS, a proxy, a connection limit or an internal error.",
    "Load balancers that ask the exporter will drop these agents. Do not restart Nomad if it runs. "
    f"Reload it only when all agents have valid certificates. {_LOOK_AT_STATUS}.",
)
POLL_FAILING = Texts(
    "{failed_polls}",
    f"Do not restart the agents, because these failures do not show that they are dead. {_LOOK_AT_REMEDY}",
)
TOKEN_EXPIRING = Texts(
    description="Write a new token to the token's file. "
    "In a Nomad job, update the variable instead, and reschedule the job as the runbook says. "
    "First look: `nomad acl token self`, with the expiring token in NOMAD_TOKEN."
)
NOT_DISCOVERED = Texts(
    "The exporter has discovered no agent of {place}, so the cluster is not monitored.",
    "The configured agent (NOMAD_ADDR) may be down although the cluster works. "
    f"The exporter may also be unable to read that agent, or all servers may be down. {_LOOK_AT_REMEDY}",
)
DISCOVERY_FAILING = Texts(
    "The discovery of {place} fails, so new agents are not monitored.",
    "The exporter still polls the agents that it knows. Do not restart the exporter, because it would forget them. "
    + _LOOK_AT_REMEDY,
)
SEEDS_DOWN = Texts(
    "No seed of {place} answers. After a restart, the exporter would find no agent.",
    "Start the seed's agent, or correct its address. Do not restart the exporter before that. "
    f"{_LOOK_AT_STATUS}, which names the seed.",
)
AGENTS_REFUSED = Texts(
    "The exporter refuses {refused_count} of the agents of {place}, with the reason {reason}.",
    f"The exporter sends these agents no token. Find out whose they are before you allow them. {_LOOK_AT_REMEDY}",
)
OTHER_PROBLEM = Texts(description=_LOOK_AT_REMEDY)

# Clients.

CLIENTS_NOT_READY = Texts(
    "{missing_share} clients of {place} are down or do not reach the servers.",
    "Among them: {missing_clients}. Before you restart any client, look for what these clients share, such as a "
    "network or a rack. First look: `{node_status} -verbose`.",
    ended="Ended: many clients of {place} are down or do not reach the servers.",
)
CLIENTS_INELIGIBLE = Texts(
    "{maintenance_share} of the running clients of {place} are ineligible or draining, so they take no new "
    "allocations.",
    "Among them: {clients_in_maintenance}. Find out why they were taken out of service before you make them eligible "
    "again. First look: `{node_status}`.",
)
CLIENTS_UNREACHABLE = Texts(
    "The exporter cannot poll {client_count} of {place} that the servers list as ready.",
    "Among them: {names}. Check that their agents run, because a new leader lists even a dead client as ready for five "
    "minutes. Restart no agent that runs. Open its HTTP port to the exporter, or leave it out with "
    "--nomad.discover-filter. First look: `{curl_silent_clients}` on the exporter's machine.",
)
DRIVER_UNHEALTHY = Texts(
    "The task driver {driver} is unhealthy on {names} in {place}.",
    ended="Ended: the task driver {driver} is unhealthy in {place}.",
)

# Jobs.

# A new exporter has no words for a problem that is still a notice, but Prometheus may hold its predecessor's alert.
NO_ROOM_FOR_LOSS = Texts("A critical job of {place} is at risk: {details}")
JOBS_INCOMPLETE = Texts(
    "Facts about jobs of {place} are not read{gap_in_jobs}",
    f"Alerts that need these facts cannot fire. {_LOOK_AT_REMEDY}",
)
