"""The judge of jobs: a pure function from the facts about a job to its state. ``all_jobs.py`` is the entry."""
