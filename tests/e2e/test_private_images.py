"""Images of a registry with a password, on Docker."""

import json
import subprocess
import threading
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.daemon import Daemon
from tests.e2e.images import IMAGE, require_docker
from tests.e2e.registry import PASSWORD, USER, serve_registry

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def host() -> Iterator[str]:
    require_docker()
    with serve_registry() as host:
        yield host
        names = subprocess.run(["docker", "image", "ls", "-q", f"{host}/*/*"], capture_output=True, text=True)
        subprocess.run(["docker", "image", "rm", "-f", *names.stdout.split()], capture_output=True)


@pytest.fixture(scope="module")
def cluster(host: str, newest_kubectl: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Daemon]:
    """A cluster that looks for the images of ``mirrored.example`` in the registry."""
    folder = tmp_path_factory.mktemp("podium")
    (folder / "podium.yaml").write_text(f"registryMirrors: {{mirrored.example: ['{host}/mirror']}}\n")
    daemon = Daemon(folder / "data", "docker", newest_kubectl)
    daemon.data_dir.mkdir()
    daemon.up("--config", str(folder / "podium.yaml"))
    daemon.wait("the default account", lambda: daemon.kubectl("get", "serviceaccount", "default"))
    create = ("create", "secret", "docker-registry", "login", f"--docker-server={host}")
    daemon.kubectl(*create, f"--docker-username={USER}", f"--docker-password={PASSWORD}")
    try:
        yield daemon
    finally:
        daemon.down()


def pod(name: str, image: str, secret: str = "") -> str:
    secrets = f"imagePullSecrets: [{{name: {secret}}}], " if secret else ""
    container = f'{{name: main, image: "{image}", command: [sleep, "1000"]}}'
    spec = f"{{terminationGracePeriodSeconds: 0, {secrets}containers: [{container}]}}"
    return f"{{apiVersion: v1, kind: Pod, metadata: {{name: {name}}}, spec: {spec}}}"


def test_a_pull_secret_of_the_pod_is_used(cluster: Daemon, host: str) -> None:
    cluster.apply(pod("own", f"{host}/team/own:1", "login"))
    cluster.kubectl("wait", "--for=condition=Ready", "pod/own", "--timeout=60s")


def test_a_slow_pull_is_explained_and_ends_well(cluster: Daemon) -> None:
    full_speed = threading.Event()
    with serve_registry(uuid.uuid4().hex, full_speed=full_speed) as host:
        image = f"{host}/team/big:1"
        login = (f"--docker-server={host}", f"--docker-username={USER}", f"--docker-password={PASSWORD}")
        cluster.kubectl("create", "secret", "docker-registry", "slow", *login)
        cluster.apply(pod("big", image, "slow"))
        try:
            cluster.kubectl("wait", "--for=condition=PodReadyToStartContainers", "pod/big", "--timeout=60s")
            why = ("get", "--raw", "/podium/v1/why?path=/api/v1/namespaces/default/pods/big")
            cluster.wait("the explanation", lambda: f"pulls the image {image} of" in cluster.kubectl(*why))
        finally:
            full_speed.set()
        cluster.kubectl("wait", "--for=condition=Ready", "pod/big", "--timeout=60s")
        cluster.kubectl("delete", "pod", "big")
        subprocess.run(["docker", "image", "rm", "-f", image], capture_output=True)


def test_without_it_the_registry_refuses_and_a_missing_secret_is_named(cluster: Daemon, host: str) -> None:
    cluster.apply(pod("none", f"{host}/team/none:1", "absent"))
    events = ("get", "events", "--field-selector=reason=Failed,involvedObject.name=none")
    cluster.wait(
        "the refusal", lambda: 'image pull secret "absent" not found' in cluster.kubectl(*events, "-o", "yaml")
    )
    cluster.kubectl("delete", "pod", "none", "--wait=false")


def test_a_mirror_is_tried_first_with_the_secret_of_the_service_account(cluster: Daemon) -> None:
    cluster.kubectl("patch", "serviceaccount", "default", "-p", '{"imagePullSecrets": [{"name": "login"}]}')
    cluster.apply(pod("mirrored", "mirrored.example/team/app:1"))
    cluster.kubectl("wait", "--for=condition=Ready", "pod/mirrored", "--timeout=60s")
    subprocess.run(["docker", "image", "rm", "-f", "mirrored.example/team/app:1"], capture_output=True)


@pytest.mark.parametrize("policy", ["Always", "IfNotPresent"])
def test_a_pod_without_the_secret_does_not_run_the_image_of_another_pod(
    cluster: Daemon, host: str, policy: str
) -> None:
    image, namespace = f"{host}/team/shared:1", policy.lower()
    cluster.apply(pod("owner", image, "login"))
    cluster.kubectl("wait", "--for=condition=Ready", "pod/owner", "--timeout=60s")
    image_id = cluster.kubectl("get", "pod", "owner", "-o", "jsonpath={.status.containerStatuses[0].imageID}")
    assert image_id.startswith(f"{host}/team/shared@sha256:")
    cluster.kubectl("create", "namespace", namespace)
    cluster.wait("the default account", lambda: cluster.kubectl("-n", namespace, "get", "serviceaccount", "default"))
    cluster.kubectl("-n", namespace, "run", "other", f"--image={image}", f"--image-pull-policy={policy}")
    reasons = ("-n", namespace, "get", "events", "-o", "jsonpath={.items[*].reason}")
    cluster.wait("the refusal", lambda: "Failed" in cluster.kubectl(*reasons))
    assert "Created" not in cluster.kubectl(*reasons)


def test_always_pull_images_lets_no_image_of_the_machine_replace_a_refused_pull(
    host: str, newest_kubectl: Path, tmp_path: Path
) -> None:
    image = f"{host}/team/local:1"
    subprocess.run(["docker", "tag", IMAGE, image], check=True)
    reader = {
        "containers": [{"name": "main", "image": "podium/web", "volumeMounts": [{"name": "i", "mountPath": "/i"}]}],
        "volumes": [{"name": "i", "image": {"reference": image}}],
    }
    daemon = Daemon(tmp_path, "docker", newest_kubectl)
    try:
        daemon.up("--enable-admission-plugins", "AlwaysPullImages")
        daemon.wait("the default account", lambda: daemon.kubectl("get", "serviceaccount", "default"))
        daemon.apply(pod("runner", image))
        daemon.apply(json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "reader"}, "spec": reader}))
        for name in ("runner", "reader"):
            events = ("get", "events", f"--field-selector=involvedObject.name={name}", "-o", "json")
            daemon.wait("the refusal", lambda events=events: "to pull image" in daemon.kubectl(*events))
        reasons = daemon.kubectl("get", "events", "-o", "jsonpath={.items[*].reason}").split()
        assert not {"UsingLocalImage", "Created"} & {*reasons}
    finally:
        daemon.down()
        subprocess.run(["docker", "image", "rm", image], check=True, capture_output=True)
