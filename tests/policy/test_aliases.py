"""Released names that were replaced or are internal keep working, and warn at the line that uses them."""

from __future__ import annotations

import importlib
import pickle

import pytest

from orchestrator import Cluster, Plan
from orchestrator.client.informers import Informers
from orchestrator.client.view import View
from orchestrator.cluster.placement import parse_placement
from orchestrator.embedding import faults
from orchestrator.embedding.blocking import BlockingCluster, BlockingFaults
from orchestrator.embedding.injection.control_routes import FAULT_METHODS
from orchestrator.embedding.injection.injector import Faults
from tests.actors.deprecations import expect_deprecation


@pytest.mark.parametrize(
    ("owner", "alias", "name"),
    [
        *((owner, "suffer", "run_plan") for owner in (Faults, BlockingFaults, Cluster, BlockingCluster)),
        *((owner, "asked", "list_requests") for owner in (Cluster, BlockingCluster)),
        (Informers, "hasten", "request_progress"),
        (View, "facts", "memoize"),
    ],
)
def test_an_alias_is_the_method_that_replaced_it(owner, alias, name) -> None:
    assert getattr(owner, alias) is getattr(owner, name)
    instance = owner.__new__(owner)
    with expect_deprecation(f"{owner.__name__}.{alias} is deprecated; use {name} instead"):
        assert getattr(instance, alias) == getattr(instance, name)


@pytest.mark.parametrize(
    ("path", "alias", "name"),
    [
        ("orchestrator.embedding.faults", "Ambush", "CrashAfterWrite"),
        ("orchestrator.embedding.faults", "Falter", "FailStarts"),
        ("orchestrator.client.protocol", "Want", "ResponseDetail"),
        ("orchestrator.client.kubeconfig", "load", "load_kubeconfig"),
        ("orchestrator.testing.recorded", "Act", "AuditedWrite"),
    ],
)
def test_a_name_in_a_module_is_the_object_that_replaced_it(path, alias, name) -> None:
    module = importlib.import_module(path)
    with expect_deprecation(f"{path}.{alias} is deprecated; use {name} instead"):
        assert getattr(module, alias) is getattr(module, name)
    with expect_deprecation(alias):
        assert pickle.loads(f"c{path}\n{alias}\n.".encode()) is getattr(module, name)
    assert not hasattr(module, "absent")


def test_a_star_import_includes_the_released_names() -> None:
    namespace = {}
    with pytest.warns(DeprecationWarning, match="Ambush|Falter"):
        exec("from orchestrator.embedding.faults import *", namespace)
    assert namespace["Ambush"] is namespace["CrashAfterWrite"]


async def test_faults_are_recorded_under_their_released_names() -> None:
    async with Cluster(nodes=1, seed=1) as cluster:
        with expect_deprecation("Cluster.suffer is deprecated; use run_plan instead"):
            await cluster.suffer(Plan(1, kinds=("power_off",), seconds=1.0, count=1))
        await cluster.do(faults.CrashAfterWrite("scheduler", "system:kube-scheduler"))
        assert cluster.faults.history
        with expect_deprecation("Cluster.suffered is deprecated; use faults.history instead"):
            assert cluster.faults.history is cluster.faults.suffered is cluster.fault_history is cluster.suffered
        assert cluster.faults.counts["Ambush"] == 1


def test_a_plan_is_not_a_fault_of_the_control_routes() -> None:
    assert not {"run_plan", "suffer"} & set(FAULT_METHODS)


def test_the_http_server_is_placed_under_either_name() -> None:
    assert parse_placement("http-server=edge") == parse_placement("door=edge") == {"door": "edge"}
    assert parse_placement("http-server=edge,all=rest")["door"] == "edge"


def test_controllers_of_earlier_releases_find_their_imports():
    from orchestrator import controllers

    with expect_deprecation("keys.Watched is deprecated; use orchestrator.controllers.WatchedKind instead"):
        from orchestrator.controllers.machinery.keys import Watched, own_keys
        from orchestrator.controllers.machinery.outcome import DONE, Outcome

    assert (Watched, own_keys) == (controllers.WatchedKind, controllers.own_keys)
    assert (DONE, Outcome) == (controllers.DONE, controllers.Outcome)
