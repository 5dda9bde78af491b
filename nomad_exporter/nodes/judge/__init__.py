"""The judge of nodes: whether each works, is out of service, was replaced or is lost. ``all_nodes.py`` is the entry."""
