"""The scrape jobs for Nomad's own telemetry.

Prometheus has one set of TLS settings for each scrape job. So agents share a scrape job only if they share these
settings, including the name in their certificates. Each agent belongs to one scrape job.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from nomad_exporter.cli.init.survey import Cluster
from nomad_exporter.discovery.seeds import DEFAULT_REGION
from nomad_exporter.discovery.targets import is_scraped_at_polled_address
from nomad_exporter.discovery.trust import Seed, required_server_name
from nomad_exporter.nomad.agent import Agent, Tls
from nomad_exporter.nomad.models import Role

_CERTIFICATE_NAME = re.compile(r"(?:server|client)\.(?P<region>.+)\.nomad")


@dataclass(frozen=True, slots=True, kw_only=True)
class ScrapeJob:
    """A selection of the targets of ``/sd``, and their TLS settings. A field that is empty selects all targets."""

    name: str
    tls: Tls | None = None
    cluster: str = ""
    role: str = ""
    region: str = ""
    only_agents: tuple[str, ...] = ()
    except_agents: tuple[str, ...] = ()
    only_addresses: tuple[str, ...] = ()
    except_addresses: tuple[str, ...] = ()


def plan_scrape_jobs(clusters: Sequence[Cluster]) -> list[ScrapeJob]:
    """Return the scrape jobs for all agents of the ``clusters``."""
    if len(clusters) == 1:
        return list(_jobs_of(clusters[0]))
    # /sd fails while a selected cluster is not discovered. With scrape jobs of its own, no cluster holds up another.
    jobs = []
    for cluster in clusters:
        for job in _jobs_of(cluster):
            jobs.append(replace(job, name=f"{cluster.name}/{job.name}", cluster=cluster.name))
    return jobs


def may_have_tls(agent: Agent) -> bool:
    """Return whether the agent, or the agents that are discovered through it, may have TLS."""
    # A Unix socket has no TLS even if the agent's TCP port has. Then only the settings give a hint.
    if agent.address.scheme == "unix":
        return agent.tls != Tls()
    return agent.address.scheme == "https"


def seeds_by_region(cluster: Cluster) -> dict[str, Seed]:
    """Return each region of a cluster that has seeds, with the seed whose TLS settings apply to the region.

    If neither the settings nor the agents name a region, assume Nomad's default region.
    """
    seeds: dict[str, Seed] = {}
    for seed in cluster.seeds:
        region = _configured_region(seed.agent)
        if region:
            seeds.setdefault(region, seed)
    # TLS settings do no harm to the scrape of an agent without TLS, so the seeds with TLS have precedence.
    tls_first = sorted(cluster.seeds, key=lambda seed: not may_have_tls(seed.agent))
    for seed in tls_first:
        for region in cluster.surveyed[seed.agent].regions:
            seeds.setdefault(region, seed)
    if not seeds:
        return {DEFAULT_REGION: tls_first[0]}
    return dict(sorted(seeds.items()))


def _configured_region(agent: Agent) -> str:
    """Return the region that the settings of an agent name, or an empty text."""
    if agent.region:
        return agent.region
    found = _CERTIFICATE_NAME.fullmatch(agent.tls.server_name or "")
    return found["region"] if found else ""


def _jobs_of(cluster: Cluster) -> Iterator[ScrapeJob]:
    if not any(may_have_tls(agent) for agent in cluster.agents):
        yield ScrapeJob(name="nomad-agents")
        return
    if cluster.seeds:
        yield from _jobs_of_discovered_agents(cluster)
    yield from _jobs_of_listed_agents(cluster)


def _jobs_of_discovered_agents(cluster: Cluster) -> Iterator[ScrapeJob]:
    """Yield a scrape job for each region and role, because a certificate names both.

    An agent whose certificate lacks that name is polled as the seed, so such a seed gets a scrape job of its own.
    """
    seeds = seeds_by_region(cluster)
    listed_names = tuple(agent.name for agent in cluster.listed)
    own_tls = {agent.address.host_port: each.own_tls for agent, each in cluster.surveyed.items() if each.own_tls}
    for region, seed in seeds.items():
        for role in Role:
            tls = None
            if may_have_tls(seed.agent):
                tls = replace(seed.agent.tls, server_name=required_server_name(seed, role, region))
            job = ScrapeJob(
                name=f"nomad-{role}s",
                tls=tls,
                role=str(role),
                except_agents=listed_names,
                except_addresses=tuple(own_tls),
            )
            # Filter by region only if there are several. A single region may be a wrong guess, and a filter would then
            # drop all targets silently. Without the filter, the scrapes fail visibly.
            if len(seeds) > 1:
                job = replace(job, name=f"{job.name}-{region}", region=region)
            yield job
    for number, (address, tls) in enumerate(own_tls.items(), start=1):
        yield ScrapeJob(name=f"nomad-seed-{number}", tls=tls, only_addresses=(address,), except_agents=listed_names)


def _jobs_of_listed_agents(cluster: Cluster) -> Iterator[ScrapeJob]:
    """Yield a scrape job for each group of listed agents that have the same TLS settings."""
    groups: dict[Tls | None, list[str]] = defaultdict(list)
    for agent in cluster.listed:
        groups[_tls_of_listed_agent(agent)].append(agent.name)
    is_only_job = len(groups) == 1 and not cluster.seeds
    for number, (tls, names) in enumerate(groups.items(), start=1):
        if is_only_job:
            yield ScrapeJob(name="nomad-agents", tls=tls)
        else:
            yield ScrapeJob(name=f"nomad-agents-{number}", tls=tls, only_agents=tuple(names))


def _tls_of_listed_agent(agent: Agent) -> Tls | None:
    if not may_have_tls(agent):
        return None
    if agent.tls.server_name or is_scraped_at_polled_address(agent):
        return agent.tls
    # /sd has the advertised address of this agent, but the certificate is known to name only the configured host.
    return replace(agent.tls, server_name=agent.address.http_host)
