"""exec, attach and port-forward for clients that speak SPDY without a WebSocket."""

import json

import pytest

from tests.apiserver.streaming.harness import start_pod_proxy
from tests.apiserver.streaming.spdy_client import V4, open_spdy_connection

pytestmark = pytest.mark.real_loop


async def test_exec_has_a_stream_for_each_channel_and_ends_with_a_status() -> None:
    async with (
        start_pod_proxy() as harness,
        open_spdy_connection(harness, "exec?command=cat&stdin=1&stdout=1") as (head, client),
    ):
        assert head.startswith("HTTP/1.1 101 Switching Protocols\r\n")
        assert f"X-Stream-Protocol-Version: {V4}\r\n" in head
        for name in ("error", "stdin", "stdout"):
            client.open(name)
        client.send("stdin", b"x" * 100_000)
        client.send("stdin", b"", last=True)
        streams = await client.until_ended("stdout", "error")
        assert streams["stdout"] == b"cat\n" + b"X" * 100_000
        assert json.loads(streams["error"])["status"] == "Success"


@pytest.mark.parametrize(
    ("protocols", "said"),
    [(f"v9.channel.k8s.io,{V4}", '"NonZeroExitCode"'), ("v2.channel.k8s.io", "exit status 1"), ("", "exit status 1")],
)
async def test_a_failure_is_reported_in_the_protocol_of_the_client(protocols: str, said: str) -> None:
    async with (
        start_pod_proxy() as harness,
        open_spdy_connection(harness, "exec?command=false&stdout=1", protocols) as (_, client),
    ):
        client.open("error")
        client.open("stdout")
        assert said in (await client.until_ended("error"))["error"].decode()


async def test_a_refused_command_is_reported_on_the_error_stream() -> None:
    async with (
        start_pod_proxy() as harness,
        open_spdy_connection(harness, "exec?command=missing&stdout=1") as (_, client),
    ):
        client.open("error")
        client.open("stdout")
        assert json.loads((await client.until_ended("error"))["error"])["message"] == "container not found"


async def test_a_port_is_forwarded_by_a_pair_of_streams() -> None:
    async with (
        start_pod_proxy() as harness,
        open_spdy_connection(harness, "portforward", "portforward.k8s.io") as (_, client),
    ):
        client.open("error", port="80", requestID="0")
        client.open("data", port="80", requestID="0")
        client.send("data", b"hello", last=True)
        assert (await client.until_ended("data", "error")) == {"error": b"", "data": b"HELLO"}


async def test_an_unknown_protocol_is_refused() -> None:
    async with (
        start_pod_proxy() as harness,
        open_spdy_connection(harness, "exec?command=cat&stdout=1", "v9.channel.k8s.io") as (head, _),
    ):
        assert head.startswith("HTTP/1.1 403 Forbidden\r\n")
