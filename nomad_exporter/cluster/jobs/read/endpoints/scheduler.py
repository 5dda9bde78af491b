"""``/v1/operator/scheduler/configuration``: whether an operator has paused the evaluation broker."""

from __future__ import annotations

from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NomadRequest


class _Configuration(Struct, rename="pascal"):
    pause_eval_broker: bool = False


class _SchedulerBody(Struct, rename="pascal"):
    scheduler_config: _Configuration


_BODY = Decoder(_SchedulerBody)


def _decode(reply: Reply) -> bool:
    return _BODY.decode(reply.body).scheduler_config.pause_eval_broker


IS_PAUSED = NomadRequest("/v1/operator/scheduler/configuration", _decode)
"""Whether the broker is paused. The request needs ``operator:read``."""
