"""The drill against real Nomad: incidents on a small cluster, and what the exporter must report about each."""
