"""The errors that make a cause more precise, a closed list: how each error is told, and what to do about it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from nomad_exporter.jobs.read.troubles import REGISTRY_ERRORS, TEMPLATE_OUTAGES, VAULT_ERRORS, TaskError


class ErrorRow(NamedTuple):
    """How an error is told, and what to do about it."""

    text: str
    """A clause in the past tense. The error may be repaired already, while the job still waits for its next attempt."""
    advice: str
    """Replaces the advice of the cause."""
    is_whole_cause: bool = False
    """Whether the clause replaces the text of the cause, and has its placeholders, instead of following that text."""


_RETRY = "After the repair, retry each service (nomad job eval -force-reschedule JOB)."
"""Without this step, a service can stay down for the rest of its reschedule delay, by default up to an hour."""

_OUTAGES = REGISTRY_ERRORS | VAULT_ERRORS | TEMPLATE_OUTAGES

ERRORS: Mapping[TaskError, ErrorRow] = {
    TaskError.IMAGE_MISSING: ErrorRow(
        "the registry did not have it", "Correct the name or the tag of the image, or push the image."
    ),
    TaskError.WRONG_PLATFORM: ErrorRow(
        "it was not built for the client's architecture or operating system",
        "Build the image for the client's platform, too, or constrain the job by attr.cpu.arch and attr.kernel.name.",
    ),
    TaskError.IMAGE_REMOVED: ErrorRow(
        "the registry no longer had a previously used image",
        "Push the image again, and check the registry's rules for deleting old images.",
    ),
    TaskError.KNOWN_IMAGE_FAILED: ErrorRow(
        "the registry did not deliver a previously used image",
        "Read the error in the events of the allocation. The credentials for the registry may have expired.",
    ),
    TaskError.PULL_TIMED_OUT: ErrorRow(
        "the pull took too long",
        "If the image is large, raise the task's image_pull_timeout. Otherwise check that Docker responds on the "
        "client.",
    ),
    TaskError.LOGIN_REFUSED: ErrorRow(
        "the registry refused the login",
        "Correct or renew the credentials for the registry, in the task's auth block or in the client's Docker "
        "configuration.",
    ),
    TaskError.PULLS_LIMITED: ErrorRow(
        "the registry's rate limit was reached",
        "Log in to the registry or use a mirror, or wait until the limit is reset.",
    ),
    TaskError.REGISTRY_UNREACHABLE: ErrorRow(
        "the registry could not be reached",
        "Check that the registry runs, and that the client can resolve its address, reach it and trust its "
        "certificate.",
    ),
    TaskError.SECRET_MISSING: ErrorRow(
        "the secret did not exist in Vault", "Create the secret in Vault, or correct its path in the job."
    ),
    TaskError.ROLE_MISSING: ErrorRow(
        "its role did not exist in Vault", "Create the role in Vault, or correct the role in the task's vault block."
    ),
    TaskError.VAULT_DENIED: ErrorRow(
        "Vault denied the request",
        "Let the task's role in Vault accept the job and read its secrets, or correct the job.",
    ),
    TaskError.VAULT_SEALED: ErrorRow(
        "Vault was sealed",
        "Unseal Vault if it is still sealed (vault operator unseal), before running tasks fail, too.",
    ),
    TaskError.VAULT_UNREACHABLE: ErrorRow(
        "Vault could not be reached or had no leader",
        "Check that Vault runs and has a leader (vault status), and that the client can reach it.",
    ),
    # A template that names an unknown region gets the same error.
    TaskError.SERVERS_UNREACHABLE: ErrorRow(
        "{task}'s template on {node} could not reach Nomad's servers",
        "If the servers were down, leave the template alone. Otherwise check the client's network, and any region in "
        "the template.",
        is_whole_cause=True,
    ),
    TaskError.CONSUL_UNREACHABLE: ErrorRow(
        "{task}'s template on {node} could not reach Consul",
        "Leave the template as it is. Check Consul from the client (consul catalog nodes). Also check its "
        "limits.http_max_conns_per_client.",
        is_whole_cause=True,
    ),
    TaskError.DISK_FULL: ErrorRow(
        "the client's disk was full",
        "Free space on the client's disks for Nomad's data_dir and for Docker (df -h, df -i).",
    ),
    TaskError.OUT_OF_FILES: ErrorRow(
        "the client had too many open files",
        "Raise the LimitNOFILE of Nomad or Docker, whichever has reached it. Restart that service, which can stop "
        "containers.",
    ),
    TaskError.CNI_PLUGIN_MISSING: ErrorRow(
        "a CNI plugin was missing", "Install the CNI plugins again in the client's cni_path, by default /opt/cni/bin."
    ),
    TaskError.STATE_NOT_SAVED: ErrorRow(
        "the client could not save its state",
        "Check whether the disk with the client's data_dir is full or read-only (df -h).",
    ),
    TaskError.CSI_PLUGIN_UNHEALTHY: ErrorRow(
        "the CSI plugin {detail} was unhealthy",
        "Read the plugin's logs, and repair or restart the plugin. Once healthy, retry each job or run (nomad job "
        "eval ID).",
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
        "Check the controllers of the plugin (nomad plugin status). If they are healthy, check the volume's access "
        "mode.",
    ),
    TaskError.VOLUME_CLAIMED: ErrorRow(
        "another allocation had claimed a volume",
        "Find that allocation (nomad volume status VOLUME), and stop it or use another volume.",
    ),
    TaskError.VOLUME_OUT_OF_REACH: ErrorRow(
        "the clients were outside the topology of a CSI volume",
        "Look up the volume's topology, such as its zone (nomad volume status VOLUME). Provide an eligible client "
        "with the plugin there.",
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
        "Correct the host_network of the port, or give a client a host_network of that name.",
    ),
    TaskError.BANDWIDTH_TAKEN: ErrorRow(
        "the bandwidth was used up", "Remove the deprecated mbits from the network of the task."
    ),
    TaskError.NOT_DISTINCT: ErrorRow(
        "distinct_hosts or distinct_property allowed no further allocation",
        "Make another suitable client ready and eligible, lower the count, or replace the constraint with a spread.",
    ),
}
"""The row of every error."""


def describe_error(error: TaskError, detail: str) -> str:
    """Return the clause about an error. ``detail`` is that of its ``Trouble``."""
    return ERRORS[error].text.format(detail=detail)


def retry_advice(error: TaskError | None) -> str:
    """Return what to do after the outage of something that jobs need. Return an empty text for any other error."""
    return _RETRY if error in _OUTAGES else ""
