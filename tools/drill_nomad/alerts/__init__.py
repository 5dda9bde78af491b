"""Scenarios with a real Prometheus and Alertmanager, and who must be notified of each incident.

The exporter has its default intervals. In the files of ``nomad-exporter init``, the drill changes only the addresses
and the receivers, scrapes every 30 seconds, and adds the team route from the comment in ``alertmanager.yml``.

Each receiver of a fault must get one warning that names the subject and the cause, and then one all-clear. Any other
message fails the scenario. ``notifications.py`` has the deadlines. Add a fault to ``scenarios.py`` or ``checks.py``.
"""
