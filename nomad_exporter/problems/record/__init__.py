"""The record of problems: when each problem began, was confirmed, came back and ended.

``record.py`` makes the next record from the result of the finders, and follows each fault through its symptoms.
``confirmation.py`` decides which problems are more than normal work. ``exported.py`` words the problems, and decides
when the alert about an ended problem may end. ``steady_state.py`` tells when the next record would be the same.
"""
