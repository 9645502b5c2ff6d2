"""The sweep reaches everything that it must fail, and notices a missing retry."""

import ast

import pytest
from msgspec.structs import replace

from orchestrator.client import workqueue
from orchestrator.controllers.registry import CONTROLLERS
from orchestrator.kubelet.pods.stopper import ContainerStopper
from tests.sweep.__main__ import select_cases
from tests.sweep.required import REAL_TIME_WRITES, RUNTIME_METHODS, find_writes, iter_writes
from tests.sweep.runs import find_problem, list_cases, play_undisturbed
from tests.sweep.stories import STORIES

pytestmark = pytest.mark.slow


def list_failed_operations(names):
    return {case.call.operation for name in names for case in list_cases(name)}


def list_problems(pattern):
    cases = select_cases([pattern])
    assert cases
    return [f"{case} {problem}" for case in cases if (problem := find_problem(case))]


def test_every_write_of_a_component_is_failed():
    failed = list_failed_operations(STORIES).union(*REAL_TIME_WRITES.values())
    assert {write: path for write, path in find_writes().items() if write not in failed} == {}


def test_writes_are_found_by_the_constant_or_by_the_controller_of_their_kind():
    source = (
        "class Jobs(Controller, kind=JOBS):\n  update_status(self.kind, job); client.patch(PODS, subresource='resize')"
    )
    assert list(iter_writes(ast.parse(source))) == ["update jobs/status", "patch pods/resize"]


@pytest.mark.parametrize("uses_tasks", [False, True])
def test_every_method_of_the_runtime_is_failed(uses_tasks):
    failed = list_failed_operations(name for name, story in STORIES.items() if story.uses_tasks == uses_tasks)
    assert [method for method in RUNTIME_METHODS if f"runtime {method}" not in failed] == []


def test_every_controller_takes_part():
    used = set().union(*(play_undisturbed(name).controllers for name in STORIES))
    assert [entry.name for entry in CONTROLLERS if entry.name not in used] == []


@pytest.mark.parametrize(
    "pattern",
    [
        "restarts:*:runtime stop_container:1",
        "restarts:*:runtime kill_container:1",
        "restarts:*:patch pods/status:1:conflict",
        "restarts:*:delete pods:1:conflict",
        "hooks:*:runtime start_container:*:after",
        "hooks:*:runtime remove_pod",
        "reboot:*:runtime start_container:1",
        "busy-service:*:update endpoint*:1:outage",
        "tokens:token-cleaner:delete secrets:1",
        "suspended-job:job:patch pods:1:before",
        "adoption:replicaset:patch pods:1:outage",
        "taint:taint-eviction:patch pods/status:1:before",
        "device-claim:device-taint-eviction:patch pods/status:1:before",
    ],
)
def test_a_failed_call_changes_nothing(pattern):
    assert list_problems(pattern) == []


def test_the_sweep_notices_a_signal_that_counts_as_sent_before_the_call(monkeypatch):
    async def send_stop_signal(self, local_state, container_id):
        local_state.stopping = replace(local_state.stopping, signalled=True)
        await self.runtime.stop_container(container_id)

    play_undisturbed("restarts")
    monkeypatch.setattr(ContainerStopper, "_send_stop_signal", send_stop_signal)
    assert "SIGTERM for main: 0 times" in list_problems("restarts:*:runtime stop_container:1:before")[0]


def test_the_sweep_notices_a_back_off_that_counts_events(monkeypatch):
    def retry(self, key, causes=()):
        self._failures[key] = (self.failures(key) + 1, 0.0)
        self.add_after(key, min(0.0025 * 2 ** self.failures(key), 1000), causes)

    play_undisturbed("busy-service")
    monkeypatch.setattr(workqueue.WorkQueue, "retry", retry)
    assert "endpoints/web" in list_problems("busy-service:endpoints:update endpoints:1:outage")[0]
