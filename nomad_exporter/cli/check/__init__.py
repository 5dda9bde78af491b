"""The command ``check``, which polls the agents once and reports verdicts as lines and an exit code.

``command`` reads the command line. For each attempt, ``run`` lets ``search`` find the agents, ``collect`` poll them,
and ``reports`` judge the agents. Without ``--wait`` there is one attempt. The questions ``jobs``,
``deployment`` and ``drain`` read jobs, and have their own steps in ``jobs``.

A *question* is the argument of the command, such as ``live``, ``ready``, ``quorum`` or ``health``. A *verdict*
answers the question with yes or no, and with a reason. A *report* is a verdict about one agent or cluster, with its
state, such as OK or CRITICAL. The state is UNKNOWN if the failed polls prove nothing about the agent.
"""
