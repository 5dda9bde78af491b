"""The watch, which compares one instant with the previous one, for the log and the timelines.

``watch.py`` does so at each tick. ``differences.py`` finds what has changed about agents and clusters, and
``events.py`` words these changes.
"""
