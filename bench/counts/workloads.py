"""Short workloads that repeat exactly. Each prepares itself, and does the work to count within ``measured()``.

The functions import Podium themselves, because imports are a part of what is counted.
"""

import io
import os
import random
import subprocess
import sys
import tempfile
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, redirect_stdout
from datetime import datetime
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

Measured = Callable[[], AbstractContextManager[object]]
WEB = Path(__file__).parents[2] / "examples/web.yaml"
WORKLOAD_COUNT, WRITE_COUNT, TRACE_PODS, ASK_COUNT, LISTED_PODS = 20, 200, 300, 500, 100
DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: sites.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: sites, kind: Site}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties: {replicas: {type: integer}, hosts: {type: array, items: {type: string}}}
"""


def run_deterministically(program: Any) -> None:
    from actors.testing import run

    run(program, seed=1, shuffle=False)


def import_daemon(measured: Measured) -> None:
    with measured():
        for module in ("orchestrator.daemon.process", "orchestrator.embedding.daemon", "orchestrator.ui.routes"):
            import_module(module)


def run_first_test(measured: Measured) -> None:
    async def deploy_example() -> None:
        from podium import Cluster

        async with Cluster(nodes=3) as cluster:
            await cluster.apply(WEB)
            await cluster.wait("deployment/web", "Available")

    with measured():
        run_deterministically(deploy_example())


def run_later_test(measured: Measured) -> None:
    run_first_test(nullcontext)
    run_first_test(measured)


def run_get_command(measured: Measured) -> None:
    from orchestrator.cli.main import main

    command = [sys.executable, "-m", "orchestrator.cli.main", "test", "--", "sh", "-c", 'echo "$KUBECONFIG"; cat']
    with tempfile.TemporaryDirectory() as home:
        os.environ["HOME"] = home
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
            assert server.stdout is not None
            os.environ["KUBECONFIG"] = server.stdout.readline().strip()
            with measured(), redirect_stdout(io.StringIO()):
                assert main(["get", "services"]) == 0


def pass_idle_hour(measured: Measured) -> None:
    from podium import Cluster

    async def run_cluster() -> None:
        async with Cluster(nodes=3) as cluster:
            await cluster.apply(WEB)
            await cluster.wait("deployment/web", "Available")
            with measured():
                await cluster.advance(hours=1)

    run_deterministically(run_cluster())


def build_workload(kind: str, number: int) -> dict[str, Any]:
    labels = {"app": f"app-{number}"}
    pod: dict[str, Any] = {"containers": [{"name": "main", "image": f"app:{number}"}]}
    spec: dict[str, Any] = {"template": {"metadata": {"labels": labels}, "spec": pod}}
    if kind == "Job":
        pod["restartPolicy"] = "Never"
    else:
        spec |= {"replicas": 2, "selector": {"matchLabels": labels}}
    version = "batch/v1" if kind == "Job" else "apps/v1"
    return {"apiVersion": version, "kind": kind, "metadata": {"name": labels["app"]}, "spec": spec}


def roll_out_workloads(kind: str, measured: Measured) -> None:
    from podium import Cluster

    async def roll_out(cluster: Cluster, numbers: range) -> None:
        await cluster.apply([build_workload(kind, number) for number in numbers])
        await cluster.advance(10)

    async def run_cluster() -> None:
        async with Cluster(nodes=3) as cluster:
            await roll_out(cluster, range(1))
            with measured():
                await roll_out(cluster, range(1, WORKLOAD_COUNT + 1))
            for workload in await cluster.list(kind.lower()):
                assert workload.status.get("succeeded") or workload.status.readyReplicas == 2

    run_deterministically(run_cluster())


def write_custom_objects(verb: str, measured: Measured, *, is_repeated: bool = False) -> None:
    from podium import Cluster

    first, *sites = (
        {
            "apiVersion": "example.com/v1",
            "kind": "Site",
            "metadata": {"name": f"site-{number}", "namespace": "default", "labels": {"team": "shop"}},
            "spec": {"replicas": number, "hosts": [f"{number}.example.com", f"www.{number}.example.com"]},
        }
        for number in range(WRITE_COUNT + 1)
    )

    async def run_cluster() -> None:
        async with Cluster(nodes=1) as cluster:
            await cluster.apply(DEFINITION)
            await cluster.apply(first)
            await cluster.settle()
            kind, client = await cluster.kind("sites"), cluster.client
            for context in (nullcontext, measured) if is_repeated else (measured,):
                with context():
                    for site in sites:
                        await (
                            client.apply(kind, site, manager="bench") if verb == "apply" else client.create(kind, site)
                        )

    run_deterministically(run_cluster())


def encode_pod_list(accept: str, measured: Measured) -> None:
    """The first and the second response to a list of different pods."""
    from actors import LoopClock
    from bench.kubernetes.objects import build_pod
    from orchestrator.api.schema import load_schema
    from orchestrator.apimachinery.encoded import encode
    from orchestrator.apiserver.http.encoding.negotiation import negotiate_media_type
    from orchestrator.apiserver.http.encoding.object_cache import ObjectCache
    from orchestrator.apiserver.http.encoding.responses import ResponseFormat, build_http_response
    from orchestrator.apiserver.offloading import Offloader
    from orchestrator.client.protocol import Response
    from podium import Cluster

    async def run_cluster() -> None:
        pods = [build_pod(number) for number in range(LISTED_PODS + 1)]
        async with Cluster(nodes=1) as cluster:
            await cluster.apply(pods)
            stored = enumerate(zip(await cluster.list("pods"), pods, strict=True), 1)
            first, *items = (encode({**obj, "status": pod["status"]}, revision) for revision, (obj, pod) in stored)
        view = ResponseFormat(negotiate_media_type(f"{accept};g=meta.k8s.io;v=v1"))
        resource, cache, offloader = load_schema().resource("", "v1", "pods"), ObjectCache(), Offloader(LoopClock())
        assert resource is not None
        for context, lists in ((nullcontext, [[first]]), (measured, [items, items])):
            with context():
                for listed in lists:
                    await build_http_response(Response(200, items=listed), view, resource, cache, 2e9, offloader)

    run_deterministically(run_cluster())


def play_trace(measured: Measured) -> None:
    from orchestrator.cli.main import main

    draw = random.Random(1).randint
    rows = [f"pod-{number},{number},{draw(60, 600)}s,{draw(1, 8)},{draw(1, 16)}Gi\n" for number in range(TRACE_PODS)]
    with tempfile.TemporaryDirectory() as folder, redirect_stdout(io.StringIO()):
        path = Path(folder, "trace.csv")
        for context, pods, nodes in ((nullcontext, 2, 2), (measured, TRACE_PODS, 1500)):
            path.write_text("name,arrival,duration,cpu,memory\n" + "".join(rows[:pods]))
            with context():
                assert main(["simulate", "--trace", str(path), "--nodes", f"count={nodes},cpu=8,memory=32Gi"]) == 0


def ask_with_value(value: Any, measured: Measured) -> None:
    from actors import Actor, Ask, System

    class Offer(Ask[None]):
        __annotations__ = {"value": type(value)}

    class Receiver(Actor):
        async def receive(self, message: Any) -> None:
            assert message.value == value

    async def run_system() -> None:
        message = Offer(value)
        async with System() as system:
            receiver = await system.spawn(Receiver)
            for context in (nullcontext, measured):
                with context():
                    for _ in range(ASK_COUNT):
                        await receiver.ask(message)

    run_deterministically(run_system())


def ask_with_model(measured: Measured) -> None:
    from pydantic import BaseModel

    class Order(BaseModel):
        number: int
        items: list[str]

    ask_with_value(Order(number=1, items=["tea", "cake"]), measured)


IMPORT_WORKLOADS = {"daemon-imports": import_daemon, "first-test": run_first_test, "get-command": run_get_command}
"""Their calls depend on whether bytecode is cached, so their budget counts modules."""
WORKLOADS: dict[str, Callable[[Measured], None]] = {
    **IMPORT_WORKLOADS,
    "later-test": run_later_test,
    "idle-hour": pass_idle_hour,
    "deployments": partial(roll_out_workloads, "Deployment"),
    "jobs": partial(roll_out_workloads, "Job"),
    "statefulsets": partial(roll_out_workloads, "StatefulSet"),
    "apply": partial(write_custom_objects, "apply"),
    "unchanged-apply": partial(write_custom_objects, "apply", is_repeated=True),
    "create": partial(write_custom_objects, "create"),
    "table": partial(encode_pod_list, "application/json;as=Table"),
    "metadata": partial(encode_pod_list, "application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList"),
    "trace": play_trace,
    "ask-with-model": ask_with_model,
    "ask-with-zone": partial(ask_with_value, datetime(2026, 1, 1, tzinfo=ZoneInfo("Europe/Paris"))),
}
