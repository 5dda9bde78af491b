"""The HTTP paths. Start with ``routes.py``, which lists every path and its handler.

A handler makes its response from the request, the current instant and the ``AppState``, which holds all data.
"""
