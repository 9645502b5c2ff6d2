"""The controllers in ``examples/controllers``: in a cluster with virtual time, and over HTTPS with a kubeconfig."""

import asyncio
import contextlib
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from orchestrator import Cluster, run_controllers
from orchestrator.client.kubeconfig import load_kubeconfig
from tests.controllers.examples import FOLDER, install_definition, load_example

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


CERTIFICATE = """
apiVersion: example.com/v1
kind: Certificate
metadata: {name: web}
spec: {host: www.example.com}
"""


async def test_a_certificate_is_issued_and_has_its_condition() -> None:
    module = load_example("certificates")
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await install_definition(cluster, module)
        await cluster.run(module.Certificates)
        await cluster.apply(CERTIFICATE)
        await cluster.wait("certificate/web", "Valid")
        secret = await cluster.get("secret/web")
        assert secret.metadata.ownerReferences[0]["kind"] == "Certificate"
        await cluster.delete("certificate/web")
        await cluster.wait("secret/web", "deleted")


DATABASE = """
apiVersion: example.com/v1
kind: Database
metadata: {name: main}
spec: {replicas: 3}
"""


async def test_a_database_is_backed_up_before_it_is_deleted() -> None:
    module = load_example("databases")
    async with Cluster(nodes=3, clock="virtual") as cluster:
        await install_definition(cluster, module)
        await cluster.run(module.Databases)
        await cluster.apply(DATABASE)
        await cluster.wait("database/main", lambda obj: (obj.get("status") or {}).get("ready") == 3)
        await cluster.delete("database/main")
        await cluster.wait("database/main", "deleted")
        await cluster.advance(seconds=1)
        reasons = [event.reason for event in await cluster.list("events")]
        assert {"Backup", "Completed"} <= set(reasons)
        await cluster.wait("statefulset/main", "deleted")


async def test_workers_follow_the_queue() -> None:
    module = load_example("queues")
    queue: dict[str, Any] = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "mail"}}
    async with Cluster(nodes=2, clock="virtual") as cluster:
        await cluster.run(module.Queues)
        queue["metadata"]["annotations"] = {module.WAITING: "35"}
        await cluster.apply(queue)
        await cluster.wait("deployment/mail", lambda obj: (obj.get("status") or {}).get("readyReplicas") == 4)
        queue["metadata"]["annotations"] = {module.WAITING: "0"}
        await cluster.apply(queue)
        await cluster.wait("deployment/mail", lambda obj: obj["spec"]["replicas"] == 0)


async def test_the_same_controller_runs_with_a_kubeconfig_and_a_lease(tmp_path: Path) -> None:
    module = load_example("certificates")
    async with Cluster(nodes=0, serve=True) as cluster:
        await install_definition(cluster, module)
        path = tmp_path / "kubeconfig"
        path.write_text(cluster.kubeconfig())
        running = asyncio.create_task(
            run_controllers(module.Certificates, access=load_kubeconfig(path), lease="default/examples"),
            name="controllers",
        )
        try:
            await cluster.apply(CERTIFICATE)
            await cluster.wait("certificate/web", "Valid", timeout=20)
            lease = await cluster.get("lease/examples-certificates")
            assert lease.spec.holderIdentity
            assert [secret.metadata.name for secret in await cluster.list("secrets")] == ["web"]
        finally:
            running.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await running


@pytest.mark.nightly
def test_the_hosted_example_passes_explore(explore, tmp_path):
    folder = FOLDER.with_name("hosted")
    files = {"setup": [folder / "install.yaml"], "steps": [folder / "shop.yaml"]}
    explore(sys.executable, folder / "hosted.py", tmp_path, service_account="hosted", patience=3, **files)


@pytest.mark.nightly
def test_the_examples_pass_strict_type_checks():
    files = [*FOLDER.glob("*.py"), *(FOLDER.with_name("hosted") / name for name in ("cloud.py", "hosted.py"))]
    options = ["--config-file=", "--strict", "--follow-imports=silent", "--cache-dir=.cache/mypy-manual"]
    subprocess.run([sys.executable, "-m", "mypy", *options, *files], cwd=FOLDER.parents[1], check=True)
