"""When work runs, and in which thread.

- ``timetable``: when each poll is due; pure bookkeeping without a clock
- ``schedule``: starts the polls that are due, and requests the chores
- ``scheduler``: apscheduler, which wakes the schedule
- ``workers``: the threads that run polls, and those for all other repeating work, such as watching a file
"""
