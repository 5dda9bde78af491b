"""Histories about jobs, in which a running exporter and ``check jobs`` must agree within two reads.

Both must give each job the same state, condition and cause. ``memories.py`` has the only exceptions. Each fault in
``nomad_sim/job_faults.py`` is a step, and must be named in ``THEMES`` in ``generate.py``.

Paste a history that has failed into ``REGRESSIONS`` in ``tests/unit/simulation/test_agreement.py``.
"""
