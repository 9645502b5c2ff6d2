"""Confinement and Secrets with whole daemons: of root, of an ordinary user, after a crash and after an upgrade."""

import os
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.ordinary import OrdinaryDaemon, ordinary_user
from tests.e2e.releases import RELEASES, extract_release, run_python
from tests.e2e.space import NamespaceClient
from tests.e2e.workloads import deployment, pod, shell
from tests.support.forbid import build_prefix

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


@pytest.mark.parametrize("settings", ["{}", "kubelet: {strictConfinement: false}"])
def test_pods_see_the_users_files_only_if_a_setting_and_their_namespace_permit_it(newest_kubectl, settings):
    with ordinary_user(docker=False) as user:
        (user.home / "diary").write_text("diary\n")
        daemon = OrdinaryDaemon(user, "data", "process", newest_kubectl)
        script = f"cat {daemon.data_dir}/pki/ca.key {user.home}/diary db/password 2>/dev/null; true"
        try:
            (user.home / "podium.yaml").write_text(settings)
            daemon.up("--config", "podium.yaml")
            for level, expected in (
                ("privileged", "diary\n" * ("false" in settings) + "tiger-lily"),
                ("baseline", "tiger-lily"),
            ):
                space = open_namespace(daemon, level, level)
                space.apply(build_pod("app"))
                space.ready("app")
                assert space.exec("app", script) == expected
        finally:
            daemon.remove()


@contextmanager
def start_without(calls, kubectl, settings="{}"):
    """Yields an ordinary user's daemon on a kernel that refuses ``calls``, and the output of its start."""
    with ordinary_user(docker=False) as user:
        user.switch = [*build_prefix(*calls), *user.switch]
        (user.home / "podium.yaml").write_text(settings)
        daemon = OrdinaryDaemon(user, ".podium", "process", kubectl)
        try:
            yield daemon, daemon.up("--config", "podium.yaml")
        finally:
            daemon.remove()


def read_output(daemon, *arguments):
    """``why`` and ``doctor`` may fail when they find a problem."""
    try:
        return daemon.podium(*arguments)
    except CommandFailed as failure:
        return failure.output


def test_where_the_kernel_cannot_confine_a_pod_waits_and_the_commands_name_the_setting(newest_kubectl):
    with start_without(("unshare", "landlock_create_ruleset"), newest_kubectl) as (daemon, output):
        assert "strictConfinement: false" in output
        assert "strictConfinement: false" in read_output(daemon, "doctor")
        NamespaceClient(daemon, "team").apply(pod("app", shell("process", "true")))
        why = ("why", "pod/app", "-n", "team", "--kubeconfig", str(daemon.kubeconfig))
        daemon.wait("the cause", lambda: "strictConfinement: false" in read_output(daemon, *why))


def test_with_landlock_alone_replicas_share_a_port_and_a_pod_waits_for_its_volume(newest_kubectl):
    settings = "images: {example/site: [python3, -m, http.server, '8080']}"
    with start_without(("unshare",), newest_kubectl, settings) as (daemon, _):
        space = open_namespace(daemon, "team", "privileged")
        probe = {"httpGet": {"port": 8080}, "periodSeconds": 1}
        site = deployment("site", {"name": "site", "image": "example/site", "readinessProbe": probe}, 2)
        space.apply(site, build_pod("app"))
        space("wait", "deployment/site", "--for", "jsonpath={.status.readyReplicas}=2", "--timeout", "60s")
        why = ("why", "pod/app", "-n", "team", "--kubeconfig", str(daemon.kubeconfig))
        daemon.wait("the cause", lambda: "podium.dev/uses-podium-root=true" in read_output(daemon, *why))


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


@pytest.mark.parametrize("level", ["privileged", "baseline"])
def test_a_pod_of_the_last_release_is_adopted_and_its_successor_uses_its_claim(tmp_path, newest_kubectl, level):
    daemon = Daemon(tmp_path / "data", "process", newest_kubectl)
    (tmp_path / "release").mkdir()
    release_tree = extract_release(RELEASES[-1], tmp_path / "release")
    options = ("--data-dir", str(daemon.data_dir), "--runtime", "process", "--listen", "127.0.0.1:0")
    script = "echo $PASSWORD; cat db/password"
    size = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": size}
    app = build_pod(
        "app",
        "umask 077; echo run >>/other/runs; date +%N; until rm /other/stop 2>&-; do sleep 0.1; done",
        securityContext={"runAsUser": 1000},
    )
    app["spec"]["volumes"][1] = {"name": "other", "persistentVolumeClaim": {"claimName": "data"}}
    try:
        run_python(release_tree, "-m", "orchestrator.cli.main", "up", "--detach", *options)
        space = open_namespace(daemon, "team", level)
        space.apply(claim, app)
        space.ready("app")
        first_log = space.wait("the log", lambda: space("logs", "app"))
        daemon.kill()
        daemon.up()
        assert space.wait("an exec", lambda: space.exec("app", script)) == "tiger-lily\ntiger-lily"
        assert space("logs", "app") == first_log
        (next(daemon.data_dir.glob("claims/*/runs")).parent / "stop").touch()
        space("wait", "pod/app", "--for", "jsonpath={.status.containerStatuses[0].restartCount}=1", "--timeout", "60s")
        space.wait("the second run", lambda: space.exec("app", "cat /other/runs") == "run\n" * 2)
        space("delete", "pod", "app")
        space.apply(app)
        space.wait("the successor", lambda: space.exec("app", "cat /other/runs") == "run\n" * 3)
    finally:
        daemon.down("--grace-period", "0")
