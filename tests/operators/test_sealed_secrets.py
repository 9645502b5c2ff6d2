import json

import pytest

from tests.e2e.binaries import require_binary
from tests.e2e.daemon import Daemon, run_command
from tests.e2e.space import NamespaceClient
from tests.operators.building import GoModule, import_image

pytestmark = pytest.mark.operators
MODULE = GoModule("github.com/bitnami/sealed-secrets", "v0.40.0")
VERSION = MODULE.version.removeprefix("v")


@pytest.fixture(scope="module", autouse=True)
def controller(cluster: Daemon) -> None:
    import_image(
        f"docker.io/bitnami/sealed-secrets-controller:{VERSION}",
        MODULE.program("cmd/controller"),
        "/usr/local/bin/controller",
    )
    command = [
        str(require_binary("helm")), "install", "sealed-secrets", str(MODULE.folder() / "helm/sealed-secrets"),
        "--namespace", "kube-system", "--set", f"fullnameOverride=sealed-secrets-controller,image.tag={VERSION}",
        "--set", "livenessProbe.failureThreshold=30",  # it first makes a key of 4096 bits
        "--wait", "--timeout", "5m",
    ]  # fmt: skip
    run_command(command, cluster.environment(), timeout=360)


def test_a_sealed_secret_becomes_a_secret_and_goes_with_it(space: NamespaceClient) -> None:
    plain = space("create", "secret", "generic", "mine", "--from-literal=a=b", "--dry-run=client", "-o", "json")
    kubeseal = [str(MODULE.program("cmd/kubeseal")), "--namespace", space.namespace]
    sealed = json.loads(run_command(kubeseal, space.daemon.environment(), 60, plain))
    assert sealed["spec"]["encryptedData"]["a"] != "Yg=="
    space.apply(sealed)
    space.wait("the Secret", lambda: space.json("get", "secret", "mine")["data"] == {"a": "Yg=="})
    space("delete", "sealedsecret", "mine")
    space("wait", "--for=delete", "secret/mine", "--timeout=60s")
