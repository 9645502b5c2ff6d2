"""Programs that used, overrode or patched the internals of ``Cluster`` keep working, with a warning."""

from __future__ import annotations

import inspect
from unittest import mock

import pytest

from actors.deprecation.members import DeprecatedAttribute, find_deprecated_members
from orchestrator import Cluster, Plan, StatusError
from orchestrator.apimachinery.errors import bad_request
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.embedding import faults
from orchestrator.embedding.https_server import EmbeddedServer
from orchestrator.embedding.runtime import VIRTUAL_TIME_RETENTION
from orchestrator.store.mvcc.retention import DEFAULT_RETENTION, Retention
from orchestrator.testing.shared import NamespacedCluster
from tests.actors.deprecations import expect_deprecation

CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "refused"}}


def refuse_name(write) -> None:
    if write.new is not None and write.new["metadata"].get("name") == "refused":
        raise bad_request("not this name")


REFUSING = Plugin("Refusing", refuse_name)


def test_a_new_member_of_the_runtime_is_not_a_member_of_the_cluster() -> None:
    cluster = Cluster()
    assert not isinstance(cluster, ClusterRuntime)
    for name in ("wait_for_pod_statuses", "relays_faults"):
        assert hasattr(cluster._runtime, name)
        assert not hasattr(cluster, name)


async def test_each_deprecated_member_warns_and_no_other_member_does() -> None:
    deprecated = find_deprecated_members(*Cluster.__mro__)
    async with Cluster(seed=1) as cluster:
        for name in dir(cluster):
            if name in deprecated:
                with expect_deprecation(f"Cluster.{name} is deprecated"):
                    getattr(cluster, name)
            else:
                getattr(cluster, name)  # A warning would be raised as an error.
    assert {"copier", "make_door", "store", "written"} <= deprecated.keys()


def test_reading_the_members_of_the_class_does_not_warn() -> None:
    members = dict(inspect.getmembers(Cluster))
    assert members["retention"] is DEFAULT_RETENTION
    assert members["door_type"] is EmbeddedServer
    assert inspect.iscoroutinefunction(members["begin_node"])
    assert isinstance(members["store"], DeprecatedAttribute)


async def test_the_runtime_calls_the_overrides_of_a_subclass() -> None:
    calls = []

    def record_calls(name):
        def override(self, *args, **options):
            calls.append(name)
            return getattr(super(subclass, self), name)(*args, **options)

        return override

    names = ("client_for", "begin_node", "end_node", "inject", "stop_pods", "written", "copier", "age", "node_names")
    with expect_deprecation("Cluster.client_for is deprecated: it is internal"):
        subclass = type("Custom", (Cluster,), {name: record_calls(name) for name in names})
    with expect_deprecation("Cluster.inject is deprecated; use do instead"):
        async with subclass(seed=1) as cluster:
            await cluster.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "added"}})
            await cluster.wait("node/added")
            await cluster.delete("node/added")
            await cluster.run_plan(Plan(1, kinds=("power_off",), seconds=1.0, count=1))
            await cluster.settle()
            async with cluster.fork() as copy:
                assert await copy.find("node/node-1")
    assert set(calls) == set(names)


@pytest.mark.parametrize(
    ("method", "attribute"), [("make_door", "door_type"), ("make_http_server", "http_server_type")]
)
def test_overrides_of_the_http_server_chain_under_either_name(method, attribute) -> None:
    class Server(EmbeddedServer):
        def __init__(self, *args) -> None:
            self.wrappers = []

    def wrap(self, *args, **options):
        server = getattr(super(inner, self), method)(*args, **options)
        server.wrappers.append("inner")
        return server

    with expect_deprecation(f"Cluster.{attribute} is deprecated"):
        inner = type("Inner", (Cluster,), {attribute: Server, method: wrap})

        class Outer(inner):
            def make_door(self, *args, **options):
                server = super().make_door(*args, **options)
                server.wrappers.append("outer")
                return server

        cluster = Outer()
        cluster.links = None  # Only a started cluster has links.
        server = cluster._runtime.make_http_server()
    assert isinstance(server, Server)
    assert server.wrappers == ["inner", "outer"]
    assert server.switches is not None


def set_plugins_in_mixin(monkeypatch):
    class Mixin:
        plugins = (REFUSING,)

    with expect_deprecation("Cluster.plugins"):
        return type("Custom", (Mixin, Cluster), {})(seed=1)


def set_plugins_before_the_constructor(monkeypatch):
    class Custom(Cluster):
        def __init__(self) -> None:
            self.plugins, self.client, self.store = [REFUSING], None, None
            super().__init__(seed=1)

    with expect_deprecation("Cluster.plugins"):
        return Custom()


def set_plugins_on_the_class(monkeypatch):
    monkeypatch.setattr(Cluster, "plugins", [REFUSING], raising=False)
    with expect_deprecation("Cluster.plugins"):
        return Cluster(seed=1)


@pytest.mark.parametrize("create", [set_plugins_in_mixin, set_plugins_before_the_constructor, set_plugins_on_the_class])
async def test_the_api_server_uses_the_plugins_of_the_program(create, monkeypatch) -> None:
    async with create(monkeypatch) as cluster:
        with pytest.raises(StatusError, match="not this name"):
            await cluster.apply(CONFIG_MAP)


async def test_a_patch_of_a_running_cluster_applies_until_it_is_undone() -> None:
    injected = []

    async def inject(fault):
        injected.append(fault)
        return True

    async with Cluster(seed=1) as cluster:
        with expect_deprecation("Cluster.inject"), mock.patch.object(cluster, "inject", inject):
            await cluster.power_off("node-1")
        assert (injected, cluster.off) == ([faults.PowerOff("node-1")], set())
        await cluster.power_off("node-1")
        assert cluster.off == {"node-1"}


def test_the_retention_of_a_subclass_precedes_that_of_virtual_time() -> None:
    own = Retention(check_seconds=7.0)
    with expect_deprecation("Cluster.retention"):
        subclass = type("Custom", (Cluster,), {"retention": own})
        assert Cluster(clock="virtual").retention is VIRTUAL_TIME_RETENTION
    assert subclass(clock="virtual")._runtime.retention is own


@pytest.mark.slow
def test_the_warning_passes_the_proxy_of_a_shared_cluster() -> None:
    with Cluster.start() as blocking:
        shared = NamespacedCluster(blocking, "test", awaited=False)
        with expect_deprecation("Cluster.written"):
            assert shared.written()
