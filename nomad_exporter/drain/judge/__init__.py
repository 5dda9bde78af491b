"""Makes a forecast for each job on a client. All is pure.

``groups`` says which versions a task group may get, and whether Nomad replaces its allocations at all.
``requirements`` says which clients suit it and what it takes, ``rooms`` what is free, and
``claims`` what else may take that room. ``arithmetic`` decides whether enough is left. ``moving_groups`` and
``forecast`` join these steps, and also apply them to the jobs that wait to be placed again.
"""
