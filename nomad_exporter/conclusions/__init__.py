"""Joins what is known about agents, nodes, jobs and the exporter itself."""
