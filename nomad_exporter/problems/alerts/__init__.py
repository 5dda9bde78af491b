"""The alerts that the problems raise. The exporter decides and words each alert, and the rules only select and hold.

Each alert has a row, whose columns ``row.py`` explains. ``rows/`` has these rows by subject, each with its texts and
its predicates, and ``table.py`` puts them in order.

The other modules read the columns, and know no particular alert.
``alert.py`` applies the table to the present problems, and ``lifecycle.py`` decides when each alert begins and
ends. ``symptoms.py`` finds the alerts that a cause holds back. ``coverage.py`` decides when the exporter may end the
alerts of its predecessor or partner, and ``premises.py`` when a partner may keep an alert from beginning.
"""
