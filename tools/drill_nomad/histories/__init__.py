"""Random histories of jobs on real Nomad, in which the exporter's answers are compared with what the tasks did.

Each history is one job of a random shape, with random updates, restarts, faults and repairs, and takes up to about 15
minutes. The scenario fails if an assertion of ``assertions.py`` is violated, or has never applied.
Add a fault to ``faults.py``, and an action to ``actions.py`` and ``generate.py``.

A replay has the same steps, but Nomad's timing differs, and so does the moment at which the drill drains a client.
Histories have no Consul, no dead agents and no forced garbage collection. A job gets only faults that its tasks or its
check show. For batch and periodic jobs, only the agreement of two exporters is checked.
"""
