"""Histories about alerts, in which outages meet changes of the monitoring, and promtool evaluates the shipped rules."""
