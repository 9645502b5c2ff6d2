"""An embedded cluster: its verbs, its data directory, its errors, and several in one process."""

import asyncio
import gc
import os
import statistics
import sys
import threading
import time
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest

from orchestrator import Cluster, Unmet
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import NODES
from orchestrator.cluster.errors import ConfigError
from orchestrator.embedding.errors import NoSuchNode, NotDeterministic, NotServed, TimeIsReal
from orchestrator.embedding.kind_names import UnknownKind
from orchestrator.embedding.manifests import ManifestError
from tests.embedding.manifests import POD, WEB


@pytest.fixture
async def cluster() -> AsyncIterator[Cluster]:
    async with Cluster(nodes=3) as started:
        yield started


async def test_a_manifest_without_metadata_is_refused(cluster: Cluster) -> None:
    with pytest.raises(ManifestError, match="expected metadata with a name in the ConfigMap"):
        await cluster.apply("{apiVersion: v1, kind: ConfigMap}")


async def test_an_applied_object_can_be_read_listed_and_deleted(cluster: Cluster) -> None:
    (applied,) = await cluster.apply(WEB)
    assert applied.metadata.name == "web"
    deployment = await cluster.wait("deployment/web", "Available")
    assert deployment is not None
    assert deployment.status.availableReplicas == 3
    assert [pod.spec.nodeName for pod in await cluster.list("pods", app="web")] != []
    assert await cluster.list("po", app="other") == []
    await cluster.delete("deploy/web")
    await cluster.wait("deployment/web", "deleted")
    assert await cluster.find("deployment", "web") is None
    with pytest.raises(StatusError) as refused:
        await cluster.get("deployment/web")
    assert refused.value.code == 404


async def test_manifests_are_text_files_folders_or_objects(cluster: Cluster, tmp_path: Path) -> None:
    (tmp_path / "web.yaml").write_text(WEB)
    cluster.folder = tmp_path
    assert [obj.kind for obj in await cluster.apply("web.yaml")] == ["Deployment"]
    assert [obj.kind for obj in await cluster.apply(tmp_path)] == ["Deployment"]
    assert [obj.kind for obj in await cluster.apply([POD])] == ["Pod"]
    with pytest.raises(ManifestError, match="there is no such file"):
        await cluster.apply("other.yaml")
    with pytest.raises(ManifestError, match="expected an object with apiVersion and kind"):
        await cluster.apply("a: 1\n")


async def test_a_pod_can_be_created_as_soon_as_the_cluster_has_started(cluster: Cluster) -> None:
    await cluster.apply(POD)
    running = await cluster.wait("pod/one", "phase=Running", timeout=5.0)
    assert running is not None
    assert len((await cluster.client.list(NODES)).items) == 3


async def test_a_watch_sees_each_change_in_order_across_a_restart_of_the_server(cluster: Cluster) -> None:
    changes = cluster.watch("configmaps")
    config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}}
    observed = []

    async def follow() -> None:
        async for change in changes:
            if change.object.metadata.name == "c":
                observed.append((change.type, (change.object.get("data") or {}).get("n")))
            if len(observed) == 4:
                return

    task = asyncio.ensure_future(follow())
    await asyncio.sleep(0.1)
    await cluster.apply({**config_map, "data": {"n": "1"}})
    await cluster.kill("server/apiserver")
    await cluster.apply({**config_map, "data": {"n": "2"}})
    await cluster.apply({**config_map, "data": {"n": "3"}})
    await cluster.delete("configmap/c")
    await task
    assert observed == [("ADDED", "1"), ("MODIFIED", "2"), ("MODIFIED", "3"), ("DELETED", "3")]
    await changes.aclose()


async def test_custom_kinds_are_found_by_their_names(cluster: Cluster) -> None:
    names = {"plural": "certificates", "singular": "certificate", "kind": "Certificate", "shortNames": ["cert"]}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    await cluster.apply(
        {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": "certificates.example.com"},
            "spec": {"group": "example.com", "names": names, "scope": "Namespaced", "versions": [version]},
        }
    )
    kind = await cluster.kind("cert")
    assert (kind.group, kind.resource, kind.kind) == ("example.com", "certificates", "Certificate")
    with pytest.raises(UnknownKind, match="found 'spaceship'"):
        await cluster.kind("spaceship")


async def test_errors_say_what_was_expected_and_found(cluster: Cluster) -> None:
    with pytest.raises(NoSuchNode, match="nodes node-1, node-2, node-3, found 'node-9'"):
        await cluster.kill("node-9")
    with pytest.raises(NotServed, match="serve=True"):
        cluster.kubeconfig()
    with pytest.raises(ValueError, match="such as deployment/web, found 'deployment'"):
        await cluster.get("deployment")
    with pytest.raises(ConfigError, match='expected "real", "virtual"'):
        Cluster(clock="fast")


@pytest.mark.real_loop
async def test_seeds_and_virtual_time_have_requirements() -> None:
    with pytest.raises(NotDeterministic, match=r"podium.testing.run\(main, seed=7\)"):
        Cluster(seed=7)
    with pytest.raises(ConfigError, match="simulated disk"):
        Cluster(clock="virtual", data_dir="somewhere")
    async with Cluster() as cluster:
        with pytest.raises(TimeIsReal, match=r'Cluster\(clock="virtual"\)'):
            await cluster.advance(hours=1)


@pytest.mark.real_loop
async def test_the_next_start_finds_the_state_in_the_data_directory(tmp_path: Path) -> None:
    async with Cluster(data_dir=tmp_path) as cluster:
        await cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kept"}})
    async with Cluster(data_dir=tmp_path) as cluster:
        assert (await cluster.get("configmap/kept")).metadata.name == "kept"


@pytest.mark.real_loop
async def test_clusters_in_one_process_are_independent() -> None:
    async with Cluster(clock="virtual") as first, Cluster(clock="virtual") as second:
        await asyncio.gather(first.apply(POD), second.wait("pod/one", "deleted", timeout=1.0))
        await asyncio.gather(first.advance(hours=1), second.advance(minutes=1))
        assert first.system.clock.monotonic() > second.system.clock.monotonic() + 3000
        assert await second.find("pod/one") is None


WARM_UP_STARTS = 80
"""Starts until all caches of the process are full and its last arena of 1 MB is in use."""


@pytest.fixture
def frozen_heap():
    """Hide the objects of earlier tests from the garbage collector, so that a collection takes little time."""
    gc.collect()
    gc.freeze()
    yield
    gc.unfreeze()


@pytest.mark.nightly
@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.usefixtures("frozen_heap")
async def test_a_hundred_starts_and_stops_leave_nothing_behind(capsys: pytest.CaptureFixture[str]) -> None:
    """After a warm-up, which fills caches, memory grows by less than a megabyte.

    A leak would grow it in both hundreds. CPython's table of interned strings doubles now and then, in one of them.
    """
    starts, stops, cpu = [], [], []
    tasks, threads, files = asyncio.all_tasks(), set(threading.enumerate()), 0
    memory: list[int] = []
    blocks: list[int] = []
    for number in range(WARM_UP_STARTS + 201):
        gc.collect()  # Otherwise resident memory shows the peak of uncollected clusters, which varies by megabytes.
        if number >= WARM_UP_STARTS and (number - WARM_UP_STARTS) % 100 == 0:
            blocks.append(sys.getallocatedblocks())
            memory.append(read_resident_bytes())
            files = files or count_open_descriptors()
        began, spent = time.perf_counter(), time.process_time()
        cluster = await Cluster(nodes=3).__aenter__()
        await cluster.client.list(NODES)
        up, spent = time.perf_counter(), time.process_time() - spent
        await cluster.__aexit__(None, None, None)
        starts.append(up - began)
        stops.append(time.perf_counter() - up)
        cpu.append(spent)
        del cluster
    await asyncio.sleep(0)
    grown = [after - before for before, after in pairwise(memory)]
    with capsys.disabled():
        print(
            f"\nstart to first answer: {format_median_and_p95(starts)}, {format_median_and_p95(cpu)} of CPU; "
            f"stop: {format_median_and_p95(stops)}"
        )
        print(f"memory of each 100 more: {', '.join(f'{growth / 1024:+.0f} KiB' for growth in grown)}")
    assert asyncio.all_tasks() == tasks
    assert set(threading.enumerate()) <= threads
    assert count_open_descriptors() == files
    assert min(grown) < 1024 * 1024
    assert min(after - before for before, after in pairwise(blocks)) < 1000  # The timings above take 300.


@pytest.mark.slow
@pytest.mark.real_loop
async def test_a_start_makes_few_function_calls() -> None:
    """Calls are counted, not time, because their number is the same on every machine."""
    async with Cluster(nodes=3) as cluster:  # The first start imports modules and fills caches.
        await cluster.client.list(NODES)
    calls = 0

    def count(frame: Any, event: str, argument: Any) -> None:
        nonlocal calls
        calls += event in ("call", "c_call")

    sys.setprofile(count)
    try:
        async with Cluster(nodes=3) as cluster:
            await cluster.client.list(NODES)
            sys.setprofile(None)
    finally:
        sys.setprofile(None)
    assert 10_000 < calls < 190_000  # A start makes 173,000 to 181,000 calls, depending on how often it polls.


def format_median_and_p95(seconds: list[float]) -> str:
    return f"median {statistics.median(seconds) * 1e3:.1f}, p95 {statistics.quantiles(seconds, n=20)[-1] * 1e3:.1f} ms"


def read_resident_bytes() -> int:
    """Resident memory of this process."""
    return int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")


def count_open_descriptors() -> int:
    return len(os.listdir("/proc/self/fd"))


async def test_a_failed_wait_raises_after_its_timeout(cluster: Cluster) -> None:
    began = cluster.system.clock.monotonic()
    with pytest.raises(Unmet) as unmet:
        await cluster.wait("deployment/web", "Available", timeout=30.0)
    assert str(unmet.value) == "waited for deployment/web Available: it is not there"
    assert cluster.system.clock.monotonic() - began == pytest.approx(30.0, abs=0.1)


@pytest.mark.real_loop
async def test_virtual_time_begins_now() -> None:
    async with Cluster(nodes=0, clock="virtual") as cluster:
        assert cluster.system.clock.time() == pytest.approx(time.time(), abs=60.0)
    async with Cluster(nodes=0, clock="virtual", begin=datetime(2027, 1, 1, tzinfo=UTC)) as cluster:
        assert (await cluster.get("namespace/default")).metadata.creationTimestamp == "2027-01-01T00:00:00Z"


async def test_virtual_time_can_begin_at_another_timestamp() -> None:
    begin = "2027-02-28T23:59:00Z"
    async with Cluster(nodes=0, seed=3, begin=begin) as cluster:
        assert (await cluster.get("namespace/default")).metadata.creationTimestamp == begin
    with pytest.raises(ConfigError, match="expected a time such as"):
        Cluster(nodes=0, clock="virtual", begin="tomorrow")


async def test_the_scheduler_can_be_configured() -> None:
    profile = {"schedulerName": "other"}
    document = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    async with Cluster(nodes=1, scheduler=document | {"profiles": [profile]}) as cluster:
        await cluster.apply({**POD, "spec": {**POD["spec"], "schedulerName": "other"}})
        await cluster.wait("pod/one", "Ready")


def test_only_virtual_time_can_begin_at_another_timestamp() -> None:
    with pytest.raises(ConfigError, match="only virtual time"):
        Cluster(nodes=0, begin="2027-01-01T00:00:00Z")


async def test_a_cluster_has_the_usual_system_pods_on_request() -> None:
    async with Cluster(nodes=2, system_pods=True) as cluster:
        pods = await cluster.list("pods", namespace="kube-system")
        assert {pod.status.phase for pod in pods} == {"Running"}
        assert len(pods) == 8
        api_servers = await cluster.list("pods", namespace="kube-system", component="kube-apiserver")
        assert [pod.metadata.name for pod in api_servers] == ["kube-apiserver-node-1"]
        assert (await cluster.get("service/kube-dns", namespace="kube-system")).spec.clusterIP == "10.96.0.10"
