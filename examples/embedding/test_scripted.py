"""Containers that follow a script."""

from podium import Behaviour, Rule

POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "worker"},
    "spec": {
        "restartPolicy": "Never",
        "containers": [
            {
                "name": "main",
                "image": "worker:1",
                "env": [{"name": "MODE", "value": "fast"}],
                "readinessProbe": {"exec": {"command": ["ready"]}, "periodSeconds": 1},
            }
        ],
    },
}


async def worker(stage):  # runs as the container and ends it by returning
    stage.log(f"mode {stage.env['MODE']}")  # a line of the container's log, with its time; stderr=True too
    stage.http["/healthz"] = (200, "ok")  # the answer to probes and port-forward
    stage.ready = False  # also healthy, cpu_millis and memory_bytes, which probes and metrics read
    await stage.sleep(30)  # on the cluster's clock
    stage.ready = True
    await stage.stopping.wait()  # until the stop signal
    return 0  # the exit code; an exception is a crash


async def test_a_coroutine_plays_a_container(cluster):
    cluster.behave(
        Rule(Behaviour(http={"/healthz": (200, "ok")}, cpu_curve=lambda age, now: 100 + age), image="web:*"),
        Rule(Behaviour(play=worker), image="worker:*"),
    )
    await cluster.apply(POD)
    await cluster.wait("pod/worker", "phase=Running")
    assert (await cluster.wait("pod/worker", "Ready=False")) is not None
    await cluster.wait("pod/worker", "Ready", timeout=40)
    await cluster.delete("pod/worker")
    await cluster.wait("pod/worker", "deleted")


async def test_a_crashing_container_backs_off(cluster):
    cluster.behave(Rule(Behaviour(run_seconds=1.0, exit_code=3), image="podium/web*"))
    await cluster.apply("web.yaml")
    await cluster.advance(seconds=20)
    pods = await cluster.list("pods", app="web")
    await cluster.wait(f"pod/{pods[0].metadata.name}", lambda pod: "CrashLoopBackOff" in str(pod.status))
