"""The names of earlier releases behave as the names that replaced them."""

from __future__ import annotations

import importlib

import pytest

from orchestrator import Cluster, Plan
from orchestrator.client.informers import Informers
from orchestrator.cluster.placement import parse_placement
from orchestrator.embedding import faults
from orchestrator.embedding.blocking import BlockingCluster, BlockingFaults
from orchestrator.embedding.https_server import EmbeddedServer
from orchestrator.embedding.injection.control_routes import FAULT_METHODS
from orchestrator.embedding.injection.injector import Faults


@pytest.mark.parametrize(
    ("owner", "alias", "name"),
    [
        *((owner, "suffer", "run_plan") for owner in (Faults, BlockingFaults, Cluster, BlockingCluster)),
        *((owner, "asked", "list_requests") for owner in (Cluster, BlockingCluster)),
        (Cluster, "make_door", "make_http_server"),
        (Cluster, "door_type", "http_server_type"),
        (Informers, "hasten", "request_progress"),
        (faults, "Ambush", "CrashAfterWrite"),
        (faults, "Falter", "FailStarts"),
    ],
)
def test_an_alias_is_the_object_that_replaced_it(owner, alias, name) -> None:
    assert getattr(owner, alias) is getattr(owner, name)


async def test_faults_are_recorded_under_their_released_names() -> None:
    async with Cluster(nodes=1, seed=1) as cluster:
        await cluster.suffer(Plan(1, kinds=("power_off",), seconds=1.0, count=1))
        await cluster.do(faults.CrashAfterWrite("scheduler", "system:kube-scheduler"))
        assert cluster.faults.history
        assert cluster.faults.history is cluster.faults.suffered is cluster.fault_history is cluster.suffered
        assert cluster.faults.counts["Ambush"] == 1


def test_a_plan_is_not_a_fault_of_the_control_routes() -> None:
    assert not {"run_plan", "suffer"} & set(FAULT_METHODS)


def test_a_subclass_may_override_the_http_server_under_the_released_names() -> None:
    class Server(EmbeddedServer):
        def __init__(self, *args) -> None:
            self.wrapped = False

    class Custom(Cluster):
        door_type = Server

        def make_door(self, *args, **options):
            server = super().make_door(*args, **options)
            server.wrapped = True
            return server

    cluster = Custom()
    cluster.links = None  # Only a started cluster has links.
    server = cluster.make_http_server()
    assert isinstance(server, Server)
    assert server.wrapped
    assert server.switches is not None


def test_the_http_server_is_placed_under_either_name() -> None:
    assert parse_placement("http-server=edge") == parse_placement("door=edge") == {"door": "edge"}
    assert parse_placement("http-server=edge,all=rest")["door"] == "edge"


def test_controllers_of_earlier_releases_find_their_imports():
    from orchestrator import controllers
    from orchestrator.client.protocol import ResponseDetail, Want
    from orchestrator.controllers.machinery.keys import Watched, own_keys
    from orchestrator.controllers.machinery.outcome import DONE, Outcome

    assert (Watched, own_keys) == (controllers.WatchedKind, controllers.own_keys)
    assert (DONE, Outcome) == (controllers.DONE, controllers.Outcome)
    assert Want is ResponseDetail


@pytest.mark.parametrize("module", ["groups", "machine", "many", "pool", "stream", "topic"])
def test_the_patterns_of_actors_keep_their_import_paths(module):
    assert importlib.import_module(f"actors.{module}") is importlib.import_module(f"actors.patterns.{module}")
