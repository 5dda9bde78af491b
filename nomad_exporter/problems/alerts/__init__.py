"""The alerts that the problems raise.

``table.py`` has a row for each alert. The functions in its columns are in ``conditions.py`` and ``subjects.py``.
``candidates.py`` applies the table to the present problems, and ``lifecycle.py`` decides when each alert begins and
ends. ``judgements.py`` decides when the exporter may end the alerts of its predecessor or partner.
"""
