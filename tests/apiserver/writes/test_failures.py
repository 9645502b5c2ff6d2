"""Writes that meet a failing store, or the limits of the queue."""

import asyncio

import pytest

from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.storage import StoreClient
from orchestrator.apiserver.writes import queue, stages
from orchestrator.client.protocol import Verb
from orchestrator.store.protocol import ChangeOutcome, ChangeResult
from tests.apiserver.harness import config_map, request, start_api_server


def delay_secrets(seconds, **fields):
    """An admission webhook that takes a while for each Secret."""
    return Plugin(
        "slow",
        lambda write: asyncio.sleep(seconds),
        lambda _, resource, __: resource.kind == "Secret",
        is_external=True,
        **fields,
    )


@pytest.mark.parametrize(
    ("outcome", "code", "attempts"), [(ChangeOutcome.NO_SPACE, 503, 1), (ChangeOutcome.CONFLICT, 504, 5)]
)
async def test_only_a_conflict_is_retried_and_only_for_30_seconds(api, monkeypatch, outcome, code, attempts):
    async def refuse(storage, changes):
        refused.extend(changes)
        await asyncio.sleep(7)
        return [ChangeResult(outcome, 1)]

    refused = []
    monkeypatch.setattr(StoreClient, "commit", refuse)
    response = await api.create("configmaps", config_map("a"))
    assert (response.code, len(refused)) == (code, attempts)


@pytest.mark.parametrize(("collisions", "code"), [(7, 201), (8, 409)])
async def test_a_create_tries_eight_generated_names(api, monkeypatch, collisions, code):
    names = iter(["taken"] * collisions + ["free"])
    monkeypatch.setattr(stages, "generate_name", lambda prefix, source: next(names))
    await api.create("configmaps", config_map("taken"))
    assert (await api.create("configmaps", {"metadata": {"generateName": "a"}})).code == code


async def test_a_bug_in_a_commit_fails_only_the_writes_of_that_commit(monkeypatch):
    async def fail_once(storage, changes):
        monkeypatch.undo()
        raise RuntimeError("planted")

    async with start_api_server(plugins=[delay_secrets(1)]) as api:
        monkeypatch.setattr(StoreClient, "commit", fail_once)
        creates = (("configmaps", "IN VALID"), ("secrets", "a"), ("configmaps", "a"))
        responses = await api.batch(*[request(Verb.CREATE, kind, body=config_map(name)) for kind, name in creates])
        assert [response.code for response in responses] == [422, 201, 500]


async def test_a_limited_number_of_writes_wait_for_webhooks(monkeypatch):
    monkeypatch.setattr(queue, "MAX_EXTERNAL_WAITS", 2)
    async with start_api_server(plugins=[delay_secrets(1)]) as api:
        responses = await asyncio.gather(*[api.create("secrets", config_map(name)) for name in "abc"])
        assert [response.code for response in responses] == [201, 201, 429]


async def test_no_further_webhook_is_called_after_30_seconds():
    async with start_api_server(plugins=[delay_secrets(31, mutates=True), delay_secrets(1)]) as api:
        assert (await api.create("secrets", config_map("a"))).code == 504
