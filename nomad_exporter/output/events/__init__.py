"""The event, the limits on events, and the log that writes them.

This package knows no particular event. ``agents/``, ``nodes/`` and ``jobs/`` each define and find their events in their
own ``events.py``.
"""
