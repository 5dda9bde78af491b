"""Random histories of jobs on real Nomad, in which the exporter's answers are compared with what the tasks did.

Each history is one job of a random shape, with random updates, restarts, faults and repairs, and takes up to about 15
minutes. Its groups, constraints, count and clients change, too, and ``routine.py`` works on the cluster meanwhile.
The scenario fails if an assertion of ``assertions.py`` is violated, or has never applied.
Add a fault to ``faults.py``, and an action to ``actions.py`` and ``generate.py``.

A replay has the same steps, but Nomad's timing differs, and so do the moments of the routine work.
Histories have no Consul and no dead agents. A job gets only faults that its tasks or its check show. For short batch
jobs and periodic jobs, only the agreement of two exporters is checked.
"""
