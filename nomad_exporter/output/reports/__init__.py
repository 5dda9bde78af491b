"""What probes and ``check`` answer about agents, clusters and jobs alike: a report, and a remedy with its command."""
