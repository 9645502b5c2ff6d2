from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from actors import Ref, child
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import INGRESSCLASSES, INGRESSES
from orchestrator.client.recorder import EventRecorder
from orchestrator.health import list_lasting_failures
from orchestrator.network.ingress.router import DEFAULT_CLASS_ANNOTATION, INGRESS_CLASS, IngressRouter
from orchestrator.network.ingress.table import PROTOCOL_ANNOTATION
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


async def test_ignored_annotations_get_an_event_and_ignored_access_control_is_a_lasting_failure(monkeypatch):
    async def start_no_listener(router, ports):
        router._listener, router._certificates = Mock(http=80, https=443), Mock()

    monkeypatch.setattr(IngressRouter, "_start_listener", start_no_listener)
    monkeypatch.setattr(IngressRouter, "stop", AsyncMock())
    password, rewrite = "nginx.ingress.kubernetes.io/auth-type", "nginx.ingress.kubernetes.io/rewrite-target"
    annotations = {password: "basic", rewrite: "/", PROTOCOL_ANNOTATION: "GRPC", "cert-manager.io/issuer": "own"}
    spec = {"ingressClassName": INGRESS_CLASS, "defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}
    async with start_control_plane() as s:

        async def spawn(factory, name):
            return await s.system.spawn(child(factory), name=name)

        recorder = Mock()
        await spawn(
            partial(IngressRouter, s.client, Informers(s.client, spawn), recorder, ["127.0.0.1"], None), "router"
        )
        await s.client.create(
            INGRESSES, {"metadata": {"name": "web", "annotations": annotations}, "spec": spec}, "default"
        )
        await s.settle()
        assert [failure.cause for failure in list_lasting_failures(s.system)] == [f"default/web has {password}"]
        await s.client.patch(INGRESSES, "web", "default", {"metadata": {"annotations": {password: None}}})
        await s.settle()
        assert list_lasting_failures(s.system) == []
    assert [call.args[3] for call in recorder.event.call_args_list if call.args[2] == "IgnoredAnnotations"] == [
        f"the built-in router ignores {password}, {rewrite}",
        f"the built-in router ignores {rewrite}",
    ]
