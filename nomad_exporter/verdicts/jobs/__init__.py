"""The verdicts about jobs: does the work run as it should? They never affect ``live``, ``ready`` or ``quorum``."""
