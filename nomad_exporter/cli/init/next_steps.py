"""The steps that ``init`` prints. Explanations are shell comments, and paths are quoted for a shell.

The numbered steps run the programs by hand, and continue the section about that in docs/guide/install.md.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path

from nomad_exporter.cli.init import files
from nomad_exporter.cli.init.endpoint import ADDRESS_FLAG, Endpoint
from nomad_exporter.cli.init.job import VARIABLE, ExporterJob, NoJob
from nomad_exporter.cli.init.survey import Cluster, suggest_token_files, would_need_allow
from nomad_exporter.cli.init.writing import FileOutcome
from nomad_exporter.config.settings import SETTINGS

_LIST_RULE_FILES = """curl -sS localhost:9090/api/v1/rules | grep -o '"file":"[^"]*nomad[^"]*"' | sort -u"""

_QUERY_EXPORTER = """promtool query instant http://localhost:9090 'up{job="nomad"}'"""

_SEND_TEST_ALERT = (
    "amtool --alertmanager.url=http://localhost:9093 "
    "alert add alertname=Test alert_source=nomad-exporter severity=critical"
)

_INTRODUCTION = """\
# Next steps. You have installed the exporter (step 1), and written the setup files (step 2).
# Run one step at a time, in this terminal."""

_FIRST_STEP = 3

_BROKEN_JOB = """\
job "exporter-test" {
  datacenters = ["nowhere"]
  group "test" {
    task "test" {
      driver = "exec"
      config {
        command = "/bin/true"
      }
    }
  }
}"""


def format_steps_after_update(directory: Path, outcomes: Mapping[Path, FileOutcome]) -> str:
    """Return what is left to do after ``--update``, when all programs are already set up."""
    created = [path for path in files.list_rule_files() if outcomes[path] is FileOutcome.CREATED]
    lines = [
        *(f"# {directory / path} is new. Add it to rule_files, unless a pattern matches it." for path in created),
        "# If your programs read copies of the rules, the template or the dashboards, copy only those files again.",
        "# Then reload Prometheus.",
        "# Reload Alertmanager when no alert is open, because a reload can repeat notifications.",
    ]
    return "\n".join(lines) + "\n"


def format_steps_for_services(directory: Path, alertmanager_file: Path) -> str:
    """Return the next step for a user whose Prometheus and Alertmanager run as services. The guide has the commands."""
    directory = directory.absolute()
    lines = [
        '# If you are following "Getting started", go on there.',
        "# If you have configured Prometheus and Alertmanager before, add our parts to your files:",
        f"# - Merge {directory / files.PROMETHEUS_CONFIG} into your prometheus.yml.",
        f"# - Merge {directory / files.ALERTMANAGER_CONFIG} into {alertmanager_file}.",
        '# The page "Alerts" of the manual has the steps, under "Load the alerts".',
    ]
    return "\n".join(lines) + "\n"


def format_next_steps(
    directory: Path,
    endpoint: Endpoint,
    clusters: Sequence[Cluster],
    job: ExporterJob | NoJob,
    flags: Sequence[str],
    *,
    is_listed_in_file: bool,
) -> str:
    """Return the steps from the written files to a first notification.

    ``flags`` are the words on the command line that set the exporter's settings.
    ``is_listed_in_file`` says whether the configuration file lists the agents, so that flags about agents do not apply.
    """
    steps = {
        "Create the tokens": _create_tokens(directory, clusters, is_listed_in_file=is_listed_in_file),
        "Start the exporter": [
            *_start_exporter(clusters, flags, is_listed_in_file=is_listed_in_file),
            *_run_job(directory, job),
        ],
        "Read the status page": _read_status_page(endpoint),
        "Start Prometheus": _start_prometheus(directory),
        "Start Alertmanager": _start_alertmanager(directory),
        "Open the dashboards": _open_dashboards(directory),
        "Break something": _break_something(clusters),
    }
    paragraphs = [_INTRODUCTION]
    for number, (title, lines) in enumerate(steps.items(), _FIRST_STEP):
        paragraphs.append("\n".join([f"# {number}. {title}", *lines]))
    return "\n\n".join(paragraphs) + "\n"


def _create_tokens(directory: Path, clusters: Sequence[Cluster], *, is_listed_in_file: bool) -> Iterator[str]:
    for cluster in clusters:
        if not cluster.may_have_acls:
            yield f"# The cluster {cluster.name} has no ACLs, so it needs no tokens."
            continue
        suggested = suggest_token_files(cluster, is_listed_in_file=is_listed_in_file)
        yield from _create_tokens_of(cluster, directory, suggested)
        if is_listed_in_file:
            yield from _edit_configuration(cluster, suggested)
        else:
            yield from _export_settings(cluster, suggested)


def _create_tokens_of(cluster: Cluster, directory: Path, suggested: Mapping[str, Path]) -> Iterator[str]:
    environment = "with its address in NOMAD_ADDR, and put in its management token"
    if cluster.has_acls:
        yield f"# The cluster {cluster.name} has ACLs. Run this {environment}:"
    else:
        yield f"# If the cluster {cluster.name} has ACLs, run this {environment}:"
    yield "export NOMAD_TOKEN=YOUR_MANAGEMENT_TOKEN"
    yield "# Root on any monitored client can use the token nomad-exporter to read every agent's environment and log."
    credentials = [agent.credentials for agent in cluster.agents]
    token_files = {each.token_file or suggested["token_file"] for each in credentials}
    yield from _apply_policy("nomad-exporter", directory / files.POLICY, token_files)
    jobs_token_files = {each.jobs_token_file for each in credentials if each.jobs_token_file}
    if "jobs_token_file" in suggested:
        jobs_token_files.add(suggested["jobs_token_file"])
    if jobs_token_files:
        yield from _apply_policy("nomad-exporter-jobs", directory / files.JOBS_POLICY, jobs_token_files)


def _apply_policy(name: str, policy: Path, token_files: Iterable[Path]) -> Iterator[str]:
    """Yield the commands that apply a policy, and that create a token for each file that has none."""
    yield f"nomad acl policy apply {name} {_quote(policy)}"
    create = f"nomad acl token create -name {name} -policy {name} | awk '/^Secret ID/ {{print $4}}'"
    for file in sorted(token_files):
        # If only the exporter's user may enter the directory, the file counts as missing.
        has_token = os.path.isfile(file) and file.stat().st_size > 0
        if not has_token:
            yield f"(umask 077; {create} > {_quote(file)})"


def _edit_configuration(cluster: Cluster, suggested: Mapping[str, Path]) -> Iterator[str]:
    if suggested:
        yield "# Then edit the configuration file."
    for key, file in suggested.items():
        yield f"# Set the {key} of {cluster.name} to {_quote(file)}"


def _export_settings(cluster: Cluster, suggested: Mapping[str, Path]) -> Iterator[str]:
    for key, file in suggested.items():
        yield f'export {SETTINGS[key].own_variable}="$PWD/{file}"'
    if would_need_allow(cluster):
        yield "# Without verified TLS, the tokens go only to networks that you name. Put in the network of your agents:"
        yield f"export {SETTINGS['allow'].own_variable}=10.0.0.0/16"


def _start_exporter(clusters: Sequence[Cluster], flags: Sequence[str], *, is_listed_in_file: bool) -> Iterator[str]:
    if not is_listed_in_file and not any(cluster.seeds for cluster in clusters):
        yield "# These settings monitor only one agent. To monitor all agents and jobs, run init with --nomad.discover."
    yield _in_background(shlex.join(["nomad-exporter", *flags]), "exporter.log")


def _run_job(directory: Path, job: ExporterJob | NoJob) -> Iterator[str]:
    """Yield the other way to start the exporter. Its commands are comments, so that nobody pastes both ways."""
    if isinstance(job, NoJob):
        yield f"# init has written no Nomad job for the exporter, because {job.reason}."
        return
    yield f"# Or run it as a Nomad job. Put in your image, and the name of the client at {job.endpoint.address}:"
    if job.files:
        yield "# If that client is older than Nomad 1.10.2, first do what the top of the job's file says."
        items = shlex.join(f"{item}=@{file}" for item, file in job.files.items())
        yield f"#   nomad var put -out=none {VARIABLE} {items}"
    variables = "-var client=CLIENT -var source=IMAGE"
    if job.is_network_missing:
        variables += f' -var network="${SETTINGS["allow"].own_variable}"'
    yield f"#   nomad job run {variables} {_quote(directory / files.JOB)}"
    if job.asks_its_client:
        yield "# The job connects to Nomad at the address that its client advertises."
        yield "# If Nomad's API listens only on loopback, change the key address in the job's file."
    if job.endpoint.is_local:
        yield "# Prometheus finds that job only if both run on the same machine. For another client, first delete"
        yield f"# the job's file and prometheus.yml, and run init again with {ADDRESS_FLAG} HOST:{job.endpoint.port}."


def _read_status_page(endpoint: Endpoint) -> Iterator[str]:
    yield "# Check that the page counts all your servers, clients and jobs. If it does not open, read exporter.log."
    yield "sleep 10"
    user = ["--user", endpoint.user] if endpoint.user else []
    yield shlex.join(["curl", "-sS", *user, f"{endpoint.url}/"])
    if endpoint.external_url:
        yield f"# Alerts and dashboards link to your reverse proxy. Check that a browser opens {endpoint.external_url}/"


def _start_prometheus(directory: Path) -> Iterator[str]:
    config = directory / files.PROMETHEUS_CONFIG
    start = f"prometheus --config.file={_quote(config)} --storage.tsdb.path={_quote(config.with_name('data'))}"
    yield f"# If you already run Prometheus, merge {_quote(config)} into your file by the steps at its top."
    yield "# If you run no Prometheus yet, start it with the whole file:"
    yield f"promtool check config {_quote(config)}"
    yield _in_background(start, "prometheus.log")
    yield "sleep 30"
    yield "# The first command must list our three rule files, and the second must show => 1:"
    yield _LIST_RULE_FILES
    yield _QUERY_EXPORTER
    yield f"# The CPU and memory of tasks need Nomad's telemetry. To switch it on, see {directory / files.TELEMETRY}."


def _start_alertmanager(directory: Path) -> Iterator[str]:
    config = directory / files.ALERTMANAGER_CONFIG
    storage = config.with_name("data")
    start = f"alertmanager --config.file={_quote(config)} --storage.path={_quote(storage)} --cluster.listen-address="
    yield f"# Fill in the receivers in {_quote(config)}, or nobody is notified."
    yield "# If you already run Alertmanager, merge that file into yours by the steps at its top."
    yield "# Do not skip the step about your own inhibit rules, because even the stock rule hides alerts about jobs."
    yield "# Otherwise, start Alertmanager, which Debian calls prometheus-alertmanager, and send a test alert:"
    yield f"amtool check-config {_quote(config)}"
    yield _in_background(start, "alertmanager.log")
    yield "sleep 5"
    yield _SEND_TEST_ALERT


def _open_dashboards(directory: Path) -> Iterator[str]:
    provisioning = _quote((directory / files.PROVISIONING).resolve())
    start = f"GF_PATHS_PROVISIONING={provisioning} /path/to/grafana/bin/grafana server --homepath /path/to/grafana"
    yield f"# If you already run Grafana, import the files in {_quote(directory / files.DASHBOARDS)}."
    yield "# Otherwise, if you want dashboards, unpack Grafana, put in its directory, and then open http://localhost:3000/"
    yield "# Sign in as admin with the password admin, and choose a new password."
    yield _in_background(start, "grafana.log")


def _break_something(clusters: Sequence[Cluster]) -> Iterator[str]:
    if not any(cluster.are_jobs_read for cluster in clusters):
        yield "# Skip this step, because these settings monitor no jobs."
        return
    yield "# This job never starts, because its datacenter does not exist."
    yield f"nomad job run -detach - <<'EOF'\n{_BROKEN_JOB}\nEOF"
    yield "# Wait for the warning NomadJobDown, which takes up to two minutes. Then remove the job:"
    yield "nomad job stop -purge -detach exporter-test"


def _in_background(command: str, log: str) -> str:
    return f"{command} > {log} 2>&1 &"


def _quote(path: Path) -> str:
    return shlex.quote(str(path))
