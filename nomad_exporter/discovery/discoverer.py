"""Discovery in a running exporter: a job for each cluster, its newest result, and the log of what changed."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Iterable, Mapping
from contextlib import closing
from functools import partial
from typing import Any

from nomad_exporter import logs
from nomad_exporter.clock import Clock
from nomad_exporter.discovery.cluster import Discovery, by_cluster, with_seeds
from nomad_exporter.discovery.refresh import refresh
from nomad_exporter.discovery.round import Round
from nomad_exporter.discovery.trust import REFUSALS, Seed
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.credentials import SharedCredentials
from nomad_exporter.nomad.failures import failure_remedy
from nomad_exporter.nomad.sockets import Network, Waiting
from nomad_exporter.nomad.transport import Transport
from nomad_exporter.polling.poller import JobOutcome
from nomad_exporter.polling.store import Store
from nomad_exporter.polling.timetable import PollJob
from nomad_exporter.verdicts.changes import name_agents

ROUND_SECONDS = 30.0
"""The timeout of one round."""

RETRY_SECONDS = 5.0
"""The longest interval while a region has no leader, or has never answered: a new cluster is found as it forms."""

_log = logs.get_logger(__name__)


class Discoverer:
    """The newest discovery of each cluster. Safe for threads.

    ``on_round`` is called after each round. A round runs in the context ``waiting``, so that polls go on beside it.
    ``transport`` makes the transport to an agent that a round asks.
    """

    def __init__(
        self,
        store: Store[Any],
        *,
        clock: Clock,
        transport: Callable[[Agent, SharedCredentials, Network], Transport],
        waiting: Waiting,
        on_round: Callable[[], object],
    ) -> None:
        self._clock = clock
        self._transport = transport
        self._store, self._waiting, self._on_round = store, waiting, on_round
        self._credentials, self._network = SharedCredentials(), Network()
        self._lock = threading.Lock()
        self._discoveries: dict[str, Discovery] = {}

    def configure(self, seeds: Iterable[Seed]) -> tuple[Discovery, ...]:
        """Replace the seeds, and return the newest discoveries."""
        with self._lock:
            before, self._discoveries = self._discoveries, {}
            for cluster, own in by_cluster(seeds).items():
                known = before.get(cluster)
                self._discoveries[cluster] = known if known and known.seeds == own else with_seeds(known, own)
            return tuple(self._discoveries.values())

    def job(self, discovery: Discovery, interval: float, timeout: float) -> PollJob:
        """Return the job that refreshes a discovery; ``timeout`` is that of one request."""
        has_leaders = all(region.inventory.has_leader for region in discovery.regions.values())
        return PollJob(
            # Other seeds are another job, which runs at once.
            f"discovery of {discovery.cluster} {hash(discovery.seeds)}",
            interval if has_leaders else min(interval, RETRY_SECONDS),
            partial(self._run, discovery.cluster, interval, timeout),
            target=(interval, timeout),
        )

    def _run(self, cluster: str, interval: float, timeout: float, _: float) -> JobOutcome:
        with self._lock:
            before = self._discoveries.get(cluster)
        if before is None:
            return JobOutcome.COMPLETED
        snapshots = (entry.snapshot for entry in self._store.entries())
        means = Round(
            connect=lambda agent: closing(self._transport(agent, self._credentials, self._network)),
            clock=self._clock,
            timeout=timeout,
            deadline=self._clock() + ROUND_SECONDS,
            polled=[each for each in snapshots if each.agent.cluster == cluster and not each.agent.is_client],
            max_age=interval,
        )
        with self._waiting():
            after = refresh(before, means)
        with self._lock:
            # After a reload, the result is that of rules that no longer apply.
            if self._discoveries.get(cluster) is before:
                self._discoveries[cluster] = after
        self._on_round()
        return JobOutcome.COMPLETED


def log_discoveries(before: Iterable[Discovery], after: Iterable[Discovery]) -> None:
    """Log what changed between the discoveries: one line for each kind of change in a cluster."""
    known = {discovery.cluster: discovery for discovery in before}
    for new in after:
        old, about = known.get(new.cluster, Discovery(new.seeds)), {"nomad_cluster": new.cluster}
        if (failure := new.failure) and (not old.failure or old.failure.reason is not failure.reason):
            fields = {"reason": failure.reason, "detail": failure.detail, "remedy": failure_remedy(failure)}
            _write(logging.WARNING, "discovery failed", about, fields)
        if old.failure and not failure and all(region.succeeded for region in new.regions.values()):
            _write(logging.INFO, "discovery recovered", about)
        had, has = ({agent.name for agent in each.agents} for each in (old, new))
        for message, names in (("agents found", has - had), ("agents gone", had - has)):
            if names:
                _write(logging.INFO, message, about, name_agents(sorted(names)))
        was, is_now = ({(found.name, refusal) for found, refusal in each.refused} for each in (old, new))
        for refusal, remedy in REFUSALS.items():
            if refused := sorted(name for name, reason in is_now - was if reason is refusal):
                _write(
                    logging.WARNING,
                    "agents refused",
                    about,
                    name_agents(refused),
                    {"reason": refusal, "remedy": remedy},
                )


def _write(level: int, message: str, *fields: Mapping[str, Any]) -> None:
    _log.log(level, message, **{name: value for each in fields for name, value in each.items()})
