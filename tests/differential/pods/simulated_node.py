"""A simulated node whose containers imitate ``program.sh``. Only statuses and Events are compared there."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from orchestrator.client.client import Client
from orchestrator.client.kinds import EVENTS, PODS
from orchestrator.embedding import Cluster
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from orchestrator.kubelet.runtime.stage import Stage
from tests.differential.pods.scenario import MISSING_IMAGE, Object, Scenario


@asynccontextmanager
async def start_simulated_node() -> AsyncIterator[SimulatedNode]:
    """A node for one scenario, in virtual time."""
    async with Cluster(clock="virtual") as cluster:
        node = SimulatedNode(cluster.client)
        cluster.behave(Rule(Behaviour(pull_error="absent"), MISSING_IMAGE), Rule(Behaviour(play=node.run_program)))
        yield node


class SimulatedNode:
    def __init__(self, client: Client) -> None:
        self.client = client
        self.runs: Counter[str] = Counter()
        self.failed_hooks: set[tuple[str, str]] = set()
        self.waiting: dict[str, tuple[Stage, asyncio.Future[int]]] = {}

    async def run_program(self, stage: Stage) -> int:
        self.runs[stage.name] += 1
        run, actions = self.runs[stage.name], stage.env["RUNS"].split()
        position = min(run, len(actions))
        stage.commands = lambda command: (self.run_hook(stage.name, *command[3:5]), "")
        if actions[position - 1] == "wait":
            arguments = "".join(f"[{argument}]" for argument in stage.arguments[3:]) or "[]"
            stage.log(f"run {run} with {arguments}")
            stage.ready = run > 1 or "FAILS_STARTUP" not in stage.env
            code = await self.wait_for_exit(stage)
        else:
            stage.log(f"entry {position}")
            code = int(actions[position - 1])
        stage.termination_message = stage.env.get("MESSAGE", "")
        return code

    def run_hook(self, container: str, kind: str, outcome: str) -> int:
        if outcome != "fail" or (container, kind) in self.failed_hooks:
            return 0
        self.failed_hooks.add((container, kind))
        return 1

    async def wait_for_exit(self, stage: Stage) -> int:
        async def handle_stop_signal() -> None:
            await stage.stopping.wait()
            if stage.env["ON_TERM"].isdigit() and not code.done():
                code.set_result(int(stage.env["ON_TERM"]))

        code: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self.waiting[stage.name] = stage, code
        async with asyncio.TaskGroup() as tasks:
            handler = tasks.create_task(handle_stop_signal())
            await code
            handler.cancel()
        return code.result()

    async def read_objects(self, scenario: Scenario) -> tuple[Object | None, list[Object]]:
        pods, events = [(await self.client.list(kind, "default")).objects() for kind in (PODS, EVENTS)]
        return next(iter(pods), None), [event for event in events if event["involvedObject"]["name"] == scenario.name]

    def prepare_volume(self, scenario: Scenario) -> Object:
        return {"emptyDir": {}}

    def end_program(self, scenario: Scenario, container: str, code: int) -> None:
        if container in self.waiting and not self.waiting[container][1].done():
            self.waiting[container][1].set_result(code)

    def fail_probe(self, scenario: Scenario, container: str, kind: str) -> None:
        if container in self.waiting:
            setattr(self.waiting[container][0], "healthy" if kind == "liveness" else "ready", False)

    def observe_programs(self, scenario: Scenario) -> Object:
        return {}

    async def read_logs(self, scenario: Scenario, pod: Object) -> Object:
        return {}

    async def run_command(self, scenario: Scenario, container: str, script: str) -> Object:
        return {}
