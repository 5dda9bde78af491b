"""Reads the nodes of a region. ``node.py`` and ``model.py`` have the facts as values."""
