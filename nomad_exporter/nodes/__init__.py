"""The nodes: the clients of a region, as its servers know them.

``read/`` asks a server for the list, and ``judge/`` gives each node its condition. ``events.py`` finds the events for
the log. ``pace.py`` decides how often the clients of a fleet are polled.
"""
