"""Real Helm 3 and 4 render the chart; the manifests are valid, and the exporter accepts the configuration in them."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import subprocess
import tarfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from nomad_exporter.cli.init.files import check_rule_changes, read_rule_changes
from nomad_exporter.cli.init.prometheus import LABEL_VALUE_LENGTH_LIMIT
from nomad_exporter.cli.init.rules import RuleChanges
from nomad_exporter.cli.init.side_effects import IDENTIFYING_LABELS
from tests.support.agents import refusing
from tests.support.exporter import run
from tests.support.helm import (
    CHART,
    ROOT,
    VERSIONS,
    Manifest,
    budget,
    helm,
    is_dashboard,
    manifests,
    pods,
    render,
    template,
    validate,
)
from tests.support.real_tools import require_tool
from tools.rules import FILES, load_alerts, load_groups

pytestmark = pytest.mark.slow

AGENTS = [{"name": "server-1", "address": "https://10.0.0.1:4646"}, {"address": "https://10.0.0.2:4646"}]
FLEET: dict[str, Any] = {"config": {"agents": AGENTS}}

POD_FIELDS: dict[str, Any] = {
    "hostAliases": [{"ip": "10.0.0.1", "hostnames": ["nomad.example.org"]}],
    "dnsConfig": {"searches": ["example.org"], "options": [{"name": "ndots", "value": "2"}]},
    "initContainers": [{"name": "token", "image": "token:1", "args": ["a && b > c"]}],
}

MONITOR_FIELDS: dict[str, Any] = {
    "namespace": "monitoring",
    "scrapeTimeout": "5s",
    "relabelings": [{"targetLabel": "team", "replacement": "a"}],
    "metricRelabelings": [{"sourceLabels": ["__name__"], "regex": "python_.*", "action": "drop"}],
}

EXTRA_MANIFESTS: list[Any] = [
    {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "{{ .Release.Name }}-a"}},
    "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {{ .Release.Name }}-b\ndata:\n  a: |\n    {{ `{{` }} b }}\n",
]

EVERYTHING: dict[str, Any] = {
    **POD_FIELDS,
    "global": {"storageClass": "fast"},
    "enabled": True,
    "config": {
        "defaults": {"cluster": "on", "token_file": "/secrets/nomad/token", "labels": {"rack": "1"}},
        "agents": AGENTS,
        "poll": {"interval": "1m30s", "autopilot": True},
        "verdict": {"max_apply_lag": 1000000, "trust_gossip": False},
    },
    "secrets": ["nomad", "another.secret"],
    "replicaCount": 2,
    "image": {"repository": "registry.example.org/nomad-exporter", "digest": f"sha256:{'0' * 64}"},
    "imagePullSecrets": [{"name": "registry"}],
    "extraArgs": ["--log.format=json"],
    "extraEnv": [{"name": "SSL_CERT_DIR", "value": "/certificates"}],
    "extraVolumes": [{"name": "certificates", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "certificates", "mountPath": "/certificates"}],
    "extraContainers": [{"name": "proxy", "image": "proxy:1"}],
    "nodeSelector": {"kubernetes.io/os": "linux"},
    "tolerations": [{"key": "monitoring", "operator": "Exists"}],
    "affinity": {"nodeAffinity": {}},
    "topologySpreadConstraints": [
        {"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "DoNotSchedule"}
    ],
    "serviceAccount": {"create": True, "name": "on", "annotations": {"note": "{{ a }}: 'b'"}},
    "livenessProbe": {"initialDelaySeconds": 5},
    "priorityClassName": "monitoring",
    "commonLabels": {"team": "platform"},
    "podLabels": {"tier": "monitoring"},
    "podAnnotations": {"prometheus.io/scrape": "true"},
    "service": {"type": "NodePort", "annotations": {"note": "1"}},
    "serviceMonitor": {"enabled": True, "additionalLabels": {"release": "prometheus"}, "interval": "15s"},
    "prometheusRule": {"enabled": True, "additionalLabels": {"release": "prometheus"}},
    "scrapeConfig": {
        "enabled": True,
        "regions": ["eu", "US_1"],
        "spec": {"scrapeInterval": "15s", "relabelings": [{"targetLabel": "team", "replacement": "a"}]},
    },
    "dashboards": {"enabled": True, "annotations": {"grafana_folder": "Nomad"}},
    "networkPolicy": {"enabled": True},
}

INGRESS_OF_README, SCRAPE_OF_README, ALERTS_OF_README, NAMESPACE_OF_README = map(
    yaml.safe_load,
    re.findall(r"```yaml\n((?:ingress|scrapeConfig|prometheusRule):.*?)```", (CHART / "README.md").read_text(), re.S),
)

EXTERNAL = "https://ops.example.org/nomad"

MATRIX: dict[str, dict[str, Any]] = {
    "fleet": FLEET,
    "everything": EVERYTHING,
    "configuration in a Secret": {"configSecret": "nomad-exporter"},
    "PodMonitor": {**FLEET, "podMonitor": {"enabled": True, "endpoint": {"scrapeTimeout": "5s"}}},
    "usual values of other charts": {
        **FLEET,
        "global": {"imageRegistry": "mirror.example.org"},
        "serviceMonitor": {"enabled": True, **MONITOR_FIELDS},
        "podDisruptionBudget": {"minAvailable": "50%"},
        "extraManifests": EXTRA_MANIFESTS,
    },
    "other name": {**FLEET, "fullnameOverride": "monitor"},
    "Ingress of the README": {**FLEET, **INGRESS_OF_README},
    "telemetry of the README": {**FLEET, **SCRAPE_OF_README},
    "alerts of the README": {**FLEET, **ALERTS_OF_README},
    "other paths and ports": {
        **FLEET,
        **INGRESS_OF_README,
        "podMonitor": {"enabled": True},
        "extraArgs": [f"--web.external-url={EXTERNAL}", "--web.listen-address=:80", "--web.probe-listen-address=:81"],
    },
}

ODD_NAMES = ("y", "on", "1e3", "a.b", "x" * 53)
"""Names of releases that YAML reads as other values, or that are no names of a Service."""

KUBERNETES = ("1.27", "1.37")
"""The oldest and the newest version of Kubernetes."""

each_helm = pytest.mark.parametrize("program", VERSIONS)


@each_helm
@pytest.mark.parametrize(
    "values",
    [{}, {**EVERYTHING, **INGRESS_OF_README}, MATRIX["PodMonitor"]],
    ids=["defaults", "all objects but the PodMonitor", "PodMonitor"],
)
def test_lint_is_clean(program: str, values: dict[str, Any]) -> None:
    linted = helm(program, "lint", "--strict", CHART, values=values)

    assert linted.returncode == 0, linted.stdout


@pytest.mark.parametrize("values", MATRIX.values(), ids=MATRIX)
def test_manifests_are_valid(values: dict[str, Any]) -> None:
    texts = {template(program, values).stdout.replace(",hook-succeeded", "") for program in VERSIONS}

    assert len(texts) == 1, "Helm 3 and 4 render different bytes, beside the policy for the test's Pod"
    found = manifests(texts.pop())
    assert {"Deployment", "Service", "Pod"} <= {manifest["kind"] for manifest in found}
    for manifest in found:
        for version in KUBERNETES:
            validate(manifest, version)


@pytest.mark.parametrize("release", ODD_NAMES)
def test_odd_release_name_works(release: str) -> None:
    found = manifests(template("helm4", EVERYTHING, release=release).stdout)

    for manifest in found:
        validate(manifest, KUBERNETES[0])
    [service] = [manifest for manifest in found if manifest["kind"] == "Service"]
    assert re.fullmatch(r"[a-z]([-a-z0-9]{0,61}[a-z0-9])?", service["metadata"]["name"])
    assert service["spec"]["selector"]["app.kubernetes.io/instance"] == release


@pytest.mark.parametrize("values", [FLEET, EVERYTHING], ids=["fleet", "everything"])
def test_exporter_accepts_the_configuration(values: dict[str, Any], tmp_path: Path) -> None:
    found = render(values)
    (tmp_path / "token").write_text("b9f6e5a2-0000-4000-8000-000000000000")
    config = found["ConfigMap"]["data"]["nomad-exporter.yml"].replace("/secrets/nomad", str(tmp_path))
    (tmp_path / "nomad-exporter.yml").write_text(config)
    arguments = [
        argument.replace("/config", str(tmp_path))
        for argument in found["Deployment"]["spec"]["template"]["spec"]["containers"][0]["args"]
    ]
    result = run(*arguments, "--config.check")

    assert (result.returncode, result.stderr) == (0, "")


def test_test_checks_the_same_agents_as_the_exporter() -> None:
    found = render(EVERYTHING)
    [exporter, test] = [pod["containers"][0] for pod in pods([found["Deployment"], found["Pod"]])]

    assert test["args"] == ["check", exporter["args"][0], "ready"]
    assert test["volumeMounts"] == exporter["volumeMounts"]
    assert not found["Service"]["spec"]["selector"].items() <= found["Pod"]["metadata"]["labels"].items()


@pytest.mark.parametrize(("program", "more"), [("helm3", ""), ("helm4", ",hook-succeeded")])
def test_pod_of_the_test_is_deleted_if_helm_reads_its_log_first(program: str, more: str) -> None:
    [pod] = manifests(template(program, FLEET, "--show-only=templates/tests/check.yaml").stdout)

    assert pod["metadata"]["annotations"]["helm.sh/hook-delete-policy"] == f"before-hook-creation{more}"


@each_helm
def test_pod_of_the_test_can_be_left_out(program: str) -> None:
    found = manifests(template(program, FLEET, "--skip-tests").stdout)

    assert {manifest["kind"] for manifest in found} == {"ConfigMap", "Deployment", "Service"}


def test_pods_are_restricted() -> None:
    for pod in pods([*render(FLEET).values()]):
        [container] = pod["containers"]

        assert pod["automountServiceAccountToken"] is False
        assert pod["securityContext"] == {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
        assert container["securityContext"] == {
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "readOnlyRootFilesystem": True,
        }
        assert not any("subPath" in mount for mount in container["volumeMounts"])


def test_probes_ask_about_the_exporter_and_not_about_its_agents() -> None:
    [container] = render(FLEET)["Deployment"]["spec"]["template"]["spec"]["containers"]

    assert container["startupProbe"]["httpGet"]["path"] == "/-/healthy"
    assert container["livenessProbe"]["httpGet"]["path"] == "/-/healthy"
    assert container["readinessProbe"]["httpGet"]["path"] == "/-/ready"


def variables(**values: str) -> list[dict[str, str]]:
    return [{"name": f"NOMAD_EXPORTER_WEB_{name.upper()}", "value": value} for name, value in values.items()]


@pytest.mark.parametrize(
    ("arguments", "env", "prefix", "metrics"),
    [
        ([f"--web.external-url={EXTERNAL}/"], [], "/nomad", "/nomad/metrics"),
        (["--web.external-url", EXTERNAL, "--web.route-prefix", "/", "--web.telemetry-path", "/m/"], [], "", "/m"),
        ([], variables(external_url=EXTERNAL, route_prefix="", telemetry_path="/"), "/nomad", "/nomad/"),
        (["--web.route-prefix=/a", "--web.route-prefix=/b"], variables(route_prefix="/c"), "/b", "/b/metrics"),
        (["--web.external-url=https://$(HOST)/nomad"], [], "/nomad", "/nomad/metrics"),
        ([f"--web.external-url={EXTERNAL}", "--web.route-prefix=$(PREFIX)"], [], "", None),
        ([], [{"name": "NOMAD_EXPORTER_WEB_ROUTE_PREFIX", "valueFrom": {}}], "", None),
    ],
)
def test_paths_follow_the_web_settings(arguments: list[str], env: list[Any], prefix: str, metrics: str | None) -> None:
    enabled = {key: {"enabled": True} for key in ("serviceMonitor", "scrapeConfig")}

    found = render({**FLEET, **INGRESS_OF_README, **enabled, "extraArgs": arguments, "extraEnv": env})

    [container] = found["Deployment"]["spec"]["template"]["spec"]["containers"]
    paths = [container[f"{name}Probe"]["httpGet"]["path"] for name in ("startup", "liveness", "readiness")]
    assert paths == [f"{prefix}/-/healthy", f"{prefix}/-/healthy", f"{prefix}/-/ready"]
    assert found["ServiceMonitor"]["spec"]["endpoints"][0].get("path") == metrics
    assert found["scrape configs"][0]["spec"]["httpSDConfigs"][0]["url"].endswith(f":9441{prefix}/sd?role=server")
    assert found["Ingress"]["spec"]["rules"][0]["http"]["paths"][0]["path"] == (prefix or "/")


@pytest.mark.parametrize(
    ("values", "port"),
    [
        ({"extraArgs": ["--web.listen-address", "$(POD_IP):8080"]}, 8080),
        ({"extraEnv": variables(listen_address="unix:/a:1 127.0.0.1:2 8080")}, 8080),
        ({"extraArgs": ["--web.listen-address=:8080", "--web.listen-address=:9441"]}, 9441),
        ({"extraArgs": ["--web.listen-address=:8080"], "extraContainers": [{"name": "proxy"}]}, 9441),
        ({"extraArgs": ["--web.listen-address=:8080"], "initContainers": [{"restartPolicy": "Always"}]}, 9441),
        ({"extraArgs": ["--web.listen-address=:8080"], "initContainers": [{"name": "token"}]}, 8080),
    ],
)
def test_port_follows_the_listen_address_but_bypasses_no_proxy(values: dict[str, Any], port: int) -> None:
    container, *_ = render({**FLEET, **values})["Deployment"]["spec"]["template"]["spec"]["containers"]

    assert container["ports"] == [{"name": "http", "containerPort": port}]


def test_probes_use_their_own_port_unless_they_are_changed_for_the_main_port() -> None:
    arguments = ["--web.route-prefix=/x", "--web.probe-listen-address=:9442"]
    changes = {"startupProbe": {"httpGet": {"path": "/x/-/ready"}}, "readinessProbe": {"httpGet": {"scheme": "HTTPS"}}}

    found = render({**FLEET, "extraArgs": arguments, **changes})

    [container] = found["Deployment"]["spec"]["template"]["spec"]["containers"]
    assert container["startupProbe"]["httpGet"] == {"path": "/x/-/ready", "port": "http"}
    assert container["livenessProbe"]["httpGet"] == {"path": "/-/healthy", "port": 9442}
    assert container["readinessProbe"]["httpGet"] == {"path": "/x/-/ready", "port": "http", "scheme": "HTTPS"}


def test_changes_are_merged_into_the_probes() -> None:
    changes = {"livenessProbe": {"httpGet": {"scheme": "HTTPS"}}, "readinessProbe": {"tcpSocket": {"port": "http"}}}

    [container] = render({**FLEET, **changes})["Deployment"]["spec"]["template"]["spec"]["containers"]

    assert container["livenessProbe"]["httpGet"] == {"path": "/-/healthy", "port": "http", "scheme": "HTTPS"}
    assert container["readinessProbe"].keys() == {"tcpSocket", "timeoutSeconds", "periodSeconds", "failureThreshold"}


@pytest.mark.parametrize(
    ("account", "used", "created"),
    [
        ({}, None, None),
        ({"name": "vault"}, "vault", None),
        ({"create": True}, "nomad-exporter", "nomad-exporter"),
        ({"create": True, "name": "vault"}, "vault", "vault"),
    ],
)
def test_both_pods_use_the_service_account(account: dict[str, Any], used: str | None, created: str | None) -> None:
    found = render({**FLEET, "serviceAccount": {**account, "automountServiceAccountToken": True}})
    accounts = [(pod.get("serviceAccountName"), pod["automountServiceAccountToken"]) for pod in pods([*found.values()])]

    assert accounts == [(used, True)] * 2
    assert found.get("ServiceAccount", {}).get("metadata", {}).get("name") == created


def test_name_override_changes_no_selector() -> None:
    renamed = render({**FLEET, "nameOverride": "watch"})

    assert renamed["Deployment"]["spec"]["selector"] == render(FLEET)["Deployment"]["spec"]["selector"]


def test_everything_follows_the_name_and_the_port_of_the_service() -> None:
    values = {**EVERYTHING, **INGRESS_OF_README, "nameOverride": "watch", "service": {"port": 80}}

    found = render(values, release="prod")
    installed = helm("helm4", "install", "prod", CHART, "--dry-run=client", values=values).stdout

    assert found["Service"]["spec"]["ports"] == [{"name": "http", "port": 80, "targetPort": "http"}]
    assert set(re.findall(r"http://(\S+)\.\w+\.svc:(\d+)", installed)) == {("prod-watch", "80")}
    [path] = found["Ingress"]["spec"]["rules"][0]["http"]["paths"]
    assert path["backend"] == {"service": {"name": "prod-watch", "port": {"name": "http"}}}
    assert "prod-nomad-exporter" not in installed


def test_hanging_exporter_is_replaced_soon() -> None:
    probe = render(FLEET)["Deployment"]["spec"]["template"]["spec"]["containers"][0]["livenessProbe"]

    assert budget(probe) + probe["terminationGracePeriodSeconds"] <= 35


def test_start_may_take_three_minutes() -> None:
    probe = render(FLEET)["Deployment"]["spec"]["template"]["spec"]["containers"][0]["startupProbe"]

    assert probe["periodSeconds"] <= 2
    assert budget(probe) >= 180


def test_exporter_answers_until_the_service_has_dropped_it() -> None:
    [container] = render(FLEET)["Deployment"]["spec"]["template"]["spec"]["containers"]

    assert container["lifecycle"]["preStop"] == {"exec": {"command": ["sleep", "5"]}}


def test_pod_is_ready_soon_and_unready_late() -> None:
    probe = render(FLEET)["Deployment"]["spec"]["template"]["spec"]["containers"][0]["readinessProbe"]

    assert probe["periodSeconds"] <= 2
    assert budget(probe) >= 30


def test_change_of_agents_restarts_nothing() -> None:
    changed = {**FLEET, "config": {"agents": AGENTS[:1]}}

    assert render(changed)["ConfigMap"] != render(FLEET)["ConfigMap"]
    assert render(changed)["Deployment"] == render(FLEET)["Deployment"]


def test_policy_budget_and_monitor_select_the_exporter() -> None:
    found = render(EVERYTHING)
    labels = found["Deployment"]["spec"]["template"]["metadata"]["labels"].items()
    selectors: list[Manifest] = [
        found["Service"]["spec"]["selector"],
        found["PodDisruptionBudget"]["spec"]["selector"]["matchLabels"],
        found["NetworkPolicy"]["spec"]["podSelector"]["matchLabels"],
    ]

    assert all(selector.items() <= labels for selector in selectors)
    assert (
        found["ServiceMonitor"]["spec"]["selector"]["matchLabels"].items()
        <= found["Service"]["metadata"]["labels"].items()
    )
    assert "PodDisruptionBudget" not in render(FLEET)


@pytest.mark.parametrize(
    ("replicas", "values", "fields"),
    [
        (2, {}, {"maxUnavailable": 1}),
        (2, {"enabled": False, "maxUnavailable": 1}, None),
        (2, {"minAvailable": "50%", "maxUnavailable": ""}, {"minAvailable": "50%"}),
        (1, {"enabled": True, "minAvailable": None}, {"maxUnavailable": 1}),
        (1, {"maxUnavailable": 0}, {"maxUnavailable": 0}),
    ],
)
def test_disruption_budget_follows_its_values(replicas: int, values: dict[str, Any], fields: Manifest | None) -> None:
    found = render({**FLEET, "replicaCount": replicas, "podDisruptionBudget": values})

    if fields is None:
        assert "PodDisruptionBudget" not in found
    else:
        defaults = {"selector": found["Deployment"]["spec"]["selector"], "unhealthyPodEvictionPolicy": "AlwaysAllow"}
        assert found["PodDisruptionBudget"]["spec"] == {**defaults, **fields}


def test_both_pods_get_the_hosts_the_dns_settings_and_the_init_containers() -> None:
    found = render({**FLEET, **POD_FIELDS})

    assert [{key: pod[key] for key in POD_FIELDS} for pod in pods([*found.values()])] == [POD_FIELDS] * 2


@pytest.mark.parametrize(
    ("registry", "repository", "expected"),
    [
        ("mirror.example.org", "nomad-exporter", "mirror.example.org/nomad-exporter"),
        ("mirror.example.org/", "team/exporter", "mirror.example.org/team/exporter"),
        ("mirror.example.org/cache", "registry.example.org/team/exporter", "mirror.example.org/cache/team/exporter"),
        ("mirror.example.org", "registry:5000/exporter", "mirror.example.org/exporter"),
        ("mirror.example.org/cache", "mirror.example.org/cache/exporter", "mirror.example.org/cache/exporter"),
    ],
)
def test_global_registry_replaces_that_of_the_image(registry: str, repository: str, expected: str) -> None:
    found = render({**FLEET, "global": {"imageRegistry": registry}, "image": {"repository": repository, "tag": "1"}})

    assert [pod["containers"][0]["image"] for pod in pods([*found.values()])] == [f"{expected}:1"] * 2


def test_extra_manifests_are_templates() -> None:
    values = {**FLEET, "extraManifests": EXTRA_MANIFESTS}

    rendered = template("helm4", values, "--show-only=templates/extra-manifests.yaml", release="prod")

    found = {manifest["metadata"]["name"]: manifest.get("data") for manifest in manifests(rendered.stdout)}
    assert found == {"prod-a": None, "prod-b": {"a": "{{ b }}\n"}}


@pytest.mark.parametrize(("key", "kind"), [("serviceMonitor", "ServiceMonitor"), ("podMonitor", "PodMonitor")])
def test_monitor_in_another_namespace_selects_that_of_the_release(key: str, kind: str) -> None:
    found = render({**FLEET, key: {"enabled": True, "namespace": "monitoring"}})

    assert found[kind]["metadata"]["namespace"] == "monitoring"
    assert found[kind]["spec"]["namespaceSelector"] == {"matchNames": [found["Service"]["metadata"]["namespace"]]}


def test_fields_of_a_monitor_drop_no_relabeling_of_its_endpoint() -> None:
    step = {"targetLabel": "job", "replacement": "nomad-exporter", "action": "replace"}
    monitor = {"enabled": True, **MONITOR_FIELDS, "endpoint": {"scrapeTimeout": "9s", "relabelings": [step]}}

    [endpoint] = render({**FLEET, "podMonitor": monitor})["PodMonitor"]["spec"]["podMetricsEndpoints"]

    assert endpoint["relabelings"] == [{"targetLabel": "team", "replacement": "a", "action": "replace"}, step]
    assert endpoint["metricRelabelings"] == MONITOR_FIELDS["metricRelabelings"]
    assert endpoint["scrapeTimeout"] == "5s"


@each_helm
def test_usual_values_of_other_charts_may_be_null(program: str) -> None:
    keys = [*POD_FIELDS, "global", "podDisruptionBudget", "extraManifests"]
    unset = {**FLEET, "replicaCount": 2, "serviceMonitor": {"enabled": True}}
    null = {**unset, **dict.fromkeys(keys), "serviceMonitor": {"enabled": True, **dict.fromkeys(MONITOR_FIELDS)}}

    assert template(program, null).stdout == template(program, unset).stdout != ""


def repeated_keys(node: yaml.Node) -> Iterator[str]:
    """Yield each key that a mapping has twice. Loading the YAML would hide such a key."""
    if isinstance(node, yaml.MappingNode):
        keys = [key.value for key, _ in node.value]
        yield from {key for key in keys if keys.count(key) > 1}
        for _, value in node.value:
            yield from repeated_keys(value)
    elif isinstance(node, yaml.SequenceNode):
        for item in node.value:
            yield from repeated_keys(item)


def with_labels_everywhere(monitor: str, common: dict[str, str], own: dict[str, str]) -> dict[str, Any]:
    """Return values with every kind of object, in which each value for the labels of an object is ``own``."""
    return {
        **EVERYTHING,
        **INGRESS_OF_README,
        "commonLabels": common,
        "podLabels": own,
        "dashboards": {"enabled": True, "labels": own},
        "serviceMonitor": {"enabled": False},
        **{key: {"enabled": True, "additionalLabels": own} for key in (monitor, "scrapeConfig", "prometheusRule")},
    }


@pytest.mark.parametrize("monitor", ["serviceMonitor", "podMonitor"])
def test_no_mapping_has_a_key_twice(monitor: str) -> None:
    # Flux and Kustomize refuse such a mapping. These values repeat keys that the templates also set.
    labels = dict.fromkeys([*render(FLEET)["Service"]["metadata"]["labels"], "team"], "a")
    values = with_labels_everywhere(monitor, labels, labels)
    values[monitor]["endpoint"] = {"port": "proxy", "honorLabels": False}
    values["scrapeConfig"]["spec"] = {"relabelings": [{"targetLabel": "a"}]}
    values["topologySpreadConstraints"] = [{"maxSkew": 1, "labelSelector": {}}]

    rendered = template("helm4", values)

    assert rendered.returncode == 0, rendered.stderr
    documents = yaml.compose_all(rendered.stdout, yaml.CSafeLoader)
    assert [key for document in documents for key in repeated_keys(document)] == []


def test_labels_of_the_selector_win_and_then_those_of_the_object() -> None:
    selector = render(FLEET)["Service"]["spec"]["selector"]
    common = {**dict.fromkeys(selector, "common"), "app.kubernetes.io/managed-by": "flux", "team": "common"}
    own = {**dict.fromkeys(selector, "own"), "team": ""}

    found = manifests(template("helm4", with_labels_everywhere("podMonitor", common, own), "--skip-tests").stdout)

    [pod] = [manifest["spec"]["template"] for manifest in found if manifest["kind"] == "Deployment"]
    for each in (pod, *found):
        has_own_labels = each is pod or is_dashboard(each) or each["apiVersion"].startswith("monitoring.coreos.com/")
        expected = {**selector, "app.kubernetes.io/managed-by": "flux", "team": "" if has_own_labels else "common"}
        assert expected.items() <= each["metadata"]["labels"].items()


@pytest.mark.parametrize(("values", "count"), [({}, 1), ({"replicaCount": None}, 1), ({"replicaCount": 0}, 0)])
def test_one_exporter_runs_unless_the_count_is_set(values: dict[str, Any], count: int) -> None:
    assert render({**FLEET, **values})["Deployment"]["spec"]["replicas"] == count


@each_helm
def test_empty_key_of_a_mapping_means_no_entries(program: str) -> None:
    # Users leave such keys behind when they turn the entries into comments.
    enabled = {**FLEET, "prometheusRule": {"enabled": True}, "scrapeConfig": {"enabled": True}}
    with_empty_keys = {
        **FLEET,
        **dict.fromkeys(("startupProbe", "livenessProbe", "readinessProbe")),
        "prometheusRule": {"enabled": True, "alerts": None, "alertLabels": None},
        "scrapeConfig": {"enabled": True, "spec": None, "tlsConfig": None},
    }

    assert template(program, with_empty_keys).stdout == template(program, enabled).stdout != ""


def test_interval_of_a_monitor_takes_precedence_over_its_endpoint() -> None:
    values = {"enabled": True, "interval": "15s", "endpoint": {"interval": "1m", "scrapeTimeout": "5s"}}

    [endpoint] = render({**FLEET, "serviceMonitor": values})["ServiceMonitor"]["spec"]["endpoints"]

    assert endpoint == {"port": "http", "honorLabels": True, "interval": "15s", "scrapeTimeout": "5s"}


@pytest.mark.parametrize(("monitor", "kind"), [("serviceMonitor", "ServiceMonitor"), ("podMonitor", "PodMonitor")])
@pytest.mark.parametrize(
    ("values", "limit"),
    [
        ({}, LABEL_VALUE_LENGTH_LIMIT),
        ({"labelValueLengthLimit": 1_000_000}, 1_000_000),
        ({"labelValueLengthLimit": 0}, None),
    ],
)
def test_monitor_has_its_own_limit_for_labels(
    monitor: str, kind: str, values: dict[str, int], limit: int | None
) -> None:
    found = render({**FLEET, "serviceMonitor": {"enabled": False}, monitor: {"enabled": True, **values}})

    assert found[kind]["spec"].get("labelValueLengthLimit") == limit


def test_rules_and_dashboards_are_those_of_the_project() -> None:
    found = render(EVERYTHING)
    boards = found["dashboards"]

    assert found["PrometheusRule"]["spec"] == {"groups": load_groups()}
    assert {name: json.loads(text) for board in boards for name, text in board["data"].items()} == {
        path.name: json.loads(path.read_text()) for path in ROOT.glob("grafana/*.json")
    }
    # kubectl apply refuses larger objects, because it also stores them in an annotation.
    assert all(len(json.dumps(item)) < 256 * 1024 for item in (found["PrometheusRule"], *boards))


def test_each_role_of_each_region_is_scraped_with_the_name_in_its_certificate():
    found = render(EVERYTHING)
    service = "http://{name}.{namespace}.svc:9441".format(**found["Service"]["metadata"])
    specs = [item["spec"] for item in found["scrape configs"]]

    assert [(each["httpSDConfigs"], each["relabelings"][0]["regex"], each["tlsConfig"]) for each in specs] == [
        ([{"url": f"{service}/sd?role={role}"}], region, {"serverName": f"{role}.{region}.nomad"})
        for region in ("eu", "US_1")
        for role in ("server", "client")
    ]


def test_relabelings_name_the_action_that_the_operator_would_fill_in():
    fields = {"relabelings": [{"targetLabel": "a"}], "metricRelabelings": [{"action": "drop"}, {"targetLabel": "b"}]}
    values = {"scrapeConfig": {"enabled": True, "spec": fields}, "podMonitor": {"enabled": True, "endpoint": fields}}
    found = render({**FLEET, **values})

    for scrape in (found["scrape configs"][0]["spec"], found["PodMonitor"]["spec"]["podMetricsEndpoints"][0]):
        assert {step["action"] for step in scrape["relabelings"]} == {"replace"}
        assert [step["action"] for step in scrape["metricRelabelings"]] == ["drop", "replace"]


def test_token_for_all_agents_is_refused():
    values = {**FLEET, "scrapeConfig": {"enabled": True, "spec": {"authorization": {"credentials": {"key": "token"}}}}}

    assert "Prometheus would send it to every agent" in template("helm4", values).stderr


def test_empty_token_replaces_that_of_the_scrape_class() -> None:
    found = render(EVERYTHING)
    secret = found["Secret"]
    authorization = {"credentials": {"name": secret["metadata"]["name"], "key": "token"}}

    assert secret["data"] == {"token": ""}
    assert [item["spec"]["authorization"] for item in found["scrape configs"]] == [authorization] * 4
    assert "Secret" not in render(FLEET)


WIKI = "https://wiki.example.org/$1"

CHANGED_ALERTS: dict[str, Any] = {
    "NomadVersionSkew": {"enabled": False},
    "NomadClientsNotReady": {"for": "1h", "labels": {"team": "a"}, "critical": {"labels": {"team": "b"}}},
    "NomadExporterDown": {"enabled": False, "critical": {"enabled": True, "severity": "page"}},
    "NomadQuorumLost": {"runbooks": "https://example.org/quorum"},
}


def rules(**values: Any) -> Manifest:
    """Return the rules of the chart with these values of ``prometheusRule``."""
    spec: Manifest = render({**FLEET, "prometheusRule": {"enabled": True, **values}})["PrometheusRule"]["spec"]
    return spec


def alerts(found: Manifest) -> dict[tuple[str, str], Manifest]:
    """Return the alerts by name and severity."""
    every = (rule for group in found["groups"] for rule in group["rules"] if "alert" in rule)
    return {(rule["alert"], rule["labels"]["severity"]): rule for rule in every}


def test_alerts_are_changed_by_name_and_severity() -> None:
    project, changed = alerts(rules()), alerts(rules(alerts=CHANGED_ALERTS))

    gone = {key for key in project if key[0] in ("NomadVersionSkew", "NomadExporterDown")}
    assert changed.keys() == project.keys() - gone | {("NomadExporterDown", "page")}
    clients = [changed["NomadClientsNotReady", severity] for severity in ("critical", "warning")]
    assert [(rule["for"], rule["labels"]["team"]) for rule in clients] == [("1h", "b"), ("1h", "a")]
    lost = changed["NomadQuorumLost", "critical"]
    assert lost["annotations"]["runbook_url"] == "https://example.org/quorum#nomadquorumlost"
    others = {name for name, _ in project} - CHANGED_ALERTS.keys()
    assert all(changed[key] == rule for key, rule in project.items() if key[0] in others)


def test_alerts_from_telemetry_get_the_keys_of_meta_in_the_configuration() -> None:
    config = {**FLEET["config"], "poll": {"jobs_meta": ["cost-center"]}}

    found = render({**FLEET, "config": config, "prometheusRule": {"enabled": True}})["PrometheusRule"]

    assert "group_left (meta_cost_center)" in alerts(found["spec"])["NomadTaskOutOfMemory", "warning"]["expr"]


def test_example_of_the_readme_gives_every_alert_a_namespace() -> None:
    changed = alerts(rules(**NAMESPACE_OF_README["prometheusRule"]))

    assert {rule["labels"]["namespace"] for rule in changed.values()} == {"platform"}


def test_runbooks_are_at_another_address() -> None:
    project, changed = alerts(rules()), alerts(rules(runbooks=WIKI))

    for (name, severity), rule in changed.items():
        shipped = project[name, severity]["annotations"]
        exporter = shipped.pop("runbook_url").replace(f"/runbooks#{name}", "")
        assert rule["annotations"].pop("exporter_url") == exporter
        assert rule["annotations"].pop("runbook_url") == f"{WIKI}#{name.lower()}"
    assert changed == project, "something else has changed"


def test_alerts_and_dashboards_link_to_the_ingress() -> None:
    runbooks = "https://nomad-exporter.example.org/runbooks"

    found = render({**EVERYTHING, **INGRESS_OF_README})

    for (name, _), rule in alerts(found["PrometheusRule"]["spec"]).items():
        link = rule["annotations"]["runbook_url"]
        if name == "NomadExporterDown":
            assert link.endswith(runbooks + "#NomadExporterDown{{ end }}")
        else:
            assert link == f"{runbooks}#{name}"
    assert found["dashboards"] == render({**EVERYTHING, "prometheusRule": {"runbooks": runbooks}})["dashboards"]


@pytest.mark.parametrize(
    ("host", "link"),
    [
        ({"host": "on", "paths": [{"path": "/", "pathType": "ImplementationSpecific"}]}, "http://on"),
        ({"host": "on", "paths": [{"path": "/health: #"}, {"path": "/", "pathType": "Exact"}]}, "{{ with"),
        ({"host": "*.example.org"}, "{{ with"),
    ],
)
def test_status_link_needs_a_host_with_all_paths(host: dict[str, Any], link: str) -> None:
    ingress = {"enabled": True, "hosts": [host]}

    found = render({**FLEET, "ingress": ingress, "prometheusRule": {"enabled": True, "runbooks": WIKI}})

    validate(found["Ingress"], KUBERNETES[0])
    annotations = alerts(found["PrometheusRule"]["spec"])["NomadQuorumLost", "critical"]["annotations"]
    assert annotations["exporter_url"].startswith(link)
    assert annotations["runbook_url"].startswith(WIKI)


@pytest.mark.parametrize(
    ("argument", "path", "link"),
    [
        (f"--web.external-url={EXTERNAL}", "/", EXTERNAL),
        ("--web.route-prefix=/a/b", "/a", "http://on/a/b"),
        ("--web.route-prefix=/ab", "/a", "{{ with"),
    ],
)
def test_links_prefer_the_external_url_to_an_ingress_above_the_prefix(argument: str, path: str, link: str) -> None:
    ingress = {"enabled": True, "hosts": [{"host": "on", "paths": [{"path": path}]}]}

    found = render({**FLEET, "ingress": ingress, "prometheusRule": {"enabled": True}, "extraArgs": [argument]})

    annotations = alerts(found["PrometheusRule"]["spec"])["NomadQuorumLost", "critical"]["annotations"]
    assert annotations["runbook_url"].startswith(link)


def test_changed_rules_are_valid(tmp_path: Path) -> None:
    file = tmp_path / "rules.yml"
    file.write_text(yaml.safe_dump(rules(runbooks=WIKI, alerts=CHANGED_ALERTS)))

    subprocess.run([require_tool("promtool"), "check", "rules", "--lint-fatal", file], check=True, capture_output=True)


def with_ephemeral(**names: Any) -> dict[str, Any]:
    return {**FLEET, "prometheusRule": {"enabled": True, "ephemeralNodes": names}}


ALERT_NAMES = sorted({alert["alert"] for alert in load_alerts()})

SETTINGS_OF_BOTH: dict[str, dict[str, Any]] = {
    "some alerts": {"runbooks": WIKI, "alerts": CHANGED_ALERTS},
    "labels for all": {"alertLabels": {"namespace": "007", "team": "c"}, "alerts": CHANGED_ALERTS},
    "key without an effect": {"deprecatedRecords": False},
    "no ephemeral nodes": {"ephemeralNodes": {"pools": [], "classes": []}},
    "odd texts": {
        "runbooks": WIKI,
        "alerts": {"NomadAclOff": {"labels": {"a": "true", "b": "007", "c": "a: [b] # 'c'", "severity": "null"}}},
    },
    "every alert": {"alerts": {name: {"for": "1h30m", "labels": {"team": name}} for name in ALERT_NAMES}},
    "every second alert": {"alerts": {name: {"enabled": False} for name in ALERT_NAMES[::2]}},
    "no alert": {"alerts": {name: {"enabled": False} for name in ALERT_NAMES}},
}
"""Settings that are valid below ``prometheusRule``, and in the file of ``init --alerts-file``."""


@pytest.mark.parametrize(
    ("settings", "flags"),
    [
        *(pytest.param(settings, [], id=name) for name, settings in SETTINGS_OF_BOTH.items()),
        pytest.param({}, ["--web.external-url=https://u:p@ss@[fd00::1]:8443/nomad/"], id="external URL"),
        pytest.param({"runbooks": WIKI}, [f"--web.external-url={EXTERNAL}", "--web.route-prefix=/"], id="both URLs"),
        pytest.param({}, ["--web.external-url=https://a'{{$/nomad"], id="only a path"),
        pytest.param({}, ["--poll.jobs-meta=cost-center", "--poll.jobs-meta", "team"], id="keys of meta"),
    ],
)
def test_init_writes_the_same_rules_and_dashboards(settings: dict[str, Any], flags: list[str], tmp_path: Path) -> None:
    enabled = {"prometheusRule": {"enabled": True, **settings}, "dashboards": {"enabled": True}}
    found = render({**FLEET, **enabled, "extraArgs": flags})
    (tmp_path / "alerts.yml").write_text(json.dumps(settings))

    with refusing() as nomad:
        ended = run("init", str(tmp_path), f"--nomad.address={nomad}", f"--alerts-file={tmp_path}/alerts.yml", *flags)

    assert ended.returncode == 0, ended.stderr
    files = [tmp_path / "prometheus" / file.name for file in FILES]
    groups = load_groups(files)
    assert groups == found["PrometheusRule"]["spec"]["groups"]
    boards = {name: text for board in found["dashboards"] for name, text in board["data"].items()}
    for name, text in boards.items():
        expected = json.loads(text)
        # Only init provisions a data source.
        expected["templating"]["list"][0]["current"] = dict.fromkeys(("text", "value"), "Prometheus (Nomad)")
        assert json.loads((tmp_path / "grafana/dashboards" / name).read_text()) == expected
    command = [require_tool("promtool"), "check", "rules", "--lint-fatal", *files]
    subprocess.run(command, check=True, capture_output=True)


def with_alerts(**changes: Any) -> dict[str, Any]:
    return {**FLEET, "prometheusRule": {"enabled": True, "alerts": changes}}


SIDE_EFFECTS: dict[str, dict[str, Any]] = {
    "some alerts": {**CHANGED_ALERTS, "NomadJobDown": {"enabled": False, "critical": {"enabled": True}}},
    "labels": {"NomadJobDown": {"warning": {"labels": dict.fromkeys([*IDENTIFYING_LABELS, "team"], "a")}}},
    "unknown alert": {"NomadSomethingElseAltogether": {"info": {"enabled": False}}, "NomadAclOff": {"severity": "low"}},
    "waits": {name: {"for": "23h60m"} for name in ALERT_NAMES},
    "severities": {"NomadQuorumLost": {"severity": "info"}, "NomadVotersMissing": {"severity": "critical"}},
    "every second alert off": {name: {"enabled": False} for name in ALERT_NAMES[::2]},
    "every second rule lowered": {
        rule["alert"]: {rule["labels"]["severity"]: {"severity": "info"}} for rule in load_alerts()[::2]
    },
    "one rule of two": {
        "NomadJobDegraded": {"severity": "info", "warning": {"labels": {"severity": "critical"}}},
        "NomadJobNotStarting": {"critical": {"enabled": False}},
        "NomadNodeDown": {"enabled": False},
    },
}


@pytest.mark.parametrize("changes", SIDE_EFFECTS.values(), ids=SIDE_EFFECTS)
def test_notes_have_the_same_warnings_as_init(changes: dict[str, Any], tmp_path: Path) -> None:
    file = tmp_path / "alerts.yml"
    file.write_text(json.dumps({"alerts": changes}))

    installed = helm("helm4", "install", "prod", CHART, "--dry-run=client", values=with_alerts(**changes))

    notes = installed.stdout.replace("config.verdict.critical_jobs", "--verdict.critical-jobs")
    warnings = re.findall(r"^Nomad\w+: .*", notes, re.MULTILINE)
    assert warnings, installed.stderr
    assert warnings == check_rule_changes(read_rule_changes(file))


def test_unknown_alert_changes_no_rule() -> None:
    known = {"NomadAclOff": {"enabled": False}}

    assert render(with_alerts(**known, NomadAllocationsLost={"info": {"for": "1m"}})) == render(with_alerts(**known))


def with_labels(labels: dict[str, str]) -> dict[str, Any]:
    return {**FLEET, "prometheusRule": {"enabled": True, "alertLabels": labels}}


def test_notes_warn_of_the_same_labels_for_all_alerts_as_init() -> None:
    labels = dict.fromkeys([*IDENTIFYING_LABELS, "team"], "a")

    notes = helm("helm4", "install", "prod", CHART, "--dry-run=client", values=with_labels(labels)).stdout

    assert re.findall(r"^alertLabels: .*", notes, re.MULTILINE) == check_rule_changes(RuleChanges(alert_labels=labels))


REFUSED: dict[str, tuple[dict[str, Any], str]] = {
    "no agents": ({}, r"config.agents must list the Nomad agents to monitor"),
    "unknown value": ({"replica": 2}, r"replica\b"),
    "wrong type": ({"replicaCount": "two"}, r"replicaCount.*integer"),
    "empty section": ({**FLEET, "ingress": None}, r"\bingress\b.* required|missing property 'ingress'"),
    "empty port": ({**FLEET, "service": {"port": None}}, r"service\b.*\bport\b"),
    "empty regions": ({**FLEET, "scrapeConfig": {"regions": None}}, r"scrapeConfig\b.*\bregions\b"),
    "empty automount": ({**FLEET, "serviceAccount": {"automountServiceAccountToken": None}}, r"\bautomountService"),
    "wrong key of an agent": ({"config": {"agents": [{"adress": "a"}]}}, r"adress"),
    "token in the ConfigMap": ({"config": {"agents": [{"address": "a", "token": "x"}]}}, r"\btoken\b"),
    "password in the ConfigMap": ({"config": {"defaults": {"http_auth": "a:b"}}}, r"\bhttp_auth\b"),
    "password in an address": ({"config": {"agents": [{"address": "https://a:b@c"}]}}, r"agents.0.address"),
    "empty allow": ({"config": {"discover": [{"address": "https://a", "allow": []}]}}, r"discover.0.allow"),
    "duration without a unit": ({"config": {"poll": {"interval": 15}}}, r"poll.interval.*string"),
    "unknown severity": (
        with_alerts(NomadExporterDown={"info": {}}),
        r'NomadExporterDown: unknown severity or key "info" \(known: critical, warning, enabled,',
    ),
    "unknown key of an alert": (
        with_alerts(NomadAclOff={"until": "5m"}),
        r'NomadAclOff: .* "until" \(known: .*\bfor\b',
    ),
    "unknown key of a severity": (with_alerts(NomadExporterDown={"critical": {"until": "5m"}}), r"critical.*\buntil\b"),
    "wrong duration of an alert": (with_alerts(NomadAclOff={"for": "5 minutes"}), r"NomadAclOff.for.* match"),
    "units in the wrong order": (with_alerts(NomadAclOff={"for": "30s1m"}), r"NomadAclOff.for.* match"),
    "our own label": (with_alerts(NomadAclOff={"labels": {"alert_source": ""}}), r"NomadAclOff: .* alert_source must"),
    "our own label of a severity": (
        with_alerts(NomadExporterDown={"critical": {"labels": {"nomad_fault": "a"}}}),
        r"NomadExporterDown: .* nomad_fault must",
    ),
    "one severity for all alerts": (with_labels({"severity": "info"}), r"alertLabels: the label severity must"),
    "our own label for all alerts": (with_labels({"nomad_fault": "a"}), r"alertLabels: the label nomad_fault must"),
    "wrong name of a label": (with_labels({"my-team": "a"}), r"alertLabels.*my-team"),
    "ephemeral pool": (with_ephemeral(pools=["spot"]), r"verdict.ephemeral_pools and config.verdict.ephemeral_classes"),
    "ephemeral class": (with_ephemeral(pools=[], classes=["a"]), r"ephemeralNodes must be removed"),
    "unknown kind of ephemeral nodes": (with_ephemeral(datacenters=["a"]), r"ephemeralNodes.*datacenters"),
    "Ingress without a host": ({**FLEET, "ingress": {"enabled": True}}, r"ingress.hosts must have at least one"),
    "template as a host": ({"ingress": {"hosts": [{"host": "{{ .a }}"}]}}, r"ingress.hosts.0.host"),
    "no region": ({**FLEET, "scrapeConfig": {"enabled": True, "regions": []}}, r"scrapeConfig.regions"),
    "wrong key of a monitor": ({"serviceMonitor": {"relabellings": []}}, r"\brelabellings\b"),
    "wrong key of a relabeling": ({"podMonitor": {"relabelings": [{"target_label": "a"}]}}, r"\btarget_label\b"),
    "wrong key of a host": ({"hostAliases": [{"ip": "10.0.0.1", "hostNames": ["a"]}]}, r"\bhostNames\b"),
    "wrong key of the DNS settings": ({"dnsConfig": {"search": ["a"]}}, r"\bsearch\b"),
    "wrong key of the budget": ({"podDisruptionBudget": {"minAvaliable": 1}}, r"\bminAvaliable\b"),
    "two limits of the budget": (
        {**FLEET, "podDisruptionBudget": {"minAvailable": 1, "maxUnavailable": 0}},
        r"either minAvailable or maxUnavailable \(got both\)",
    ),
    "two monitors": (
        {**FLEET, "serviceMonitor": {"enabled": True}, "podMonitor": {"enabled": True}},
        r"enable serviceMonitor or podMonitor, not both",
    ),
}


@each_helm
@pytest.mark.parametrize(("values", "message"), REFUSED.values(), ids=REFUSED)
def test_wrong_value_is_refused_by_name(program: str, values: dict[str, Any], message: str) -> None:
    refused = template(program, values)

    assert refused.returncode != 0
    assert re.search(message, refused.stderr.replace("/", "."))


@each_helm
def test_packaged_chart_has_only_the_rules_and_the_dashboards(program: str, tmp_path: Path) -> None:
    helm(program, "package", CHART, "--destination", tmp_path).check_returncode()
    [package] = tmp_path.iterdir()
    with tarfile.open(package) as archive:
        packed = {name.partition("/files/")[2] for name in archive.getnames() if "/files/" in name}
    originals = [
        *ROOT.glob("prometheus/*.rules.yml"),
        ROOT / "prometheus/alertmanager.yml",
        *ROOT.glob("grafana/*.json"),
    ]

    assert packed == {path.relative_to(ROOT).as_posix() for path in originals}, "add other files to .helmignore"


@each_helm
@pytest.mark.parametrize(("feature", "link"), [("prometheusRule", "files/prometheus"), ("dashboards", "files/grafana")])
def test_lost_link_is_refused_only_if_a_feature_needs_it(program: str, feature: str, link: str, tmp_path: Path) -> None:
    chart = tmp_path / CHART.name
    shutil.copytree(CHART, chart, ignore=shutil.ignore_patterns(Path(link).name))
    # Git writes this file if core.symlinks is false.
    (chart / link).write_text(str((CHART / link).readlink()))
    arguments = ("template", chart, "--set=configSecret=agents")

    assert helm(program, *arguments).returncode == 0
    assert f"symbolic link {link} was lost" in helm(program, *arguments, f"--set={feature}.enabled=true").stderr


@each_helm
def test_old_kubernetes_is_refused(program: str) -> None:
    assert "incompatible with Kubernetes v1.26" in template(program, FLEET, "--kube-version=1.26").stderr
    assert template(program, FLEET, "--kube-version=v1.29.3-eks-adc7111").returncode == 0


@pytest.mark.parametrize(
    ("config", "is_advised"),
    [
        ({"defaults": {"token_file": "a"}}, True),
        ({"defaults": {"token_file": "a", "jobs_token_file": "b"}}, False),
        ({"defaults": {"token_file": "a"}, "poll": {"jobs": False}}, False),
        ({}, False),
    ],
)
def test_notes_advise_a_jobs_token_beside_a_token(config: dict[str, Any], is_advised: bool) -> None:
    values = {"config": {"discover": [{"address": "https://10.0.0.1:4646"}], **config}}
    notes = helm("helm4", "install", "prod", CHART, "--dry-run=client", values=values).stdout

    assert ("no jobs_token_file" in notes) is is_advised


def test_notes_have_the_commands_for_this_release() -> None:
    values = {**FLEET, "service": {"port": 80}}
    notes = helm("helm4", "install", "prod", CHART, "--dry-run=client", "--namespace=nomad", values=values).stdout

    assert "helm test prod --namespace nomad --logs" in notes
    assert "kubectl port-forward --namespace nomad service/prod-nomad-exporter 9441:80" in notes


@pytest.mark.parametrize(("more", "is_warned"), [([], True), (["--web.probe-listen-address=:9442"], False)])
def test_notes_follow_the_web_settings(more: list[str], is_warned: bool) -> None:
    values = {**FLEET, "extraArgs": [f"--web.external-url={EXTERNAL}", "--web.config.file=/web.yml", *more]}
    notes = helm("helm4", "install", "prod", CHART, "--dry-run=client", values=values).stdout

    assert f"The status page is at {EXTERNAL}/." in notes
    assert ":9441/nomad/health/ready?agent=NAME" in notes
    assert ("the default probes fail" in notes) is is_warned


@pytest.mark.parametrize(
    ("values", "is_warned"),
    [(FLEET, True), (EVERYTHING, False), ({**FLEET, "global": {"imageRegistry": "mirror.example.org"}}, False)],
)
def test_notes_warn_of_an_image_without_a_registry(values: dict[str, Any], is_warned: bool) -> None:
    notes = helm("helm4", "install", "prod", CHART, "--dry-run=client", values=values).stdout

    assert ("image.repository names no registry" in notes) is is_warned


def test_packaged_chart_fits_into_a_release(tmp_path: Path) -> None:
    assert helm("helm4", "package", CHART, "--destination", tmp_path).returncode == 0
    [package] = tmp_path.iterdir()

    assert package.stat().st_size < 1024 * 1024


def test_notes_lead_to_a_script_in_the_package(tmp_path: Path) -> None:
    helm("helm4", "package", CHART, "--destination", tmp_path).check_returncode()
    [package] = tmp_path.iterdir()
    values = {**FLEET, "image": {"repository": "registry.example.org/exporter", "tag": "1"}}

    notes = helm("helm4", "install", "prod", package, "--dry-run=client", values=values).stdout

    [script] = re.findall(r"sh (\S+) .* registry.example.org/exporter:1\n", notes)
    with tarfile.open(package) as archive:
        assert script in archive.getnames()


def test_command_of_the_projects_readme_gets_the_exporter_scraped_and_its_rules_loaded():
    [flags] = re.findall(r"^helm install \S+ \S+ (.*?)```", (ROOT / "README.md").read_text(), re.DOTALL | re.MULTILINE)
    words = shlex.split(flags.replace("\\\n", ""))

    rendered = manifests(template("helm4", {}, *words).stdout)

    selected = {each["kind"] for each in rendered if "release" in each["metadata"].get("labels", {})}
    assert selected == {"ServiceMonitor", "PrometheusRule"}
