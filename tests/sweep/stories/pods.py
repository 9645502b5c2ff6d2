"""Stories of the kubelet."""

from actors import Refused
from actors.testing import Probe
from orchestrator.client.nodes.sessions import OpenAttach, OpenExec, OpenLog
from orchestrator.client.nodes.usage import NodeStats
from tests.sweep.stories.story import (
    build_container,
    build_object,
    build_pod,
    story,
)


def has_restarted(count):
    return lambda pod: all(each.restartCount == count and each.ready for each in pod.status.containerStatuses)


@story(both_models=True)
async def restarts(cluster):
    probe = {"tcpSocket": {"port": 80}, "periodSeconds": 10, "failureThreshold": 1}
    await cluster.apply(build_pod("web", build_container(image="stubborn:1", livenessProbe=probe)))
    await cluster.reach("pod/web")
    cluster.end_containers("main", 1)
    await cluster.reach("pod/web", has_restarted(1))
    cluster.list_containers("main")[0].healthy = False
    await cluster.reach("pod/web", has_restarted(2))
    await cluster.delete("pod/web")
    await cluster.reach("pod/web", "deleted")


# A failed postStart hook restarts its container, and a failed preStop hook is not repeated.
@story(
    both_models=True,
    allowances={"*:runtime exec:1:*": ["*main*", "*.containerStatuses.*"], "*:runtime exec:2:*": ["preStop*"]},
)
async def hooks(cluster):
    lifecycle = {hook: {"exec": {"command": [hook]}} for hook in ("postStart", "preStop")}
    init = [build_container("sidecar", restartPolicy="Always"), build_container("init")]
    await cluster.apply(build_pod("web", build_container(lifecycle=lifecycle), initContainers=init))
    await cluster.reach("pod/web", lambda pod: pod.status.initContainerStatuses[1].state.running)
    cluster.end_containers("init", 0)
    await cluster.reach("pod/web")
    await cluster.patch("pod/web", {"metadata": {"finalizers": ["example.com/keep"]}})
    await cluster.delete("pod/web")
    await cluster.reach("pod/web", "phase=Succeeded")


@story(both_models=True)
async def pod_changes(cluster):
    def build_size(cpu, memory):
        return {"requests": {"cpu": cpu, "memory": memory}, "limits": {"cpu": cpu, "memory": memory}}

    small, large = build_size("1", "200Mi"), build_size("2", "100Mi")
    await cluster.set_up(build_pod("web", build_container(resources=small), resources=small))
    spec = {"containers": [{"name": "main", "resources": large}], "resources": large}
    await cluster.patch("pod/web", {"spec": spec}, subresource="resize")
    await cluster.reach("pod/web", lambda pod: pod.status.containerStatuses[0].resources.limits.cpu == "2")
    await cluster.patch("pod/web", {"spec": {"containers": [build_container(image="app:2")]}})
    await cluster.reach("pod/web", has_restarted(1))
    await cluster.patch("pod/web", {"spec": {"activeDeadlineSeconds": 1}})
    await cluster.reach("pod/web", "phase=Failed")


@story(both_models=True)
async def restart_of_all_containers(cluster):
    rule = {"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [7]}}
    trigger = build_container("trigger", restartPolicy="Never", restartPolicyRules=[rule])
    await cluster.set_up(build_pod("web", trigger, build_container(), restartPolicy="Never"))
    cluster.end_containers("trigger", 7)
    await cluster.reach("pod/web", has_restarted(1))


@story(both_models=True)
async def reboot(cluster):
    await cluster.set_up([build_pod("web", initContainers=[build_container("init", "plain:1")]), build_pod("orphan")])
    await cluster.faults.power_off("node-1")
    await cluster.delete("pod/orphan", grace_seconds=0)
    await cluster.advance(2)
    await cluster.faults.revive("node-1")
    await cluster.reach("pod/web", has_restarted(1))


@story()
async def configuration(cluster):
    sources = [{"configMapRef": {"name": "settings"}}]
    container = build_container(envFrom=sources, volumeMounts=[{"name": "key", "mountPath": "/key"}])
    await cluster.set_up([build_object("v1/ConfigMap", "settings"), build_object("v1/Secret", "key")])
    await cluster.apply(build_pod("web", container, volumes=[{"name": "key", "secret": {"secretName": "key"}}]))
    await cluster.reach("pod/web")
    await cluster.delete("pod/web", grace_seconds=0)
    await cluster.reach("pod/web", "deleted")


# The client of a failed exec gets the error, and decides whether to run its command again.
@story(both_models=True, allowances={"*:runtime open_exec:*:after": ["date in main"]})
async def sessions(cluster):
    await cluster.set_up(build_pod("web"))
    uid, kubelet = (await cluster.get("pod/web")).metadata.uid, cluster.system.ref("nodes/node-1")
    client = (await Probe.spawn(cluster.system)).ref
    for request in (
        OpenLog(uid, "main", client),
        OpenExec(uid, "main", ["date"], client),
        OpenAttach(uid, "main", client),
        NodeStats(),
    ):
        try:
            await kubelet.ask(request, 5)
        except Refused:
            await cluster.advance(11)
            await kubelet.ask(request, 5)
    await cluster.reach("pod/web")
