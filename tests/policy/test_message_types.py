"""Every actor of ``orchestrator`` declares the messages that it accepts, and refs between actors are typed."""

import importlib
import re
from pathlib import Path
from typing import Never, get_type_hints

import pytest

from actors import Actor, Ask, Refused
from actors._core.accepted import read_annotated_types
from orchestrator.embedding import Cluster

ROOT = Path(__file__).parents[2]
UNTYPED_REF = re.compile(r"\bRef\[(?:Any|object)\]")
USER_CONTROLLER_REF = re.compile(r"controller: type\[Controller\].*\s*\) -> Ref\[Any\]")
"""The one exception: a user's controller may accept messages that Podium does not know."""
RECEIVE = re.compile(r"async def receive\(\s*self,\s+message\b")
ACCEPT_ANY_MESSAGE = {"DelayedWatcher", "HoldingWatcher", "NotifyingWatcher", "PoweredOffKubelet", "StoppedController"}
"""The fault injector's actors, which wrap or replace other actors."""


class Unknown(Ask[int]):
    pass


def read_sources():
    return {path.relative_to(ROOT): path.read_text() for path in sorted((ROOT / "orchestrator").rglob("*.py"))}


def find_actor_classes():
    """The actor classes that define ``receive``."""
    for path, source in read_sources().items():
        if RECEIVE.search(source):
            module = importlib.import_module(".".join(path.with_suffix("").parts))
            for value in vars(module).values():
                is_actor = isinstance(value, type) and issubclass(value, Actor)
                if is_actor and value.__module__ == module.__name__ and "receive" in vars(value):
                    yield value


def test_no_ref_is_untyped():
    untyped = [
        f"{path}: {line.strip()}"
        for path, source in read_sources().items()
        if UNTYPED_REF.search(source)
        for line in USER_CONTROLLER_REF.sub("", source).splitlines()
        if UNTYPED_REF.search(line)
    ]
    assert untyped == []


def test_every_receive_has_an_annotation_that_is_checked_at_run_time():
    actor_classes = list(find_actor_classes())
    unchecked = {
        cls.__name__
        for cls in actor_classes
        if read_annotated_types(cls.receive, cls, cls) is None
        and get_type_hints(cls.receive).get("message") is not Never
    }
    assert len(actor_classes) > 30
    assert unchecked == ACCEPT_ANY_MESSAGE


async def test_components_refuse_an_unknown_request_and_continue():
    async with Cluster(nodes=1) as cluster:
        informer = next(path for path in cluster.system.cells if path.startswith("informers/"))
        controller = "control-plane/controllers/deployment"
        paths = ("server/store", "server/apiserver", "control-plane/scheduler", "nodes/node-1", controller, informer)
        for path in paths:
            with pytest.raises(Refused) as error:
                await cluster.system.ref(path).ask(Unknown())
            assert error.value.code == "unhandled", path
        assert cluster.system.statistics().restarts == 0
