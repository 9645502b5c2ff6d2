"""Batches of several clients in one message: which are combined, their identities, and failures."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from actors import Actor, Ref, System
from orchestrator.client.coalescer import BatchCoalescer
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import (
    MAX_BATCH_REQUESTS,
    BatchReply,
    BatchRequest,
    Identity,
    Request,
    Response,
)
from orchestrator.client.requests import delete


class RecordingServer(Actor):
    """Records the user and the size of each batch, by message. It answers each request with its number as the
    revision."""

    def __init__(self, messages: list[list[tuple[str, int]]]) -> None:
        self.seen = messages

    async def receive(self, message: Any) -> Any:
        match message:
            case BatchRequest(batches=batches):
                self.seen.append([(batch.identity.user, len(batch.requests)) for batch in batches])
                if any(request.target.name == "crash" for batch in batches for request in batch.requests):
                    raise RuntimeError("it was asked to")
                return BatchReply([_build_responses(batch.requests) for batch in batches])


def _build_responses(requests: list[Request]) -> list[Response]:
    return [Response(200, int(request.target.name)) for request in requests]


def make_requests(*names: Any) -> list[Request]:
    return [delete(CONFIGMAPS, str(name), "default") for name in names]


RecordedMessages = list[list[tuple[str, int]]]


@asynccontextmanager
async def start_server() -> AsyncIterator[tuple[Ref[Any], RecordedMessages]]:
    messages: RecordedMessages = []
    async with System("coalescer") as system:
        yield await system.spawn(RecordingServer, messages, name="server"), messages


def make_transports(api: Ref[Any], count: int) -> list[MailboxTransport]:
    coalescer = BatchCoalescer(api)
    return [MailboxTransport(api, Identity(f"node-{number}"), coalescer) for number in range(count)]


async def test_batches_of_many_clients_in_one_turn_are_one_message_with_an_identity_each() -> None:
    async with start_server() as (api, messages):
        pending = [
            client.batch(make_requests(*range(number + 1))) for number, client in enumerate(make_transports(api, 3))
        ]
        results = await asyncio.gather(*pending)
    assert messages == [[("node-0", 1), ("node-1", 2), ("node-2", 3)]]
    assert [[response.revision for response in responses] for responses in results] == [[0], [0, 1], [0, 1, 2]]


async def test_batches_of_different_turns_are_messages_of_their_own() -> None:
    async with start_server() as (api, messages):
        first, second = make_transports(api, 2)
        assert [response.revision for response in await first.batch(make_requests(1))] == [1]
        assert [response.revision for response in await second.batch(make_requests(2))] == [2]
    assert messages == [[("node-0", 1)], [("node-1", 1)]]


async def test_no_message_holds_more_requests_than_a_server_takes() -> None:
    batch_size = MAX_BATCH_REQUESTS // 2
    async with start_server() as (api, messages):
        results = await asyncio.gather(
            *(client.batch(make_requests(*range(batch_size))) for client in make_transports(api, 5))
        )
    assert [len(message) for message in messages] == [2, 2, 1]
    assert all([response.revision for response in responses] == list(range(batch_size)) for responses in results)


async def test_all_clients_fail_if_their_server_ends_before_it_replies() -> None:
    async with start_server() as (api, _):
        first, second = make_transports(api, 2)
        pending = first.batch(make_requests("crash")), second.batch(make_requests(2))
        failures = await asyncio.gather(*pending, return_exceptions=True)
    assert [type(failure) for failure in failures] == [TransportError, TransportError]
    assert "it was asked to" in str(failures[1])


async def test_cancelling_one_client_does_not_affect_the_others() -> None:
    async with start_server() as (api, messages):
        first, second = make_transports(api, 2)
        cancelled, remaining = (
            asyncio.ensure_future(first.batch(make_requests(1))),
            asyncio.ensure_future(second.batch(make_requests(2))),
        )
        await asyncio.sleep(0)
        cancelled.cancel()
        assert [response.revision for response in await remaining] == [2]
        with pytest.raises(asyncio.CancelledError):
            await cancelled
    assert messages == [[("node-0", 1), ("node-1", 1)]]
