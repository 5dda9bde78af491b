"""Run the exporter as the Nomad job that ``nomad-exporter init`` writes."""

from __future__ import annotations

import re
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path

from tests.support.exporter import send
from tests.support.job_files import FIRST_RELEASE_WITH_ONCE, without_marked_lines
from tools.drill_nomad.agents import HOST
from tools.drill_nomad.cluster import Cluster, DrillError, release_of

EXPORTER_JOB = "nomad-exporter-central"


def patient_clients(exporter_client: str, nomad: Path) -> list[str]:
    """Return the clients that need the retry setting: the job's client, but only on a Nomad without ``once``."""
    if exporter_client and release_of(nomad) < FIRST_RELEASE_WITH_ONCE:
        return [exporter_client]
    return []


def on_loopback(job: str, port: int) -> str:
    """Return the job's file with an exporter that listens only on loopback, instead of on all interfaces."""
    listen = f'":{port}"'
    if listen not in job:
        raise DrillError(f"the job of init must listen at {listen}")
    return job.replace(listen, f'"{HOST}:{port}"')


def run_exporter_job(
    cluster: Cluster, client: str, setup: Path, printed: str, command: Sequence[str], log: Path
) -> None:
    """Run the job in the folder ``setup`` as ``init`` has ``printed`` it, and wait until the exporter answers.

    The job's task runs ``command`` with the driver ``raw_exec``, and appends its output to ``log``.
    On a patient client, the job runs without the lines that its file marks for a newer Nomad.
    """
    put_tokens = re.search(r"nomad var put .*", printed)
    if not put_tokens:
        raise DrillError(f"init must print the command that gives its job the tokens (got {printed})")
    cluster.shell(put_tokens[0])

    port = cluster.ports.exporter
    file = setup / "nomad/exporter.nomad.hcl"
    job = on_loopback(file.read_text(), port)
    if client in cluster.layout.patient_clients:
        job = without_marked_lines(job)
    file.write_text(job)
    source = _serve_single_file(cluster, command, log)
    variables = [f"-var=client={client}", "-var=driver=raw_exec", f"-var=source={source}"]
    cluster.shell(shlex.join(["nomad", "job", "run", "-detach", *variables, str(file)]))
    cluster.wait_for("the exporter's job must answer", lambda: send("GET", f"http://{HOST}:{port}/metrics").ok)


def _serve_single_file(cluster: Cluster, command: Sequence[str], log: Path) -> str:
    """Serve a stand-in for the exporter's single file, which only starts the command. Return its URL."""
    folder = cluster.folder / "downloads"
    folder.mkdir()
    script = f"exec {shlex.join(command)} >>{shlex.quote(str(log))} 2>&1"
    (folder / "exporter.pyz").write_text(f"import os\nos.execl('/bin/sh', 'sh', '-c', {script!r})\n")
    port = cluster.ports.downloads
    cluster.run("downloads", [sys.executable, "-m", "http.server", "-b", HOST, "-d", str(folder), str(port)])
    url = f"http://{HOST}:{port}/exporter.pyz"
    cluster.wait_for("the single file must be served", lambda: send("GET", url).ok)
    return url
