"""The quorum verdict: whether a cluster survives without a server.

A wrong "safe to stop" is the worst answer that the exporter can give. So a voter counts only if it is proven healthy,
and missing evidence never makes a stop look safer. Servers are assumed not to lie about their Raft state, and
followers are assumed to reach each other.

The verdict is reached in these steps:

1. ``view``: collect what each monitored server reports.
2. ``group``: join the views that share a voter into a Raft group, choose the view to believe, and count voters.
3. ``evidence``: judge each voter by gossip, by its own polls and by autopilot. ``lookup`` indexes the views for this.
   ``evidence`` also tells dead voters from those that only the exporter cannot reach.
4. ``state``: sum up the group, with its voters, its leader, and any conflict between its servers.
5. ``server``: decide whether one server may be stopped. ``texts`` explains the decision.

``agent`` is the entry point for any agent. It also judges clients.

Each voter is in one of three conditions:

- *proven healthy*: every source of evidence that should know the voter reports it healthy.
- *unhealthy*: at least one source reports it unhealthy. If the voter also acknowledges no entry, it is *lost*.
- *unknown*: neither of these, for example because a source has no answer, or because gossip is the only source.

A monitored agent that has not answered as a server has no view. Two words describe such an agent:

- *unseen*: discovery knows which server the agent is, so only that voter lacks evidence.
- *unidentified*: the agent is listed in the configuration and may be a server. It may be any voter without a view.
  If it is silent and matches one member of gossip, it is also unseen, so that messages can name it.

Missing and doubtful answers count as follows:

- A server that knows no leader is unknown, because an election may be in progress. Its gossip counts only if no server
  has a leader, and the gossip shows that the quorum is lost.
- A server is also unknown if agents with different IDs answer at its address in turn.
- A server that was away may have returned as a non-voter. It is unknown while its answer to ``self`` is outdated, as
  ``agents/outdated.py`` defines.
- Autopilot's report is no longer valid if its last contact with a server has not changed after 5 seconds.
- A listed agent that has never answered may be a server, unless its ``role`` is ``client``. With a ``role`` but no
  ``region``, it counts in its cluster's region if exactly one is known. Otherwise it counts in the region ``unknown``.
- If a discovered server has never answered, discovery may have guessed a wrong address. So polls without a response
  make it unhealthy only if gossip does not report it as alive.
- After a cluster was rebuilt, the last answer of a dead server still describes the old cluster. If that server was
  discovered, and gossip says that it has failed or left, its answer does not count as a second cluster.
"""
