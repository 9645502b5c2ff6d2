"""Controllers of ``cluster.run`` as clients: their rights, faults, notices and loops. Stopped built-in controllers."""

import asyncio
from datetime import timedelta

import pytest

import podium.testing
from orchestrator.embedding.errors import ControllerLoop, NoSuchServiceAccount
from orchestrator.embedding.verbs import get_runtime
from podium import Apply, Cluster, Controller, RequeueAfter, SetCondition, SetStatus, Unmet
from tests.controllers.applied_manifests import WORKLOAD
from tests.controllers.tenants import (
    build_config_map,
    build_definition,
    build_tenant,
    define_controller,
    install_tenants,
    list_writes,
)

READY = SetCondition("Ready", True, "Done")
Tenants = define_controller(lambda obj, observed: (Apply(build_config_map()), READY))
RIGHTS = {"tenants": ["list", "watch"], "tenants/status": ["patch"], "configmaps": ["list", "watch", "create", "patch"]}


@pytest.fixture
async def cluster():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await install_tenants(cluster)
        yield cluster


def read_notices(cluster):
    findings = get_runtime(cluster).record.read_findings()
    assert findings.fails_strict_run() == bool(findings.notices)
    return "\n".join(findings.format_lines())


async def grant_all_but(cluster, missing):
    rules = [
        {"apiGroups": ["*"], "resources": [resource], "verbs": [verb]}
        for resource, verbs in RIGHTS.items()
        for verb in verbs
        if (verb, resource) != missing
    ]
    rbac, metadata = "rbac.authorization.k8s.io", {"name": "operator"}
    binding = {
        "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": "operator"},
        "subjects": [{"kind": "ServiceAccount", "name": "default", "namespace": "default"}],
    }
    await cluster.apply({"apiVersion": f"{rbac}/v1", "kind": "ClusterRole", "metadata": metadata, "rules": rules})
    await cluster.apply({"apiVersion": f"{rbac}/v1", "kind": "ClusterRoleBinding", "metadata": metadata} | binding)


@pytest.mark.parametrize("missing", [("list", "tenants"), ("create", "configmaps"), ("patch", "tenants/status")])
async def test_a_failed_wait_names_the_missing_permission(cluster, missing):
    await grant_all_but(cluster, missing)
    await cluster.run(Tenants, service_account="default")
    await cluster.apply(build_tenant())
    text = 'default/default cannot {} resource "{}"'.format(*missing)
    with pytest.raises(Unmet, match=text):
        await cluster.wait("tenant/a", "Ready", timeout=1)
    assert text in read_notices(cluster)


async def test_a_missing_watch_is_a_notice(cluster):
    await grant_all_but(cluster, ("watch", "configmaps"))
    await cluster.run(Tenants, service_account="default/default")
    await cluster.advance(seconds=1)
    assert 'cannot watch resource "configmaps"' in read_notices(cluster)


async def test_an_account_must_exist(cluster):
    with pytest.raises(NoSuchServiceAccount, match="no ServiceAccount typo in the namespace default"):
        await cluster.run(Tenants, service_account="typo")


async def test_faults_and_the_request_log_know_a_controller_by_its_name(cluster):
    await cluster.faults.refuse(500, "tenants", verb="list", path="configmaps", times=1)
    await cluster.faults.fail_write("lose", "tenants", path="configmaps")
    await cluster.faults.fail_write("reject", "tenants", path="tenants/status")
    await cluster.run(Tenants)
    await cluster.apply(build_tenant())
    await cluster.wait("tenant/a", "Ready")
    assert await cluster.faults.cut_watches("tenants", "tenants")
    requests = cluster.list_requests("tenants", path="configmaps")
    assert [(each.verb, each.code) for each in requests] == [
        ("list", 500),
        ("list", 200),
        ("watch", 200),
        ("patch", 504),
    ]
    assert list_writes(cluster, "tenants/status")[0].code == 409
    assert read_notices(cluster) == ""


async def test_a_held_watch_delivers_its_events_at_heal(cluster):
    await cluster.run(Tenants)
    await cluster.settle()
    await cluster.faults.hold_watch("tenants", "tenants")
    await cluster.apply(build_tenant())
    await cluster.advance(seconds=5)
    assert list_writes(cluster) == []
    await cluster.faults.heal()
    await cluster.wait("tenant/a", "Ready", timeout=1)


@pytest.mark.parametrize(
    ("plan", "cause"),
    [
        (lambda obj, observed: obj.spec["missing"] and None, "KeyError: 'missing'"),
        (lambda obj, observed: Apply(build_config_map(obj.spec.get("missing", "No_Name"))), "is invalid"),
    ],
)
async def test_a_failing_plan_is_a_notice_until_it_succeeds(cluster, plan, cause):
    await cluster.run(define_controller(plan))
    await cluster.apply([build_tenant("cured"), build_tenant("deleted")])
    await cluster.advance(seconds=0.1)
    await cluster.apply(build_tenant("cured", missing="found"))
    await cluster.delete("tenant/deleted")
    await cluster.advance(seconds=1)
    notices = read_notices(cluster)
    assert "Tenants for default/deleted" in notices
    assert cause in notices
    assert "cured" not in notices


async def test_the_warnings_of_the_server_are_notices(cluster):
    await cluster.apply(build_definition("olds", "Old", deprecated=True))
    await cluster.list("endpoints")
    assert read_notices(cluster) == ""
    await cluster.apply({"apiVersion": "example.com/v1", "kind": "Old", "metadata": {"name": "a"}})
    await cluster.apply({"apiVersion": "v1", "kind": "Endpoints", "metadata": {"name": "b"}})
    assert "olds/a: example.com/v1 Old is deprecated; endpoints/b: v1 Endpoints is deprecated" in read_notices(cluster)


LOOPS = {
    "status": (lambda obj, _: SetStatus({"n": obj.status.get("n", 0) + 1}), r'tenants/a/status {"n":\d+}'),
    "child": (lambda _, observed: Apply(build_config_map(n=str(observed.configmaps))), "patch .*/configmaps/a"),
    "requeue": (lambda *_: RequeueAfter(timedelta(0)), "a requeue has a delay"),
}


@pytest.mark.parametrize("has_seed", [True, False])
@pytest.mark.parametrize("loop", LOOPS)
def test_a_loop_fails_with_its_object_and_its_write(loop, has_seed, monkeypatch):
    monkeypatch.setattr("orchestrator.embedding.own_controllers.monitor.MAX_EXCESS_RECONCILES", 5)
    plan, write = LOOPS[loop]

    async def main():
        async with Cluster(nodes=0, clock="virtual") as cluster:
            await install_tenants(cluster)
            await cluster.run(define_controller(plan))
            await cluster.apply(build_tenant())
            with pytest.raises(ControllerLoop, match=f"reconciles tenants.example.com default/a .*{write}"):
                await cluster.wait("tenant/a", "Ready", timeout=1)

    podium.testing.run(main(), seed=1) if has_seed else asyncio.run(main())


async def test_reconciles_that_the_program_causes_are_no_loop(cluster, monkeypatch):
    monkeypatch.setattr("orchestrator.embedding.own_controllers.monitor.MAX_EXCESS_RECONCILES", 5)
    await cluster.run(define_controller(lambda obj, _: SetStatus({"labels": len(obj.labels)})))
    await cluster.apply(build_tenant())
    for number in range(1, 81):
        await cluster.patch("tenant/a", {"metadata": {"labels": {f"label-{number}": ""}}})
    await cluster.wait("tenant/a", lambda tenant: tenant.status.labels == 80)


async def test_a_controller_can_read_its_default_manager_and_rename_its_connection(cluster):
    class Tenants(Controller, kind="tenants.example.com/v1"):
        def __init__(self, client, caches, recorder):
            super().__init__(client, caches, recorder)

        def plan(self, obj, observed, now):
            return SetStatus({"manager": self.manager})

    await cluster.run(Tenants)
    await cluster.apply(build_tenant())
    tenant = await cluster.wait("tenant/a", lambda tenant: tenant.status.manager)
    assert tenant.status.manager == "podium-controller/tenants.example.com/tenants"


async def test_a_status_can_be_written_by_hand_while_its_controller_is_stopped(cluster):
    await cluster.stop_controller("deployment")
    await cluster.faults.kill("control-plane/controllers")
    await cluster.apply({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": WORKLOAD})
    status = {"observedGeneration": 1, "replicas": 1, "readyReplicas": 1}
    await cluster.patch("deployment/web", {"status": status})
    await cluster.advance(seconds=5)
    assert (await cluster.wait("deployment/web", lambda web: web.status.readyReplicas == 1)).status == status
    assert await cluster.list("replicasets") == []
    await cluster.start_controller("deployment")
    await cluster.wait("deployment/web", "Available=False")
    with pytest.raises(ValueError, match=r"expected one of the controllers .*deployment.*, found 'deployments'"):
        await cluster.stop_controller("deployments")
