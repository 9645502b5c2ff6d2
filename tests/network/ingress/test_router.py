from collections.abc import Callable
from functools import partial
from typing import Any

import pytest

from actors import Ref, child
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import INGRESSCLASSES
from orchestrator.client.recorder import EventRecorder
from orchestrator.network.ingress.router import DEFAULT_CLASS_ANNOTATION, INGRESS_CLASS, IngressRouter
from tests.controllers.control_plane import start_control_plane


@pytest.mark.parametrize(("other", "own"), [("false", "true"), ("true", "false")])
async def test_the_class_is_the_default_unless_another_one_is(other: str, own: str) -> None:
    async with start_control_plane() as s:

        async def spawn(factory: Callable[[], Any], name: str) -> Ref[Any]:
            return await s.system.spawn(child(factory), name=name)

        metadata = {"name": "nginx", "annotations": {DEFAULT_CLASS_ANNOTATION: other}}
        await s.client.create(INGRESSCLASSES, {"metadata": metadata, "spec": {"controller": "k8s.io/ingress-nginx"}})
        parts = (s.client, Informers(s.client, spawn), EventRecorder(s.system.ref("events")))
        await spawn(partial(IngressRouter, *parts, ["127.0.0.1"], lambda: (b"", b"")), "router")
        await s.settle()
        assert (await s.client.get(INGRESSCLASSES, INGRESS_CLASS))["metadata"]["annotations"] == {
            DEFAULT_CLASS_ANNOTATION: own
        }
