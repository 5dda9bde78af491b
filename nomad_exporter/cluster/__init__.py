"""What the servers know about their cluster. Each part that has metrics keeps them in its own ``metrics.py``.

- ``discovery/``: finds all agents of a region from one address
- ``regions/``: reads the nodes and jobs from one server of each region, and stores the answers
- ``nodes/``: the clients, as the servers see them
- ``jobs/``: whether the jobs run as they should, and why not
- ``drain/``: whether the services on a client could be rescheduled if the client were drained
- ``room/``: which services would lack room if one client were lost
- ``pace.py``: how often the clients of a fleet are polled

To add a subject beside nodes and jobs:

1. Create a package with ``read/``, ``judge/`` and ``subject.py``, and name it in the layers of ``.importlinter``.
2. Add its settings to ``config/settings.py``, and its ``SubjectMetrics`` to its own ``metrics.py``.
3. Wire it as ``app/node_subject.py`` does, and list it in ``app/exporter.py`` and ``tools/catalogue.py``.
4. Make its verdicts available in ``knowledge.py`` and ``situation.py`` of ``problems/situation/``.
5. Add its kinds of problems, and list their finder in ``problems/finders/all_problems.py``.
6. If it has events, compare them in ``problems/watch/watch.py``, and list them in ``tests/support/event_kinds.py``.
"""
