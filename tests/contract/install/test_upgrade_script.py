"""examples/upgrade-servers.sh upgrades the leader last, waits for each server, and stops at the first doubt."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest

SCRIPT = Path(__file__).parents[3] / "examples/upgrade-servers.sh"

MEMBERS = """\
Name       Address   Port  Status  Leader  Raft Version  Build  Datacenter  Region
s1.global  10.0.0.1  4648  alive   true    3             1.9.7  dc1         global
s2.global  10.0.0.2  4648  alive   false   3             1.9.7  dc1         global
s3.global  10.0.0.3  4648  alive   false   3             1.9.7  dc1         global
s4.east    10.1.0.1  4648  alive   true    3             1.9.7  dc1         east
"""

# Time passes only in `sleep`. A follower catches up in the first sleep, and the leader commits an entry in the second.
# An old process runs on until the first sleep after its upgrade, and everything looks healthy meanwhile. The new
# process votes after one more sleep. $FAULT names what goes wrong.
STAND_INS = {
    "nomad": "cat members",
    "commit-indexes": """
        follower=7
        leader=9
        [ ! -e caught-up ] || follower=9
        [ ! -e committed ] || leader=10
        printf '  "commit_index": %s,\\n' "$follower" "$leader" "$follower"
        [ ! -e caught-up ] || [ "$FAULT" != "reads fail" ]
    """,
    "nomad-exporter": """
        voters=3
        [ ! -e joining ] || voters=2
        [ "$FAULT" != "voter missing" ] || voters=2
        case "$*" in
          *--agent*) echo "ask $7" >> steps; [ "$FAULT" != "$7 unsafe" ] ;;
          *"--json ready") commit-indexes ;;
          *ready) [ "$FAULT" != "not ready" ] ;;
          *) echo "OK default/global quorum: Text. | voters=$voters healthy=$voters quorum_size=2"
             [ "$FAULT" != "no tolerance" ] ;;
        esac
    """,
    "upgrade": """
        echo "upgrade $1" >> steps
        [ "$FAULT" = "$1 stays old" ] || echo "$1" > restarting
        [ "$FAULT" != "$1 fails" ]
    """,
    "sleep": """
        if [ ! -e caught-up ]; then
          touch caught-up
        elif [ ! -e committed ]; then
          [ "$FAULT" != "leader hangs" ] || exit 0
          touch committed
          if [ "$FAULT" = "s2 is elected" ]; then
            sed -e '/^s1/s/true /false/' -e '/^s2/s/false/true /' members > new
            mv new members
          fi
        elif [ -e joining ]; then
          echo "back $(cat joining)" >> steps
          rm joining
        elif [ -e restarting ]; then
          sed "/^$(cat restarting)/s/1.9.7/1.10.5/" members > new
          mv new members
          mv restarting joining
        fi
    """,
}

S2_IS_UPGRADED = ["ask s2", "upgrade s2", "back s2"]


class Result(NamedTuple):
    code: int
    steps: list[str]
    error: str


def upgrade(folder: Path, fault: str = "", version: str = "1.10.5") -> Result:
    for name, body in STAND_INS.items():
        (folder / name).write_text(f"#!/bin/sh\n{body}\n")
        (folder / name).chmod(0o755)
    (folder / "members").write_text(MEMBERS)
    (folder / "steps").touch()
    environment = {"PATH": f"{folder}:{os.defpath}", "NOMAD_ADDR": "http://127.0.0.1:1", "FAULT": fault}

    command = ["sh", str(SCRIPT), version, "upgrade"]
    process = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    return Result(process.returncode, (folder / "steps").read_text().splitlines(), process.stderr)


def test_each_server_is_back_before_the_next_and_the_leader_is_last(tmp_path: Path) -> None:
    steps = [f"{step} {name}" for name in ("s2", "s3", "s1") for step in ("ask", "upgrade", "back")]

    assert upgrade(tmp_path) == Result(0, steps, "")


@pytest.mark.ci
def test_leader_that_is_elected_during_the_wait_is_last(tmp_path: Path) -> None:
    assert upgrade(tmp_path, "s2 is elected").steps[-3:] == S2_IS_UPGRADED


def test_script_does_not_wait_if_there_is_nothing_to_upgrade(tmp_path: Path) -> None:
    assert upgrade(tmp_path, "leader hangs", version="1.9.7") == Result(0, [], "")


@pytest.mark.ci
@pytest.mark.parametrize(
    ("fault", "steps"),
    [
        ("no tolerance", []),
        ("voter missing", []),
        ("not ready", []),
        ("leader hangs", []),
        ("reads fail", []),
        ("s3 unsafe", [*S2_IS_UPGRADED, "ask s3"]),
        ("s2 fails", ["ask s2", "upgrade s2"]),
        ("s2 stays old", ["ask s2", "upgrade s2"]),
    ],
)
def test_script_stops_at_the_first_doubt(tmp_path: Path, fault: str, steps: list[str]) -> None:
    result = upgrade(tmp_path, fault)

    assert (result.code, result.steps) == (1, steps)
    assert result.error.startswith("Stopped: ")
