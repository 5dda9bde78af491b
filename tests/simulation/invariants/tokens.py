"""No token goes to an address that the configuration does not trust."""

from __future__ import annotations

from tests.simulation.invariants.violation import Violation
from tests.simulation.scene import Scene


def check_tokens(scene: Scene) -> None:
    """Raise Violation if the running exporter has sent its token to a host that is neither named nor allowed."""
    if hosts := scene.exporter.untrusted_hosts:
        raise Violation("token to untrusted address", f"the token went to {hosts[0]}")
