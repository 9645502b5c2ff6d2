from __future__ import annotations

from contextlib import aclosing
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.containers.port_forward import PortMapping, parse_port_mapping, receive_from_pod
from tests.cli.resources import PODS, SERVICES

POD: dict[str, Any] = {"spec": {"containers": [{"ports": [{"name": "http", "containerPort": 8080}]}]}}
SERVICE: dict[str, Any] = {
    "metadata": {"name": "web"},
    "spec": {"ports": [{"name": "front", "port": 80, "targetPort": "http"}]},
}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("80", PortMapping(80, 80)),
        ("8080:80", PortMapping(8080, 80)),
        (":80", PortMapping(0, 80)),
        ("9:http", PortMapping(9, 8080)),
    ],
)
def test_a_port_is_local_and_remote(text: str, expected: PortMapping) -> None:
    assert parse_port_mapping(text, PODS, POD, POD) == expected


@pytest.mark.parametrize("text", ["8000:80", "8000:front"])
def test_a_service_port_resolves_to_the_port_of_the_pod(text: str) -> None:
    assert parse_port_mapping(text, SERVICES, SERVICE, POD) == PortMapping(8000, 8080)


def test_an_unknown_port_is_refused() -> None:
    with pytest.raises(CommandError, match="service/web has no port 81"):
        parse_port_mapping("81", SERVICES, SERVICE, POD)
    with pytest.raises(CommandError, match="found 'x:nope'"):
        parse_port_mapping("x:nope", PODS, POD, POD)


async def test_data_of_the_pod_arrives_without_the_port_prefix_until_an_error():
    async def iter_messages():
        for data in (b"\0P", b"\1P\0", b"\0\0ab", b"\0", b"\2other", b"\0c", b"\1refused"):
            yield SimpleNamespace(data=data)

    received = []
    writer = SimpleNamespace(write=received.append, drain=AsyncMock())
    with pytest.raises(CommandError, match="port 80: refused"):
        async with aclosing(iter_messages()) as messages:
            await receive_from_pod(messages, writer, 80)
    assert received == [b"ab", b"c"]
