"""The limit of the backoff of polls that hang.

It is in this package because both the timetable and the verdicts need it.
"""

MAX_BACKOFF_SECONDS = 30.0
"""The maximum time from a poll that hung to the next poll, unless the interval of the poll is longer."""
