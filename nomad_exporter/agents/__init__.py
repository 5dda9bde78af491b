"""The core: polls each agent, and turns its answers into gauges, the health bridge and the verdicts of the probes.

Read the modules in this order:

1. ``poller.py`` polls ``/v1/agent/self``, ``/v1/agent/members`` and ``/v1/agent/health`` when the schedule calls it.
   ``nomad/sources/`` describes these endpoints. The result of a poll is a reading, with an answer or a failure.
2. ``store.py`` adds the reading to the agent's snapshot (``snapshot.py``), which is all that is known about the agent.
3. ``metrics/agent_self.py``, ``metrics/members.py`` and ``metrics/health.py`` list the gauges of each endpoint.
   ``metrics/render.py`` writes their lines after each poll, and ``metrics/page.py`` joins the lines at a scrape.
4. ``bridge.py`` repeats the stored answer of ``/v1/agent/health``.
5. ``judge/`` concludes from the snapshots whether an agent is live, ready, and safe to stop.

The other modules help the poller and the store, mostly to compare a reading with the previous one.
``tests/unit/agents/test_core.py`` runs steps 1 to 4.

This package imports nothing about discovery, regions, nodes, jobs or problems, which ``make lint`` checks.
"""
