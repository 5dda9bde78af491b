"""The command ``check``, which polls the agents once and reports verdicts as lines and an exit code.

``command`` reads the command line. For each attempt, ``run`` lets ``search`` find the agents, ``collect`` poll them,
and ``reports`` evaluate the verdicts. Without ``--wait`` there is one attempt. The question ``jobs`` is not
about agents, and has its own steps in ``jobs``.

A *question* is the argument of the command: ``live``, ``ready``, ``quorum``, ``health`` or ``jobs``. A *verdict*
answers the question with yes or no, and with a reason. A *report* is a verdict about one agent or cluster, with its
state, such as OK or CRITICAL. The state is UNKNOWN if the failed polls prove nothing about the agent.
"""
