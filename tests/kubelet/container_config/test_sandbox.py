"""The configuration of sandboxes."""

from typing import Any

import pytest

from orchestrator.apimachinery.encoded import encode
from orchestrator.kubelet.admission import check_admission
from orchestrator.kubelet.container_config.resolver import ResolverConfig
from orchestrator.kubelet.container_config.sandbox import build_sandbox_config, explain_unreachable_ports
from orchestrator.kubelet.pods.observed import TerminationVerdict
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import HostPort, PidNamespaceMode, PodSharedSettings, SandboxConfig
from tests.kubelet.pod_builders import NOW, container, manifest, view


def make_config(*containers: dict[str, Any], name: str = "web", **spec: Any) -> SandboxConfig:
    obj = manifest(*containers, name=name, **spec)
    shared: dict[str, Any] = {"attempt": 0, "cluster_domain": "cluster.local", "handler": "kata"}
    return build_sandbox_config(view(obj), obj["spec"], ResolverConfig(), addresses=("10.0.0.1", "127.0.0.1"), **shared)


def test_the_subdomain_gives_the_domain() -> None:
    config = make_config(hostname="one", subdomain="db")
    assert (config.hostname, config.domain, config.kernel_hostname) == ("one", "db.default.svc.cluster.local", "one")
    full = make_config(hostname="one", subdomain="db", setHostnameAsFQDN=True)
    assert full.kernel_hostname == "one.db.default.svc.cluster.local"


def test_a_long_name_is_cut_and_never_ends_with_a_separator() -> None:
    assert make_config(name="a" * 62 + "-bc").hostname == "a" * 62


def test_a_full_host_name_that_is_too_long_is_refused() -> None:
    with pytest.raises(RuntimeFailure, match="expected a full host name of at most 64 characters"):
        make_config(hostname="a" * 40, subdomain="db", setHostnameAsFQDN=True)


@pytest.mark.parametrize("address", ["localhost", "../a", "a" * 300])
def test_a_host_ip_that_is_no_address_is_refused(address: str) -> None:
    with pytest.raises(RuntimeFailure, match="expected an IP address as hostIP"):
        make_config(container(ports=[{"containerPort": 80, "hostPort": 80, "hostIP": address}]))


def test_an_override_replaces_name_and_domain() -> None:
    config = make_config(hostnameOverride="other.example", hostname="one", subdomain="db")
    assert (config.hostname, config.domain) == ("other.example", "")


@pytest.mark.parametrize(
    ("spec", "sharing"),
    [
        ({}, PodSharedSettings(PidNamespaceMode.CONTAINER, False, "kata")),
        ({"shareProcessNamespace": True}, PodSharedSettings(PidNamespaceMode.POD, False, "kata")),
        ({"hostPID": True, "hostIPC": True}, PodSharedSettings(PidNamespaceMode.NODE, True, "kata")),
    ],
)
def test_it_says_which_namespaces_are_shared(spec: dict[str, Any], sharing: PodSharedSettings) -> None:
    assert make_config(**spec).sharing == sharing


def test_sysctls_may_be_written_with_slashes() -> None:
    security = {"sysctls": [{"name": "net/ipv4/tcp_syncookies", "value": "1"}]}
    assert make_config(securityContext=security).sysctls == {"net.ipv4.tcp_syncookies": "1"}


def test_host_ports_are_those_of_main_containers_and_sidecars() -> None:
    ports = [{"containerPort": 80, "hostPort": 8080, "hostIP": "127.0.0.1"}, {"containerPort": 81}]
    sidecar = container("s", restartPolicy="Always", ports=[{"containerPort": 53, "hostPort": 53, "protocol": "UDP"}])
    init = container("i", ports=[{"containerPort": 1, "hostPort": 1}])
    config = make_config(container(ports=ports), initContainers=[sidecar, init])
    on_the_node = (HostPort(53, 53, "UDP", "10.0.0.1"), HostPort(53, 53, "UDP", "127.0.0.1"))
    assert config.ports == (HostPort(8080, 80, "TCP", "127.0.0.1"), *on_the_node)
    assert make_config(container(ports=ports), hostNetwork=True).ports == ()


def test_the_kernel_takes_host_ports_to_pods_within_an_ip_family() -> None:
    ports = [HostPort(80, 80, "TCP", address) for address in ("127.0.0.1", "::", "::1")]
    text = "Nothing answers at host port [::]:80, because the pod has no IPv6 address"
    loopback = "Nothing answers at host port [::1]:80, because the kernel forwards nothing that is sent to ::1"
    assert list(explain_unreachable_ports(ports, ["10.0.0.1"])) == [text, loopback]
    assert list(explain_unreachable_ports(ports, ["10.0.0.1", "fd00::1"])) == [loopback]


@pytest.mark.parametrize(("name", "refused"), [("net/ipv4/tcp_syncookies", False), ("net.core.somaxconn", True)])
def test_a_pod_with_an_unsafe_sysctl_is_refused(name: str, refused: bool) -> None:
    obj = encode(manifest(securityContext={"sysctls": [{"name": name, "value": "1"}]}))
    verdict = check_admission(PodState(obj.metadata, obj.status, obj.rest, 1, NOW), {})
    expected = TerminationVerdict("SysctlForbidden", f'Pod was rejected: forbidden sysctl: "{name}" not allowlisted')
    assert verdict == (expected if refused else None)
