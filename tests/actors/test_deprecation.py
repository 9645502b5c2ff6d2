"""The library's released internals keep working, and warn at the line that uses them."""

import importlib
import pickle
import random
import sys

import pytest

import actors
from actors import Actor, Backoff, Intensity, StartFailed, System, Tell, child
from actors.deprecation.members import DeprecatedAlias, HasDeprecatedMembers
from tests.actors.deprecations import expect_deprecation


class Crash(Tell):
    pass


class Fragile(Actor):
    async def receive(self, message: Crash) -> None:
        raise RuntimeError("crashed on purpose")


class Base(HasDeprecatedMembers):
    def _describe(self):
        return ["base"]

    describe = DeprecatedAlias("_describe")


class Derived(Base):
    def _describe(self):
        return [*super()._describe(), "derived"]


def test_internal_methods_and_properties_give_their_results_with_a_warning() -> None:
    with expect_deprecation("Backoff.seconds is deprecated: it is internal and has no replacement"):
        assert Backoff(2.0, jitter=0.0).seconds(0, random.Random(1)) == 2.0
    with expect_deprecation("Intensity.exceeded"):
        assert Intensity(1, 10.0).exceeded([0.0], 1.0)
    with expect_deprecation("ChildSpec.kind"):
        assert child(Fragile).kind() == "Fragile"
    failure = StartFailed("path", "error")
    with expect_deprecation("StartFailed.trace"):
        assert failure.trace is failure


async def test_the_library_calls_the_override_of_an_internal_method() -> None:
    paths = []
    with expect_deprecation("System.gave_up is deprecated; use the argument given_up instead"):

        class Observed(System):
            def gave_up(self, cell, exit_) -> None:
                paths.append(cell.path)
                super().gave_up(cell, exit_)

        async with Observed(intensity=Intensity(0), given_up=lambda ref, exit: paths.append("argument")) as system:
            ref = await system.spawn(Fragile, name="fragile")
            await ref.tell(Crash())
            await ref.ended()
    assert paths == ["fragile", "argument"]


def test_a_method_can_be_called_from_the_namespace_of_its_class() -> None:
    with expect_deprecation("Base.describe is deprecated"):
        assert vars(Base)["describe"](Base()) == ["base"]


def test_an_override_extends_the_implementation_of_its_nearest_base() -> None:
    with expect_deprecation("describe is deprecated"):

        class Custom(Derived):
            def describe(self):
                return [*super().describe(), "custom"]

        assert Derived().describe() == ["base", "derived"]
        assert Custom()._describe() == ["base", "derived", "custom"]


def test_the_library_calls_the_patch_of_an_instance(monkeypatch) -> None:
    instance = Derived()
    with expect_deprecation("describe is deprecated"):
        original = instance.describe
        monkeypatch.setattr(instance, "describe", lambda: [*original(), "patch"])
        assert instance._describe() == instance.describe() == ["base", "derived", "patch"]
        monkeypatch.undo()
    assert instance._describe() == ["base", "derived"]


@pytest.mark.parametrize("name", ["groups", "machine", "many", "pool", "stream", "topic"])
@pytest.mark.parametrize("as_attribute", [False, True])
def test_the_patterns_keep_their_import_paths(name, as_attribute) -> None:
    sys.modules.pop(f"actors.{name}", None)
    vars(actors).pop(name, None)
    with expect_deprecation(f"actors.{name} is deprecated; use actors.patterns.{name} instead"):
        module = getattr(actors, name) if as_attribute else importlib.import_module(f"actors.{name}")
    assert module is importlib.import_module(f"actors.patterns.{name}")
    assert module.__spec__.name == f"actors.patterns.{name}"


def test_a_pickle_with_a_released_path_loads() -> None:
    sys.modules.pop("actors.pool", None)
    with expect_deprecation("actors.pool is deprecated"):
        assert pickle.loads(b"cactors.pool\nPoolSize\n.") is actors.PoolSize
