"""A start brings the default roles and bindings of an earlier release up to date."""

import asyncio
from collections.abc import AsyncIterator
from functools import partial
from typing import Any

import pytest

from actors import Ref, System
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apiserver.bootstrap.role_updates import FORMER_AUTO_UPDATE
from orchestrator.apiserver.bootstrap.roles import AUTO_UPDATE, RBAC
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.server import ApiServer
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Change, SetQuota
from orchestrator.store.store import Store
from tests.apiserver.harness import ApiServerHarness

SCHEDULER = object_key(RBAC, "clusterroles", "", "system:kube-scheduler")
EDIT = object_key(RBAC, "clusterroles", "", "edit")
BINDING = object_key(RBAC, "clusterrolebindings", "", "system:kube-scheduler")
READER = object_key(RBAC, "roles", "kube-system", "extension-apiserver-authentication-reader")
READERS = object_key(RBAC, "rolebindings", "kube-system", "system::extension-apiserver-authentication-reader")
WIDGETS = {"apiGroups": ["example.com"], "resources": ["widgets"], "verbs": ["get"]}
JANE = {"apiGroup": RBAC, "kind": "User", "name": "jane"}
USER_SELECTOR = {"matchLabels": {"mine": "true"}}


class StoppedCluster:
    """The store of a cluster whose API server is not running."""

    def __init__(self, system: System, store: Ref[Any]) -> None:
        self.system = system
        self.storage = StoreClient(store)

    async def start(self) -> ApiServerHarness:
        return ApiServerHarness(
            self.system, await self.system.spawn(partial(ApiServer, self.storage.store, ServerConfig()))
        )

    async def run_once(self) -> int:
        """Starts and stops a server. Returns the number of its writes."""
        before = await self.revision()
        await self.system.stop_actor((await self.start()).api)
        return await self.revision() - before

    async def revision(self) -> int:
        return (await self.storage.get([])).revision

    async def read(self, key: str) -> Object:
        (value,) = (await self.storage.get([key])).values
        return to_encoded_object(value).decode()

    async def change(self, key: str, metadata: Object | None = None, **fields: Any) -> None:
        stored = await self.read(key)
        new = stored | fields | {"metadata": stored["metadata"] | (metadata or {})}
        await self.storage.commit([Change(key, encode(new).parts())])


@pytest.fixture
async def cluster() -> AsyncIterator[StoppedCluster]:
    async with System(seed=1) as system:
        stopped = StoppedCluster(system, await system.spawn(Store, MemoryLog(), name="store"))
        await stopped.run_once()
        yield stopped


async def test_a_start_writes_nothing_if_nothing_is_missing(cluster: StoppedCluster) -> None:
    assert await cluster.run_once() == 0


@pytest.mark.parametrize(
    ("key", "field", "own"),
    [
        (SCHEDULER, "rules", WIDGETS),
        (READER, "rules", WIDGETS),
        (BINDING, "subjects", JANE),
        (READERS, "subjects", JANE),
    ],
)
async def test_defaults_are_added_once_after_what_users_added(
    cluster: StoppedCluster, key: str, field: str, own: Object
) -> None:
    default = await cluster.read(key)
    await cluster.change(key, **{field: [own]})
    assert [await cluster.run_once(), await cluster.run_once()] == [1, 0]
    stored = await cluster.read(key)
    assert stored[field] == [own, *default[field]]
    assert stored["metadata"]["uid"] == default["metadata"]["uid"]


async def test_an_added_permission_is_in_force_from_the_first_request(cluster: StoppedCluster) -> None:
    await cluster.change(SCHEDULER, rules=None)
    assert (await (await cluster.start()).as_("system:kube-scheduler").list("pods")).code == 200


async def test_a_rule_that_a_wider_one_covers_is_not_missing(cluster: StoppedCluster) -> None:
    await cluster.change(SCHEDULER, rules=[{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}])
    assert await cluster.run_once() == 0


async def test_labels_and_annotations_are_added_and_keep_their_values(cluster: StoppedCluster) -> None:
    own = {f"{RBAC}/aggregate-to-admin": "false", "team": "a"}
    await cluster.change(EDIT, {"labels": own, "annotations": None})
    await cluster.run_once()
    metadata = (await cluster.read(EDIT))["metadata"]
    assert metadata["labels"] == own | {"kubernetes.io/bootstrapping": "rbac-defaults"}
    assert metadata["annotations"] == {"rbac.authorization.kubernetes.io/autoupdate": "true"}


@pytest.mark.parametrize("annotation", [AUTO_UPDATE, FORMER_AUTO_UPDATE])
async def test_protected_objects_stay_as_they_are(cluster: StoppedCluster, annotation: str) -> None:
    protected = {"annotations": {annotation: "false"}, "labels": None}
    await cluster.change(SCHEDULER, protected, rules=[])
    await cluster.change(READERS, protected, subjects=[])
    await cluster.change(BINDING, protected, roleRef={"apiGroup": RBAC, "kind": "ClusterRole", "name": "view"})
    assert await cluster.run_once() == 0


async def test_an_aggregated_role_gets_its_selector_but_no_rules(cluster: StoppedCluster) -> None:
    (default,) = (await cluster.read(EDIT))["aggregationRule"]["clusterRoleSelectors"]
    await cluster.change(EDIT, aggregationRule={"clusterRoleSelectors": [USER_SELECTOR]}, rules=[WIDGETS])
    assert [await cluster.run_once(), await cluster.run_once()] == [1, 0]
    stored = await cluster.read(EDIT)
    assert (stored["aggregationRule"], stored["rules"]) == (
        {"clusterRoleSelectors": [USER_SELECTOR, default]},
        [WIDGETS],
    )


async def test_a_role_with_rules_of_its_own_stops_being_aggregated(cluster: StoppedCluster) -> None:
    await cluster.change(SCHEDULER, aggregationRule={"clusterRoleSelectors": [USER_SELECTOR]})
    await cluster.run_once()
    assert "aggregationRule" not in await cluster.read(SCHEDULER)


async def test_a_binding_to_another_role_is_replaced_without_its_subjects(cluster: StoppedCluster) -> None:
    default = await cluster.read(BINDING)
    await cluster.change(BINDING, roleRef=default["roleRef"] | {"name": "view"}, subjects=[JANE])
    await cluster.run_once()
    stored = await cluster.read(BINDING)
    assert (stored["roleRef"], stored["subjects"]) == (default["roleRef"], default["subjects"])
    assert stored["metadata"]["uid"] != default["metadata"]["uid"]


async def test_members_that_start_together_write_a_role_once(cluster: StoppedCluster) -> None:
    default = await cluster.read(SCHEDULER)
    await cluster.change(SCHEDULER, rules=[])
    before = await cluster.revision()
    for member in await asyncio.gather(*(cluster.start() for _ in range(3))):
        assert (await member.as_("system:kube-scheduler").list("pods")).code == 200
    assert await cluster.revision() == before + 1
    assert (await cluster.read(SCHEDULER))["rules"] == default["rules"]


async def test_a_change_between_the_read_and_the_write_is_kept(
    cluster: StoppedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    default = await cluster.read(SCHEDULER)
    await cluster.change(SCHEDULER, rules=[])
    commit = StoreClient.commit

    async def commit_after_other_write(storage: StoreClient, changes: list[Change]) -> Any:
        monkeypatch.setattr(StoreClient, "commit", commit)
        await cluster.change(SCHEDULER, rules=[WIDGETS])
        return await commit(storage, changes)

    monkeypatch.setattr(StoreClient, "commit", commit_after_other_write)
    await cluster.run_once()
    assert (await cluster.read(SCHEDULER))["rules"] == [WIDGETS, *default["rules"]]


async def test_a_server_starts_on_a_full_store_and_updates_roles_at_a_later_start(cluster: StoppedCluster) -> None:
    await cluster.change(SCHEDULER, rules=[])
    await cluster.storage.store.ask(SetQuota(1))
    assert await cluster.run_once() == 0
    await cluster.storage.store.ask(SetQuota(0))
    assert await cluster.run_once() == 1
