"""The banner of the demo."""

from __future__ import annotations

from pathlib import Path

from nomad_sim.banner import curl_command, render_banner
from nomad_sim.certificates import CertificateFiles
from nomad_sim.layout import setups
from nomad_sim.options import Options

OPTIONS = Options(port=20000)
URLS = {"demo": "http://127.0.0.1:14640", "nomad-exporter": "http://127.0.0.1:9441"}


def banner(options: Options, tokens: dict[str, str], urls: dict[str, str]) -> str:
    return render_banner(options, setups(options, None), tokens, None, urls)


def test_banner_shows_commands_for_incidents_and_checks() -> None:
    text = render_banner(OPTIONS, setups(OPTIONS, None), {}, None, URLS, "/tmp/a demo/exporter.yml")  # noqa: S108  # not opened

    assert "curl http://127.0.0.1:14640/incidents\n" in text
    assert "nomad-exporter check --config.file '/tmp/a demo/exporter.yml' quorum\n" in text
    assert "check quorum" not in banner(OPTIONS, {}, URLS)


def test_banner_shows_running_programs_only() -> None:
    assert "metrics" not in banner(OPTIONS, {}, {"demo": URLS["demo"]})
    assert "http://127.0.0.1:9090/\n" in banner(OPTIONS, {}, {**URLS, "prometheus": "http://127.0.0.1:9090"})


def test_curl_command_has_token_and_certificates(tmp_path: Path) -> None:
    files = CertificateFiles(tmp_path)
    options = Options(port=20000, tls=True, verify_https_client=True)
    command = curl_command(options, setups(options, files)[0], {"monitoring": "secret"}, files)

    assert "-H 'X-Nomad-Token: secret'" in command
    assert f"--cacert {files.ca_file}" in command
    assert f"--cert {files.cert_file('cli', 'global')} --key {files.key_file('cli', 'global')}" in command
    assert command.endswith("'https://127.0.0.1:20000/v1/agent/self?pretty'")
    assert "--cert " not in curl_command(Options(tls=True), setups(options, files)[0], {}, files)
    assert "monitoring token" in banner(OPTIONS, {"monitoring": "secret"}, URLS)
