"""Builders of small job specifications, in the JSON of Nomad's API. What they leave out has Nomad's default.

Further fields are passed under their names in that API. The drill adds the job's ID, its clients, and three keys of
``meta``: ``incident``, ``closed_port``, and ``folder``, which has the file ``ok`` until the incident breaks the job.
"""

from __future__ import annotations

import shlex
import sys
from pathlib import Path
from typing import Any

Spec = dict[str, Any]

SECOND = 10**9

SECRET = "made-up-secret-of-the-drill"  # noqa: S105  # It protects nothing, and shows where Nomad's texts leak.

LAST_WORDS = "log of"
"""Each script writes these words to its standard error, followed by its job and its task."""

PYTHON = shlex.quote(sys.executable) + " -S"

WORK = "exec sleep 86400"
IS_OK = '[ -e "$NOMAD_META_folder/ok" ]'
UNTIL_BROKEN = f"while {IS_OK}; do sleep 2; done"
CRASH_WHEN_BROKEN = f"{UNTIL_BROKEN}; exit 1"

NO_RESTART: Spec = {"RestartPolicy": {"Attempts": 0, "Mode": "fail"}}
NO_RESCHEDULE: Spec = {"ReschedulePolicy": {"Attempts": 0, "Unlimited": False}}
ONE_ATTEMPT = NO_RESTART | NO_RESCHEDULE
HTTP_PORT: Spec = {"Networks": [{"DynamicPorts": [{"Label": "http"}]}]}

PRESTART: Spec = {"Hook": "prestart"}
SIDECAR: Spec = {"Hook": "prestart", "Sidecar": True}


def task(script: str = WORK, name: str = "app", memory_mb: int = 64, **fields: object) -> Spec:
    """Return a task that runs a shell script."""
    announcement = f'echo "{LAST_WORDS} $NOMAD_META_incident $NOMAD_TASK_NAME" >&2'
    return {
        "Name": name,
        "Driver": "raw_exec",
        "Config": {"command": "/bin/sh", "args": ["-c", f"{announcement}; {script}"]},
        "Resources": {"CPU": 10, "MemoryMB": memory_mb},
        "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1},
        **fields,
    }


def group(*tasks: Spec, name: str = "main", **fields: object) -> Spec:
    """Return a task group, by default with one task that works."""
    return {"Name": name, "Tasks": tasks or [task()], "EphemeralDisk": {"SizeMB": 10}, **fields}


def job(kind: str, *groups: Spec, **fields: object) -> Spec:
    """Return a job of a type such as ``service``."""
    return {"Type": kind, "Datacenters": ["dc1"], "TaskGroups": groups, **fields}


def service(*tasks: Spec, **group_fields: Any) -> Spec:
    """Return a service with one task group."""
    return job("service", group(*tasks, **group_fields))


def batch(*tasks: Spec, **group_fields: Any) -> Spec:
    """Return a batch job with one task group."""
    return job("batch", group(*tasks, **group_fields))


def periodic(spec: Spec, cron: str = "0 0 29 2 *", **fields: object) -> Spec:
    """Return the job with a schedule. By default, it is due only on a leap day, so the drill forces its runs."""
    return spec | {"Periodic": {"Enabled": True, "SpecType": "cron", "Spec": cron, **fields}}


def parameterized(spec: Spec) -> Spec:
    """Return the job as one that runs when it is dispatched."""
    return spec | {"ParameterizedJob": {"Payload": "optional"}}


def on(*clients: str) -> list[Spec]:
    """Return the constraints that allow only these clients."""
    return [{"LTarget": "${node.unique.name}", "Operand": "set_contains_any", "RTarget": ",".join(clients)}]


def restart_for_ever(attempts: int, delay: int, interval: int) -> Spec:
    """Return the field of a group whose tasks restart in place, in the mode ``delay``. Times are in seconds."""
    policy = {"Mode": "delay", "Attempts": attempts, "Delay": delay * SECOND, "Interval": interval * SECOND}
    return {"RestartPolicy": policy}


def reschedule_after(seconds: int) -> Spec:
    """Return the field of a group whose failed allocations are always replaced after so long."""
    policy = {"Unlimited": True, "Attempts": 0, "DelayFunction": "constant", "Delay": seconds * SECOND}
    return {"ReschedulePolicy": policy}


def update(deadline: int = 300, **fields: object) -> Spec:
    """Return the field of a group whose deployment fails if it is not healthy after ``deadline`` seconds."""
    deadlines = {"HealthyDeadline": deadline * SECOND, "ProgressDeadline": (deadline + 5) * SECOND}
    return {"Update": {"MaxParallel": 1, "MinHealthyTime": 3 * SECOND, **deadlines, **fields}}


def web_server(checked_path: str, **check_fields: object) -> Spec:
    """Return a task that serves the incident's folder, with a check by Nomad itself. Its group needs ``HTTP_PORT``."""
    script = f'exec {PYTHON} -m http.server -b 127.0.0.1 -d "$NOMAD_META_folder" $NOMAD_PORT_http'
    check = {"Type": "http", "Path": checked_path, "Interval": 10 * SECOND, "Timeout": 5 * SECOND, **check_fields}
    # For a service of the group, Nomad 1.4 would act on check_restart only once.
    return task(script, Services=[{"Name": "web", "Provider": "nomad", "PortLabel": "http", "Checks": [check]}])


def checked_app(
    provider: str, *, start_seconds: int = 0, spared: int = 0, broken_status: int = 500, **check_fields: object
) -> Spec:
    """Return a task with the service ``web`` and its check ``alive``. Its group needs ``HTTP_PORT``.

    The task listens after ``start_seconds``. When the job is broken, all but ``spared`` allocations answer with
    ``broken_status``.
    """
    script = f"exec {PYTHON} -I {shlex.quote(str(Path(__file__).with_name('app.py')))} $NOMAD_PORT_http"
    settings = {"START_SECONDS": start_seconds, "SPARED": spared, "BROKEN_STATUS": broken_status, "SECRET": SECRET}
    check = {"Name": "alive", "Type": "http", "Path": "/", "Interval": 10 * SECOND, "Timeout": 2 * SECOND}
    web = {"Name": "web", "Provider": provider, "PortLabel": "http", "Checks": [check | check_fields]}
    return task(script, Env={name: str(value) for name, value in settings.items()}, Services=[web])


def template(text: str) -> list[Spec]:
    """Return the templates of a task that is restarted at once when its only template changes."""
    return [{"EmbeddedTmpl": text, "DestPath": "local/settings", "Splay": 0}]


def variable_template(path: str) -> list[Spec]:
    """Return the templates of a task that needs a Nomad variable."""
    return template('{{ with nomadVar "' + path + '" }}{{ .value }}{{ end }}')
