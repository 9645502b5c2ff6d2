"""``namespace`` and ``labels`` limit the caches of a controller, and a kind that does not exist is named."""

import pytest
from structlog.testing import capture_logs

from orchestrator.embedding.unmet import Unmet
from podium import Apply, Cluster, Controller, Reference
from tests.controllers.examples import install_definition, load_example


def build(kind, name, namespace="default", **metadata):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": namespace, **metadata}}


def define_copier(reference, **limits):
    """A controller that records the objects to which each ConfigMap refers."""

    class Copier(Controller, kind="configmaps", **limits):
        seen = {}  # noqa: RUF012
        found = reference

        def plan(self, obj, observed, now):
            self.seen[obj.key] = [view.key for view in self.found.list(observed)]

    return Copier


@pytest.fixture
async def cluster():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(build("Namespace", "shop", ""))
        await cluster.apply([build("ConfigMap", "a"), build("ConfigMap", "a", "shop")])
        yield cluster


async def read_failed_wait(cluster, what="configmap/a"):
    with pytest.raises(Unmet) as failure:
        await cluster.wait(what, "Ready", timeout=5.0)
    return str(failure.value)


async def test_limits_hide_objects_from_one_controller_only_also_after_its_restart(cluster):
    secrets = Reference("secrets", selector=lambda obj: "")
    limited, unlimited = define_copier(secrets, namespace="shop", labels={"secrets": "app=a"}), define_copier(secrets)
    ref = await cluster.run(limited, "limited")
    await cluster.run(unlimited)
    await cluster.apply([build("Secret", "x", "shop", labels={"app": "a"}), build("Secret", "y", "shop")])
    await cluster.settle()
    assert limited.seen["shop/a"] == ["shop/x"]
    assert unlimited.seen["shop/a"] == ["shop/x", "shop/y"]
    assert "default/a" in unlimited.seen.keys() - limited.seen.keys()
    cluster.system.kill(ref.path)
    await cluster.apply(build("Secret", "x", "shop", labels={"app": "b"}))
    await cluster.advance(5.0)
    assert limited.seen["shop/a"] == []


async def test_a_controller_may_have_an_attribute_for_scopes_of_its_own(cluster):
    class Tokens(define_copier(Reference("secrets", name=lambda obj: None))):
        _scopes = ("read", "write")

    await cluster.run(Tokens)
    await cluster.settle()
    assert Tokens.seen["shop/a"] == []


async def test_a_namespace_for_one_kind_leaves_the_others_unlimited(cluster):
    login = Reference("secrets", name=lambda obj: "x", namespace=lambda obj: "shop")
    await cluster.apply(build("Secret", "x", "shop"))
    await cluster.run(controller := define_copier(login, namespace={"secrets": "shop"}))
    await cluster.settle()
    assert controller.seen["default/a"] == controller.seen["shop/a"] == ["shop/x"]


@pytest.mark.parametrize(("kind", "name"), [("namespaces", "shop"), ("clusterroles", "view")])
async def test_a_namespace_does_not_limit_a_cluster_scoped_kind(cluster, kind, name):
    await cluster.run(controller := define_copier(Reference(kind, name=lambda obj: name), namespace="shop"))
    await cluster.advance(2.0)
    assert controller.seen["shop/a"] == [name]


@pytest.mark.parametrize("choice", [{"name": lambda obj: "x"}, {"selector": lambda obj: {"app": "x"}}])
async def test_a_reference_into_another_namespace_fails(cluster, choice):
    await cluster.run(define_copier(Reference("secrets", **choice), namespace={"secrets": "shop"}))
    assert "watches secrets only in shop, not in default" in await read_failed_wait(cluster)


async def test_a_write_outside_the_limits_does_not_delay_the_next_plan(cluster):
    class Writer(Controller, kind="configmaps", namespace="shop"):
        def plan(self, obj, observed, now):
            return Apply(build("ConfigMap", f"copy-{obj.name}", labels=dict(obj.labels)), owned=False)

    await cluster.run(Writer)
    for value in "123":
        await cluster.apply(build("ConfigMap", "a", "shop", labels={"value": value}))
        await cluster.wait("configmap/copy-a", lambda copy, v=value: copy.metadata.labels["value"] == v, timeout=0.2)


@pytest.mark.parametrize(
    ("kind", "message"),
    [("Secret", "would never observe secrets/x"), ("Secert", "has no kind secerts/v1; did you mean secrets?")],
)
async def test_an_apply_that_cannot_work_is_named(cluster, kind, message):
    class Owner(Controller, kind="configmaps", labels={"secrets": "app=a"}):
        owns = ("secrets",)

        def plan(self, obj, observed, now):
            return Apply(build(kind, "x")) if obj.key == "default/a" else None

    await cluster.run(Owner)
    assert message in await read_failed_wait(cluster)


@pytest.mark.parametrize(
    ("limits", "message"),
    [
        ({"namespace": ""}, "expected the name of a namespace"),
        ({"namespace": ["a", "b"]}, "namespace: expected a dict"),
        ({"labels": "app=a"}, "labels: expected a dict"),
        ({"labels": {"secrets": "app in"}}, "labels of secrets"),
        ({"labels": {"secret": "app=a"}}, "limits secret, but watches only configmaps, secrets"),
    ],
)
async def test_a_wrong_limit_is_refused(cluster, limits, message):
    with pytest.raises(Exception, match=message):
        await cluster.run(define_copier(Reference("secrets", name=lambda obj: "x"), **limits))


@pytest.mark.parametrize(
    ("kind", "attributes", "missing"),
    [
        ("configmap", {}, "configmap/v1; did you mean configmaps?"),
        ("configmaps", {"owns": ("namespaces/v2",)}, "namespaces/v2; check its spelling"),
        ("configmaps", {"login": Reference("Secret", name=lambda obj: "x")}, "Secret/v1; did you mean secrets?"),
    ],
)
async def test_a_misspelt_kind_is_named_in_an_error_and_in_a_failed_wait(cluster, kind, attributes, missing):
    with capture_logs() as logs:
        await cluster.run(type("Typo", (Controller,), attributes, kind=kind))
        for what in ("configmap/a", "secret/absent"):
            assert f"Typo has not started: the server has no kind {missing}" in await read_failed_wait(cluster, what)
    assert missing in next(line["error"] for line in logs if line["log_level"] == "error")


async def test_a_controller_starts_when_its_missing_kind_is_defined(cluster):
    await cluster.run(controller := define_copier(Reference("sites.example.com/v1", name=lambda obj: "x")))
    assert "no kind sites.example.com/v1" in await read_failed_wait(cluster)
    await install_definition(cluster, load_example("websites"))
    await cluster.advance(30.0)
    assert controller.seen["default/a"] == []
    assert "no kind" not in await read_failed_wait(cluster)
