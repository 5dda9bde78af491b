"""The problems, which answer the question "what is wrong?". The exporter arrives at them in four steps.

1. ``situation/`` collects the verdicts about agents, nodes and jobs at one instant.
2. ``finders/`` finds the problems in that situation.
3. ``record/`` follows the problems over time, and decides when each is confirmed and when it ends.
4. ``alerts/`` decides which alerts the recorded problems raise, and words them.

``recorder.py`` runs these steps on a schedule, and keeps the newest record together with its alerts. The record and the
alerts each have their own waits, because the record confirms a cause together with its effects, and an alert sometimes
must not follow.

``problem.py`` defines a problem, and ``kinds.py`` lists what can be wrong. ``metrics.py`` and ``report.py`` turn the
record into the series behind the alerts, and into the answer of ``/health/problems``.

Beside these steps, ``watch.py`` logs how the verdicts change, and keeps their timelines.

To add a problem with its alert, copy ``NomadAclOff`` and its kind ``ACL_OFF`` in each of these steps:

1. Add the kind's row to ``kinds.py``. It names the alert, and ``traits.py`` explains its other columns.
2. Find the problem in a module that ``finders/all_problems.py`` lists, and test it with ``problems_of``.
3. If a healthy client can have the problem, test that case, and change ``profile_of`` in
   ``situation/fleet_state.py``. The exporter inspects only one client of each profile. So return ``None`` for a
   client with a problem of its own, or extend ``ClientProfile`` for a problem of a whole region.
4. Add the alert's row to a group in the module of its subject in ``alerts/rows/``. The alert has the texts of its
   problem, unless you write others in that module.
5. Add the runbook to ``docs/runbooks.md``, in the order of the rules. Then run ``make rules dashboards docs``.
6. Add a case to ``tests/simulation/lasting.py``, as its docstring explains. If the alert is critical, also list the
   case in ``FOR_EVERY_CHANGE`` of ``test_server_rules.py``.
"""
