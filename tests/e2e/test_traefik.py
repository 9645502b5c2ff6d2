"""The Ingress of the guide "Expose a Service": on the built-in router, and then behind the real Traefik."""

import io
import shutil
import subprocess
import tarfile
from pathlib import Path

import httpx
import pytest
import yaml

from orchestrator.cluster.host.ports import find_free_ports
from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import Daemon
from tests.e2e.images import require_docker

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
ROOT = Path(__file__).parents[2]
IMAGE = "traefik:e2e"


@pytest.fixture
def manifest():
    """The example, with an image that is imported from the installed program."""
    if (program := shutil.which("traefik")) is None:
        skip_unavailable("no traefik (conda-forge: traefik)")
    require_docker()
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w", dereference=True) as tar:
        tar.add(program, "traefik")
        for loader in Path("/").glob("lib*/ld-linux-*"):  # The program needs no library, but is position-independent.
            tar.add(loader)
    command = ["docker", "import", "--change", 'ENTRYPOINT ["/traefik"]', "-", IMAGE]
    subprocess.run(command, input=archive.getvalue(), check=True, capture_output=True)
    yield (ROOT / "examples/traefik.yaml").read_text().replace("traefik:v3.7", IMAGE)
    subprocess.run(["docker", "rmi", IMAGE], capture_output=True)


def ask(address, **options):
    try:
        return httpx.get(
            f"http://{address}/", headers={"Host": "web.localhost"}, trust_env=False, **options
        ).status_code
    except httpx.TransportError:
        return None


def test_traefik_takes_over_a_borrowed_class_and_asks_for_the_password(newest_kubectl, tmp_path, manifest):
    http, https = find_free_ports(2)
    config, daemon = tmp_path / "podium.yaml", Daemon(tmp_path / "data", "docker", newest_kubectl)

    def start(*classes):
        ingress = {"classes": list(classes), "httpPort": http, "httpsPort": https}
        config.write_text(yaml.safe_dump({"ingress": ingress}))
        daemon.up("--config", str(config))

    def get_address(*target):
        return daemon.json("get", *target)["status"]["loadBalancer"]["ingress"][0]["ip"]

    start("traefik")
    try:
        daemon.kubectl("create", "deployment", "web", "--image", "podium/web")
        daemon.kubectl("expose", "deployment", "web", "--port", "80", "--target-port", "8080")
        daemon.apply((ROOT / "docs/guides/expose-services.md").read_text().split("```yaml")[1].partition("```")[0])
        daemon.wait("the built-in router", lambda: ask(f"127.0.0.1:{http}") == 200)
        daemon.kubectl("annotate", "ingress", "web", "traefik.ingress.kubernetes.io/router.middlewares=login@file")
        daemon.kubectl("patch", "ingress", "web", "-p", '{"spec": {"ingressClassName": "traefik"}}')
        daemon.wait("the denial", lambda: ask(f"127.0.0.1:{http}") == 403)
        assert get_address("ingress/web") == "127.0.0.1"

        daemon.down("--grace-period", "1")
        start()
        daemon.apply(manifest)
        daemon.kubectl("-n", "traefik", "rollout", "status", "deployment/traefik", "--timeout=90s")
        address = daemon.wait("the load balancer", lambda: get_address("-n", "traefik", "service/traefik"))
        daemon.wait("Traefik", lambda: ask(address, auth=("ann", "example")) == 200)
        assert ask(address) == 401
        daemon.wait("Traefik's status", lambda: get_address("ingress/web") == address)
    finally:
        daemon.down("--grace-period", "1")
