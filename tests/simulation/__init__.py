"""A deterministic simulation of the whole exporter against the simulator.

A *history* is a layout, such as listed agents or discovery, and a list of steps, such as a kill or a reload. It is
played on a simulated clock, without sockets or threads. ``invariants/`` compares the exporter's responses with the true
state of the cluster, and ``limits.py`` has the only delays that it tolerates.

``make simulate`` plays random histories until one fails, and prints that history as Python code. Fix the exporter, and
paste the history into ``REGRESSIONS`` in ``tests/unit/simulation/test_histories.py``. To add a kind of step, write a
function in ``actions.py``, and name it in ``THEMES`` in ``generate.py``. ``agreement/`` has the histories about jobs,
and ``paging/`` those about alerts.

Mark each test file that uses the simulation with ``pytest.mark.no_cover``. The simulation runs on greenlets, and
measuring their coverage can hang Python 3.11.

The simulation has no TLS, DNS or proxies. Histories have no federated regions and use the default intervals, and those
about agents do not run ``check``. Greenlets switch only where they wait for an agent, so the simulation finds no races
between threads.
"""
