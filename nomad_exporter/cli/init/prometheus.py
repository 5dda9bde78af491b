"""The file ``prometheus.yml``, with the scrape jobs for Nomad's own telemetry.

Prometheus has one set of TLS settings for each scrape job. So agents share a scrape job only if they share these
settings, including the name in their certificates. Each agent belongs to one scrape job.
"""

from __future__ import annotations

import os
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from textwrap import indent
from typing import Any
from urllib.parse import urlencode

from nomad_exporter.cli.init.endpoint import Endpoint
from nomad_exporter.cli.init.survey import Cluster
from nomad_exporter.cli.init.yaml_text import format_yaml
from nomad_exporter.discovery.seeds import DEFAULT_REGION
from nomad_exporter.discovery.targets import is_scraped_at_polled_address
from nomad_exporter.discovery.trust import Seed, required_server_name
from nomad_exporter.nomad.agent import Agent, Tls
from nomad_exporter.nomad.models import Role

SCRAPE_INTERVAL = "15s"

LABEL_VALUE_LENGTH_LIMIT = 4096
"""The limit of the exporter's scrape job, in bytes. No label of the exporter has more than ``MAX_LABEL_BYTES``."""

PASSWORD_FILE = "exporter-password"  # noqa: S105  # This is the name of a file.
"""The file beside ``prometheus.yml`` into which the user puts the password for the exporter."""

_TARGET_LABELS = {
    "__meta_nomad_agent": "agent",
    "__meta_nomad_cluster": "nomad_cluster",
    "__meta_nomad_region": "nomad_region",
}

_ABOUT_FILE = """\
Written by nomad-exporter init. Relative paths start at the directory of this file.
If you already run Prometheus, copy the scrape jobs into your own file.
Then add THIS_DIRECTORY/*.rules.yml to your rule_files."""

_ABOUT_SCRAPE_JOBS = """\
The first scrape job is the exporter. The others get Nomad's own telemetry from the agents that the exporter lists.
That telemetry is off by default. These jobs have no targets until you switch it on.
If only some agents of a region have it, the others get up == 0.
Keep the labels agent, nomad_cluster and nomad_region, because the rules and the dashboards need them.
Add no ACL token. Nomad serves its telemetry without a token, and Prometheus would send it to every target."""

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


def format_prometheus_config(endpoint: Endpoint, jobs: Sequence[ScrapeJob], rule_files: Sequence[str]) -> str:
    """Return a configuration that scrapes the exporter and the agents, and sends alerts to a local Alertmanager."""
    intervals = {"scrape_interval": SCRAPE_INTERVAL, "evaluation_interval": SCRAPE_INTERVAL}
    alertmanager = {"static_configs": [{"targets": ["localhost:9093"]}]}
    scrape_configs = [_exporter_config(endpoint), *(_agents_config(job, endpoint) for job in jobs)]
    sections = [
        format_yaml({"global": intervals}, _ABOUT_FILE),
        format_yaml({"rule_files": list(rule_files)}),
        format_yaml({"alerting": {"alertmanagers": [alertmanager]}}),
        _format_scrape_configs(scrape_configs),
    ]
    return "\n".join(sections)


def _format_scrape_configs(configs: list[dict[str, Any]]) -> str:
    # Users copy these jobs into their own file, whose list is indented as in the documentation of Prometheus.
    return f"{indent(_ABOUT_SCRAPE_JOBS, '# ')}\nscrape_configs:\n{indent(format_yaml(configs), '  ')}"


def _exporter_config(endpoint: Endpoint) -> dict[str, Any]:
    return {
        "job_name": "nomad",
        # Otherwise a label of the target, such as role, would replace ours, by which rules and dashboards select.
        "honor_labels": True,
        # A lower global limit would fail the scrape as soon as a fault begins, because a remedy is a long label.
        "label_value_length_limit": LABEL_VALUE_LENGTH_LIMIT,
        "scheme": endpoint.scheme,
        "metrics_path": endpoint.metrics_path,
        **_authentication(endpoint),
        "static_configs": [{"targets": [endpoint.address]}],
    }


def _authentication(endpoint: Endpoint) -> dict[str, Any]:
    if not endpoint.user:
        return {}
    return {"basic_auth": {"username": endpoint.user, "password_file": PASSWORD_FILE}}


def _agents_config(job: ScrapeJob, endpoint: Endpoint) -> dict[str, Any]:
    url = f"{endpoint.url}/sd"
    query = _without_empty_values({"cluster": job.cluster, "role": job.role})
    if query:
        url += f"?{urlencode(query)}"
    config = {
        "job_name": job.name,
        # The password belongs to the discovery. As a setting of the scrape job, it would be sent to every agent.
        "http_sd_configs": [{"url": url, **_authentication(endpoint)}],
        "tls_config": _tls_config(job.tls or Tls()),
        "relabel_configs": list(_relabel_configs(job)),
    }
    return _without_empty_values(config)


def _tls_config(tls: Tls) -> dict[str, Any]:
    ca_file = tls.ca_file
    if ca_file is None and tls.ca_path and os.path.isfile(tls.ca_path):
        ca_file = tls.ca_path
    paths = {"ca_file": ca_file, "cert_file": tls.cert_file, "key_file": tls.key_file}
    # Symbolic links are not resolved, because renewing a certificate often changes where a link points.
    files = {key: str(path.absolute()) for key, path in paths.items() if path}
    return _without_empty_values({**files, "server_name": tls.server_name, "insecure_skip_verify": tls.skip_verify})


def _relabel_configs(job: ScrapeJob) -> Iterator[dict[str, Any]]:
    if job.region:
        yield _filter("keep", "__meta_nomad_region", [job.region])
    if job.only_agents:
        yield _filter("keep", "__meta_nomad_agent", job.only_agents)
    if job.except_agents:
        yield _filter("drop", "__meta_nomad_agent", job.except_agents)
    if job.only_addresses:
        yield _filter("keep", "__address__", job.only_addresses)
    if job.except_addresses:
        yield _filter("drop", "__address__", job.except_addresses)
    for source, target in _TARGET_LABELS.items():
        yield {"source_labels": [source], "target_label": target}


def _filter(action: str, label: str, values: Iterable[str]) -> dict[str, Any]:
    return {"source_labels": [label], "regex": "|".join(map(re.escape, values)), "action": action}


def _without_empty_values(mapping: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in mapping.items() if value}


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
