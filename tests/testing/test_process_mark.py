"""Clusters of tests that run real programs on the process runtime."""

import os
import subprocess
import sys
import uuid
from contextlib import suppress
from pathlib import Path

import pytest

from orchestrator.cluster.errors import ConfigError
from podium import Cluster
from tests.kubelet.runtime.machine import NAMESPACES, select_means
from tests.support.polling import block_until

IN_CLUSTER_CLIENT = """
from kubernetes import client, config
config.load_incluster_config()
with open("/dev/termination-log", "w") as file:
    file.write(client.AuthenticationV1Api().create_self_subject_review({}).status.user_info.username)
"""
ABANDONING_TEST = """
import os, pytest

@pytest.mark.cluster(runtime="process", nodes=1, images=dict(job="/bin/sh"))
def test_pod(cluster):
    cluster.apply({pod})
    cluster.wait("pod/job", "Ready")
    print("the pod runs", flush=True)
    {ending}
"""


def build_pod(volumes=(), **container):
    containers = [{"name": "main", "image": "job:1", **container}]
    spec = {"restartPolicy": "Never", "containers": containers, "volumes": list(volumes)}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "job"}, "spec": spec}


def has_process(word):
    for file in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if word.encode() in (file / "cmdline").read_bytes():
                return True
    return False


@pytest.mark.slow
@pytest.mark.cluster(runtime="process", nodes=1, images={"job": Path(sys.executable)})
def test_a_pod_calls_the_api_with_its_in_cluster_configuration(cluster):
    select_means(NAMESPACES)
    cluster.apply(build_pod(command=[Path(sys.executable).name, "-c", IN_CLUSTER_CLIENT]))
    cluster.wait("pod/job", lambda pod: pod["status"]["phase"] in ("Succeeded", "Failed"), timeout=120)
    [status] = cluster.get("pod/job")["status"]["containerStatuses"]
    assert status["state"]["terminated"]["message"] == "system:serviceaccount:default:default"


@pytest.mark.slow
@pytest.mark.cluster(runtime="process", nodes=1, images={"job": ["true"]})
def test_a_volume_that_would_hide_the_program_blocks_the_pod_until_it_is_annotated(cluster):
    def wait_for_event(reason):
        return block_until(
            lambda: [event["message"] for event in cluster.list("events") if event["reason"] == reason],
            timeout_seconds=60,
            description=reason,
        )[0]

    pod = build_pod([{"name": "v", "emptyDir": {}}], volumeMounts=[{"name": "v", "mountPath": "/usr"}])
    cluster.apply(pod)
    assert "podium.dev/uses-podium-root=true" in wait_for_event("FailedMount")
    assert cluster.get("pod/job")["status"]["phase"] == "Pending"
    pod["metadata"]["annotations"] = {"podium.dev/uses-podium-root": "true"}
    cluster.apply(pod)
    assert "/usr is at $PODIUM_ROOT/usr" in wait_for_event("MountPathUnavailable")


@pytest.mark.slow
@pytest.mark.cluster(runtime="process", nodes=1, images={"job": ["cat"]})
def test_a_pod_of_an_embedded_cluster_reads_the_files_of_its_author(cluster):
    cluster.apply(build_pod(command=["cat", __file__]))
    cluster.wait("pod/job", lambda pod: pod["status"]["phase"] in ("Succeeded", "Failed"), timeout=120)
    assert cluster.get("pod/job")["status"]["phase"] == "Succeeded"


@pytest.mark.slow
def test_a_program_runs_pods_without_asking_for_an_https_port():
    with Cluster.start(runtime="process", images={"job": "true"}) as cluster:
        cluster.apply(build_pod())
        cluster.wait("pod/job", lambda pod: pod["status"]["phase"] in ("Succeeded", "Failed"), timeout=120)
        assert cluster.get("pod/job")["status"]["phase"] == "Succeeded"


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["pass", "os.kill(os.getpid(), 9)"])
def test_no_process_and_no_file_outlives_pytest(tmp_path, ending):
    word, temporary = uuid.uuid4().hex, tmp_path / "tmp"
    temporary.mkdir()
    pod = build_pod(args=["-c", f"setsid sh -c 'sleep 600; : {word}' & wait"])
    (tmp_path / "test_pod.py").write_text(ABANDONING_TEST.format(pod=pod, ending=ending))
    environment = os.environ | {"TMPDIR": str(temporary)}
    result = subprocess.run([sys.executable, "-m", "pytest", "-s"], cwd=tmp_path, env=environment, capture_output=True)
    assert b"the pod runs" in result.stdout
    block_until(
        lambda: not (has_process(word) or has_process(str(temporary)) or any(temporary.glob("podium-test-*"))),
        timeout_seconds=60,
        description="the end of the cluster",
    )


@pytest.mark.parametrize(
    ("runtime", "images", "message"),
    [
        ("simulated", {"job": "true"}, 'expected runtime="process"'),
        ("process", ["job"], "expected a mapping"),
        ("process", {"job": []}, "expected a program"),
    ],
)
def test_images_that_cannot_run_are_refused(runtime, images, message):
    with pytest.raises(ConfigError, match=message):
        Cluster(runtime=runtime, images=images)
