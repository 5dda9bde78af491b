"""Play a history: take its steps, check the invariants every simulated second, then end the faults."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from tests.simulation import limits
from tests.simulation.actions import end_all_faults, take_step
from tests.simulation.history import History
from tests.simulation.invariants.liveness import Liveness
from tests.simulation.invariants.metrics import check_metrics
from tests.simulation.invariants.readiness import Readiness
from tests.simulation.invariants.recovery import find_no, is_whole
from tests.simulation.invariants.safe_stop import SafeStop
from tests.simulation.invariants.tokens import check_tokens
from tests.simulation.invariants.violation import Violation
from tests.simulation.invariants.votes import Votes
from tests.simulation.scene import Scene

WARM_UP_SECONDS = 20.0
"""How long the exporter monitors the healthy cluster before the first step."""

MIN_STEP_SECONDS = 0.01
"""The time between two steps without a wait, so that each process has a start time of its own."""

HEALING_SECONDS = 120.0
"""How long a cluster may take to become whole. A cluster that has lost most of its disks never does."""


class Outcome(NamedTuple):
    """How a history ended, and after how many simulated seconds."""

    seconds: float
    violation: Violation | None
    has_recovered: bool
    """Whether the cluster became whole again, and every verdict yes."""


def play(history: History) -> Outcome:
    """Return the outcome of a history."""
    return Play(history).run()


class Play:
    """One run of a history. ``report`` receives a line for each step, at the time of the step."""

    def __init__(self, history: History, report: Callable[[str], object] = lambda _: None) -> None:
        self._history = history
        self._report = report
        self.scene = Scene(history)
        self._began = self.scene.now
        self._votes = Votes(self.scene)
        self._safe_stop = SafeStop(self.scene, self._votes)
        self._readiness = Readiness(self.scene)
        self._liveness = Liveness(self.scene)
        self._exporter = self.scene.exporter
        self._may_follow_other_cluster = False
        self._has_seen_other_id = False

    @property
    def seconds(self) -> float:
        """The simulated time since the first exporter started."""
        return self.scene.now - self._began

    def run(self) -> Outcome:
        """Return the outcome of the history. An exception of the exporter is a violation, too."""
        try:
            self._take_steps()
            has_recovered = self._recover()
        except Violation as violation:
            return Outcome(self.seconds, violation, has_recovered=False)
        except Exception as error:  # noqa: BLE001  # It is shrunk and reported like any other failure.
            crash = Violation(f"exception {type(error).__name__}", str(error))
            crash.__cause__ = error
            return Outcome(self.seconds, crash, has_recovered=False)
        finally:
            self.scene.exporter.kill()
        return Outcome(self.seconds, None, has_recovered)

    def _take_steps(self) -> None:
        self._pass(WARM_UP_SECONDS)
        for step in self._history.steps:
            self._report(str(step))
            take_step(self.scene, step)
            self._pass(max(step.wait, MIN_STEP_SECONDS))
            check_metrics(self.scene)
            if not self._may_follow_other_cluster:
                self._safe_stop.check(is_thorough=True)
        self.scene.exporter.get("/")

    def _recover(self) -> bool:
        """End the faults and wait for every verdict to be yes. Return False if the cluster does not become whole."""
        self._report("all faults end")
        end_all_faults(self.scene)
        if self._may_follow_other_cluster or not self._has_working_seed():
            self.scene.restart_exporter()
        datacenter = self.scene.datacenter
        self._pass(limits.OBSERVATION_INTERVAL)
        if not self._pass_until(lambda: is_whole(datacenter), HEALING_SECONDS):
            return False
        self._report("the cluster is whole")
        limit = limits.ALL_IS_YES_AGAIN + (limits.RETURNED_ID_IS_TRUSTED if self._has_seen_other_id else 0)
        if not self._pass_until(lambda: find_no(self.scene) is None, limit):
            raise Violation("no recovery", str(find_no(self.scene)))
        return True

    def _has_working_seed(self) -> bool:
        """Return whether discovery has anyone to ask. If not, the operator has to name a new seed."""
        seeds = self.scene.configuration.seeds
        has_listener = any(isinstance(self.scene.datacenter.listeners(seed), list) for seed in seeds)
        return not seeds or has_listener or bool(self._liveness.known_servers())

    def _pass_until(self, condition: Callable[[], bool], seconds: float) -> bool:
        end = self.scene.now + seconds
        while not condition():
            if self.scene.now >= end:
                return False
            self._pass(limits.OBSERVATION_INTERVAL)
        return True

    def _pass(self, seconds: float) -> None:
        end = self.scene.now + seconds
        self._observe()
        while self.scene.now < end:
            self.scene.exporter.loop.run_until(min(end, self.scene.now + limits.OBSERVATION_INTERVAL))
            self._observe()
            self._check()

    def _observe(self) -> None:
        if self.scene.exporter is not self._exporter:
            self._exporter = self.scene.exporter
            self._liveness = Liveness(self.scene)
            self._may_follow_other_cluster = False
            self._has_seen_other_id = False
        if self.scene.datacenter.misrouted or self.scene.datacenter.lies:
            self._has_seen_other_id = True
        self._votes.observe()
        self._safe_stop.observe()
        self._readiness.observe()
        self._liveness.observe()
        if self._seed_leads_elsewhere_while_no_known_server_answers() or self._unknown_seed_leads_to_other_region():
            self._may_follow_other_cluster = True

    def _seed_leads_elsewhere_while_no_known_server_answers(self) -> bool:
        """Return whether the exporter may take the other cluster for its own, which it then does until a restart."""
        is_misrouted = not self.scene.datacenter.misrouted.isdisjoint(self.scene.configuration.seeds)
        return is_misrouted and not self._liveness.known_servers()

    def _unknown_seed_leads_to_other_region(self) -> bool:
        """Return whether the exporter may take the other cluster for a second region, and rename every agent."""
        datacenter = self.scene.datacenter
        unknown_seeds = set(self.scene.configuration.seeds) - self.scene.exporter.known_addresses
        return datacenter.has_other_region and not datacenter.misrouted.isdisjoint(unknown_seeds)

    def _check(self) -> None:
        check_tokens(self.scene)
        if not self._may_follow_other_cluster:
            self._safe_stop.check(is_thorough=False)
            self._liveness.check()
            self._readiness.check()
            self._votes.check()
