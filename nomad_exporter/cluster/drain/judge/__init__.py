"""Makes a forecast for each job on a client. All is pure.

``requirements`` and ``constraints`` say which clients suit a task group, and ``rooms`` says what is free there.
``arithmetic`` decides whether that is enough, and ``forecast`` joins these steps.
"""
