"""The facts about a machine, which the status page shows if this is the only machine or the only agent on it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from nomad_exporter.agents.chains import chain_of_agent, chain_of_proxy
from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.ready import apply_lag
from nomad_exporter.agents.judge.verdict import humanize
from nomad_exporter.agents.nomad_names import nomad_name
from nomad_exporter.agents.replication import stored_index
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.certificates import Chain
from nomad_exporter.base.clock import Instant
from nomad_exporter.nodes.judge.texts import describe_node
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.problems.situation.expiry import has_unseen_certificate
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.status.machines import ListedNode, Machine
from nomad_exporter.web.status.words import age_text, span_text, time_text

Stats = Mapping[str, Mapping[str, str]]
"""Texts by their label, under the title of their group."""

_STAT_PATHS: Stats = {
    "Raft": {
        "State": "raft.state",
        "Term": "raft.term",
        "Last log index": "raft.last_log_index",
        "Commit index": "raft.commit_index",
        "Applied index": "raft.applied_index",
        "Peers": "raft.num_peers",
    },
    "Serf": {
        "Members": "serf.members",
        "Failed": "serf.failed",
        "Left": "serf.left",
        "Health score (0 is best)": "serf.health_score",
    },
    "Client": {"Allocations": "client.num_allocations", "Known servers": "client.known_servers"},
    "Runtime": {"Goroutines": "runtime.goroutines", "CPUs": "runtime.cpu_count", "Go version": "runtime.version"},
}


class MachineFacts(NamedTuple):
    """What the exporter knows about a machine, by label, and the values that its agent reports."""

    general: Mapping[str, str]
    stats: Stats


def machine_facts(app_state: AppState, machine: Machine, now: Instant) -> MachineFacts:
    """Return the known facts about a machine."""
    stats: Stats = {}
    if machine.agent:
        stats = agent_stats(machine.agent.snapshot, now, app_state.thresholds.max_age)
        facts = dict(agent_facts(machine.agent.snapshot, _find_leader(app_state, machine.agent), now))
    else:
        facts = {"Agent": "The exporter does not poll this client, and knows only what the servers report."}
    if machine.node:
        facts = {**facts, **_node_facts(machine.node)}
    return MachineFacts(facts, stats)


def _find_leader(app_state: AppState, judged_agent: JudgedAgent) -> Snapshot | None:
    """Return the leader of an agent's region, or None if the leader is unknown or not monitored."""
    quorum = judged_agent.quorum_state
    if quorum is None or quorum.elected is None:
        return None
    entry = app_state.store.get(quorum.elected.agent, judged_agent.snapshot.agent.cluster)
    return entry.snapshot if entry else None


def _node_facts(listed: ListedNode) -> Mapping[str, str]:
    judged = listed.judged
    node = judged.node
    drivers = [driver.name if driver.is_healthy else f"{driver.name} (unhealthy)" for driver in judged.drivers]
    facts = {
        "Node, out of date" if listed.is_outdated else "Node": describe_node(judged),
        "Node ID": node.id,
        "Datacenter": node.datacenter,
        "Node pool": node.pool,
        "Node class": node.node_class,
        "Task drivers": ", ".join(drivers),
    }
    return {label: text for label, text in facts.items() if text}


def agent_facts(snapshot: Snapshot, leader: Snapshot | None, now: Instant) -> Mapping[str, str]:
    """Return the known facts about an agent, by label.

    ``leader`` is the leader of the agent's region, or None if that server is not monitored.
    """
    answer = snapshot[SELF].answer
    facts = {
        "Name in Nomad": nomad_name(snapshot),
        "Address": str(snapshot.agent.address),
        "Cluster": RegionKey(snapshot.agent.cluster, snapshot.known_region).place,
    }
    if answer:
        facts["Version"] = answer.version
    # These values describe a single moment, so they are no longer shown once a poll has failed.
    if answer and not snapshot[SELF].failure:
        facts["Last contact with the leader"] = _last_contact(answer)
        facts["Entries to apply"] = _entries_to_apply(answer)
        facts["Last heartbeat"] = _last_heartbeat(answer)
    if leader:
        facts["Entries behind the leader"] = _entries_behind(snapshot, leader)
    for owner, chain in (("Agent", chain_of_agent(snapshot)), ("Proxy", chain_of_proxy(snapshot))):
        if chain:
            facts[f"{owner}'s certificate"] = _expiry(chain[0].expires, now)
            facts[f"{owner}'s CA"] = _first_ca_to_expire(chain, now)
    if has_unseen_certificate(snapshot):
        facts["Agent's certificate for RPC"] = "not monitored, because the exporter does not see it"
    facts["Exporter's certificate"] = _expiry(snapshot.certificates.own_expiry, now)
    if snapshot.token:
        facts["Exporter's token"] = _expiry(snapshot.token.expires, now)
    facts["Newest answers"] = _newest_answers(snapshot, now)
    if snapshot.rest:
        facts["Polls"] = "less often than those of a server, while the client is healthy and no probe asks about it"
    return {label: text for label, text in facts.items() if text}


def _last_contact(answer: AgentSelf) -> str:
    seconds = answer.numbers.get("raft.last_contact")
    if seconds is None or answer.is_leader:
        return ""
    return f"{humanize(seconds)} ago"


def _entries_to_apply(answer: AgentSelf) -> str:
    lag = apply_lag(answer)
    return "" if lag is None else str(lag)


def _last_heartbeat(answer: AgentSelf) -> str:
    seconds = answer.numbers.get("client.last_heartbeat")
    if seconds is None:
        return ""
    text = f"{humanize(seconds)} ago"
    ttl = answer.numbers.get("client.heartbeat_ttl")
    if ttl:
        text += f", TTL {humanize(ttl)}"
    return text


def _entries_behind(snapshot: Snapshot, leader: Snapshot) -> str:
    """Return how many committed entries a follower lacks, or an empty text if that is unknown.

    Only entries that the leader had committed a second before the poll count, because replication takes time.
    """
    answer = snapshot[SELF].answer
    reading = snapshot[SELF].last
    if answer is None or answer.is_leader:
        return ""
    if reading is None or reading.outcome is not answer:  # The newest poll has failed, so the answer is outdated.
        return ""
    committed = leader.committed_before(reading.began, answer)
    stored = stored_index(answer)
    if committed is None or stored is None:
        return ""
    return str(max(0, int(committed - stored)))


def _first_ca_to_expire(chain: Chain, now: Instant) -> str:
    ca = min(chain[1:], key=lambda each: each.expires, default=None)
    return f'"{ca.name}" {_expiry(ca.expires, now)}' if ca else ""


def _expiry(expires_at: float | None, now: Instant) -> str:
    if expires_at is None:
        return ""
    seconds_left = expires_at - now.wall
    if seconds_left > 0:
        return f"expires {time_text(expires_at)}, in {span_text(seconds_left)}"
    return f"expired {time_text(expires_at)}"


def _newest_answers(snapshot: Snapshot, now: Instant) -> str:
    """List the sources, each with the age of its newest answer."""
    parts = []
    for state in snapshot.source_states:
        if not state.last and state.source.role is not None:  # The agent may not have the role that the source needs.
            continue
        if state.answered:
            parts.append(f"{state.source.name} {age_text(now.since(state.answered))} ago")
        else:
            parts.append(f"{state.source.name} never")
    return ", ".join(parts)


def agent_stats(snapshot: Snapshot, now: Instant, max_age: float) -> Stats:
    """Return the values that an agent reports. Return none if its newest poll has failed, or is too old."""
    state = snapshot[SELF]
    if state.answer is None or state.failure or state.age_without_rest(now) > max_age:
        return {}
    groups = {title: _read_group(state.answer, paths) for title, paths in _STAT_PATHS.items()}
    return {title: values for title, values in groups.items() if values}


def _read_group(answer: AgentSelf, paths: Mapping[str, str]) -> Mapping[str, str]:
    values = {}
    for label, path in paths.items():
        if path in answer.numbers:
            values[label] = f"{answer.numbers[path]:,}"
        elif answer.texts.get(path):
            values[label] = answer.texts[path].replace(",", ", ")  # A list can then wrap.
    return values
