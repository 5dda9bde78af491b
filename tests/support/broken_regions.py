"""Hand-made jobs and nodes that were healthy, and have been broken for some seconds."""

from nomad_exporter.jobs.causes import Cause, PlacementReason
from nomad_exporter.jobs.read.model import Group
from nomad_exporter.jobs.read.troubles import Origin, Trouble
from tests.support.node_lists import REGION, down, judged, node
from tests.support.pages import NOW
from tests.support.region_jobs import read, service


def lasting(*jobs, seconds=30, **settings):
    """Return a region whose jobs ran well, and have been like this for some seconds."""
    fine = read(*(service(str(job.key)) for job in jobs), ago=9000, **settings)
    return read(*jobs, after=read(*jobs, after=fine, ago=seconds, **settings), **settings)


def lost(*names, seconds, others=()):
    """Return the nodes of a region, of which some were lost some seconds ago."""
    before = judged(*map(node, names), *others, ago=9000)
    return {REGION: judged(*map(down, names), *others, after=before, ago=seconds)}


def lost_with(node_name, seconds=30):
    origin = Origin(node_id=f"id-{node_name}", node_name=node_name)
    return Trouble(cause=Cause.NODE_LOST, group="app", origin=origin, began=NOW.wall - seconds)


def queued(name, reason, *troubles, running=0, drivers=()):
    fields = {"placement_reason": reason, "troubles": troubles, "drivers": drivers}
    return service(name, groups=(Group(name="app", wanted=2, running=running, queued=2 - running, **fields),))


def stranded(name, node_name="c1", running=0):
    return queued(name, PlacementReason.CONSTRAINT, lost_with(node_name), running=running)
