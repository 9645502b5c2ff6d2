"""The guides on images, Ingresses and ``hostPath`` in the README's set-up: an ordinary user with rootless Podman."""

import os
import shutil
from pathlib import Path

import pytest

from tests.docs.pages import ROOT, list_blocks
from tests.e2e.binaries import needs_program
from tests.e2e.images import IMAGE
from tests.e2e.ordinary import UID
from tests.e2e.workloads import pod, service, shell
from tests.laptop.checks import build_server, fetch
from tests.laptop.machine import start_laptop

pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user"),
    pytest.mark.e2e,
    pytest.mark.nightly,
    pytest.mark.timeout(900),
    needs_program("podman"),
    needs_program("kubectl"),
]


@pytest.fixture(scope="module")
def laptop():
    with start_laptop("podman") as machine:
        programs = [Path(path).parent for path in map(shutil.which, ("kubectl", "tilt")) if path]
        machine.user.environment["PATH"] += "".join(f":{folder}" for folder in programs)
        shutil.copytree(ROOT / "examples/devloop", machine.user.home / "examples/devloop")
        machine.run(f"podman tag {IMAGE} docker.io/library/busybox:1.37; podium up --detach")
        machine.apply(pod("client", shell("docker", "exec sleep 9999")))
        machine.run("podium wait pod/client --for condition=Ready --timeout 180s")
        yield machine


def find_block(guide, text):
    return next(block for block in list_blocks(guide, "sh") if text in block)


def build_image(laptop, name, version):
    recipe = "FROM docker.io/library/busybox:1.37\nCOPY version /"
    laptop.run(f"mkdir -p app; echo {version} >app/version; echo '{recipe}' | podman build -t {name} -f - app")


def run_image(laptop, image, policy="IfNotPresent"):
    """The version that a new pod runs, or the reason for which it waits."""
    container = {"name": "main", "image": image, "imagePullPolicy": policy, "command": ["sh", "-c", "cat /version"]}
    laptop.apply(pod("version", container, restartPolicy="Never"))
    state = "podium get pod version -o 'jsonpath={..state.*.reason}' | grep -E -o 'Completed|Pull'"
    result = laptop.run("podium logs version").strip() if "Completed" in laptop.wait(state) else "no pull"
    laptop.run("podium delete pod version")
    return result


def test_the_guide_on_images_builds_and_runs_the_example(laptop):
    assert "successfully rolled out" in laptop.run(find_block("images", "podman build"))
    laptop.run("podium delete deployment hello")


@needs_program("tilt")
def test_tilt_builds_and_deploys_the_example(laptop):
    assert "SUCCESS" in laptop.run("cd examples/devloop; TILT_DISABLE_ANALYTICS=1 tilt ci --port 0")


def test_the_last_build_or_load_of_a_name_runs_in_every_spelling(laptop):
    build_image(laptop, "shop:1", "built")
    build_image(laptop, "docker.io/library/shop:1", "loaded")
    laptop.run("podman save -o shop.tar docker.io/library/shop:1; podium image load shop.tar")
    assert run_image(laptop, "localhost/shop:1") == "loaded"
    build_image(laptop, "shop:1", "built")  # The cache supplies an image that is older than the loaded one.
    assert run_image(laptop, "docker.io/library/shop:1") == "built"
    laptop.run("podium image remove shop:1")
    assert "shop" not in laptop.run("podman images")


def test_a_name_with_a_registry_replaces_a_failed_pull_only_if_it_was_built_or_loaded(laptop):
    name = "localhost:5001/cart:latest"
    build_image(laptop, name, "cart")
    assert run_image(laptop, name, "Always") == "cart"
    laptop.run(f"podman export $(podman create {name} sh) | podman import -c 'ENV PATH=/bin' - {name}")
    assert run_image(laptop, name, "Always") == "no pull"
    laptop.run(f"podman save -o cart.tar {name}; podium image load cart.tar")
    assert run_image(laptop, name, "Always") == "cart"


def test_the_guide_on_ingresses_gives_the_machine_and_pods_one_url(laptop):
    (laptop.user.home / "ingress.yaml").write_text(list_blocks("expose-services", "yaml")[0])
    assert "Hello from web-" in laptop.run(find_block("expose-services", "ingress.yaml"))
    assert "Hello from web-" in laptop.run(find_block("expose-services", "openssl"))
    laptop.system.run(
        "(cat /etc/hosts; echo 127.0.0.1 login.test other.test) >/run/hosts; mount -B /run/hosts /etc/hosts"
    )
    laptop.run("kubectl create ingress login --rule 'login.test/*=web:80' --rule 'intranet.test/*=web:80'")
    laptop.wait("podium exec client -- wget -qO- http://login.test:8080")
    pages = fetch(laptop, "client", *(f"{name}:8080" for name in ("web.localhost", "other.test", "intranet.test")))
    assert [page.split()[0] for page in pages] == ["Hello", "nothing", "nothing"]


def test_the_name_of_a_load_balancer_leads_a_pod_there(laptop):
    ports = [{"port": 8000, "targetPort": "http"}]
    laptop.apply(pod("door", build_server("door")), service("door", type="LoadBalancer", ports=ports))
    address = laptop.wait("podium get service door -o 'jsonpath={..loadBalancer.ingress[0].ip}'").strip()
    laptop.system.run(f"(cat /etc/hosts; echo {address} door.test) >/run/door; mount -B /run/door /etc/hosts")
    assert laptop.wait("busybox wget -qO- http://door.test:8000") == "door\n"
    assert laptop.wait("podium exec client -- wget -qO- http://door.test:8000") == "door\n"


def test_the_guide_on_storage_lets_a_pod_write_to_the_source_tree(laptop):
    assert laptop.run(find_block("storage", "hostPath")).endswith("built\n")
    assert (laptop.user.home / "site/index.html").stat().st_uid == UID
    user = {"securityContext": {"runAsUser": 1000, "runAsGroup": 0}, "volumeMounts": [{"name": "v", "mountPath": "/v"}]}
    volumes = [{"name": "v", "hostPath": {"path": str(laptop.user.home / "site")}}]
    laptop.run("chmod -R g+w site")
    laptop.apply(pod("user", shell("docker", "echo own >/v/own", **user), restartPolicy="Never", volumes=volumes))
    assert laptop.wait("cat site/own") == "own\n"


def test_an_offline_machine_keeps_its_name_but_not_for_servers_on_its_loopback(laptop):
    laptop.run(
        "mkdir www; echo laptop >www/index.html; busybox httpd -p 9001 -h www; busybox httpd -p 127.0.0.1:9002 -h www"
    )
    hosts = "host.docker.internal.:9001", "host.docker.internal.:9002"
    assert fetch(laptop, "client", *hosts) == ["laptop", "nothing"]
    laptop.system.run("ip link set eth0 down; ip address flush dev eth0")
    try:
        laptop.wait(f"podium exec client -- busybox timeout 4 wget -qO- http://{hosts[0]}")
        assert fetch(laptop, "client", *hosts) == ["laptop", "nothing"]
    finally:
        laptop.connect()
