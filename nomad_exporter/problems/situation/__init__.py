"""Joins what is known about agents, nodes, jobs and the exporter itself.

``knowledge.py`` holds the stores, and ``situation.py`` evaluates them at one instant.
Probes, ``check`` and the status page take their advice from the same functions.
"""
