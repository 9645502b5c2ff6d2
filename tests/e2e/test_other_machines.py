"""Backing up and removing machines that have joined. All daemons run on the loopback of this machine."""

import json
import shutil
import ssl
from contextlib import ExitStack, suppress
from http.client import HTTPException, HTTPSConnection
from urllib.parse import urlsplit

import pytest

from orchestrator.api.volumes import LOCAL_PROVISIONER, PROVISIONED_BY, build_node_affinity
from orchestrator.daemon import datadir
from tests.e2e.daemon import CommandFailed
from tests.e2e.members import SECONDS, members  # noqa: F401
from tests.support.polling import block_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
WATCH = "/api/v1/namespaces/default/services?watch=1"


@pytest.fixture
def request_api(members):  # noqa: F811
    """Sends a request to a member, with the certificate of the files ``pair`` or with a token. Returns the response."""

    def send(name, path, *, pair=None, token="", body=None):
        context = ssl.create_default_context(cafile=members.folder / name / "pki/ca.crt")
        if pair:
            context.load_cert_chain(f"{pair}.crt", f"{pair}.key")
        address = urlsplit(datadir.read_record(members.folder / name).url).netloc
        connection = HTTPSConnection(address, context=context, timeout=SECONDS)
        stack.callback(connection.close)
        headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {token}"} if token else {})
        connection.request("POST" if body else "GET", path, body, headers)
        return stack.enter_context(connection.getresponse())

    with ExitStack() as stack:
        yield send


def wait_until_ended(watch):
    """Raises ``TimeoutError`` if the watch stays open."""
    assert watch.status == 200
    with suppress(HTTPException, ConnectionError, ssl.SSLError):
        watch.read()


def test_the_documented_removal_ends_the_access_of_a_member(members, request_api):  # noqa: F811
    command = members.create_join_command("first", "--control-plane")
    for name in ("second", "third"):
        members.join(name, command)
    members.ask("first", "create", "clusterrolebinding", "a", "--clusterrole=view", "--serviceaccount=default:default")
    admin, token_path = members.folder / "third/pki/admin", "/api/v1/namespaces/default/serviceaccounts/default/token"
    token = json.load(request_api("first", token_path, pair=admin, body='{"spec": {}}'))["status"]["token"]
    watches = [request_api("second", WATCH, pair=admin), request_api("second", WATCH, token=token)]
    log = members.folder / "first/daemon.log"

    members.manage("first", "store", "member", "remove", "3")
    members.ask("first", "token", "delete", "--all")
    for step in ("authority", "authority --finish", "service-account", "service-account --finish --force"):
        assert "still trusted by" not in members.manage("first", "certificate", "rotate", *step.split())

    for watch in watches:
        wait_until_ended(watch)
    for name in ("first", "second"):
        for credential in (token, command[command.index("--token") + 1]):
            assert request_api(name, "/api/v1/services", token=credential).status == 401
        with pytest.raises((ssl.SSLError, ConnectionError)):
            request_api(name, "/api/v1/services", pair=admin)
    block_until(lambda: "certificate authority is retired" in log.read_text(), timeout_seconds=SECONDS)
    members.ask("second", "create", "configmap", "late")
    assert "late" in members.ask("first", "get", "configmaps")


def test_deleting_a_node_ends_its_open_watches(members, request_api):  # noqa: F811
    members.join("other", members.create_join_command("first"))
    watch = request_api("first", WATCH, pair=members.folder / "other/joined/node")
    members.ask("first", "delete", "node", "other")
    wait_until_ended(watch)


def test_a_joined_node_backs_up_and_restores_the_volumes_that_the_server_lacks(members, tmp_path):  # noqa: F811
    node, saved = tmp_path / "other", tmp_path / "first/saved"
    (node / "claims/data").mkdir(parents=True)
    (node / "claims/data/file").write_text("precious")
    config = tmp_path / "first/node.yaml"
    config.write_text(json.dumps({"backup": {"schedule": "@every 5s", "volumes": True, "destination": "saved"}}))
    members.join("other", [*members.create_join_command("first"), "--config", str(config)])
    spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Mi"}, "hostPath": {"path": "/claims/data"}}
    volume = {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": "data", "annotations": {PROVISIONED_BY: LOCAL_PROVISIONER}},
        "spec": spec | {"nodeAffinity": build_node_affinity(("other",))},
    }
    (tmp_path / "first/volume.json").write_text(json.dumps(volume))
    members.ask("first", "apply", "-f", str(tmp_path / "first/volume.json"))
    members.manage("first", "backup", "create", "--volumes", str(tmp_path / "first/all.tar.gz"))
    assert "lacks volumes of other" in members.manage("copy", "backup", "restore", str(tmp_path / "first/all.tar.gz"))

    archive, *_ = block_until(lambda: list(saved.glob("*-volumes-other.tar.gz")), timeout_seconds=SECONDS)
    with pytest.raises(CommandFailed, match="Podium runs"):
        members.manage("other", "backup", "restore", str(archive))
    members.manage("other", "down")
    shutil.rmtree(node / "claims")
    assert "next: podium join --detach" in members.manage("other", "backup", "restore", str(archive))
    assert (node / "claims/data/file").read_text() == "precious"
    assert "has joined" in members.manage("other", "join", "--detach")
