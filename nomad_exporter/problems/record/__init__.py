"""The record of problems: when each problem began, was confirmed, came back and ended.

``record.py`` makes the next record from the result of the finders.
``ongoing.py`` follows one fault through its symptoms, and ``ended.py`` keeps it when it is over.
``recurrence.py`` and ``confirmation.py`` decide which problems are more than normal work, and ``all_clear.py`` decides
when the alert about an ended problem may end. ``exported.py`` and ``events.py`` word the record for alerts and the log.
"""
