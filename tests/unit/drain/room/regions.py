"""Made-up regions, and a read of their room."""

from nomad_exporter.base.clock import Instant
from nomad_exporter.drain.room.model import Room
from nomad_exporter.drain.room.read import read_room
from nomad_exporter.jobs.read.model import Jobs
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.judge.ephemeral import EphemeralNodes
from nomad_exporter.nodes.read.source import NODE_LIST
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import Session
from tests.support.drain_layouts import Cluster
from tests.support.job_server import json_reply

NOW = Instant(0.0, 0.0)


class Region(Cluster):
    """The clients c1, c2 and so on with these MB of memory. The pool ``spot`` is ephemeral."""

    def __init__(self, *memories):
        super().__init__()
        self.may_preempt = False
        """None if the token may not read the setting."""
        for number, memory in enumerate(memories, 1):
            self.add_client(f"c{number}", memory=memory)

    def send(self, path, *arguments, **options):
        if not path.startswith("/v1/operator/"):
            return super().send(path, *arguments, **options)
        self.requests.append((path, options["with_jobs_token"]))
        if self.may_preempt is None:
            return Reply(403, b"Permission denied")
        return json_reply({"SchedulerConfig": {"PreemptionConfig": {"ServiceSchedulerEnabled": self.may_preempt}}})

    def list_nodes(self):
        nodes = Session(self.send, lambda: NOW, 10.0).get(NODE_LIST)
        return judge_nodes(nodes, None, NOW.wall, ephemeral=EphemeralNodes(pools=frozenset({"spot"})))

    def read(self, previous=None, *, nodes=None, jobs=None):
        """Return the room. ``nodes`` and ``jobs`` are what the exporter has listed before."""
        nodes = nodes or self.list_nodes()
        self.requests.clear()
        session = Session(self.send, lambda: NOW, 10.0)
        return read_room(session, JobOptions(has_jobs_token=True), jobs or Jobs(), nodes, previous or Room())


def shortages_of(room):
    """Return each shortage as the client, the IDs of the jobs, and the amounts."""
    assert room.judged_at
    return {
        (room.names[each.node_id], " ".join(sorted(job.id for job in each.needs)), each.amounts)
        for each in room.shortages
    }


def tight_region(**job):
    """Return a region in which db has no other place. ``job`` has further arguments of ``put`` for db."""
    region = Region(1000, 1000)
    region.put("db", "c1", memory=600, **job)
    region.put("logs", "c2", memory=600, kind="system")
    return region


DB_IS_SHORT = {("c1", "db", "600 MB of memory")}
