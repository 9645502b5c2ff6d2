"""A scheduler with an API server."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from actors import Ref, child
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import EVENTS, NODES, PODS
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import Identity, Request, Response
from orchestrator.scheduler.actor import Scheduler
from tests.support.harness import FakeApiHarness

Object = dict[str, Any]


class SchedulerHarness(FakeApiHarness):
    """A scheduler whose client can lose bindings, through ``lossy``."""

    lossy: LossyTransport

    async def node(self, name: str, cpu: str = "4", pods: str = "110", **spec: Any) -> Object:
        status = {"allocatable": {"cpu": cpu, "memory": "8Gi", "pods": pods}}
        labels = {"kubernetes.io/hostname": name}
        return await self.client.create(
            NODES, {"metadata": {"name": name, "labels": labels}, "spec": spec, "status": status}
        )

    async def pod(self, name: str, cpu: str = "100m", **spec: Any) -> Object:
        container = {"name": "c", "image": "x", "resources": {"requests": {"cpu": cpu}}}
        obj = {"metadata": {"name": name, "labels": {"app": "web"}}, "spec": {"containers": [container], **spec}}
        return await self.client.create(PODS, obj, "default")

    async def placements(self) -> dict[str, str]:
        pods = (await self.client.list(PODS)).objects()
        return {pod["metadata"]["name"]: pod["spec"].get("nodeName", "") for pod in pods}

    async def events(self, reason: str) -> list[str]:
        return [event["message"] for event in await self.objects(EVENTS) if event["reason"] == reason]


class LossyTransport(MailboxTransport):
    """Loses the responses of the next ``lost`` batches with bindings. With ``before`` their requests are lost too."""

    __slots__ = ("before", "lost")

    def __init__(self, api: Ref[Any]) -> None:
        super().__init__(api, Identity("test"))
        self.lost = 0
        self.before = False

    async def batch(self, requests: list[Request]) -> list[Response]:
        loses = self.lost > 0 and any(request.target.subresource == "binding" for request in requests)
        if loses:
            self.lost -= 1
        if loses and self.before:
            raise TransportError("batch", "it was lost on its way")
        responses = await super().batch(requests)
        if loses:
            raise TransportError("batch", "its answer was lost")
        return responses


@asynccontextmanager
async def start_scheduler() -> AsyncIterator[SchedulerHarness]:
    async with SchedulerHarness.start() as harness:
        harness.lossy = LossyTransport(harness.api)
        harness.client = Client(harness.lossy)
        recorder = await harness.start_recorder("default-scheduler")
        scheduler = child(Scheduler, harness.client, harness.create_informers(), recorder)
        await harness.system.spawn(scheduler, name="scheduler")
        yield harness
