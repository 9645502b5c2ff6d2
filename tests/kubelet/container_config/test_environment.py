"""The environment variables of a container, and the downward API."""

import base64
from typing import Any

import pytest

from orchestrator.kubelet.container_config.downward import PodPlacement, resolve_field_ref, resolve_resource_field_ref
from orchestrator.kubelet.container_config.environment import (
    MAX_EXPANDED_CHARACTERS,
    build_environment,
    expand_arguments,
    expand_references,
    service_variables,
)
from orchestrator.kubelet.node.objects import NodeConfig, pod_placement
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import MachineInfo
from tests.kubelet.pod_builders import SANDBOX, UID, container, pod

PLACEMENT = PodPlacement("node-1", "192.0.2.1", "127.64.0.1", 4000, 8 * 1024**3)
CONFIG = {"data": {"color": "red", "a-b.c": "x"}, "binaryData": {"raw": "AA=="}}
SECRET = {"data": {"key": base64.b64encode(b"hidden").decode()}}


def build_env(sources: dict[tuple[str, str], Any] | None = None, **fields: Any) -> dict[str, str]:
    app = container(**fields)
    return build_environment(pod(app), app, sources or {}, [], PLACEMENT)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("$(A)", "1"),
        ("$(A)-$(B)", "1-$(B)"),
        ("$$(A)", "$(A)"),
        ("$$$(A)", "$1"),
        ("$A", "$A"),
        ("$(A", "$(A"),
    ],
)
def test_references_are_expanded_as_kubernetes_does(text: str, expected: str) -> None:
    assert expand_references(text, {"A": "1"}) == expected


def test_a_variable_sees_those_before_it() -> None:
    variables = [{"name": "A", "value": "1"}, {"name": "B", "value": "$(A)$(C)"}, {"name": "C", "value": "3"}]
    assert build_env(env=variables) == {"A": "1", "B": "1$(C)", "C": "3"}


def test_env_from_takes_all_keys_with_its_prefix() -> None:
    sources = [{"prefix": "1-", "configMapRef": {"name": "c"}}, {"secretRef": {"name": "s"}}]
    objects = {("configmap", "c"): CONFIG, ("secret", "s"): SECRET}
    assert build_env(objects, envFrom=sources) == {"1-a-b.c": "x", "1-color": "red", "key": "hidden"}


def test_a_missing_key_is_a_config_error_unless_it_is_optional() -> None:
    reference = {"name": "c", "key": "size"}
    variables = [{"name": "A", "valueFrom": {"configMapKeyRef": reference}}]
    with pytest.raises(RuntimeFailure, match="couldn't find key size in ConfigMap default/c"):
        build_env({("configmap", "c"): CONFIG}, env=variables)
    reference["optional"] = True  # type: ignore[assignment]
    assert build_env({("configmap", "c"): CONFIG}, env=variables) == {}


def test_the_error_for_a_missing_secret_has_its_name() -> None:
    variables = [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "s", "key": "key"}}}]
    with pytest.raises(RuntimeFailure) as failure:
        build_env({("secret", "s"): None}, env=variables)
    assert (failure.value.reason, failure.value.message) == ("CreateContainerConfigError", 'secret "s" not found')


def test_field_references_give_names_and_addresses() -> None:
    web = pod()
    paths = ("metadata.name", "metadata.uid", "status.podIP", "status.hostIP", "spec.nodeName")
    assert [resolve_field_ref(web, path, PLACEMENT) for path in paths] == [
        "web",
        UID,
        "127.64.0.1",
        "192.0.2.1",
        "node-1",
    ]


def test_a_pod_on_the_host_network_has_the_address_of_its_node() -> None:
    config, machine = NodeConfig("node-1", address="192.0.2.1"), MachineInfo(1000, 1 << 30, 1 << 30, "docker")
    assert pod_placement(config, machine, pod(), SANDBOX).pod_ip == SANDBOX.ip
    assert pod_placement(config, machine, pod(hostNetwork=True), SANDBOX).pod_ip == "192.0.2.1"


def test_resources_are_divided_and_rounded_up() -> None:
    web = pod(container(resources={"limits": {"cpu": "1500m"}, "requests": {"memory": "32Mi"}}))
    assert resolve_resource_field_ref(web, {"resource": "limits.cpu"}, "app", PLACEMENT) == "2"
    assert resolve_resource_field_ref(web, {"resource": "limits.cpu", "divisor": "1m"}, "app", PLACEMENT) == "1500"
    assert resolve_resource_field_ref(web, {"resource": "requests.memory"}, "app", PLACEMENT) == str(32 * 1024**2)
    assert resolve_resource_field_ref(web, {"resource": "limits.memory"}, "app", PLACEMENT) == str(8 * 1024**3)


def test_services_with_a_cluster_ip_have_variables() -> None:
    web = {"metadata": {"name": "my-web"}, "spec": {"clusterIP": "10.0.0.9", "ports": [{"port": 80, "name": "http"}]}}
    headless = {"metadata": {"name": "none"}, "spec": {"clusterIP": "None", "ports": [{"port": 80}]}}
    values = service_variables([web, headless], "default")
    assert values["MY_WEB_SERVICE_HOST"] == "10.0.0.9"
    assert values["MY_WEB_SERVICE_PORT_HTTP"] == "80"
    assert values["MY_WEB_PORT_80_TCP"] == "tcp://10.0.0.9:80"
    assert not any(name.startswith("NONE") for name in values)


def test_the_size_of_the_environment_is_limited() -> None:
    half = {"name": "A", "value": "x" * (MAX_EXPANDED_CHARACTERS // 2 - 1)}
    assert build_env(env=[half, {"name": "B", "value": "$(A)"}])["B"] == half["value"]
    with pytest.raises(RuntimeFailure, match="environment would have more than"):
        build_env(env=[half, {"name": "B", "value": "$(A)x"}])


def test_the_size_of_the_arguments_is_limited() -> None:
    values = {"A": "x" * (MAX_EXPANDED_CHARACTERS // 2)}
    assert expand_arguments(["$(A)", "$(A)"], values) == (values["A"], values["A"])
    with pytest.raises(RuntimeFailure, match="arguments would have more than"):
        expand_arguments(["$(A)", "$(A)", "x"], values)


@pytest.mark.parametrize(
    "fields",
    [
        {"env": [{"name": "A", "value": "x"}, *[{"name": "A", "value": "$(A)$(A)"}] * 24]},
        {"env": [{"name": "A", "valueFrom": {"configMapKeyRef": {"name": "large", "key": "key"}}}] * 7},
        {"envFrom": [{"prefix": prefix, "configMapRef": {"name": "large"}} for prefix in "ABCDEFG"]},
    ],
    ids=["references", "keys", "prefixes"],
)
def test_a_small_spec_cannot_multiply_a_value_without_limit(fields: dict[str, Any]) -> None:
    with pytest.raises(RuntimeFailure, match="environment would have more than"):
        build_env({("configmap", "large"): {"data": {"key": "x" * 1_000_000}}}, **fields)


def test_a_reference_to_a_key_decodes_no_other_key() -> None:
    secret = {"data": {**SECRET["data"], "undecodable": "A"}}
    variable = {"name": "A", "valueFrom": {"secretKeyRef": {"name": "login", "key": "key"}}}
    assert build_env({("secret", "login"): secret}, env=[variable]) == {"A": "hidden"}
