"""Joins what is known about agents, nodes, jobs and the exporter itself.

``stores.py`` holds the stores, and ``situation.py`` judges their content at one instant.
Probes, ``check`` and the status page take their advice from the same functions.
"""
