"""The problems of certificates and of their CAs."""

from dataclasses import replace

import pytest
from msgspec import structs

from nomad_exporter.agents.metrics.polls import EXPIRY
from nomad_exporter.agents.transitions import apply
from nomad_exporter.base.certificates import Certificate
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.problems.finders.access import RENEW_IN_NOMAD_JOB, problems_of_certificates
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.situation.expiry import has_unseen_certificate
from nomad_exporter.problems.situation.fleet_state import FleetState, next_state
from nomad_exporter.web.status.facts import agent_facts
from tests.support.certificates import DAY
from tests.support.fleets import AT, THRESHOLDS, after_poll, client, cluster, dead, reading
from tests.support.situations import exported_of, overview_of, problems_of, situation_of


def certificate(days_left, lifetime=365, name="agent"):
    expires = AT.wall + days_left * DAY
    return Certificate(name, expires - lifetime * DAY, expires)


LEAF = certificate(300)
OLD_CA = certificate(20, name="Old CA")
NEW_CA = certificate(360, name="New CA")


def having(snapshot, direct_chain=(), tls=(), **chains):
    """Return an agent with HTTPS and these chains. ``tls`` has further settings, by their fields in the answer."""
    state = snapshot[SELF]
    answer = replace(state.answer, **{"tls_http": True, **dict(tls)})
    return structs.replace(
        snapshot,
        agent=replace(snapshot.agent, direct_chain=direct_chain),
        states={**snapshot.states, SELF: structs.replace(state, answer=answer)},
        certificates=Certificates(**chains),
    )


def with_c1(**chains):
    return {**cluster(3), "c1": having(client(), **chains)}


def all_with(**chains):
    return {name: having(snapshot, **chains) for name, snapshot in with_c1().items()}


def with_tls(snapshot, *, rpc, http, scheme):
    agent = replace(snapshot.agent, address=replace(snapshot.agent.address, scheme=scheme))
    answer = replace(snapshot[SELF].answer, tls_rpc=rpc, tls_http=http)
    return after_poll(structs.replace(snapshot, agent=agent), SELF, answer)


def summaries(fleet, **fields):
    return [exported.summary for exported in exported_of(fleet, **fields)]


@pytest.mark.parametrize(
    ("side", "kind"), [("peer", Kind.CERTIFICATE_EXPIRING), ("own", Kind.EXPORTER_CERTIFICATE_EXPIRING)]
)
@pytest.mark.parametrize(
    ("chain", "severities"),
    [
        pytest.param([certificate(8)], [], id="more than a week"),
        pytest.param([certificate(6, lifetime=90)], ["warning"], id="last week"),
        pytest.param([certificate(0.9)], ["critical"], id="last day"),
        pytest.param([certificate(-1)], ["critical"], id="expired"),
        pytest.param([certificate(0.049, lifetime=1)], [], id="daily, renewed at the latest time"),
        pytest.param([certificate(1.6, lifetime=32)], [], id="monthly, renewed at the latest time"),
        pytest.param([certificate(0.03, lifetime=1)], ["warning"], id="daily, overdue"),
        pytest.param([certificate(0.01, lifetime=1)], ["critical"], id="daily, long overdue"),
        pytest.param([LEAF, certificate(31)], [], id="CA with more than 30 days"),
        pytest.param([LEAF, certificate(29)], ["warning"], id="CA in its last 30 days"),
        pytest.param([LEAF, certificate(0.9, lifetime=1), NEW_CA], ["critical"], id="CA that ends before its leaf"),
        pytest.param([certificate(1, 1), certificate(5, 7), NEW_CA], [], id="CA that is renewed with its leaf"),
        pytest.param([certificate(1, 1), certificate(5, 7)], [], id="weekly CA without a known root"),
        pytest.param([certificate(0.03, 0.04), certificate(0.15, 1)], [], id="daily root, rotated in time"),
        pytest.param([certificate(1, 1), certificate(1, 30)], ["warning"], id="monthly root, overdue"),
        pytest.param([certificate(0.5, 0.5), certificate(0.5, 30)], ["critical"], id="monthly root, long overdue"),
        pytest.param([certificate(1, 1), certificate(20)], ["warning"], id="yearly root of a daily certificate"),
    ],
)
def test_severity_follows_the_time_that_is_left(side, kind, chain, severities):
    problems = problems_of(with_c1(**{side: tuple(chain)}))

    assert [(problem.kind, problem.severity) for problem in problems] == [(kind, each) for each in severities]


def test_page_is_critical_while_a_certificate_expires_within_a_day():
    fleet = with_c1(peer=(Certificate("agent", 0.0, 1_800_003_600.0),))

    [exported] = exported_of(fleet)

    assert overview_of(fleet).tone == "bad"
    assert (exported.fault, exported.summary) == (
        "clients",
        "The certificate of c1 needs renewal in default/global: it expires at 2027-01-15 09:00 UTC.",
    )


def test_shared_ca_is_one_problem_that_names_the_first_to_expire():
    chain = (certificate(3), OLD_CA, certificate(3, name="Root"))

    [summary] = summaries(all_with(peer=chain, own=chain))

    assert summary.startswith('A CA of default/global needs renewal: the CA "Root" expires at 2027-01-18')


def test_remedy_for_an_expired_ca_protects_the_open_connections():
    [exported] = exported_of(all_with(peer=(LEAF, certificate(-0.1))))

    assert exported.summary.startswith("A CA of default/global has expired")
    assert exported.remedy.advice.startswith("Do not reload")


def test_certificate_that_expires_before_its_ca_is_a_problem_beside_it():
    headline = overview_of(with_c1(peer=(certificate(3), OLD_CA))).headline

    assert (headline.main, headline.remarks) == ("The certificate of c1 needs renewal", ["1 more problem"])


def test_rotation_names_who_still_depends_on_the_old_ca():
    fleet = all_with(peer=(LEAF, NEW_CA), own=(LEAF, OLD_CA))

    [of_agent] = problems_of(fleet | {"c1": having(client(), peer=(LEAF, OLD_CA))})
    [of_exporter] = problems_of(fleet)

    assert of_agent.message.endswith("One of the agents that depend on it is c1.")
    assert of_exporter.message.startswith('The CA "Old CA" of its client certificate expires')


@pytest.mark.parametrize(("days", "named"), [(2, "the certificate of its web server"), (4, "its client certificate")])
def test_problem_of_the_exporter_names_its_first_certificate_to_expire(days, named):
    [summary] = summaries(all_with(own=(certificate(3),)), web_chain=(certificate(days),))

    assert f"needs renewal: {named} expires" in summary


def test_remedy_for_the_client_certificate_of_the_exporter_reschedules_a_nomad_job():
    [exported] = exported_of(all_with(own=(certificate(3),)))

    assert RENEW_IN_NOMAD_JOB in exported.remedy.advice


@pytest.mark.parametrize(("days_left", "count"), [(0.5, 0), (0.03, 1)])
def test_silence_neither_begins_nor_ends_the_problem_of_a_certificate(days_left, count):
    c1 = having(dead(client()), peer=(certificate(days_left, lifetime=1),))
    a_day_later = replace(situation_of({**cluster(3), "c1": c1}), now=AT + DAY)

    assert len(list(problems_of_certificates(a_day_later))) == count


@pytest.mark.parametrize(
    ("rpc", "http", "scheme", "is_unseen"),
    [
        pytest.param(True, False, "http", True, id="only RPC"),
        pytest.param(True, False, "https", True, id="behind a proxy"),
        pytest.param(True, True, "unix", True, id="task API"),
        pytest.param(True, True, "https", False, id="HTTPS"),
        pytest.param(False, False, "http", False, id="no TLS"),
    ],
)
def test_page_says_that_a_certificate_cannot_be_seen(rpc, http, scheme, is_unseen):
    c1 = with_tls(client(), rpc=rpc, http=http, scheme=scheme)

    overview = overview_of({**cluster(3), "c1": c1})

    assert overview.tone == "ok"
    assert overview.headline.remarks == ["certificates for RPC are not monitored"] * is_unseen
    assert ("Agent's certificate for RPC" in agent_facts(c1, None, AT)) is is_unseen


def test_remedy_for_unseen_certificates_names_the_gauges_of_nomad():
    c1 = with_tls(client(), rpc=True, http=False, scheme="http")

    [notice] = problems_of_certificates(situation_of({**cluster(3), "c1": c1}))

    assert "nomad_agent_tls_cert_expiration_seconds and nomad_agent_tls_ca_expiration_seconds" in notice.remedy.advice


def test_facts_of_an_agent_name_its_first_ca_to_expire():
    facts = agent_facts(having(client(), peer=(certificate(3), NEW_CA, OLD_CA)), None, AT)

    assert facts["Agent's CA"].startswith('"Old CA" expires')


OF_PROXY = (certificate(3, name="proxy"),)
OF_NOMAD = (certificate(3)._replace(has_nomad_name=True),)
NAMES_VERIFIED = {"tls_rpc": True, "tls_verify_server_hostname": True, "http_address": "10.0.0.1:5656"}
AT_OWN_PORT = {**NAMES_VERIFIED, "http_address": f"10.0.0.1:{client().agent.address.port}"}


@pytest.mark.parametrize(
    ("setup", "owner"),
    [
        pytest.param({"peer": OF_PROXY}, "Agent", id="no evidence of a proxy"),
        pytest.param({"peer": OF_NOMAD, "tls": {"tls_http": False}}, "Proxy", id="agent without HTTPS"),
        pytest.param({"peer": OF_PROXY, "tls": NAMES_VERIFIED}, "Proxy", id="name that RPC would reject"),
        pytest.param({"peer": OF_NOMAD, "tls": NAMES_VERIFIED}, "Agent", id="name that RPC requires"),
        pytest.param({"peer": OF_PROXY, "direct_chain": (LEAF,)}, "Proxy", id="other certificate at its own address"),
        pytest.param({"peer": OF_PROXY, "tls": AT_OWN_PORT}, "Agent", id="wrong name at the agent's own port"),
        pytest.param({"peer": OF_NOMAD, "direct_chain": (LEAF,)}, "Agent", id="proxy at the discovered address"),
        pytest.param({"peer": OF_PROXY, "direct_chain": OF_PROXY}, "Agent", id="tunnel"),
        pytest.param({"peer": (LEAF,), "direct_chain": OF_NOMAD}, "Agent", id="valid certificate of a proxy"),
    ],
)
def test_certificate_that_needs_renewal_is_called_that_of_its_owner(setup, owner):
    snapshot = having(client(), **setup)
    [metric] = [family for family in EXPIRY if family.name == "nomad_agent_certificate_expiry_timestamp_seconds"]

    [exported] = exported_of({**cluster(3), "c1": snapshot})
    soon = OF_PROXY[0].expires

    assert ("of the proxy" in exported.summary, "of the proxy" in exported.remedy.advice) == (owner == "Proxy",) * 2
    assert "2027-01-18" in agent_facts(snapshot, None, AT)[f"{owner}'s certificate"]
    assert (soon in [value for _, value in metric.samples(snapshot)]) is (owner == "Agent")


@pytest.mark.parametrize(("direct_chain", "is_unseen"), [((), True), ((LEAF,), False)])
def test_certificate_behind_a_proxy_is_not_monitored_unless_its_own_address_shows_it(direct_chain, is_unseen):
    https = with_tls(client(), rpc=True, http=True, scheme="https")

    assert has_unseen_certificate(having(https, direct_chain, NAMES_VERIFIED, peer=OF_PROXY)) is is_unseen


@pytest.mark.parametrize(
    ("change", "inspected"),
    [
        pytest.param(lambda each: having(each, (certificate(0),)), {"c1", "c2", "c3"}, id="agent at a seed"),
        pytest.param(lambda each: having(each, peer=(certificate(0),)), {"c1", "c2", "c3"}, id="agent"),
        pytest.param(lambda each: having(each, peer=(LEAF, OLD_CA)), {"c1", "c2"}, id="CA"),
        pytest.param(lambda each: having(each, own=(certificate(0),)), {"c1", "c2"}, id="exporter"),
        pytest.param(lambda each: with_tls(each, rpc=True, http=False, scheme="http"), {"c1", "c2"}, id="unseen"),
    ],
)
def test_one_healthy_client_is_inspected_for_all_that_share_a_problem(change, inspected):
    fleet = [client("c1"), change(client("c2")), change(client("c3"))]

    to_inspect = next_state(FleetState(), fleet, {"default"}, AT, THRESHOLDS).to_inspect

    assert {snapshot.agent.name for snapshot in to_inspect.snapshots} == inspected


def test_client_with_a_new_ca_no_longer_stands_for_those_with_the_old_ca():
    c1, c2 = (having(client(name), peer=(LEAF, OLD_CA)) for name in ("c1", "c2"))
    before = next_state(FleetState(), [c1, c2], {"default"}, AT, THRESHOLDS)
    with_new_ca = structs.replace(reading(HEALTH, c1[HEALTH].answer), certificates=Certificates((LEAF, NEW_CA)))
    rotated, _ = apply(c1, with_new_ca)

    after = next_state(before, [rotated, c2], {"default"}, AT, THRESHOLDS)

    assert c2 in after.to_inspect.snapshots
