"""The base class of controllers: plans, stale caches, failing objects, pace."""

from datetime import datetime, timedelta
from typing import Any, ClassVar

import pytest

from orchestrator.client.client import Client
from orchestrator.client.kinds import CONFIGMAPS, SECRETS, Kind
from orchestrator.client.view import View
from orchestrator.controllers import Apply, Controller, Delete, RequeueAt, SetStatus
from orchestrator.controllers.framework.actions import Observed
from orchestrator.controllers.framework.outcome import DONE, Outcome
from tests.apiserver.harness import install_crd
from tests.controllers.harness import ControllerHarness

CERTIFICATES = Kind("example.com", "v1", "certificates", "Certificate")
COUNTERS = Kind("example.com", "v1", "counters", "Counter")


async def define_kind(harness: ControllerHarness, kind: Kind) -> None:
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema, "subresources": {"status": {}}}
    names = {"plural": kind.resource, "kind": kind.kind}
    spec = {"group": kind.group, "scope": "Namespaced", "names": names, "versions": [version]}
    await install_crd(harness, {"metadata": {"name": f"{kind.resource}.{kind.group}"}, "spec": spec})


class Certificates(Controller, kind="certificates.example.com/v1"):
    """Every Certificate has a Secret that is valid for at least seven hours."""

    owns = ("secrets",)

    def plan(self, certificate: View, observed: Observed, now: datetime) -> Any:
        current: Any = observed.secret
        if current is None or datetime.fromisoformat(current.annotations["expires"]) < now + timedelta(hours=7):
            expires = (now + timedelta(hours=90)).isoformat()
            secret = {
                "apiVersion": "v1",
                "kind": "Secret",
                "metadata": {"name": certificate.name, "annotations": {"expires": expires}},
            }
            return Apply(secret), RequeueAt(now + timedelta(hours=60))
        return RequeueAt(datetime.fromisoformat(current.annotations["expires"]) - timedelta(hours=7))


@pytest.mark.slow
async def test_a_controller_with_only_a_plan_renews_secrets() -> None:
    async with ControllerHarness.start() as harness:
        await define_kind(harness, CERTIFICATES)
        await harness.start_controller(Certificates)
        obj = {"apiVersion": "example.com/v1", "kind": "Certificate", "metadata": {"name": "c", "namespace": "default"}}
        await harness.client.create(CERTIFICATES, obj)
        await harness.settle()
        (secret,) = await harness.objects(SECRETS)
        assert secret["metadata"]["ownerReferences"][0]["kind"] == "Certificate"
        for _ in range(6):
            await harness.settle(24 * 3600.0)
            (secret,) = await harness.objects(SECRETS)
            remaining_seconds = (
                datetime.fromisoformat(secret["metadata"]["annotations"]["expires"]).timestamp()
                - harness.system.clock.time()
            )
            assert remaining_seconds > 6 * 3600


class RecordingController(Controller, kind=CONFIGMAPS):
    seen: ClassVar[list[str]] = []

    async def reconcile(self, key: str) -> Outcome:
        RecordingController.seen.append(key)
        if key.endswith("poison"):
            raise ValueError("no such zone")
        return DONE


async def create_config_map(client: Client, name: str) -> None:
    metadata = {"name": name, "namespace": "default"}
    await client.create(CONFIGMAPS, {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})


async def test_a_failing_object_does_not_affect_others() -> None:
    RecordingController.seen.clear()
    async with ControllerHarness.start() as harness:
        await harness.start_controller(RecordingController)
        for name in ("poison", "good"):
            await create_config_map(harness.client, name)
        await harness.settle(2.0)
        statistics = harness.actors[-1].statistics()
        assert "default/good" in RecordingController.seen
        assert statistics.crashed >= 3
        assert "default/poison: ValueError: no such zone" in statistics.last_error


async def test_a_killed_controller_does_not_reconcile_a_key_that_changed_meanwhile() -> None:
    instances = []

    class SlowController(Controller, kind=CONFIGMAPS):
        async def reconcile(self, key: str) -> None:
            if key == "default/slow":
                instances.append(self)
                await self.context.clock.sleep(3600)

    async with ControllerHarness.start() as harness:
        await harness.start_controller(SlowController)
        await create_config_map(harness.client, "slow")
        await harness.settle(1.0)
        [killed] = instances
        killed.queue.add("default/slow")
        assert harness.system.kill(killed.context.path)
        await harness.settle(10.0)
        assert [instance is killed for instance in instances] == [True, False]


async def test_with_a_pace_a_burst_of_changes_causes_two_reconciles() -> None:
    class PacedController(RecordingController, kind=CONFIGMAPS):
        pace_seconds = 1.0

    RecordingController.seen.clear()
    async with ControllerHarness.start() as harness:
        await harness.start_controller(PacedController)
        await create_config_map(harness.client, "busy")
        await harness.settle(0.1)
        for number in range(50):
            await harness.client.patch(CONFIGMAPS, "busy", "default", {"data": {"n": str(number)}})
        await harness.settle(5.0)
        assert RecordingController.seen == ["default/busy"] * 2


class SteppingController(Controller, kind=COUNTERS):
    """Counts to three in the status, then deletes its Secret. Each step makes the next plan due at once."""

    owns = ("secrets",)
    seen: ClassVar[list[tuple[int, int]]] = []

    def plan(self, obj: View, observed: Observed, now: datetime) -> Any:
        step, secrets = obj.status.get("step", 0), observed.of("secrets")
        self.seen.append((step, len(secrets)))
        if (step == 3 and not secrets) or len(self.seen) > 20:
            return None
        self.queue.add(obj.key)
        return SetStatus({"step": step + 1}) if step < 3 else Delete(secrets[0])


async def test_a_plan_sees_the_writes_of_the_previous_plan() -> None:
    SteppingController.seen.clear()
    async with ControllerHarness.start(lag_seconds=0.1) as harness:
        await define_kind(harness, COUNTERS)
        counter = {"apiVersion": "example.com/v1", "kind": "Counter"}
        owner = await harness.client.create(COUNTERS, counter | {"metadata": {"name": "count"}}, "default")
        reference = counter | {"name": "count", "uid": owner["metadata"]["uid"], "controller": True}
        metadata = {"name": "held", "namespace": "default", "ownerReferences": [reference]}
        await harness.client.create(SECRETS, {"apiVersion": "v1", "kind": "Secret", "metadata": metadata})
        await harness.start_controller(SteppingController)
        await harness.settle(5.0)
        assert SteppingController.seen[:5] == [(0, 1), (1, 1), (2, 1), (3, 1), (3, 0)]


@pytest.mark.parametrize(("expects", "secrets_seen"), [(True, [0, 1]), (False, [0, 0])])
async def test_expect_delays_the_next_reconcile_until_the_cache_has_the_write(expects, secrets_seen) -> None:
    secret_counts = []

    class Writer(Controller, kind=CONFIGMAPS):
        owns = ("secrets",)

        async def reconcile(self, key: str) -> Outcome:
            secret_counts.append(len(self.cache(SECRETS)))
            if len(secret_counts) == 1:
                metadata = {"name": "written", "namespace": "default"}
                secret = await self.client.create(SECRETS, {"apiVersion": "v1", "kind": "Secret", "metadata": metadata})
                revision = int(secret["metadata"]["resourceVersion"])
                Controller.expect(self, key, CERTIFICATES, revision + 100)  # This kind has no cache.
                if expects:
                    Controller.expect(self, key, SECRETS, revision)
                    Controller.expect(self, key, SECRETS, revision - 1)  # The highest revision counts.
                self.queue.add(key)
            return DONE

    async with ControllerHarness.start(lag_seconds=1.0) as harness:
        await create_config_map(harness.client, "trigger")
        await harness.start_controller(Writer)
        await harness.settle(10.0)
    assert secret_counts == secrets_seen


@pytest.mark.parametrize(
    ("watched", "resource", "name"),
    [
        (("issuers", "orders"), "orders", "Order"),
        (("policies", "policyreports"), "policies", "Policy"),
        (("issuers", "indices"), "indices", "Index"),
        (("issuers",), "orders", "Order"),
        ((), "certs", "Cert"),
    ],
)
async def test_custom_kinds_of_one_group_and_version_are_told_apart(watched, resource, name) -> None:
    class Applying(Controller, kind="certificates.example.com/v1"):
        owns = tuple(f"{plural}.example.com/v1" for plural in watched)

        def plan(self, obj: View, observed: Observed, now: datetime) -> Any:
            return Apply({"apiVersion": "example.com/v1", "kind": name, "metadata": {"name": "owned"}})

    async with ControllerHarness.start() as s:
        await define_kind(s, CERTIFICATES)
        for plural in sorted({*watched, resource}):
            await define_kind(s, Kind("example.com", "v1", plural, name if plural == resource else f"Other{plural}"))
        await s.start_controller(Applying)
        obj = {"apiVersion": "example.com/v1", "kind": "Certificate", "metadata": {"name": "c", "namespace": "default"}}
        await s.client.create(CERTIFICATES, obj)
        await s.settle()
        assert [owned["kind"] for owned in await s.objects(Kind("example.com", "v1", resource, name))] == [name]
        assert len(await s.objects(CERTIFICATES)) == 1
