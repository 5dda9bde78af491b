"""What has changed over time: the log of changes, the state of the fleet that it compares, and the timelines."""
