"""When work runs: the timetable of polls, the scheduler, and the threads that do the work."""
