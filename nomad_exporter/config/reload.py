"""What a reload must not remove from a file.

A key that a template or an editor has lost looks the same as a key that was removed on purpose. So removing a key that
protects something requires a restart.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from nomad_exporter.base.text import format_list
from nomad_exporter.config.errors import DocumentError
from nomad_exporter.config.model import Config
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Agent

PROTECTED_KEYS = (
    "agents",
    "tls_server_config",
    "client_ca",
    "client_auth_type",
    "client_allowed_sans",
    "basic_auth_users",
)
"""The keys that only a restart can remove: ``agents`` in the configuration file, the others in the web configuration.

Without ``agents``, the exporter would monitor only this machine. Without the other keys, it would serve everyone.
"""


def reject_unsafe_reload(before: Config, after: Config) -> None:
    """Raise DocumentError if a reload would lose one of the ``PROTECTED_KEYS``, or a seed's ``allow``."""
    reject_removed_keys(after.file, before.keys, after.keys)
    addresses = [str(seed.agent.address) for seed in after.seeds if _has_lost_allow(seed, before.seeds)]
    if addresses:
        raise _removal_error(after.file, f"allow for {format_list(addresses)}")


def reject_removed_keys(file: Path | None, before: frozenset[str], after: frozenset[str]) -> None:
    """Raise DocumentError if ``file`` no longer sets one of the ``PROTECTED_KEYS``, or has become empty.

    ``before`` and ``after`` are the keys to which the old and the new content of the file give a value.
    """
    if before and not after:
        raise _removal_error(file, ", ".join(sorted(before)))
    removed = [key for key in PROTECTED_KEYS if key in before and key not in after]
    if removed:
        raise _removal_error(file, ", ".join(removed))


def _removal_error(file: Path | None, removed: str) -> DocumentError:
    return DocumentError(f"{file} no longer sets {removed}; restart the exporter if that is intended")


def _has_lost_allow(seed: Seed, earlier_seeds: Sequence[Seed]) -> bool:
    """Return whether ``seed`` has no ``allow``, although an earlier seed of its region or at its address had one."""
    if seed.allow:
        return False
    same_region = [earlier for earlier in earlier_seeds if _can_share_region(earlier.agent, seed.agent)]
    if any(earlier.allow for earlier in same_region):
        return True
    # The same seed existed before, without ``allow``. Do not compare it with other seeds at its address, because one
    # load balancer can be the seed of several regions, of which only some have ``allow``.
    if any(earlier.agent.address == seed.agent.address for earlier in same_region):
        return False
    # The address identifies a seed whose cluster or region was renamed in the same edit.
    return any(earlier.allow for earlier in earlier_seeds if earlier.agent.address == seed.agent.address)


def _can_share_region(first: Agent, second: Agent) -> bool:
    """Return whether two seeds can lead to the same agents.

    A seed without a configured region can lead to any region of its cluster.
    """
    if first.cluster != second.cluster:
        return False
    return not first.region or not second.region or first.region == second.region
