"""The command with which an alert sends the operator to the exporter."""

import pytest

from nomad_exporter.app.listeners import curl_command
from nomad_exporter.http_server.listen import Listen
from tests.simulation.faults import killed
from tests.simulation.lasting import LISTED, S3, Site, observe


@pytest.mark.parametrize(
    ("address", "has_tls", "command"),
    [
        (Listen("::", 9500), False, "curl -s localhost:9500/a"),
        (Listen("fd00::1", 9500), False, "curl -s '[fd00::1]:9500/a'"),
        (Listen("10.0.0.5", 443), True, "curl -s --insecure https://10.0.0.5:443/a"),
        (Listen(path="/run/my exporter"), False, "curl -s --unix-socket '/run/my exporter' localhost/a"),
        (Listen(path="@exporter"), False, "curl -s --abstract-unix-socket exporter localhost/a"),
    ],
)
def test_command_reaches_the_listener(address, has_tls, command):
    assert curl_command(address, "/a", has_tls=has_tls) == command


@pytest.mark.no_cover  # Coverage does not follow greenlets.
def test_alert_has_the_port_and_the_prefix_of_its_exporter():
    site = Site(LISTED.setups, {**LISTED.config, "web": {"listen_address": [":9500"], "route_prefix": "/nomad"}})

    page = observe(site, 4, killed(S3), start=1)[-1].body

    assert "curl -s 'localhost:9500/nomad/health/quorum?cluster=default&agent=s3'" in page
