"""The errors that make a cause more precise, a closed list: how each error is told, and what to do about it."""

from __future__ import annotations

from typing import NamedTuple

from nomad_exporter.base.rows import RowEnum


class ErrorRow(NamedTuple):
    """How an error is told, and what to do about it."""

    text: str
    """A clause in the past tense. The error may be repaired already, while the job still waits for its next attempt."""
    advice: str
    """Replaces the advice of the cause."""
    is_whole_cause: bool = False
    """Whether the clause replaces the text of the cause, and has its placeholders, instead of following that text."""


class TaskError(RowEnum):
    """What Nomad's error adds to the cause of a failed start or placement. Each value needs a different remedy."""

    row: ErrorRow

    # fmt: off
    IMAGE_MISSING = "image_missing", ErrorRow(
        "the registry did not have it",
        "Correct the name or the tag of the image, or push the image.",
    )
    WRONG_PLATFORM = "wrong_platform", ErrorRow(
        "it was not built for the client's architecture or operating system",
        "Build the image for the client's platform, too, or constrain the job by attr.cpu.arch and attr.kernel.name.",
    )
    IMAGE_REMOVED = "image_removed", ErrorRow(
        "the registry no longer had a previously used image",
        "Push the image again, and check the registry's rules for deleting old images.",
    )
    KNOWN_IMAGE_FAILED = "known_image_failed", ErrorRow(
        "the registry did not deliver a previously used image",
        "Read the error in the events of the allocation. The credentials for the registry may have expired.",
    )
    PULL_TIMED_OUT = "pull_timed_out", ErrorRow(
        "the pull took too long",
        "If the image is large, raise the task's image_pull_timeout. Otherwise check that Docker responds on the "
        "client.",
    )
    LOGIN_REFUSED = "login_refused", ErrorRow(
        "the registry refused the login",
        "Correct or renew the credentials for the registry, in the task's auth block or in the client's Docker "
        "configuration.",
    )
    PULLS_LIMITED = "pulls_limited", ErrorRow(
        "the registry's rate limit was reached",
        "Log in to the registry or use a mirror, or wait until the limit is reset.",
    )
    REGISTRY_UNREACHABLE = "registry_unreachable", ErrorRow(
        "the registry could not be reached",
        "Check that the registry runs, and that the client can resolve its address, reach it and trust its "
        "certificate.",
    )
    SECRET_MISSING = "secret_missing", ErrorRow(
        "the secret did not exist in Vault",
        "Create the secret in Vault, or correct its path in the job.",
    )
    ROLE_MISSING = "role_missing", ErrorRow(
        "its role did not exist in Vault",
        "Create the role in Vault, or correct the role in the task's vault block.",
    )
    VAULT_DENIED = "vault_denied", ErrorRow(
        "Vault denied the request",
        "Let the task's role in Vault accept the job and read its secrets, or correct the job.",
    )
    VAULT_SEALED = "vault_sealed", ErrorRow(
        "Vault was sealed",
        "Unseal Vault if it is still sealed (vault operator unseal), before running tasks fail, too.",
    )
    VAULT_UNREACHABLE = "vault_unreachable", ErrorRow(
        "Vault could not be reached or had no leader",
        "Check that Vault runs and has a leader (vault status), and that the client can reach it.",
    )
    # A template that names an unknown region gets the same error.
    SERVERS_UNREACHABLE = "servers_unreachable", ErrorRow(
        "{task}'s template on {node} could not reach Nomad's servers",
        "If the servers were down, leave the template alone. Otherwise check the client's network, and any region in "
        "the template.",
        is_whole_cause=True,
    )
    CONSUL_UNREACHABLE = "consul_unreachable", ErrorRow(
        "{task}'s template on {node} could not reach Consul",
        "Leave the template as it is. Check Consul from the client (consul catalog nodes). Also check its "
        "limits.http_max_conns_per_client.",
        is_whole_cause=True,
    )
    DISK_FULL = "disk_full", ErrorRow(
        "the client's disk was full",
        "Free space on the client's disks for Nomad's data_dir and for Docker (df -h, df -i).",
    )
    OUT_OF_FILES = "out_of_files", ErrorRow(
        "the client had too many open files",
        "Raise the LimitNOFILE of Nomad or Docker, whichever has reached it. Restart that service, which can stop "
        "containers.",
    )
    CNI_PLUGIN_MISSING = "cni_plugin_missing", ErrorRow(
        "a CNI plugin was missing",
        "Install the CNI plugins again in the client's cni_path, by default /opt/cni/bin.",
    )
    STATE_NOT_SAVED = "state_not_saved", ErrorRow(
        "the client could not save its state",
        "Check whether the disk with the client's data_dir is full or read-only (df -h).",
    )
    CSI_PLUGIN_UNHEALTHY = "csi_plugin_unhealthy", ErrorRow(
        "the CSI plugin {detail} was unhealthy",
        "Read the plugin's logs, and repair or restart the plugin. Once healthy, retry each job or run (nomad job "
        "eval ID).",
    )
    CSI_PLUGIN_MISSING = "csi_plugin_missing", ErrorRow(
        "the CSI plugin {detail} did not run on a suitable client",
        "Run the plugin on a client that suits the job, or make a client with the plugin ready and eligible.",
    )
    CSI_PLUGIN_FULL = "csi_plugin_full", ErrorRow(
        "the CSI plugin {detail} had reached its limit of volumes for each client",
        "Add a client with the plugin, or raise the plugin's limit if the storage allows that.",
    )
    VOLUME_UNSCHEDULABLE = "volume_unschedulable", ErrorRow(
        "a CSI volume was unschedulable, as when its plugin has no healthy controller",
        "Check the controllers of the plugin (nomad plugin status). If they are healthy, check the volume's access "
        "mode.",
    )
    VOLUME_CLAIMED = "volume_claimed", ErrorRow(
        "another allocation had claimed a volume",
        "Find that allocation (nomad volume status VOLUME), and stop it or use another volume.",
    )
    VOLUME_OUT_OF_REACH = "volume_out_of_reach", ErrorRow(
        "the clients were outside the topology of a CSI volume",
        "Look up the volume's topology, such as its zone (nomad volume status VOLUME). Provide an eligible client "
        "with the plugin there.",
    )
    VOLUME_NOT_MOUNTED = "volume_not_mounted", ErrorRow(
        "a CSI volume could not be claimed or mounted",
        "Read the error in the events of the allocation, and then the log of the CSI plugin on that client.",
    )
    STATIC_PORT_TAKEN = "static_port_taken", ErrorRow(
        "a static port was taken",
        "Free the port, add a suitable client, or use a dynamic port.",
    )
    DYNAMIC_PORTS_TAKEN = "dynamic_ports_taken", ErrorRow(
        "all dynamic ports were taken",
        "Widen the range from min_dynamic_port to max_dynamic_port on the clients, or add a suitable client.",
    )
    HOST_NETWORK_MISSING = "host_network_missing", ErrorRow(
        "the host network of a port was missing",
        "Correct the host_network of the port, or give a client a host_network of that name.",
    )
    BANDWIDTH_TAKEN = "bandwidth_taken", ErrorRow(
        "the bandwidth was used up",
        "Remove the deprecated mbits from the network of the task.",
    )
    NOT_DISTINCT = "not_distinct", ErrorRow(
        "distinct_hosts or distinct_property allowed no further allocation",
        "Make another suitable client ready and eligible, lower the count, or replace the constraint with a spread.",
    )
    # fmt: on


REGISTRY_ERRORS = frozenset(
    {
        TaskError.IMAGE_REMOVED,
        TaskError.KNOWN_IMAGE_FAILED,
        TaskError.PULL_TIMED_OUT,
        TaskError.LOGIN_REFUSED,
        TaskError.PULLS_LIMITED,
        TaskError.REGISTRY_UNREACHABLE,
    }
)
"""The errors that point to a registry if several jobs have them. A single job may be at fault itself."""

VAULT_ERRORS = frozenset({TaskError.VAULT_SEALED, TaskError.VAULT_UNREACHABLE})
"""The errors that no job can cause."""

TEMPLATE_OUTAGES = frozenset({TaskError.SERVERS_UNREACHABLE, TaskError.CONSUL_UNREACHABLE})
"""The errors with which a correct template gives up, by default after five minutes."""

CLIENT_ERRORS = (TaskError.DISK_FULL, TaskError.OUT_OF_FILES, TaskError.CNI_PLUGIN_MISSING, TaskError.STATE_NOT_SAVED)
"""The errors that point to the machine on which they happen, beginning with the clearest."""

_RETRY = "After the repair, retry each service (nomad job eval -force-reschedule JOB)."
"""Without this step, a service can stay down for the rest of its reschedule delay, by default up to an hour."""

_OUTAGES = REGISTRY_ERRORS | VAULT_ERRORS | TEMPLATE_OUTAGES


def describe_error(error: TaskError, detail: str) -> str:
    """Return the clause about an error. ``detail`` is that of its ``Trouble``."""
    return error.row.text.format(detail=detail)


def retry_advice(error: TaskError | None) -> str:
    """Return what to do after the outage of something that jobs need. Return an empty text for any other error."""
    return _RETRY if error in _OUTAGES else ""
