"""Makes each background task of a running cluster raise, and expects a restart that resumes the task.

The tasks are enumerated from the event loop, so a new task is covered without a change of this file.
"""

import asyncio
import socket
import time
from collections.abc import Coroutine
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest

pytest.importorskip("grpclib")

import orchestrator
from actors import Actor, Backoff, System
from actors._core.cell import State
from actors.patterns.tasks import RequestTasks
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CONFIGMAPS, CSINODES, PODS
from orchestrator.cluster import specs
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.config import settings as parse_settings
from orchestrator.cluster.incarnation.record import schedule_incarnation, update_incarnation_record
from orchestrator.cluster.network.service_range import RANGE_FILE
from orchestrator.cluster.owner_labels import NETWORK_DIRECTORY
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.daemon import member
from orchestrator.daemon.joining.membership_file import read_membership
from orchestrator.daemon.joining.node import JoinedNode
from orchestrator.daemon.restarts import RunControl
from orchestrator.embedding.https_setup import prepare_pki
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.devices.grpc_server import DisconnectingServer
from orchestrator.store.archive.retention import ArchiveRetention
from tests.csi.driver import DirectoryDriver, fake_mount
from tests.e2e.containerd import IMAGE as CRI_IMAGE
from tests.e2e.containerd import run_containerd
from tests.e2e.members import members  # noqa: F401
from tests.kubelet.devices.plugin import FakeDevicePlugin
from tests.kubelet.runtime.docker_image import image  # noqa: F401 - a fixture
from tests.store.etcd import run_etcd
from tests.support.polling import wait_until

pytestmark = pytest.mark.real_loop

SOURCE = str(Path(orchestrator.__file__).parent)
NODE = "node-1"
DOCKER_SERVICES = "10.201.0.0/20"
LIFETIME_SECONDS = 1.5
"""A task that lives this long in an idle cluster counts as a background task."""
DOOMED_FUNCTIONS = set()
"""The next task of each of these functions raises as soon as it starts."""


class InjectedFault(Exception):
    """An exception that no code expects."""


class FaultableCoroutine(Coroutine):
    """Wraps the coroutine of a task. With ``is_armed``, its next cancellation arrives as an ``InjectedFault``."""

    def __init__(self, inner):
        self.inner, self.is_armed = inner, False

    def send(self, value):
        if self.inner.__qualname__ in DOOMED_FUNCTIONS and not self.inner.cr_suspended:
            DOOMED_FUNCTIONS.remove(self.inner.__qualname__)
            return self.inner.throw(InjectedFault())
        return self.inner.send(value)

    def throw(self, error, *details):
        if self.is_armed and (error is asyncio.CancelledError or isinstance(error, asyncio.CancelledError)):
            self.is_armed = False
            asyncio.current_task().uncancel()
            return self.inner.throw(InjectedFault())
        return self.inner.throw(error, *details)

    def close(self):
        self.inner.close()

    def __await__(self):
        return self.inner.__await__()


def create_faultable_task(loop, coroutine, **options):
    code = getattr(coroutine, "cr_code", None)
    is_product = code is not None and (code.co_filename.startswith(SOURCE) or code.co_filename == __file__)
    return asyncio.Task(FaultableCoroutine(coroutine) if is_product else coroutine, loop=loop, **options)


def list_tasks():
    """The running tasks of the product, each with its job: the path of its actor and the name of its function."""
    tasks = (task for task in asyncio.all_tasks() if isinstance(task.get_coro(), FaultableCoroutine))
    return {
        task: (task.get_name().rpartition(": ")[0], task.get_coro().inner.__qualname__)
        for task in tasks
        if task is not asyncio.current_task()
    }


async def list_background_jobs():
    before = list_tasks()
    await asyncio.sleep(LIFETIME_SECONDS)
    return sorted({job for task, job in list_tasks().items() if task in before})


async def wait_for_task(job):
    def find_tasks():
        return [task for task, other in list_tasks().items() if other == job]

    return (await wait_until(find_tasks, timeout_seconds=60, description=f"{job} runs"))[0]


async def is_restarted_after_fault(system, job):
    """Make a task of ``job`` raise. Returns whether an actor crashed, once such a task runs again."""
    await wait_until(lambda: all(cell.state is State.RUNNING for cell in system.cells.values()), timeout_seconds=60)
    task, errors = await wait_for_task(job), []

    def record_crash(path, exit):
        errors.append(exit.error)

    system.crash_listeners.append(record_crash)
    task.get_coro().is_armed = True
    task.cancel()
    await asyncio.wait([task], timeout=10)
    system.crash_listeners.remove(record_crash)
    if not any("InjectedFault" in error for error in errors):
        return False
    await wait_for_task(job)
    return True


async def check_supervision(system, loops, timers=()):
    """Make each background task raise, which include ``loops``, and the short tasks that ``timers`` start."""
    jobs = await list_background_jobs()
    assert jobs
    assert set(loops) <= {function for _, function in jobs}
    assert [job for job in jobs if not await is_restarted_after_fault(system, job)] == []
    errors = []
    system.crash_listeners.append(lambda path, exit: errors.append(exit.error))
    for function in (*timers, *timers):  # The second fault shows that the timer runs again.
        errors.clear()
        DOOMED_FUNCTIONS.add(function)
        await wait_until(lambda: "InjectedFault" in "".join(errors), timeout_seconds=60, description=function)


@pytest.fixture(autouse=True)
async def faultable_tasks(monkeypatch):
    monkeypatch.setattr(specs, "RESTART_BACKOFF", Backoff(initial=0.05, maximum=0.2))
    asyncio.get_running_loop().set_task_factory(create_faultable_task)


async def test_a_task_that_belongs_to_no_actor_is_found():
    async def run_forever():
        await asyncio.Event().wait()

    class Careless(Actor):
        async def start(self):
            self.tasks = RequestTasks()
            self.tasks.start(run_forever(), "unsupervised")

    async with System() as system:
        await system.spawn(Careless)
        assert not await is_restarted_after_fault(system, ("", run_forever.__qualname__))


@asynccontextmanager
async def run_csi_driver(folder):
    root = KubeletRoot(folder)
    (root.real / "plugins_registry").mkdir(parents=True)
    server = DisconnectingServer([DirectoryDriver(folder / "driver", NODE, mount=fake_mount)])
    await server.start(path=str(root.real / "plugins_registry/d.sock"))
    try:
        yield
    finally:
        server.close()
        await server.wait_closed()


@asynccontextmanager
async def run_device_plugin(folder):
    """Run a plugin that registers with each new kubelet, as real plugins do."""
    plugins = []

    async def register_with_each_kubelet():
        while True:
            await wait_until(lambda: not (folder / "gadget.sock").exists(), timeout_seconds=None)
            plugins.append(FakeDevicePlugin(folder))
            try:
                await plugins[-1].register()
            except Exception:  # The kubelet is restarting.
                (folder / "gadget.sock").unlink(missing_ok=True)
                await asyncio.sleep(0.1)

    registering = asyncio.Task(register_with_each_kubelet())
    try:
        yield
    finally:
        registering.cancel()
        await asyncio.wait([registering])
        for plugin in plugins:
            await plugin.close()


def find_free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def build_pod(name, image_name, **container):
    command = ["sh", "-c", "trap 'exit 0' TERM; while :; do sleep 0.2; done"]
    containers = [{"name": "main", "image": image_name, "imagePullPolicy": "Never", "command": command, **container}]
    spec = {"containers": containers, "nodeName": NODE, "automountServiceAccountToken": False}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"}, "spec": spec}


async def wait_for_container(client, name):
    """The ID of the pod's container, once it runs."""

    async def read_container_id():
        statuses = (await client.get(PODS, name, "default"))["status"].get("containerStatuses") or [{}]
        return "running" in statuses[0].get("state", {}) and statuses[0]["containerID"]

    return await wait_until(read_container_id, timeout_seconds=90, interval_seconds=0.1)


async def wait_for_plugins(client):
    async def are_registered():
        drivers = [node["spec"]["drivers"] for node in (await client.list(CSINODES)).objects()]
        is_watched = (f"nodes/{NODE}", "DevicePlugins._watch_devices") in list_tasks().values()
        return any(drivers) and is_watched

    await wait_until(are_registered, timeout_seconds=60, interval_seconds=0.1)


@pytest.fixture
def folder(tmp_path_factory):
    """The data directory. Its name is short, because the path of a socket has at most 107 bytes."""
    return tmp_path_factory.mktemp("t")


@pytest.fixture
def process_settings():
    return "podium/sh", {}


@pytest.fixture
def docker_settings(image, folder):  # noqa: F811
    """Settings with which the cluster has a network container."""
    (folder / NETWORK_DIRECTORY).mkdir()
    (folder / NETWORK_DIRECTORY / RANGE_FILE).write_text(DOCKER_SERVICES)
    return image, {"service_cidr": DOCKER_SERVICES}


@pytest.fixture
def cri_settings(tmp_path_factory):
    with run_containerd(tmp_path_factory.mktemp("containerd")) as path:
        yield CRI_IMAGE, {"container_runtime_endpoint": f"unix://{path}"}


@pytest.fixture
def settings(request, runtime):
    return request.getfixturevalue(f"{runtime}_settings")


@pytest.mark.parametrize(
    ("runtime", "expected"),
    [
        pytest.param("process", "ShimClient._read_frames", marks=pytest.mark.slow),
        pytest.param("docker", "NetworkContainer.keep_running", marks=[pytest.mark.nightly, pytest.mark.e2e]),
        pytest.param("cri", "RuntimeWatcher._follow_events", marks=[pytest.mark.nightly, pytest.mark.e2e]),
    ],
)
async def test_each_background_task_restarts_its_actor_and_containers_keep_running(folder, runtime, expected, settings):
    image_name, options = settings
    (folder / "static").mkdir()
    config = ClusterConfig(
        data_dir=folder,
        listen=("127.0.0.1", find_free_port()),
        runtime=runtime,
        history=ArchiveRetention(),
        kubelet={"staticPodPath": str(folder / "static")},
        **options,
    )
    node_folder = folder / "nodes" / NODE
    async with (
        run_csi_driver(node_folder),
        ClusterRuntime(config, pki=prepare_pki(config)) as cluster,
        run_device_plugin(node_folder / "device-plugins"),
    ):
        client = cluster.client
        await wait_for_plugins(client)
        await client.create(
            PODS,
            build_pod(
                "old", image_name, ports=[{"containerPort": 1, "hostPort": find_free_port(), "hostIP": "127.0.0.1"}]
            ),
        )
        container_id = await wait_for_container(client, "old")
        jobs = await list_background_jobs()
        functions = {function for _, function in jobs}
        assert {expected, "CsiDriverRegistry._scan_periodically", "DevicePlugins._watch_devices"} <= functions

        unsupervised = [job for job in jobs if not await is_restarted_after_fault(cluster.system, job)]

        assert unsupervised == []
        await wait_for_plugins(client)
        await client.create(PODS, build_pod("new", image_name))
        await wait_for_container(client, "new")
        assert await wait_for_container(client, "old") == container_id


@pytest.mark.nightly
@pytest.mark.e2e
async def test_each_background_task_of_a_restored_member_restarts_its_actor(folder):
    listen, address = ("127.0.0.1", find_free_port()), f"tcp://127.0.0.1:{find_free_port()}"
    config = ClusterConfig(data_dir=folder, listen=listen, runtime="simulated", member=1, members={1: address})
    config, control = member.resolve_member_config(config), RunControl()
    check = await member.check_succession(config)
    schedule_incarnation(folder, "restore", time.time())
    update_incarnation_record(folder, original_members=(f"https://127.0.0.1:{listen[1]}",))
    pki = prepare_pki(config)
    setup = member.build_daemon_setup(config, pki, control=control, check=check, report_progress=print)
    cluster = ClusterRuntime(config, pki=pki, daemon=setup)
    assert await member.start_cluster(cluster, control)
    try:
        await member.spawn_member_actors(cluster, control)
        await member.spawn_incarnation_actors(cluster, folder)
        await check_supervision(
            cluster.system,
            [
                "MemberRegistrar._sync_forever",
                "BackupMonitor._check_forever",
                "VolumeAuditor._audit_forever",
                "PredecessorWatcher._watch_predecessors",
            ],
            ["PeerConnector._sync_peers", "SuccessionWatcher._check_peers"],
        )
        await check_writes(cluster.client)
    finally:
        await cluster.__aexit__(None, None, None)


@pytest.mark.nightly
@pytest.mark.e2e
async def test_each_background_task_of_a_cluster_on_etcd_restarts_its_actor(folder):
    with run_etcd(folder / "etcd") as url:
        async with ClusterRuntime(ClusterConfig(runtime="simulated", store=url.replace("http", "etcd"))) as cluster:
            await check_supervision(
                cluster.system,
                ["EtcdStore._follow_etcd", "EtcdStore._run_barrier_loop", "EtcdStore._restart_silent_watches"],
            )
            await check_writes(cluster.client)


async def check_writes(client):
    config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "late", "namespace": "default"}}

    async def try_write():
        with suppress(StatusError, TransportError):
            return await client.apply(CONFIGMAPS, config_map)

    await wait_until(try_write, timeout_seconds=60)


@pytest.fixture
def joined_folder(members):  # noqa: F811
    """The data directory of a stopped node, whose server runs in another process."""
    members.join("second", members.create_join_command("first"))
    members.manage("second", "down")
    return members.folder / "second"


@pytest.mark.nightly
@pytest.mark.e2e
async def test_each_background_task_of_a_joined_node_restarts_its_actor(joined_folder):
    membership = read_membership(joined_folder)
    config = ClusterConfig(**parse_settings(membership.settings) | {"data_dir": joined_folder})
    async with JoinedNode(joined_folder, config, membership, leave=pytest.fail) as node:
        await node.follow_addresses(restart=pytest.fail)
        watch = "HttpTransport._forward_watch_events"
        await wait_for_task(("nodes/second", watch))
        await check_supervision(node.system, [watch], ["MembershipWatcher._check_membership"])
