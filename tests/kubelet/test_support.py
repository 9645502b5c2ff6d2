"""What each runtime says about every field of a pod spec."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from orchestrator.api.schema import Type, load_schema
from orchestrator.kubelet.runtime.cri.support import SUPPORT as CRI
from orchestrator.kubelet.runtime.docker.support import SUPPORT as DOCKER
from orchestrator.kubelet.runtime.docker.support import supports_cdi
from orchestrator.kubelet.runtime.process.support import SUPPORT as PROCESS
from orchestrator.kubelet.runtime.process.support import SUPPORT_WITHOUT_NETWORK, select_support
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.support import (
    CONTAINER_GROUPS,
    RUNTIME_INDEPENDENT_FIELDS,
    RuntimeSupport,
    unenforced_fields,
    unsupported_fields,
)

RESOURCES = ("cpu", "memory", "ephemeral-storage")
"""Other resources keep a pod from nodes that do not have them."""
REAL_RUNTIME_SUPPORT = {
    "docker": DOCKER,
    "cri": CRI,
    "process": PROCESS,
    "process without network": SUPPORT_WITHOUT_NETWORK,
}
MANUAL = Path(__file__).parents[2] / "docs/reference/pod-fields.md"


def walk_leaf_paths(kind: Type, path: str) -> Iterator[str]:
    if path.endswith("resources.limits"):
        yield from (f"{path}.{name}" for name in RESOURCES)
    elif kind.kind == "list" and kind.items is not None:
        yield from walk_leaf_paths(kind.items, path)
    elif kind.fields and path != "volumes":
        for name, field in kind.fields.items():
            yield from walk_leaf_paths(field.type, f"{path}.{name}" if path else name)
    else:
        yield path


def list_pod_spec_fields() -> set[str]:
    """All fields of a pod spec in Kubernetes' schema; ``containers`` stands for all three kinds."""
    spec = load_schema().type("", "v1", "Pod").fields["spec"].type
    paths = walk_leaf_paths(spec, "")
    return {
        f"containers{path[len(group) :]}" if (group := path.partition(".")[0]) in CONTAINER_GROUPS else path
        for path in paths
    }


def count_declarations(path: str, prefixes: Any) -> int:
    return sum(path == prefix or path.startswith(f"{prefix}.") for prefix in prefixes)


@pytest.mark.parametrize("support", REAL_RUNTIME_SUPPORT.values(), ids=REAL_RUNTIME_SUPPORT)
def test_every_field_of_the_schema_is_declared_once(support: RuntimeSupport) -> None:
    excepted = (*support.refused, *support.unenforced)
    declarations = (
        *RUNTIME_INDEPENDENT_FIELDS,
        *(path for path in support.supported if path not in excepted),
        *excepted,
    )
    fields = list_pod_spec_fields()
    assert len(fields) > 250
    assert {path for path in fields if count_declarations(path, declarations) != 1} == set()
    assert {
        prefix for prefix in declarations if not any(count_declarations(path, (prefix,)) for path in fields)
    } == set()


def test_the_simulated_runtime_supports_every_field() -> None:
    assert (SimulatedRuntime.support.refused, SimulatedRuntime.support.unenforced) == ({}, {})
    assert SimulatedRuntime.support.supported == ("",)


@pytest.mark.parametrize("name", ["docker", "cri", "process"])
def test_what_a_runtime_cannot_do_is_in_the_manual(name: str) -> None:
    text = MANUAL.read_text()
    section = text[text.index(f"## Fields that the {name} runtime") :].split("\n##")[0]
    section += text[text.index("## Fields that no real runtime") :].split("\n##")[0]
    fields = (*REAL_RUNTIME_SUPPORT[name].refused, *REAL_RUNTIME_SUPPORT[name].unenforced)
    assert [path for path in fields if f"`{path}`" not in section] == []


def spec(security: dict[str, Any] | None = None, **fields: Any) -> dict[str, Any]:
    return {"containers": [{"name": "a"}, {"name": "b", "securityContext": security or {}}], **fields}


def test_an_error_names_the_unsupported_field_and_the_reason() -> None:
    assert unsupported_fields(spec(hostUsers=False), DOCKER) == [
        "spec.hostUsers: Docker has no user namespaces for single pods"
    ]
    debugger = [{"name": "d", "volumeMounts": [{"name": "v", "mountPath": "/v", "recursiveReadOnly": "Enabled"}]}]
    assert unsupported_fields(spec(ephemeralContainers=debugger), DOCKER) == [
        "spec.ephemeralContainers.volumeMounts.recursiveReadOnly: Docker mounts below a read-only mount stay writable"
    ]


@pytest.mark.parametrize(
    "fields",
    [
        {"hostUsers": True},
        {"os": {"name": "linux"}},
        {"resourceClaims": []},
        {"securityContext": {"windowsOptions": {"runAsUserName": "a"}}},
        {"initContainers": [{"securityContext": {"windowsOptions": {"hostProcess": True}}}]},
        {"securityContext": {"supplementalGroupsPolicy": "Merge", "seccompProfile": {"type": "Unconfined"}}},
    ],
)
def test_values_that_ask_for_nothing_are_fine(fields: dict[str, Any]) -> None:
    for support in REAL_RUNTIME_SUPPORT.values():
        assert unsupported_fields(spec(**fields), support) == unenforced_fields(spec(**fields), support) == []


def test_a_read_only_root_is_refused_only_where_processes_cannot_be_confined() -> None:
    pod, confined = spec({"readOnlyRootFilesystem": True}), select_support(own_network=False, confined=True)
    [problem] = unsupported_fields(pod, PROCESS)
    assert problem.startswith("spec.containers.securityContext.readOnlyRootFilesystem: ")
    assert unsupported_fields(pod, confined) == unenforced_fields(pod, confined) == []


@pytest.mark.parametrize("field", ["seccompProfile", "appArmorProfile"])
def test_processes_do_not_run_without_the_security_profile_that_they_name(field):
    named, default = {field: {"type": "Localhost", "localhostProfile": "mine"}}, {field: {"type": "RuntimeDefault"}}
    for pod in spec(named), spec(securityContext=named):
        [problem] = unsupported_fields(pod, PROCESS)
        assert field in problem
        assert unsupported_fields(pod, DOCKER) == []
    assert unsupported_fields(spec(default, securityContext=default), PROCESS) == []


def test_the_token_that_every_pod_gets_is_not_reported() -> None:
    mounts = [{"name": "kube-api-access-x1y2z", "mountPath": "/var/run/secrets", "readOnly": True}]
    assert unenforced_fields({"containers": [{"name": "a", "volumeMounts": mounts}]}, PROCESS) == []


@pytest.mark.parametrize(
    ("info", "expected"),
    [
        ({"ServerVersion": "26.1.5", "CDISpecDirs": []}, False),
        ({"ServerVersion": "26.1.5", "CDISpecDirs": ["/etc/cdi"]}, True),
        ({"ServerVersion": "5.3.2", "BuildahVersion": "1.38.1"}, False),
        ({"ServerVersion": "5.4.0", "BuildahVersion": "1.39.0"}, True),
    ],
)
def test_cdi_depends_on_the_settings_of_docker_and_the_version_of_podman(info, expected):
    assert supports_cdi(info) is expected
