"""The strict YAML reader: values stay texts, and every error is one line with file, line and key."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from nomad_exporter.config import yaml
from nomad_exporter.config.errors import DocumentError
from nomad_exporter.config.yaml import MAX_BYTES, YamlNode
from tests.support.sentences import NOT_A_LIST, NOT_A_SINGLE_VALUE

WAY_OUT = "do without it"


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "fleet.yml"


def parse(file: Path, text: str) -> YamlNode:
    file.write_text(text)
    return yaml.read(file, WAY_OUT)


def error_of(file: Path, content: bytes) -> str:
    """Return the error for a document that should be a mapping, without the path of its directory."""
    file.write_bytes(content)
    with pytest.raises(DocumentError) as raised:
        yaml.read(file, WAY_OUT).entries()
    return str(raised.value).removeprefix(f"{file.parent}/")


def test_syntax_error_has_the_words_of_the_parser_and_a_hint(file: Path) -> None:
    assert error_of(file, b"a: 1\nb: 'x\nc: 1\n") == (
        "fleet.yml:4: not valid YAML: while scanning a quoted scalar in line 2, found unexpected end of stream. "
        "Check the indentation and the quotes, and replace tabs and no-break spaces with spaces."
    )


@pytest.mark.parametrize(
    "line",
    [
        "\tb: secret",
        "b: secret: c",
        "b: @secret",
        'b: "\\secret"',
        'b: "secret\\uD800"',
        "b: *secret",
        "b: *secret&",
        "b: !secret!",
        "b: !<secret",
        "--- secret",
    ],
)
def test_syntax_error_names_its_line_and_quotes_nothing(file: Path, line: str) -> None:
    error = error_of(file, f"a: 'x'\n{line}\n".encode())

    assert error.startswith("fleet.yml:2: not valid YAML: ")
    assert "secret" not in error


TAGGED = (b"!vault x", b"! x", b"!!str 1", b"!env {c: 1}", b"!!python/object/apply:os.getcwd [x]")
NO_TAGS = "tags are not supported; put a value that begins with ! in quotes"
NO_BREAK_SPACE = "no-break space (U+00A0); replace it with a space"
NOT_A_MAPPING = "must be a mapping of keys to values"
TOO_MANY = "must have at most 1,000,000 keys and values, including those that aliases repeat"

REFUSED = {
    **{f"the tag in {tagged.decode()}": (b"a: 1\nb: " + tagged, NO_TAGS) for tagged in TAGGED},
    "a duplicate key": (b"a: 1\na: 3", "a: duplicate key"),
    "a duplicate key in quotes": (b"a: 1\n'a': 3", "a: duplicate key"),
    "a merge key": (b"a: &x {b: 1}\n<<: *x", "the merge key << is not supported; repeat the keys instead"),
    "a list": (b"# none\n- a", NOT_A_MAPPING),
    "a text": (b"\nhello", NOT_A_MAPPING),
    "Latin-1": (b"a: 1\n# \xfc\n", "must be UTF-8 text (invalid leading UTF-8 octet)"),
    "a control character": (b"a: 1\nb: \x00", "must be UTF-8 text (control characters are not allowed: U+0000)"),
    "a no-break space after a key": ("a:\n  - b:\xa0c\n    d: e".encode(), NO_BREAK_SPACE),
    "a no-break space after a dash": ("a:\n  -\xa0b".encode(), NO_BREAK_SPACE),
    "no-break spaces as indentation": ("a:\n\xa0\xa0b: c".encode(), NO_BREAK_SPACE),
    "lists in lists": (b"a:\n " + b"[" * 500, "nested too deeply"),
    "mappings in mappings": (b"a:\n " + b"{a: " * 200_000, "nested too deeply"),
    "dashes after dashes": (b"a:\n" + b"- " * 200_000, "nested too deeply"),
    "a recursive alias": (b"a: &x\n- *x", TOO_MANY),
    "aliases of aliases": (b"a: &x [" + b"1," * 100 + b"]\nb: [&y [" + b"*x," * 100 + b"]" + b",*y" * 100, TOO_MANY),
    "aliases of a long text": (b"a: &x " + b"x" * 100_000 + b"\nb: [" + b"*x," * 1000, TOO_MANY),
}
"""The content of a file, and what is wrong in its second line."""


@pytest.mark.parametrize(("content", "problem"), REFUSED.values(), ids=REFUSED)
def test_file_is_refused_with_the_cause_and_the_line(file: Path, content: bytes, problem: str) -> None:
    assert error_of(file, content) == f"fleet.yml:2: {problem}"


def test_alias_has_the_value_of_its_anchor(file: Path) -> None:
    top = parse(file, "a: &shared {rack: a1}\nb: *shared").entries()

    assert top["b"].entries()["rack"].text() == "a1"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_file_from_windows_is_read(file: Path, encoding: str) -> None:
    file.write_bytes("\ufeffa: grün\r\n".encode(encoding))

    assert yaml.read(file, WAY_OUT).entries()["a"].text() == "grün"


def test_comment_and_quoted_value_may_have_a_no_break_space(file: Path) -> None:
    assert parse(file, "# note:\xa0c\n'a\xa0b'").text() == "a\xa0b"


@pytest.mark.parametrize("end", [b"", b"\xff"])
def test_file_that_is_too_large_is_refused(file: Path, end: bytes) -> None:
    assert error_of(file, b"#" * MAX_BYTES + b"#" + end) == "fleet.yml: must be a configuration of at most 8 MiB"


def test_largest_file_is_read(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(yaml, "MAX_BYTES", 4)

    assert [*parse(file, "a: 1").entries()] == ["a"]


def test_file_with_too_many_values_is_refused(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(yaml, "MAX_VALUES", 100)

    assert error_of(file, b"a: [\n" + b"1, " * 100).startswith("fleet.yml:2: must have at most 100 keys")


def test_device_without_an_end_is_refused() -> None:
    with pytest.raises(DocumentError, match=r"^/dev/zero: must be a configuration of at most 8 MiB$"):
        yaml.read(Path("/dev/zero"), WAY_OUT)


def test_error_names_missing_file(file: Path) -> None:
    with pytest.raises(DocumentError) as raised:
        yaml.read(file, WAY_OUT)

    assert str(raised.value) == f"{file}: No such file or directory"


def test_error_names_directory(tmp_path: Path) -> None:
    with pytest.raises(DocumentError) as raised:
        yaml.read(tmp_path, WAY_OUT)

    assert str(raised.value) == f"{tmp_path}: Is a directory"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("text", ["", "\n\n", " \t\r\n", "---\n", "\0\0"])
def test_file_with_only_white_space_is_refused(file: Path, text: str, encoding: str) -> None:
    assert error_of(file, text.encode(encoding)) == "fleet.yml has no setting; restore its content, or do without it"


@pytest.mark.parametrize("text", ["# nothing yet\n", "\ufeff\n#a: 1", "{}"])
def test_file_that_is_empty_on_purpose_is_an_empty_mapping(file: Path, text: str) -> None:
    assert parse(file, text).entries() == {}


def test_dev_null_is_an_empty_mapping() -> None:
    assert yaml.read(Path(os.devnull), WAY_OUT).entries() == {}


@pytest.mark.parametrize(
    "text", ["no", "false", "Yes", "on", "null", "~", "12:30:00", "007", "1e3", "0x1F", "2026-11-24", "1.10", "=", "<<"]
)
def test_values_stay_texts(file: Path, text: str) -> None:
    assert parse(file, f"a: {text}").entries()["a"].text() == text


def test_keys_stay_texts(file: Path) -> None:
    assert [*parse(file, "no: 1\n010: 2\nfalse: 3\n~: 4").entries()] == ["no", "010", "false", "~"]


def test_missing_value_is_empty_text(file: Path) -> None:
    assert parse(file, "a:").entries()["a"].text() == ""


def test_unknown_key_is_refused_with_line_and_known_keys(file: Path) -> None:
    place = parse(file, "a: 1\nc: 2\n")

    with pytest.raises(DocumentError) as raised:
        place.entries({"b", "a"})

    assert str(raised.value) == f"{file}:2: c: unknown key; known: a, b"


def test_key_that_is_not_a_scalar_is_unknown(file: Path) -> None:
    with pytest.raises(DocumentError, match=r":1: \*+: unknown key; known: a$"):
        parse(file, "[a]: 1").entries({"a"})


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        pytest.param("b: [x]", f"b: {NOT_A_SINGLE_VALUE}", id="a list"),
        pytest.param("b: {c: x}", f"b: {NOT_A_SINGLE_VALUE}", id="a mapping"),
    ],
)
def test_text_requires_scalar(file: Path, text: str, problem: str) -> None:
    with pytest.raises(DocumentError) as raised:
        parse(file, text).entries()["b"].text()

    assert str(raised.value) == f"{file}:1: {problem}"


@pytest.mark.parametrize("text", ["b:", "b: x", "b: {c: x}"])
def test_items_require_list(file: Path, text: str) -> None:
    with pytest.raises(DocumentError) as raised:
        parse(file, text).entries()["b"].items()

    assert str(raised.value) == f"{file}:1: b: {NOT_A_LIST}"


def test_key_is_a_readable_path(file: Path) -> None:
    (_, second) = (
        parse(file, "agents:\n  - name: s1\n  - name: s2\n    labels:\n      rack: a\n").entries()["agents"].items()
    )
    rack = second.entries()["labels"].entries()["rack"]

    assert rack.describe("is wrong") == f"{file}:5: agents[1].labels.rack: is wrong"


def test_two_mappings_may_have_the_same_keys(file: Path) -> None:
    top = parse(file, "a: {x: 1}\nb: {x: 2}\n").entries()

    assert [top[key].entries()["x"].text() for key in "ab"] == ["1", "2"]


def test_missing_file_shows_a_space_at_the_end_of_its_path(file: Path) -> None:
    with pytest.raises(DocumentError, match=r"a space, U\+0020, at the end"):
        yaml.read(Path(f"{file} "), WAY_OUT)
