"""Histories about alerts, in which outages meet changes of the monitoring, and promtool evaluates the shipped rules.

Paste a history that has failed into ``REGRESSIONS`` in ``tests/contract/alerts/test_paging_histories.py``.
"""
