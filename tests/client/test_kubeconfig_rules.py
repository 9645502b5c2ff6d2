"""kubectl's rules for kubeconfigs, for both the blocking client of the command line and ``HttpTransport``."""

import asyncio
import base64
import json
import socket
import socketserver
import struct
import threading
from contextlib import closing, suppress

import pytest

from orchestrator import Cluster
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.client.client import Client
from orchestrator.client.errors import KubeconfigError, TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import Kind
from orchestrator.client.kubeconfig import load_kubeconfig, parse_kubeconfig
from orchestrator.client.kubeconfig.plugin import API_VERSIONS, CredentialPlugin
from orchestrator.client.kubeconfig.proxy import select_proxy

REVIEWS = Kind("authentication.k8s.io", "v1", "selfsubjectreviews", "SelfSubjectReview", namespaced=False)
REVIEW = {"apiVersion": REVIEWS.api_version, "kind": REVIEWS.kind}


def build_document(cluster, user):
    return {
        "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "clusters": [{"name": "a", "cluster": cluster}],
        "users": [{"name": "a", "user": user}],
    }


def write_plugin_output(path, **status):
    path.write_text(json.dumps({"apiVersion": API_VERSIONS[0], "kind": "ExecCredential", "status": status}))
    return {"apiVersion": API_VERSIONS[0], "command": "cat", "args": [str(path)], "interactiveMode": "Never"}


def test_files_are_merged_and_paths_start_at_their_own_file(tmp_path):
    (tmp_path / "work").mkdir()
    (tmp_path / "work" / "ca.crt").write_bytes(b"CA")
    (tmp_path / "empty").touch()
    (tmp_path / "first").write_text("current-context: a\nusers: [{name: a, user: {token: first}}]")
    second = build_document({"server": "example.com:6443", "certificate-authority": "ca.crt"}, {"token": "second"})
    (tmp_path / "work" / "second").write_text(json.dumps(second | {"current-context": "other"}))
    files = ":".join(str(tmp_path / name) for name in ("missing", "empty", "first", "work/second"))
    access = load_kubeconfig(environment={"KUBECONFIG": files})
    assert (access.server, access.token, access.authority) == ("https://example.com:6443", "first", b"CA")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "expected a current-context or --context"),
        ("users:\n\t- name: a", "line 2 is indented with a tab"),
        ("users: {name: a}", "expected a list as users, found a mapping"),
        ("users: [null]", "expected a mapping as each entry of users, found nothing"),
        (json.dumps(build_document({"server": "https://a:port"}, {})), "expected a URL such as"),
        (json.dumps(build_document({"server": "https://a", "proxy-url": "ftp://b"}, {})), "socks5 URL as proxy-url"),
        (json.dumps(build_document({"server": "https://a"}, {"exec": {"command": "b"}})), "as exec.apiVersion"),
    ],
)
def test_a_malformed_kubeconfig_is_refused_with_the_cause(tmp_path, text, message):
    (tmp_path / "config").write_text(text)
    with pytest.raises(KubeconfigError, match=message):
        load_kubeconfig(tmp_path / "config")


@pytest.mark.parametrize(
    ("host", "is_proxied"),
    [("a.example", True), ("localhost", False), ("127.0.0.2", False), ("10.1.2.3", False), ("api.corp", False)],
)
def test_the_proxy_of_the_environment_has_exceptions(host, is_proxied):
    environment = {"https_proxy": "proxy.example:3128", "NO_PROXY": "10.0.0.0/8, .corp"}
    assert select_proxy(f"https://{host}", "", environment, "f") == ("http://proxy.example:3128" if is_proxied else "")


def test_a_plugin_runs_again_when_its_token_expires_or_is_rejected(tmp_path):
    output, now = tmp_path / "output", [0.0]
    settings = write_plugin_output(output, token="first", expirationTimestamp="1970-01-01T00:01:00Z")
    plugin = CredentialPlugin(settings, {}, "f", {}, lambda: now[0])
    assert plugin.fetch_credentials().token == "first"
    write_plugin_output(output, token="second")
    assert plugin.fetch_credentials().token == "first"
    now[0] = 60.0
    assert plugin.fetch_credentials().token == "second"
    write_plugin_output(output, token="third")
    plugin.discard_credentials("first", b"")
    assert plugin.fetch_credentials().token == "second"
    plugin.discard_credentials("second", b"")
    assert plugin.fetch_credentials().token == "third"


@pytest.mark.parametrize(
    ("command", "message"),
    [("no-such-plugin", "is not installed. Ask us"), ("false", "exit code 1"), ("true", "valid ExecCredential")],
)
def test_a_failing_plugin_is_explained(command, message):
    settings = {"apiVersion": API_VERSIONS[1], "command": command, "installHint": "Ask\nus"}
    with pytest.raises(KubeconfigError, match=message):
        CredentialPlugin(settings, {}, "f", {}).fetch_credentials()


def test_null_and_the_zero_time_of_a_plugin_are_unset(tmp_path):
    status = {"token": "a", "clientKeyData": None, "expirationTimestamp": "0001-01-01T00:00:00Z"}
    plugin = CredentialPlugin(write_plugin_output(tmp_path / "output", **status), {}, "f", {})
    assert plugin.fetch_credentials() == ("a", b"", b"", float("inf"))


@pytest.mark.parametrize("end", ["---", "---\r\n", "--- # end\n\n# a comment\n---\n...\n"])
def test_empty_documents_at_the_end_are_ignored(tmp_path, end):
    document = json.dumps(build_document({"server": "https://example.com"}, {"token": "a"}))
    (tmp_path / "config").write_text(f"---\n{document}\n{end}")
    assert load_kubeconfig(tmp_path / "config", environment={}).server == "https://example.com"


class TunnelHandler(socketserver.StreamRequestHandler):
    """An HTTP and SOCKS5 proxy that connects every host name to the loopback address."""

    def handle(self):
        if self.rfile.peek(1)[:1] == b"\x05":
            self.rfile.read(self.rfile.read(2)[1])
            self.wfile.write(b"\x05\x00")
            self.rfile.read(self.rfile.read(5)[4])
            [port], reply = struct.unpack("!H", self.rfile.read(2)), b"\x05\x00\x00\x01" + bytes(6)
        else:
            port, reply = int(self.rfile.readline().split()[1].split(b":")[1]), b"HTTP/1.1 200 OK\r\n\r\n"
            while self.rfile.readline().strip():
                pass
        with socket.create_connection(("127.0.0.1", port)) as upstream:
            self.wfile.write(reply)
            responses = threading.Thread(target=copy_data, args=(upstream, self.connection))
            responses.start()
            copy_data(self.connection, upstream)
            responses.join()


def copy_data(source, target):
    with suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


@pytest.fixture(scope="module")
def entries():
    """The cluster entry and the user entry of a running cluster."""
    with Cluster.start(nodes=0, serve=True) as cluster:
        document = json.loads(cluster.kubeconfig())
        yield document["clusters"][0]["cluster"], document["users"][0]["user"]


def ask_with_blocking_client(access):
    with closing(ApiConnection(access)) as connection:
        return connection.request("POST", f"/apis/{REVIEWS.api_version}/{REVIEWS.resource}", body=REVIEW)[1]


def ask_with_transport(access):
    async def create_review():
        transport = HttpTransport(access)
        try:
            return await Client(transport).create(REVIEWS, {**REVIEW, "metadata": {}})
        finally:
            await transport.close()

    return asyncio.run(create_review())


@pytest.fixture(params=[ask_with_blocking_client, ask_with_transport])
def whoami(request):
    def ask(cluster, user):
        return request.param(parse_kubeconfig(build_document(cluster, user), "f", environment={}))["status"]["userInfo"]

    return ask


@pytest.mark.slow
class TestAgainstACluster:
    def test_a_plugin_supplies_a_certificate(self, whoami, entries, tmp_path):
        cluster, user = entries
        certificate, key = (base64.b64decode(user[f"client-{name}-data"]).decode() for name in ("certificate", "key"))
        plugin = write_plugin_output(tmp_path / "output", clientCertificateData=certificate, clientKeyData=key)
        assert "system:masters" in whoami(cluster, {"exec": plugin})["groups"]

    def test_the_certificate_must_have_the_tls_server_name(self, whoami, entries):
        cluster, user = entries
        assert whoami(cluster | {"tls-server-name": "kubernetes"}, user)
        with pytest.raises((CommandError, TransportError), match="mismatch"):
            whoami(cluster | {"tls-server-name": "other.invalid"}, user)

    def test_a_user_is_impersonated(self, whoami, entries):
        cluster, user = entries
        info = whoami(cluster, user | {"as": "jane", "as-groups": ["a", "b"], "as-user-extra": {"x/y": ["1"]}})
        assert (info["username"], info["groups"][:2], info["extra"]) == ("jane", ["a", "b"], {"x/y": ["1"]})

    @pytest.mark.parametrize("scheme", ["http", "socks5"])
    def test_a_proxy_reaches_a_name_that_only_it_knows(self, whoami, entries, scheme):
        cluster, user = entries
        with socketserver.TCPServer(("127.0.0.1", 0), TunnelHandler) as proxy:
            proxy.timeout = 60
            tunnel = threading.Thread(target=proxy.handle_request)
            tunnel.start()
            server = cluster["server"].replace("127.0.0.1", "hidden.invalid")
            proxy_url = f"{scheme}://127.0.0.1:{proxy.server_address[1]}"
            cluster = cluster | {"server": server, "tls-server-name": "kubernetes", "proxy-url": proxy_url}
            assert "system:masters" in whoami(cluster, user)["groups"]
            tunnel.join()
        with pytest.raises((CommandError, TransportError), match="proxy"):
            whoami(cluster, user)


@pytest.mark.parametrize("server", ["http://127.0.0.1:8001", "127.0.0.1:8001"])
@pytest.mark.parametrize(
    "user", [{"token": "t"}, {"tokenFile": "t"}, {"username": "u", "password": "p"}, {"exec": {"command": "login"}}]
)
def test_credentials_go_only_to_a_tls_server(server, user):
    access = parse_kubeconfig(build_document({"server": server}, user), "file")
    assert not any((access.token, access.token_file, access.user, access.password, access.plugin))
