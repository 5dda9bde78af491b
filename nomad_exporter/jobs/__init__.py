"""The jobs of a region: whether its work runs as it should.

``states.py``, ``causes.py`` and ``errors.py`` are closed lists, in which each name has one row with all its facts.

``read/`` asks a server for the facts, and ``judge/`` gives each job its state. ``report/`` answers a question about
some jobs, and ``events.py`` finds the events for the log. Jobs never affect ``live``, ``ready`` or ``quorum``.
"""
