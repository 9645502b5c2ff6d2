"""A program that uses actors and clusters after a tool has patched asyncio or the clock."""

import asyncio
import contextlib
import sys
from pathlib import Path
from unittest import mock

CLEANUP = contextlib.ExitStack()


def apply_nest_asyncio():
    import nest_asyncio2

    nest_asyncio2.apply()


def start_debugpy():
    import debugpy

    debugpy.listen(("127.0.0.1", 0), in_process_debug_adapter=True)
    debugpy.debug_this_thread()


def start_coverage():
    import coverage

    measurement = coverage.Coverage(data_file=None, config_file=False, branch=True)
    measurement.start()
    CLEANUP.callback(measurement.stop)


def start_sentry():
    import sentry_sdk
    from sentry_sdk.integrations.asyncio import AsyncioIntegration

    sentry_sdk.init(dsn="", integrations=[AsyncioIntegration()], auto_enabling_integrations=False, traces_sample_rate=1)
    assert asyncio.get_running_loop().get_task_factory() is not None


def start_opentelemetry():
    from opentelemetry.instrumentation.asyncio import AsyncioInstrumentor

    AsyncioInstrumentor().instrument()


def freeze_time(date="2020-02-03", **options):
    import freezegun
    import msgpack  # noqa: F401  (Its compiled code warns if it is imported while the date is frozen.)

    CLEANUP.enter_context(freezegun.freeze_time(date, **options))


def travel_in_time():
    import time_machine

    CLEANUP.enter_context(time_machine.travel("2020-02-03"))


def mock_sleep():
    CLEANUP.enter_context(mock.patch("asyncio.sleep", mock.AsyncMock()))


def make_tasks_eager():
    asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)


def remove_task_switches():
    del asyncio._enter_task, asyncio._leave_task


TOOLS = {
    "nest_asyncio": apply_nest_asyncio,
    "debugpy": start_debugpy,
    "coverage": start_coverage,
    "sentry": start_sentry,
    "opentelemetry": start_opentelemetry,
    "freezegun": freeze_time,
    "freezegun-real-asyncio": lambda: freeze_time(real_asyncio=True),
    "freezegun-tick": lambda: freeze_time("2050-01-01", tick=True),
    "time-machine": travel_in_time,
    "mocked-sleep": mock_sleep,
    "eager-tasks": make_tasks_eager,
    "no-task-switches": remove_task_switches,
}
CONTAINER = {"name": "main", "image": "web"}
DEPLOYMENT = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "web"},
    "spec": {
        "replicas": 2,
        "selector": {"matchLabels": {"app": "web"}},
        "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [CONTAINER]}},
    },
}


async def check_actors():
    import anyio

    from actors import Actor, Ask, System, Tell

    calls = []

    class Note(Tell): ...

    class Count(Ask[int]): ...

    class Counter(Actor):
        async def start(self):
            self.group = await anyio.create_task_group().__aenter__()

        async def receive(self, message):
            calls.append(type(message).__name__)
            return len(calls)

        async def stop(self, exit):
            await self.group.__aexit__(None, None, None)
            calls.append("stop")

    async with System() as system:
        counter = await system.spawn(Counter)
        counter.tell_nowait(Note())
        assert calls == [], "the handler ran inside tell_nowait"
        assert [await counter.ask(Count()) for _ in range(3)] == [2, 3, 4]
    assert calls[-1] == "stop"


def write_kubeconfig(cluster):
    path = Path("kubeconfig")
    path.write_text(cluster.kubeconfig())
    return path


async def check_cluster(clock, serve=True):
    from orchestrator.client.client import Client
    from orchestrator.client.https import HttpTransport
    from orchestrator.client.kinds import PODS
    from orchestrator.client.kubeconfig.reader import load_kubeconfig
    from podium import Cluster

    async with Cluster(nodes=2, clock=clock, serve=serve) as cluster:
        await cluster.apply(DEPLOYMENT)
        await cluster.wait("deployment/web", "Available")
        if not serve:
            return
        transport = HttpTransport(load_kubeconfig(write_kubeconfig(cluster)))
        try:
            assert len((await Client(transport).list(PODS, "default")).items) == 2
        finally:
            await transport.close()
        if clock == "virtual":  # Time advances again after a request.
            await cluster.advance(60)


async def main(tool, moment):
    if moment == "after-import":
        await check_cluster("virtual")
    with CLEANUP:
        TOOLS[tool]()
        await check_actors()
        if tool == "freezegun":  # It stops the event loop's timers too.
            await check_cluster("virtual", serve=False)
        else:
            await asyncio.gather(check_cluster("virtual"), check_cluster("real"))
    print("passed")


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
