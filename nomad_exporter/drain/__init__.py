"""The forecast of ``check drain``: whether Nomad will find another place for every service on a client.

``read`` reads the *layout*: the nodes, the allocations, and the services on the client. ``judge`` makes a forecast for
each job from the layout. ``report`` and ``output`` turn the forecasts into the answer.

Nothing here places or scores an allocation. A yes and a no both hold for every order and every choice of Nomad's
scheduler, so affinities, spreads and the scheduler's algorithm do not matter. Anything else is unknown.
"""
