"""The panels and queries that several dashboards have, by subject."""
