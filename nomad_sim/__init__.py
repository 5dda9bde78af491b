"""A simulated Nomad cluster: a model of Raft, gossip and heartbeats, and the HTTP API of its agents.

The demo and the tests use this simulator. It shares no code with the exporter, so that a bug in shared code cannot make
both agree on a wrong result.

Start reading at ``model/``, from which ``api/`` computes the responses. The agents serve their own state, nodes, jobs
and telemetry, with the errors of real agents, and ``model/timing.py`` has their delays. If you add a fault that leaves
new state behind, also end it in ``repair.py``.

The simulator differs from Nomad in these ways:

- There is no Consul, and no list of services.
- Of the versions of a job, only the newest is served.
- The scheduler does not add up resources. It only keeps two allocations of a large job apart.
- The telemetry does not keep outdated series.
- The job ``load``, whose allocations start and stop all the time, exists only in the telemetry.
- Only ``load`` keeps its allocations on a disconnected client.
- The allocations on a dead client keep working until the servers mark the node as down or disconnected.
- Jobs run in every node pool, and nothing is preempted.
- A restart policy has no interval, and the delays of restarts and replacements do not vary.
- A drain that kills a batch job leaves it unreplaced in every version, as Nomad 2.0 does.
- A service that loses all its allocations gets no new deployment, whereas Nomad 2.0 starts one for the same version.
- A snapshot has only the jobs, and a restore also puts their tasks back as they were.
- ``block-http`` refuses connections, whereas a real firewall often drops them.
- A follower whose state machine hangs stops voting at once.
  A real follower goes on until 128 batches of Raft entries are queued.
"""
