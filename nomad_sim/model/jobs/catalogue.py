"""The jobs that run in each region with a client, and the jobs that faults submit."""

from __future__ import annotations

from nomad_sim.model.jobs.specs import (
    BATCH,
    SYSTEM,
    Behavior,
    Check,
    Group,
    Key,
    Reschedule,
    Restart,
    Schedule,
    Service,
    Spec,
    TaskKind,
)

_ONE_ATTEMPT = (Group(reschedule=Reschedule.NEVER),)

_STOREFRONT = Service("storefront", (Check("alive"), Check("warm", is_readiness=True)))
_REST_API = Service("rest-api", (Check("alive"),))

WEB = Spec(Key("default", "web"), groups=(Group(count=3, service=_STOREFRONT),), team="web")
API = Spec(Key("default", "api"), groups=(Group(count=2, service=_REST_API),), team="web")
PAYMENTS = Spec(Key("shop", "payments"), groups=(Group(count=2, reschedule=Reschedule.NEVER),), team="shop")
CART = Spec(Key("shop", "cart"), groups=(Group(count=2, tasks=(TaskKind.SIDECAR, TaskKind.MAIN)),), team="shop")
LOG_SHIPPER = Spec(Key("default", "log-shipper"), SYSTEM, _ONE_ATTEMPT, team="platform")
MIGRATE = Spec(Key("shop", "migrate"), BATCH, _ONE_ATTEMPT, team="shop")
BACKUP = Spec(
    Key("default", "backup"),
    BATCH,
    _ONE_ATTEMPT,
    team="platform",
    schedule=Schedule("* * * * *", 60, prohibits_overlap=True),
)
TRANSCODE = Spec(Key("default", "transcode"), BATCH, _ONE_ATTEMPT, is_parameterized=True)

STANDARD = (WEB, API, PAYMENTS, CART, LOG_SHIPPER, MIGRATE, BACKUP, TRANSCODE)
"""The jobs that a user has registered in a healthy region."""

TOO_BIG = Spec(Key("default", "too-big"), groups=(Group("main", is_too_big=True),))
"""A job that needs more CPU than any client has."""

CRASHES = Spec(
    Key("default", "crashes"),
    groups=(
        Group("replaced", behavior=Behavior.EXITS, restart=Restart.TWICE, reschedule=Reschedule.AT_ONCE),
        Group("restarted", behavior=Behavior.EXITS, restart=Restart.FOR_EVER),
    ),
)
"""A job whose tasks exit at once. Nomad replaces the allocation of one group, and restarts the other's for ever."""

LEAKS = Spec(Key("default", "leaks"), groups=(Group(behavior=Behavior.LEAKS, restart=Restart.FOR_EVER),))
"""A job whose task is killed for lack of memory again and again."""

DATABASE = Spec(Key("shop", "database"), groups=(Group(is_large=True),), team="shop")
"""A job that fills more than half of a client. Its fault gives it one allocation for each client."""

SUBMITTED = (TOO_BIG, CRASHES, LEAKS, DATABASE)
"""The jobs that faults submit."""
