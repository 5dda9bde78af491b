"""The control page: lists the agents and the jobs, injects faults into them and runs incidents."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from http import HTTPStatus
from ipaddress import ip_address
from urllib.parse import urlsplit

from nomad_sim import listing
from nomad_sim.asgi import Application, Message, Receive, Send
from nomad_sim.faults import FAULTS, ConflictError, inject, inject_job_fault
from nomad_sim.headline import Headline, read_headline
from nomad_sim.incidents.catalogue import INCIDENTS
from nomad_sim.incidents.observer import Fetch
from nomad_sim.incidents.requirements import cluster_shape, missing_requirements
from nomad_sim.incidents.runner import IncidentRunner
from nomad_sim.job_faults import JOB_FAULTS
from nomad_sim.page import Choices, View, parse_choices, render_page

TextResponse = tuple[HTTPStatus, str]
"""A status and the text of the body."""

Headers = Mapping[str, str]
"""Headers by name in lower case."""

Action = Callable[[], Awaitable[str]]
"""Changes the cluster and returns a text about the result."""

PAGES: Mapping[str, Callable[[IncidentRunner], str]] = {
    "/": listing.list_agents,
    "/jobs": listing.list_jobs,
    "/incidents": listing.list_incidents,
}

_WRONG_METHOD = (HTTPStatus.METHOD_NOT_ALLOWED, "method not allowed: GET a page, POST a fault or an incident\n")
_CROSS_SITE = (HTTPStatus.FORBIDDEN, "cross-site request refused\n")
_TEXT: Headers = {"content-type": "text/plain; charset=utf-8"}
_HTML: Headers = {"content-type": "text/html; charset=utf-8"}


class NotFound(Exception):
    """An agent, fault, incident or step that does not exist."""


def control_page(runner: IncidentRunner, exporter: str = "", fetch: Fetch | None = None) -> Application:
    """Return the application of the control page. ``exporter`` is the exporter's URL, and ``fetch`` gets its pages.

    ``GET /`` lists the agents, with buttons for faults and incidents in a browser; ``GET /incidents`` lists the
    incidents. ``POST /AGENT/FAULT`` injects a fault, such as ``/s1/kill``. ``POST /incidents/NAME`` runs an
    incident, ``POST /incidents/NAME/N`` only its step N. ``GET /jobs`` lists the jobs of the first region, and
    ``POST /jobs/FAULT`` breaks or repairs them. ``POST /repair`` ends the incident and every fault.
    A fault of an agent or a job stops an unfinished incident.
    """

    async def respond(scope: Message, _: Receive, send: Send) -> None:
        await runner.server.tick()
        headers = {name.decode("latin-1"): value.decode("latin-1") for name, value in scope["headers"]}
        status, text = await _respond_text(runner, scope["method"], scope["path"], headers)
        choices = parse_choices(scope["query_string"].decode("latin-1"))
        if "text/html" not in headers.get("accept", ""):
            headers_out = _TEXT
        elif scope["method"] == "POST" and status is HTTPStatus.OK:
            status = HTTPStatus.SEE_OTHER
            text = ""
            headers_out = {**_TEXT, "location": f"/{choices.query}"}
        else:
            notice = "" if status is HTTPStatus.OK else text
            headline = await read_headline(fetch)
            text, headers_out = _render_html(runner, exporter, headline, notice, choices)
        await _send(send, status, "" if scope["method"] == "HEAD" else text, headers_out)

    return respond


async def _respond_text(runner: IncidentRunner, method: str, path: str, headers: Headers) -> TextResponse:
    try:
        if path in PAGES:
            return (HTTPStatus.OK, PAGES[path](runner)) if method in ("GET", "HEAD") else _WRONG_METHOD
        action = _find_action(runner, *path.removeprefix("/").split("/"))
        if method != "POST":
            return _WRONG_METHOD
        return _CROSS_SITE if is_cross_site(headers) else (HTTPStatus.OK, await action())
    except NotFound as error:
        return HTTPStatus.NOT_FOUND, f"{error}\n"
    except ConflictError as error:
        return HTTPStatus.CONFLICT, f"{error}\n"


def _find_action(runner: IncidentRunner, target: str, action_name: str = "", step: str = "", *rest: str) -> Action:
    """Return the action of a path. Raises NotFound."""
    if rest or (step and target != "incidents"):
        raise NotFound("not found")
    if target == "repair" and not action_name:
        return partial(_repair, runner)
    if target == "incidents":
        return _find_incident_action(runner, action_name, step)
    if target == "jobs":
        return _find_job_action(runner, action_name)
    agent = _find_agent(runner, target)
    if action_name not in FAULTS:
        raise NotFound(f"no fault named {action_name!r}; use one of {', '.join(FAULTS)}")
    return partial(_inject_fault, runner, agent, action_name)


def _find_agent(runner: IncidentRunner, name: str) -> str:
    """Return the full name of an agent. Raises NotFound.

    A server's name may omit the region, as the exporter's name does, unless several regions have such a server.
    """
    agents = runner.agents
    if name in agents:
        return name
    matches = [agent.name for agent in agents.values() if agent.setup.name == name]
    if not matches:
        raise NotFound(f"no agent named {name!r}; use one of {', '.join(agents)}")
    if len(matches) > 1:
        raise NotFound(f"several regions have a server named {name!r}; use one of {', '.join(matches)}")
    return matches[0]


def _find_job_action(runner: IncidentRunner, name: str) -> Action:
    if name not in JOB_FAULTS:
        raise NotFound(f"no fault of jobs named {name!r}; use one of {', '.join(JOB_FAULTS)}")
    return partial(_inject_job_fault, runner, name)


def _find_incident_action(runner: IncidentRunner, name: str, step: str) -> Action:
    if name not in INCIDENTS:
        raise NotFound(f"no incident named {name!r}; use one of {', '.join(INCIDENTS)}")
    count = len(INCIDENTS[name].steps)
    if step and step not in map(str, range(1, count + 1)):
        raise NotFound(f"{name} has steps 1 to {count} (got {step!r})")
    return partial(_run_step, runner, name, int(step)) if step else partial(_start_incident, runner, name)


async def _inject_fault(runner: IncidentRunner, name: str, action_name: str) -> str:
    await inject(runner.server, name, action_name)
    await runner.interrupt(f"{action_name} {name}")
    world = runner.server.cluster.world
    return listing.agent_line(world, world.agents[name])


async def _inject_job_fault(runner: IncidentRunner, name: str) -> str:
    inject_job_fault(runner.server.cluster, name)
    await runner.interrupt(f"jobs/{name}")
    return f"{name}: {JOB_FAULTS[name].effect}\n"


async def _repair(runner: IncidentRunner) -> str:
    await runner.repair()
    return "all faults are ended; the cluster is recovering\n"


async def _run_step(runner: IncidentRunner, name: str, number: int) -> str:
    await runner.run_step(INCIDENTS[name], number)
    return listing.format_progress(runner)


async def _start_incident(runner: IncidentRunner, name: str) -> str:
    runner.start(INCIDENTS[name])
    return f"{name} is running; GET /incidents shows the progress\n"


def is_cross_site(headers: Headers) -> bool:
    """Return whether a browser sent the request from a page of another site.

    A browser names the site in ``Origin`` or ``Sec-Fetch-Site``. Only an IP address or ``localhost`` counts as this
    site, because the DNS records of any other name can be pointed to this machine.
    """
    origin = headers.get("origin")
    if origin is None:
        return headers.get("sec-fetch-site", "none") not in ("none", "same-origin")
    return origin != f"http://{headers.get('host', '')}" or not _is_address(urlsplit(origin).hostname or "")


def _is_address(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return host == "localhost"
    return True


def _render_html(
    runner: IncidentRunner, exporter: str, headline: Headline, notice: str, choices: Choices
) -> tuple[str, Headers]:
    """Return the page for a browser, and its headers. ``notice`` is the error of the request, if any."""
    world = runner.server.cluster.world
    agents = tuple(runner.agents.values())
    shape = cluster_shape(runner.agents)
    page, headers = render_page(
        View(
            agents=agents,
            partitioned=frozenset(agent.name for agent in agents if listing.is_partitioned(world, agent)),
            jobs=listing.job_rows(runner.server.cluster),
            incidents=[(each, missing_requirements(each.requirements, shape)) for each in INCIDENTS.values()],
            progress=runner.progress,
            is_running=runner.is_running,
            outcome=runner.outcome,
            seconds_to_wait=runner.seconds_to_wait,
            observations=runner.observer.observations,
            exporter=exporter,
            headline=headline,
            notice=notice,
            choices=choices,
        )
    )
    return page, {**_HTML, **headers}


async def _send(send: Send, status: HTTPStatus, text: str, headers: Headers) -> None:
    headers_out = {**headers, "cache-control": "no-store", "vary": "Accept"}
    pairs = [(name.lower().encode(), value.encode("latin-1")) for name, value in headers_out.items()]
    await send({"type": "http.response.start", "status": int(status), "headers": pairs})
    await send({"type": "http.response.body", "body": text.encode()})
