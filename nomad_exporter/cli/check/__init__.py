"""The command ``check``, which polls the agents once and reports verdicts as lines and an exit code.

``command`` reads the command line. For each attempt, ``run`` lets ``search`` find the agents, ``collect`` poll them,
and ``reports`` evaluate the verdicts.
"""
