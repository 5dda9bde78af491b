"""The task drivers of a client, as its fingerprint reports them."""

from __future__ import annotations

from enum import Enum, auto


class Health(Enum):
    """The state of a task driver."""

    HEALTHY = auto()
    UNHEALTHY = auto()
    """The driver has worked since the client was started, and does not work now."""
    UNDETECTED = auto()
    """The driver has not worked since the client was started."""

    @property
    def after_restart(self) -> Health:
        """The state after a restart of the client, which forgets that the driver has ever worked."""
        return Health.UNDETECTED if self is Health.UNHEALTHY else self
