"""Stores and readers of regions, without a schedule or threads."""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.app.jobs import wire_jobs
from nomad_exporter.app.nodes import wire_nodes
from nomad_exporter.config.model import build_config
from nomad_exporter.nomad.tokens import Tokens
from nomad_exporter.regions.lists import AskedServer
from nomad_exporter.regions.metrics import render_listing
from nomad_exporter.regions.reader import RegionReader
from nomad_exporter.regions.store import RegionStore
from tests.support.settings import settings

CONFIG = build_config(settings(), ())

ANY_SERVER = AskedServer(("default", "s1"), "id-s1", frozenset({"id-s1"}))


def region_store(*, has_jobs=False, **changed):
    """Return an empty store with the exporter's region lists, whose ``changed`` fields differ from the defaults."""
    store = RegionStore(render_listing)
    region_lists = [wire_nodes(CONFIG), *(wire_jobs(CONFIG) if has_jobs else ())]
    store.configure(replace(region_list, **changed) for region_list in region_lists)
    return store


def region_reader(agents, find_transport, clock, **changed):
    """Return a reader into a new store of regions."""
    regions = region_store(**changed)
    return RegionReader(
        agents=agents,
        regions=regions,
        find_transport=find_transport,
        tokens=Tokens(clock),
        clock=clock,
        on_changes=lambda *_: None,
    )


def read_regions(reader):
    """Read each region list of each region once, if the region has a server to ask. Return the outcomes."""
    polls = [poll for region in sorted(reader.agents.regions()) for poll in reader.scheduled_polls(region)]
    return [poll.action(0.0) for poll in polls if poll.is_wanted()]
