"""Autopilot's last contacts: whether autopilot has really heard from a server, or only repeats an old value.

If a server hangs, autopilot repeats the server's last contact to the nanosecond. It also calls the server healthy until
gossip notices the failure, which takes half a minute.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import Autopilot

REPEATED_SECONDS = 5.0
"""A last contact that stays the same for this long is outdated. Autopilot asks every server every two seconds."""

_CONTACT_OF_LEADER = "0s"
"""The last contact of the leader with itself, which never changes."""


class Contact(NamedTuple):
    """The last contact of a server as autopilot formats it, and when autopilot first reported this text."""

    text: str
    since: Instant


Contacts = Mapping[str, Contact]
"""The last contact of each server, by ID."""


def update_contacts(known: Contacts, answer: Autopilot, at: Instant) -> Contacts:
    """Return the contacts after an answer that arrived at this instant."""
    contacts = {}
    for server in answer.servers:
        previous = known.get(server.id)
        if previous and previous.text == server.last_contact:
            contacts[server.id] = previous
        else:
            contacts[server.id] = Contact(server.last_contact, at)
    return contacts


def repeated_contacts(contacts: Contacts, at: Instant) -> frozenset[str]:
    """Return the IDs of the servers whose last contact is outdated in an answer that arrived at this instant."""
    return frozenset(
        server_id
        for server_id, contact in contacts.items()
        if contact.text not in ("", _CONTACT_OF_LEADER) and at.since(contact.since) >= REPEATED_SECONDS
    )
