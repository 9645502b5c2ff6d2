"""Docker engines whose settings or containers a user has changed."""

import pytest

from orchestrator.cluster.nodes.engine_advice import check_cgroup_controllers
from orchestrator.kubelet.runtime.docker.engine import (
    ICC_OPTION,
    EngineSettings,
    find_missing_controllers,
    parse_engine_settings,
)
from orchestrator.kubelet.runtime.docker.parsing import parse_sandbox
from tests.kubelet.runtime.builders import container, sandbox


def test_pods_ignore_the_default_init_and_log_driver_of_the_engine() -> None:
    for spec in (sandbox(), container()):
        assert spec["HostConfig"]["Init"] is False
        assert spec["HostConfig"]["LogConfig"]["Type"] == "json-file"


@pytest.mark.parametrize(
    ("network", "connects_pods"),
    [
        ({"Name": "bridge", "Options": {ICC_OPTION: "true"}}, True),
        ({"Name": "podman", "Options": None}, True),
        ({"Name": "bridge", "Options": {ICC_OPTION: "false"}}, False),
        ({"Name": "host", "Options": {}}, False),
    ],
)
def test_the_default_network_must_exist_and_allow_traffic_between_containers(network, connects_pods) -> None:
    assert parse_engine_settings({}, [network]) == EngineSettings(connects_pods, remaps_users=False)


def test_remapped_users_are_detected() -> None:
    assert parse_engine_settings({"SecurityOptions": ["name=seccomp,profile=default", "name=userns"]}, []).remaps_users


@pytest.mark.parametrize(("finished_at", "ready"), [("0001-01-01T00:00:00Z", True), ("2026-01-01T00:05:00Z", False)])
def test_a_restarted_sandbox_is_not_ready(finished_at, ready) -> None:
    inspected = {
        "Id": "id",
        "Created": "2026-01-01T00:00:00Z",
        "Config": sandbox(),
        "State": {"Running": True, "FinishedAt": finished_at},
    }
    assert parse_sandbox(inspected).ready is ready


@pytest.mark.parametrize(
    ("version", "delegated", "text"),
    [
        ("1", ["cpu", "memory"], "for CPU and memory, so those limits are not enforced, and pods have no metrics"),
        ("2", ["memory", "pids"], "for CPU, so those limits are not enforced."),
        ("2", ["cpu", "memory"], ""),
    ],
)
def test_a_rootless_engine_without_cgroups_gets_a_warning(version, delegated, text):
    info = {"Rootless": True, "BuildahVersion": "1", "CgroupVersion": version, "CgroupDriver": "systemd"}
    warning = check_cgroup_controllers(find_missing_controllers(info, {"cgroupControllers": delegated}))
    assert text in warning.format_line() if text else warning is None
