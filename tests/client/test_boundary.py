"""A failure stays within its object, is reported and retried, and is forgotten when it ends."""

import asyncio
import subprocess
import sys
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from actors import Actor, Ask, System
from orchestrator.client.boundary import EXCEPTION_LOG_EVENT, REASON, ObjectBoundary
from orchestrator.client.errors import TransportError
from orchestrator.client.recorder import EventRecorder, InvolvedObject
from tests.support.degradations import read_causes

WORK = "suspended-objects"


class Handle(Ask[None], wire_name="tests.client.boundary.Handle"):
    key: str


class Component(Actor):
    """Raises the error that the scene has for an object."""

    def __init__(self, scene):
        self.scene = scene

    async def start(self):
        self.scene.boundary = ObjectBoundary(self.context, self.scene, "the sorter", self.scene.record_retry)

    async def receive(self, message: Handle) -> None:
        with self.scene.boundary.guard(message.key, describe(message.key)):
            await asyncio.sleep(0)
            if message.key in self.scene.errors:
                raise self.scene.errors[message.key]
            self.scene.handled.append(message.key)


class Scene(EventRecorder):
    def __init__(self, system):
        self.system, self.started_at = system, system.clock.monotonic()
        self.errors, self.handled, self.recorded, self.retries = {}, [], [], []

    def event(self, about, type, reason, message, *, action=""):
        self.recorded.append((about.name, type, reason, message))

    def record_retry(self, key):
        self.retries.append(round(self.system.clock.monotonic() - self.started_at))

    async def handle(self, *keys):
        for key in keys:
            await self.component.ask(Handle(key))


def describe(key):
    return InvolvedObject("v1", "Service", "shop", key)


@pytest.fixture
async def scene():
    async with System() as system:
        scene = Scene(system)
        scene.component = await system.spawn(lambda: Component(scene))
        yield scene


async def test_an_exception_suspends_only_its_object(scene, contained_exceptions):
    scene.errors["bad"] = ValueError("hunter2")
    await scene.handle("first", "bad", "bad", "last")
    assert (scene.handled, scene.system.crashes, len(contained_exceptions)) == (["first", "last"], 0, 2)
    [(name, event_type, reason, message)] = scene.recorded
    assert (name, event_type, reason) == ("bad", "Warning", REASON)
    assert "ValueError in receive (test_boundary.py:" in message
    assert "hunter2" not in message
    assert read_causes(scene.system)[WORK].startswith("Service shop/bad in the sorter: internal error: ValueError")


async def test_the_text_of_an_exception_is_in_neither_the_status_nor_the_log(scene, contained_exceptions):
    scene.errors["bad"] = ValueError("hunter2")
    with capture_logs() as lines:
        await scene.handle("bad")
    [line] = [line for line in lines if line["event"] == EXCEPTION_LOG_EVENT]
    assert "in receive" in line["exception"]
    assert "hunter2" not in repr((lines, read_causes(scene.system)))


async def test_retries_back_off_and_end_with_a_success(scene, contained_exceptions):
    scene.errors["bad"] = KeyError("name")
    await scene.handle("bad")
    await asyncio.sleep(1200)
    assert scene.retries == [1, 3, 7, 15, 31, 63, 127, 255, 511, 811, 1111]
    await scene.handle("bad")
    assert len(scene.recorded) == 2
    scene.errors.clear()
    await scene.handle("bad")
    await asyncio.sleep(1200)
    assert (len(scene.retries), read_causes(scene.system)) == (11, {})
    assert scene.recorded[-1] == ("bad", "Normal", "ProcessingResumed", "Work on this object has resumed in the sorter")


async def test_an_object_is_suspended_until_every_failed_step_has_succeeded(scene):
    for step in ("rules", "routes"):
        scene.boundary.report_failure("bad", describe("bad"), f"the kernel refused the {step}", step)
    scene.boundary.report_success("bad", "rules")
    scene.boundary.report_success("bad")
    assert read_causes(scene.system) == {WORK: "Service shop/bad in the sorter: the kernel refused the routes"}
    scene.boundary.report_success("bad", "routes")
    assert read_causes(scene.system) == {}


async def test_deleted_objects_are_forgotten(scene):
    for key in ("deleted", "kept"):
        scene.boundary.report_failure(key, describe(key), "refused")
    scene.boundary.retain({"kept"})
    assert read_causes(scene.system) == {WORK: "Service shop/kept in the sorter: refused"}


async def test_a_failure_of_no_object_restarts_the_actor_and_ends_its_suspensions(scene):
    scene.boundary.report_failure("bad", describe("bad"), "refused")
    scene.errors["any"] = TransportError("unavailable", "the API server is gone")
    await asyncio.gather(scene.handle("any"), return_exceptions=True)
    await asyncio.sleep(60)
    assert (scene.system.crashes, read_causes(scene.system)) == (1, {})


@pytest.mark.slow
def test_a_contained_exception_fails_a_test_that_does_not_expect_it(tmp_path):
    (tmp_path / "test_careless.py").write_text(
        "import pytest\n"
        "from orchestrator.client.boundary import EXCEPTION_LOG_EVENT\n"
        "from tests.client.test_boundary import scene\n"
        "async def test_in_process(scene):\n"
        "    scene.errors['bad'] = KeyError()\n"
        "    await scene.handle('bad')\n"
        "@pytest.mark.slow\n"
        "def test_in_daemon(tmp_path):\n"
        "    (tmp_path / 'daemon.log').write_text(EXCEPTION_LOG_EVENT)\n"
    )
    (tmp_path / "base/of").mkdir(parents=True)  # Too deep for the guard of this test.
    options = ["-c", "pyproject.toml", "-m", "", "-p", "tests.conftest", f"--basetemp={tmp_path / 'base/of/tests'}"]
    command = [sys.executable, "-m", "pytest", *options, str(tmp_path / "test_careless.py")]
    output = subprocess.run(command, cwd=Path(__file__).parents[2], capture_output=True, text=True).stdout
    assert "2 passed, 2 errors" in output
    assert "a boundary contained an exception of Service shop/bad in the sorter" in output
