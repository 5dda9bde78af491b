"""What has changed over time: typed events, the log that writes them, and the timelines of agents and clusters."""
