"""The routine changes of servers, each with the answers that must follow."""

from __future__ import annotations

import shutil
import signal
from collections.abc import Callable, Mapping
from typing import NamedTuple

from tools.drill_nomad.servers.play import Play


class Change(NamedTuple):
    """The steps of a change, and the number of servers at their start."""

    size: int
    perform: Callable[[Play], None]


def _rename_only_server(play: Play) -> None:
    """Rename the only server, which is also a client."""
    play.start(play.leader, expect=1, is_client=True)
    play.cluster.wait_for("the client must register", lambda: play.cluster.get("/v1/nodes"))
    play.start(play.leader, expect=1, is_client=True, name="renamed")
    play.expect(voters=1)


def _rename(play: Play) -> None:
    """Rename a follower, which later dies."""
    other, machine = play.followers
    play.start(machine, expect=3, name="renamed")
    # Nomad does not settle by itself. While gossip has the old name, the leader keeps removing the server's vote.
    play.forbid_stop(other)
    play.follow_remedy(machine)
    play.expect(voters=3)
    play.stop(machine, signal.SIGKILL)
    play.expect(voters=3, problems=["no_tolerance"], dead=["renamed"])


def _move(play: Play) -> None:
    """Move the leader's data to a machine with another name and another address."""
    play.stop(play.leader)
    disks = play.cluster.folder / "agents"
    (disks / play.leader).rename(disks / "server-4")
    play.start("server-4", expect=3)
    play.forbid_stop(play.followers[0])
    play.follow_remedy(play.leader)
    play.expect(voters=3)


def _grow(play: Play) -> None:
    """Add two servers to a server that keeps ``bootstrap_expect = 1``, and then lose a new server."""
    play.start("server-2", expect=3)
    play.start("server-3", expect=3)
    play.expect(voters=3)
    play.stop("server-3", signal.SIGKILL)
    play.expect(voters=3, problems=["no_tolerance"], dead=["server-3"])


def _shrink(play: Play) -> None:
    """Switch off two of five servers, and then follow the runbook of ``NomadVotersMissing``."""
    removed = play.followers[2:]
    for machine in removed:
        play.stop(machine)
        play.settle()
    play.expect(voters=5, problems=["voters_missing"], dead=removed)
    for machine in (*play.followers[:2], play.leader):
        play.start(machine, expect=3)
        play.settle()
    for machine in removed:
        play.remove_if_listed(machine)
    play.expect(voters=3)


def _replace(play: Play) -> None:
    """Replace the leader as the manual says."""
    play.start("server-4", expect=3)
    play.settle()
    play.stop(play.leader)
    play.remove(play.leader)
    play.expect(voters=3)


def _rebuild(play: Play) -> None:
    """Replace a dead follower with a server that has another name and another ID, but the same address."""
    other, machine = play.followers
    play.stop(machine, signal.SIGKILL)
    play.settle()
    shutil.rmtree(play.cluster.folder / "agents" / machine)
    play.start(machine, expect=3, name="rebuilt")
    # Only a member that has left costs the new server its vote.
    if not play.has_failed_member():
        play.forbid_stop(other)
        play.follow_remedy(machine)
    play.expect(voters=3)


CHANGES: Mapping[str, Change] = {
    "servers-rename-single": Change(1, _rename_only_server),
    "servers-rename": Change(3, _rename),
    "servers-move": Change(3, _move),
    "servers-grow": Change(1, _grow),
    "servers-shrink": Change(5, _shrink),
    "servers-replace": Change(3, _replace),
    "servers-rebuild": Change(3, _rebuild),
}
