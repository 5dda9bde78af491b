"""The manual's ACL policies and its steps to a password and to mutual TLS, as a user copies them."""

from __future__ import annotations

import os
import re
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from nomad_exporter.nomad.consul_failures import CONSUL_REMEDIES
from nomad_exporter.nomad.failures import FailureReason
from tests.support.agents import free_port
from tests.support.exporter import environment
from tests.support.real_tools import require_tool
from tests.support.waiting import PROCESS_PATIENCE, eventually

pytestmark = pytest.mark.slow

DOCS = Path(__file__).parents[3] / "docs"
GUIDE = (DOCS / "guide/connect.md").read_text()
REFERENCE = (DOCS / "reference/security.md").read_text()
STEPS = REFERENCE.partition("\n## From nothing to mutual TLS\n")[2].partition("\n## ")[0]
BLOCKS = re.findall(r"```(sh|yaml)\n(.+?)```", STEPS, re.DOTALL)
PASSWORD_STEPS = GUIDE.partition("\n## Protect the exporter's port\n")[2].partition("\n## ")[0]
HASH_COMMAND, PASSWORD_CONFIG, PASSWORD_REQUEST = re.findall(r"```(?:sh|yaml)\n(.+?)```", PASSWORD_STEPS, re.DOTALL)
PASSWORD = "correct-horse"

OPTIONAL_KEYS = {"password": r"basic_auth_users:\n.*\n", "certificate": r"  client_.*\n"}
"""The lines of ``web.yml`` that the page lets a reader leave out, by the protection that they add."""

CURL_FLAGS = {"password": r"--user \S+", "certificate": r"--cert \S+ --key \S+"}


class Shell:
    """Runs the blocks of the page in a folder, at a free port and with a password instead of the placeholders."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.hash, self.port = folder, "", str(free_port())
        self.groups: list[int] = []
        # This port is bound but does not listen, so it refuses the exporter's polls.
        self.dead_agent = socket.socket()
        self.dead_agent.bind(("127.0.0.1", 0))
        self.environment = environment(
            {
                "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
                "NOMAD_EXPORTER_WEB_LISTEN_ADDRESS": f"127.0.0.1:{self.port}",
                "NOMAD_ADDR": f"http://127.0.0.1:{self.dead_agent.getsockname()[1]}",
            }
        )

    def fill_in(self, text: str) -> str:
        return text.replace("9441", self.port).replace("HASH", self.hash).replace("PASSWORD", PASSWORD)

    def write(self, block: str) -> None:
        """Write a file, whose name is the comment in the first line."""
        name = block.partition("\n")[0].removeprefix("# ")
        (self.folder / name).write_text(self.fill_in(block))

    def run(self, block: str) -> str:
        """Run commands until they succeed, as a change of the web configuration takes a moment; return their output."""
        eventually(lambda: self.succeeds(block))
        return (self.folder / "output").read_text()

    def succeeds(self, block: str) -> bool:
        with (self.folder / "output").open("w") as output:
            process = subprocess.Popen(
                [require_tool("bash"), "-ec", self.fill_in(block)],
                cwd=self.folder,
                env=self.environment,
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=subprocess.DEVNULL,
                start_new_session=True,
            )
        self.groups.append(process.pid)
        process.communicate(f"{PASSWORD}\n".encode(), timeout=PROCESS_PATIENCE)
        return process.returncode == 0

    def close(self) -> None:
        """End the exporter that the page starts in the background."""
        for group in self.groups:
            try:
                os.killpg(group, signal.SIGTERM)
            except ProcessLookupError:
                continue
        self.dead_agent.close()


@pytest.fixture
def shell(tmp_path: Path) -> Iterator[Shell]:
    shell = Shell(tmp_path)
    yield shell
    shell.close()


def rules_of(policy: str) -> str:
    """Return a policy of the repository without its comments."""
    lines = (Path(__file__).parents[3] / "deploy/nomad" / policy).read_text().splitlines(keepends=True)
    return "".join(line for line in lines if not line.startswith("#"))


def without(patterns: list[str], text: str) -> str:
    for pattern in patterns:
        text = re.sub(pattern, "", text)
    return text


def test_printed_policies_are_those_of_the_repository() -> None:
    *printed, for_consul = re.findall(r"```hcl\n(.+?)```", GUIDE, re.DOTALL)

    assert printed == [rules_of("policy.hcl"), rules_of("jobs-policy.hcl")]
    assert " and ".join(for_consul.splitlines()) in CONSUL_REMEDIES[FailureReason.UNAUTHORIZED]


def test_policy_of_the_token_that_clients_receive_reveals_no_specification() -> None:
    assert rules_of("policy.hcl").splitlines() == ['agent { policy = "read" }', 'node  { policy = "read" }']


@pytest.mark.ci
def test_steps_add_a_password(shell: Shell) -> None:
    require_tool("curl")
    [flag] = re.findall(r"`(--web\.config\.file\S+)`", PASSWORD_STEPS)

    shell.hash = shell.run(HASH_COMMAND).strip()
    shell.write(PASSWORD_CONFIG)
    shell.run(f"nomad-exporter {flag} &")

    assert shell.run(PASSWORD_REQUEST) == "healthy\n"
    assert not shell.succeeds(without([CURL_FLAGS["password"]], PASSWORD_REQUEST))


@pytest.mark.ci
@pytest.mark.parametrize(
    "left_out", [(), ("password",), ("certificate",), ("password", "certificate")], ids=lambda names: "+".join(names)
)
def test_steps_lead_to_the_chosen_protections(shell: Shell, left_out: tuple[str, ...]) -> None:
    for tool in ("openssl", "curl", "promtool"):
        require_tool(tool)
    [request] = [block for _, block in BLOCKS if block.startswith("curl")]
    shell.hash = shell.run(HASH_COMMAND).strip()

    for language, block in BLOCKS:
        if language == "yaml":
            shell.write(without([OPTIONAL_KEYS[name] for name in left_out], block))
            continue
        output = shell.run(block)
        if block == request:
            assert output == "healthy\n"

    for name, flags in CURL_FLAGS.items():
        assert shell.succeeds(without([flags], request)) == (name in left_out)
    assert not shell.succeeds(request.replace("https:", "http:"))
    assert shell.succeeds("promtool check config prometheus.yml")
