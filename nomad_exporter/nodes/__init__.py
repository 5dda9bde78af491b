"""The subject ``nodes``: the clients of a region, as its servers know them.

``read/`` asks a server for the list, and ``judge/`` gives each node its condition. ``differences.py`` finds the events
for the log.
"""
