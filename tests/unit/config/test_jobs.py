"""The settings for jobs: in which clusters jobs are read, how often, and with which token."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from nomad_exporter.config import parsers
from nomad_exporter.config.credentials import check_credentials
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.jobs import MAX_META_KEYS, JobsConfig
from nomad_exporter.config.model import Config
from tests.support.sentences import USE_SECRET_ID

Load = Callable[..., Config]

TOKEN_FILE = Path("jobs-token")

CLUSTERS = """
discover:
  - {address: 'https://a:4646', cluster: discovered}
  - {address: 'https://b:4646', cluster: servers, servers_only: true}
  - {address: 'https://c:4646', cluster: servers-with-token, servers_only: true, jobs_token_file: t}
agents:
  - {address: 'https://d:4646', cluster: listed}
  - {address: 'https://e:4646', cluster: listed-with-token, jobs_token_file: t, role: server}
"""


# The clusters.


def test_one_agent_without_settings_has_no_jobs(load: Load) -> None:
    assert load().jobs == JobsConfig()


def test_discovery_of_clients_or_a_jobs_token_switches_jobs_on(load: Load) -> None:
    jobs = load(CLUSTERS).jobs

    assert jobs.clusters == {"discovered", "servers-with-token", "listed-with-token"}
    assert jobs.required_clusters == {"servers-with-token", "listed-with-token"}
    assert not jobs.is_switched_off


def test_switch_requires_the_jobs_of_every_cluster(load: Load) -> None:
    jobs = load(CLUSTERS + "poll: {jobs: true}").jobs

    assert len(jobs.clusters) == 5
    assert jobs.required_clusters == jobs.clusters


def test_negation_overrides_discovery_jobs_tokens_and_the_file(load: Load) -> None:
    assert load(CLUSTERS + "poll: {jobs: true}", jobs=False).jobs == JobsConfig(is_switched_off=True)


def test_discovered_agents_do_not_change_the_clusters(load: Load) -> None:
    config = load(CLUSTERS)

    assert config.for_fleet(config.agents).jobs == config.jobs


# The times.


@pytest.mark.parametrize(
    ("flags", "times"),
    [
        pytest.param({}, (30, 10, 90), id="defaults"),
        pytest.param({"jobs_interval": 300.0}, (300, 10, 900), id="a long interval"),
        pytest.param({"jobs_interval": 18.0}, (18, 6, 54), id="a third of the interval"),
        pytest.param({"jobs_interval": 6.0}, (6, 4, 45), id="at least the timeout and age of other polls"),
        pytest.param({"jobs_interval": 1.0}, (1, 0.8, 45), id="shorter than the default timeout"),
        pytest.param(
            {"interval": 60.0, "health_interval": 60.0, "timeout": 40.0},
            (50, 40, 180),
            id="a long timeout lengthens the default interval",
        ),
    ],
)
def test_timeout_and_maximum_age_follow_the_interval(
    load: Load, flags: dict[str, float], times: tuple[float, float, float]
) -> None:
    jobs = load(**flags).jobs

    assert (jobs.interval, jobs.timeout, jobs.max_age) == pytest.approx(times)


def test_interval_that_is_too_short_for_the_timeout_is_refused(load: Load) -> None:
    with pytest.raises(ConfigError) as raised:
        load(timeout=3.0, jobs_interval=2.0)

    assert str(raised.value).startswith("--poll.timeout 3s exceeds 80 % of --poll.jobs-interval (2s); maximum is ")


# Keys of meta, and critical jobs.


def test_repeated_keys_and_patterns_count_once(load: Load) -> None:
    jobs = load("poll: {jobs_meta: [team, tier, team]}\nverdict: {critical_jobs: [a/b, a/b]}").jobs

    assert (jobs.meta_keys, jobs.critical) == (("team", "tier"), ("a/b",))


def test_keys_with_the_same_label_are_refused(load: Load) -> None:
    with pytest.raises(DocumentError, match=r":1: poll.jobs_meta: .*'a-b' and 'a.b', which both give meta_a_b"):
        load("poll: {jobs_meta: [a-b, a.b]}")


def test_number_of_keys_is_limited(load: Load) -> None:
    keys = tuple(f"key{number}" for number in range(MAX_META_KEYS))

    assert load(jobs_meta=keys).jobs.meta_keys == keys
    with pytest.raises(ConfigError, match=r"^--poll.jobs-meta must list at most 10 keys \(got 11\)$"):
        load(jobs_meta=(*keys, "another"))


@pytest.mark.parametrize("key", ["team", "example.org/cost-center", "1st", "équipe"])
def test_valid_key_of_meta_is_kept(key: str) -> None:
    assert parsers.meta_key(key) == key


@pytest.mark.parametrize("key", ["", "team,tier", "team tier", "team=shop", "a\x00", "k" * 129])
def test_invalid_key_of_meta_is_refused(key: str) -> None:
    with pytest.raises(ValueError, match="must be one key such as team"):
        parsers.meta_key(key)


@pytest.mark.parametrize("pattern", ["*", "*/*", "shop/payments", "prod-[ab]/api-?", "shop/a/b%", "*/支付", "a/b[,]c"])
def test_valid_pattern_is_kept(pattern: str) -> None:
    assert parsers.job_pattern(pattern) == pattern


@pytest.mark.parametrize("pattern", ["", "payments", "shop/", "/payments", "shop.*/x", "(a|b)/x", "a/\n", "a/b,c/d"])
def test_pattern_that_would_silently_match_nothing_is_refused(pattern: str) -> None:
    with pytest.raises(ValueError, match="must be one pattern"):
        parsers.job_pattern(pattern)


def test_setting_without_monitored_jobs_causes_a_warning(load: Load) -> None:
    assert load(critical_jobs=("a/b",)).warnings == (
        "--verdict.critical-jobs has no effect, because jobs are not monitored; set --poll.jobs",
    )


@pytest.mark.parametrize("flags", [{"jobs": True}, {"jobs": False}, {"discover": True}])
def test_setting_causes_no_warning_if_jobs_are_on_or_switched_off(load: Load, flags: dict[str, Any]) -> None:
    assert load(critical_jobs=("a/b",), **flags).warnings == ()


# The jobs token.


def test_jobs_token_without_tls_needs_allowed_networks(load: Load) -> None:
    with pytest.raises(ConfigError, match=r"has no verified TLS.*--nomad.discover-allow"):
        load(discover=True, jobs_token_file=TOKEN_FILE)


@pytest.mark.parametrize(
    ("default", "own", "is_inherited"),
    [
        ("token_file: a", "", True),
        ("", "token_file: b", True),
        ("token_file: a", "token_file: b", False),
        ("token_file: a", "token: b", False),
    ],
)
def test_agent_that_replaces_the_default_token_does_not_inherit_the_jobs_token(
    load: Load, tmp_path: Path, default: str, own: str, is_inherited: bool
) -> None:
    [agent] = load(f"defaults: {{jobs_token_file: t, {default}}}\nagents: [{{address: 'http://a:1', {own}}}]").agents

    assert agent.credentials.jobs_token_file == (tmp_path / "t" if is_inherited else None)


def test_seeds_of_one_region_must_have_the_same_jobs_token(load: Load) -> None:
    with pytest.raises(DocumentError, match="must have the tokens"):
        load("discover: [{address: 'https://a:4646', jobs_token_file: t}, {address: 'https://b:4646'}]")


def test_missing_file_of_jobs_token_fails_only_a_check_about_jobs(load: Load) -> None:
    agents = load(jobs_token_file=TOKEN_FILE).agents

    assert check_credentials(agents) == []
    with pytest.raises(ConfigError, match=r"^--nomad.jobs-token-file must be the path of a file with the token"):
        check_credentials(agents, with_jobs_token=True)


def test_jobs_token_in_quotes_causes_a_warning(load: Load, tmp_path: Path) -> None:
    file = tmp_path / "jobs-token"
    file.write_text('"hidden"')

    warnings = check_credentials(load(jobs_token_file=file).agents, with_jobs_token=True)

    assert warnings == [f"{file} does not look like a Nomad token (UUID or JWT); {USE_SECRET_ID}"]
