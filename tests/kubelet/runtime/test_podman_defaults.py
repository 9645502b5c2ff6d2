"""The requests for Podman. ``tests/e2e/test_setups.py`` checks their effect."""

import pytest

from orchestrator.kubelet.runtime.docker.podman_defaults import override_defaults
from orchestrator.kubelet.runtime.docker.specification import JoinedNamespaces, build_container_spec
from orchestrator.kubelet.runtime.runtime import ContainerConfig, Mount, SandboxConfig

SANDBOX = {"Id": "sandbox", "HostConfig": {"NetworkMode": "bridge"}, "Config": {"Hostname": "web"}}


def build_spec(image, **fields):
    config = ContainerConfig("main", 0, "web", "sha256:1", **fields)
    spec = build_container_spec("owner", SandboxConfig("u", "n", "web", 0), config, JoinedNamespaces("sandbox"), "/m")
    override_defaults(spec, config, SANDBOX, image)
    return spec


@pytest.mark.parametrize(
    ("image", "fields", "is_added"),
    [
        ({"User": "nginx"}, {"user": 0, "group": 5}, True),
        ({"User": "nginx"}, {}, False),
        ({"User": "101:0"}, {}, False),
        ({}, {"drop_capabilities": ("all",)}, False),
        ({}, {"drop_capabilities": ("cap_net_raw",)}, False),
    ],
)
def test_only_root_gets_the_default_capabilities_that_it_has_not_dropped(image, fields, is_added):
    assert ("NET_RAW" in build_spec(image, **fields)["HostConfig"]["CapAdd"]) is is_added


def test_volumes_of_the_pod_and_the_image_stay_writable_in_a_read_only_container():
    spec = build_spec({"Volumes": {"/tmp/": {}}}, read_only_root=True, mounts=(Mount("/volume", "/var"),))
    assert spec["HostConfig"]["Tmpfs"] == {"/run": "ro"}


def test_the_variables_of_the_pod_override_those_of_the_image():
    spec = build_spec({"Env": ["PATH=/app", "MODE=image", "TOKEN"]}, env=(("MODE", "pod"),))
    assert dict(entry.split("=") for entry in spec["Env"]) == {"PATH": "/app", "HOSTNAME": "web", "MODE": "pod"}
