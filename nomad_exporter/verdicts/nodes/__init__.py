"""The judgement of nodes: whether each client works, was taken out of service, was replaced, or is lost."""
