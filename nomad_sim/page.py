"""The control page in a browser: the exporter's headline, three faults to try, and tabs with all the others."""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from importlib.resources import files
from typing import TYPE_CHECKING, NamedTuple
from urllib.parse import parse_qsl, urlencode

from nomad_sim.faults import FAULTS, available_faults
from nomad_sim.headline import NO_EXPORTER, Headline
from nomad_sim.incidents.observer import Observation
from nomad_sim.incidents.runner import Progress
from nomad_sim.incidents.scenario import Incident
from nomad_sim.job_faults import JOB_FAULTS
from nomad_sim.layout import exporter_name
from nomad_sim.listing import JobRow, problems, role
from nomad_sim.model.agents import Agent
from nomad_sim.model.drivers import Health
from nomad_sim.model.jobs.catalogue import PAYMENTS

if TYPE_CHECKING:
    from jinja2 import Template

REFRESH_SECONDS = 3

NOTICE_SECONDS = 15
"""How long an error is shown."""

TABS = {"": "Start", "agents": "Agents", "jobs": "Jobs", "incidents": "Incidents"}
"""The title of each tab, by its value in the query."""


@dataclass(frozen=True, slots=True)
class Choices:
    """What the reader has chosen. It is kept in the query, so that it outlasts each reload and each button."""

    tab: str = ""
    has_refresh: bool = True

    @property
    def query(self) -> str:
        """The query with its ``?``, or an empty text for the defaults."""
        parameters = {"tab": self.tab} if self.tab else {}
        if not self.has_refresh:
            parameters["refresh"] = "off"
        return f"?{urlencode(parameters)}" if parameters else ""


def parse_choices(query: str) -> Choices:
    """Return the choices in a query. Ignore unknown parameters and values."""
    parameters = dict(parse_qsl(query))
    tab = parameters.get("tab", "")
    return Choices(tab if tab in TABS else "", has_refresh=parameters.get("refresh") != "off")


class Suggestion(NamedTuple):
    """A fault on the first tab, with the true state of what it breaks. ``path`` is empty if it is impossible now."""

    label: str
    path: str
    question: str
    state: str


@dataclass(frozen=True, slots=True, kw_only=True)
class View:
    """The data of the page. Each incident is paired with the requirements that the cluster does not meet."""

    agents: Sequence[Agent]
    partitioned: frozenset[str] = frozenset()
    jobs: Sequence[JobRow] = ()
    incidents: Sequence[tuple[Incident, str]] = ()
    progress: Progress | None = None
    is_running: bool = False
    outcome: str = ""
    """How the incident has ended; empty until then."""
    seconds_to_wait: int = 0
    """The longest time until the next step can run."""
    observations: Sequence[Observation] = ()
    """What the exporter is expected to show after the last step."""
    exporter: str = ""
    """The URL of the exporter; empty without one."""
    headline: Headline = NO_EXPORTER
    notice: str = ""
    """The error of the last request."""
    choices: Choices = field(default_factory=Choices)

    def suggestions(self) -> list[Suggestion]:
        """Return a fault of a server, of a client and of a job, all in the first region."""
        local = [agent for agent in self.agents if agent.setup.region == self.agents[0].setup.region]
        servers = [agent for agent in local if agent.server]
        leaders = [agent for agent in servers if role(agent) == "leader"]
        clients = [agent for agent in local if not agent.server]
        job = next((job for job in self.jobs if job.key == PAYMENTS.key), None)
        return [
            Suggestion(
                "Kill the leader",
                _kill_path(leaders),
                "Can the other servers elect a new one?",
                _count_running(servers, "servers"),
            ),
            Suggestion(
                "Kill a client",
                _kill_path(clients),
                "Which jobs lose their allocations?",
                _count_running(clients, "clients"),
            ),
            Suggestion(
                "Crash a job",
                "jobs/crash-all" if job and job.running and leaders else "",
                "Does the exporter find the cause?",
                f"Running allocations: {job.running if job else 0}",
            ),
        ]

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
        return urlencode({"region": self.agents[0].setup.region, "namespace": job.key.namespace, "job": job.key.id})

    def exporter_name(self, agent: Agent) -> str:
        """Return the exporter's name of an agent."""
        return exporter_name(agent.setup, len({each.setup.region for each in self.agents}) > 1)


def _kill_path(agents: Sequence[Agent]) -> str:
    """Return the path that kills the first running agent, or an empty text if none runs."""
    return next((f"{agent.name}/kill" for agent in agents if agent.is_running), "")


def _count_running(agents: Sequence[Agent], noun: str) -> str:
    return f"Running {noun}: {sum(agent.is_running for agent in agents)} of {len(agents)}"


def render_page(view: View) -> tuple[str, Mapping[str, str]]:
    """Return the page and its headers."""
    available = {name for agent in view.agents for name in view.faults(agent)}
    page = _template().render(
        view=view,
        style=_style(),
        script=_script(),
        refresh_seconds=REFRESH_SECONDS,
        tabs=TABS,
        replace=replace,
        faults={name: fault for name, fault in FAULTS.items() if name in available},
        job_faults=JOB_FAULTS,
        role=role,
        problems=problems,
        actions=view.progress.describe() if view.progress else (),
    )
    seconds = NOTICE_SECONDS if view.notice else REFRESH_SECONDS
    refresh = {"refresh": f"{seconds}; url=/{view.choices.query}"} if view.choices.has_refresh else {}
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


@cache
def _script() -> str:
    """Return the script with which the exporter's status page refreshes itself."""
    return files("nomad_exporter").joinpath("web", "templates", "refresh.js").read_text(encoding="utf-8")


def _hash_source(text: str) -> str:
    digest = hashlib.sha256(text.encode()).digest()
    return f"'sha256-{base64.b64encode(digest).decode()}'"


def _security_headers() -> Mapping[str, str]:
    """Return the headers that keep other sites from loading, framing or scripting the page."""
    policy = (
        f"default-src 'none'; style-src {_hash_source(_style())}; script-src {_hash_source(_script())}; "
        "img-src data:; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    )
    return {"content-security-policy": policy, "x-content-type-options": "nosniff"}
