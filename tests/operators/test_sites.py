"""An operator made with controller-runtime, as kubebuilder lays it out."""

import base64
import datetime
import json
from collections.abc import Iterator
from typing import Any

import pytest
import yaml

from orchestrator.pki.certificates import make_ca, make_serving_cert
from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.space import NamespaceClient
from tests.operators.building import SITES, build_sites_operator, import_image

pytestmark = pytest.mark.operators


@pytest.fixture(scope="module", autouse=True)
def operator(cluster: Daemon) -> Iterator[None]:
    import_image("podium.test/sites:1", build_sites_operator())
    installed = render_manifests()
    cluster.apply(installed)
    cluster.kubectl("-n", "sites", "rollout", "status", "deployment/operator", "--timeout=120s")
    yield
    cluster.kubectl("delete", "sites", "--all", "--all-namespaces", "--timeout=60s")
    cluster.kubectl("delete", "-f", "-", "--timeout=60s", stdin=installed)


def render_manifests() -> str:
    """The manifests of the operator, with a certificate for its webhooks."""
    now = datetime.datetime.now(datetime.UTC)
    authority = make_ca(now)
    serving = make_serving_cert(authority, now, ["webhooks.sites.svc"])
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "type": "kubernetes.io/tls",
        "metadata": {"name": "webhooks", "namespace": "sites"},
        "stringData": {"tls.crt": serving.certificate.decode(), "tls.key": serving.key.decode()},
    }
    text = (SITES / "manifests.yaml").read_text()
    text = text.replace("AUTHORITY", base64.b64encode(authority.certificate).decode())
    return f"{text}---\n{yaml.safe_dump(secret)}"


def site(name: str, **spec: Any) -> dict[str, Any]:
    return {"apiVersion": "example.com/v1", "kind": "Site", "metadata": {"name": name}, "spec": spec}


def test_a_site_is_defaulted_and_served(space: NamespaceClient) -> None:
    space.apply(site("home", pages={"index.html": "welcome"}))
    assert space.json("get", "site", "home")["spec"]["replicas"] == 1
    space("wait", "--for=condition=Available", "site/home", "--timeout=60s")
    address = space.json("get", "pods", "-l", "site=home")["items"][0]["status"]["podIP"]
    assert space("exec", "deployment/home", "--", "wget", "-qO-", f"http://{address}:8080/") == "welcome"


def test_a_bad_site_is_refused_and_a_poor_one_warned_of(space: NamespaceClient) -> None:
    with pytest.raises(
        CommandFailed, match=r'"validate.sites.example.com" denied the request: spec.replicas: 9 is more than 5'
    ):
        space.apply(site("big", replicas=9, pages={}))
    with pytest.raises(CommandFailed, match=r"the site has no index\.html"):
        space("create", "--warnings-as-errors", "-f", "-", stdin=json.dumps(site("poor", pages={})))


def test_both_versions_show_the_same_site(space: NamespaceClient) -> None:
    space.apply(site("home", pages={"index.html": "welcome", "about.html": "us"}))
    older = space.json("get", "sites.v1beta1.example.com", "home")
    assert older["spec"] == {"instances": 1, "text": "welcome"}
    space("patch", "sites.v1beta1.example.com", "home", "--type=merge", "-p", '{"spec": {"text": "hello"}}')
    assert space.json("get", "site", "home")["spec"]["pages"] == {"index.html": "hello", "about.html": "us"}


def test_a_deleted_site_takes_its_objects_with_it(space: NamespaceClient) -> None:
    space.apply(site("home", pages={"index.html": "welcome"}))
    space.wait("the deployment", lambda: space("get", "deployment", "home"))
    space("delete", "site", "home", "--timeout=60s")
    space.wait("no objects of the site", lambda: "home" not in space("get", "deployment,configmap,pod", "-o", "name"))
