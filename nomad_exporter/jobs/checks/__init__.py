"""Service checks: whether the services of running allocations answer, according to Nomad and to Consul.

``source.py`` has the steps of one read. It lists the allocations that have checks (``allocations.py``), looks up
what their jobs define (``details.py``), and asks the two providers (``nomad.py``, ``consul.py``). ``results.py``
follows each allocation from read to read, and ``summary.py`` adds the results up for the judge of jobs.

The output of a check can hold secrets. No decoder in this package has a field for it.
"""
