"""The subject ``jobs``: the jobs of a region, with their counts, deployments and periodic runs.

``model.py`` has the facts as values, and ``source.py`` reads them. ``verdicts/jobs`` judges them.
"""
