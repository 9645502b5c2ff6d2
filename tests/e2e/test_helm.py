"""Real helm with the chart in ``examples/chart``: install, upgrade, roll back, uninstall."""

import json
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.e2e import workloads
from tests.e2e.binaries import require_binary
from tests.e2e.daemon import CommandFailed, run_command
from tests.e2e.space import NamespaceClient
from tests.e2e.workloads import CHART

pytestmark = [pytest.mark.e2e, pytest.mark.nightly_except("docker")]

HELMS = os.environ.get("E2E_HELMS", "helm").split(",")
Helm = Callable[..., str]


@pytest.fixture(params=HELMS)
def helm(space: NamespaceClient, request: pytest.FixtureRequest) -> Helm:
    program = require_binary(request.param)

    def run_helm(*arguments: str) -> str:
        return run_command([str(program), "--namespace", space.namespace, *arguments], space.daemon.environment(), 120)

    return run_helm


@pytest.fixture
def values(space: NamespaceClient, tmp_path: Path) -> str:
    """A file of values that runs the chart's program on this runtime."""
    image, command = workloads.SERVE[space.runtime]
    path = tmp_path / "values.json"
    path.write_text(json.dumps({"image": image, "command": command or []}))
    return str(path)


def get_greeting(space: NamespaceClient) -> str:
    greeting: str = space.json("get", "configmap", "demo")["data"]["greeting"]
    return greeting


def test_a_release_lives_from_install_to_uninstall(space: NamespaceClient, helm: Helm, values: str) -> None:
    notes = helm("install", "demo", str(CHART), "--values", values, "--wait", "--timeout=60s")
    assert "STATUS: deployed" in notes
    assert 'demo says "hello" from 2 replicas' in notes
    assert space.json("get", "deployment", "demo")["status"]["readyReplicas"] == 2
    assert [release["name"] for release in json.loads(helm("list", "--output", "json"))] == ["demo"]

    helm(
        "upgrade", "demo", str(CHART), "--values", values, "--set", "greeting=bye,replicas=3", "--wait", "--timeout=60s"
    )
    assert get_greeting(space) == "bye"
    assert space.json("get", "deployment", "demo")["status"]["readyReplicas"] == 3

    helm("rollback", "demo", "1", "--wait", "--timeout=60s")
    assert get_greeting(space) == "hello"
    assert space.json("get", "deployment", "demo")["spec"]["replicas"] == 2
    history = json.loads(helm("history", "demo", "--output", "json"))
    assert [revision["status"] for revision in history] == ["superseded", "superseded", "deployed"]

    assert 'release "demo" uninstalled' in helm("uninstall", "demo", "--wait", "--timeout=60s")
    assert json.loads(helm("list", "--output", "json")) == []
    remaining = space("get", "deployments,services,configmaps", "-o", "name").split()
    assert remaining == ["configmap/kube-root-ca.crt"]


def test_an_upgrade_that_never_becomes_ready_fails_and_is_rolled_back(
    space: NamespaceClient, helm: Helm, values: str
) -> None:
    helm("install", "demo", str(CHART), "--values", values, "--set", "replicas=1", "--wait", "--timeout=60s")
    with pytest.raises(CommandFailed, match="UPGRADE FAILED"):
        helm(
            "upgrade", "demo", str(CHART), "--values", values, "--set", "replicas=1,image=no/such:image",
            "--atomic", "--timeout=4s",
        )  # fmt: skip
    assert [revision["status"] for revision in json.loads(helm("history", "demo", "--output", "json"))][
        -1
    ] == "deployed"
    image = space.json("get", "deployment", "demo")["spec"]["template"]["spec"]["containers"][0]["image"]
    assert image == workloads.SERVE[space.runtime][0]
