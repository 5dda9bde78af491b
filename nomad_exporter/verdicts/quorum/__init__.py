"""The quorum verdict: whether a cluster survives without a server.

A wrong "safe to stop" is the worst answer that the exporter can give. So a voter counts only if it is proven healthy,
and missing evidence never makes a stop look safer. Servers are assumed not to lie about their Raft state.

The verdict is reached in these steps:

1. ``view``: collect what each monitored server reports.
2. ``group``: join the views that share a voter into a Raft group, and choose the view to believe.
3. ``evidence``: judge each voter by gossip, by its own polls and by autopilot. ``lookup`` indexes the views for this.
4. ``state``: sum up the group, with its voters (``count``), its ``leader`` and its ``conflicts``.
5. ``server``: decide whether one server may be stopped. ``messages`` and ``remedies`` explain the decision.

``agent`` is the entry point for any agent. It passes clients on to ``client``.

Each voter is in one of three conditions:

- *proven healthy*: every source of evidence that should know the voter reports it healthy.
- *unhealthy*: at least one source reports it unhealthy. If the voter also acknowledges no entry, it is *lost*.
- *unknown*: neither of these, for example because a source has no answer, or because gossip is the only source.

A monitored agent that has not answered as a server has no view. Two words describe such an agent:

- *unseen*: discovery knows which server the agent is, so only that voter lacks evidence.
- *unidentified*: the agent is listed in the configuration and may be a server. It may be any voter without a view.
"""
