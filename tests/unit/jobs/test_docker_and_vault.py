"""From the errors of a real Docker, registry and Vault to the cause and the advice of one job."""

import pytest

from nomad_exporter.jobs.errors import TaskError
from nomad_exporter.jobs.judge.brief import tell_briefly
from nomad_exporter.jobs.read.endpoints.task_errors import classify_error
from tests.support.stack import Stack, recordings

PULL = "the image of task app could not be pulled on"
NO_TOKEN = "task app on c1 got no token from Vault, because"
WAITS = "task app on c1 waits for a Vault secret"

TOLD = {
    "bad-entrypoint": ("driver", "the driver could not start task app on c1 ", "Check the command"),
    "cni-broken": ("setup", "task app could not be set up on badcni, because a CNI plugin was", "Install the CNI"),
    "cni-missing": ("no_network", "no suitable client has the network", "needs the CNI plugins"),
    "database-dependent-crashes": ("exited", "task app exited with code 1", "stderr and stdout"),
    "disk-full-docker": ("image", f"{PULL} dfull, because the client's disk was full", "Free space"),
    "disk-full-nomad": ("setup", "an allocation could not be set up on full, because the client's disk", "Free space"),
    "docker-absent-service": ("no_nodes", "no client is available", "ready and eligible"),
    "docker-hung-bridge": ("unknown", "1 starting", "read the events"),
    "docker-hung-bridge-after-deadline": ("unhealthy", "an allocation on hung was not healthy", "the events"),
    "docker-hung-new-job": ("unhealthy", "an allocation on hung was not healthy", "the events"),
    "docker-hung-update": (
        "previous_allocation",
        "task app of the previous allocation on hung has",
        "a Docker that hangs",
    ),
    "docker-killed": ("no_driver", "no client has a healthy task driver", "repair the driver"),
    "image-registry-down": ("image", f"{PULL} c1, because the registry could not be reached", "the registry runs"),
    "image-registry-hangs": ("image", f"{PULL} good, because the registry could not be reached", "the registry runs"),
    "image-slow-pull": ("unknown", "an allocation on c2 does not start", "A download may be slow"),
    "image-unknown-registry": ("image", f"{PULL} c1, because the registry could not be reached", "resolve its address"),
    "image-unknown-tag": ("image", f"{PULL} c1, because the registry did not have it", "the name or the tag"),
    "image-wrong-password": ("image", f"{PULL} c1, because the registry refused the login", "the credentials"),
    "oom-loop": ("out_of_memory", "task app ran out of memory", "Raise memory"),
    "sigkill": ("exited", "task app exited with code 137", "has run out of memory"),
    "vault-denied": ("template_waiting", f"{WAITS}, because Vault denied the request", "read its secrets"),
    "vault-hangs": ("vault", f"{NO_TOKEN} Vault could not be reached", "Check that Vault runs"),
    "vault-no-role": ("vault", f"{NO_TOKEN} its role did not exist", "Create the role"),
    "vault-no-secret": ("template_waiting", f"{WAITS}, because the secret did not exist", "Create the secret"),
    "vault-sealed-new": ("vault", f"{NO_TOKEN} Vault was sealed", "Unseal Vault"),
    "vault-sealed-running": ("vault", f"{NO_TOKEN} Vault was sealed", "Unseal Vault"),
    "volume-csi-missing": ("no_volume", "no client can provide the volumes", "Create the volumes"),
    "volume-folder-gone": ("driver", "the driver could not start task app on c1 ", "the driver's error"),
    "volume-missing": ("no_volume", "no client can provide the volumes", "Create the volumes"),
}
"""The cause of each recorded job, the beginning of what its notification says, and a part of its advice."""

RUNNING = [
    "disk-full-without-reason",
    "docker-absent-system",
    "docker-killed-job-moves",
    "docker-restart",
    "docker-restart-live-restore",
    "oom-once",
]


def judged_after(stack, seconds=0):
    stack.look(seconds)
    [judged] = stack.judged_jobs.by_key.values()
    return judged


def test_every_recording_is_tested():
    assert sorted([*TOLD, *RUNNING]) == sorted(recordings())


@pytest.mark.parametrize("name", TOLD)
def test_recorded_fault_is_told_with_its_advice_and_without_its_text(name):
    cause, beginning, advice = TOLD[name]
    stack = Stack().add("web", name)

    judged = judged_after(stack)

    assert judged.verdict.cause == cause
    assert tell_briefly(judged).startswith(beginning)
    assert advice in judged.verdict.remedy_in("global").advice
    assert "constraints" not in judged.verdict.remedy_in("global").advice
    kept = repr((stack.server.previous, stack.server.previous.memory.answers.facts, stack.record.problems))
    assert not [secret for secret in ("127.0.", "/box", "secret/data", "no-such-host", "typo") if secret in kept]


@pytest.mark.parametrize("name", RUNNING)
def test_recorded_job_that_runs_again_is_ok(name):
    assert judged_after(Stack().add("web", name), 60).verdict.ok


def test_failed_pull_of_podman_has_the_cause_image():
    podman = (
        "Failed to pull `127.0.1.1:5000/app:typo`",
        "rpc error: code = Unknown desc = failed to create image: app",
    )

    trouble = judged_after(Stack().add("web", "image-unknown-tag", replacing=podman)).verdict.trouble

    assert (trouble.cause, trouble.error) == ("image", TaskError.IMAGE_MISSING)


@pytest.mark.parametrize("attribute", ["vault.version", "consul.version", "nomad.service_discovery", "os.signals"])
def test_constraint_that_nomad_has_added_is_not_blamed_on_the_job(attribute):
    stack = Stack().add("web", "cni-missing", replacing=("plugins.cni.version.bridge", attribute))

    assert judged_after(stack).verdict.cause == "no_feature"


DAEMON = "Failed to pull `registry.example.com/app:2`: Error response from daemon: "
STATUS = DAEMON + "unexpected status from HEAD request to https://registry.example.com:5000/v2/app/manifests/2: "
LOGIN = "Vault: failed to derive vault token: "
KEY = "Template failed: kv.block(app): "
GET_KEY = KEY + 'Get "http://127.0.0.1:8500/v1/kv/app?stale=&wait=300000ms": '
PEERINGS = "Template failed: list.peerings: "
VARIABLE = "Template failed: nomad.var.block(nomad/jobs/web@default.global): "


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (DAEMON + "toomanyrequests: You have reached your pull rate limit", TaskError.PULLS_LIMITED),
        (DAEMON + 'Head "https://registry.example.com/v2/app": no basic auth credentials', TaskError.LOGIN_REFUSED),
        (DAEMON + "received unexpected HTTP status: 503 Service Unavailable", TaskError.REGISTRY_UNREACHABLE),
        (DAEMON + "pull access denied for app, repository does not exist or may require 'docker login'", None),
        (DAEMON + "denied: requested access to the resource is denied, unauthorized: authentication required", None),
        (DAEMON + "error from registry: You have reached your pull rate limit.", TaskError.PULLS_LIMITED),
        (DAEMON + "error from registry: Rate exceeded", TaskError.PULLS_LIMITED),
        (DAEMON + "error from registry: denied", None),
        (STATUS + "503 Service Unavailable", TaskError.REGISTRY_UNREACHABLE),
        (STATUS + "403 Forbidden", None),
        (DAEMON + 'failed to do request: Head "https://r/v2/app/manifests/2": EOF', TaskError.REGISTRY_UNREACHABLE),
        (DAEMON + "repository does not exist or may require login: no basic auth credentials", TaskError.LOGIN_REFUSED),
        (DAEMON + "unauthorized: personal access token is expired", TaskError.LOGIN_REFUSED),
        (DAEMON + "denied: Unauthenticated request.", TaskError.LOGIN_REFUSED),
        (DAEMON + "no matching manifest for linux/amd64 in the manifest list entries", TaskError.WRONG_PLATFORM),
        (DAEMON + "no match for platform in manifest: not found", TaskError.WRONG_PLATFORM),
        ("Failed to pull `app:2`: context deadline exceeded", TaskError.PULL_TIMED_OUT),
        (LOGIN + "Code: 500. local node not active but active cluster node not found", TaskError.VAULT_UNREACHABLE),
        (LOGIN + "dial tcp 192.0.2.1:8200: socket: too many open files", TaskError.OUT_OF_FILES),
        (LOGIN + "Code: 500. Errors: open /vault/data: too many open files", None),
        ("Failed to pull `app:2`: dial unix /var/run/docker.sock: connect: connection refused", None),
        ('pre-run hook "network" failed: Failed to pull `pause:3`: dial tcp: timeout', TaskError.REGISTRY_UNREACHABLE),
        (LOGIN + "dial tcp 192.0.2.1:8200: connect: connection refused", TaskError.VAULT_UNREACHABLE),
        (LOGIN + "Code: 400. Errors: fetching keys: dial tcp 192.0.2.1:4646: i/o timeout", None),
        (LOGIN + "Code: 500. Errors: write /vault/audit.log: no space left on device", None),
        ('pre-run hook "csi_hook" failed: mounting volumes: exit status 32', TaskError.VOLUME_NOT_MOUNTED),
        (KEY + "dial tcp 127.0.0.1:8500: connect: connection refused", TaskError.CONSUL_UNREACHABLE),
        (KEY + "dial tcp 127.0.0.1:8500: socket: too many open files", TaskError.OUT_OF_FILES),
        (KEY + "Unexpected response code: 500 (No cluster leader)", TaskError.CONSUL_UNREACHABLE),
        (KEY + "Unexpected response code: 500 (rpc error making call: ACL not found)", None),
        (KEY + "Unexpected response code: 500 (No path to datacenter)", None),
        (KEY + "Unexpected response code: 429 ()", TaskError.CONSUL_UNREACHABLE),
        (KEY + "Unexpected response code: 400 (Missing key name)", None),
        (KEY + "unexpected EOF", TaskError.CONSUL_UNREACHABLE),
        (GET_KEY + "EOF", TaskError.CONSUL_UNREACHABLE),
        (GET_KEY + "read unix @->/run/consul.sock: read: connection reset by peer", TaskError.CONSUL_UNREACHABLE),
        (GET_KEY + "write tcp 127.0.0.1:50000->127.0.0.1:8500: write: broken pipe", TaskError.CONSUL_UNREACHABLE),
        (GET_KEY + "http: server closed idle connection", TaskError.CONSUL_UNREACHABLE),
        (GET_KEY + "http2: client connection lost", TaskError.CONSUL_UNREACHABLE),
        ("Template failed: (dynamic): parse: template: :1: unexpected EOF", None),
        (PEERINGS + "Unexpected response code: 500 (No cluster leader)", TaskError.CONSUL_UNREACHABLE),
        (PEERINGS + "Unexpected response code: 500 (desc = peering must be enabled to use this endpoint)", None),
        (VARIABLE + "Unexpected response code: 500 (No cluster leader)", TaskError.SERVERS_UNREACHABLE),
        ('Template failed: nomad.service(web@-1|k): Get "http://127.0.0.1/v1/service/web": EOF', None),
        (VARIABLE + "Unexpected response code: 403 (Permission denied)", None),
        ('Template failed: (dynamic): execute: template: :1:3: executing "" at <plugin>: dial tcp', None),
        ("Template failed: write /data/alloc/1/app/secrets/big: no space left on device", None),
    ],
)
def test_error_is_named_only_if_its_text_leaves_no_doubt(text, error):
    assert classify_error(text).error is error
