"""What the servers know about their cluster. Each part that has metrics keeps them in its own ``metrics.py``.

- ``discovery/``: finds all agents of a region from one address
- ``regions/``: reads the nodes and jobs from one server of each region, and stores the answers
- ``nodes/``: the clients, as the servers see them
- ``jobs/``: whether the jobs run as they should, and why not
- ``drain/``: whether the services on a client could be rescheduled if the client were drained
- ``pace.py``: how often the clients of a very large fleet are polled
"""
