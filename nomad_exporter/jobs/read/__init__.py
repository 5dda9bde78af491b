"""Reads the jobs of a region, with their counts, deployments and periodic runs.

``model.py`` has the facts as values. ``source.py`` reads them, with one module of ``endpoints/`` for each kind of
request, and ``assembly.py`` joins the answers into jobs.
"""
