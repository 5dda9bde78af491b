"""The warning that a token travels to discovered agents over plain HTTP."""

from __future__ import annotations

from nomad_exporter.discovery.cluster import Discovery

PLAIN_HTTP_REMEDY = "Enable tls.http on the agents. Until then, everybody on the network path can read the token."


def agents_with_exposed_token(discovery: Discovery) -> list[str]:
    """Return the names of the agents that receive a token over plain HTTP although the seed looks safe.

    A seed looks safe if it is an https load balancer, or an agent on this machine. For any other seed with plain HTTP,
    the configuration has already warned.
    """
    seed_addresses = [seed.agent.address for seed in discovery.seeds]
    has_https_seed = any(address.scheme == "https" for address in seed_addresses)
    has_only_local_seeds = all(address.is_local for address in seed_addresses)
    names = []
    for agent in discovery.agents:
        if agent.address.scheme != "http" or not agent.credentials.has_token:
            continue
        if has_https_seed or (has_only_local_seeds and not agent.address.is_local):
            names.append(agent.name)
    return names
