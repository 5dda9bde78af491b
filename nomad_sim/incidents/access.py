"""Incidents with credentials: tokens, certificates and gossip keys."""

from __future__ import annotations

from nomad_sim.incidents.expectations import (
    CLEANUP,
    ELECTION,
    PROMOTION,
    absent,
    client_ready,
    equals,
    healthy,
    members_failed,
    not_yet_voter,
    poll_failing,
    voters,
    would_lose_quorum,
)
from nomad_sim.incidents.scenario import (
    SERVERS,
    SUPPORTED_VERSIONS,
    Action,
    Expectation,
    Incident,
    Requirements,
    Role,
    Step,
)

_OTHERS = (Role.LEADER, Role.OTHER_FOLLOWER)

_UNAUTHORIZED = (
    equals("nomad_agent_up", 0),
    poll_failing("self", "unauthorized"),
    poll_failing("members", "unauthorized"),
    absent("nomad_exporter_poll_failing", source="health"),
)

TOKEN_REVOKED = Incident(
    "token-revoked",
    "The exporter's token is revoked: the servers are live and stay ready, but the quorum is unknown.",
    (
        Step(
            "The token is revoked. Health requires no token, and the client keeps the token in its cache for up to "
            "half a minute.",
            (Action("revoke-token"),),
            (
                Expectation(SERVERS, live="ok", ready="ok", quorum="unknown", samples=_UNAUTHORIZED, within_polls=9),
                client_ready(Role.CLIENT, samples=(equals("nomad_agent_up"),)),
            ),
        ),
        Step(
            "The token is restored; the next poll succeeds.",
            (Action("restore-token"),),
            (healthy(SERVERS, samples=(equals("nomad_agent_up"),)), client_ready(Role.CLIENT)),
        ),
    ),
    Requirements(acl=True, versions=SUPPORTED_VERSIONS[:3]),
    alerts=("NomadPollFailing",),
)

CERTIFICATE_EXPIRED = Incident(
    "certificate-expired",
    "A follower's certificate expires: the follower is live, but no request succeeds.",
    (
        Step(
            "The follower serves an expired certificate; the TLS error still shows that its process is live.",
            (Action("expire-certificate", (Role.FOLLOWER,)),),
            (
                Expectation(
                    (Role.FOLLOWER,),
                    live="ok",
                    ready="poll_error",
                    quorum="ok",
                    samples=(
                        equals("nomad_agent_up", 0),
                        poll_failing("health", "certificate_expired"),
                        poll_failing("self", "certificate_expired"),
                    ),
                    within_polls=9,
                ),
                Expectation(_OTHERS, live="ok", ready="ok", quorum="insufficient_evidence"),
            ),
        ),
        Step(
            "The certificate is renewed.",
            (Action("renew-certificate", (Role.FOLLOWER,)),),
            (healthy(SERVERS, samples=(equals("nomad_agent_up"),)),),
        ),
    ),
    Requirements(tls=True),
    alerts=("NomadCertificateExpiring",),
)

GOSSIP_ENCRYPTION_OFF = Incident(
    "gossip-encryption-off",
    "A follower is restarted without the gossip key: gossip no longer reaches it, so autopilot removes it.",
    (
        Step(
            "The follower knows no other member to forward requests to. For about half a minute, it still follows the "
            "leader in Raft.",
            (Action("disable-gossip-encryption", (Role.FOLLOWER,)),),
            (
                Expectation(
                    (Role.FOLLOWER,),
                    live="ok",
                    ready="leader_unreachable",
                    quorum="ok",
                    samples=(equals("nomad_agent_serf_encrypted", 0), equals("nomad_agent_members", status="alive")),
                    after=ELECTION,
                    transient=True,
                ),
                would_lose_quorum(*_OTHERS, samples=(equals("nomad_agent_serf_encrypted"),)),
            ),
        ),
        Step(
            "Gossip marks the follower as failed, autopilot removes it, and then it has no leader.",
            (),
            (
                would_lose_quorum(*_OTHERS, after=CLEANUP, samples=(voters(2), *members_failed(Role.FOLLOWER))),
                Expectation((Role.FOLLOWER,), live="ok", ready="no_leader", after=CLEANUP + ELECTION),
            ),
        ),
        Step(
            "The follower is restarted with the key.",
            (Action("restart", (Role.FOLLOWER,)),),
            (
                not_yet_voter(Role.FOLLOWER),
                healthy(SERVERS, PROMOTION, (voters(3), equals("nomad_agent_serf_encrypted"))),
                client_ready(Role.CLIENT),
            ),
        ),
    ),
    alerts=("NomadGossipEncryptionOff",),
)

ACL_OFF = Incident(
    "acl-off",
    "A follower is restarted without ACLs: its API accepts requests without a token.",
    (
        Step(
            "The follower has ACLs off. All verdicts stay ok; only a metric differs.",
            (Action("disable-acl", (Role.FOLLOWER,)),),
            (
                healthy(SERVERS, PROMOTION),
                Expectation((Role.FOLLOWER,), samples=(equals("nomad_agent_acl_enabled", 0),)),
                Expectation(_OTHERS, samples=(equals("nomad_agent_acl_enabled"),)),
            ),
        ),
        Step(
            "The follower is restarted with ACLs.",
            (Action("restart", (Role.FOLLOWER,)),),
            (healthy(SERVERS, PROMOTION, (equals("nomad_agent_acl_enabled"),)),),
        ),
    ),
    Requirements(acl=True),
    alerts=("NomadAclOff",),
)
