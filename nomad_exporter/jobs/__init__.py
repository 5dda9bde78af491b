"""The subject ``jobs``: whether the work of a region runs as it should.

``read/`` asks a server for the facts, and ``judge/`` gives each job its state. ``report/`` answers a question about
some jobs, and ``differences.py`` finds the events for the log. Jobs never affect ``live``, ``ready`` or ``quorum``.
"""
