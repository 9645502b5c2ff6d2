from typing import Any

import pytest
from multidict import MultiDict

from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.streaming.exec_attach import parse_connect_options
from orchestrator.apiserver.writes.write import Operation, Write
from tests.apiserver.streaming.harness import start_pod_proxy
from tests.apiserver.streaming.spdy_client import open_spdy_connection


@pytest.mark.parametrize(
    ("kind", "query", "options"),
    [
        ("exec", "stdin=true&tty=0&command=a&command=b", {"stdin": True, "command": ["a", "b"]}),
        ("attach", "stdin=1&tty=1&command=a", {"stdin": True, "tty": True}),
        ("portforward", "ports=80,81&ports=82", {"ports": [80, 81, 82]}),
        ("log", "stdin=1", {}),
    ],
)  # fmt: skip
def test_admission_sees_the_options_that_are_set(kind: str, query: str, options: dict[str, Any]) -> None:
    pairs = MultiDict([tuple(pair.split("=")) for pair in query.split("&")])  # type: ignore[misc]
    assert parse_connect_options(pairs, kind) == options


@pytest.mark.real_loop
async def test_a_plugin_can_tell_an_interactive_session() -> None:
    seen: list[Any] = []

    def note(write: Write) -> None:
        if write.action.operation == Operation.CONNECT:
            seen.append(write.new)

    async with (
        start_pod_proxy(Plugin("Test", note)) as harness,
        open_spdy_connection(harness, "attach?stdin=1&stdout=1") as (head, _),
    ):
        assert "101" in head
    options = {"stdin": True, "stdout": True, "container": "c"}
    assert seen == [{"apiVersion": "v1", "kind": "PodAttachOptions", **options}]
