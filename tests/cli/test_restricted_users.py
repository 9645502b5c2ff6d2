"""A command works within the permissions of its user, or says which permission is missing."""

import argparse
import sys

import pytest

from orchestrator.cli.live.snapshot import NODES, PODS, read_snapshot
from orchestrator.cli.remote.session import CommandSession
from tests.cli.archives import read_archive
from tests.cli.podium_cli import WEB, PodiumCli
from tests.support.grants import build_binding, build_cluster_role

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
SERVICE = "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}"


@pytest.fixture(scope="module", autouse=True)
def shop(served_cluster):
    served_cluster.apply("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}")
    served_cluster.apply(f"{WEB}---\n{SERVICE}", namespace="shop")
    served_cluster.apply(
        [
            build_cluster_role("list", ["list"]),
            build_cluster_role("named", ["get"], names=["web"]),
            build_cluster_role("nodes", ["list"], ["nodes"]),
            *(build_binding(role, "shop", user=role) for role in ("admin", "view", "list", "named")),
            build_binding("cluster-admin", "shop", user="keeper"),
            *(build_binding(role, user="auditor") for role in ("view", "nodes")),
        ]
    )
    served_cluster.apply("{apiVersion: v1, kind: ConfigMap, metadata: {name: web}}", namespace="shop")
    served_cluster.apply("{apiVersion: v1, kind: Secret, metadata: {name: web}}", namespace="shop")
    served_cluster.delete("secret/web", namespace="shop")
    served_cluster.wait("deployment/web", "Available", namespace="shop")


@pytest.mark.parametrize(
    ("user", "command", "code", "text"),
    [
        ("admin", "fork -- true", 1, "you may not list all nodes, pods"),
        ("admin", "undelete secret/web --dry-run", 1, "need the permission to get secrets/history"),
        ("admin", "history secret/web --show-secrets", 1, "need the permission to get secrets/history"),
        ("admin", "history secret/web", 0, "was deleted since"),
        ("keeper", "undelete secret/web --dry-run", 0, "created again"),
        ("admin", "auth can-i get namespace/shop", 0, "yes"),
        ("admin", "auth can-i get namespace/default", 1, "no"),
        ("admin", "top nodes", 1, "forbidden"),
        ("admin", "get pods --at 1", 1, "the present namespace did not exist then"),
        ("view", "why service/web", 0, "shows no problem"),
        ("view", "why secret/web", 0, "you may not read"),
        ("view", "undelete secret/web", 1, "cannot get"),
        ("list", "history deployment/web", 1, "cannot get"),
        ("list", "why deployment/web", 0, "you may not read"),
        ("named", "history deployment/web", 0, "revision"),
        ("named", "undelete secret/web", 1, "cannot create"),
        ("named", "why service/web", 0, "cannot be diagnosed: you may not list pods in shop"),
        ("named", "why deployment/web", 0, "only in part; you may not list pods in shop"),
        ("named", "describe configmap/web", 0, "the events are left out"),
        ("named", "events", 1, "forbidden"),
        ("named", "top pods", 1, "forbidden"),
    ],
)
def test_a_command_works_or_names_the_missing_permission(run_podium, user, command, code, text):
    verb, *arguments = command.split()
    assert text in run_podium(verb, "-n", "shop", *arguments, user=user, code=code)


def test_the_live_view_shows_pods_to_a_user_who_may_not_list_nodes(run_podium):
    run_podium("get", "nodes", user="view", code=1)
    with CommandSession.from_options(argparse.Namespace(kubeconfig=None, context=None, namespace="shop")) as session:
        pages = read_snapshot(session).pages
    assert (len(pages[PODS].rows), pages[NODES].columns) == (2, ("You may not list nodes.",))


def test_an_export_of_a_user_of_one_namespace_covers_that_namespace(run_podium, served_cluster, tmp_path):
    served_cluster.apply(build_binding("view", "default", user="guest"))
    served_cluster.apply("{apiVersion: v1, kind: ConfigMap, metadata: {name: greeting}}")
    output = run_podium("logs", "--export", str(tmp_path / "logs.tar.gz"), user="guest")
    assert "namespaces other than default: you may not list" in output
    assert b"name: greeting" in read_archive(tmp_path / "logs.tar.gz")["objects/configmaps.yaml"]


def test_a_fork_runs_in_the_chosen_namespace_and_admits_an_incomplete_copy(run_podium, tmp_path):
    run_podium("get", "secrets", user="auditor", code=1)
    command = (sys.executable, "-m", "orchestrator.cli.main", "delete", "deployments", "--all")
    output = PodiumCli(tmp_path).says(
        "fork", "--kubeconfig", str(tmp_path / "kubeconfig"), "-n", "shop", "--", *command
    )
    assert "deployment shop/web: 0 ready, 2 before" in output
    assert "the copy lacks objects that you may not read" in output
