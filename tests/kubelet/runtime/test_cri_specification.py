"""What the cri runtime asks of its engine, and how it reads the end of a session."""

import json
from typing import Any

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import (
    Confinement,
    ContainerConfig,
    Device,
    HostPort,
    Mount,
    PidNamespaceMode,
    PodSharedSettings,
    Relabel,
    RuntimeHandler,
    SandboxConfig,
)

pytest.importorskip("google.protobuf")

from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri import user_namespaces
from orchestrator.kubelet.runtime.cri.containerd import (
    choose_cgroup_parent,
    find_missing_sandbox_image,
    manages_cgroups,
    supports_cdi,
)
from orchestrator.kubelet.runtime.cri.files import store_sandbox
from orchestrator.kubelet.runtime.cri.network import read_cni_folders
from orchestrator.kubelet.runtime.cri.runtime import describe_unready_conditions
from orchestrator.kubelet.runtime.cri.specification import (
    MASKED_PATHS,
    OWNER_LABEL,
    build_container_config,
    build_sandbox_config,
)
from orchestrator.kubelet.runtime.cri.streaming import parse_exit_status
from orchestrator.kubelet.runtime.cri.support import GROUPS_POLICY, support_for_features


def sandbox(**fields: Any) -> api.SandboxConfig:
    return build_sandbox_config("me", SandboxConfig("uid-1", "shop", "web", 2, **fields), "/logs")


def container(sandbox_request: api.SandboxConfig, target: str = "", **fields: Any) -> api.ContainerConfig:
    config = ContainerConfig("app", 3, "web:1", "sha256:abc", **fields)
    return build_container_config(sandbox_request, config, message_file="/m", seccomp_file="/s.json", target=target)


def test_a_container_gets_its_devices_and_the_policy_for_its_groups() -> None:
    request = container(sandbox(), devices=(Device("/dev/loop0", "/dev/data", "rw"),), only_these_groups=True)
    assert request.devices == [api.Device(container_path="/dev/data", host_path="/dev/loop0", permissions="rw")]
    assert request.linux.security_context.supplemental_groups_policy == api.STRICT
    assert container(sandbox()).linux.security_context.supplemental_groups_policy == api.MERGE


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        ('{"containerd": {"runtimes": {"runc": {"options": {"SystemdCgroup": false}}}}}', True),
        ('{"containerd": {"runtimes": {"runc": {"options": null}}}}', True),
        ('{"containerd": {"runtimes": {"runc": {"options": {"SystemdCgroup": true}}}}}', False),
        ("{}", False),
        ("", False),
    ],
)
def test_pods_are_limited_together_where_containerd_manages_control_groups(config: str, expected: bool) -> None:
    assert manages_cgroups({"config": config}) is expected
    support = support_for_features(groups_policy=expected, pod_limits=expected)
    assert (GROUPS_POLICY in support.refused, "resources.limits" in support.unenforced) == (not expected, not expected)


def test_a_sandbox_has_the_names_and_ports_of_its_pod() -> None:
    ports = (HostPort(8080, 80, "UDP", "192.0.2.1"),)
    names = {"hostname": "own", "domain": "db.example", "full_hostname": True}
    request = sandbox(labels={"app": "web", OWNER_LABEL: "forged"}, ports=ports, **names)
    assert (request.metadata.name, request.metadata.attempt, request.hostname) == ("web", 2, "own.db.example")
    assert (request.labels[OWNER_LABEL], request.labels["app"], request.labels["io.kubernetes.pod.uid"]) == (
        "me",
        "web",
        "uid-1",
    )
    [port] = request.port_mappings
    assert (port.protocol, port.container_port, port.host_port, port.host_ip) == (api.UDP, 80, 8080, "192.0.2.1")


def test_containers_share_the_namespaces_of_their_pod() -> None:
    shared = container(sandbox(host_network=True), sharing=PodSharedSettings(PidNamespaceMode.POD, host_ipc=True))
    spaces = shared.linux.security_context.namespace_options
    assert (spaces.network, spaces.pid, spaces.ipc) == (api.NODE, api.POD, api.NODE)
    debugger = container(sandbox(), target="c1").linux.security_context.namespace_options
    assert (debugger.network, debugger.pid, debugger.target_id) == (api.POD, api.TARGET, "c1")


def test_a_container_is_confined_unless_it_is_privileged() -> None:
    plain = container(sandbox()).linux.security_context
    assert (plain.seccomp.profile_type, tuple(plain.masked_paths)) == (api.Profile.RUNTIME_DEFAULT, MASKED_PATHS)
    assert not plain.HasField("apparmor")
    own = container(sandbox(), confinement=Confinement("{}", "mine", ("level:s0:c1",), unmasked_proc=True))
    security = own.linux.security_context
    assert (security.seccomp.localhost_ref, security.apparmor.localhost_ref) == ("/s.json", "mine")
    assert (security.selinux_options.level, list(security.masked_paths)) == ("s0:c1", [])
    free = container(sandbox(), privileged=True).linux.security_context
    assert (free.seccomp.profile_type, list(free.masked_paths)) == (api.Profile.UNCONFINED, [])


def test_mounts_and_the_file_of_the_termination_message() -> None:
    request = container(sandbox(), mounts=(Mount("/a", "/b", True, "rslave"),), termination_message_path="/end")
    assert [(mount.host_path, mount.container_path, mount.readonly, mount.propagation) for mount in request.mounts] == [
        ("/a", "/b", True, api.HOST_TO_CONTAINER),
        ("/m", "/end", False, api.PRIVATE),
    ]


def test_the_end_of_a_session_has_the_exit_status() -> None:
    assert parse_exit_status(b'{"status": "Success"}') == 0
    causes = [{"reason": "ExitCode", "message": "7"}]
    failed = {"status": "Failure", "reason": "NonZeroExitCode", "details": {"causes": causes}}
    assert parse_exit_status(json.dumps(failed).encode()) == 7
    with pytest.raises(RuntimeFailure, match="no such program"):
        parse_exit_status(b'{"status": "Failure", "message": "no such program"}')
    with pytest.raises(RuntimeFailure, match="without a result"):
        parse_exit_status(b"")


@pytest.mark.parametrize(("handler", "parent"), [("", "/podium.slice"), ("plain", ""), ("kata", ""), ("unknown", "")])
def test_a_handler_with_the_systemd_driver_gets_a_slice_as_parent(handler: str, parent: str) -> None:
    runtimes = {
        "runc": {"options": {"SystemdCgroup": True}},
        "plain": {"options": {"SystemdCgroup": False}},
        "kata": {"options": None},
    }
    config = json.dumps({"containerd": {"defaultRuntimeName": "runc", "runtimes": runtimes}})
    assert choose_cgroup_parent({"config": config}, handler) == parent
    assert choose_cgroup_parent({}, handler) == ""


def test_only_the_required_conditions_make_a_runtime_unready() -> None:
    status = api.Status()
    status.status.conditions.add(type="ContainerdHasNoDeprecationWarnings", status=False, message="old")
    assert describe_unready_conditions(status) == ""
    status.status.conditions.add(type="NetworkReady", status=False, message="no CNI")
    assert describe_unready_conditions(status) == "NetworkReady is false: no CNI"


def test_the_plugin_directories_of_containerd_2_are_read() -> None:
    config = json.dumps({"cni": {"binDir": "", "binDirs": ["/a", "/b"]}})
    assert list(map(str, read_cni_folders({"config": config}).programs)) == ["/a", "/b"]


def test_the_image_of_sandboxes_is_read_from_the_error() -> None:
    error = 'failed to start sandbox "1a": failed to get sandbox image "k8s.example/pause:3": failed to pull image'
    assert find_missing_sandbox_image(error) == "k8s.example/pause:3"
    assert find_missing_sandbox_image('failed to setup network for sandbox "1a"') == ""


def test_selinux_options_reach_the_sandbox_and_private_volumes_are_relabelled() -> None:
    pod = sandbox(selinux=("level:s0:c1,c2",))
    assert pod.linux.security_context.selinux_options.level == "s0:c1,c2"
    request = container(pod, mounts=tuple(Mount("/v", f"/{relabel}", relabel=relabel) for relabel in Relabel))
    assert [mount.container_path for mount in request.mounts if mount.selinux_relabel] == [
        "/private",
        "/dev/termination-log",
    ]


@pytest.mark.parametrize(
    ("version", "enabled", "expected"),
    [("1.6.20~ds1", None, False), ("v1.7.24", False, False), ("v1.7.24", True, True), ("2.2.0", None, True)],
)
def test_cdi_needs_a_containerd_that_has_it_enabled(version, enabled, expected):
    assert supports_cdi(version, {"config": json.dumps({"enableCDI": enabled})}) is expected


def test_only_the_features_that_the_runtime_lacks_are_refused():
    handlers = [RuntimeHandler(recursive_read_only_mounts=True)]
    refused = support_for_features(groups_policy=True, pod_limits=True, cdi=True, handlers=handlers).refused
    assert refused.keys().isdisjoint({"resourceClaims", "containers.volumeMounts.recursiveReadOnly"})
    assert "containerd 2" in refused["hostUsers"]


@pytest.mark.parametrize("is_possible", [False, True])
def test_a_mount_is_recursively_read_only_if_possible(is_possible):
    config = ContainerConfig("app", 0, "i", "i", mounts=(Mount("/a", "/a", True, recursive_read_only="IfPossible"),))
    request = build_container_config(
        sandbox(), config, message_file="/m", seccomp_file="", target="", recursive_mounts=is_possible
    )
    assert [mount.recursive_read_only for mount in request.mounts] == [is_possible, False]


def test_a_handler_without_recursive_mounts_refuses_a_mount_that_needs_them():
    with pytest.raises(RuntimeFailure, match="not supported by the runtime"):
        container(sandbox(), mounts=(Mount("/a", "/a", True, recursive_read_only="Enabled"),))


def test_each_pod_keeps_its_own_user_ids_for_its_containers_and_mounts(tmp_path, monkeypatch):
    monkeypatch.setattr(user_namespaces, "FIRST_IDS", user_namespaces.FIRST_IDS[:2])
    first_ids = []
    for uid in ("a", "b", "a"):
        users, config = user_namespaces.allocate_user_namespace(tmp_path, uid), sandbox()
        config.linux.security_context.namespace_options.userns_options.CopyFrom(users)
        store_sandbox(tmp_path / uid, config)
        assert container(config).linux.security_context.namespace_options.userns_options == users
        first_ids.append(container(config).mounts[0].uid_mappings[0].host_id)
    assert first_ids[0] == first_ids[2] != first_ids[1]
    with pytest.raises(RuntimeFailure, match="empty slot"):
        user_namespaces.allocate_user_namespace(tmp_path, "c")


def test_a_pod_that_uses_the_resolver_of_its_node_has_no_dns_configuration() -> None:
    assert not sandbox().HasField("dns_config")
    assert list(sandbox(dns_options=("ndots:2",)).dns_config.options) == ["ndots:2"]
