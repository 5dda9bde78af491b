"""The report on jobs, which ``/health/jobs`` serves and ``check jobs`` prints. ``answer.py`` has its rules."""
