"""The facts that fill the placeholders in the texts of an alert."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from urllib.parse import urlencode

from nomad_exporter.agents.judge.quorum.remedies import absent_voters
from nomad_exporter.agents.judge.server_health import is_unresponsive
from nomad_exporter.base.text import format_count, format_list, truncate
from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.nodes.judge.conditions import MAINTENANCE, MISSING, RUNNING
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.output.reports.remedy import nomad_command
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.finders.nodes import count_nodes
from nomad_exporter.problems.kinds import MISSING_NODES, Kind
from nomad_exporter.problems.problem import MAX_NAME_LENGTH, ExportedProblem, Problem

TEMPLATES_STOP = (
    "After five minutes without any server, tasks stop if their templates read Nomad variables or services."
)
"""The deadline for whoever is on call. Clients give up on a template after twelve retries, which take 304 seconds."""

_USUAL_OUTAGE_REMEDY = (
    "Restart no server that responds on its own machine. First look: `nomad server members` on each server's machine. "
    "If one shows a leader, check only the network and the disks. "
    "Otherwise start the servers that are down, and restart those that hang."
)


@dataclass(frozen=True, slots=True)
class AlertFacts:
    """What is known about one alert. ``str.format_map`` reads only the properties that a text names."""

    labels: Mapping[str, str]
    problems: Sequence[Problem]
    """One problem for each part of the alert, such as each client with an unhealthy driver."""

    exported: ExportedProblem | None
    """The words of the first problem. An implied problem has none."""

    context: Context

    def __getitem__(self, name: str) -> str:
        return str(getattr(self, name))

    # The subject.

    @property
    def cluster(self) -> str:
        return self.labels["nomad_cluster"]

    @property
    def region(self) -> str:
        return self.labels.get("nomad_region", UNKNOWN_REGION)

    @property
    def region_key(self) -> RegionKey:
        return RegionKey(self.cluster, self.region)

    @property
    def place(self) -> str:
        return self.region_key.place

    @property
    def name(self) -> str:
        """Nomad's name for the agent, if it is known."""
        return self.labels.get("member") or self.labels.get("agent", "")

    @property
    def names(self) -> str:
        return _list_names(problem.name for problem in self.problems)

    @property
    def client_count(self) -> str:
        return format_count(len(self.problems), "client")

    @property
    def server(self) -> str:
        """The word before the name of a server."""
        return "Server " if self.labels.get("nomad_fault") == FaultyPart.SERVERS else ""

    @property
    def driver(self) -> str:
        return self.labels.get("driver", "")

    @property
    def reason(self) -> str:
        return self.labels["reason"]

    # The words of the problem.

    @property
    def summary(self) -> str:
        if self.exported:
            return self.exported.summary
        return f"{self.problems[0].name or 'Cluster'} in {self.place} has the problem {self.problems[0].kind.label}."

    @property
    def remedy(self) -> str:
        remedy = self.exported.remedy if self.exported else self.problems[0].remedy
        return str(remedy or "")

    @property
    def details(self) -> str:
        return self.problems[0].details

    # Commands.

    @property
    def curl_status(self) -> str:
        return self.context.curl("/")

    @property
    def curl_quorum(self) -> str:
        query = urlencode({"cluster": self.cluster, "agent": self.labels["agent"]})
        return self.context.curl(f"/health/quorum?{query}")

    @property
    def curl_silent_clients(self) -> str:
        return self.context.curl("/?role=client&state=not_live")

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
    def node_status(self) -> str:
        return nomad_command("node status", region=self.region)

    # Servers.

    @property
    def not_responding(self) -> str:
        """A sentence with a space at its end, or nothing if all servers respond."""
        silent = self.context.present(self.region_key, Kind.AGENT_SILENT)
        names = _list_names(problem.about.member or problem.name for problem in silent)
        return f"Not responding: {names}. " if names else ""

    @property
    def voters_to_bring_back(self) -> str:
        """A sentence about the servers whose return restores the quorum, or else about all silent servers."""
        quorum = self.context.clusters[self.region_key].quorum
        if quorum is None or quorum.has_single_server or quorum.moved or not absent_voters(quorum):
            return self.not_responding
        return f"Bring back {_list_names(quorum.names[voter] for voter in absent_voters(quorum))}. "

    @property
    def deadline_of_templates(self) -> str:
        """A sentence if no server responds. Otherwise nothing, because one server is enough for a template."""
        servers = self.context.servers_of(self.region_key)
        return TEMPLATES_STOP if all(map(is_unresponsive, servers)) else ""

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

    # Polls and discovery.

    @property
    def failed_polls(self) -> str:
        if self.reason == FailureReason.CONNECTION_LIMIT:
            return (
                f"The exporter's address has reached http_max_conns_per_client in {self.place}, so its requests fail."
            )
        agents = format_count(len(self.problems), "agent")
        return f"Polls of {agents} of {self.place} fail with the reason {self.reason}."

    @property
    def refused_count(self) -> int:
        refusals = self.context.discoveries[self.cluster].regions[self.region].refusals
        return sum(refusal == self.reason for refusal in refusals)

    # Clients and jobs.

    @property
    def missing_share(self) -> str:
        """Words such as "3 of 4". Only a current list of nodes gives numbers."""
        nodes = self.context.nodes_of(self.region_key)
        if nodes is None or not self.context.can_see_nodes(self.region_key):
            return "Many"
        missing = len({problem.name for problem in self.context.present(self.region_key, *MISSING_NODES)})
        return f"{missing} of {max(missing, count_nodes(nodes, [*MISSING, *RUNNING]))}"

    @property
    def missing_clients(self) -> str:
        problems = self.context.present(self.region_key, *MISSING_NODES)
        if not self.context.can_see_nodes(self.region_key):
            others = self.context.present(self.region_key, Kind.CLIENT_SILENT, Kind.AGENT_NOT_READY, Kind.AGENT_UNKNOWN)
            problems += [problem for problem in others if problem.about.is_only_client or problem.about.node_id]
        return _list_names(problem.name for problem in problems)

    @property
    def maintenance_share(self) -> str:
        nodes = self.context.nodes_of(self.region_key)
        if nodes is None:
            return "At least half"
        return f"{count_nodes(nodes, MAINTENANCE) / count_nodes(nodes, RUNNING):.0%}"

    @property
    def clients_in_maintenance(self) -> str:
        problems = self.context.present(self.region_key, Kind.NODE_INELIGIBLE, Kind.NODE_DRAINING)
        return _list_names(problem.name for problem in problems)

    @property
    def gap_in_jobs(self) -> str:
        """The end of a sentence, with the reason of a failed request. A sentence about unknown checks may follow."""
        reasons = [each.reason for each in self.context.present(self.region_key, Kind.JOBS_INCOMPLETE) if each.reason]
        end = f": {reasons[0]}." if reasons else "."
        checks = [self.context.words_of(each) for each in self.context.present(self.region_key, Kind.CHECKS_UNKNOWN)]
        return " ".join([end, *(words.summary for words in checks if words)])


def _list_names(names: Iterable[str]) -> str:
    return format_list([truncate(name, MAX_NAME_LENGTH) for name in sorted(set(names))])
