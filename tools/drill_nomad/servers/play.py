"""What an operator does to servers, and the comparison of two exporters with the expected answers."""

from __future__ import annotations

import re
import signal
import time
from collections.abc import Callable, Collection, Sequence, Set
from functools import partial
from typing import Any

from tools.drill_nomad.agents import client_config, server_config
from tools.drill_nomad.alerts.timeline import Timeline
from tools.drill_nomad.cluster import Cluster, DrillError, is_true, version_of
from tools.drill_nomad.network.exporter import Exporter

SETTLE_SECONDS = 240.0
"""How long Nomad, and then the exporter, may take to settle. An alert stays for 90 seconds after its fault."""

WATCH_SECONDS = 75.0
"""For how long right answers must stay right. The leader compares Raft with gossip every minute."""

SAMPLE_SECONDS = 3.0

_NEW_EXPORTER = "new-exporter"


class MissError(Exception):
    """An exporter has not given the expected answers. Each argument is a line about that."""


class Play:
    """A cluster whose servers change, and an exporter that runs all the time.

    A *machine* has an address and a data directory. Its server has the machine's name, unless it was renamed.
    """

    def __init__(self, cluster: Cluster, command: Sequence[str], timeline: Timeline) -> None:
        self.cluster = cluster
        self._command = command
        self._timeline = timeline
        self._names = {machine: machine for machine in cluster.layout.servers}
        """The name of each running server, by its machine."""
        cluster.wait_for("all servers must vote", self._has_settled)
        self.leader = cluster.leader()
        self.followers = [machine for machine in self._names if machine != self.leader]
        self._seed = self.followers[0] if self.followers else self.leader
        """The machine at which discovery starts. A change must not remove it."""
        self._exporter = Exporter(command, cluster, self._seed, "old-exporter", "127.0.0.200")
        cluster.wait_for("the exporter must find no problem", lambda: self._exporter.status() == "ok")

    def start(self, machine: str, *, expect: int, name: str = "", is_client: bool = False) -> None:
        """Start or restart the server of a machine, which may be new, with ``expect`` as its ``bootstrap_expect``."""
        cluster = self.cluster
        if machine in self._names:
            self.stop(machine)
        if machine not in cluster.layout.servers:
            cluster.layout = cluster.layout._replace(servers=[*cluster.layout.servers, machine])
        config = server_config(machine, cluster.layout, cluster.ports)
        if is_client:
            layout = cluster.layout._replace(clients=[machine])
            config |= client_config(machine, layout, cluster.ports, version_of(cluster.folder / "bin/nomad"))
        config["name"] = name or machine
        config["server"]["bootstrap_expect"] = expect
        self._timeline.note(f"start {machine} as {config['name']} with bootstrap_expect = {expect}")
        self._names[machine] = config["name"]
        cluster.start_agent(machine, config)
        ask = partial(cluster.ask_server, machine, "GET", "/v1/status/peers?stale", None, SETTLE_SECONDS)
        cluster.wait_for(f"{machine} must answer", lambda: ask() is not None)

    def stop(self, machine: str, number: signal.Signals = signal.SIGINT) -> None:
        """Stop the server of a machine, by default as systemd does. The server does not leave gossip."""
        self._timeline.note(f"stop {machine} with {number.name}")
        del self._names[machine]
        self.cluster.programs[machine].stop(number)

    def remove(self, name: str) -> None:
        """Remove a stopped server from gossip, as the manual says."""
        self._run(f"nomad server force-leave -prune {name}.global")
        # The other servers go on probing it for up to a minute, and each failed probe raises a health score.
        time.sleep(WATCH_SECONDS)

    def remove_if_listed(self, name: str) -> None:
        """Remove a stopped server from gossip, unless the servers have forgotten it in their restarts."""
        for machine in self._names:
            if any(member["Name"] == f"{name}.global" for member in self._members_known_to(machine)):
                self._run(f"NOMAD_ADDR={self.cluster.url_of(machine)} nomad server force-leave -prune {name}.global")

    def follow_remedy(self, name: str) -> None:
        """Wait until a problem has the command that removes an old name from gossip, and run that command."""
        commands: list[str] = []

        def has_command() -> bool:
            texts = "\n".join(problem.text for problem in self._exporter.problems())
            commands.extend(re.findall(rf"nomad server force-leave -prune \S+ {name}\.global", texts))
            return bool(commands)

        if not self._comes_true(has_command):
            raise MissError(f"no remedy removes {name} from gossip")
        # Gossip can lose the message, so the remedy says to run the command on each server that still lists the name.
        for machine in self._names:
            variable = f"NOMAD_ADDR={self.cluster.url_of(machine)}"
            if any(member["Name"] == f"{name}.global" for member in self._members_known_to(machine)):
                self._run(f"{variable} {commands[0]}")

    def has_failed_member(self) -> bool:
        """Return whether gossip lists a server as failed. Nomad 2 does that for days after it has removed a server."""
        members = (member for machine in self._names for member in self._members_known_to(machine))
        return any(member["Status"] == "failed" for member in members)

    def forbid_stop(self, name: str) -> None:
        """Require that a server stops being safe to stop, and then stays so for ``WATCH_SECONDS``."""

        def may_stop() -> bool:
            is_allowed, _ = self._exporter.ask_to_stop(name)
            return is_allowed

        if not self._comes_true(lambda: not may_stop()) or self._comes_true(may_stop, WATCH_SECONDS):
            raise MissError(f"{name} is called safe to stop")

    def settle(self) -> None:
        """Wait until exactly the running servers vote, and are alive in gossip."""
        if not self._comes_true(lambda: is_true(self._has_settled)):
            raise DrillError(f"Nomad must settle within {SETTLE_SECONDS:g} seconds")
        self._timeline.note("Nomad has settled")

    def expect(self, *, voters: int, problems: Collection[str] = (), dead: Collection[str] = ()) -> None:
        """Let Nomad settle, and require that both exporters soon give these answers, and keep giving them.

        ``voters`` is the number of expected voters. The region lacks each ``dead`` server, so even the new exporter
        must report that server.
        """
        self.settle()
        # The list of problems leaves out a failed member while the cluster itself has a problem.
        if self.has_failed_member() and "no_tolerance" not in problems:
            problems = [*problems, "servers_failed"]
        names = self._names.values()
        expected = {f"expects {voters}", *(f"monitors {name}" for name in (*names, *dead)), *problems}
        if len(names) > 2:  # Two servers need each other.
            expected |= {f"may stop {name}" for name in names}
        if dead:
            expected.add("agent_silent")
        new_exporter = Exporter(self._command, self.cluster, self._seed, _NEW_EXPORTER, "127.0.0.201")
        misses: list[str] = []

        def is_wrong() -> bool:
            misses[:] = _differences("old", self._answers(self._exporter), expected)
            misses.extend(_differences("new", self._answers(new_exporter), expected))
            if not problems:
                misses.extend(f"the old exporter has the alert {alert}" for alert in _alerts(self._exporter))
            return bool(misses)

        if not self._comes_true(lambda: not is_wrong()) or self._comes_true(is_wrong, WATCH_SECONDS):
            raise MissError(*misses)
        self.cluster.programs[_NEW_EXPORTER].stop()

    def _answers(self, exporter: Exporter) -> set[str]:
        """Return what an exporter says: its agents, the expected voters, the allowed stops and its problems."""
        metrics = exporter.metrics()
        agents = re.findall(r'^nomad_agent_up\{agent="(.*?)"', metrics, re.MULTILINE)
        numbers = re.findall(r"^nomad_cluster_voters_expected\{.* (\d+)", metrics, re.MULTILINE)
        answers = {f"monitors {agent}" for agent in agents} | {f"expects {number}" for number in numbers}
        running = [name for name in self._names.values() if name in agents]
        answers |= {f"may stop {name}" for name in running if exporter.ask_to_stop(name)[0]}
        return answers | {problem.kind for problem in exporter.problems()}

    def _run(self, command: str) -> None:
        self._timeline.note(command)
        self.cluster.shell(command)

    def _has_settled(self) -> bool:
        running = {f"{name}.global" for name in self._names.values()}
        peers = self.cluster.get("/v1/operator/raft/configuration")["Servers"]
        members = self.cluster.get("/v1/agent/members")["Members"]
        voters = {peer["Node"] for peer in peers if peer["Voter"]}
        present = {member["Name"] for member in members if member["Status"] not in ("failed", "left")}
        return running == voters == present

    def _members_known_to(self, machine: str) -> Any:
        return self.cluster.ask_server(machine, "GET", "/v1/agent/members", None, SETTLE_SECONDS)["Members"]

    def _comes_true(self, condition: Callable[[], bool], seconds: float = SETTLE_SECONDS) -> bool:
        """Return whether a condition holds at some time within ``seconds``. Meanwhile, keep the timeline."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            self.cluster.check_programs()
            self._timeline.sample(
                answer=partial(self._answers, self._exporter),
                alert=partial(_alerts, self._exporter),
                problem=lambda: {problem.text for problem in self._exporter.problems()},
            )
            if condition():
                return True
            time.sleep(SAMPLE_SECONDS)
        return False


def _alerts(exporter: Exporter) -> set[str]:
    """Return the names of the alerts that are due."""
    pattern = r'^nomad_alert_due_timestamp_seconds\{.*\balert="(\w+)".*\} [1-9]'
    return set(re.findall(pattern, exporter.metrics(), re.MULTILINE))


def _differences(exporter: str, answers: Set[str], expected: Set[str]) -> list[str]:
    lines = [f"the {exporter} exporter does not say: {answer}" for answer in sorted(expected - answers)]
    return lines + [f"the {exporter} exporter says: {answer}" for answer in sorted(answers - expected)]
