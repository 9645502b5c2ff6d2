"""Explicit names of message types in frames and stored jobs."""

import sys
import types

import pytest

from actors import Actor, Ask, Job, Jobs, PoolSize, System, Tell, submit
from actors.message import find_class_name, find_type, type_name
from actors.testing import MemoryStore


class Resize(Ask[int], wire_name="images.resize.v1"):
    width: int


class Crop(Resize):
    pass


class Doubler(Actor):
    async def receive(self, message):
        return 2 * message.width


@pytest.fixture(autouse=True)
def own_registry(monkeypatch):
    """Undo the definitions of each test, so that the test can run again in the same process."""
    monkeypatch.setattr("actors.message._types", dict(sys.modules["actors.message"]._types))


def run_module(monkeypatch, name, source):
    module = types.ModuleType(name)
    monkeypatch.setitem(sys.modules, name, module)
    exec(f"from actors import Ask, Tell\n{source}", vars(module))
    return module


async def test_frames_carry_the_wire_name_and_a_subclass_does_not_inherit_it():
    """SEMANTICS 1.11"""
    headers = []
    async with System(tap=lambda header, size: headers.append(header)) as system:
        doubler = await system.spawn(Doubler, name="doubler")
        assert await doubler.ask(Resize(1)) == 2
        assert await doubler.ask(Crop(2)) == 4
    names = [header.type for header in headers if header.receiver == "doubler"]
    assert names == ["images.resize.v1", f"{__name__}.Crop"]


def test_a_different_class_cannot_claim_a_wire_name():
    """SEMANTICS 1.12"""
    with pytest.raises(TypeError, match=r"Thief cannot have the wire name 'images\.resize\.v1', .* to .*\.Resize$"):

        class Thief(Tell, wire_name="images.resize.v1"):
            pass

    assert find_type("images.resize.v1") is Resize


def test_a_default_name_conflicts_with_an_explicit_name_in_either_order(monkeypatch):
    """SEMANTICS 1.12"""
    with pytest.raises(TypeError, match="belongs to"):
        run_module(monkeypatch, "late", f"class Thief(Tell, wire_name={type_name(Crop)!r}): pass")
    run_module(monkeypatch, "new_home", "class Moved(Tell, wire_name='old_home.Moved'): pass")
    with pytest.raises(TypeError, match=r"belongs to new_home\.Moved"):
        run_module(monkeypatch, "old_home", "class Moved(Tell): pass")


def test_a_definition_that_runs_again_replaces_the_class(monkeypatch):
    """SEMANTICS 1.12"""
    source = "class Cell(Tell, wire_name='notebook.cell'): pass"
    first, second = run_module(monkeypatch, "notebook", source), run_module(monkeypatch, "notebook", source)
    assert find_type("notebook.cell") is second.Cell is not first.Cell


@pytest.mark.parametrize("wire_name", ["", 7, b"bytes"])
def test_a_wire_name_is_a_non_empty_string(wire_name):
    with pytest.raises(TypeError, match="expected a non-empty string as wire_name"):

        class Nameless(Tell, wire_name=wire_name):
            pass


def test_error_messages_name_the_class():
    assert find_class_name("images.resize.v1") == "Resize"
    assert find_class_name("unknown.here.v1") == "unknown.here.v1"


async def test_a_stored_job_runs_after_its_class_was_moved_and_renamed(monkeypatch):
    """SEMANTICS 1.11"""
    store = MemoryStore()
    with monkeypatch.context() as first_run:
        first_run.setattr("actors.message._types", dict(sys.modules["actors.message"]._types))
        before = run_module(first_run, "shop.tasks", "class Scale(Ask[int]): width: int")
        async with System(store=store) as system:
            jobs = await system.spawn(Jobs, Doubler, PoolSize(0, 1), name="jobs")
            await submit(jobs, before.Scale(21), id="photo", delay_seconds=10.0)

    after = run_module(monkeypatch, "shop.images", "class Enlarge(Ask[int], wire_name='shop.tasks.Scale'): width: int")
    async with System(store=store) as system:
        jobs = await system.spawn(Jobs, Doubler, PoolSize(0, 1), name="jobs")
        assert await Job(jobs, "photo", after.Enlarge).result() == 42
