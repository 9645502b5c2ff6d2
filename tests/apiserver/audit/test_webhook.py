"""Events arrive at a service outside, in batches, and no request waits for it."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from orchestrator.apiserver.audit.policy import read_policy
from orchestrator.apiserver.audit.settings import AuditSettings, WebhookSettings
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.webhook_service import read_service
from tests.apiserver.harness import ApiServerHarness, config_map, start_api_server
from tests.apiserver.outside import Outside, outside

pytestmark = pytest.mark.real_loop
POLICY = """
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- {level: Metadata, verbs: [create], resources: [{resources: [configmaps]}]}
"""


@asynccontextmanager
async def audited(folder: Path, program: Outside, **more: Any) -> AsyncIterator[ApiServerHarness]:
    """A server that sends its events to ``program``."""
    (folder / "policy.yaml").write_text(POLICY)
    webhook = WebhookSettings(read_service(program.kubeconfig(folder, "/audit")), **more)
    async with start_api_server(
        ServerConfig(audit=AuditSettings(read_policy(folder / "policy.yaml"), webhook=webhook))
    ) as api:
        yield api


def names(program: Outside) -> list[list[str]]:
    """The objects of the events in each batch."""
    assert all((body["kind"], body["apiVersion"]) == ("EventList", "audit.k8s.io/v1") for _, body in program.asked)
    return [[event["objectRef"]["name"] for event in body["items"]] for _, body in program.asked]


async def test_events_are_sent_in_batches_and_the_rest_at_the_end(tmp_path: Path) -> None:
    async with outside(tmp_path) as program:
        program.answers["/audit"] = lambda body: 200
        async with audited(tmp_path, program, max_size=2) as api:
            for name in "abc":
                assert (await api.create("configmaps", config_map(name))).code == 201
        assert sorted(name for batch in names(program) for name in batch) == ["a", "b", "c"]
        assert max(map(len, names(program))) == 2


async def test_an_event_does_not_wait_for_others_for_ever(tmp_path: Path) -> None:
    async with outside(tmp_path) as program:
        arrived = program.expect("/audit")
        async with audited(tmp_path, program, max_wait_seconds=0.01) as api:
            await api.create("configmaps", config_map("a"))
            await arrived.wait()
            assert names(program) == [["a"]]


async def test_a_failed_batch_is_sent_again(tmp_path: Path) -> None:
    async with outside(tmp_path) as program:
        arrived = program.expect("/audit", 500, 503, 200)
        async with audited(tmp_path, program, max_size=1, first_backoff_seconds=0.01) as api:
            await api.create("configmaps", config_map("a"))
            await arrived.wait()
        assert names(program) == [["a"]] * 3


async def test_requests_are_served_while_the_webhook_is_gone(tmp_path: Path) -> None:
    async with outside(tmp_path) as program:
        program.answers["/audit"] = lambda body: 500
        async with audited(tmp_path, program, max_size=1, buffer_size=2) as api:
            for name in "abcdef":
                assert (await api.create("configmaps", config_map(name))).code == 201
