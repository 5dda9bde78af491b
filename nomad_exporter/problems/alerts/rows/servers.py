"""The alerts about servers: their quorum, their leader, their Raft log and their gossip."""

# All functions for one column take the same arguments.
# ruff: noqa: ARG001

from __future__ import annotations

from collections.abc import Iterator

from nomad_exporter.agents.judge.quorum.texts import absent_voters
from nomad_exporter.agents.judge.reasons import REASONS_OF_OUTSIDERS, VerdictReason
from nomad_exporter.agents.judge.server_health import is_unresponsive
from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.output.reports.remedy import nomad_command
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.premises import Lack
from nomad_exporter.problems.alerts.row import (
    CRITICAL,
    WARNING,
    AlertRow,
    AlertSubject,
    Beginning,
    Causes,
    Topic,
    can_always_see,
)
from nomad_exporter.problems.alerts.rows.shared import (
    ASK_BEFORE_RESTART,
    NO_LEADER,
    find_in_gossip,
    is_confirmed_without_hanging_leader,
    one_agent,
    until_all_clear,
    until_all_clear_of,
    wait_of,
)
from nomad_exporter.problems.alerts.texts import AlertFacts, Texts, list_names
from nomad_exporter.problems.finders.servers import FLAPPING_SECONDS
from nomad_exporter.problems.kinds import OUTAGES, Kind
from nomad_exporter.problems.problem import Problem

REJOIN_SECONDS = 30.0
"""How long a restarted server may lack its leader or its vote, although its earlier problem is still confirmed."""

_SAME_SERVER = Causes(("NomadAgentNotLive", "NomadLeaderContactLost", "NomadApplyLag"), same=("member",))
_ANY_SERVER = Causes((*_SAME_SERVER.names, "NomadServerFailed"), same=("nomad_fault",))


_LOOK_AT_MEMBERS = "First look: `{server_members}`."

_TEMPLATES_STOP = (
    "After five minutes without any server, tasks stop if their templates read Nomad variables or services."
)
"""The deadline for whoever is on call. Clients give up on a template after twelve retries, which take 304 seconds."""

_USUAL_OUTAGE_REMEDY = (
    "Restart no server that responds on its own machine. First look: `nomad server members` on each server's machine. "
    "If one shows a leader, check only the network and the disks. "
    "Otherwise start the servers that are down, and restart those that hang."
)


class _ServerFacts(AlertFacts):
    """The further placeholders of the texts in this module."""

    @property
    def server_members(self) -> str:
        return nomad_command("server members", region=self.region)

    @property
    def force_leave(self) -> str:
        return nomad_command("server force-leave -prune", self.name, region=self.region)

    @property
    def list_peers(self) -> str:
        """A command that needs no management token, unlike ``nomad operator raft list-peers``."""
        return nomad_command("operator api", "/v1/status/peers?stale", region=self.region)

    @property
    def not_responding(self) -> str:
        """A sentence with a space at its end, or nothing if all servers respond."""
        silent = self.context.present(self.region_key, Kind.AGENT_SILENT)
        names = list_names(problem.about.member or problem.name for problem in silent)
        return f"Not responding: {names}. " if names else ""

    @property
    def voters_to_bring_back(self) -> str:
        """A sentence about the servers whose return restores the quorum, or else about all silent servers."""
        quorum = self.context.clusters[self.region_key].quorum
        if quorum is None or quorum.has_single_server or quorum.moved or not absent_voters(quorum):
            return self.not_responding
        return f"Bring back {list_names(quorum.names[voter] for voter in absent_voters(quorum))}. "

    @property
    def deadline_of_templates(self) -> str:
        """A sentence if no server responds. Otherwise nothing, because one server is enough for a template."""
        servers = self.context.servers_of(self.region_key)
        return _TEMPLATES_STOP if all(map(is_unresponsive, servers)) else ""

    @property
    def outage_remedy(self) -> str:
        """The remedy of the problem if the exporter knows which voters to repair, and otherwise general advice."""
        quorum = self.context.clusters[self.region_key].quorum
        if quorum and (quorum.moved or (quorum.is_quorum_lost and absent_voters(quorum))):
            return self.remedy
        return _USUAL_OUTAGE_REMEDY

    @property
    def flapping_title(self) -> str:
        """The title of the problem, which says whether the leader changes, or which servers only lose it."""
        return self.problems[0].title_template(is_plural=False, is_first=True).format(regions=self.place)

    @property
    def flapping_remedy(self) -> str:
        """The advice for repeated elections, unless the problem's own title names servers that only lose the leader."""
        problem = self.problems[0]
        if problem.own_title and problem.remedy:
            return f"{problem.remedy.advice} First look: `{self.server_members}`."
        return (
            "A server or its network may be too slow for Raft. "
            "Restart no server, because that can cause another election. "
            f"First look: `{self.server_members}`, then the disk and the CPU of the leader."
        )

    @property
    def leader_count(self) -> int:
        return len(self.context.leaders_of(self.region_key))


_QUORUM_LOST_TEXTS = Texts(
    "Cluster {place} has no quorum that an exporter can see. {voters_to_bring_back}"
    "Without a quorum, Nomad cannot place or replace allocations. {deadline_of_templates}",
    "{outage_remedy}",
    ended="Ended: cluster {place} has no quorum.",
    facts=_ServerFacts,
)
_NEVER_ANSWERED_TEXTS = Texts(
    "No agent of {place} has answered since the exporter started, so the quorum may be lost. Not responding: {names}. "
    + _TEMPLATES_STOP,
    "The exporter cannot tell whether these agents are servers. Check their addresses, and start those that are down. "
    "If they are only clients, set their `role` in --config.file. "
    "First look: `systemctl status nomad` on their machines.",
    ended="Ended: no agent of {place} has answered.",
)
_NO_LEADER_TEXTS = Texts(
    "Cluster {place} has no leader. Nomad cannot place or replace allocations.",
    "{not_responding}{outage_remedy}",
    ended="Ended: cluster {place} has no leader.",
    facts=_ServerFacts,
)
_LEADER_HANGS_TEXTS = Texts(description="{remedy} First look: `nomad server members`.")
_TWO_LEADERS_TEXTS = Texts(
    "{leader_count} servers of {place} claim to be the leader. Each of them may place the same Nomad jobs.",
    "Either two clusters have this name, or the cluster was bootstrapped twice. "
    "Stop no server before you know which leader has your Nomad jobs. First look: `{list_peers}` on each leader.",
    facts=_ServerFacts,
)
_CONFLICTING_VIEWS_TEXTS = Texts(
    "Healthy servers of {place} report different leaders or voters, so the exporter cannot tell whether a server may "
    "stop.",
    "Two clusters may have this name, or a server may belong to another cluster. Stop no server before that is clear. "
    "First look: `{list_peers}` on each server.",
    facts=_ServerFacts,
)
_LEADER_FLAPPING_TEXTS = Texts("{flapping_title}. {details}", "{flapping_remedy}", facts=_ServerFacts)
_NO_FAILURE_TOLERANCE_TEXTS = Texts(
    "Cluster {place} has just enough healthy voters for its quorum: no further server may stop.",
    f"{{not_responding}}Bring the missing server back before you restart any other server. {_LOOK_AT_MEMBERS}",
    facts=_ServerFacts,
)
_VOTERS_MISSING_TEXTS = Texts(
    "Cluster {place} has fewer voters than planned. {details}",
    "A server has left, or is waiting as a non-voter. Bring that server back before you restart any other server. "
    + _LOOK_AT_MEMBERS,
    facts=_ServerFacts,
)
_SERVER_FAILED_TEXTS = Texts(
    "Other servers of {place} report the server {name} as failed.",
    f"Start the server, or open port 4648 to it. {_LOOK_AT_MEMBERS} "
    "If the server is gone for good, and the remaining servers are healthy, run `{force_leave}`.",
    facts=_ServerFacts,
)
_NOT_CONVERGING_TEXTS = Texts(
    "The servers of {place} know different members. {details}",
    "The servers may not reach each other on port 4648, or may have different gossip keys. "
    "First look: `nomad server members` on each server.",
)
_REGION_LOST_TEXTS = Texts(
    "Other regions of {cluster} know no alive server of the region {region}.",
    "The servers of that region may be down, or port 4648 may be closed between the regions. "
    "First look: `nomad server members`.",
)
_LEADER_CONTACT_LOST_TEXTS = Texts(
    "Server {summary}", "Stop no other server. {remedy} First look: `nomad server members`."
)
_APPLY_LAG_TEXTS = Texts(
    "Server {name} of {place} responds, but does not keep up with the Raft log.",
    "The server's disk may be full or slow. Stop no other server, because the quorum cannot rely on this one. "
    "First look: `df -h` on this server.",
)
_GOSSIP_UNHEALTHY_TEXTS = Texts(
    "Server {name} of {place} misses gossip probes, and may report healthy servers as failed.",
    "{details} First look: `uptime` and `netstat -su` on this server, for its load and its lost UDP packets.",
)
_GOSSIP_UNENCRYPTED_TEXTS = Texts(
    "Server {name} of {place} does not encrypt its gossip, although another server of the cluster does.",
    f"Add the gossip key as `encrypt` to the block `server`. That needs a restart, but {ASK_BEFORE_RESTART}",
)


def _unknown_servers(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the region whose servers may be the agents that have never answered, unless it has known servers."""
    snapshot = context.snapshots.get((problem.region.cluster, problem.name))
    if snapshot is None or snapshot.known_roles:
        return
    member = find_in_gossip(problem, context)
    its_region = RegionKey(problem.region.cluster, member.region) if member else problem.region
    is_unknown = its_region.name == UNKNOWN_REGION
    possible_regions = context.regions_of(its_region.cluster) if is_unknown else [its_region]
    if not any(context.servers_of(each) or context.has_ready_agent(each) for each in possible_regions):
        yield AlertSubject("", {"nomad_region": its_region.name}, part=problem.name)


def _failed_members(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield each server that gossip reports as failed."""
    for name in problem.about.missing:
        yield AlertSubject(name, {"member": name})


def _lost_regions(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield each other region of which gossip knows no alive server."""
    for name in problem.about.missing:
        yield AlertSubject(name, {"nomad_region": name})


def _has_had_its_own_wait(problem: Problem, _: Context, seconds: float) -> bool:
    """Return whether a problem has lasted for its own wait, which can be shorter than the usual wait of its kind."""
    return seconds >= (problem.wait or 0.0)


def _has_outlasted_own_wait(problem: Problem, context: Context, seconds: float) -> bool:
    """Return whether a problem would be confirmed without its cause, and without other subjects that share it."""
    return bool(problem.is_confirmed) and _has_had_its_own_wait(problem, context, seconds)


def _has_lost_quorum(problem: Problem, context: Context, seconds: float) -> bool:
    """Return whether the quorum is lost. If no server responds, that is so even if the voters are not known."""
    is_lost = problem.kind is Kind.QUORUM_LOST or context.clusters[problem.region].are_servers_silent
    return is_lost and _has_outlasted_own_wait(problem, context, seconds)


def _is_leaderless(problem: Problem, context: Context, seconds: float) -> bool:
    """Return whether there is evidence that a region has no leader. An exporter whose polls fail sees none either."""
    cluster = context.clusters[problem.region]
    if cluster.has_leader:
        return False
    states = [server[HEALTH] for server in context.servers_of(problem.region)]
    has_witness = any(state.answer and not state.failure for state in states)
    return has_witness or problem.kind is Kind.QUORUM_LOST or cluster.are_servers_silent


def _has_kept_hanging(problem: Problem, context: Context, seconds: float) -> bool:
    """Return whether the leader has hung for longer than a busy moment."""
    return problem.kind is Kind.LEADER_HANGS and _has_outlasted_own_wait(problem, context, seconds)


def _has_two_leaders(problem: Problem, context: Context) -> bool:
    """Return whether several servers of a region claim to lead."""
    return len(context.leaders_of(problem.region)) > 1


def _has_no_second_leader(problem: Problem, context: Context, seconds: float) -> bool:
    """Return whether at most one server claims to lead. A second leader can show a moment after the conflict."""
    return not _has_two_leaders(problem, context)


def _awaits_alert_about_outage(problem: Problem, context: Context) -> bool:
    """Return whether servers have begun to answer without a leader, and that outage is not confirmed yet."""
    regions = context.regions_of(problem.region.cluster)
    return any(not outage.is_confirmed for region in regions for outage in context.present(region, *OUTAGES))


def _can_count_voters(context: Context, region: RegionKey) -> bool:
    """Return whether the health of a region's voters is known."""
    return context.can_see_servers(region) and not context.present(region, Kind.CLUSTER_UNKNOWN)


def _lacks_leader_or_vote(problem: Problem, context: Context) -> bool:
    """Return whether a server is not ready because it does not reach the leader, or has no vote."""
    return not problem.about.is_only_client and problem.reason in REASONS_OF_OUTSIDERS


def _lags(problem: Problem, context: Context) -> bool:
    """Return whether a server is not ready because it does not keep up with the Raft log."""
    return problem.reason is VerdictReason.RAFT_APPLY_LAG


def _is_confirmed_without_outage(problem: Problem, context: Context, seconds: float) -> bool:
    """Return whether a problem is confirmed, and its region has had a working leader for a while."""
    outages = context.present(problem.region, *OUTAGES) or context.uncleared(problem.region, *OUTAGES)
    return bool(problem.is_confirmed) and seconds >= REJOIN_SECONDS and not outages


def _outage(name: str, kind: Kind, begins: Beginning, texts: Texts, *held_by: Causes) -> AlertRow:
    """Return a row whose alert waits as long as one kind, and lasts as long as the outage, whatever its kind."""
    return AlertRow(
        name,
        Topic.SERVERS,
        OUTAGES,
        needs="servers",
        severities=CRITICAL,
        texts=texts,
        fault=FaultyPart.SERVERS,
        wait=wait_of(kind),
        begins=begins,
        lasts=until_all_clear_of(*OUTAGES),
        held_by=held_by,
        premise=Lack.LEADER,
        may_lose_region=True,
    )


# fmt: off
OF_OUTAGES = (
    _outage("NomadQuorumLost", Kind.QUORUM_LOST, _has_lost_quorum, _QUORUM_LOST_TEXTS),
    # The exporter has started during an outage, and does not know that its silent agents are servers.
    AlertRow(
        "NomadQuorumLost", Topic.SERVERS, [Kind.AGENT_SILENT], _unknown_servers,
        needs="servers", severities=CRITICAL, texts=_NEVER_ANSWERED_TEXTS, fault=FaultyPart.SERVERS, wait=120,
        lasts=_awaits_alert_about_outage, premise=Lack.READY_AGENT, may_lose_region=True, can_see=can_always_see,
    ),
    _outage("NomadNoLeader", Kind.NO_LEADER, _is_leaderless, _NO_LEADER_TEXTS, Causes(("NomadQuorumLost",))),
    _outage("NomadLeaderHangs", Kind.LEADER_HANGS, _has_kept_hanging, _LEADER_HANGS_TEXTS),
    AlertRow(
        "NomadTwoLeaders", Topic.SERVERS, [Kind.SERVERS_CONFLICT],
        needs="servers", severities=CRITICAL, texts=_TWO_LEADERS_TEXTS, only_if=_has_two_leaders,
        wait=wait_of(Kind.SERVERS_CONFLICT), latest_end=120,
    ),
)
"""The critical alerts with the topic ``SERVERS``. The rules hold them for a day instead of three hours."""

OF_REGIONS = (
    AlertRow(
        "NomadConflictingViews", Topic.SERVERS, [Kind.SERVERS_CONFLICT],
        needs="servers", severities=WARNING, texts=_CONFLICTING_VIEWS_TEXTS, wait=wait_of(Kind.SERVERS_CONFLICT),
        begins=_has_no_second_leader, held_by=[Causes(("NomadTwoLeaders",))],
    ),
    # The alert lasts until the next election, because this fault keeps returning.
    AlertRow(
        "NomadLeaderFlapping", Topic.SERVERS, [Kind.LEADER_FLAPPING],
        needs="servers", severities=WARNING, texts=_LEADER_FLAPPING_TEXTS, wait=wait_of(Kind.LEADER_FLAPPING),
        latest_end=600, held_by=[NO_LEADER], counts_over=FLAPPING_SECONDS,
    ),
    AlertRow(
        "NomadNoFailureTolerance", Topic.SERVERS, [Kind.NO_TOLERANCE],
        needs="servers", severities=WARNING, texts=_NO_FAILURE_TOLERANCE_TEXTS, fault=FaultyPart.SERVERS, wait=1200,
        held_by=[NO_LEADER, _ANY_SERVER], can_see=_can_count_voters,
    ),
    AlertRow(
        "NomadVotersMissing", Topic.SERVERS, [Kind.VOTERS_MISSING],
        needs="servers", severities=WARNING, texts=_VOTERS_MISSING_TEXTS, fault=FaultyPart.SERVERS,
        wait=wait_of(Kind.VOTERS_MISSING), wait_at_start=240, begins=_has_had_its_own_wait,
        held_by=[NO_LEADER, _ANY_SERVER],
    ),
    AlertRow(
        "NomadServerFailed", Topic.SERVERS, [Kind.SERVERS_FAILED], _failed_members,
        needs="servers", severities=WARNING, texts=_SERVER_FAILED_TEXTS, fault=FaultyPart.SERVERS,
        wait=wait_of(Kind.SERVERS_FAILED), held_by=[NO_LEADER, _SAME_SERVER], can_see=Context.has_leader,
    ),
    AlertRow(
        "NomadServersNotConverging", Topic.SERVERS, [Kind.GOSSIP_DIVERGES],
        needs="servers", severities=WARNING, texts=_NOT_CONVERGING_TEXTS, fault=FaultyPart.SERVERS,
        wait=wait_of(Kind.GOSSIP_DIVERGES), held_by=[NO_LEADER, _ANY_SERVER],
    ),
    AlertRow(
        "NomadRegionLost", Topic.SERVERS, [Kind.REGION_LOST], _lost_regions,
        needs="servers of another region", severities=WARNING, texts=_REGION_LOST_TEXTS, wait=wait_of(Kind.REGION_LOST),
        wait_at_start=120, can_see=Context.has_leader,
    ),
)
"""The warnings about the servers of a region as a whole."""

OF_SINGLE_SERVERS = (
    AlertRow(
        "NomadLeaderContactLost", Topic.AGENTS, [Kind.AGENT_NOT_READY], one_agent,
        needs="servers", severities=WARNING, texts=_LEADER_CONTACT_LOST_TEXTS, fault=FaultyPart.SERVERS,
        only_if=_lacks_leader_or_vote, begins=_is_confirmed_without_outage, lasts=until_all_clear, held_by=[NO_LEADER],
        can_see=Context.can_see_servers,
    ),
    AlertRow(
        "NomadApplyLag", Topic.AGENTS, [Kind.AGENT_NOT_READY], one_agent,
        needs="servers", severities=WARNING, texts=_APPLY_LAG_TEXTS, fault=FaultyPart.SERVERS, only_if=_lags,
        begins=is_confirmed_without_hanging_leader, lasts=until_all_clear, held_by=[NO_LEADER],
        can_see=Context.can_see_servers,
    ),
    AlertRow(
        "NomadGossipUnhealthy", Topic.AGENTS, [Kind.GOSSIP_UNHEALTHY], one_agent,
        needs="agent", severities=WARNING, texts=_GOSSIP_UNHEALTHY_TEXTS, wait=wait_of(Kind.GOSSIP_UNHEALTHY),
        held_by=[NO_LEADER, _SAME_SERVER], can_see=Context.can_see_servers,
    ),
    AlertRow(
        "NomadGossipEncryptionOff", Topic.AGENTS, [Kind.GOSSIP_UNENCRYPTED], one_agent,
        needs="servers", severities=WARNING, texts=_GOSSIP_UNENCRYPTED_TEXTS, fault=FaultyPart.SERVERS,
        wait=wait_of(Kind.GOSSIP_UNENCRYPTED), can_see=Context.can_see_servers,
    ),
)
"""The warnings about one server that responds."""
# fmt: on
