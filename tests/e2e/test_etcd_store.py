"""A daemon with an existing etcd as its store: a rollout, a kill of the daemon meanwhile, and a restart."""

import json
import shutil
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.joining import wait_for_output
from tests.e2e.members import Members
from tests.store import etcd

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
REPLICAS = 4


@pytest.fixture
def url(tmp_path: Path) -> Iterator[str]:
    with etcd.run_etcd(tmp_path / "etcd") as url:
        yield url


@pytest.fixture
def daemon(tmp_path: Path) -> Iterator[Daemon]:
    instance = Daemon(tmp_path / "data", "simulated", Path("none"), nodes=2)
    yield instance
    try:
        instance.down()
    except CommandFailed:
        instance.kill()


def manifest(image: str) -> str:
    labels = {"app": "web"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": image}]}}
    spec = {"replicas": REPLICAS, "selector": {"matchLabels": labels}, "template": template}
    return json.dumps({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec})


def list_ready_images(daemon: Daemon) -> list[str]:
    """The images of the ready pods."""
    listing: dict[str, Any] = json.loads(daemon.podium("get", "pods", "-o", "json"))
    ready = [
        pod["spec"]["containers"][0]["image"]
        for pod in listing["items"]
        if {"type": "Ready", "status": "True"}.items() <= _get_ready_condition(pod).items()
    ]
    return sorted(ready)


def _get_ready_condition(pod: dict[str, Any]) -> dict[str, Any]:
    conditions = pod.get("status", {}).get("conditions", [])
    return next((condition for condition in conditions if condition["type"] == "Ready"), {})


def roll_out(daemon: Daemon, folder: Path, image: str) -> None:
    path = folder / "web.json"
    path.write_text(manifest(image))
    daemon.podium("apply", "-f", str(path))


def test_a_rollout_over_etcd_ends_though_the_daemon_is_killed_in_it(url: str, daemon: Daemon, tmp_path: Path) -> None:
    store = url.replace("http://", "etcd://")
    daemon.up("--store", store)
    roll_out(daemon, tmp_path, "web:1")
    daemon.wait("four pods", lambda: list_ready_images(daemon) == ["web:1"] * REPLICAS)
    roll_out(daemon, tmp_path, "web:2")
    daemon.kill()
    daemon.up("--store", store)
    daemon.wait("four new pods", lambda: list_ready_images(daemon) == ["web:2"] * REPLICAS)
    assert not (daemon.data_dir / "store" / "log.sqlite").exists()
    body = json.dumps({"key": "cG9kaXVtL2FwcHMvZGVwbG95bWVudHMvZGVmYXVsdC93ZWI="}).encode()
    with urllib.request.urlopen(f"{url}/v3/kv/range", data=body) as response:
        assert json.loads(response.read())["count"] == "1", "podium/apps/deployments/default/web is in etcd"


def test_two_daemons_elect_one_to_run_controllers_scheduler_and_simulated_nodes(url: str, tmp_path: Path) -> None:
    daemons = Members(tmp_path)
    start = ("up", "--detach", "--runtime=simulated", "--listen=127.0.0.1:0", f"--store={url.replace('http', 'etcd')}")

    def check_rollout(name: str) -> None:
        daemons.ask("second", "create", "deployment", name, "--image=web", "--replicas=3")
        wait_for_output(lambda: daemons.ask("second", "get", "deployment", name), "3/3", 60)

    try:
        daemons.manage("first", *start, "--place=controllers=worker,scheduler=worker")
        shutil.copytree(tmp_path / "first" / "pki", tmp_path / "second" / "pki")
        daemons.manage("second", *start, "--nodes=0")
        check_rollout("early")
        daemons.manage("first", "down")
        daemons.ask("second", "cordon", "node-1")
        daemons.ask("second", "node", "add", "--name=added")
        check_rollout("late")
    finally:
        daemons.kill("first")
        daemons.kill("second")


def test_an_etcd_that_is_not_there_is_named(daemon: Daemon) -> None:
    with pytest.raises(CommandFailed) as caught:
        daemon.up("--store", "etcd://127.0.0.1:1")
    assert "no etcd answers at http://127.0.0.1:1" in caught.value.output
    with pytest.raises(CommandFailed) as caught:
        daemon.up("--store", "consul://127.0.0.1:1")
    assert "expected etcd://HOST:PORT" in caught.value.output


def test_a_daemon_is_reached_by_its_socket_and_saved_while_it_serves(daemon: Daemon, tmp_path: Path) -> None:
    keys = tmp_path / "keys"
    config = tmp_path / "podium.yaml"
    config.write_text(f"encryptionKeys: {keys}\n")
    daemon.up("--config", str(config))
    data_dir_option = ("--data-dir", str(daemon.data_dir))
    daemon.podium("create", "secret", "generic", "token", "--from-literal=word=hunter2")
    assert "revision" in daemon.podium("store", "status", *data_dir_option)
    assert "local" in daemon.podium("store", "member", "list", *data_dir_option)
    saved = str(tmp_path / "snapshot")
    with pytest.raises(CommandFailed, match="Secrets in plain text"):
        daemon.podium("store", "snapshot", "save", saved, *data_dir_option)
    assert not Path(saved).exists()
    assert "whole" in daemon.podium("store", "snapshot", "save", saved, "--unencrypted", *data_dir_option)
    daemon.down()
    files = (daemon.data_dir / "store").glob("log.sqlite*")
    assert b"aHVudGVyMg==" not in b"".join(path.read_bytes() for path in files)
    assert "is sound" in daemon.podium("store", "check", "--encryption-keys", str(keys), *data_dir_option)
    daemon.up("--config", str(config))
    secret = json.loads(daemon.podium("get", "secret", "token", "-o", "json"))
    assert secret["data"]["word"] == "aHVudGVyMg=="
