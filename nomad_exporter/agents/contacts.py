"""The last contacts that autopilot reports."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import Autopilot

REPEATED_SECONDS = 5.0
"""The time after which a repeated value is no evidence; autopilot asks every server for a new one every two seconds."""


_LEADER = "0s"


class Contact(NamedTuple):
    """The last contact of a server, as autopilot formats it, and when it was first reported."""

    text: str
    since: Instant


Contacts = Mapping[str, Contact]
"""The last contact of each server, by ID."""


def update_contacts(known: Contacts, answer: Autopilot, at: Instant) -> Contacts:
    """Return the contacts after an answer that arrived at this instant."""
    new = {server.id: Contact(server.last_contact, at) for server in answer.servers}
    return {
        key: old if (old := known.get(key)) and old.text == contact.text else contact for key, contact in new.items()
    }


def repeated_contacts(contacts: Contacts, at: Instant) -> frozenset[str]:
    """Return the IDs of the servers of which an answer at this instant proves nothing."""
    return frozenset(
        key
        for key, contact in contacts.items()
        if contact.text not in ("", _LEADER) and at.since(contact.since) >= REPEATED_SECONDS
    )
