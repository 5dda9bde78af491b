"""The limit of the backoff. The timetable applies it, and the verdicts must allow for it."""

MAX_BACKOFF_SECONDS = 30.0
"""The maximum time from a poll that hung to the next poll, unless the interval of the poll is longer."""
