"""``/v1/operator/scheduler/configuration``: whether the evaluation broker is paused, and whether services preempt."""

from __future__ import annotations

from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NomadRequest


class _Preemption(Struct, frozen=True, rename="pascal"):
    service_scheduler_enabled: bool = True


class _Configuration(Struct, rename="pascal"):
    pause_eval_broker: bool = False
    preemption_config: _Preemption = _Preemption()


class _SchedulerBody(Struct, rename="pascal"):
    scheduler_config: _Configuration


_BODY = Decoder(_SchedulerBody)


def _decode(reply: Reply) -> _Configuration:
    return _BODY.decode(reply.body).scheduler_config


_PATH = "/v1/operator/scheduler/configuration"

IS_PAUSED = NomadRequest(_PATH, lambda reply: _decode(reply).pause_eval_broker)
"""Whether the broker is paused. The request needs ``operator:read``."""

MAY_SERVICES_PREEMPT = JobRequest(_PATH, lambda reply: _decode(reply).preemption_config.service_scheduler_enabled)
"""Whether a service may evict allocations of a lower priority. The request needs ``operator:read``."""
