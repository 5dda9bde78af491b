"""The settings that ``init`` saves."""

import errno
import json
import os
import re
import shlex
import subprocess
from pathlib import Path
from textwrap import indent

import pytest
import trustme
import yaml

from nomad_exporter.cli.errors import ERRORS
from nomad_exporter.cli.init.choice import to_flags
from nomad_exporter.cli.init.saved_file import KEYS, Saved, format_saved, read_saved
from nomad_exporter.config.errors import DocumentError
from nomad_exporter.config.settings import SETTINGS
from tests.unit.cli.init.runs import ALERTMANAGER, JOB, PLAIN_SEED, TLS_SEED, TOKEN, alerts_file, config_file, written

SAVED = Path("setup/init.yml")
RULES = Path("setup/prometheus/nomad.rules.yml")
PROMETHEUS = Path("setup/prometheus/prometheus.yml")
SAMPLE = Path(__file__).with_name("version-1.yml").read_text()
EXTERNAL_URL = "--web.external-url=https://old.example.org"
WITHOUT_SKEW = {"NomadVersionSkew": {"enabled": False}}


def saved():
    return yaml.safe_load(SAVED.read_bytes())


def read(content):
    SAVED.parent.mkdir(exist_ok=True)
    SAVED.write_bytes(content.encode() if isinstance(content, str) else content)
    return read_saved(SAVED.parent)


# The file.


def test_sample_of_version_1_is_read_whole():
    sample = read(SAMPLE)

    assert sample.routes == "d70a042069e5"
    assert shlex.join(to_flags(sample.values)) == (
        "--alerts-file setup/alerts.yml --alertmanager-file setup/alertmanager/alertmanager.yml "
        "--exporter-address monitor.example.org:9441 --config.file setup/../exporter.yml "
        "--nomad.address http://10.0.0.1:4646 "
        "--nomad.cluster 007 --nomad.token-file /etc/nomad-exporter/nomad-token --nomad.discover "
        "--nomad.discover-allow 10.0.0.0/16 --nomad.discover-allow fd00::/8 --poll.interval 1m30s --poll.jobs=false "
        "--verdict.failure-threshold 5 --web.socket-mode 0600 --web.external-url https://ops.example.org/nomad "
        "--web.route-prefix /"
    )


EXAMPLES = {
    "ADDRESS": "[::1]:1",
    "CIDR": "fd00::/8",
    "DIR": "/a: b",
    "DURATION": "1m1.5s",
    "EXPRESSION": 'Name == "a #b"',
    "FILE": "/it's é",
    "FORMAT": "json",
    "KEY": "no",
    "LEVEL": "debug",
    "MODE": "007",
    "NAME": "12:30:00",
    "NUMBER": "7",
    "PATH": "/x",
    "POOL": "007",
    "CLASS": "m5.large, [spot] #1",
    "PATTERN": "*/[a]",
    "URL": "http://[::1]:1",
    "": "",
}
"""A text for each kind of value. A switch has no kind, and its example is off."""


@pytest.mark.ci
@pytest.mark.parametrize("name", sorted(KEYS.keys() & SETTINGS.keys()))
def test_each_setting_is_read_as_it_was_saved(name):
    setting = SETTINGS[name]
    value = setting.parse(EXAMPLES[setting.metavar])
    values = {name: (value, value) if setting.is_repeatable else value}

    assert read(format_saved(SAVED.parent, Saved(), Saved(values=values))).values == values


@pytest.mark.parametrize("key", ["routes", *KEYS.values()])
@pytest.mark.parametrize("value", ["", '""', "null", "{}"])
def test_lost_value_is_refused(key, value):
    with pytest.raises(DocumentError, match=f"init.yml:2: {key}: must "):
        read(f"version: 1\n{key}: {value}\n")


@pytest.mark.parametrize("entry", ["alerts-file: ''", "nomad.cluster: []", "nomad.discover-allow: []"])
def test_empty_value_that_init_cannot_have_written_is_refused(entry):
    with pytest.raises(DocumentError, match=r"init\.yml:2: "):
        read(f"version: 1\n{entry}\n")


def test_empty_values_that_init_writes_set_nothing():
    names = ("agent_name", "cluster", "server_name", "filter", "consul_server_name")
    lists = ("jobs_meta", "critical_jobs", "muted_jobs", "ephemeral_pools", "ephemeral_classes", "probe_listen")
    lines = [f"{KEYS[name]}: ''" for name in names] + [f"{KEYS[name]}: []" for name in lists]

    empty = read("\n".join(["version: 1", "routes: ''", *lines]))

    assert (empty.routes, empty.values) == ("", {})


@pytest.mark.parametrize("name", ["agent_name", "cluster", "filter"])
@pytest.mark.parametrize("text", ["null", "~", '"production"', "production # main"])
def test_odd_text_that_a_release_has_saved_is_read(name, text):
    assert read(format_saved(SAVED.parent, Saved(), Saved(values={name: text}))).values == {name: text}


@pytest.mark.ci
def test_saved_name_that_the_exporter_refuses_gets_a_warning_and_no_job_until_it_is_replaced(init):
    read("""version: 1\nnomad.cluster: '"production"'\n""")

    assert "init.yml: nomad.cluster must not be in quotes" in init(*PLAIN_SEED).err
    assert "The exporter refuses that name" in init("--update").err
    assert saved()["nomad.cluster"] == '"production"'
    assert not JOB.exists()

    assert "refuses" not in init("--nomad.cluster=production").err
    assert JOB.exists()


@pytest.mark.ci
def test_force_spares_the_running_alertmanager_although_another_value_is_lost(init):
    init()
    ALERTMANAGER.write_text("receivers: [{name: mine}]\n")
    SAVED.write_text("version: 1\nalertmanager-file: alertmanager/alertmanager.yml\nnomad.cluster:\n")

    init("--force")

    assert ALERTMANAGER.read_text() == "receivers: [{name: mine}]\n"
    assert saved()["alertmanager-file"] == "alertmanager/alertmanager.yml"
    assert "nomad.cluster" not in saved()


LAYOUTS = {
    "Windows": SAMPLE.replace("\n", "\r\n").encode("utf-8-sig"),
    "UTF-16": SAMPLE.encode("utf-16"),
    "no last newline": SAMPLE.rstrip(),
    "markers": f"---\n{SAMPLE}...\n",
    "indented": indent(SAMPLE, "  "),
    "JSON": json.dumps(yaml.safe_load(SAMPLE)),
    "quoted key": SAMPLE.replace("nomad.cluster", '"nomad.cluster"'),
    "list on several lines": SAMPLE.replace(" [10.0.0.0/16, 'fd00::/8']", "\n- 10.0.0.0/16\n\n# IPv6\n- fd00::/8"),
}


@pytest.mark.parametrize("content", LAYOUTS.values(), ids=LAYOUTS)
def test_file_is_read_and_changed_however_it_was_saved(content):
    expected = read(SAMPLE).values
    changed = {**expected, "cluster": "new", "log_level": "debug"}
    del changed["allow"]

    old = read(content)
    new = read(format_saved(SAVED.parent, old, Saved(values=changed)))

    assert old.values == expected
    assert list(to_flags(new.values)) == list(to_flags(changed))


@pytest.mark.ci
@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "init.yml has no setting; restore its content, or write the line 'version: 1'"),
        ("# a comment", "init.yml:1: must have the line 'version: 1'"),
        ("version: 2\nnew-key: a", "version: must be 1. If a later release"),
        ("version: 1\nalerts_file: a", "did you mean alerts-file"),
        ("version: 1\nnomad.cluster:", "nomad.cluster: must have a value; restore it, or delete the line"),
        ("version: 1\nnomad.token: a", "unknown key"),
        ("version: 1\nweb.external-url: a", "init.yml:2: web.external-url: must be a URL"),
        ("version: 1\nalerts-file: gone.yml", "setup/gone.yml: No such file .* settings in setup/init.yml"),
    ],
)
def test_wrong_file_is_named_and_nothing_is_written(init, text, message):
    SAVED.parent.mkdir()
    SAVED.write_text(text)

    with pytest.raises(ERRORS, match=message):
        init("--update")

    assert written() == {SAVED: text}


def test_secret_in_the_place_of_an_unused_path_is_not_saved(init, monkeypatch):
    monkeypatch.setenv("NOMAD_CACERT", "-----BEGIN SECRET")

    init(config_file(agents=[{"address": "http://a:1"}]), f"--nomad.token-file={TOKEN}")

    assert set(saved()) == {"version", "routes", "config.file"}


# Later runs.


def test_update_needs_no_flag_no_nomad_and_no_tls_file_in_any_directory(init, nomad, monkeypatch):
    trustme.CA().cert_pem.write_to_path("ca.pem")
    web = config_file(web={"external_url": "https://example.org/x"})
    init(*TLS_SEED, "--nomad.ca-file=ca.pem", "--nomad.token-file=token", web, alerts_file(alerts=WITHOUT_SKEW))
    expected = written()
    RULES.write_text("old")
    Path("ca.pem").unlink()
    nomad.asked.clear()

    with monkeypatch.context() as elsewhere:
        elsewhere.chdir("setup/nomad")
        elsewhere.setenv("NOMAD_ADDR", "http://other-cluster:4646")
        output = init("--update", directory="..")

    assert written() == expected
    assert (nomad.asked, output.err) == ([], "")


def test_flag_wins_and_changes_only_its_line(init):
    init(EXTERNAL_URL, "--nomad.cluster=a")
    edited = SAVED.read_text().replace("cluster: a", "cluster: b # mine")
    SAVED.write_text(edited)

    output = init("--update", "--web.external-url=https://new.example.org")

    assert SAVED.read_text() == edited.replace("old.example", "new.example")
    assert re.findall(r"init\.yml now has (.*)", output.out) == [
        "--web.external-url https://new.example.org instead of --web.external-url https://old.example.org"
    ]


def test_deleted_files_return_with_the_first_flags_and_variables(init, monkeypatch):
    with monkeypatch.context() as first_shell:
        first_shell.setenv("NOMAD_ADDR", "https://10.0.0.1:4646")
        init("--nomad.discover", "--exporter-address=a:1")
    expected = written()
    PROMETHEUS.unlink()
    JOB.unlink()

    output = init()

    assert written() == expected
    assert "nomad-exporter --nomad.address https://10.0.0.1:4646 --nomad.discover >" in output.out


@pytest.mark.ci
def test_deleted_line_ends_its_setting(init):
    init(EXTERNAL_URL)
    SAVED.write_text(re.sub(r"web.external-url.*\n", "", SAVED.read_text()))

    init("--update")

    assert "old.example" not in RULES.read_text()


@pytest.mark.ci
@pytest.mark.parametrize("file", ["alerts.yml", "setup/alerts.yml"])
def test_checkout_moves_with_its_alerts_file(init, file):
    Path("first/setup").mkdir(parents=True)
    Path("first", file).write_text("{}")
    init(f"--alerts-file=first/{file}", directory="first/setup")
    Path("first").rename("second")
    Path("second", file).write_text(json.dumps({"alerts": WITHOUT_SKEW}))

    init("--update", directory="second/setup")

    assert "alert: NomadVersionSkew" not in Path("second", RULES).read_text()


@pytest.mark.ci
def test_no_later_run_writes_a_job_that_lacks_the_password(init):
    init(*PLAIN_SEED, f"--nomad.proxy=http://u:{TOKEN}@b:1")

    assert "does not support a password in --nomad.proxy" in init().out
    assert not JOB.exists()


@pytest.mark.ci
def test_update_with_the_first_flags_asks_nomad_only_for_a_missing_job(init, nomad):
    init(*PLAIN_SEED)
    nomad.asked.clear()

    init(*PLAIN_SEED, "--update")
    assert nomad.asked == []
    JOB.unlink()
    init(*PLAIN_SEED, "--update")
    assert JOB.exists()


@pytest.mark.ci
def test_alerts_from_a_pipe_are_not_dropped_by_the_next_update(init):
    reading, writing = os.pipe()
    os.write(writing, json.dumps({"alerts": WITHOUT_SKEW}).encode())
    os.close(writing)
    with os.fdopen(reading):
        init(f"--alerts-file=/dev/fd/{reading}")

        with pytest.raises(ERRORS, match="--update requires --alerts-file"):
            init("--update")


@pytest.mark.ci
def test_new_configuration_file_replaces_the_settings_that_it_has(init):
    init(*PLAIN_SEED, "--nomad.discover-allow=10.0.0.0/16", EXTERNAL_URL, "--log.level=debug")

    output = init(config_file(discover=[{"address": "http://a:1"}], web={"external_url": "https://new.example.org"}))

    assert set(saved()) == {"version", "routes", "config.file", "log.level"}
    assert "no longer has --nomad.discover-allow 10.0.0.0/16" in output.out


@pytest.mark.ci
@pytest.mark.parametrize(
    ("first", "second", "dropped"),
    [
        ("--nomad.discover-allow=10.0.0.0/16", "--nomad.discover=false", "nomad.discover-allow"),
        ("--nomad.skip-verify", "--nomad.address=https://10.0.0.2:4646", "nomad.skip-verify"),
        ("--web.route-prefix=/old", EXTERNAL_URL, "web.route-prefix"),
    ],
)
def test_saved_setting_does_not_defeat_a_new_flag(init, first, second, dropped):
    init(*TLS_SEED, first)
    init(*TLS_SEED)
    assert dropped in saved()

    output = init(second)

    assert dropped not in saved()
    assert f"no longer has --{dropped}" in output.out


@pytest.mark.ci
def test_address_as_a_flag_replaces_only_a_configuration_file_that_lists_agents(init, nomad, monkeypatch):
    init(config_file(web={"external_url": "https://example.org"}))
    init("--nomad.address=http://flag:1")
    assert "config.file" in saved()
    init(config_file(agents=[{"address": "http://file:1"}]))
    monkeypatch.setenv("NOMAD_ADDR", "http://shell:1")
    init()
    assert str(nomad.asked[-1].address) == "http://file:1"

    output = init("--nomad.address=http://flag:1")

    assert str(nomad.asked[-1].address) == "http://flag:1"
    assert "no longer has --config.file" in output.out


@pytest.mark.ci
def test_each_run_names_the_saved_settings_that_it_uses(init):
    init(EXTERNAL_URL, "--nomad.cluster=a")

    assert f"from {SAVED}: --web.external-url https://old.example.org\n" in init("--update").out
    assert f"from {SAVED}: --nomad.cluster a\n" in init(EXTERNAL_URL).out


@pytest.mark.parametrize("flags", [[], ["--force"]])
def test_update_of_a_mistyped_directory_writes_nothing(init, monkeypatch, flags):
    monkeypatch.setenv("NOMAD_ADDR", "http://10.0.0.1:4646")

    with pytest.raises(ERRORS, match=r"--update requires a directory with init\.yml .*: nomad-exporter init 'set up'$"):
        init("--update", *flags, directory="set up")

    assert not Path("set up").exists()


def test_update_of_the_directory_above_the_set_up_writes_nothing(init):
    init(directory="setup/below")
    before = written()

    with pytest.raises(ERRORS, match="--update requires a directory"):
        init("--update")

    assert written() == before


@pytest.mark.parametrize("source", ["file", "flag", "variable"])
def test_update_writes_a_new_set_up_if_it_has_a_setting(init, monkeypatch, source):
    if source == "file":
        read("version: 1\nweb.external-url: https://old.example.org\n")
    if source == "variable":
        monkeypatch.setenv("NOMAD_EXPORTER_WEB_EXTERNAL_URL", "https://old.example.org")
    flags = [EXTERNAL_URL] if source == "flag" else []

    init("--update", *flags)

    assert "https://old.example.org/runbooks" in RULES.read_text()


@pytest.mark.ci
@pytest.mark.parametrize("flags", [[], ["--update"], ["--update", "--log.level=debug"]])
def test_rules_without_their_saved_settings_are_refused(init, flags):
    init(EXTERNAL_URL)
    SAVED.unlink()
    before = written()

    with pytest.raises(ERRORS, match=r"setup has our rules, but no init\.yml"):
        init(*flags)

    assert written() == before


@pytest.mark.ci
def test_unsaved_settings_fail_only_a_run_that_has_changed_another_file(init, monkeypatch):
    def refuse_saved_file(draft, target):
        if target == SAVED:
            raise PermissionError(errno.EACCES, "Permission denied")
        draft.rename(target)

    init()
    monkeypatch.setattr(Path, "replace", refuse_saved_file)

    output = init("--log.level=debug")
    assert "Permission denied. The settings of this run are not saved." in output.err
    assert "now has" not in output.out
    with pytest.raises(ERRORS, match=f"cannot write {SAVED}"):
        init("--update", EXTERNAL_URL)


def test_replaced_link_is_named_with_the_command_that_restores_it(init):
    init()
    in_git = SAVED.rename("in git.yml")
    SAVED.symlink_to("../in git.yml")
    assert "was a link" not in init("--update").err

    warning = init("--update", EXTERNAL_URL).err.splitlines()[-1]

    assert f"{SAVED} was a link to ../in git.yml" in warning
    assert "old.example" not in in_git.read_text()
    subprocess.run(shlex.split(warning.rpartition("run: ")[2]), check=True)
    assert SAVED.samefile(in_git)


@pytest.mark.ci
def test_replaced_link_is_named_even_if_a_later_file_cannot_be_written(init, capsys):
    init()
    RULES.unlink()
    RULES.mkdir()
    link = RULES.with_name("nomad-jobs.rules.yml")
    link.unlink()
    link.symlink_to("elsewhere")

    with pytest.raises(ERRORS, match=f"cannot write {RULES}"):
        init("--update")

    assert f"{link} was a link to elsewhere" in capsys.readouterr().err


@pytest.mark.ci
def test_force_names_the_settings_that_it_deletes(init):
    init(EXTERNAL_URL)

    assert "no longer has --web.external-url https://old.example.org" in init("--force").out
    assert set(saved()) == {"version", "routes"}
