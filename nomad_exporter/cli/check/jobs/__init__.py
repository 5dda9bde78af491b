"""The questions of ``check`` that read jobs from the leader of a region.

``start`` connects to Nomad. The steps of ``check jobs`` are in ``run``, and those of the other two questions are in
``deployment`` and ``drain``. After an election, ``proofs`` tells all three which clients may be dead.
"""
