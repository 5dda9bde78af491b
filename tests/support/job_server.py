"""Servers for ``read_jobs`` without a network: one with hand-made jobs, and one that replays a real Nomad."""

from __future__ import annotations

import json
import re
from pathlib import Path
from urllib.parse import parse_qs, unquote, urlsplit

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.read.endpoints.fields import filter_text
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.source import read_jobs
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import Session

RECORDING = Path(__file__).parent.parent / "job_recordings" / "1.11.3-one-read.json"

START = 1_800_000_000
"""The Unix time at which the clock of a ``JobServer`` begins."""

CORE = frozenset({"list-jobs", "read-job-scaling"})
EVERYTHING = CORE | {"read-job"}

DENIED = Reply(403, b"Permission denied")

SCHEDULER = "/v1/operator/scheduler/configuration"

BEFORE_ALL_JOBS = -1_000_000


def json_reply(body, index=1):
    return Reply(200, json.dumps(body).encode(), {b"x-nomad-index": str(index).encode()})


def read_recording(**options):
    """Return the jobs of a real cluster whose jobs are broken in many ways, and the Unix time of the recording."""
    server = RecordedServer(RECORDING.name)
    return server.read(**options), server.now.wall


class RecordedServer:
    """A server that replays one read of a real Nomad. A test may change its ``responses``, which are by path."""

    def __init__(self, name):
        recording = json.loads(RECORDING.with_name(name).read_text(encoding="utf-8"))
        self.responses = recording["responses"]
        self.eligible_nodes = recording.get("eligible_nodes")
        self.now = Instant(recording["time"], 0.0)
        self.paths = []
        """The paths of the newest read."""
        self.previous = None

    def read(self, **options):
        self.paths = []
        session = Session(self.send, lambda: self.now, 10.0)
        self.previous = read_jobs(session, JobOptions(eligible_nodes=self.eligible_nodes, **options), self.previous)
        return self.previous

    def send(self, path, *_, **__):
        self.paths.append(path)
        response = self.responses.get(path) or _unrecorded(self.responses, path)
        if response["status"] != 200:
            return Reply(response["status"], response["body"].encode())
        return json_reply(response["body"], response["index"])


def recorded_allocations(version):
    """Return the allocations of jobs on a real Nomad by the job's name, which says how the job was broken."""
    return json.loads(RECORDING.with_name(f"{version}-allocations.json").read_text(encoding="utf-8"))


def _unrecorded(responses, path):
    """Return the answer about allocations that the recording has under another path, or else an empty answer."""
    if path.startswith(("/v1/job/", "/v1/namespace/", "/v1/jobs?namespace=*&per_page")) and "/allocations" not in path:
        return {"status": 200, "body": {}, "index": 1}
    assert "/allocations" in path or "&prefix=" in path or "&status=pending" in path or "&status=failed" in path
    if path.startswith("/v1/job/"):
        job_id = unquote(path.split("/")[3])
        for recorded_path, response in responses.items():
            if f'JobID == "{filter_text(job_id)}"' in unquote(recorded_path):
                return response
    return {"status": 200, "body": [], "index": 1}


class JobServer:
    """A server whose jobs a test sets. Each job has the one group ``app``.

    ``token`` and ``jobs_token`` have the capabilities by namespace, where ``*`` stands for all other namespaces.
    ``faults`` has a reply or a failure for the paths that contain a text.
    """

    def __init__(self):
        self.now = Instant(float(START), 0.0)
        self.index = 10
        self.deployments_index = 1
        self.jobs = {}
        self.scales = {}
        self.schedules = {}
        self.tasks = {}
        """The tasks in the specification of a job, by its ID."""
        self.specifications = {}
        """Fields that replace those in the specification of a job, by its ID."""
        self.versions = {}
        """The versions of a job by its ID, the newest first."""
        self.allocations = {}
        self.allocations_index = 1
        self.unstable = []
        self.on_clients = []
        """The allocations that a filter for nodes finds."""
        self.placed = []
        """The running allocations of services and system jobs."""
        self.deployments = []
        self.evaluations = []
        self.evaluations_index = 1
        self.is_paused = False
        self.token = {"*": EVERYTHING}
        self.jobs_token = {}
        self.faults = {}
        self.seconds_per_request = 0.0
        self.requests = []
        """The paths of the newest read, each with whether it had the jobs token."""
        self.previous = None

    def put(self, job_id, *, namespace="default", wanted=1, summary=None, launches=0, scale=None, **fields):
        """Register a job or change it. ``fields`` are those of Nomad's list."""
        self.index += 1
        key = (namespace, job_id)
        summary = {"Running": wanted} if summary is None else summary
        old = self.jobs.get(key, {})
        self.jobs[key] = {
            "ID": job_id,
            "Namespace": namespace,
            "Type": "service",
            "Status": "running",
            "SubmitTime": (START - 86400) * 10**9,
            "CreateIndex": old.get("CreateIndex", self.index),
            "JobModifyIndex": old.get("JobModifyIndex", self.index),
            "JobSummary": {"Summary": {"app": summary}, "Children": {"Dead": launches}, "ModifyIndex": self.index},
            **fields,
        }
        running = summary.get("Running", 0)
        self.scales[key] = {"Desired": wanted, "Running": running, "Placed": running, "Healthy": running}
        self.scales[key].update(scale or {})
        return self.jobs[key]

    def submit(self, job_id, *, submitted=None, **options):
        """Register the next version of a job, by default with the present time. ``options`` are those of ``put``."""
        versions = self.versions.setdefault(job_id, [])
        submit_time = int((submitted or self.now.wall) * 10**9)
        job = self.put(job_id, JobModifyIndex=self.index + 1, SubmitTime=submit_time, **options)
        versions.insert(0, {**job, "Version": len(versions)})

    def put_periodic(self, job_id, launches=0, periodic=None, **fields):
        self.put(job_id, summary={}, launches=launches, Type="batch", Periodic=True, **fields)
        self.schedules["default", job_id] = {"Specs": ["@hourly"], "SpecType": "cron", **(periodic or {})}

    def put_run(self, parent, launched, status="dead", **summary):
        """Add or change a run, and return its ID."""
        run_id = f"{parent}/periodic-{launched}"
        self.put(run_id, summary=summary, Type="batch", Status=status, ParentID=parent)
        return run_id

    def put_dispatched(self, parent, launched, status="dead", id_prefix="", **summary):
        """Add or change a dispatched run, count it in the summary of its parent, and return its ID."""
        run_id = f"{parent}/dispatch-{id_prefix}{launched}-0123abcd"
        fields = {"Type": "batch", "Status": status, "ParentID": parent, "SubmitTime": launched * 10**9}
        self.put(run_id, summary=summary, Dispatched=True, **fields)
        parent_summary = self.jobs["default", parent]["JobSummary"]
        parent_summary["Children"]["Dead" if status == "dead" else "Running"] = 1
        parent_summary["ModifyIndex"] = self.index
        return run_id

    def stir(self, job_id, *allocations):
        """Let the allocations of a job change without any count, as they do when a sidecar crashes."""
        self.allocations[job_id] = list(allocations)
        self.allocations_index += 1
        self.unstable.append({"Namespace": "default", "JobID": job_id, "ModifyIndex": self.allocations_index})

    def purge(self, job_id):
        self.index += 1
        del self.jobs["default", job_id]

    def deploy(self, job_id, status, *, namespace="default", group=None, **fields):
        """Add a deployment of the job's current version."""
        self.index += 1
        self.deployments_index = self.index
        job = self.jobs[namespace, job_id]
        self.deployments.append(
            {
                "Namespace": namespace,
                "JobID": job_id,
                "Status": status,
                "JobCreateIndex": job["CreateIndex"],
                "JobSpecModifyIndex": job["JobModifyIndex"],
                "CreateIndex": self.index,
                "ModifyIndex": self.index,
                "TaskGroups": {"app": {"DesiredTotal": 2, **(group or {})}},
                **fields,
            }
        )

    def evaluate(self, job_id, created, **fields):
        """Add a pending evaluation at a Unix time, and return it."""
        self.evaluations_index += 1
        evaluation = {"ID": str(self.evaluations_index), "Namespace": "default", "JobID": job_id, "Status": "pending"}
        indexes = dict.fromkeys(("CreateIndex", "ModifyIndex"), self.evaluations_index)
        self.evaluations.append({**evaluation, **indexes, "CreateTime": created * 10**9, **fields})
        return self.evaluations[-1]

    def complete(self, evaluation, completed):
        self.evaluations_index += 1
        evaluation.update(Status="complete", ModifyTime=completed * 10**9, ModifyIndex=self.evaluations_index)

    def read(self, after=30.0, **options):
        """Let ``after`` seconds pass, read the jobs, and return the outcome."""
        self.now += after
        self.requests = []
        outcome = read_jobs(Session(self.send, lambda: self.now, 10.0), JobOptions(**options), self.previous)
        if not isinstance(outcome, Failure):
            self.previous = outcome
        return outcome

    def read_job(self, job_id, after=30.0, **options):
        return self.read(after, **options).by_key[JobKey("default", job_id)]

    def paths_with(self, text):
        return [path for path, _ in self.requests if text in path]

    def send(self, path, _seconds, _body_limit, *, accepts_gzip=False, with_jobs_token=False):
        del accepts_gzip
        self.requests.append((path, with_jobs_token))
        self.now += self.seconds_per_request
        for text, fault in self.faults.items():
            if text in path:
                return fault
        url = urlsplit(path)
        query = {name: values[0] for name, values in parse_qs(url.query).items()}
        policy = self.jobs_token if with_jobs_token else self.token
        needed = _needed_capabilities(url.path)

        def is_allowed(namespace):
            return not needed.isdisjoint(policy.get(namespace, policy.get("*", ())))

        namespaces = policy if query.get("namespace", "*") == "*" else [query["namespace"]]
        if not any(map(is_allowed, namespaces)):
            return DENIED
        if url.path == SCHEDULER:
            return json_reply({"SchedulerConfig": {"PauseEvalBroker": self.is_paused}})
        if url.path == "/v1/evaluations" and "status" in query:
            found = [each for each in self._evaluations(query) if is_allowed(each["Namespace"])]
            return json_reply(found, self.evaluations_index)
        if url.path.startswith("/v1/job/"):
            return self._about_job(query["namespace"], url.path.removeprefix("/v1/job/"))
        if 'ClientStatus == "running" and Job.Type' in query.get("filter", ""):
            found = [each for each in self._placed(query) if is_allowed(each["Namespace"])]
            return json_reply(found, self.allocations_index)
        if query.get("filter", "").startswith("NodeID =="):
            expression = query["filter"].encode().decode("unicode_escape")
            return json_reply([each for each in self.on_clients if f'"{each["NodeID"]}"' in expression])
        if query.get("filter", "").startswith("JobID =="):
            job_id = query["filter"].split('"')[1].encode().decode("unicode_escape")
            return json_reply(self.allocations[job_id])
        if url.path == "/v1/jobs" and "prefix" in query:
            return json_reply(self._dispatched(query), self.index)
        items, index = {
            "/v1/jobs": ([job for job in self.jobs.values() if not job.get("Dispatched")], self.index),
            "/v1/allocations": (self.unstable, self.allocations_index),
            "/v1/deployments": (self.deployments, self.deployments_index),
            "/v1/evaluations": (self.evaluations, self.evaluations_index),
        }[url.path]
        if "per_page" in query or "prefix" in query:
            items = []
        return json_reply([item for item in items if is_allowed(item["Namespace"])], index)

    def _placed(self, query):
        pattern = query["filter"].split('"')[1] if query["filter"].startswith("NodeID matches") else ""
        return [each for each in self.placed if re.search(pattern.encode().decode("unicode_escape"), each["NodeID"])]

    def _evaluations(self, query):
        found = [evaluation for evaluation in self.evaluations if evaluation["Status"] == query["status"]]
        if "reverse" in query:
            found.reverse()
        return found[: int(query.get("per_page", len(found)))]

    def _dispatched(self, query):
        runs = [job for _, job in sorted(self.jobs.items()) if job["ID"].startswith(query["prefix"])]
        runs = [run for run in runs if (run["Status"] == "dead") == ("==" in query["filter"])]
        if "/periodic-" in query["filter"]:
            runs = [run for run in runs if "/periodic-" in run["ID"]]
        runs = [run for run in runs if f"default.{run['ID']}" >= query.get("next_token", "")]
        if "reverse" in query:
            runs.reverse()
        return runs[: int(query.get("per_page", len(runs)))]

    def _about_job(self, namespace, path):
        segment, _, endpoint = path.partition("/")
        key = (namespace, unquote(segment))
        if endpoint == "allocations":
            return json_reply(self.allocations.get(key[1], []))
        if endpoint == "versions":
            return json_reply({"Versions": self.versions[key[1]]})
        if endpoint == "scale":
            return json_reply({"TaskGroups": {"app": self.scales[key]}})
        groups = [{"Name": "app", "Count": self.scales[key]["Desired"], "Tasks": self.tasks.get(key[1])}]
        specification = {"ID": key[1], "Periodic": self.schedules.get(key), "TaskGroups": groups}
        specification |= self.specifications.get(key[1], {})
        return json_reply({**specification, "Meta": {"password": "hunter2"}})


def _needed_capabilities(path):
    """Return the capabilities of which a request needs one."""
    if path == "/v1/jobs":
        return {"list-jobs"}
    if path == SCHEDULER:
        return {"operator:read"}
    if path.endswith("/scale"):
        return {"read-job-scaling", "read-job"}
    return {"read-job"}


def allocation(status, *, node="c1", name="app[0]", created=1, version=0, desired="run", ended=START, **fields):
    """Return an allocation. It is younger than every job of a test, unless ``created`` is ``BEFORE_ALL_JOBS``."""
    return {
        "ID": f"{created % 10**8:08}-{node}",
        "Name": name,
        "TaskGroup": "app",
        "NodeID": f"id-{node}",
        "NodeName": node,
        "ClientStatus": status,
        "DesiredStatus": desired,
        "JobVersion": version,
        "CreateIndex": created - BEFORE_ALL_JOBS,
        "CreateTime": ended * 10**9,
        "ModifyTime": ended * 10**9,
        **fields,
    }
