"""Discovery: from the address of one agent to all agents of its region, and to their targets for Prometheus."""
