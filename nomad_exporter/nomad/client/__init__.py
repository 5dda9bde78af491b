"""The HTTP client for Nomad's API: one transport for each agent, with its connections, deadline and credentials."""
