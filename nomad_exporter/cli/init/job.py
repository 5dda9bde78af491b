"""What the exporter's own Nomad job makes of the user's settings.

The job runs on another machine than ``init``, and every token with ``read-job`` can read it. So the job gets plain
settings as values, and the content of each file from a Nomad variable.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from nomad_exporter.cli.init.endpoint import Endpoint
from nomad_exporter.cli.init.prometheus import may_have_tls
from nomad_exporter.cli.init.survey import Cluster, suggest_token_files, would_need_allow
from nomad_exporter.config.file import File
from nomad_exporter.config.parsers import AgentUrl
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.config.settings import SETTINGS, Settings
from nomad_exporter.discovery.seeds import DEFAULT_REGION
from nomad_exporter.discovery.trust import Seed, certificate_name, required_server_name
from nomad_exporter.nomad.models import Role

NAME = "nomad-exporter-central"
"""The name of the job. ``nomad-exporter`` is the name of the system job in deploy/nomad."""

VARIABLE = f"nomad/jobs/{NAME}"
"""The Nomad variable with the job's files. A job may read the variable at this path without a policy."""

_CLIENT_ADDRESS = '{{ or (env "attr.unique.advertise.address") (env "attr.nomad.advertise.address") }}'
"""The template for the HTTP address of the job's client. Older versions of Nomad have only the second attribute."""

_UNSUPPORTED = ("agent_name", "ca_path", "consul_ca_path", "probe_listen", "systemd_socket", "web_config_file")
"""The settings that belong to one machine, or lead to further files."""

_NOT_COPIED = ("discover", "external_url", "socket_mode")
"""The settings that the job expresses in another way, or has no use for."""


@dataclass(frozen=True, slots=True)
class Expression:
    """YAML with a part that Nomad fills in. It never contains a text of the user."""

    text: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ExporterJob:
    """One exporter with discovery."""

    endpoint: Endpoint
    settings: Mapping[str, object]
    """The parsed value or the ``Expression`` of each setting, by field of ``Settings``."""
    files: Mapping[str, Path]
    """The user's files, by the item of ``VARIABLE`` that must hold their content."""
    is_network_missing: bool
    """Whether the tokens need an allowed network, which the user must name when running the job."""

    @property
    def asks_its_client(self) -> bool:
        """Whether the seed is the advertised address of the job's client, and not the user's address."""
        return isinstance(self.settings["address"], Expression)


@dataclass(frozen=True, slots=True)
class NoJob:
    """Why the settings give no job."""

    reason: str


def plan_job(
    settings: Settings, raw: RawSettings, file: File, endpoint: Endpoint, clusters: Sequence[Cluster]
) -> ExporterJob | NoJob:
    """Return the job that runs an exporter with these settings. Return no job rather than one that lacks a setting."""
    if file.has_agents_or_seeds:
        return NoJob("the configuration file lists the agents")
    if not settings.discover:
        return NoJob(f"the job needs {SETTINGS['discover'].flag}")
    [cluster] = clusters
    [seed] = cluster.seeds
    chosen = _chosen_settings(_without_unused(settings, seed), raw, file)
    obstacles = list(_list_obstacles(settings, chosen, raw))
    if obstacles:
        return NoJob(f"the job does not support {' or '.join(obstacles)}")

    chosen |= suggest_token_files(cluster, is_listed_in_file=False)
    values = {**chosen, **_seed_settings(seed), "cluster": cluster.name, "listen": (f":{endpoint.port}",)}
    if endpoint.external_url:
        values["external_url"] = endpoint.external_url
    if endpoint.route_prefix:
        values["route_prefix"] = endpoint.route_prefix
    is_network_missing = cluster.may_have_acls and would_need_allow(cluster)
    if is_network_missing:
        values["allow"] = Expression("[${jsonencode(var.network)}]")
    files = {}
    for field, value in chosen.items():
        if isinstance(value, Path):
            item = field.removesuffix("_file")
            files[item] = value
            values[field] = f"../secrets/{item}"
    return ExporterJob(endpoint=endpoint, settings=values, files=files, is_network_missing=is_network_missing)


def _without_unused(settings: Settings, seed: Seed) -> Settings:
    """Remove the credentials that the exporter would ignore. Nobody has checked that such a path is no secret."""
    if not may_have_tls(seed.agent):
        settings = replace(settings, ca_file=None, ca_path=None, cert_file=None, key_file=None)
    consul = settings.consul_address
    if consul is None or consul.address.scheme != "https":
        settings = replace(
            settings, consul_ca_file=None, consul_ca_path=None, consul_cert_file=None, consul_key_file=None
        )
    if settings.consul_token_file:
        settings = replace(settings, consul_token=None)
    return settings


def _chosen_settings(settings: Settings, raw: RawSettings, file: File) -> dict[str, object]:
    """Return the values that a flag, a variable or the file has set, by field."""
    chosen = {}
    for field in SETTINGS:
        value = getattr(settings, field)
        is_set = field in file.settings or not raw.is_left_to_file(field)
        if is_set and value is not None and field not in _NOT_COPIED:
            chosen[field] = value
    return chosen


def _list_obstacles(settings: Settings, chosen: Mapping[str, object], raw: RawSettings) -> Iterator[str]:
    """Yield the name of each setting that the job cannot have."""
    for field, value in chosen.items():
        setting = SETTINGS[field]
        name = raw.origin(field) or setting.flag
        is_one_ca_file = field == "ca_path" and isinstance(value, Path) and os.path.isfile(value)
        if setting.is_secret:
            yield setting.variables[0]
        elif field in _UNSUPPORTED and value and not is_one_ca_file:
            yield name
        elif isinstance(value, AgentUrl) and value.user_info:
            yield f"a password in {name}"
    if settings.consul_address and settings.consul_address.address.path:
        yield f"a socket in {SETTINGS['consul_address'].flag}"
    # The job listens on all interfaces, which would expose an exporter that the user has limited to one.
    if any(listen.host or listen.path for listen in settings.listen):
        yield f"more than a port in {SETTINGS['listen'].flag}"


def _seed_settings(seed: Seed) -> dict[str, object]:
    """Return the seed's address. Replace an address that works only on this machine with that of the job's client."""
    if not seed.agent.address.is_local:
        return {"address": str(seed.agent.address)}
    if not may_have_tls(seed.agent):
        return {"address": Expression(f'"http://{_CLIENT_ADDRESS}"')}
    settings: dict[str, object] = {"address": Expression(f'"https://{_CLIENT_ADDRESS}"')}
    usual_name = certificate_name(Role.CLIENT, DEFAULT_REGION)
    if required_server_name(seed, Role.CLIENT, DEFAULT_REGION) == usual_name:
        settings["server_name"] = Expression(certificate_name(Role.CLIENT, '{{ env "NOMAD_REGION" }}'))
    return settings
