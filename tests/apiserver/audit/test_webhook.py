"""Events arrive at a service outside, in batches, and no request waits for it."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from structlog.testing import capture_logs

from orchestrator.apiserver.audit.policy import read_policy
from orchestrator.apiserver.audit.settings import AuditSettings, LogSettings, WebhookSettings
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.webhook_service import load_webhook_kubeconfig
from tests.apiserver.external_service import ExternalService, run_external_service
from tests.apiserver.harness import ApiServerHarness, config_map, start_api_server
from tests.support.degradations import read_causes
from tests.support.polling import wait_until

pytestmark = pytest.mark.real_loop
POLICY = """
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- {level: Metadata, verbs: [create], resources: [{resources: [configmaps]}]}
"""


@asynccontextmanager
async def start_audited_server(
    folder: Path, service: ExternalService, **settings: Any
) -> AsyncIterator[ApiServerHarness]:
    """Start an API server that sends its audit events to ``service``."""
    (folder / "policy.yaml").write_text(POLICY)
    webhook = WebhookSettings(load_webhook_kubeconfig(service.kubeconfig(folder, "/audit")), **settings)
    async with start_api_server(
        ServerConfig(audit=AuditSettings(read_policy(folder / "policy.yaml"), webhook=webhook))
    ) as api:
        yield api


def object_names_by_batch(service: ExternalService) -> list[list[str]]:
    """The objects of the events in each batch."""
    assert all((body["kind"], body["apiVersion"]) == ("EventList", "audit.k8s.io/v1") for _, body in service.asked)
    return [[event["objectRef"]["name"] for event in body["items"]] for _, body in service.asked]


async def test_events_are_sent_in_batches_and_the_rest_at_the_end(tmp_path: Path) -> None:
    async with run_external_service(tmp_path) as service:
        service.answers["/audit"] = lambda body: 200
        async with start_audited_server(tmp_path, service, max_size=2) as api:
            for name in "abc":
                assert (await api.create("configmaps", config_map(name))).code == 201
        assert sorted(name for batch in object_names_by_batch(service) for name in batch) == ["a", "b", "c"]
        assert max(map(len, object_names_by_batch(service))) == 2


async def test_events_that_the_webhook_does_not_take_at_the_end_are_logged_as_lost(tmp_path: Path) -> None:
    async with run_external_service(tmp_path) as service:
        service.answers["/audit"] = lambda body: 500
        with capture_logs() as logs:
            async with start_audited_server(tmp_path, service) as api:
                for name in "ab":
                    await api.create("configmaps", config_map(name))
    [entry] = [entry for entry in logs if entry["event"] == "audit events are lost"]
    assert (entry["events"], entry["reason"].startswith("the server stops")) == (2, True)


async def test_an_event_does_not_wait_for_others_for_ever(tmp_path: Path) -> None:
    async with run_external_service(tmp_path) as service:
        arrived = service.expect("/audit")
        async with start_audited_server(tmp_path, service, max_wait_seconds=0.01) as api:
            await api.create("configmaps", config_map("a"))
            await arrived.wait()
            assert object_names_by_batch(service) == [["a"]]


async def test_a_failed_batch_is_sent_again(tmp_path: Path) -> None:
    async with run_external_service(tmp_path) as service:
        arrived = service.expect("/audit", 500, *[503] * 5, 200)
        async with start_audited_server(tmp_path, service, max_size=1, first_backoff_seconds=0.01) as api:
            await api.create("configmaps", config_map("a"))
            await arrived.wait()
        assert object_names_by_batch(service) == [["a"]] * 7


async def test_requests_are_served_while_the_webhook_is_gone(tmp_path: Path) -> None:
    async with run_external_service(tmp_path) as service:
        service.answers["/audit"] = lambda body: 500
        async with start_audited_server(tmp_path, service, max_size=1, buffer_size=2) as api:
            for name in "abcdef":
                assert (await api.create("configmaps", config_map(name))).code == 201
            assert "buffer is full" in (await wait_until(lambda: read_causes(api.system)))["audit-loss"]


async def test_a_batch_that_the_webhook_refuses_is_reported_even_after_later_batches_arrive(tmp_path: Path) -> None:
    async with run_external_service(tmp_path) as service:
        arrived = service.expect("/audit", *[400] * 5, 200)
        async with start_audited_server(tmp_path, service, max_size=1, first_backoff_seconds=0.01) as api:
            for name in "ab":
                await api.create("configmaps", config_map(name))
            await arrived.wait()
            await wait_until(lambda: "audit-webhook" not in read_causes(api.system))
            assert "1 in all" in read_causes(api.system)["audit-loss"]
        assert object_names_by_batch(service) == [["a"]] * 5 + [["b"]]


async def test_a_webhook_that_keeps_failing_is_a_degradation_until_it_takes_events(tmp_path: Path) -> None:
    async with run_external_service(tmp_path) as service:
        service.answers["/audit"] = lambda body: 500
        async with start_audited_server(tmp_path, service, max_size=1, first_backoff_seconds=0.01) as api:
            await api.create("configmaps", config_map("a"))
            assert "500" in (await wait_until(lambda: read_causes(api.system)))["audit-webhook"]
            service.answers["/audit"] = lambda body: 200
            await api.create("configmaps", config_map("b"))
            await wait_until(lambda: not read_causes(api.system))


async def test_a_log_that_cannot_be_written_is_a_degradation_until_it_takes_events(tmp_path: Path) -> None:
    (tmp_path / "policy.yaml").write_text(POLICY)
    path = tmp_path / "audit.log"
    path.mkdir()
    settings = AuditSettings(read_policy(tmp_path / "policy.yaml"), log=LogSettings(str(path), 1))
    async with start_api_server(ServerConfig(audit=settings)) as api:
        for name in "ab":
            await api.create("configmaps", config_map(name))
        assert "Is a directory" in (await wait_until(lambda: read_causes(api.system)))["audit-log"]
        path.rmdir()
        await api.create("configmaps", config_map("c"))
        await wait_until(lambda: not read_causes(api.system))
