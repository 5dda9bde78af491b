"""The errors that make a cause more precise, a closed list: how each error is told, and what to do about it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from nomad_exporter.cluster.jobs.read.troubles import TaskError


class ErrorRow(NamedTuple):
    """How an error is told, and what to do about it."""

    text: str
    """A clause in the past tense. The error may be repaired already, while the job still waits for its next attempt."""
    advice: str
    """Replaces the advice of the cause."""


_RETRY = "After the repair, you can retry each service at once (nomad job eval -force-reschedule JOB)."

_OTHER_JOBS = "Tasks that still run can fail within minutes, when their templates give up."

ERRORS: Mapping[TaskError, ErrorRow] = {
    TaskError.IMAGE_MISSING: ErrorRow(
        "the registry did not have it", "Correct the name or the tag of the image, or push the image."
    ),
    TaskError.WRONG_PLATFORM: ErrorRow(
        "it was not built for the client's architecture or operating system",
        "Build the image for the client's platform, too, or constrain the job to the attr.cpu.arch and the "
        "attr.kernel.name that the image supports.",
    ),
    TaskError.IMAGE_REMOVED: ErrorRow(
        "the registry no longer had a previously used image",
        f"Push the image again, and check the registry's storage and its rules for deleting old images. {_RETRY}",
    ),
    TaskError.KNOWN_IMAGE_FAILED: ErrorRow(
        "the registry did not deliver a previously used image",
        "Read the error in the events of the allocation. Check whether the credentials for the registry have expired, "
        f"and whether another machine can pull the image. {_RETRY}",
    ),
    TaskError.PULL_TIMED_OUT: ErrorRow(
        "the pull took too long",
        "If the image is large, raise the image_pull_timeout in the task's config. Otherwise check that Docker "
        f"responds on the client, and how fast it downloads from the registry. {_RETRY}",
    ),
    TaskError.LOGIN_REFUSED: ErrorRow(
        "the registry refused the login",
        "Correct or renew the credentials for the registry, in the task's auth block or in the client's Docker "
        f"configuration. {_RETRY}",
    ),
    TaskError.PULLS_LIMITED: ErrorRow(
        "the registry's rate limit was reached",
        f"Log in to the registry or use a mirror, or wait until the limit is reset. {_RETRY}",
    ),
    TaskError.REGISTRY_UNREACHABLE: ErrorRow(
        "the registry could not be reached",
        "Check that the registry runs, and that the client can resolve its address, reach it and trust its "
        f"certificate. {_RETRY}",
    ),
    TaskError.SECRET_MISSING: ErrorRow(
        "the secret did not exist in Vault", "Create the secret in Vault, or correct its path in the template."
    ),
    TaskError.ROLE_MISSING: ErrorRow(
        "its role did not exist in Vault", "Create the role in Vault, or correct the role in the task's vault block."
    ),
    TaskError.VAULT_DENIED: ErrorRow(
        "Vault denied the request",
        "Let the task's role in Vault accept the job and read its secrets, or correct the role or the path in the job.",
    ),
    TaskError.VAULT_SEALED: ErrorRow(
        "Vault was sealed",
        f"Unseal Vault if it is still sealed (vault status, vault operator unseal). {_OTHER_JOBS} {_RETRY}",
    ),
    TaskError.VAULT_UNREACHABLE: ErrorRow(
        "Vault could not be reached or had no leader",
        "Check that Vault runs and has a leader (vault status), and that the client can reach it. "
        f"{_OTHER_JOBS} {_RETRY}",
    ),
    TaskError.DISK_FULL: ErrorRow(
        "the client's disk was full",
        "Free space on the client's disks for Nomad's data_dir and for Docker (df -h, df -i).",
    ),
    TaskError.OUT_OF_FILES: ErrorRow(
        "the client had too many open files",
        "Compare the open files of Nomad and of Docker on the client with their limits (/proc/PID/fd, "
        "/proc/PID/limits). Raise the limit that is reached (LimitNOFILE in systemd), and restart that service.",
    ),
    TaskError.CNI_PLUGIN_MISSING: ErrorRow(
        "a CNI plugin was missing", "Install the CNI plugins again in the client's cni_path, by default /opt/cni/bin."
    ),
    TaskError.STATE_NOT_SAVED: ErrorRow(
        "the client could not save its state",
        "Check whether the disk with the client's data_dir is full or read-only (df -h), and read the client's log.",
    ),
    TaskError.CSI_PLUGIN_UNHEALTHY: ErrorRow(
        "the CSI plugin {detail} was unhealthy",
        "Check that the plugin's job runs, and read its logs. Repair its access to the storage, or restart the plugin. "
        "If it is healthy by now, have each job evaluated again (nomad job eval JOB).",
    ),
    TaskError.CSI_PLUGIN_MISSING: ErrorRow(
        "the CSI plugin {detail} did not run on a suitable client",
        "Run the plugin on a client that suits the job, or make a client with the plugin ready and eligible.",
    ),
    TaskError.CSI_PLUGIN_FULL: ErrorRow(
        "the CSI plugin {detail} had reached its limit of volumes for each client",
        "Add a client with the plugin, or raise the plugin's limit if the storage allows that.",
    ),
    TaskError.VOLUME_UNSCHEDULABLE: ErrorRow(
        "a CSI volume was unschedulable, as when its plugin has no healthy controller",
        "Check the controllers of the plugin (nomad plugin status). If they are healthy, compare the job with the "
        "volume's access mode (nomad volume status).",
    ),
    TaskError.VOLUME_CLAIMED: ErrorRow(
        "another allocation had claimed a volume",
        "Find that allocation (nomad volume status VOLUME), and stop it or use another volume. If it no longer exists, "
        "release the claim (nomad volume detach).",
    ),
    TaskError.VOLUME_OUT_OF_REACH: ErrorRow(
        "the clients were outside the topology of a CSI volume",
        "Look up the volume's topology, such as its zone (nomad volume status VOLUME). Make a client there ready and "
        "eligible, and check that the plugin runs on it.",
    ),
    TaskError.VOLUME_NOT_MOUNTED: ErrorRow(
        "a CSI volume could not be claimed or mounted",
        "Read the error in the events of the allocation, and then the log of the CSI plugin on that client.",
    ),
    TaskError.STATIC_PORT_TAKEN: ErrorRow(
        "a static port was taken", "Free the port, add a suitable client, or use a dynamic port."
    ),
    TaskError.DYNAMIC_PORTS_TAKEN: ErrorRow(
        "all dynamic ports were taken",
        "Widen the range from min_dynamic_port to max_dynamic_port on the clients, or add a suitable client.",
    ),
    TaskError.HOST_NETWORK_MISSING: ErrorRow(
        "the host network of a port was missing",
        "Correct the host_network of the port, or give a client a host_network of that name that matches one of its "
        "addresses.",
    ),
    TaskError.BANDWIDTH_TAKEN: ErrorRow(
        "the bandwidth was used up", "Remove the deprecated mbits from the network of the task."
    ),
    TaskError.NOT_DISTINCT: ErrorRow(
        "distinct_hosts or distinct_property allowed no further allocation",
        "Make another suitable client ready and eligible, lower the count, or replace the constraint with a spread. "
        "A canary counts as a further allocation.",
    ),
}
"""The row of every error."""


def describe_error(error: TaskError, detail: str) -> str:
    """Return the clause about an error. ``detail`` is that of its ``Trouble``."""
    return ERRORS[error].text.format(detail=detail)
