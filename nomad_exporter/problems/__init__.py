"""The problems, which answer the question "what is wrong?".

``kinds.py`` lists what can be wrong. Each ``of_`` module finds the problems of one subject, ``causes.py`` connects
effects to their causes, and ``find.py`` returns the whole list. ``recorder.py`` runs these finders on a schedule, and
keeps the result in the record (``record.py``), after ``recurrence.py`` and ``confirmation.py`` have decided which
problems are more than normal work. ``all_clear.py`` decides when the alert about an ended problem may end.
``findings.py`` and ``events.py`` word the record for alerts and for the log.
"""
