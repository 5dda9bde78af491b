"""The alerts that the problems raise. The exporter decides and words each alert, and the rules only select and hold.

``table.py`` has a row for each alert. Its columns are in ``conditions.py``, ``subjects.py`` and ``texts.py``.
``candidates.py`` applies the table to the present problems, and ``lifecycle.py`` decides when each alert begins and
ends. ``symptoms.py`` finds the alerts that a cause holds back. ``judgements.py`` decides when the exporter may end the
alerts of its predecessor or partner, and ``premises.py`` when a partner may keep an alert from beginning.
"""
