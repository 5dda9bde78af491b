"""The control page in a browser: agents and jobs with buttons for faults, and incidents with their steps."""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from importlib.resources import files
from typing import TYPE_CHECKING
from urllib.parse import urlencode

from nomad_sim.faults import FAULTS, available_faults
from nomad_sim.incidents.describe import describe_actions
from nomad_sim.incidents.observer import Observation
from nomad_sim.incidents.runner import Progress
from nomad_sim.incidents.scenario import Incident
from nomad_sim.job_faults import JOB_FAULTS
from nomad_sim.layout import exporter_name
from nomad_sim.listing import JobRow, problems, role
from nomad_sim.model.agents import Agent
from nomad_sim.model.drivers import Health

if TYPE_CHECKING:
    from jinja2 import Template

REFRESH_SECONDS = 3

NOTICE_SECONDS = 15
"""How long an error is shown."""

NO_REFRESH = "?refresh=off"
"""The query with which the page does not reload itself; its buttons keep the query."""


@dataclass(frozen=True, slots=True, kw_only=True)
class View:
    """The data of the page. Each incident is paired with the requirements that the cluster does not meet."""

    agents: Sequence[Agent]
    partitioned: frozenset[str] = frozenset()
    jobs: Sequence[JobRow] = ()
    incidents: Sequence[tuple[Incident, str]] = ()
    progress: Progress | None = None
    is_running: bool = False
    observations: Sequence[Observation] = ()
    """What the exporter is expected to show after the last step."""
    exporter: str = ""
    """The URL of the exporter; empty without one."""
    notice: str = ""
    """The error of the last request."""
    has_refresh: bool = True

    def faults(self, agent: Agent) -> list[str]:
        """Return the faults that can be applied to an agent now."""
        has_full_disk = agent.server is not None and agent.server.raft.has_full_disk
        is_blocked = agent.client is not None and agent.client.is_http_blocked
        has_docker = agent.client is not None and agent.client.docker is Health.HEALTHY
        needless = {
            "block-http" if is_blocked else "unblock-http",
            "start-docker" if has_docker else "stop-docker",
            "partition" if agent.name in self.partitioned else "heal",
            "fill-disk" if has_full_disk else "free-disk",
        }
        return [name for name in available_faults(agent) if name not in needless]

    def job_query(self, job: JobRow) -> str:
        """Return the query with which the exporter's probe selects a job of the first region."""
        return urlencode({"cluster": self.agents[0].setup.region, "namespace": job.key.namespace, "job": job.key.id})

    def exporter_name(self, agent: Agent) -> str:
        """Return the exporter's name of an agent."""
        return exporter_name(agent.setup, len({each.setup.region for each in self.agents}) > 1)


def render_page(view: View) -> tuple[str, Mapping[str, str]]:
    """Return the page and its headers."""
    available = {name for agent in view.agents for name in view.faults(agent)}
    page = _template().render(
        view=view,
        style=_style(),
        query="" if view.has_refresh else NO_REFRESH,
        no_refresh=NO_REFRESH,
        faults={name: fault for name, fault in FAULTS.items() if name in available},
        job_faults=JOB_FAULTS,
        role=role,
        problems=problems,
        actions=list(describe_actions(view.progress.step, view.progress.role_map)) if view.progress else (),
    )
    seconds = NOTICE_SECONDS if view.notice else REFRESH_SECONDS
    refresh = {"refresh": f"{seconds}; url=/"} if view.has_refresh else {}
    return page, {**_security_headers(), **refresh}


@cache
def _template() -> Template:
    # Loaded with the first page, so that the demo starts sooner.
    from jinja2 import Environment, PackageLoader, StrictUndefined

    environment = Environment(
        loader=PackageLoader(__package__),
        autoescape=True,
        auto_reload=False,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    return environment.get_template("control.html")


@cache
def _style() -> str:
    return files(__package__).joinpath("templates", "control.css").read_text()


def _security_headers() -> Mapping[str, str]:
    """Return the headers that keep other sites from loading, framing or scripting the page."""
    digest = base64.b64encode(hashlib.sha256(_style().encode()).digest()).decode()
    policy = (
        f"default-src 'none'; style-src 'sha256-{digest}'; img-src data:; form-action 'self'; base-uri 'none'; "
        "frame-ancestors 'none'"
    )
    return {"content-security-policy": policy, "x-content-type-options": "nosniff"}
