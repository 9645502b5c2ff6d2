"""The parts of a ResourceClaim's status need permissions of their own."""

from collections.abc import AsyncIterator

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.registry.claim_status import NODE_NAME
from orchestrator.client.protocol import Identity, Options, PatchType, Response, Verb
from tests.apiserver.harness import ApiServerHarness, body_of, request, start_api_server
from tests.apiserver.registry.claims import (
    BY_NAME,
    CLAIMS,
    GPU,
    NIC,
    ON_NODE,
    allocation,
    create_allocated_claim,
    device_entry,
    patch_claim_status,
)
from tests.scheduler.devices.objects import claim

ACCOUNT = "system:serviceaccount:default:driver"
CONSUMER = {"resource": "pods", "name": "p", "uid": "1"}
SHARE = "11111111-2222-4333-8444-555555555555"


@pytest.fixture
async def api() -> AsyncIterator[ApiServerHarness]:
    async with start_api_server() as harness:
        await grant(harness, "status", "get update patch")
        yield harness


async def grant(api: ApiServerHarness, subresource: str, verbs: str, *names: str, namespace: str = "") -> None:
    """Gives the group ``writers`` a permission in the namespace, or else in the whole cluster."""
    rule = {"apiGroups": ["resource.k8s.io"], "resources": [f"{CLAIMS}/{subresource}"], "verbs": verbs.split()}
    role = {"metadata": {"generateName": "r-"}, "rules": [{**rule, "resourceNames": list(names)}]}
    metadata = {"name": body_of(await api.create("clusterroles", role))["metadata"]["name"]}
    subjects = [{"kind": "Group", "name": "writers"}]
    binding = {"metadata": metadata, "roleRef": {"kind": "ClusterRole", **metadata}, "subjects": subjects}
    resource = "rolebindings" if namespace else "clusterrolebindings"
    assert (await api.create(resource, binding, namespace=namespace)).code == 201


def as_writer(api: ApiServerHarness, user: str = "jane", *nodes: str) -> ApiServerHarness:
    return ApiServerHarness(
        api.system, api.api, Identity(user, ("writers",), extra={NODE_NAME: list(nodes)} if nodes else {})
    )


def error_causes(response: Response) -> list[tuple[str, str]]:
    assert response.code == 422
    return [(cause["field"], cause["message"]) for cause in body_of(response)["details"]["causes"]]


async def test_an_allocation_is_refused_in_the_words_of_kubernetes(api: ApiServerHarness) -> None:
    await api.create(CLAIMS, claim("c"))
    assert error_causes(await patch_claim_status(as_writer(api), allocation=allocation())) == [
        (
            "status.allocation",
            'Forbidden: changing status.allocation or status.reservedFor requires resource="resourceclaims/binding", '
            'verb="patch" permission: resourceclaims.resource.k8s.io is forbidden: User "jane" cannot patch resource '
            '"resourceclaims/binding" in API group "resource.k8s.io" at the cluster scope',
        )
    ]
    assert not (await api.get(CLAIMS, "c")).get("status")


@pytest.mark.parametrize("status", [{"reservedFor": [CONSUMER]}, {"allocation": None}])
async def test_binding_needs_a_permission_for_all_claims_of_the_cluster(api: ApiServerHarness, status: Object) -> None:
    await create_allocated_claim(api)
    await grant(api, "binding", "patch", namespace="default")
    await grant(api, "binding", "patch", "c")
    assert (await patch_claim_status(as_writer(api), **status)).code == 422
    await grant(api, "binding", "patch")
    assert (await patch_claim_status(as_writer(api), **status)).code == 200


async def test_the_verb_is_that_of_the_request(api: ApiServerHarness) -> None:
    await create_allocated_claim(api)
    await grant(api, "binding", "update")
    await grant(api, "driver", "arbitrary-node:update")
    status = {"reservedFor": [CONSUMER], "devices": [device_entry(GPU)]}
    assert [field for field, _ in error_causes(await patch_claim_status(as_writer(api), **status))] == [
        "status.allocation",
        "status.devices",
    ]
    current = await api.get(CLAIMS, "c")
    assert (await as_writer(api).update(CLAIMS, current | {"status": current["status"] | status}, "status")).code == 200


@pytest.mark.parametrize("dry_run", [False, True])
async def test_an_apply_is_checked_as_a_patch(api: ApiServerHarness, dry_run: bool) -> None:
    await create_allocated_claim(api)
    body = {"apiVersion": "resource.k8s.io/v1", "kind": "ResourceClaim", "status": {"devices": [device_entry(GPU)]}}
    options = Options(field_manager="driver", dry_run=dry_run)
    apply_request = request(
        Verb.PATCH, CLAIMS, "c", body=body, subresource="status", patch_type=PatchType.APPLY, options=options
    )
    assert (await as_writer(api).ask(apply_request)).code == 422
    await grant(api, "driver", "arbitrary-node:patch")
    assert (await as_writer(api).ask(apply_request)).code == 200


@pytest.mark.parametrize("empty", [None, []])
async def test_another_order_of_devices_and_empty_lists_are_no_change(
    api: ApiServerHarness, empty: list[Object] | None
) -> None:
    await create_allocated_claim(api, devices=[device_entry(GPU), device_entry(NIC)])
    current = await api.get(CLAIMS, "c")
    current["status"] |= {"devices": [device_entry(NIC, conditions=empty), device_entry(GPU)], "reservedFor": empty}
    current["status"]["allocation"]["devices"]["config"] = empty
    assert (await as_writer(api).update(CLAIMS, current, "status")).code == 200


async def test_each_driver_is_refused_in_the_words_of_kubernetes(api: ApiServerHarness) -> None:
    await create_allocated_claim(api)
    assert error_causes(
        await patch_claim_status(as_writer(api, ACCOUNT, "n1"), devices=[device_entry(NIC), device_entry(GPU)])
    ) == [
        (
            "status.devices",
            'Forbidden: changing status.devices requires resource="resourceclaims/driver", '
            'verb="[associated-node:patch arbitrary-node:patch]" permission: '
            f'resourceclaims.resource.k8s.io "{driver}" is forbidden: User "{ACCOUNT}" cannot associated-node:patch '
            'resource "resourceclaims/driver" in API group "resource.k8s.io" in the namespace "default"',
        )
        for driver in (GPU, NIC)
    ]


@pytest.mark.parametrize(
    ("devices", "code"),
    [
        ([device_entry(NIC), device_entry(GPU, data={"ready": True})], 200),
        ([device_entry(NIC)], 200),
        ([device_entry(NIC, data={"ready": True}), device_entry(GPU)], 422),
        ([device_entry(GPU)], 422),
        ([device_entry(NIC), device_entry(NIC), device_entry(GPU)], 422),
    ],
)
async def test_a_driver_changes_only_its_own_entries(api: ApiServerHarness, devices: list[Object], code: int) -> None:
    await create_allocated_claim(api, devices=[device_entry(GPU), device_entry(NIC)])
    await grant(api, "driver", "arbitrary-node:patch", GPU, namespace="default")
    assert (await patch_claim_status(as_writer(api), devices=devices)).code == code


@pytest.mark.parametrize(
    ("who", "terms", "code"),
    [
        ((ACCOUNT, "n1"), (ON_NODE,), 200),
        ((ACCOUNT, "n2"), (ON_NODE,), 422),
        ((ACCOUNT,), (ON_NODE,), 422),
        ((ACCOUNT, "n1", "n2"), ({"matchFields": [BY_NAME, BY_NAME | {"values": ["n2"]}]},), 422),
        (("jane", "n1"), (ON_NODE,), 422),
        (("system:serviceaccount:default", "n1"), (ON_NODE,), 422),
        ((ACCOUNT, "n1"), (), 422),
        ((ACCOUNT, "n1"), (ON_NODE, ON_NODE), 422),
        ((ACCOUNT, "n1"), ({"matchFields": [BY_NAME | {"operator": "NotIn"}]},), 422),
        ((ACCOUNT, "n1"), (ON_NODE | {"matchExpressions": [{"key": "a", "operator": "Exists"}]},), 422),
    ],
)
async def test_the_associated_verb_is_for_accounts_on_the_one_node_of_the_claim(
    api: ApiServerHarness, who: tuple[str, ...], terms: tuple[Object, ...], code: int
) -> None:
    await create_allocated_claim(api, terms)
    await grant(api, "driver", "associated-node:patch")
    assert (await patch_claim_status(as_writer(api, *who), devices=[device_entry(GPU)])).code == code


async def test_the_arbitrary_verb_also_serves_on_the_node_of_the_claim(api: ApiServerHarness) -> None:
    await create_allocated_claim(api)
    await grant(api, "driver", "arbitrary-node:patch")
    assert (await patch_claim_status(as_writer(api, ACCOUNT, "n1"), devices=[device_entry(GPU)])).code == 200


async def test_missing_permissions_come_before_the_other_errors(api: ApiServerHarness) -> None:
    await create_allocated_claim(api)
    causes = error_causes(await patch_claim_status(as_writer(api), reservedFor=[CONSUMER, CONSUMER]))
    assert [field for field, _ in causes] == ["status.allocation", "status.reservedFor[1]"]


@pytest.mark.parametrize(
    "user", ["system:kube-scheduler", "system:serviceaccount:kube-system:resource-claim-controller"]
)
async def test_the_default_roles_bind_and_deallocate_but_report_no_devices(api: ApiServerHarness, user: str) -> None:
    await create_allocated_claim(api, devices=[device_entry(GPU)])
    assert (await patch_claim_status(api.as_(user), reservedFor=[CONSUMER])).code == 200
    assert (await patch_claim_status(api.as_(user), devices=None)).code == 422
    assert (await api.as_(user).update(CLAIMS, await api.get(CLAIMS, "c") | {"status": {}}, "status")).code == 200


async def test_deallocation_drops_what_the_drivers_reported(api: ApiServerHarness) -> None:
    await create_allocated_claim(api, devices=[device_entry(GPU), device_entry(NIC)])
    assert (await patch_claim_status(api.as_("system:kube-scheduler"), allocation=None)).code == 200
    assert not (await api.get(CLAIMS, "c")).get("status")


@pytest.mark.parametrize("stray", [device_entry("other.example.com"), device_entry(GPU, shareID=SHARE)])
async def test_deallocation_refuses_a_device_that_was_never_allocated(api: ApiServerHarness, stray: Object) -> None:
    await create_allocated_claim(api, devices=[device_entry(GPU)])
    before = await api.get(CLAIMS, "c")
    causes = error_causes(await patch_claim_status(api, allocation=None, devices=[device_entry(GPU), stray]))
    assert [field for field, _ in causes] == ["status.devices[0]"]
    assert await api.get(CLAIMS, "c") == before
