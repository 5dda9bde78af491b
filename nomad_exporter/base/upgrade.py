"""The upgrade steps of the changelog, for the messages that a user gets after missing one."""

from __future__ import annotations

from enum import Enum


class UpgradeStep(Enum):
    """The title of a step. As a text, it is a noun phrase that says where to find the step."""

    PROBES = "Select an agent in each probe"
    NOMAD_CHECKS = "Give --poll.nomad-checks a jobs token"
    NOMAD_JOB = "Write the Nomad job again"
    REGION = "Add --region to check deployment"
    PASSWORD = "List the agents that need the password"  # noqa: S105  # This is no password.
    EPHEMERAL_NODES = "Give the exporter your ephemeral pools and classes"
    RESTRICTIONS = "Move restrictions of discovery into the file"
    ROLES = "Set the role of listed agents"
    WEB_FILE = "Remove an empty web configuration"
    EMPTY_KEYS = "Remove empty keys"

    def __str__(self) -> str:
        return f'the step "{self.value}" of 2.0.0 in the changelog'
