"""The cluster in which a story plays: its calls can fail, and its containers record what happens to them."""

import asyncio
from collections import Counter

from orchestrator.client.client import Client
from orchestrator.embedding.goal import build_goal_predicate
from orchestrator.embedding.runtime import EmbeddedRuntime
from orchestrator.kubelet.probes.prober import SimulatedProber, SlowProber
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.runtime.slow import SlowRuntime
from podium import Behaviour, Cluster, Rule
from tests.sweep.calls import SweptTransport, add_failures
from tests.sweep.snapshot import History

LATENCY_SECONDS = 0.05
GOAL_SECONDS = 150
SETTLE_SECONDS = 35
"""The time between a goal and its snapshot. It covers an outage and the back-off that follows."""
InlineRuntime, TaskRuntime = add_failures(SimulatedRuntime), add_failures(SlowRuntime)


class StoryRuntime(EmbeddedRuntime):
    async def _start_components(self):
        self.node_factory.simulation._create_runtime = self._create_container_runtime
        await super()._start_components()

    def _create_container_runtime(self, clock):
        world = self.node_factory.simulation.world
        if self.cluster.story.uses_tasks:
            prober = SlowProber(runtime := TaskRuntime(world, clock, LATENCY_SECONDS))
        else:
            prober = SimulatedProber(runtime := InlineRuntime(world, world.machine, clock))
        runtime.log = self.cluster.log
        return runtime, prober

    def client_for(self, identity):
        transport = SweptTransport(
            self.mailboxes.create_transport(identity), self.links, identity.user, self.cluster.log
        )
        return Client(transport if identity.user.startswith("system:node:") else self.wrap_in_waking(transport))


class StoryCluster(Cluster):
    """A container never ends by itself. The image ``app`` obeys SIGTERM, and the image ``stubborn`` needs SIGKILL."""

    _runtime_type = StoryRuntime

    def __init__(self, story, log):
        self.story, self.log = story, log
        self.stages = {}
        """The running containers, each with the future of its exit code."""
        self.effects = Counter()
        self.checkpoints = []
        """For each goal: its description, the seconds that were needed to reach it, and the snapshot."""
        rules = [
            Rule(Behaviour(start_seconds=0.1, jitter_seconds=0.3), image="plain:*"),
            Rule(Behaviour(play=self._play)),
        ]
        super().__init__(story.nodes, clock="virtual", cpu="4", behaviours=rules, normal_events=False)
        self._history = History(self._runtime.memory)
        if story.prepare is not None:
            story.prepare(self._runtime)

    async def _play(self, stage):
        def run_command(command):
            self.effects[f"{command[0]} in {stage.name}"] += 1
            return 0, "done"

        stage.commands = run_command
        stage.log("started")
        self.effects[f"start of {stage.name}"] += 1
        exit_code = self.stages[stage] = asyncio.get_running_loop().create_future()
        try:
            await stage.stopping.wait()
            if exit_code.done():
                return exit_code.result()
            self.effects[f"SIGTERM for {stage.name}"] += 1
            return await exit_code if stage.image.startswith("stubborn") else 0
        finally:
            del self.stages[stage]

    def list_containers(self, name):
        stages = [stage for stage in self.stages if stage.name == name]
        assert stages, f"no container {name} runs"
        return stages

    def end_containers(self, name, code):
        for stage in self.list_containers(name):
            self.stages[stage].set_result(code)
            stage.stopping.set()

    async def set_up(self, manifest):
        """Apply objects before the first call that may fail, because another story covers their creation."""
        self.log.is_recording = False
        await self.apply(manifest)
        await self.advance(3)
        self.log.is_recording = True

    async def reach(self, what, goal="Ready", *, namespace="", settle=SETTLE_SECONDS):
        """Wait for a goal, and take a snapshot before the story's next step can hide a missing retry."""
        is_met, seconds = build_goal_predicate(goal), 0
        while not is_met(await self.find(what, namespace=namespace)):
            if seconds == GOAL_SECONDS:
                await self.wait(what, goal, namespace=namespace, timeout=0)  # The error explains the cause.
            await self.advance(1)
            seconds += 1
        await self.advance(settle)
        runtimes = self._runtime.node_factory.simulation.runtimes.values()
        self.checkpoints.append((what, seconds, await self._history.take_snapshot(runtimes) + self.effects))
