"""``/metrics``: which series, in which format, compressed or not."""

from __future__ import annotations

import gzip
import json
import re
from collections import Counter
from typing import Any

import pytest
from prometheus_client import parser
from prometheus_client.openmetrics import parser as openmetrics

from nomad_exporter.agents.metrics.render import Rendered, render_agent
from nomad_exporter.agents.poller import poll
from nomad_exporter.agents.store import Store
from nomad_exporter.http_server.http import HTTPError, Response
from nomad_exporter.nomad.sources import SELF, SOURCES, Reply
from nomad_exporter.output.metrics.formats import Format
from nomad_exporter.web.scrape import scrape, scrape_key
from tests.support.answers import FakeTransport, agent
from tests.support.pages import NOW, app_state_of, get, recorded, store_of
from tests.support.recordings import situation

PROMETHEUS_2 = (
    "application/openmetrics-text;version=1.0.0,application/openmetrics-text;version=0.0.1;q=0.75,"
    "text/plain;version=0.0.4;q=0.5,*/*;q=0.1"
)
PROMETHEUS_3 = (
    "application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.6,"
    "application/openmetrics-text;version=0.0.1;q=0.5,text/plain;version=1.0.0;escaping=allow-utf-8;q=0.4,"
    "text/plain;version=0.0.4;q=0.3,*/*;q=0.2"
)
PROMETHEUS_3_WITH_NATIVE_HISTOGRAMS = (
    "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited;"
    "escaping=allow-utf-8;q=0.7," + PROMETHEUS_3
)
BROWSER = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"
OPENMETRICS = "application/openmetrics-text;version=1.0.0"


def two_servers() -> Store[Rendered]:
    """Return a store of two agents, both polled successfully."""
    agents = (agent("a1"), agent("a2"))
    store = Store(agents, render_agent)
    for each in agents:
        for source in SOURCES:
            store.record(each, recorded(source, "2.0.5/healthy/s2-leader"))
    return store


def scraped(target: str = "/metrics", **headers: str) -> Response:
    return scrape(app_state_of(two_servers()), get(target, **headers), NOW)


def agents_on(response: Response) -> set[str]:
    return set(re.findall(r'[{,]agent="([^"]+)"', response.body.decode()))


def families_on(response: Response) -> set[str]:
    """Return the families on a page, by the parser of prometheus_client, which rejects a page with any wrong line."""
    read: Any = openmetrics if "openmetrics" in response.media_type else parser
    return {family.name for family in read.text_string_to_metric_families(response.body.decode())}


def exporter_series(response: Response) -> list[str]:
    return re.findall(r"^(?:process_|python_|nomad_exporter_build)\S+", response.body.decode(), re.MULTILINE)


@pytest.mark.parametrize(
    ("accept", "expected"),
    [
        pytest.param("", Format.TEXT, id="no-header"),
        pytest.param("*/*", Format.TEXT, id="curl"),
        pytest.param(BROWSER, Format.TEXT, id="browser"),
        pytest.param(PROMETHEUS_2, Format.OPENMETRICS, id="prometheus-2"),
        pytest.param(PROMETHEUS_3, Format.OPENMETRICS, id="prometheus-3"),
        pytest.param(PROMETHEUS_3_WITH_NATIVE_HISTOGRAMS, Format.OPENMETRICS, id="prometheus-3-native-histograms"),
        pytest.param("text/plain;version=0.0.4;q=0.5,*/*;q=0.1", Format.TEXT, id="old-prometheus"),
        pytest.param("application/openmetrics-text;version=9.9.9", Format.OPENMETRICS, id="later-openmetrics"),
        pytest.param("text/plain;version=9.9.9;escaping=allow-utf-8", Format.TEXT, id="later-text"),
        pytest.param("application/openmetrics-text;version=x.²", Format.TEXT, id="invalid-version"),
        pytest.param(";,;=,q=,==;;\x00,é/*", Format.TEXT, id="garbage"),
    ],
)
def test_accept_header_selects_exposition_format(accept: str, expected: Format) -> None:
    response = scrape(app_state_of(store_of()), get("/metrics", accept=accept), NOW)

    assert response.media_type == expected
    assert response.body.count(b"# EOF\n") == (expected is Format.OPENMETRICS)


@pytest.mark.parametrize(
    ("accept_encoding", "accepted"),
    [
        pytest.param("", False, id="no-header"),
        pytest.param("gzip", True, id="prometheus"),
        pytest.param("gzip, deflate, br, zstd", True, id="browser"),
        pytest.param("identity", False, id="identity"),
        pytest.param("gzip;q=0", False, id="refused"),
    ],
)
def test_accept_encoding_header_selects_gzip(accept_encoding: str, accepted: bool) -> None:
    response = scrape(app_state_of(store_of()), get("/metrics", accept_encoding=accept_encoding), NOW)

    assert response.headers.get("Content-Encoding") == ("gzip" if accepted else None)
    assert response.body.startswith(b"# HELP") is not accepted


def test_text_page_can_be_parsed() -> None:
    response = scraped()

    assert response.media_type == "text/plain; version=0.0.4; charset=utf-8"
    assert {
        "nomad_agent_up",
        "nomad_agent_raft_commit_index",
        "nomad_agent_members",
        "process_open_fds",
    } <= families_on(response)


def test_openmetrics_page_can_be_parsed() -> None:
    response = scraped(accept=PROMETHEUS_3)

    assert response.media_type.startswith("application/openmetrics-text; version=1.0.0; charset=utf-8")
    assert {
        "nomad_agent_up",
        "nomad_agent_raft_commit_index",
        "nomad_agent_members",
        "process_open_fds",
    } <= families_on(response)


@pytest.mark.parametrize("accept", ["", OPENMETRICS], ids=["text", "openmetrics"])
def test_page_has_no_duplicate_series(accept: str) -> None:
    series = re.findall(r"^([^#\n]+) \S+$", scraped(accept=accept).body.decode(), re.MULTILINE)

    assert len(series) == len(set(series)) > 100


def test_page_has_all_agents_and_the_exporter() -> None:
    response = scraped()

    assert agents_on(response) == {"a1", "a2"}
    assert exporter_series(response)


def test_page_of_one_agent_has_no_other_series() -> None:
    response = scraped("/metrics?agent=a2")

    assert agents_on(response) == {"a2"}
    assert exporter_series(response) == []


def test_page_of_several_agents_has_no_exporter_series() -> None:
    response = scraped("/metrics?agent=a1&agent=a2")

    assert agents_on(response) == {"a1", "a2"}
    assert exporter_series(response) == []


def test_openmetrics_page_of_one_agent_can_be_parsed() -> None:
    response = scraped("/metrics?agent=a2", accept=OPENMETRICS)

    assert "nomad_agent_up" in families_on(response)


def test_unknown_agent_is_404() -> None:
    with pytest.raises(HTTPError) as raised:
        scraped("/metrics?agent=b1")

    assert (raised.value.status_code, raised.value.detail) == (404, "unknown agent 'b1' (known: a1, a2)")


def test_compressed_page_is_the_same_page() -> None:
    plain, compressed = scraped("/metrics?agent=a1"), scraped("/metrics?agent=a1", accept_encoding="gzip")

    assert compressed.headers["Content-Encoding"] == "gzip"
    assert "Content-Encoding" not in plain.headers
    assert gzip.decompress(compressed.body) == plain.body
    assert compressed.media_type == plain.media_type
    assert len(compressed.body) < len(plain.body) / 4


@pytest.mark.parametrize("accept_encoding", ["", "gzip"])
def test_vary_header_names_the_negotiated_headers(accept_encoding: str) -> None:
    assert scraped(accept_encoding=accept_encoding).headers["Vary"] == "Accept, Accept-Encoding"


@pytest.mark.parametrize(("after", "present"), [(45.0, True), (45.1, False)])
def test_values_disappear_after_max_age(after: float, present: bool) -> None:
    store = store_of(recorded(SELF, "2.0.5/healthy/s1-follower"))

    page = scrape(app_state_of(store), get("/metrics"), NOW + after).body

    assert (b"nomad_agent_raft_commit_index{" in page) is present
    assert b"nomad_agent_up{" in page


# Clusters.


def test_only_the_whole_page_has_clusters() -> None:
    assert "nomad_cluster_state" in families_on(scraped())
    assert "nomad_cluster_state" not in families_on(scraped("/metrics?agent=a1"))


def test_cluster_appears_when_all_its_agents_were_polled() -> None:
    store = two_servers()
    store.replace([agent("a1"), agent("a3")])
    assert "nomad_cluster_state" in families_on(scrape(app_state_of(store), get("/metrics"), NOW))

    unpolled = Store([agent("a1"), agent("a2")], render_agent)
    assert "nomad_cluster_state" not in families_on(scrape(app_state_of(unpolled), get("/metrics"), NOW))


# ?name[]=


def names_on(response: Response) -> set[str]:
    """Return the names of the samples on a page."""
    return {name for name, _ in series_on(response)}


def series_on(response: Response) -> list[tuple[str, frozenset[tuple[str, str]]]]:
    read: Any = openmetrics if "openmetrics" in response.media_type else parser
    families = read.text_string_to_metric_families(response.body.decode())
    return [(sample.name, frozenset(sample.labels.items())) for family in families for sample in family.samples]


@pytest.mark.parametrize("accept", ["", OPENMETRICS], ids=["text", "openmetrics"])
@pytest.mark.parametrize(
    "names",
    [
        pytest.param(["nomad_agent_up"], id="one"),
        pytest.param(["nomad_agent_raft_term", "nomad_cluster_state", "process_open_fds"], id="several"),
        pytest.param(["nomad_agent_up", "nomad_agent_up"], id="twice"),
        pytest.param(["nomad_exporter_polls_total"], id="counter"),
        pytest.param(["nomad_exporter_build_info"], id="own"),
        pytest.param(["nomad_exporter_clock_steps_total"], id="own-counter"),
    ],
)
def test_name_selects_all_series_of_a_metric(names, accept):
    query = "&".join(f"name[]={name}" for name in names)
    response = scraped(f"/metrics?{query}", accept=accept)

    assert names_on(response) == set(names)
    assert Counter(series_on(response)) == Counter(each for each in series_on(scraped()) if each[0] in names)
    assert response.body.count(b"# EOF") == bool(accept)


@pytest.mark.parametrize(("accept", "body"), [("", b""), (OPENMETRICS, b"# EOF\n")], ids=["text", "openmetrics"])
@pytest.mark.parametrize("name", ["no_such_metric", "nomad_agent", "nomad_exporter_polls"])
def test_unknown_name_selects_nothing(name, accept, body):
    response = scraped(f"/metrics?name[]={name}", accept=accept)

    assert (response.status_code, response.body) == (200, body)


def test_empty_name_selects_everything():
    assert names_on(scraped("/metrics?name[]=")) == names_on(scraped())


def test_name_selects_among_the_series_of_the_named_agent():
    response = scraped("/metrics?agent=a2&name%5B%5D=nomad_agent_up&name[]=nomad_exporter_build_info")

    assert (names_on(response), agents_on(response)) == ({"nomad_agent_up"}, {"a2"})


def test_scrapes_share_a_response_only_if_they_select_the_same_names():
    keys = [scrape_key(get(f"/metrics?{query}")) for query in ("", "name[]=a", "name[]=b", "name[]=a&name[]=b")]

    assert len(set(keys)) == len(keys)
    assert scrape_key(get("/metrics?name[]=b&name[]=a")) == keys[-1]


# Bad names and values from Nomad.


@pytest.mark.parametrize("accept", ["", OPENMETRICS], ids=["text", "openmetrics"])
@pytest.mark.parametrize(
    "stats",
    [
        pytest.param({"a-b": "1", "a.b": "2", "a_b": "3", "A_B": "4"}, id="names-that-become-equal"),
        pytest.param({"": "1", "9": "1", "日本": "1", "中国": "1", '"} 1\n# EOF\n': "1"}, id="invalid-names"),
        pytest.param({"a": "1", "a_total": "1", "a_created": "1", "a_info": "1"}, id="reserved-suffixes"),
        pytest.param({"commit_index": "9" * 400, "a": "9" * 400, "b": "9" * 400 + "h"}, id="too-large-for-a-float"),
        pytest.param({"commit_index": "NaN", "a": "-Inf", "b": "1e999"}, id="not-finite"),
        pytest.param({"state": '"\n# EOF\n\\'}, id="syntax-in-a-label"),
    ],
)
def test_bad_stat_fails_no_scrape_and_duplicates_no_series(stats, accept):
    answer = json.loads(situation("2.0.5/healthy/s2-leader").answer(SELF.path).body)
    answer["stats"]["raft"].update(stats)
    transport = FakeTransport({SELF.path: Reply(200, json.dumps(answer).encode())})
    store = store_of(poll(SELF, transport, lambda: NOW, 1.0))

    series = series_on(scrape(app_state_of(store), get("/metrics", accept=accept), NOW))

    assert len(series) == len(set(series))
    assert "nomad_agent_raft_term" in dict(series)
