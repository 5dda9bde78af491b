"""The event, the limits on events, and the log that writes them.

This package knows no subject. Each subject has its kinds of events in ``events.py``, and finds them in
``events.py``.
"""
