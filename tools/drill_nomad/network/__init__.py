"""Random faults of the network between real Nomad servers, in which real writes are the truth.

Each *round* starts three or five new servers, and adds up to three faults of ``faults.py``. The drill then kills a
server if ``/health/quorum`` allows that, repairs everything, and watches the recovery. The scenario fails if an
assertion of ``assertions.py`` is violated, or has never applied in ten or more rounds.

A replay has the same faults, but an election can end differently. A new kind of fault changes the rounds of all
numbers. Rounds have no clients, jobs, TLS or notifications, and the drill's writes keep the cluster from being idle.
"""
