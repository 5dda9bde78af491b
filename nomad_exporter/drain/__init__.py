"""The forecast of ``check drain``: whether Nomad will find another place for every service on a client.

``read`` reads the *layout*: the nodes, the allocations, and the jobs that may get new allocations. ``judge`` makes a
forecast for each job on the client. ``report`` turns the forecasts into the answer.

``room`` uses the same parts in the running exporter, to judge the loss of any one client.

Nothing here places or scores an allocation. A yes and a no depend neither on the order in which Nomad moves the
allocations nor on the clients that it picks, so affinities, spreads and the scheduler's algorithm do not matter.
Anything else is unknown.
"""
