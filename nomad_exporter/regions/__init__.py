"""What the servers know about a whole region, such as its nodes and its jobs.

Every server of a region has the same state, so the exporter asks only one of them. What it asks for is a *region list*
(``lists.py``). The reader (``reader.py``) picks a server (``choice.py``), reads the list, and keeps the answer as a
*listing* in the store (``store.py``). Metrics, the status page and discovery use that listing.

To add a region list beside nodes and jobs:

1. Create a package with ``read/``, ``judge/`` and ``sources.py``, and name it in the layers of ``.importlinter``.
2. Add its settings to ``config/settings.py``, and its ``RegionListMetrics`` to its own ``metrics.py``.
3. Wire it as ``app/nodes.py`` does, and list it in ``app/exporter.py`` and ``tools/catalogue.py``.
4. Make its verdicts available in ``stores.py`` and ``situation.py`` of ``problems/situation/``.
5. Add its kinds of problems, and list their finder in ``problems/finders/all_problems.py``.
6. If it has events, compare them in ``problems/watch.py``, and list them in ``tests/support/event_kinds.py``.
"""
