"""The TLS server name with which a seed is asked."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from nomad_exporter.nomad.agent import Tls
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import Mistake
from tests.support.discovery import Watcher, seed

SERVER_NAME = "server.global.nomad"
CLIENT_NAME = "client.global.nomad"
WRONG_NAME = Failure(FailureReason.TLS, "the certificate has another name", mistake=Mistake.WRONG_NAME)


class WatcherWithCertificate(Watcher):
    """A watcher whose seed has a certificate for ``certificate_name``. ``names_tried`` has the name of each attempt."""

    def __init__(self, certificate_name, **settings):
        super().__init__(seed(**settings))
        self.certificate_name = certificate_name
        self.names_tried = []

    def transport(self, agent):
        if agent.name == self.discovery.seeds[0].agent.name:
            self.names_tried.append(agent.tls.server_name)
            if agent.tls.server_name != self.certificate_name:
                return SimpleNamespace(get=lambda *_, **__: WRONG_NAME)
        return super().transport(agent)


def test_name_that_worked_is_tried_first():
    watcher = WatcherWithCertificate(CLIENT_NAME).run()
    watcher.names_tried.clear()

    assert set(watcher.run().names_tried) == {CLIENT_NAME}


@pytest.mark.ci
def test_name_is_found_again_when_the_seed_leads_to_an_agent_with_another_role():
    watcher = WatcherWithCertificate(CLIENT_NAME).run()
    assert not watcher.discovery.failed_seeds
    watcher.certificate_name = SERVER_NAME

    assert not watcher.run().discovery.failed_seeds


def test_configured_name_is_the_only_name_that_is_tried():
    watcher = WatcherWithCertificate(CLIENT_NAME, tls=Tls(server_name=CLIENT_NAME)).run()
    watcher.certificate_name = SERVER_NAME

    assert watcher.run().discovery.failed_seeds
    assert set(watcher.names_tried) == {CLIENT_NAME}
