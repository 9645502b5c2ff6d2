"""``Reference``: a plan gets the objects that its object names or selects, and runs again when they change."""

import asyncio
import contextlib
import dataclasses
from collections import Counter

import pytest
from msgspec.structs import replace
from structlog.testing import capture_logs

from orchestrator.client.kinds import CONFIGMAPS, SECRETS, Kind
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.client.subscription import no_keys
from orchestrator.controllers import WatchedKind, own_keys
from podium import Cluster, Controller, Observed, Reference, run_controllers
from tests.controllers import reference_simulation
from tests.controllers.examples import install_definition, load_example
from tests.controllers.harness import ControllerHarness
from tests.support.polling import wait_until


def build(kind, name, namespace="default", **metadata):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": namespace, **metadata}}


def define_recorder(reference, kind="configmaps", **attributes):
    """A controller that records, by key, how often it has planned and what the last plan has got."""

    class Recorder(Controller, kind=kind):
        target = reference
        seen, plans, observed = {}, Counter(), []

        def plan(self, obj, observed, now):
            self.seen[obj.key] = [view.key for view in self.target.list(observed)]
            self.plans[obj.key] += 1
            self.observed.append(observed)

    return type("Recorder", (Recorder,), attributes)


@pytest.mark.parametrize(
    "arguments", [{"name": lambda obj: obj.name}, {"selector": lambda obj: {"matchLabels": {"for": obj.name}}}]
)
async def test_only_the_referring_object_is_planned_when_its_object_appears_changes_or_disappears(arguments):
    controller = define_recorder(Reference("secrets", **arguments))
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply([build("ConfigMap", f"c{number}") for number in range(30)])
        await cluster.run(controller)
        for change, expected in (
            (cluster.apply(build("Secret", "c7", labels={"for": "c7"})), ["default/c7"]),
            (cluster.apply(build("Secret", "c7", labels={"for": "c7", "new": "yes"})), ["default/c7"]),
            (cluster.delete("secret/c7"), []),
        ):
            await cluster.advance(1)
            controller.plans.clear()
            await cluster.apply(build("Secret", "c7", "kube-public", labels={"for": "c7", "n": str(id(change))}))
            await change
            await cluster.advance(1)
            assert (controller.plans, controller.seen["default/c7"]) == ({"default/c7": 1}, expected)


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ({"name": lambda obj: ["b", "absent", "a", "b"]}, ["default/b", "default/a"]),
        ({"name": lambda obj: None}, []),
        ({"name": lambda obj: ""}, []),
        ({"name": lambda obj: "kube-public/a"}, []),
        ({"name": lambda obj: "a", "namespace": lambda obj: "kube-public"}, ["kube-public/a"]),
        ({"name": lambda obj: "a", "namespace": lambda obj: None}, ["default/a"]),
        ({"selector": lambda obj: "tier in (web,db)"}, ["default/a", "default/b"]),
        ({"selector": lambda obj: {"tier": "web"}}, ["default/a"]),
        ({"selector": lambda obj: {"matchExpressions": [{"key": "tier", "operator": "DoesNotExist"}]}}, []),
        ({"selector": lambda obj: {}}, ["default/a", "default/b"]),
        ({"selector": lambda obj: None}, []),
    ],
)
async def test_a_reference_finds_the_objects_that_its_functions_describe(arguments, expected):
    controller = define_recorder(Reference("secrets", **arguments))
    async with ControllerHarness.start() as harness:
        for name, namespace, tier in (("b", "default", "db"), ("a", "default", "web"), ("a", "kube-public", "web")):
            await harness.client.create(SECRETS, build("Secret", name, namespace, labels={"tier": tier}))
        await harness.client.create(controller.kind, build("ConfigMap", "site"))
        await harness.start_controller(controller)
        await harness.settle()
        assert controller.seen["default/site"] == expected


@pytest.mark.parametrize("arguments", [{"name": lambda obj: "gold"}, {"selector": lambda obj: "tier=gold"}])
async def test_a_reference_finds_the_first_object_of_a_cluster_scoped_kind_that_was_given_as_text(arguments):
    controller = define_recorder(Reference(Kind("node.k8s.io", "v1", "runtimeclasses", ""), **arguments))
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(build("ConfigMap", "site"))
        await cluster.run(controller)
        await cluster.advance(1)
        metadata = {"name": "gold", "labels": {"tier": "gold"}}
        await cluster.apply(
            {"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": metadata, "handler": "a"}
        )
        await cluster.advance(1)
        assert controller.seen["default/site"] == ["gold"]


async def test_referenced_objects_are_not_among_the_owned_objects():
    reference = Reference("secrets", name=lambda obj: "login")
    referring, owning = define_recorder(reference), define_recorder(reference, owns=("secrets",))
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply([build("ConfigMap", "site"), build("Secret", "login")])
        await cluster.run(referring, "referring")
        await cluster.run(owning, "owning")
        await cluster.advance(1)
        assert owning.seen["default/site"] == ["default/login"]
        assert [observed.secrets for observed in owning.observed] == [[]] * len(owning.observed)
        assert not hasattr(referring.observed[0], "secrets")


async def test_a_deleted_object_is_no_longer_woken_by_its_references():
    reconciled = []

    async def reconcile(self, key):
        reconciled.append(key)
        return await Controller.reconcile(self, key)

    references = {"other": Reference("secrets", selector=lambda obj: {})}
    controller = define_recorder(Reference("secrets", name=lambda obj: "login"), reconcile=reconcile, **references)
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.run(controller)
        await cluster.apply(build("ConfigMap", "site"))
        await cluster.advance(1)
        await cluster.delete("configmap/site")
        await cluster.advance(1)
        reconciled.clear()
        await cluster.apply(build("Secret", "login"))
        await cluster.advance(1)
        assert "default/site" not in reconciled


@pytest.mark.parametrize(
    ("kind", "arguments", "message"),
    [
        ("configmaps", {"name": lambda obj: 7}, "target: expected None, a name"),
        ("configmaps", {"selector": lambda obj: {"tier": {"in": "web"}}}, "target: expected a label selector"),
        ("namespaces", {"name": lambda obj: "login"}, "its Reference to secrets needs namespace="),
    ],
)
async def test_a_reference_that_cannot_be_followed_fails_its_object_with_the_reason(kind, arguments, message):
    controller = define_recorder(Reference("secrets", **arguments), kind)
    async with ControllerHarness.start() as harness:
        await harness.client.create(CONFIGMAPS, build("ConfigMap", "site"))
        with capture_logs():
            await harness.start_controller(controller)
            await harness.settle()
        assert message in harness.actors[0].statistics().last_error
        assert not controller.seen


def test_a_subclass_of_observed_adds_positional_fields():
    @dataclasses.dataclass(frozen=True)
    class Fake(Observed):
        secrets: list

    assert Fake("uid", {}, ["login"]).secrets == ["login"]


def test_a_hand_built_observed_has_the_references_that_it_was_given_and_names_the_others():
    login = Reference("secrets", name=lambda obj: "login")
    assert login.get(Observed("uid", {}, referenced={login: ["secret"]})) == "secret"
    with pytest.raises(KeyError, match="the Reference to secrets was not read"):
        login.get(Observed("uid", {}))


async def test_a_reference_that_fails_does_not_block_a_cleanup_that_ignores_it():
    controller = define_recorder(Reference("secrets", selector=lambda obj: "tier in ("), finalizer="example.com/a")
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.run(controller)
        await cluster.apply(build("ConfigMap", "site", finalizers=["example.com/a"]))
        with capture_logs():
            await cluster.delete("configmap/site")
            await cluster.wait("configmap/site", "deleted")


@pytest.mark.parametrize("arguments", [{}, {"name": "login"}, {"name": str, "selector": str}])
def test_a_reference_needs_exactly_one_function(arguments):
    with pytest.raises(TypeError, match="Reference: expected"):
        Reference("secrets", **arguments)


@pytest.mark.parametrize(
    ("attributes", "message"),
    [
        (
            {"watches": lambda self: [WatchedKind(self.kind, own_keys), WatchedKind(SECRETS, no_keys)]},
            r"super\(\).watches",
        ),
        ({"owns": ("secrets/v2",)}, "expected the version v2 of secrets"),
    ],
)
async def test_a_controller_that_would_miss_changes_of_its_references_does_not_start(attributes, message):
    controller = define_recorder(Reference("secrets", name=lambda obj: "login"), **attributes)
    async with Cluster(nodes=0, clock="virtual") as cluster:
        with pytest.raises(Exception, match=message):
            await cluster.run(controller)


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.parametrize("verbs", [["get"], ["list"]])
async def test_a_missing_permission_is_named_and_the_example_works_over_https_once_it_is_granted(tmp_path, verbs):
    module = load_example("websites")
    rbac = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": "sites"}}
    rule = {"apiGroups": ["", "example.com"], "resources": ["sites", "sites/status", "configmaps"], "verbs": ["*"]}

    def build_role(verbs):
        secrets = {"apiGroups": [""], "resources": ["secrets"], "verbs": verbs}
        return rbac | {"kind": "ClusterRole", "rules": [rule, secrets]}

    binding = {"roleRef": {"kind": "ClusterRole", "name": "sites"}, "subjects": [{"kind": "User", "name": "ada"}]}
    spec = {"secretName": "login", "pages": {"matchLabels": {"site": "web"}}}
    async with Cluster(nodes=0, serve=True) as cluster:
        await install_definition(cluster, module)
        await cluster.apply([build_role(verbs), rbac | binding | {"kind": "ClusterRoleBinding"}])
        (tmp_path / "kubeconfig").write_text(cluster.kubeconfig())
        access = replace(load_kubeconfig(tmp_path / "kubeconfig"), impersonation=(("Impersonate-User", "ada"),))
        with capture_logs() as logs:
            running = asyncio.create_task(run_controllers(module.Sites, access=access))
            try:
                await wait_until(lambda: [line for line in logs if line["log_level"] == "warning"], timeout_seconds=20)
                await cluster.apply([build_role(["list", "watch"]), build("Secret", "login")])
                await cluster.apply(build("ConfigMap", "home", labels={"site": "web"}))
                await cluster.apply(
                    {"apiVersion": "example.com/v1", "kind": "Site", "metadata": {"name": "web"}, "spec": spec}
                )
                await cluster.wait("site/web", "Ready", timeout=20)
                await cluster.wait("site/web", lambda site: site["status"]["pages"] == ["home"], timeout=20)
            finally:
                running.cancel()
                with contextlib.suppress(asyncio.CancelledError):
                    await running
    reason = next(line["reason"] for line in logs if line["event"] == "a permission is missing")
    assert f'"ada" cannot {"watch" if verbs == ["list"] else "list"} resource "secrets"' in reason


@pytest.mark.slow
def test_plans_see_the_final_objects_in_the_simulation():
    events = sum(map(reference_simulation.run_seed, range(3)), Counter())
    assert all(events[name] for name in reference_simulation.REQUIRED_EVENTS)


@pytest.mark.slow
@pytest.mark.parametrize("resource", ["secrets", "configmaps"])
def test_the_simulation_finds_a_controller_that_misses_changes(resource):
    class Deaf(reference_simulation.Reporter):
        def watches(self):
            return [
                WatchedKind(each.kind, no_keys) if each.kind.label == resource else each for each in super().watches()
            ]

    with pytest.raises(AssertionError, match="has seen the revisions"):
        reference_simulation.run_seed(0, Deaf)
