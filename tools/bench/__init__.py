"""The benchmark: what polls, scrapes and probes cost, beside the same work of other programs.

With a fleet, the exporter runs on one core, and is scraped with gzip. Another core runs the scrapes and the agents.
The module that measures a table describes its method and its columns.
"""
