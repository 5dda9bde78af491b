"""The scenario ``servers``: an operator renames, adds, removes and replaces servers.

``changes.py`` has the steps and the expected answers. Whenever Nomad has settled, ``play.py`` requires these answers
both from an exporter that has run all the time and from one that was just started.
"""
