"""Layouts for ``check drain``, as Nomad's JSON: recorded before a real drain, or made by a test."""

from __future__ import annotations

import json
from pathlib import Path
from urllib.parse import parse_qs, unquote, urlsplit

from nomad_exporter.base.clock import Instant
from nomad_exporter.drain.read.layout import read_layout
from nomad_exporter.drain.report import DrainReport, report_drain
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.session import JobSession
from nomad_exporter.nodes.read.source import NODE_LIST
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import Session
from tests.support.job_server import json_reply

RECORDINGS = Path(__file__).parent.parent / "job_recordings" / "drains"


class Cluster:
    """The nodes, allocations and jobs of a region. ``put`` adds a job whose tasks have the driver ``docker``."""

    def __init__(self, nodes=(), allocations=(), jobs=()):
        self.nodes = {node["ID"]: node for node in nodes}
        self.allocations = list(allocations)
        self.jobs = {(job["Namespace"], job["ID"]): job for job in jobs}
        self.old_versions = []
        self.crashed_on_drained = []
        self.deployments = []
        self.evaluations = []
        self.namespaces = [{"Name": "default"}]
        self.requests = []
        """The paths, each with whether it had the jobs token."""

    def add_client(self, name, *, memory=4096, addresses=("10.0.0.1",), reserved_ports="", **fields):
        self.nodes[f"id-{name}"] = {
            "ID": f"id-{name}",
            "Name": name,
            "Status": "ready",
            "SchedulingEligibility": "eligible",
            "Datacenter": "dc1",
            "Drivers": {"docker": {"Detected": True, "Healthy": True}},
            "NodeResources": {
                **_amounts(4000, memory, 10_000),
                "Networks": [{"Mode": "host"}],
                "NodeNetworks": [{"Addresses": [{"Address": each, "Alias": "default"} for each in addresses]}],
            },
            "ReservedResources": {**_amounts(0, 0, 0), "Networks": {"ReservedHostPorts": reserved_ports}},
            **fields,
        }
        return self.nodes[f"id-{name}"]

    def put(self, job_id, *clients, memory=256, port=None, kind="service", group=None, task=None, **fields):
        """Add a job with one allocation on each of the ``clients``, and return these allocations."""
        network = {"Networks": [{"ReservedPorts": [{"Value": port}]}]} if port else {}
        tasks = [{"Driver": "docker", "Resources": {"CPU": 100, "MemoryMB": memory}, **(task or {})}]
        app = {"Name": "app", "Count": len(clients), "Tasks": tasks, "Migrate": {"MaxParallel": 1}, **network}
        job = {"Version": 0, "Datacenters": ["*"], "TaskGroups": [{**app, **(group or {})}], **fields}
        self.jobs["default", job_id] = {"Namespace": "default", "ID": job_id, "Type": kind, **job}
        added = [
            {
                "ID": f"{job_id}-{len(self.allocations) + position}",
                "NodeID": f"id-{client}",
                "Namespace": "default",
                "JobID": job_id,
                "JobType": kind,
                "JobVersion": 0,
                "TaskGroup": "app",
                "DesiredStatus": "run",
                "ClientStatus": "running",
                "DeploymentStatus": {"Healthy": True},
                "AllocatedResources": {
                    "Tasks": {"main": _amounts(100, memory, 0)},
                    "Shared": {"DiskMB": 10, "Ports": [{"HostIP": "10.0.0.1", "Value": port}] if port else None},
                },
            }
            for position, client in enumerate(clients)
        ]
        self.allocations += added
        return added

    def update(self, job_id, *clients, status="running", progress=None, **job):
        """Add version 1 of a job as ``put`` does, with a deployment. Its count stays, unless ``group`` has another."""
        old = self.jobs["default", job_id]
        self.old_versions.append({**old, "Stable": True})
        group = {"Count": old["TaskGroups"][0]["Count"], **job.pop("group", {})}
        added = self.put(job_id, *clients, Version=1, kind=old["Type"], group=group, **job)
        for allocation in added:
            allocation["JobVersion"] = 1
        canaries = group.get("Update", {}).get("Canary", 0)
        state = {"DesiredCanaries": canaries, "PlacedCanaries": [each["ID"] for each in added[:canaries]]}
        for version, (own_status, own_state) in enumerate([("successful", {}), (status, state | (progress or {}))]):
            entry = {"JobVersion": version, "CreateIndex": version, "Status": own_status}
            self.deployments.append(
                {"Namespace": "default", "JobID": job_id, "TaskGroups": {"app": own_state}, **entry}
            )
        return added

    def evaluate(self, job_id, status="blocked", **fields):
        self.evaluations.append(
            {"Namespace": "default", "JobID": job_id, "Type": "service", "Status": status, **fields}
        )

    def send(self, path, _seconds, _body_limit, *, accepts_gzip=False, with_jobs_token=False):
        del accepts_gzip
        self.requests.append((path, with_jobs_token))
        url = urlsplit(path)
        _, _, collection, *rest = url.path.split("/")
        if collection == "node":
            return json_reply(self.nodes[rest[0]])
        if collection == "job" and rest[1:] == ["allocations"]:
            return json_reply([each for each in self.allocations if "TaskStates" in each])
        if collection == "job":
            job = self.jobs.get((parse_qs(url.query)["namespace"][0], unquote(rest[0])))
            if job is None:
                return Reply(404, b"job versions not found")
            return json_reply({"Versions": [job, *(each for each in self.old_versions if each["ID"] == job["ID"])]})
        lists = {
            "nodes": list(self.nodes.values()),
            "allocations": self.crashed_on_drained if "NodeID" in url.query else self.allocations,
            "deployments": self.deployments,
            "evaluations": self.evaluations,
            "namespaces": self.namespaces,
            "jobs": [{**job, "Periodic": "Periodic" in job} for job in self.jobs.values()],
        }
        return json_reply(lists[collection])

    def ask(self, node_id="id-c1", version=""):
        """Return the report on a drain of a node."""
        session = Session(self.send, lambda: Instant(0.0, 0.0), 10.0)
        nodes = session.get(NODE_LIST)
        [drained] = [node for node in nodes.listed if node.id == node_id]
        job_session = JobSession(session, JobOptions(allows_stale=False, has_jobs_token=True))
        return report_drain(RegionKey("default", "global"), read_layout(job_session, nodes, drained, version))


def _amounts(cpu, memory, disk):
    return {"Cpu": {"CpuShares": cpu}, "Memory": {"MemoryMB": memory}, "Disk": {"DiskMB": disk}}


def report_on_stranded_job() -> DrainReport:
    """Return the report on a client with a job that has no other place."""
    cluster = Cluster()
    cluster.add_client("c1")
    cluster.put("web", "c1")
    return cluster.ask()


def ask_recorded(path):
    """Return the report on a recorded layout, and what the real drain then did."""
    recording = json.loads(path.read_text(encoding="utf-8"))
    facts = recording["facts"]
    types = {each["JobID"]: each["JobType"] for each in facts["allocations"]}
    jobs = [{"Type": types[job["ID"]], **job} for job in facts["jobs"]]
    allocations = [{"ID": str(number), **each} for number, each in enumerate(facts["allocations"])]
    cluster = Cluster(facts["nodes"], allocations, jobs)
    return cluster.ask(facts["client"], version=path.name.partition("-")[0]), recording["truth"]
