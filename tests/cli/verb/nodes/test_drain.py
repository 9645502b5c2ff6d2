from argparse import Namespace
from typing import Any

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.nodes.drain import select_pods_to_evict


def make_options(**overrides: bool) -> Namespace:
    return Namespace(**{"force": False, "ignore_daemonsets": False, "delete_emptydir_data": False, **overrides})


def pod(name: str, owner: str = "", phase: str = "Running", **spec: Any) -> dict[str, Any]:
    owners = [{"kind": owner, "name": "o", "controller": True}] if owner else []
    return {"metadata": {"name": name, "ownerReferences": owners}, "spec": spec, "status": {"phase": phase}}


def test_pods_with_a_controller_are_evicted() -> None:
    pods = [pod("a", "ReplicaSet"), pod("b", "StatefulSet")]
    assert select_pods_to_evict("n", pods, make_options()) == pods


def test_pods_that_need_a_flag_are_listed_with_the_flag() -> None:
    pods = [pod("a"), pod("b", "DaemonSet"), pod("c", "Job", volumes=[{"name": "v", "emptyDir": {}}])]
    with pytest.raises(CommandError) as raised:
        select_pods_to_evict("n", pods, make_options())
    for message in (
        "a (no controller: --force",
        "b (managed by a DaemonSet: --ignore-daemonsets",
        "c (has emptyDir data: --delete",
    ):
        assert message in str(raised.value)


def test_with_the_flags_daemon_set_pods_stay_and_others_are_evicted() -> None:
    pods = [pod("a"), pod("b", "DaemonSet")]
    assert select_pods_to_evict("n", pods, make_options(force=True, ignore_daemonsets=True)) == pods[:1]


def test_finished_pods_need_no_flag() -> None:
    pods = [pod("a", phase="Succeeded", volumes=[{"name": "v", "emptyDir": {}}])]
    assert select_pods_to_evict("n", pods, make_options()) == pods


def test_mirror_pods_are_skipped() -> None:
    mirror = pod("a")
    mirror["metadata"]["annotations"] = {"kubernetes.io/config.mirror": "x"}
    assert select_pods_to_evict("n", [mirror], make_options()) == []


def test_a_finished_pod_is_evicted_whatever_its_owner_and_volumes():
    pods = [pod("a", "DaemonSet", "Failed"), pod("b", "", "Succeeded", volumes=[{"emptyDir": {}}])]
    assert select_pods_to_evict("n", pods, make_options()) == pods


def test_an_owner_that_is_no_controller_does_not_replace_a_pod():
    owned = pod("a", "ConfigMap")
    owned["metadata"]["ownerReferences"][0]["controller"] = False
    with pytest.raises(CommandError, match="no controller"):
        select_pods_to_evict("n", [owned], make_options())
