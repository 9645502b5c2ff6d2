"""The requests that create containers in the Docker engine."""

import pytest

from orchestrator.kubelet.runtime.runtime import (
    Confinement,
    HostPort,
    Mount,
    PidNamespaceMode,
    PodSharedSettings,
    Relabel,
)
from tests.kubelet.runtime.builders import container, sandbox


def test_host_ports_are_published_by_the_sandbox() -> None:
    spec = sandbox(ports=(HostPort(8080, 80), HostPort(8081, 80, "TCP", "127.0.0.1"), HostPort(53, 53, "UDP")))
    assert spec["ExposedPorts"] == {"80/tcp": {}, "53/udp": {}}
    assert spec["HostConfig"]["PortBindings"] == {
        "80/tcp": [{"HostIp": "", "HostPort": "8080"}, {"HostIp": "127.0.0.1", "HostPort": "8081"}],
        "53/udp": [{"HostIp": "", "HostPort": "53"}],
    }


def test_dns_options_are_set_without_servers() -> None:
    assert sandbox(dns_options=("timeout:7",))["HostConfig"]["DnsOptions"] == ["timeout:7"]
    assert sandbox(dns_servers=("10.96.0.10",), host_network=True)["HostConfig"]["Dns"] == ["10.96.0.10"]


@pytest.mark.parametrize(
    ("sharing", "target", "processes", "ipc"),
    [
        (PodSharedSettings(), "", "", "container:S"),
        (PodSharedSettings(), "T", "container:T", "container:S"),
        (PodSharedSettings(PidNamespaceMode.POD), "T", "container:S", "container:S"),
        (PodSharedSettings(PidNamespaceMode.NODE, host_ipc=True), "", "host", "host"),
    ],
)
def test_a_container_joins_namespaces(sharing: PodSharedSettings, target: str, processes: str, ipc: str) -> None:
    host = container(target=target, sharing=sharing)["HostConfig"]
    assert (host["PidMode"], host["IpcMode"], host["NetworkMode"]) == (processes, ipc, "container:S")


def test_the_handler_of_the_runtime_class_runs_sandbox_and_containers() -> None:
    assert sandbox(sharing=PodSharedSettings(handler="kata"))["HostConfig"]["Runtime"] == "kata"
    assert container(sharing=PodSharedSettings(handler="kata"))["HostConfig"]["Runtime"] == "kata"
    assert "Runtime" not in sandbox()["HostConfig"]


@pytest.mark.parametrize(
    ("user", "group", "image_user", "expected"),
    [
        (None, None, "app", None),
        (1000, None, "app", "1000"),
        (1000, 2000, "app", "1000:2000"),
        (None, 2000, "app:app", "app:2000"),
        (None, 2000, "", "0:2000"),
    ],
)
def test_a_group_without_user_keeps_the_user_of_the_image(
    user: int | None, group: int | None, image_user: str, expected: str | None
) -> None:
    assert container(image_user, user=user, group=group).get("User") == expected


def test_security_profiles_become_options() -> None:
    profiles = Confinement("unconfined", "mine", ("type:spc_t",), unmasked_proc=True)
    host = container(confinement=profiles, no_new_privileges=True)["HostConfig"]
    options = ["no-new-privileges", "seccomp=unconfined", "apparmor=mine", "label=type:spc_t"]
    assert (host["SecurityOpt"], host["MaskedPaths"], host["ReadonlyPaths"]) == (options, [], [])
    assert "SecurityOpt" not in container()["HostConfig"]


def test_the_health_check_of_an_image_is_disabled() -> None:
    assert container()["Healthcheck"] == {"Test": ["NONE"]}


def test_a_memory_limit_is_raised_to_the_minimum_of_the_engine() -> None:
    host = container(memory_bytes=4 << 20)["HostConfig"]
    assert (host["Memory"], host["MemorySwap"]) == (6 << 20, (6 << 20) + 1)
    assert "Memory" not in container()["HostConfig"]


def test_a_memory_limit_with_which_no_container_starts_is_not_raised() -> None:
    assert container(memory_bytes=1)["HostConfig"]["Memory"] == 1


def test_paths_with_a_colon_do_not_become_binds() -> None:
    host = container(mounts=(Mount("/v", "/a:b", read_only=True), Mount("/c:d", "/e")))["HostConfig"]
    mounts = [(mount["Source"], mount["Target"], mount["ReadOnly"]) for mount in host["Mounts"]]
    assert mounts == [("/v", "/a:b", True), ("/c:d", "/e", False)]
    assert host["Binds"] == ["/message:/dev/termination-log:Z"]


def test_volumes_are_relabelled_for_selinux() -> None:
    mounts = (
        Mount("/h", "/h"),
        Mount("/p", "/p", True, relabel=Relabel.PRIVATE),
        Mount("/s", "/s", relabel=Relabel.SHARED),
    )
    assert container(mounts=mounts)["HostConfig"]["Binds"][:3] == ["/h:/h", "/p:/p:ro,Z", "/s:/s:z"]
    assert sandbox(selinux=("level:s0:c1,c2",))["HostConfig"]["SecurityOpt"] == ["label=level:s0:c1,c2"]
