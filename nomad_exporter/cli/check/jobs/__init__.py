"""The command ``check jobs``. ``run.py`` has its steps."""
