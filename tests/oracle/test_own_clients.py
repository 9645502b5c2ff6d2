"""Podium's client, ``Controller`` and verbs work alike on Podium and, with KUBE_APISERVER and ETCD, on Kubernetes."""

import asyncio
import json
import os
import re
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest
import yaml
from msgspec.structs import replace
from structlog.testing import capture_logs

from examples.controllers import certificates, websites
from orchestrator import Apply, Cluster, Controller, Reference, run_controllers
from orchestrator.cli.main import main
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.client.protocol import Options, Request, Verb
from tests.controllers import applied_manifests
from tests.oracle.record import TOKEN, run_kubernetes
from tests.support.polling import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
HOSTED = Path(__file__).parents[2] / "examples/hosted"
SERVERS = ["podium", "kubernetes"] if os.environ.get("KUBE_APISERVER") else ["podium"]


@pytest.fixture(scope="module", params=SERVERS)
def kubeconfig(request, tmp_path_factory):
    path = tmp_path_factory.mktemp(request.param) / "config"
    if request.param == "podium":
        with Cluster.start(nodes=0, serve=True) as cluster:
            path.write_text(cluster.kubeconfig())
            yield path
        return
    with run_kubernetes(os.environ["KUBE_APISERVER"], os.environ["ETCD"]) as server:
        server.close()
        document = {
            "current-context": "a",
            "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
            "clusters": [{"name": "a", "cluster": {"server": server.url, "insecure-skip-tls-verify": True}}],
            "users": [{"name": "a", "user": {"token": TOKEN}}],
        }
        path.write_text(json.dumps(document))
        yield path


@pytest.fixture
def podium(kubeconfig, monkeypatch, capfd):
    monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
    monkeypatch.setenv("XDG_CACHE_HOME", str(kubeconfig.parent))

    def run(command):
        assert main(command.split()) == 0, command
        return capfd.readouterr().out

    return run


@pytest.mark.parametrize("verb", [Verb.DELETE, Verb.DELETECOLLECTION])
async def test_the_options_of_the_clients_deletes_take_effect(kubeconfig, podium, verb):
    podium(f"create configmap {verb}")
    transport = HttpTransport(load_kubeconfig(kubeconfig))
    target = CONFIGMAPS.target("default", verb.value if verb is Verb.DELETE else "")
    for options, code in (
        ({"dry_run": True}, 200),
        ({"precondition_uid": "other"}, 409),
        ({"precondition_resource_version": "1"}, 409),
        ({}, 200),
    ):
        request = Request(verb, target, options=Options(field_selector=f"metadata.name={verb}", **options))
        assert (await transport.request(request)).code == code
        assert (f"configmap/{verb}" in podium("get configmaps -o name").split()) == bool(options)
    await transport.close()


def test_a_verb_changes_its_object_except_in_a_dry_run(podium):
    read = "get deployments,services -l app=web -o jsonpath={..spec}{..labels}{..annotations.a}"
    for command in (
        "create deployment web --image web:1",
        "label deployment web a=b",
        "annotate deployment web a=b",
        "set image deployment/web web=web:2",
        'patch deployment web -p {"spec":{"paused":true}}',
        "scale deployment web --replicas 3",
        "expose deployment web --port 80",
        "delete deployment web",
    ):
        before = podium(read)
        podium(f"{command} --dry-run=server")
        assert podium(read) == before, command
        podium(command)
        assert podium(read) != before, command


async def test_a_controller_reconciles_under_a_lease(kubeconfig, podium, tmp_path):
    certificate = {"apiVersion": "example.com/v1", "kind": "Certificate", "metadata": {"name": "web"}}
    certificate["spec"] = {"host": "www.example.com"}
    for document in (certificates.DEFINITION, certificate):
        (tmp_path / "a.yaml").write_text(document if isinstance(document, str) else json.dumps(document))
        podium(f"apply -f {tmp_path}/a.yaml")
        podium("wait crd/certificates.example.com --for condition=Established")
    running = asyncio.create_task(run_controllers(certificates.Certificates, lease="default/examples"))
    try:
        await asyncio.to_thread(podium, "wait certificate/web --for condition=Valid --timeout 120s")
        assert "secret/web" in podium("get secrets -o name")
    finally:
        running.cancel()
        with suppress(asyncio.CancelledError):
            await running


class Misspelt(Controller, kind="sites.example.com/v1", namespace="shop"):
    login = Reference("secret", name=lambda site: "login")


async def test_a_controller_with_only_the_role_of_the_guide_follows_a_secret(kubeconfig, podium, tmp_path):
    guide = (Path(__file__).parents[2] / "docs/guides/write-a-controller.md").read_text()
    site = {"apiVersion": "example.com/v1", "kind": "Site", "metadata": {"name": "web", "namespace": "shop"}}
    podium("create namespace shop")
    role = re.search(r"```yaml\n(.*?)```", guide, re.DOTALL)[1]
    for document in (websites.DEFINITION, role, yaml.safe_dump(site | {"spec": {"secretName": "login"}})):
        (tmp_path / "a.yaml").write_text(document)
        podium(f"apply -f {tmp_path}/a.yaml")
        podium("wait crd/sites.example.com --for condition=Established")
    podium("create rolebinding sites -n shop --role sites --user ada")
    podium("create secret generic login -n shop")
    access = replace(load_kubeconfig(kubeconfig), impersonation=(("Impersonate-User", "ada"),))
    with capture_logs() as logs:
        running = asyncio.create_task(run_controllers(websites.ShopSites, Misspelt, access=access))
        try:
            for change, ready in [
                ("get secret login", False),
                ("label secret login example.com/login=a", True),
                ("label secret login example.com/login-", False),
                ("label secret login example.com/login=b", True),
                ("delete secret login", False),
            ]:
                await asyncio.to_thread(podium, f"{change} -n shop")
                await asyncio.to_thread(podium, f"wait site/web -n shop --for condition=Ready={ready} --timeout 60s")
            await wait_until(lambda: any(line["log_level"] == "error" for line in logs), timeout_seconds=60)
        finally:
            running.cancel()
            with suppress(asyncio.CancelledError):
                await running
    errors = {line["error"] for line in logs if line["log_level"] == "error"}
    assert errors == {"the server has no kind secret/v1; did you mean secrets?"}


@asynccontextmanager
async def run_in_background(*controllers, **options):
    running = asyncio.create_task(run_controllers(*controllers, **options))
    try:
        yield
    finally:
        running.cancel()
        with suppress(asyncio.CancelledError):
            await running


@pytest.fixture
def writes(monkeypatch):
    """The writes that controllers send over HTTPS, apart from Events."""
    sent, send = [], HttpTransport.request

    async def record(transport, request):
        if request.verb not in (Verb.GET, Verb.LIST) and request.target.resource != "events":
            sent.append(request)
        return await send(transport, request)

    monkeypatch.setattr(HttpTransport, "request", record)
    return sent


async def test_the_hosted_example_needs_only_its_role_and_writes_nothing_after_a_restart(
    kubeconfig, podium, tmp_path, monkeypatch, writes
):
    monkeypatch.syspath_prepend(HOSTED)
    from cloud import Cloud
    from hosted import HostedDatabases

    async def run(command):
        return await asyncio.to_thread(podium, command)

    class Counting(HostedDatabases):
        async def reconcile(self, key):
            outcome = await super().reconcile(key)
            reconciled.append(key)
            return outcome

    podium(f"apply -f {HOSTED}/install.yaml")
    podium("wait crd/hosteddatabases.example.com --for condition=Established")
    podium("create secret generic shop --from-literal password=mine")
    podium(f"apply -f {HOSTED}/shop.yaml")
    user, reconciled = "system:serviceaccount:default:hosted", []
    options = {"access": replace(load_kubeconfig(kubeconfig), impersonation=(("Impersonate-User", user),))}
    async with run_in_background(Counting, cloud=Cloud(tmp_path), **options):
        await wait_until(lambda: any(tmp_path.glob("*.json")), timeout_seconds=60)
        assert "bWluZQ==" in await run("get secret shop -o jsonpath={.data.password}")
        await run("delete secret shop")
        await run("wait hosteddatabase/shop --for condition=Ready --timeout 60s")
    assert "generation=1" in await run("get hosteddatabase/shop -o jsonpath=generation={..observedGeneration}")
    writes.clear()
    reconciled.clear()
    async with run_in_background(Counting, cloud=Cloud(tmp_path), **options):
        await wait_until(lambda: reconciled, timeout_seconds=60)
        assert writes == []
        await run("delete hosteddatabase shop --timeout 60s")
    assert list(tmp_path.glob("*.json")) == []


async def test_apply_refuses_takes_over_and_skips_alike(kubeconfig, podium, writes):
    class Owner(Controller, kind="serviceaccounts", namespace="applies", labels={"configmaps": "watched"}):
        owns = applied_manifests.KINDS
        reconciled = 0

        def plan(self, obj, observed, now):
            return map(Apply, manifests) if obj.name == "owner" else None

        async def reconcile(self, key):
            try:
                return await super().reconcile(key)
            finally:
                Owner.reconciled += key == "applies/owner"

    async def reconcile_once(controller):
        writes.clear()
        Owner.reconciled = 0
        async with run_in_background(controller):
            await wait_until(lambda: Owner.reconciled, timeout_seconds=60)

    def build_config_map(name, **data):
        metadata = {"name": name, "labels": {"watched": "yes"}}
        return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}

    podium("create namespace applies")
    podium("create serviceaccount owner -n applies")
    manifests = [*applied_manifests.RECOGNIZED[:3], build_config_map("web", kept="1", dropped="1")]
    await reconcile_once(type("Earlier", (Owner,), {"manager": "podium-controller"}))
    manifests[-1] = build_config_map("web", kept="1")
    await reconcile_once(Owner)
    assert '{"kept":"1"}' in podium("get configmap web -n applies -o jsonpath={.data}")
    await reconcile_once(Owner)
    assert writes == []
    podium("create configmap unseen -n applies")  # The controller's cache lacks it, as in a race.
    manifests = [build_config_map("unseen", key="1")]
    await reconcile_once(Owner)
    assert [request.options.dry_run for request in writes[:2]] == [False, True]
    assert "<>" in podium("get configmap unseen -n applies -o jsonpath=<{.data}{.metadata.ownerReferences}>")
