"""What is known about each agent: its polls, its snapshot, the changes between snapshots, the store and the judge."""
