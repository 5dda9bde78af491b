"""What Nomad tells without a token: the regions of each cluster, and whether the cluster has ACLs.

A cluster with ACLs needs more than the user may have set: files for its tokens, and an allowed network.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from urllib.parse import quote_plus

from nomad_exporter.base.clock import now
from nomad_exporter.config.model import Config
from nomad_exporter.discovery.cluster import by_cluster
from nomad_exporter.discovery.round import DiscoveryError, RoundContext
from nomad_exporter.discovery.seeds import ask_first_that_fits, tls_attempts
from nomad_exporter.discovery.trust import Seed, needs_allow, required_server_name
from nomad_exporter.nomad.agent import Agent, Credentials, Tls
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources.regions import REGIONS

MAX_THREADS = 32

TIMEOUTS = 3
"""How long the whole survey may take, as a multiple of ``--poll.timeout``."""

SUGGESTED_TOKEN_FILE = Path("nomad-token")
"""Where the token goes if flags or variables configure the cluster, and name no token file."""

SUGGESTED_JOBS_TOKEN_FILE = Path("nomad-jobs-token")
"""Where the jobs token goes in the same case."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SurveyedAgent:
    """What one agent has told, or why it could not be asked."""

    regions: tuple[str, ...] = ()
    has_acls: bool | None = None
    """None if that is not known."""
    failure: Failure | None = None
    own_tls: Tls | None = None
    """The TLS settings that have worked, if the certificate lacks the names that discovered agents must have."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Cluster:
    """A configured cluster, and what its agents have told."""

    name: str
    seeds: Sequence[Seed]
    listed: Sequence[Agent]
    surveyed: Mapping[Agent, SurveyedAgent]
    """What each seed's agent has told. In a cluster without seeds, the first listed agent is asked."""
    are_jobs_read: bool = False
    """Whether the settings make the exporter read the jobs of this cluster."""

    @property
    def agents(self) -> list[Agent]:
        """The agents of the seeds, and the listed agents."""
        return [*(seed.agent for seed in self.seeds), *self.listed]

    @property
    def has_acls(self) -> bool | None:
        """Whether the cluster has ACLs. None if no agent has told."""
        answers = [each.has_acls for each in self.surveyed.values() if each.has_acls is not None]
        if not answers:
            return None
        return any(answers)

    @property
    def may_have_acls(self) -> bool:
        """Whether the cluster has ACLs, or it is not known."""
        return self.has_acls is not False


def survey_clusters(config: Config) -> list[Cluster]:
    """Ask all clusters at the same time, and return them sorted by name. A failure becomes a part of the result."""
    seeds = by_cluster(config.seeds)
    listed: dict[str, list[Agent]] = defaultdict(list)
    for agent in config.agents:
        # With --nomad.agent-name, the seed is also a listed agent. It needs no scrape job of its own.
        if agent.name != config.own_agent:
            listed[agent.cluster].append(agent)
    names = sorted({*seeds, *listed})

    attempts = {seed.agent: tls_attempts(seed, None) for seed in config.seeds}
    for name in names:
        if name not in seeds:
            first_agent = listed[name][0]
            attempts[first_agent] = [first_agent]
    ask = partial(_ask, _context_without_tokens(config.poll.timeout))
    surveyed: dict[str, dict[Agent, SurveyedAgent]] = defaultdict(dict)
    are_seeds = [agent.cluster in seeds for agent in attempts]
    with ThreadPoolExecutor(MAX_THREADS) as threads:
        for agent, surveyed_agent in zip(attempts, threads.map(ask, attempts.values(), are_seeds), strict=True):
            surveyed[agent.cluster][agent] = surveyed_agent
    return [
        Cluster(
            name=name,
            seeds=seeds.get(name, ()),
            listed=listed[name],
            surveyed=surveyed[name],
            are_jobs_read=name in config.jobs.clusters,
        )
        for name in names
    ]


def _context_without_tokens(timeout: float) -> RoundContext:
    """Return a context whose requests carry no ACL token, because the token file may not exist yet."""
    files = SharedCredentials()
    network = Network()

    def connect(agent: Agent) -> closing[Transport]:
        credentials = agent.credentials.without_tokens()
        return closing(Transport(replace(agent, credentials=credentials), files, network))

    return RoundContext(connect=connect, clock=now, timeout=timeout, deadline=now() + TIMEOUTS * timeout)


def _ask(context: RoundContext, attempts: Sequence[Agent], is_seed: bool) -> SurveyedAgent:
    """Ask one agent. ``attempts`` has the agent once for each TLS server name to try."""
    try:
        agent, regions = ask_first_that_fits(attempts, REGIONS, context)
    except DiscoveryError as error:
        return SurveyedAgent(failure=error.failure)
    has_acls = _ask_for_acls(agent, context)
    own_tls = agent.tls if is_seed and _lacks_required_name(agent, regions.names, context) else None
    return SurveyedAgent(regions=regions.names, has_acls=has_acls, own_tls=own_tls)


def _ask_for_acls(agent: Agent, context: RoundContext) -> bool | None:
    answer = context.identify(agent)
    if not isinstance(answer, Failure):
        return answer.acl_enabled
    if answer.reason is FailureReason.UNAUTHORIZED:
        return True
    return None


def _lacks_required_name(agent: Agent, regions: Sequence[str], context: RoundContext) -> bool:
    """Return whether the agent's certificate has none of the names that discovery requires in these ``regions``."""
    names = dict.fromkeys(required_server_name(Seed(agent), role, region) for region in regions for role in Role)
    if agent.address.scheme != "https" or not names or agent.tls.server_name in names:
        return False
    attempts = [replace(agent, tls=replace(agent.tls, server_name=name)) for name in names]
    try:
        ask_first_that_fits(attempts, REGIONS, context)
    except DiscoveryError as error:
        return error.failure.reason is FailureReason.TLS
    return False


def suggest_token_files(cluster: Cluster, *, is_listed_in_file: bool) -> dict[str, Path]:
    """Return a file for each token that the cluster may need and has no file for, by its key in the configuration."""
    if not cluster.may_have_acls:
        return {}
    credentials = [agent.credentials for agent in cluster.agents]
    suggested = {}
    if not all(each.token_file for each in credentials):
        suggested["token_file"] = SUGGESTED_TOKEN_FILE
    if cluster.are_jobs_read and not any(each.jobs_token_file for each in credentials):
        suggested["jobs_token_file"] = SUGGESTED_JOBS_TOKEN_FILE
    if not is_listed_in_file:
        return suggested
    # Each cluster gets files of its own. They are absolute, because the configuration may be in another directory.
    return {key: Path.cwd() / f"{file}-{quote_plus(cluster.name)}" for key, file in suggested.items()}


def would_need_allow(cluster: Cluster) -> bool:
    """Return whether a seed names no network, although it needs one as soon as it has a token."""
    for seed in cluster.seeds:
        agent = replace(seed.agent, credentials=Credentials(token_file=SUGGESTED_TOKEN_FILE))
        if not seed.allow and needs_allow(replace(seed, agent=agent), agent.address):
            return True
    return False
