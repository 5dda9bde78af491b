"""The list of problems, which answers the question "what is wrong?".

``kinds.py`` lists what can be wrong. Each ``of_`` module finds the problems of one subject, ``causes.py`` connects
effects to their causes, and ``find.py`` returns the whole list. ``findings.py`` prepares that list for alerts, with
the help of ``confirmation.py``, ``faults.py`` and ``sightings.py``.
"""
