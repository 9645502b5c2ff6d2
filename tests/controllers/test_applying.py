"""``Apply``: whose objects it may change, whose fields it removes, and when it sends nothing."""

import asyncio
import copy
from datetime import timedelta

import pytest

from orchestrator.client.kinds import CONFIGMAPS, Kind
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.controllers.framework.managers import SHARED_MANAGER, build_default_manager
from podium import Apply, Cluster, Delete, RequeueAfter, SetCondition, run_controllers
from tests.controllers import applied_manifests as manifests
from tests.controllers.tenants import (
    build_config_map,
    build_definition,
    build_tenant,
    define_controller,
    install_tenants,
    list_event_messages,
    list_writes,
)

WATCHED_OR_NOT = pytest.mark.parametrize("owns", [("configmaps",), ()], ids=["watched", "unwatched"])


@pytest.fixture
async def cluster():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await install_tenants(cluster)
        yield cluster


def apply_child(obj, observed):
    return Apply(build_config_map(by=obj.name)), SetCondition("Ready", True, "Done")


@WATCHED_OR_NOT
async def test_the_object_of_a_user_is_left_alone_until_it_is_gone(cluster, owns):
    [mine] = await cluster.apply(build_config_map(by="user"))
    await cluster.run(define_controller(apply_child, owns=owns))
    await cluster.apply(build_tenant())
    await cluster.advance(seconds=20)
    assert await cluster.get("configmap/a") == mine
    assert "status" not in await cluster.get("tenant/a")
    message = "configmap/a already exists, and tenant/a does not own it"
    assert await list_event_messages(cluster, "NotOwned") == [message]
    assert (await cluster.why("tenant/a")).startswith(message)
    await cluster.delete("configmap/a")
    await cluster.wait("tenant/a", "Ready", timeout=1 if owns else 60)
    assert await cluster.why("tenant/a") == ""


async def test_why_names_a_refusal_for_as_long_as_it_lasts(cluster):
    await cluster.apply([build_config_map(), build_tenant(child="a")])
    await cluster.run(define_controller(lambda obj, observed: Apply(build_config_map(obj.spec["child"]))))
    await cluster.advance(hours=2)
    assert "does not own it" in await cluster.why("tenant/a")
    await cluster.apply(build_tenant(child="b"))
    assert await cluster.why("tenant/a") == ""


@pytest.mark.parametrize("race", ["created", "replaced", "released"])
async def test_an_object_is_left_alone_while_the_cache_is_behind(cluster, race):
    await cluster.run(define_controller(lambda obj, observed: Apply(build_config_map(by=str(obj.spec["size"])))))
    if race != "created":
        await cluster.apply(build_tenant())
    await cluster.settle()
    await cluster.faults.hold_watch("configmaps")
    if race == "replaced":
        await cluster.delete("configmap/a")
    if race == "released":
        mine = await cluster.patch("configmap/a", [{"op": "remove", "path": "/metadata/ownerReferences"}])
    else:
        [mine] = await cluster.apply(build_config_map(by="user"))
    await cluster.apply(build_tenant(size=2))
    await cluster.advance(seconds=1)
    assert await cluster.get("configmap/a") == mine
    assert await list_event_messages(cluster, "NotOwned")


async def test_a_new_owner_waits_for_the_terminating_child_of_its_predecessor(cluster):
    await cluster.run(define_controller(apply_child))
    await cluster.apply(build_tenant())
    await cluster.wait("tenant/a", "Ready")
    await cluster.patch("configmap/a", {"metadata": {"finalizers": ["example.com/slow"]}})
    await cluster.delete("tenant/a")
    [tenant] = await cluster.apply(build_tenant())
    await cluster.advance(seconds=5)
    assert "it belongs to an earlier tenant/a" in await cluster.why("tenant/a")
    await cluster.patch("configmap/a", {"metadata": {"finalizers": None}})
    await cluster.wait("configmap/a", lambda child: child.metadata.ownerReferences[0].uid == tenant.metadata.uid)


async def test_adopt_takes_an_object_unless_it_has_a_controller(cluster):
    await cluster.apply([build_config_map(by="user"), build_tenant("first")])
    await cluster.run(define_controller(lambda obj, observed: Apply(build_config_map(by=obj.name), adopt=True)))
    await cluster.settle()
    await cluster.apply(build_tenant("second"))
    await cluster.advance(seconds=1)
    assert (await cluster.get("configmap/a")).data == {"by": "first"}
    assert "it belongs to tenant/first" in await cluster.why("tenant/second")


@pytest.mark.parametrize("owned", [True, False])
async def test_two_controllers_keep_their_fields_of_one_object(cluster, owned):
    for name in ("Billing", "Routing"):
        action = Apply(build_config_map(**{name: "1"}), owned=owned)
        await cluster.run(define_controller(lambda obj, observed, action=action: action, name))
    await cluster.apply(build_tenant())
    await cluster.settle()
    assert (await cluster.get("configmap/a")).data == {"Billing": "1", "Routing": "1"}
    assert await list_event_messages(cluster, "UnknownManager") == []


def apply_shared(obj, observed):
    return Apply(build_config_map("shared", **{obj.spec["key"]: "1"}), owned=obj.spec.get("owned", False))


async def read_shared(cluster):
    await cluster.settle()
    return set((await cluster.get("configmap/shared")).data)


@WATCHED_OR_NOT
@pytest.mark.parametrize("stem", ["", "n" * 200], ids=["short", "long"])
async def test_two_objects_keep_their_fields_of_a_shared_object(cluster, owns, stem):
    await cluster.run(define_controller(apply_shared, owns=owns))
    await cluster.apply([build_tenant(stem + name, key=name) for name in "abc"])
    assert await read_shared(cluster) == {"a", "b", "c"}
    await cluster.apply(build_tenant(stem + "a", key="new"))
    assert await read_shared(cluster) == {"new", "b", "c"}
    await cluster.delete(f"tenant/{stem}b")
    assert await read_shared(cluster) == {"new", "b", "c"}
    await cluster.faults.kill("tenants")
    await cluster.advance(minutes=1)
    assert await read_shared(cluster) == {"new", "c"}
    assert len((await cluster.get("configmap/shared")).metadata.managedFields) == 2
    assert await list_event_messages(cluster, "UnknownManager") == []


@WATCHED_OR_NOT
@pytest.mark.parametrize("stem", ["", "n" * 200], ids=["short", "long"])
async def test_a_field_leaves_an_index_that_every_object_applies_as_a_whole(cluster, owns, stem):
    def plan(self, obj, observed, now):
        tenants = self.cache(self.kind)
        keys = [tenants.get_key(key).spec["key"] for key in tenants.keys()]  # noqa: SIM118
        return Apply(build_config_map("shared", **dict.fromkeys(keys, "1")), owned=False)

    await cluster.run(type("Tenants", (define_controller(None, owns=owns),), {"plan": plan}))
    for name in "abcd":
        await cluster.apply(build_tenant(stem + name, key=name))
        await cluster.settle()
    await cluster.apply(build_tenant(stem + "a", key="new"))
    assert await read_shared(cluster) == {"new", "b", "c", "d"}
    await cluster.delete(f"tenant/{stem}b")
    await cluster.apply(build_tenant(stem + "e", key="e"))
    assert await read_shared(cluster) == {"new", "c", "d", "e"}


async def test_a_field_stays_while_another_object_applies_it(cluster):
    await cluster.run(define_controller(apply_shared))
    await cluster.apply([build_tenant(name, key="common") for name in "ab"])
    await cluster.settle()
    await cluster.apply(build_tenant("a", key="new"))
    assert await read_shared(cluster) == {"common", "new"}


async def test_the_fields_of_an_object_outside_the_limits_are_kept(cluster):
    ref = await cluster.run(define_controller(apply_shared))
    await cluster.apply([build_tenant(name, key=name) for name in "ab"])
    await cluster.settle()
    await cluster.system.stop_actor(ref)
    await cluster.patch("tenant/a", {"metadata": {"labels": {"shard": "1"}}})
    await cluster.run(type("Tenants", (define_controller(apply_shared),), {}, labels={"tenants.example.com": "shard"}))
    assert await read_shared(cluster) == {"a", "b"}


async def test_an_owner_shares_its_object_and_can_release_it(cluster):
    await cluster.run(define_controller(apply_shared))
    for name, key, owned, keys in (("a", "a", True, "a"), ("b", "b", False, "ab"), ("a", "c", False, "bc")):
        await cluster.apply(build_tenant(name, key=key, owned=owned))
        assert await read_shared(cluster) == set(keys)
    assert "ownerReferences" not in (await cluster.get("configmap/shared")).metadata


@pytest.mark.parametrize("old", [SHARED_MANAGER, "old#default/a", "old#default/deleted"])
async def test_a_field_that_a_former_manager_has_applied_to_a_shared_object_is_removed(cluster, old):
    shared = build_config_map("shared", dropped="1") | {"metadata": {"name": "shared", "namespace": "default"}}
    await cluster.client.apply(CONFIGMAPS, shared, manager=old)
    await cluster.run(define_controller(apply_shared, former_managers=["old"]))
    await cluster.apply(build_tenant(key="a"))
    assert await read_shared(cluster) == {"a"}


async def run_earlier_version(cluster, name, **attributes):
    plan = Apply(build_config_map(kept="1", dropped="1"))
    ref = await cluster.run(define_controller(lambda obj, observed: plan, name, **attributes))
    await cluster.apply(build_tenant())
    await cluster.settle()
    await cluster.system.stop_actor(ref)


@WATCHED_OR_NOT
@pytest.mark.parametrize(
    ("before", "after"),
    [
        ({"name": "Tenants", "manager": SHARED_MANAGER}, {}),
        ({"name": "Tenants"}, {"manager": "mine"}),
        ({"name": "Old"}, {"former_managers": ["podium-controller/tenants.example.com/old"]}),
    ],
)
async def test_a_field_of_a_former_manager_is_removed(cluster, owns, before, after):
    await run_earlier_version(cluster, **before)
    await cluster.run(define_controller(lambda obj, observed: Apply(build_config_map(kept="1")), owns=owns, **after))
    await cluster.settle()
    child = await cluster.get("configmap/a")
    assert (child.data, len(child.metadata.managedFields)) == ({"kept": "1"}, 1)


async def test_a_renamed_class_warns_of_the_fields_that_it_leaves(cluster):
    await run_earlier_version(cluster, "Old")
    await cluster.run(define_controller(lambda obj, observed: Apply(build_config_map(kept="1"))))
    await cluster.settle()
    [message] = await list_event_messages(cluster, "UnknownManager")
    assert "the manager podium-controller/tenants.example.com/old" in message


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.parametrize("lease", ["", "default/tenants"])
async def test_each_class_has_its_own_manager_with_and_without_a_lease(tmp_path, lease):
    alpha = define_controller(lambda obj, observed: Apply(build_config_map(alpha="1")), "Alpha")
    beta = define_controller(lambda obj, observed: Apply(build_config_map(beta="1")), "Beta")
    async with Cluster(nodes=0, serve=True) as cluster, asyncio.TaskGroup() as group:
        await install_tenants(cluster)
        await cluster.apply(build_tenant())
        (tmp_path / "kubeconfig").write_text(cluster.kubeconfig())
        access = load_kubeconfig(tmp_path / "kubeconfig")
        running = group.create_task(run_controllers(alpha, beta, access=access, lease=lease))
        child = await cluster.wait("configmap/a", lambda child: len(child.data) == 2, timeout=20)
        running.cancel()
    assert {entry.manager for entry in child.metadata.managedFields} == {
        "podium-controller/tenants.example.com/alpha",
        "podium-controller/tenants.example.com/beta",
    }


def test_long_names_give_distinct_managers_within_the_limit():
    kind = Kind("g" * 200, "v1", "tenants", "")
    names = {build_default_manager(kind, "ä" * 100 + end) for end in "ab"}
    assert len(names) == 2
    assert all(len(name.encode()) <= 128 for name in names)


async def test_an_apply_that_changes_nothing_sends_nothing(cluster):
    plan = [*map(Apply, [*manifests.RECOGNIZED, manifests.DEFAULTED]), RequeueAfter(timedelta(seconds=10))]
    await cluster.run(define_controller(lambda obj, observed: plan, owns=manifests.KINDS))
    await cluster.apply(build_tenant())
    await cluster.advance(minutes=1)
    assert len(list_writes(cluster)) == len(manifests.KINDS)
    await cluster.faults.kill("tenants")
    await cluster.advance(minutes=1)
    assert [write.body["kind"] for write in list_writes(cluster)[len(manifests.KINDS) :]] == ["StatefulSet"]


@pytest.mark.parametrize(
    ("what", "drift"),
    [
        ("secret/web", {"stringData": {"empty": "x"}}),
        ("secret/web", {"data": {"a": None}}),
        ("service/web", {"spec": {"selector": {"more": "1"}}}),
        ("deployment/web", {"spec": {"template": {"spec": {"containers": [{"name": "web", "args": ["--fast"]}]}}}}),
        ("statefulset/web", {"spec": {"template": {"spec": {"containers": [{"name": "web", "image": "other"}]}}}}),
    ],
)
async def test_drift_is_repaired(cluster, what, drift):
    manifest = next(each for each in (*manifests.RECOGNIZED, manifests.DEFAULTED) if each["kind"].lower() in what)
    await cluster.run(define_controller(lambda obj, observed: Apply(manifest), owns=manifests.KINDS))
    await cluster.apply(build_tenant())
    await cluster.settle()
    before = await cluster.get(what)
    await cluster.patch(what, drift)
    await cluster.settle()
    after = await cluster.get(what)
    assert after.metadata.resourceVersion != before.metadata.resourceVersion
    assert (after.get("spec"), after.get("data")) == (before.get("spec"), before.get("data"))


async def test_each_change_of_a_manifest_is_sent(cluster):
    manifest = copy.deepcopy(manifests.RECOGNIZED[0])
    container = manifest["spec"]["template"]["spec"]["containers"][0]
    await cluster.run(define_controller(lambda obj, observed: Apply(manifest), owns=("deployments",)))
    changes = [
        lambda: None,
        container["env"].reverse,
        container["env"].pop,
        container["args"].pop,
        lambda: container["ports"][1].pop("protocol"),
        lambda: container["resources"]["requests"].update(cpu="501m"),
        lambda: container["resources"].clear(),
        lambda: container.update(imagePullPolicy="IfNotPresent"),  # The default, which the manager does not own yet.
        lambda: manifest["spec"].pop("replicas"),
    ]
    for count, change in enumerate(changes, 1):
        change()
        await cluster.apply(build_tenant(size=count))
        await cluster.settle()
        assert len([write for write in list_writes(cluster) if write.body and write.code < 400]) == count


async def test_a_plan_can_delete_an_object_and_apply_it_again(cluster):
    def recreate(obj, observed):
        if obj.generation not in done:
            done.add(obj.generation)
            return *map(Delete, observed.of("configmaps")), Apply(build_config_map(key="1"))
        return None

    done, uids = set(), set()
    await cluster.run(define_controller(recreate))
    for size in (1, 2):
        await cluster.apply(build_tenant(size=size))
        await cluster.settle()
        uids.add((await cluster.get("configmap/a")).metadata.uid)
    assert len(uids) == 2


async def test_observed_has_children_of_the_own_kind_and_tells_groups_apart(cluster):
    groups, seen = ("a.example.com", "b.example.com"), []
    await cluster.apply([build_definition("configmaps", "ConfigMap", groups[0])])
    await cluster.apply([build_definition("parts", "Part", group) for group in groups])
    children = [build_tenant("child"), build_config_map("core")]
    children += [{"apiVersion": f"{group}/v1", "kind": "Part", "metadata": {"name": group}} for group in groups]

    def plan(obj, observed):
        if obj.name == "a":
            seen.append(observed)
            return map(Apply, children)
        return None

    owns = ("tenants.example.com", CONFIGMAPS, f"configmaps.{groups[0]}", *(f"parts.{group}" for group in groups))
    await cluster.run(define_controller(plan, owns=owns))
    await cluster.apply(build_tenant())
    await cluster.advance(seconds=2)
    observed = seen[-1]
    assert (observed.tenant.name, observed.configmap.name) == ("child", "core")
    assert [[view.name for view in observed.of(kind)] for kind in owns[2:]] == [[], [groups[0]], [groups[1]]]
    assert (observed.get("configmaps", "core").name, observed.get("configmaps", "other")) == ("core", None)
    for name in ("part", "parts"):
        with pytest.raises(AttributeError, match=r"may mean parts\.a\.example\.com or parts\.b\.example\.com"):
            getattr(observed, name)
