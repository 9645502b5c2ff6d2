"""A running cluster whose etcd is put back to an earlier state."""

import asyncio
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.status_error import needs_new_list
from orchestrator.client import requests
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CONFIGMAPS, NAMESPACES, PODS
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.runtime import ClusterRuntime
from tests.e2e.joining import wait_for_output
from tests.e2e.members import Members
from tests.store.etcd import find_etcd_binary, run_etcd_cluster
from tests.store.etcd_stores import call_etcd, encode_key
from tests.support.polling import wait_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e, pytest.mark.real_loop]


class ReplaceableEtcd:
    def __init__(self, url: str, process: subprocess.Popen, folder: Path) -> None:
        self.url, self._process, self._folder = url, process, folder

    def restart_from(self, copy: Path) -> None:
        """Restart etcd from ``copy``, which is made now if it does not exist."""
        self.stop()
        if copy.exists():
            shutil.rmtree(self._folder)
            shutil.copytree(copy, self._folder)
        else:
            shutil.copytree(self._folder, copy)
        self._process = subprocess.Popen(self._process.args, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def stop(self) -> None:
        self._process.kill()
        self._process.wait()


@pytest.fixture
def etcd(tmp_path: Path) -> Iterator[ReplaceableEtcd]:
    with run_etcd_cluster([tmp_path / "etcd"], "--heartbeat-interval=10", "--election-timeout=100") as processes:
        etcd = ReplaceableEtcd(*next(iter(processes.items())), tmp_path / "etcd")
        try:
            yield etcd
        finally:
            etcd.stop()


async def wait_for(condition, description: str) -> None:
    async def check():
        with suppress(StatusError, TransportError):
            return await condition()

    await wait_until(check, timeout_seconds=60, description=description)


def make_pod(name: str, **spec) -> dict:
    containers = [{"name": "app", "image": "app"}]
    return {"metadata": {"name": name, "namespace": "default"}, "spec": {"containers": containers, **spec}}


async def advance_revision(copy: Path, revisions: int) -> None:
    """Write keys of another program into the copy."""
    with run_etcd_cluster([copy], "--heartbeat-interval=10", "--election-timeout=100") as processes:
        for _ in range(revisions):
            await call_etcd(next(iter(processes)), "kv/put", {"key": encode_key("other")})


@pytest.mark.parametrize("later_revisions", [0, 150], ids=["behind", "passed"])
async def test_the_api_and_all_components_follow_the_earlier_state(
    etcd: ReplaceableEtcd, tmp_path: Path, later_revisions: int
) -> None:
    copy = tmp_path / "copy" / "etcd"
    async with ClusterRuntime(
        ClusterConfig(nodes=1, runtime="simulated", store=etcd.url.replace("http", "etcd"))
    ) as cluster:
        client, runtime = cluster.client, cluster.node_factory.simulation.runtimes["node-1"]
        cache = await cluster.informers.synced(CONFIGMAPS)

        async def are_running(*names: str) -> bool:
            phases = {pod["metadata"]["name"]: pod["status"]["phase"] for pod in (await client.list(PODS)).objects()}
            return phases == dict.fromkeys(names, "Running") and {pod.name for pod in await runtime.pods()} == {*names}

        async def has_value(value: str) -> bool:
            stored = await client.get(CONFIGMAPS, "settings", "default")
            return stored["data"] == cache.get("default", "settings").object["data"] == {"key": value}

        async def ungate_pod() -> dict:
            return await client.patch(PODS, "gated", "default", {"spec": {"schedulingGates": None}})

        await wait_for(lambda: client.create(PODS, make_pod("gated", schedulingGates=[{"name": "a"}])), "a pod exists")
        await client.create(CONFIGMAPS, {"metadata": {"name": "settings"}, "data": {"key": "old"}}, "default")
        await asyncio.to_thread(etcd.restart_from, copy)
        await wait_for(ungate_pod, "etcd is back")
        await client.patch(CONFIGMAPS, "settings", "default", {"data": {"key": "new"}})
        await client.create(NAMESPACES, {"metadata": {"name": "undone"}})
        await client.create(PODS, make_pod("undone"))
        await wait_for(lambda: are_running("gated", "undone"), "both pods run")
        assert cache.relisted_at == 0, "a restart of etcd is no rollback"
        undone_revision = (await client.list(PODS)).revision
        if later_revisions:
            await advance_revision(copy, later_revisions)

        await asyncio.to_thread(etcd.restart_from, copy)
        await wait_for(lambda: has_value("old"), "the API and the cache have the old value")
        with pytest.raises(StatusError, match='"undone" not found'):
            await client.create(CONFIGMAPS, {"metadata": {"name": "orphan"}}, "undone")
        with pytest.raises(StatusError) as refusal:
            await client.transport.watch(requests.watch(PODS, revision=undone_revision), cluster.store, "old")
        assert needs_new_list(refusal.value.status)
        await ungate_pod()
        await client.create(PODS, make_pod("new"))
        await wait_for(lambda: are_running("gated", "new"), "the node runs the pods of the state")


def test_each_rollback_begins_an_incarnation_whether_the_daemon_runs_or_not(
    etcd: ReplaceableEtcd, tmp_path: Path
) -> None:
    daemons, copy = Members(tmp_path), tmp_path / "copy" / "etcd"
    start = ("up", "--detach", "--runtime", "simulated", "--listen", "127.0.0.1:0")

    def wait_for_incarnation(number: int) -> None:
        wait_for_output(lambda: daemons.manage("data", "status", "-o", "json"), f'"incarnation": {number}', 60)

    try:
        daemons.manage("data", *start, "--store", etcd.url.replace("http", "etcd"))
        daemons.manage("data", "down")
        etcd.restart_from(copy)
        daemons.manage("data", "up", "--detach")
        wait_for_incarnation(1)
        daemons.ask("data", "create", "configmap", "undone")
        daemons.manage("data", "down")
        etcd.restart_from(copy)
        daemons.manage("data", "up", "--detach")
        wait_for_incarnation(2)
        etcd.restart_from(copy)
        wait_for_incarnation(3)
    finally:
        daemons.kill("data")


def test_a_restore_with_a_bumped_revision_begins_one_incarnation(etcd: ReplaceableEtcd, tmp_path: Path) -> None:
    etcdutl = Path(find_etcd_binary()).with_name("etcdutl")
    if not etcdutl.exists():
        pytest.skip("needs ETCD=PATH of version 3.6 or later, with etcdutl in the same folder")
    daemons, copy = Members(tmp_path), tmp_path / "copy" / "etcd"

    def restore_copy(bump: int) -> None:
        options = [f"--bump-revision={bump}", "--mark-compacted", "--skip-hash-check", f"--data-dir={copy}-{bump}"]
        subprocess.run([etcdutl, "snapshot", "restore", copy / "member/snap/db", *options], check=True)
        etcd.restart_from(Path(f"{copy}-{bump}"))

    def wait_for_incarnation(number: int) -> None:
        wait_for_output(lambda: daemons.manage("data", "status", "-o", "json"), f'"incarnation": {number}', 60)

    try:
        store = etcd.url.replace("http", "etcd")
        daemons.manage("data", "up", "--detach", "--runtime", "simulated", "--listen", "127.0.0.1:0", "--store", store)
        wait_for_incarnation(1)
        etcd.restart_from(copy)
        wait_for_output(lambda: daemons.ask("data", "create", "configmap", "undone"), "created")
        restore_copy(1000)
        wait_for_incarnation(2)
        assert "undone" not in daemons.ask("data", "get", "configmaps")
        daemons.kill("data")
        restore_copy(1_000_000_000)
        for _ in range(2):
            daemons.manage("data", "up", "--detach")
            wait_for_incarnation(3)
            daemons.manage("data", "down")
    finally:
        daemons.kill("data")


def test_members_stay_together_when_etcd_goes_back_to_before_their_join(etcd: ReplaceableEtcd, tmp_path: Path) -> None:
    daemons, copy = Members(tmp_path), tmp_path / "copy" / "etcd"
    try:
        store = etcd.url.replace("http", "etcd")
        daemons.manage("first", "up", "--detach", "--runtime=simulated", "--listen=127.0.0.1:0", "--store", store)
        command = daemons.create_join_command("first", "--control-plane")
        etcd.restart_from(copy)
        wait_for_output(lambda: daemons.ask("first", "get", "nodes"), "node-1", 60)
        daemons.join("second", command)
        daemons.manage("second", "down")
        etcd.restart_from(copy)
        wait_for_output(lambda: daemons.manage("first", "status", "-o", "json"), '"incarnation": 2', 60)
        daemons.manage("second", "up", "--detach")
        assert daemons.list_members("first") == ["1", "2"]
        wait_for_output(lambda: daemons.manage("second", "status"), "member 1       ●", 60)
        daemons.ask("second", "create", "configmap", "later")
        wait_for_output(lambda: daemons.ask("second", "history", "configmap/later"), "revision", 60)
        assert "actor crashed" not in (tmp_path / "second/daemon.log").read_text()
    finally:
        daemons.kill("first")
        daemons.kill("second")
