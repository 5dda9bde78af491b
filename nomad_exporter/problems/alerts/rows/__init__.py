"""The rows of the alerts that the exporter judges, with one module for each subject.

A module has the texts of its alerts, their subjects, their predicates and, at its end, their rows. What several modules
need is in ``shared.py``. Only ``table.py`` imports these modules.
"""
