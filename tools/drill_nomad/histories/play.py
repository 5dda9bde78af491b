"""Play one history, judge each look at it, and tell what has happened."""

from __future__ import annotations

import contextlib
import itertools
import time
from collections.abc import Iterator, Sequence
from math import inf
from typing import Any

import requests

from tools.drill_nomad.cluster import DrillError
from tools.drill_nomad.histories.actions import ACTIONS, Subject
from tools.drill_nomad.histories.assertions import DEMANDS, HEALTHY_SECONDS, Answer, Garbage, Look, Record
from tools.drill_nomad.histories.generate import History
from tools.drill_nomad.histories.shapes import job_spec
from tools.drill_nomad.histories.truth import Order, seconds_in_full
from tools.drill_nomad.histories.world import World
from tools.drill_nomad.specs import Spec
from tools.drill_nomad.steps import Stage
from tools.drill_nomad.tally import Assertion, Tally

SETTLE_SECONDS = 150
"""For how long a job is watched after its last step. A job that then serves in full is watched for longer."""


class Play:
    """A history on its way. One thread performs the steps, and another thread adds the looks."""

    def __init__(self, history: History, stage: Stage) -> None:
        self.history = history
        self.stage = stage
        self.world = World(history.shape)
        self.tally = Tally(DEMANDS)
        self.done: set[str] = set()
        """The actions that Nomad has accepted."""
        self._looks: list[Look] = []
        self._notes: list[tuple[float, str]] = []
        self._last_step = inf
        self._spec_index: int | None = None
        self._specified = Order(0, 0, {})
        self._records: dict[Garbage, set[str]] = {}
        self._collected: set[Garbage] = set()

    def perform(self, desk_port: int) -> None:
        """Take the steps. Skip those that are not possible, such as the promotion of an unhealthy canary."""
        spec = job_spec(self.history.shape, self.history.job, desk_port)
        subject = Subject(self.stage, self.world, spec, itertools.count(1))
        for pause, command in self.history.steps:
            self.stage.pause(pause)
            self.note(f"step     {command}")
            action, *arguments = command.split()
            try:
                ACTIONS[action](subject, *arguments)
                self.done.add(action)
            except (DrillError, requests.Timeout) as error:  # Nomad answers a restart only after the shutdown delay.
                if action == "submit":
                    raise
                self.note(f"         {error}")
        self._last_step = time.monotonic()

    def note(self, text: str) -> None:
        """Add a line to the story."""
        self._notes.append((time.monotonic(), text))

    def read_order(self, spec_index: int | None, allocations: Sequence[Spec], absent_clients: set[str]) -> None:
        """Record what the job should do now. ``spec_index`` is None if Nomad does not have the job."""
        if spec_index != self._spec_index:
            self._spec_index = spec_index
            self._specified = self._read_specification()
        order = self._specified
        if order.clients:
            order = order._replace(clients=order.clients - absent_clients - self.world.unfit_clients)
        serving = frozenset(server.allocation for server in self.world.truths[-1].servers)
        unwanted = {
            each["ID"].partition("-")[0]
            for each in allocations
            if each["DesiredStatus"] != "run" or each["JobVersion"] < order.version
        }
        self.world.set_order(order._replace(unwanted=serving & unwanted))

    def _read_specification(self) -> Order:
        """Return what the newest version asks for. The steps do not tell, because Nomad can revert a job."""
        try:
            job, *older = self.stage.cluster.get(self.stage.path("/versions"))["Versions"]
        except DrillError:  # Nomad has collected the job as garbage.
            return Order(0, 0, {})
        shape = self.history.shape
        counts = {}
        if not shape.is_short and not job["Stop"]:
            counts = {group["Name"]: group["Count"] for group in job["TaskGroups"] if group["Count"]}
        clients = frozenset(job["Constraints"][0]["RTarget"].split(",")) if shape.kind == "system" else None
        # Only an automatic revert keeps the time of the version that it copies.
        is_rollback = bool(older) and job["SubmitTime"] < older[0]["SubmitTime"]
        return Order(job["Version"], int(job["Meta"]["release"]), counts, clients, is_rollback)

    def track(self, kind: Garbage, records: Sequence[Spec]) -> None:
        """Take note of the job's records of one kind that Nomad lists now."""
        listed = {record["ID"] for record in records}
        if self._records.get(kind, set()) - listed:
            self._collected.add(kind)
            self.note(f"cluster  {kind.value} is collected")
        self._records[kind] = listed

    def judge(self, look: Look) -> list[Assertion[Record]]:
        """Add a look, and return the assertions that the history violates for the first time."""
        self._looks.append(look)
        record = Record(self.history.shape, self.world.truths, self._looks, self._collected, self.world.processes)
        found = self.tally.judge(record)
        for assertion in found:
            self.note(f"VIOLATES {assertion.__name__}")
        return found

    def is_over(self, now: float) -> bool:
        """Return whether the job has settled, and is not on its way to five healthy minutes."""
        settled = self._last_step + SETTLE_SECONDS
        in_full = seconds_in_full(self.world.truths, now)
        return now - in_full > settled or (now > settled and in_full > HEALTHY_SECONDS)

    def story(self) -> str:
        """Return the shape, and in their order the steps, the truths and the changes of the answers."""
        first, *truths = self.world.truths
        events = [*self._notes, *((truth.at, f"truth    {truth}") for truth in truths), *self._answers()]
        lines = [f"{at - first.at:5.0f}s  {text}" for at, text in sorted(events, key=lambda event: event[0])]
        return "\n".join([f"History {self.history.number}: {self.history.shape}", *lines, ""])

    def evidence(self) -> dict[str, Any]:
        """Return Nomad's present answers about the job, by their path."""
        rests = ("", "/summary", "/scale", "/versions", "/deployments", "/evaluations", "/allocations")
        paths = [*map(self.stage.path, rests), f"/v1/jobs?prefix={self.history.job}/"]
        paths += [self.stage.node_path("", client) for client in self.stage.clients]
        paths += [f"/v1/client/allocation/{each['ID']}/checks" for each in self.stage.allocations()]
        answers = {}
        for path in paths:
            with contextlib.suppress(DrillError):  # A client can have forgotten an allocation.
                answers[path] = self.stage.cluster.get(path)
        return answers

    def _answers(self) -> Iterator[tuple[float, str]]:
        running: Answer | None = None
        fresh: Answer | None = None
        for look in self._looks:
            if look.running != running:
                yield look.at, f"running  {look.running}"
            if look.fresh and (fresh is None or look.fresh.gist != fresh.gist):
                yield look.at, f"fresh    {'the same' if look.fresh.gist == look.running.gist else look.fresh}"
            running = look.running
            fresh = look.fresh
