"""Confinement and Secrets with whole daemons: of root, of an ordinary user, after a crash and after an upgrade."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.daemon import Daemon
from tests.e2e.ordinary import OrdinaryDaemon, ordinary_user
from tests.e2e.release_trees import release_tree  # noqa: F401
from tests.e2e.releases import run_python
from tests.e2e.space import NamespaceClient
from tests.e2e.workloads import pod, shell

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.e2e,
    pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user"),
]


def build_pod(name: str, script: str = "exec sleep 600", secret: str = "db", **spec: Any) -> dict[str, Any]:
    env = [{"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password"}}}]
    mounts = [{"name": "db", "mountPath": "/db"}, {"name": "other", "mountPath": "/other"}]
    container = shell("process", script, env=env, volumeMounts=mounts)
    volumes = [{"name": "db", "secret": {"secretName": "db"}}, {"name": "other", "secret": {"secretName": secret}}]
    return pod(name, container, volumes=volumes, **spec)


def open_namespace(daemon: Daemon, name: str, level: str) -> NamespaceClient:
    space = NamespaceClient(daemon, name)
    space("label", "namespace", name, f"pod-security.kubernetes.io/enforce={level}")
    space("create", "secret", "generic", "db", "--from-literal", "password=tiger-lily")
    return space


def list_passwords(daemon: Daemon, space: NamespaceClient, name: str) -> list[Path]:
    uid = space.json("get", "pod", name)["metadata"]["uid"]
    return [path.resolve() for path in daemon.data_dir.glob(f"nodes/*/volumes/{uid}/volumes/db/password")]


def test_pods_of_an_ordinary_user_are_confined_by_the_level_of_their_namespace(newest_kubectl: Path) -> None:
    with ordinary_user(docker=False) as user:
        (user.home / "diary").write_text("diary\n")
        daemon = OrdinaryDaemon(user, "data", "process", newest_kubectl)
        script = f"cat {daemon.data_dir}/pki/ca.key {user.home}/diary db/password 2>/dev/null; true"
        try:
            daemon.up()
            for level, expected in (("privileged", "diary\ntiger-lily"), ("baseline", "tiger-lily")):
                space = open_namespace(daemon, level, level)
                space.apply(build_pod("app"))
                space.ready("app")
                assert space.exec("app", script) == expected
        finally:
            daemon.remove()


def test_secrets_end_with_their_pod_even_if_the_daemon_crashed(tmp_path: Path, newest_kubectl: Path) -> None:
    daemon = Daemon(tmp_path / "data", "process", newest_kubectl)
    try:
        daemon.up()
        space = open_namespace(daemon, "team", "baseline")
        space.apply(
            build_pod(
                "job",
                "cat db/password var/run/secrets/*/*/token",
                restartPolicy="Never",
                securityContext={"runAsUser": 1000},
            ),
            build_pod("stuck", secret="missing"),
        )
        space("wait", "pod/job", "--for", "jsonpath={.status.phase}=Succeeded", "--timeout", "60s")
        space.wait("the removal of the ended pod's Secret", lambda: not list_passwords(daemon, space, "job"))
        [password] = space.wait("the first volume", lambda: list_passwords(daemon, space, "stuck"))
        assert password.stat().st_dev != daemon.data_dir.stat().st_dev
        daemon.kill()
        daemon.podium("up", "--detach", "--data-dir", str(daemon.data_dir), "--nodes", "0")
        space("delete", "pod", "stuck", "--force", "--ignore-not-found")
        daemon.kill()
        assert password.exists()
        daemon.podium("up", "--detach", "--data-dir", str(daemon.data_dir), "--nodes", "1")
        space.wait("the removal of the deleted pod's Secret", lambda: not password.exists())
    finally:
        daemon.down("--grace-period", "0")


def test_a_pod_of_an_earlier_release_is_adopted(release_tree: Path, tmp_path: Path, newest_kubectl: Path) -> None:  # noqa: F811
    daemon = Daemon(tmp_path / "data", "process", newest_kubectl)
    options = ("--data-dir", str(daemon.data_dir), "--runtime", "process", "--listen", "127.0.0.1:0")
    script = "echo $PASSWORD; cat db/password"
    try:
        run_python(release_tree, "-m", "orchestrator.cli.main", "up", "--detach", *options)
        space = open_namespace(daemon, "team", "baseline")
        space.apply(build_pod("app", "date +%N; exec sleep 6001", securityContext={"runAsUser": 1000}))
        space.ready("app")
        first_log = space.wait("the log", lambda: space("logs", "app"))
        daemon.kill()
        daemon.up()
        assert space.wait("an exec", lambda: space.exec("app", script)) == "tiger-lily\ntiger-lily"
        assert space("logs", "app") == first_log
        subprocess.run(["pkill", "-KILL", "--full", "--exact", "sleep 6001"], check=True)
        space("wait", "pod/app", "--for", "jsonpath={.status.containerStatuses[0].restartCount}=1", "--timeout", "60s")
        assert space.wait("an exec", lambda: space.exec("app", script)) == "tiger-lily\ntiger-lily"
    finally:
        daemon.down("--grace-period", "0")
