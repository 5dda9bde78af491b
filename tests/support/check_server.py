"""A Nomad server, its clients and a Consul for ``read_checks``, without a network. A test sets each check's status."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, field
from datetime import UTC, datetime
from urllib.parse import parse_qs, urlsplit

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.checks.options import CheckOptions
from nomad_exporter.jobs.checks.source import read_checks
from nomad_exporter.jobs.checks.summary import sum_checks
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import Session
from tests.support.job_server import RECORDING, START, json_reply

INTERVAL = 15.0
SECRET = "MADE-UP-PASSWORD"
SECOND = 10**9

_NOMAD_STATUSES = {"passing": "success", "critical": "failure"}


def recorded(name):
    """Return an answer of a real Nomad or Consul."""
    answer = json.loads(RECORDING.with_name("service-checks.json").read_text(encoding="utf-8"))[name]
    body = answer["body"]
    return Reply(answer["status"], (body if isinstance(body, str) else json.dumps(body)).encode())


def check(name="alive", on_update="require_healthy", interval=10):
    return {"Name": name, "OnUpdate": on_update, "Interval": interval * SECOND, "Timeout": 2 * SECOND}


@dataclass
class Running:
    """An allocation of the group ``app``. By default, it has been healthy for a day."""

    id: str
    job: str
    provider: str
    node: str
    checks: list = field(default_factory=lambda: [check()])
    statuses: dict = field(default_factory=dict)
    """Consul's word for the status of each check that does not pass, or ``pending``."""
    service: str = "shop"
    other_tasks: tuple = ()
    version: int = 0
    healthy: bool | None = True
    canary: bool = False
    update: dict = field(default_factory=dict)
    changed: float = START - 86400
    judged: float = START - 86000
    is_listed: bool = True
    status: str = "running"
    is_outdated: bool = False
    """Whether the newest version of the job has no checks."""
    task_state: str = "running"
    shutdown_delay: int = 0
    events: list = field(default_factory=lambda: [("Started", START - 86400)])

    def fail(self, status="critical", name="alive"):
        self.statuses[name] = status

    def recover(self):
        self.statuses.clear()

    def add_event(self, kind, now):
        self.changed = now.wall
        self.events.append((kind, now.wall))


class CheckServer:
    """``faults`` has a reply or a failure for the paths that contain a text. A ``frozen`` client takes all its time."""

    def __init__(self):
        self.now = Instant(float(START), 0.0)
        self.allocations = []
        self.faults = {}
        self.frozen = set()
        self.consul_checks = []
        """Further checks in Consul."""
        self.consul_hides = ()
        """Consul leaves out the checks whose ``ServiceID`` or ``Node`` contains one of these texts."""
        self.jobs_token = "jobs"
        self.capabilities = ["list-jobs", "read-job"]
        """What the jobs token may do."""
        self.requests = []
        """The paths of the newest read, each with whether it had the jobs token."""
        self.previous = None
        self._summed = None
        self._listed = (1, None)

    def run(self, job="web", count=2, provider="nomad", node=None, **fields):
        """Add allocations, by default each on a client of its own, and return them."""
        first = len(self.allocations)
        for number in range(first, first + count):
            id_ = f"{number:08x}-0000-4000-8000-000000000000"
            self.allocations.append(Running(id_, job, provider, node or f"c{number}", **fields))
        return self.allocations[first:]

    def start(self, provider="nomad", **fields):
        """Add an allocation whose task has just started, and does not answer yet."""
        now = self.now.wall
        [new] = self.run(count=1, provider=provider, healthy=None, changed=now, events=[("Started", now)], **fields)
        new.fail()
        return new

    def read(self, times=1, **options):
        """Read the checks once in each of so many intervals, and return the last summary or the failure."""
        options = {"may_have_acls": False, "consul": self.ask_consul, "refresh_seconds": 1.5 * INTERVAL, **options}
        for _ in range(times):
            self.now += INTERVAL
            self.requests = []
            outcome = read_checks(Session(self.send, lambda: self.now, 10.0), CheckOptions(**options), self.previous)
            if isinstance(outcome, Failure):
                return outcome
            self.previous = outcome
            self._summed = sum_checks(outcome, self._summed)
            assert self._summed == sum_checks(outcome), "the sums that were kept differ from new sums"
        return self._summed

    def read_job(self, times=1, job="web", **options):
        return self.read(times, **options).region.by_job[JobKey("default", job)]

    def read_group(self, times=1, job="web", **options):
        [group] = self.read_job(times, job, **options).groups
        return group

    def counts(self, times=1, job="web", **options):
        """Return the numbers of passing, failing and unknown allocations."""
        group = self.read_group(times, job, **options)
        return group.passing, group.failing, group.unknown

    def paths_with(self, text):
        return [path for path, _ in self.requests if text in path]

    def scans(self):
        """Return the requests of the newest read for which the server has scanned its allocations."""
        return [path for path in self.paths_with("/v1/allocations") if "&filter=" in path]

    def asked(self):
        """Return the allocations about which a client was asked in the newest read."""
        by_id = {each.id: each for each in self.allocations}
        return [by_id[path.split("/")[4]] for path in self.paths_with("/v1/client/")]

    def send(self, path, seconds, _body_limit, *, accepts_gzip=False, with_jobs_token=False):
        del accepts_gzip
        self.requests.append((path, with_jobs_token))
        for text, fault in self.faults.items():
            if text in path:
                return fault
        url = urlsplit(path)
        if url.path == "/v1/acl/token/self":
            return json_reply({"SecretID": self.jobs_token, "Type": "client", "Policies": ["jobs"]})
        if url.path == "/v1/acl/policy/jobs":
            return json_reply({"RulesJSON": {"Namespaces": [{"Name": "*", "Capabilities": self.capabilities}]}})
        if url.path == "/v1/allocations":
            return self._list(parse_qs(url.query))
        if url.path == "/v1/jobs":
            providers = _providers_in(parse_qs(url.query))
            current = (each for each in self.allocations if each.is_listed and not each.is_outdated)
            return json_reply([{"ID": each.job} for each in current if each.checks and each.provider in providers])
        segments = url.path.split("/")
        allocation = self.allocations[int(segments[segments.index("allocation") + 1][:8], 16)]
        if segments[2] != "client":
            return json_reply(_details(allocation))
        if allocation.node in self.frozen:
            self.now += seconds
            return Failure(FailureReason.TIMEOUT, f"no response within {seconds:g}s")
        return json_reply({each["Name"]: self._nomad_result(allocation, each) for each in allocation.checks})

    def _list(self, query):
        listed = [each for each in self.allocations if each.is_listed]
        stubs = [_stub(each) for each in listed]
        index, before = self._listed
        self._listed = (index if stubs == before else index + 1, stubs)
        providers = _providers_in(query)
        found = [_stub(each) for each in listed if each.checks and each.provider in providers]
        return json_reply(found, self._listed[0])

    def _nomad_result(self, allocation, defined):
        status = allocation.statuses.get(defined["Name"], "passing")
        interval = defined["Interval"] // SECOND
        return {
            "Check": defined["Name"],
            "Service": allocation.service,
            "Task": defined.get("TaskName", ""),
            "Mode": "readiness" if defined["OnUpdate"] == "ignore" else "healthiness",
            "Status": _NOMAD_STATUSES.get(status, status),
            "Timestamp": int(self.now.wall) // interval * interval,
            "Output": SECRET,
        }

    def ask_consul(self, path, _seconds, _body_limit, *, accepts_gzip=False, with_jobs_token=False):
        del accepts_gzip
        self.requests.append((path, with_jobs_token))
        if "consul" in self.faults:
            return self.faults["consul"]
        registered = [each for each in self.allocations if each.provider == "consul" and each.is_listed]
        checks = {(each["Node"], each["CheckID"]): each for one in registered for each in _consul_checks(one)}
        checks.update({(each["Node"], each["CheckID"]): each for each in self.consul_checks})
        expression = parse_qs(urlsplit(path).query)["filter"][0]
        pattern = re.search(r'matches "(.*?)"', expression)[1]
        found = [
            each
            for each in checks.values()
            if re.match(pattern, each["ServiceID"]) or not each["ServiceID"] or each["Status"] != "passing"
            if not any(text in each["ServiceID"] + each["Node"] for text in self.consul_hides)
        ]
        return json_reply(found)


def consul_check(allocation, check_id, status="critical", *, is_of_agent=False, name=""):
    """Return a check of an allocation's service, or of the Consul agent on its client."""
    return {
        "Node": f"consul-{allocation.node}",
        "CheckID": check_id,
        "Name": name or check_id,
        "Status": status,
        "ServiceID": "" if is_of_agent else f"_nomad-task-{allocation.id}-group-app-shop-http",
        "ServiceName": "" if is_of_agent else allocation.service.replace("${NOMAD_ALLOC_INDEX}", "7"),
        "Output": SECRET,
    }


def _consul_checks(allocation):
    yield consul_check(allocation, "serfHealth", "passing", is_of_agent=True)
    for number, each in enumerate(allocation.checks):
        status = allocation.statuses.get(each["Name"], "passing")
        yield consul_check(allocation, f"{allocation.id}-{number}", status, name=each["Name"])


def _providers_in(query):
    """Return the providers whose checks the filter of a query selects."""
    expression = query.get("filter", [""])[0]
    if "s.Provider" in expression:
        return {"nomad"} if "s.Provider ==" in expression else {"consul"}
    return {"nomad", "consul"} if expression else set()


def _stub(allocation):
    return {
        "ID": allocation.id,
        "Namespace": "default",
        "JobID": allocation.job,
        "JobType": "service",
        "JobVersion": allocation.version,
        "TaskGroup": "app",
        "NodeID": f"id-{allocation.node}",
        "NodeName": allocation.node,
        "DeploymentStatus": {"Healthy": allocation.healthy, "Canary": allocation.canary},
        "CreateTime": int(allocation.events[0][1]) * SECOND,
        "ModifyTime": int(allocation.changed) * SECOND,
        "ClientStatus": allocation.status,
    }


def _details(allocation):
    service = {"Name": allocation.service, "Provider": allocation.provider, "Checks": allocation.checks}
    group = {"Name": "app", "Tasks": [{"Services": [service]}, *allocation.other_tasks], "Update": allocation.update}
    group["ShutdownDelay"] = allocation.shutdown_delay * SECOND
    events = [{"Type": kind, "Time": int(time) * SECOND} for kind, time in allocation.events]
    status = {"Healthy": allocation.healthy, "Timestamp": datetime.fromtimestamp(allocation.judged, UTC).isoformat()}
    states = {"app": {"State": allocation.task_state, "Events": events}}
    return {"Job": {"TaskGroups": [group]}, "TaskStates": states, "DeploymentStatus": status}
