"""The problems, which answer the question "what is wrong?". The exporter arrives at them in four steps.

1. ``situation/`` collects the verdicts about agents, nodes and jobs at one instant.
2. ``finders/`` finds the problems in that situation.
3. ``record/`` follows the problems over time, and decides when each is confirmed and when it ends.
4. ``alerts/`` decides which alerts the recorded problems raise.

``problem.py`` defines a problem, and ``kinds.py`` lists what can be wrong. ``metrics.py`` and ``report.py`` turn the
record into the series behind the alerts, and into the answer of ``/health/problems``.

Beside these steps, ``watch/`` logs how the verdicts change, and keeps their timelines.
"""
