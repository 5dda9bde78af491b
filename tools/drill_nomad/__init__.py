"""The drill against real Nomad: incidents on a small cluster, and what the exporter must report about each.

Each *scenario* starts a cluster on loopback or in a closed network, and an exporter with the policies of
``deploy/nomad/``. The agents do not look for a cloud or for updates, and talk to no Consul but the drill's own.

``alerts/``, ``histories/``, ``network/`` and ``servers/`` describe their scenarios. The scenario ``reports`` plays the
table in ``incidents.py``, and fails unless all of this holds:

- ``/health/jobs`` and ``/metrics`` report the expected state and cause in time, and then without a break.
- ``check jobs`` says the same, and so does a second exporter that starts in the middle.
- The remedy's command works when it is pasted. The drill pastes only commands that change nothing.
- A secret in the events of a task appears in no response and no log of the exporter.

The drill has no Vault, and Nomad's Docker driver talks to a stand-in for the daemon.
If real Nomad behaves differently from the simulator, correct the simulator as well as the exporter.
"""
