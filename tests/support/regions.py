"""Stores and readers of regions, without a schedule or threads."""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.app.job_subjects import job_subjects
from nomad_exporter.app.node_subject import node_subject
from nomad_exporter.config.model import build_config
from nomad_exporter.nomad.tokens import Tokens
from nomad_exporter.regions.metrics import render_listing
from nomad_exporter.regions.reader import RegionReader
from nomad_exporter.regions.store import RegionStore
from nomad_exporter.regions.subject import AskedServer
from tests.support.settings import settings

CONFIG = build_config(settings(), ())

ANY_SERVER = AskedServer(("default", "s1"), "id-s1", frozenset({"id-s1"}))


def region_store(*, has_jobs=False, **changed):
    """Return an empty store with the exporter's subjects, whose ``changed`` fields differ from the defaults."""
    store = RegionStore(render_listing)
    subjects = [node_subject(CONFIG), *(job_subjects(CONFIG) if has_jobs else ())]
    store.configure(replace(subject, **changed) for subject in subjects)
    return store


def region_reader(agents, find_wire, clock, **changed):
    """Return a reader into a new store of regions."""
    regions = region_store(**changed)
    return RegionReader(
        agents=agents,
        regions=regions,
        find_wire=find_wire,
        tokens=Tokens(clock),
        clock=clock,
        on_changes=lambda *_: None,
    )


def read_regions(reader):
    """Read each subject of each region once, if the region has a server to ask. Return the outcomes."""
    polls = [poll for region in sorted(reader.agents.regions()) for poll in reader.scheduled_polls(region)]
    return [poll.action(0.0) for poll in polls if poll.is_wanted()]
