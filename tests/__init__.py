"""The tests.

- ``unit/`` has the unit tests, in the layout of the modules.
- ``contract/`` has one file for each promise of the product.
- ``system/`` has the tests against real programs.
- ``drills/`` has scripts that change the system, and need a disposable machine.
- ``recordings/`` has responses of real agents, and ``golden/`` the metrics expected from them.

To write a test, start from one of these files:

- whether a server may stop: ``unit/agents/judge/quorum/test_server.py``
- that no failed poll hides a fault of a voter: ``unit/agents/judge/quorum/worlds.py``
- the cause of a failed task: ``unit/jobs/test_causes.py``
- the cause of a failed placement: ``unit/jobs/test_placement_and_volumes.py``
- that a problem is found: ``unit/problems/finders/test_servers.py``
- an HTTP response: ``unit/web/test_health.py``
- a slow or broken agent: ``contract/agents/test_hostile.py``
- verdicts through a series of faults: ``unit/simulation/test_histories.py``
- an alert about servers, from the fault to its repair: ``simulation/lasting.py``
- an alert about jobs: ``contract/alerts/test_job_rules.py``
- an alert from Nomad's telemetry: ``contract/alerts/test_workload_rules.py``
- a lost exporter or a changed target: ``contract/alerts/test_exporter_rules.py``, with the fixture ``markers``
- a notification: ``system/test_notifications.py``
- a dashboard panel: ``contract/dashboards/test_first_screens.py``
- the Helm chart: ``system/test_helm_chart.py``
"""
