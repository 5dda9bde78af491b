"""What the servers know about a whole region, such as its nodes and its jobs.

Every server of a region has the same state, so the exporter asks only one of them. What it asks for is a *subject*
(``subject.py``). The reader (``reader.py``) picks a server (``choice.py``), reads the subject, and keeps the answer as
a *listing* in the store (``store.py``). Metrics, the status page and discovery use that listing.
"""
