"""Sentences of the exporter, for tests that check that a page, a log or an error carries them.

The wording of a sentence is pinned in the test of the module that owns it. Other tests take the sentence from here.
"""

from __future__ import annotations

import socket
import ssl
from collections.abc import Callable
from typing import Any

import pytest

from nomad_exporter.agents.judge.all_agents import judge_agents
from nomad_exporter.agents.judge.cluster import ClusterState, cluster_states, cluster_verdict
from nomad_exporter.agents.judge.live import live
from nomad_exporter.agents.judge.ready import ready
from nomad_exporter.base.credential_files import CredentialError
from nomad_exporter.config import parsers
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.config.warnings import about_ignored_settings
from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.nomad.client.classification import classify
from nomad_exporter.nomad.models import Check, Role
from nomad_exporter.nomad.sources import HEALTH
from tests.support.answers import health
from tests.support.fleets import AT, THRESHOLDS, Fleet, after_poll, client, cluster, leaderless
from tests.support.pages import NOW
from tests.support.region_jobs import gap, given_up
from tests.support.situations import overview_of

# Settings.


def error_text(function: Callable[[Any], object], argument: object) -> str:
    """Return the message of the ValueError that ``function`` raises for ``argument``."""
    with pytest.raises(ValueError, match=r".") as raised:
        function(argument)
    return str(raised.value)


def not_one_of(*choices: str) -> str:
    """Return the error of a setting whose value is none of ``choices``."""
    return error_text(parsers.one_of(choices), "something else")


def missing_file(setting: str) -> str:
    """Return the error of a setting such as ``ca_file`` whose file does not exist."""
    return str(CredentialError(None, "No such file or directory", setting))


def ignored_beside_agents(name: str) -> str:
    """Return the warning about a flag or a variable that has no effect because the file lists agents."""
    raw = RawSettings(values={}, flags=frozenset({"cluster"}), defaults=frozenset(), environment={})
    [warning] = about_ignored_settings(raw)
    return warning.replace("--nomad.cluster", name)


NOT_A_COUNT = error_text(parsers.count, "0")
NOT_A_DURATION = error_text(parsers.duration, "soon")
NOT_A_LISTEN_ADDRESS = error_text(parsers.listen_address, "nowhere")
NOT_A_PATH = error_text(parsers.path, "")
NOT_A_NAME = error_text(parsers.name, "two\nlines")
HAS_PLACEHOLDER = error_text(parsers.reject_placeholder, "${NAME}")

# Failed polls.


def _unverified_certificate() -> str:
    error = ssl.SSLCertVerificationError()
    error.verify_message = ""
    return classify(error, 1.0).detail


UNVERIFIED = _unverified_certificate()
"""The start of the detail if the agent's certificate is rejected. OpenSSL's reason follows it."""

UNRESOLVED_HOST = classify(socket.gaierror(), 1.0).detail

# Verdicts and headlines.

_SERVERS = cluster(3)


def _state_of(fleet: Fleet) -> ClusterState:
    snapshots = [*fleet.values()]
    [state] = cluster_states(judge_agents(snapshots, snapshots, AT, THRESHOLDS), {"default"}, AT, THRESHOLDS)
    return state


def unhealthy_server(message: str) -> str:
    """Return the message of the ready verdict about a server whose health check fails with ``message``."""
    answer = health({Role.SERVER: Check(ok=False, message=message)})
    return ready(after_poll(_SERVERS["s2"], HEALTH, answer), AT, THRESHOLDS).message


AGENT_IS_LIVE = live(_SERVERS["s2"], AT, THRESHOLDS).message
SERVER_IS_READY = ready(_SERVERS["s2"], AT, THRESHOLDS).message
CLIENT_IS_READY = ready(client(), AT, THRESHOLDS).message

CAN_LOSE_A_VOTER = cluster_verdict(_state_of(_SERVERS)).message
"""The message about a cluster of three healthy voters."""

WORKS = overview_of(_SERVERS).headline.main
NO_KNOWN_LEADER = overview_of({name: leaderless(each) for name, each in _SERVERS.items()}).headline.main

[JOBS_NOT_MONITORED] = overview_of(jobs=[gap(GapReason.NOT_MONITORED)]).headline.remarks
GIVEN_UP = judge_job(given_up(), NOW.wall).explanation
"""The explanation in the verdict about a service that is dead."""

# The exporter produces these sentences only with files, requests or a process, so they are copied here, and only here.

NO_ADDRESS = "must have an address"
NOT_A_LIST = "must be a list"
NOT_A_SINGLE_VALUE = "must be a single value"
NOT_A_CA = "not a CA certificate in PEM format, which is ASCII text with -----BEGIN CERTIFICATE----- alone on a line"
USE_SECRET_ID = "use the Secret ID, without quotes or other text"
NO_CA_IN_DIRECTORY = "no readable CA certificate in this directory"
OTHER_KEY = "does not belong to the key"
ENCRYPTED_KEY = "key is encrypted; remove its passphrase"
SLOW_LEADER = "leader did not respond within"
EXCESSIVE_OVERHEAD = "response has too many bytes beside its body"
UNSUPPORTED_ENCODING = "response has an unsupported Content-Encoding"
RELOAD_FAILED_IN_LOG = "reload failed, keeping the current configuration"
RELOAD_FAILED_IN_RESPONSE = "reload failed, configuration unchanged; see the log"
NO_LONGER_SETS = "no longer sets"
NOT_ASKED = "could not be asked"
JOBS_OK = "jobs ok in cluster"
BEFORE_COMMAND = "First look: "
SAFE_TO_STOP = "safe to stop, one at a time"
INTERNAL_ERROR = "internal error, please report it"
