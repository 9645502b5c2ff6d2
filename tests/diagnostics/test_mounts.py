"""``why`` names the field of a wrong mount from the errors of a real engine."""

import pytest

from orchestrator.diagnostics.mounts import explain_wrong_mount
from orchestrator.diagnostics.search import run_search
from podium import Cluster
from tests.controllers.manifests import build_pod
from tests.e2e.images import IMAGE, require_docker

CONFIG = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "app"}, "data": {"run.sh": "#!/bin/sh"}}
SECRET = CONFIG | {"kind": "Secret", "data": {"run.sh": "eA=="}}
PLAIN = {"configMap": {"name": "app"}}
ITEMS = {"configMap": {"name": "app", "defaultMode": 0o755, "items": [{"key": "run.sh", "path": "a/b", "mode": 0o444}]}}
MISTAKES = [
    ("busybox true", "/bin/busybox", "", PLAIN, "Add subPath: run.sh"),
    ("/run.sh", "/run.sh", "", {"secret": {"secretName": "app"}}, "Add subPath: run.sh"),
    ("busybox true", "/bin/busybox", "typo", PLAIN, "Set subPath to a file of the volume: run.sh"),
    ("busybox cat /new", "/new", "run.sh", ITEMS, "Set subPath to a file of the volume: a/b"),
    ("/s/run.sh", "/s", "", PLAIN, "Set defaultMode: 0755"),
    ("busybox sh -c /start", "/start", "run.sh", {"projected": {"sources": [PLAIN]}}, "projected.defaultMode"),
    ("/s/b", "/s", "a", ITEMS, "items[a/b].mode"),
]


def build_mounting_pod(name, command, path, sub_path, volume):
    mounts = [{"name": "files", "mountPath": path, "subPath": sub_path}]
    container = {"name": "main", "image": IMAGE, "command": command.split(), "volumeMounts": mounts}
    return build_pod(name, containers=[container], volumes=[{"name": "files", **volume}], restartPolicy="Never")


@pytest.mark.e2e
def test_each_mistake_is_named_on_docker():
    require_docker()
    with Cluster.start(nodes=1, runtime="docker") as cluster:
        cluster.apply([CONFIG, SECRET, *(build_mounting_pod(f"p{n}", *row[:-1]) for n, row in enumerate(MISTAKES))])
        for number, row in enumerate(MISTAKES):
            cluster.wait(f"pod/p{number}", "phase=Failed", timeout=120)
            assert row[-1] in cluster.why(f"pod/p{number}")


@pytest.mark.parametrize(
    ("error", "sub_path", "mode", "source", "remedy"),
    [
        ('exec: "/s/run.sh": permission denied', "", 0o644, CONFIG, "Set defaultMode:"),
        ('exec: "/s/run.sh": permission denied', "", 0o755, CONFIG, None),
        ('exec: "/bin/other": permission denied', "", 0o644, CONFIG, None),
        ('error mounting "/v" to rootfs at "/s": not a directory', "", 0o644, None, "Add subPath:"),
        ('error mounting "/v" to rootfs at "/s2": not a directory', "", 0o644, CONFIG, None),
        ("/s: Is a directory", "typo", 0o644, CONFIG, "Set subPath"),
        ("/s: Is a directory", "typo", 0o644, None, None),
        ("no database", "typo", 0o644, CONFIG, None),
    ],
)
def test_a_mount_is_blamed_only_with_evidence(error, sub_path, mode, source, remedy):
    pod = build_mounting_pod("web", "app", "/s", sub_path, {"configMap": {"name": "app", "defaultMode": mode}})
    pod["metadata"]["namespace"] = "default"
    cause = run_search(
        explain_wrong_mount(pod, pod["spec"]["containers"][0], error, cannot_exec=True), lambda _: source
    )
    assert (cause and " ".join(cause.next.split()[:2])) == remedy
