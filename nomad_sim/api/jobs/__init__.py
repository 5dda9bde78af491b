"""The endpoints about jobs, their allocations, deployments and evaluations."""
