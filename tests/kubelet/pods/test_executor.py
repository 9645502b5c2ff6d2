"""The calls and Events with which a kubelet starts a pod."""

import asyncio

import pytest

from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.kubelet.images.provider import ImageProvider, ProvidedImage
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.runtime.simulated_world import DEFAULT_MACHINE
from orchestrator.kubelet.support import RuntimeSupport
from orchestrator.kubelet.volumes.simulated_volume_manager import SimulatedVolumeManager
from tests.kubelet.pod_builders import container

STARTED = "Pulled Created Started"
HOOK = {"postStart": {"exec": {"command": ["hook"]}}}
PROBE = {"tcpSocket": {"port": 80}, "periodSeconds": 1, "failureThreshold": 1}
VOLUMES = [{"name": "data", "emptyDir": {}}]
"""A simulated node reads the whole object only of a pod that needs it, for example for a volume."""
MOUNTS = [{"name": "data", "mountPath": "/data"}]


@pytest.fixture
async def node(idle_node):
    await idle_node.boot(
        SimulatedVolumeManager(idle_node.client, NodeConfig("node-1"), DEFAULT_MACHINE, idle_node.clock)
    )
    return idle_node


@pytest.mark.parametrize(
    ("fields", "spec", "state", "events"),
    [
        ({}, {}, "running", STARTED),
        ({"lifecycle": {"stopSignal": "SIGINT"}}, {}, "running", STARTED),
        ({"image": "missing"}, {}, "ErrImagePull", "Pulling Failed Failed BackOff Failed"),
        ({"image": "missing", "imagePullPolicy": "Never"}, {}, "ErrImageNeverPull", "ErrImageNeverPull Failed"),
        ({"image": "No Name"}, {}, "InvalidImageName", "InspectFailed Failed"),
        ({"envFrom": [{"secretRef": {"name": "none"}}]}, {}, "CreateContainerConfigError", "Pulled Failed"),
        ({"workingDir": "relative", "lifecycle": HOOK}, {}, "StartError", "Pulled Failed"),
        ({"image": "no-commands", "lifecycle": HOOK}, {}, "Completed", f"{STARTED} FailedPostStartHook Killing"),
        ({"volumeMounts": MOUNTS}, {"volumes": [{"name": "data", "rbd": {}}]}, "ContainerCreating", "FailedMount"),
        ({}, {"securityContext": {"runAsGroup": 1}}, "ContainerCreating", "FailedCreatePodSandBox"),
    ],
)
async def test_the_outcome_of_a_start_is_in_the_status_and_in_events(node, fields, spec, state, events):
    await node.create(container(**fields), restartPolicy="Never", **spec)
    await node.watch(0.5)
    assert (await node.read_states(), node.events.take_reasons()) == ([state], events)


async def test_a_failed_pull_turns_into_a_back_off_before_its_retry(node):
    await node.create(container(image="missing"))
    await node.watch(9.5)
    assert await node.read_states() == ["ImagePullBackOff"]


@pytest.mark.parametrize(
    ("fields", "calls", "back_offs"),
    [
        ({"image": "crash"}, "1 start app.1, 12 start app.2, 12 remove app.0", 2),
        ({"image": "once", "restartPolicy": "Never"}, "", 0),
        (
            {"image": "sick", "livenessProbe": PROBE},
            "3 stop app.0, 3 start app.1, 6 stop app.1, 6 start app.2, 6 remove app.0, 9 stop app.2",
            1,
        ),
    ],
)
async def test_each_delayed_restart_has_one_event(node, fields, calls, back_offs):
    await node.create(container(**fields), container("other"))
    assert (await node.watch(15)).partition("0 start other.0")[2].lstrip(", ") == calls
    node.runtime.notify_all_pods()
    await node.watch(1)
    assert node.events.take_reasons().count("BackOff") == back_offs


@pytest.mark.parametrize(
    ("fault", "lifecycle", "calls"),
    [
        ("unanswered", {}, "0 sandbox, 0 start app.0"),
        ("unanswered", HOOK, "0 sandbox, 0 start app.0, 0 hook"),
        ("refused", HOOK, "0 sandbox, 0 start app.0, 0 remove app.0, 2 start app.0, 2 remove app.0"),
    ],
)
async def test_a_failed_start_is_repeated_only_if_it_had_no_effect(node, fault, lifecycle, calls):
    setattr(node.runtime, fault, {"start_container"})
    await node.create(container(lifecycle=lifecycle))
    assert await node.watch(3) == calls


async def test_the_hook_of_an_ended_attempt_does_not_count_for_the_next_attempt(node):
    await node.run(container(lifecycle={"postStart": {"sleep": {"seconds": 5}}}), container("below"))
    await node.runtime.kill_container(f"{node.uid}.app.0")
    node.runtime.notify_all_pods()
    assert await node.watch(6) == "0 kill app.0, 0 start app.1, 5 start below.0"


@pytest.mark.parametrize(("call", "calls"), [("ensure_image", "0 remove pod"), ("create_sandbox", "3 remove pod")])
async def test_a_deletion_ends_a_slow_start(node, call, calls):
    node.runtime.delays = {call: 5}
    await node.run()
    assert await node.read_states() == ["ContainerCreating"]
    await node.delete()
    assert (await node.watch(9), node.events.take_reasons()) == (calls, "")


@pytest.mark.parametrize("free_seconds", [0, 0.5], ids=["sandbox", "container"])
async def test_a_pod_that_is_deleted_while_it_waits_for_a_start_slot_starts_nothing(node, free_seconds):
    node.runtime.starts, node.runtime.delays = asyncio.Semaphore(1), {"observe": 0.01, "ensure_image": 1}
    await node.create()
    await node.watch(free_seconds)
    async with node.runtime.starts:
        await node.watch(2)
        await node.delete()
        await node.watch(1)
    assert await node.watch(2) == "0 remove pod"


@pytest.mark.parametrize(("image", "calls"), [("nginx:1", "3 start app.0"), ("nginx:2", "5 start app.0")])
async def test_only_a_new_image_interrupts_a_pull(node, image, calls):
    node.runtime.delays = {"ensure_image": 5}
    await node.run()
    await node.edit(containers=[container(image=image)], activeDeadlineSeconds=99)
    assert await node.watch(9) == calls


async def test_a_new_pod_does_not_get_a_cached_config_map(node):
    volumes = [{"name": "data", "configMap": {"name": "late"}}]
    await node.run(container(volumeMounts=MOUNTS), name="early", volumes=volumes)
    await node.client.create(CONFIGMAPS, {"metadata": {"name": "late", "namespace": "default"}})
    await node.run(container(volumeMounts=MOUNTS), volumes=volumes)
    assert await node.read_states() == ["running"]


@pytest.mark.parametrize(
    ("support", "events"),
    [
        ("refused", "FailedCreatePodSandBox"),
        ("unenforced", f"NotEnforced {STARTED}"),
    ],
)
async def test_a_field_that_the_runtime_lacks_is_reported(node, support, events):
    node.runtime.support = RuntimeSupport(**{support: {"containers.tty": "no terminals"}})
    await node.create(container(tty=True), volumes=VOLUMES)
    await node.watch(1)
    assert node.events.take_reasons() == events


@pytest.mark.parametrize(("tty", "events"), [(False, STARTED), (True, "Failed")])
async def test_an_ephemeral_container_is_checked_when_it_is_added(node, tty, events):
    node.runtime.support = RuntimeSupport(refused={"containers.tty": "no terminals"})
    await node.run(volumes=VOLUMES)
    await node.edit(ephemeralContainers=[container("debug", tty=tty)])
    await node.watch(1)
    assert node.events.take_reasons() == events


async def test_an_event_names_the_field_of_its_container(node):
    await node.create(initContainers=[container("init", "once")], ephemeralContainers=[container("debug")])
    await node.watch(2)
    paths = [about.field_path for about, reason, _ in node.events.records if reason == "Started"]
    assert paths == ["spec.initContainers{init}", "spec.ephemeralContainers{debug}", "spec.containers{app}"]


async def test_a_mount_that_the_runtime_has_moved_is_reported(node):
    node.runtime.list_container_warnings = lambda container_id: ["/data is elsewhere"]
    await node.create()
    await node.watch(1)
    assert node.events.take_reasons() == "Pulled Created MountPathUnavailable Started"


@pytest.mark.parametrize(("host_network", "events"), [(False, "NoIPv6Address"), (True, "")])
async def test_a_pod_with_one_address_on_a_dual_stack_node_is_reported(idle_node, host_network, events):
    await idle_node.boot(ipv6="fd00::1", normal_events=False)
    await idle_node.create(hostNetwork=host_network)
    await idle_node.watch(1)
    assert idle_node.events.take_reasons() == events


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ({}, "already present on machine"),
        ({"was_pulled": True}, "Successfully pulled"),
        ({"pull_error": "denied"}, "loaded on this machine: denied"),
    ],
)
async def test_an_event_tells_where_an_image_came_from(node, monkeypatch, source, message):
    monkeypatch.setattr(SimulatedVolumeManager, "login_finder", lambda *_: object())
    monkeypatch.setattr(ImageProvider, "provide_image", lambda *_: asyncio.sleep(0, ProvidedImage("id", **source)))
    await node.create()
    await node.watch(1)
    assert any(message in text for _, _, text in node.events.records)


async def test_a_new_image_that_crashes_backs_off(node):
    await node.run()
    await node.edit(containers=[container(image="crash")])
    assert await node.watch(9) == "0 stop app.0, 0 start app.1, 1 start app.2, 1 remove app.0"


async def test_a_container_that_succeeds_after_a_restart_reports_no_back_off(node):
    await node.run(container(), container("other"), restartPolicy="OnFailure")
    await node.runtime.kill_container(f"{node.uid}.app.0")
    node.runtime.notify_all_pods()
    await node.watch(1)
    await node.runtime.stop_container(f"{node.uid}.app.1")
    node.runtime.notify_all_pods()
    await node.watch(1)
    assert (await node.read_states(), node.events.take_reasons()) == (["Completed", "running"], STARTED)


async def test_the_events_of_a_repeated_failure_back_off_until_the_cause_changes(node):
    volumes = [{"name": name, "configMap": {"name": name}} for name in ("first", "second")]
    mounts = [{"name": name, "mountPath": f"/{name}"} for name in ("first", "second")]
    await node.create(container(volumeMounts=mounts), volumes=volumes)
    await node.watch(70)
    assert node.events.take_reasons().split() == ["FailedMount"] * 7
    await node.client.create(CONFIGMAPS, {"metadata": {"name": "first", "namespace": "default"}})
    await node.watch(8)
    assert "FailedMount" in node.events.take_reasons()
