"""Discovery: from the address of one agent to all servers and clients of its region.

Terms:

- A *seed* is a configured address at which discovery starts.
- A *listed* agent is named in the configuration. A *discovered* agent was found through a seed.
- The *inventory* of a region is what Nomad reports: its servers and its clients.
- The *roster* is what the exporter makes of the inventories so far: the agents to monitor, each with a unique name.
- A client is *selected* if it matches the filter of the seed. Every server is selected.
- The *admission* of a selected agent is either the settings to poll it with, or the reason to refuse its address.
- The *rules* of a seed are everything that decides selection and admission, such as its filter and its networks.
- A *gap* is something that discovery has not delivered, such as a region whose seed has never answered.

All that is known of one cluster is an immutable value, ``Discovery`` in ``cluster.py``. A *round* turns that value into
the next one. ``discoverer.py`` schedules the rounds. ``round.py`` has the context through which a round sends its
requests, all under one deadline. ``refresh.py`` is the round itself, which takes these steps:

1. ``seeds.py`` asks each seed for its region, its ports and its servers.
2. The round checks that each seed still leads to the known cluster.
3. ``client_search.py`` reads the clients of each region.
4. ``server_search.py`` finds the servers. Together with the clients, they form the ``Inventory`` of ``inventory.py``.
   The search leaves out the old names of renamed servers, and decides which dead servers the region still needs.
   ``client_token.py`` then lets a server test the token that clients are to receive.
   ``seed_addresses.py`` adds which of these agents answer only at the address of a seed.
5. ``roster.py`` builds the roster, whose entries are defined in ``discovered_agent.py``, and decides which agents stay.
   ``presence.py`` says which agents still answer their polls.
6. ``clones.py`` asks the former address of each node that has moved, to find machines that share a node ID.
7. ``trust.py`` admits or refuses each address. No other module gives the credentials of a seed to a discovered address.

After a round, ``fleet.py`` merges the discovered agents with the listed agents, which ``listed.py`` recognises.

The other modules report the result: ``gaps.py`` to probes and to people, ``log.py`` to the log, and ``targets.py`` to
Prometheus.

A round fetches the list of nodes itself only if the store of regions has no recent list from a known server, as at the
start. It requests ``/v1/node/ID`` for each node that is lost or has another port than the seed, and before Nomad 1.3
for every node. Allowed networks apply after the roster is built, so a reload applies them at once. A new filter applies
with the next round, even if that round fails.

A node with the name of a server but another address is probably the same machine. It is left out until a poll has shown
the server's node ID. ``check`` discovers before it polls, so it leaves such a node out, too.
"""
