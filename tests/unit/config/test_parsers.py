"""Parsers of settings: accepted texts, their values, and refused texts."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from nomad_exporter.config import parsers
from nomad_exporter.http_server.listen import Listen
from nomad_exporter.nomad.agent import Address, Secret
from tests.support.sentences import NOT_A_COUNT, NOT_A_PATH


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("15s", 15.0), ("500ms", 0.5), ("1m30s", 90.0), ("1.5s", 1.5), ("10ms", 0.01), ("24h", 86400.0)],
)
def test_duration_has_go_syntax(text: str, seconds: float) -> None:
    assert parsers.duration(text) == seconds


@pytest.mark.parametrize("text", ["15", "s", "", " 15s", "15 s", "15d", "1h-1m", "half an hour"])
def test_invalid_duration_is_refused_with_example(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must be a duration such as 15s, 500ms or 1m30s$"):
        parsers.duration(text)


@pytest.mark.parametrize("text", ["0", "0s", "9ms", "-15s", "24h1ms", "2562047h47m16.854775807s"])
def test_duration_out_of_range_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must be from 10ms to 24h$"):
        parsers.duration(text)


def test_path_is_kept_unchanged() -> None:
    assert parsers.path("/run/secrets/nomad token") == Path("/run/secrets/nomad token")


def test_secret_is_hidden_in_repr() -> None:
    secret = parsers.secret("hidden-text")

    assert secret.reveal() == "hidden-text"
    assert "hidden-text" not in f"{secret} {secret!r}"


@pytest.mark.parametrize(
    "text", ["${TOKEN}", "http://${HOST}:4646", "${A:-b}", "$(HOST)", '{{ env "X" }}', "{{.Values.x}}"]
)
def test_placeholder_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match="must not contain a variable or template"):
        parsers.reject_placeholder(text)


@pytest.mark.parametrize("text", ["", "$", "$5", "pa$$word", "a{b}", "${}", "$(", "{{"])
def test_text_without_placeholder_is_accepted(text: str) -> None:
    parsers.reject_placeholder(text)


@pytest.mark.parametrize("text", ["b4d", " b4d\n", "b4d\r\n"])
def test_token_is_stripped_as_in_a_token_file(text: str) -> None:
    assert parsers.token(text).reveal() == "b4d"


@pytest.mark.parametrize("text", ["two\nlines", "Größe", "a\0b"])
def test_token_that_no_header_can_have_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must be one line of printable ASCII$"):
        parsers.token(text)


@pytest.mark.parametrize("text", ["n1", "server.global.nomad", "Größe 1", "x" * 200])
def test_name_is_any_printable_line(text: str) -> None:
    assert parsers.name(text) == text


@pytest.mark.parametrize(
    "text",
    [
        pytest.param("two\nlines", id="two-lines"),
        pytest.param("a\x1b[31m", id="terminal-escape"),
        pytest.param("\udcff", id="undecodable-byte"),
        pytest.param("x" * 201, id="too-long"),
    ],
)
def test_unprintable_or_long_name_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must be one printable line of at most 200 characters$"):
        parsers.name(text)


def test_one_of_accepts_a_choice() -> None:
    assert parsers.one_of(("logfmt", "json"))("json") == "json"


@pytest.mark.parametrize("text", ["JSON", "Json"])
def test_one_of_ignores_case(text: str) -> None:
    assert parsers.one_of(("logfmt", "json"))(text) == "json"


@pytest.mark.parametrize("text", ["", "jsonl", "xml"])
def test_one_of_refuses_others_and_lists_choices(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must be one of logfmt, json$"):
        parsers.one_of(("logfmt", "json"))(text)


@pytest.mark.parametrize(
    ("text", "address"),
    [
        pytest.param("http://127.0.0.1:4646", Address("http", "127.0.0.1", 4646), id="http"),
        pytest.param("https://nomad.example.org:4646", Address("https", "nomad.example.org", 4646), id="https"),
        pytest.param("HTTPS://Nomad.Example.org:4646", Address("https", "nomad.example.org", 4646), id="capitals"),
        pytest.param("http://[::1]:4646", Address("http", "::1", 4646), id="ipv6"),
        pytest.param("http://nomad", Address("http", "nomad", 80), id="http-port-of-the-scheme"),
        pytest.param("https://nomad", Address("https", "nomad", 443), id="https-port-of-the-scheme"),
        pytest.param("https://nomad:4646/", Address("https", "nomad", 4646), id="slash"),
        pytest.param("http://no%6dad:4646", Address("http", "nomad", 4646), id="percent-encoded"),
        pytest.param("http://[fe80::1%25eth0]:4646", Address("http", "fe80::1%eth0", 4646), id="ipv6-zone"),
        pytest.param("http://[fe80::1%251]:4646", Address("http", "fe80::1%1", 4646), id="ipv6-numeric-zone"),
        pytest.param("http://[fe80::1%eth0]:4646", Address("http", "fe80::1%eth0", 4646), id="ipv6-zone-not-encoded"),
        pytest.param("unix:///secrets/api.sock", Address("unix", path="/secrets/api.sock"), id="unix"),
        pytest.param("unix:/secrets/api.sock", Address("unix", path="/secrets/api.sock"), id="unix-short"),
    ],
)
def test_agent_url_is_parsed(text: str, address: Address) -> None:
    url = parsers.agent_url(text)

    assert (url.address, url.user_info) == (address, None)


@pytest.mark.parametrize(
    ("text", "has_port"),
    [("http://nomad", False), ("https://nomad/", False), ("http://nomad:80", True), ("unix:///api.sock", True)],
)
def test_agent_url_notes_a_missing_port(text: str, has_port: bool) -> None:
    assert parsers.agent_url(text).has_port is has_port


@pytest.mark.parametrize(
    ("text", "user_info"),
    [
        pytest.param("https://user:hidden@nomad:4646", "user:hidden", id="user-and-password"),
        pytest.param("https://user@nomad:4646", "user:", id="user-alone"),
        pytest.param("https://us%40er:p%3Aw%2F@nomad:4646", "us@er:p:w/", id="percent-encoded"),
    ],
)
def test_agent_url_may_hold_user_and_password(text: str, user_info: str) -> None:
    address, secret, _ = parsers.agent_url(text)

    assert address == Address("https", "nomad", 4646)
    assert secret
    assert secret.reveal() == user_info


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        pytest.param("", "must be a URL such as http://127.0.0.1:4646", id="empty"),
        pytest.param("127.0.0.1:4646", "must be a URL such as http://127.0.0.1:4646", id="without-scheme"),
        pytest.param("nomad", "must be a URL such as http://127.0.0.1:4646", id="host-alone"),
        pytest.param("ftp://nomad:4646", "must be a URL such as http://127.0.0.1:4646", id="other-scheme"),
        pytest.param("http://:4646", "must be a URL such as http://127.0.0.1:4646", id="without-host"),
        pytest.param("unix://api.sock", "must be a URL such as unix:///path/to/api.sock", id="unix-with-a-host"),
        pytest.param("unix:api.sock", "must be a URL such as unix:///path/to/api.sock", id="unix-relative"),
        pytest.param("http://nomad:0", "must have a port from 1 to 65535", id="port-0"),
        pytest.param("http://nomad:65536", "must have a port from 1 to 65535", id="port-too-high"),
        pytest.param("http://nomad:http", "must have a port from 1 to 65535", id="port-not-a-number"),
        pytest.param("http://nomad:4646/nomad/", "must end after the port", id="path"),
        pytest.param("http://nomad:4646/?x=1", "must end after the port", id="query"),
        pytest.param("http://nomad:4646#y", "must end after the port", id="fragment"),
        pytest.param("unix:///api.sock?x=1", "must be a URL such as unix:///path/to/api.sock", id="unix-with-a-query"),
        pytest.param(
            "http://2001:db8::1:4646",
            r"must have an IPv6 address in brackets, such as http://\[2001:db8::1\]:4646",
            id="ipv6-without-brackets",
        ),
        pytest.param("http://a%2fb:4646", "must be a URL such as http://127.0.0.1:4646", id="encoded-slash-in-host"),
        pytest.param("http://[::1:4646", "must be a URL such as http://127.0.0.1:4646", id="open-bracket"),
        pytest.param("http://[::1]x:4646", "must be a URL such as http://127.0.0.1:4646", id="after-bracket"),
    ],
)
def test_invalid_agent_url_is_refused(text: str, problem: str) -> None:
    with pytest.raises(ValueError, match=f"^{problem}"):
        parsers.agent_url(text)


def test_proxy_url_may_hold_user_and_password() -> None:
    url = parsers.proxy_url("http://user:password@proxy.example.org:3128")

    assert url == parsers.AgentUrl(Address("http", "proxy.example.org", 3128), Secret("user:password"))


@pytest.mark.parametrize("text", ["", "proxy:3128", "https://proxy:3128", "socks5://proxy:1080", "http://proxy/path"])
def test_invalid_proxy_url_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must be a URL such as http://proxy\.example\.org:3128$"):
        parsers.proxy_url(text)


@pytest.mark.parametrize(
    ("text", "address"),
    [
        pytest.param(":9441", Listen("", 9441), id="all-addresses"),
        pytest.param("127.0.0.1:9441", Listen("127.0.0.1", 9441), id="ipv4"),
        pytest.param("localhost:9441", Listen("localhost", 9441), id="name"),
        pytest.param("[::1]:9441", Listen("::1", 9441), id="ipv6"),
        pytest.param(":0", Listen("", 0), id="any-port"),
        pytest.param(":65535", Listen("", 65535), id="last-port"),
        pytest.param("unix:/run/nomad-exporter.sock", Listen(path="/run/nomad-exporter.sock"), id="unix"),
    ],
)
def test_listen_address_is_parsed_and_formatted_alike(text: str, address: Listen) -> None:
    assert parsers.listen_address(text) == address
    assert str(address) == text


@pytest.mark.parametrize(
    "text",
    [
        *(
            "",
            "65536",
            "127.0.0.1",
            "127.0.0.1:",
            ":65536",
            ":-1",
            ":http",
            ":９４４１",
            "::1:9441",
            "[::1]",
            "[::1:9441",
        ),
        pytest.param(":" + "9" * 5000, id="thousands of digits"),
    ],
)
def test_invalid_listen_address_is_refused(text: str) -> None:
    with pytest.raises(
        ValueError, match=r"^must be an address such as :9441, 127\.0\.0\.1:9441, \[::1\]:9441 or unix:/path$"
    ):
        parsers.listen_address(text)


def test_unix_listen_address_requires_path() -> None:
    with pytest.raises(ValueError, match="must be an address such as unix:/run"):
        parsers.listen_address("unix:")


def test_empty_path_is_refused() -> None:
    with pytest.raises(ValueError, match=r"^must be the path of a file or directory$"):
        parsers.path("")


@pytest.mark.parametrize("text", ["http://bad host:4646", "http://\udcff:4646", "http://a\x7fb", "unix:///a\udcffb"])
def test_agent_url_with_special_characters_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must be (a URL such as http://|printable ASCII)"):
        parsers.agent_url(text)


@pytest.mark.parametrize("text", ["a\0b", "a\nb", "\udcff"])
def test_path_with_control_characters_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=re.escape(NOT_A_PATH)):
        parsers.path(text)


@pytest.mark.parametrize(("text", "number"), [("1", 1), ("3", 3), ("10", 10), ("999999999", 999999999)])
def test_count_is_a_whole_number(text: str, number: int) -> None:
    assert parsers.count(text) == number


@pytest.mark.parametrize("text", ["", "0", "-1", "+1", "1.5", "03", "1e3", " 1", "1\n", "1000000000", "x", "٣"])
def test_invalid_count_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must be a whole number from 1 to 999999999$"):
        parsers.count(text)


@pytest.mark.parametrize(("text", "path"), [("/metrics", "/metrics"), ("/a/b/", "/a/b"), ("/", "/")])
def test_url_path_has_no_slash_at_its_end(text: str, path: str) -> None:
    assert parsers.url_path(text) == path


@pytest.mark.parametrize("text", ["", "metrics", "//", "/a//b", "/a?b", "/a b", "/é", "/%2e"])
def test_invalid_url_path_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must be a path such as /metrics$"):
        parsers.url_path(text)


@pytest.mark.parametrize(
    ("text", "path", "link"),
    [
        ("https://example.org/nomad/", "/nomad", "https://example.org/nomad"),
        ("http://example.org:80", "", "http://example.org:80"),
        ("http://[::1]/", "", "http://[::1]"),
        ("https://user:p@ss'$@example.org/nomad", "/nomad", "https://example.org/nomad"),
    ],
)
def test_external_url_gives_a_path_and_a_link_without_a_password(text: str, path: str, link: str) -> None:
    assert parsers.external_url(text) == parsers.ExternalUrl(path=path, link=link)


@pytest.mark.parametrize("host", [":9441", "$HOST", "a{{b", "a'b", 'a"b', "a\\1", "<b>", "`a`", "user:secret", "user@"])
def test_external_url_without_a_valid_host_gives_only_a_path(host: str) -> None:
    assert parsers.external_url(f"https://{host}/nomad") == parsers.ExternalUrl(path="/nomad", link="")


@pytest.mark.parametrize("text", ["", "/nomad", "ftp://example.org", "https://", "https://example.org/?a"])
def test_invalid_external_url_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must be a URL such as https://example\.org/nomad$"):
        parsers.external_url(text)


@pytest.mark.parametrize("end", ["", "/", "/ui", "/ui/", "/ui/jobs/web@default?region=east"])
@pytest.mark.parametrize("base", ["https://nomad.example.org", "http://[::1]:4646", "https://ui/uinomad"])
def test_url_of_the_web_interface_may_be_pasted_from_a_browser(base: str, end: str) -> None:
    assert parsers.ui_url(base + end) == base


@pytest.mark.parametrize("text", ["", "nomad:4646", "javascript:alert(1)", "https://me:secret@nomad", "https://a b"])
def test_invalid_url_of_the_web_interface_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must be a URL without a password"):
        parsers.ui_url(text)


@pytest.mark.parametrize(("text", "number"), [("0", 0), ("40", 40)])
def test_limit_may_be_zero(text: str, number: int) -> None:
    assert parsers.limit(text) == number


def test_error_about_a_limit_mentions_zero() -> None:
    with pytest.raises(ValueError, match=rf"{re.escape(NOT_A_COUNT)}, or 0 for no limit$"):
        parsers.limit("-1")


@pytest.mark.parametrize("text", ["ops-👩\u200d💻", "\u0645\u06cc\u200c\u0631\u0648\u062f"], ids=["emoji", "Persian"])
def test_joined_characters_are_printable(text: str) -> None:
    assert parsers.name(text) == parsers.expression(text) == str(parsers.path(text)) == text


@pytest.mark.parametrize("text", ["s\u200d1", "\u200c", "é\u200b", "é\u202e"], ids=ascii)
def test_name_with_a_hidden_character_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match="printable"):
        parsers.name(text)


@pytest.mark.parametrize("text", ["", "batch-.*", "spot,batch"])
def test_node_pool_is_one_whole_name(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must be the whole name of one node pool"):
        parsers.node_pool(text)


def test_node_class_is_not_empty() -> None:
    with pytest.raises(ValueError, match=r"^must be the whole name of one node class"):
        parsers.node_class("")


@pytest.mark.parametrize(
    ("text", "rule"),
    [
        ('"production"', "must not be in quotes"),
        ("'production'", "must not be in quotes"),
        ('""', "must not be in quotes"),
        ("production # main", "must not have a comment"),
        ('"production" #main', "must not have a comment"),
        ("production ", "must not begin or end with a space"),
    ],
)
def test_cluster_name_with_what_docker_passes_is_refused_with_the_cause(text: str, rule: str) -> None:
    cause = "which Docker's --env-file passes as part of the value; write only the name"
    with pytest.raises(ValueError, match=f"^{rule}, {cause}$"):
        parsers.cluster_name(text)


@pytest.mark.parametrize("text", ["eu west", "lab#2", "Bob's", 'the "old" one', "größe"])
def test_cluster_name_may_have_spaces_and_signs(text: str) -> None:
    assert parsers.cluster_name(text) == text


@pytest.mark.parametrize(("can_hold_secret", "shown"), [(True, "a carriage return, U+000D"), (False, "a:1\\r'")])
def test_error_shows_an_invisible_character_even_if_it_cannot_quote_the_value(can_hold_secret, shown) -> None:
    with pytest.raises(ValueError, match=re.escape(shown)):
        parsers.parse_setting(parsers.agent_url, "http://a:1\r", can_hold_secret)


def test_error_that_cannot_quote_the_value_says_that_the_value_is_in_quotes() -> None:
    with pytest.raises(ValueError, match=r"^must be a URL such as .* \(got a value in quotes\)$"):
        parsers.parse_setting(parsers.agent_url, '"http://a:1"', can_hold_secret=True)
