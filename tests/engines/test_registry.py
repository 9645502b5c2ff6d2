"""Pulls from a real registry (CNCF Distribution) that requires a password."""

import base64
import contextlib
import gzip
import http.client
import json
import os
import subprocess
import threading
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from orchestrator.cluster.host.ports import find_free_port
from tests.e2e import workloads
from tests.e2e.containerd import allow_plain_http
from tests.e2e.daemon import Daemon
from tests.e2e.registry import MANIFEST, PASSWORD, USER, build_image, digest
from tests.support.polling import block_until

pytestmark = [pytest.mark.engines, pytest.mark.parametrize("runtime", ["docker", "cri"], indirect=True, scope="module")]

INDEX = "application/vnd.docker.distribution.manifest.list.v2+json"
CREDENTIAL_HELPER = f"""#!/bin/sh
echo '{json.dumps({"Username": USER, "Secret": PASSWORD})}'
"""


class Registry:
    """A client that pushes to the registry at ``host``."""

    def __init__(self, host):
        self.host = host

    def request(self, method, path, body=None, media_type="application/octet-stream"):
        login = base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()
        headers = {"Authorization": f"Basic {login}", "Content-Type": media_type}
        with urllib.request.urlopen(
            urllib.request.Request(f"http://{self.host}{path}", body, headers, method=method)
        ) as response:
            return response.headers

    def push_image(self, repository, manifest, blobs, tag="1"):
        for blob_digest, blob in blobs.items():
            upload_path = self.request("POST", f"/v2/{repository}/blobs/uploads/")["Location"]
            self.request("PUT", f"{upload_path}&digest={blob_digest}", blob)
        self.request("PUT", f"/v2/{repository}/manifests/{tag}", manifest, MANIFEST)


@pytest.fixture(scope="module")
def registry(runtime, tmp_path_factory):
    directory, registry = tmp_path_factory.mktemp("registry"), Registry(f"127.0.0.1:{find_free_port()}")
    subprocess.run(["htpasswd", "-Bbc", directory / "passwords", USER, PASSWORD], check=True, capture_output=True)
    config = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(directory)}},
        "http": {"addr": registry.host, "relativeurls": True},
        "auth": {"htpasswd": {"realm": "test", "path": str(directory / "passwords")}},
    }
    (directory / "config.json").write_text(json.dumps(config))
    command = ["docker-registry", "serve", directory / "config.json"]
    with (directory / "log").open("wb") as log, subprocess.Popen(command, stdout=log, stderr=log) as server:
        try:
            block_until(lambda: registry.request("GET", "/v2/"), retry_on=(OSError,), description="the registry")
            yield registry
        finally:
            server.kill()


@pytest.fixture(scope="module")
def proxy(registry):
    """A second address of the registry. The registry has no rate limit, so the proxy adds one while ``is_limited``."""

    class Handler(BaseHTTPRequestHandler):
        default_request_version = "HTTP/1.0"  # containerd gives up TLS only after an error with a status line.

        def do_GET(self):
            if server.is_limited and "/manifests/" in self.path:
                body = json.dumps({"errors": [{"code": "TOOMANYREQUESTS", "message": "too many requests"}]}).encode()
                headers = {"Content-Type": "application/json", "Content-Length": len(body), "Retry-After": 0}
                self.respond(429, headers.items(), body)
                return
            with contextlib.closing(http.client.HTTPConnection(registry.host)) as connection:
                connection.request(self.command, self.path, headers=self.headers)
                response = connection.getresponse()
                self.respond(response.status, response.getheaders(), response.read())

        do_HEAD = do_GET

        def respond(self, status, headers, body):
            self.send_response_only(status)
            for name, value in headers:
                self.send_header(name, value)
            self.end_headers()
            if self.command == "GET":
                self.wfile.write(body)

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.is_limited, server.host = False, f"127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture(scope="module")
def cluster(request, runtime, registry, proxy, newest_kubectl, tmp_path_factory):
    """A cluster with the secret ``login`` for the registry, and a credential helper for the proxy."""
    if runtime == "cri":
        for host in (registry.host, proxy.host):
            allow_plain_http(request.getfixturevalue("containerd"), host)
    config_dir = tmp_path_factory.mktemp("docker-config")
    (config_dir / "config.json").write_text(json.dumps({"credHelpers": {proxy.host: "test"}}))
    (config_dir / "docker-credential-test").write_text(CREDENTIAL_HELPER)
    (config_dir / "docker-credential-test").chmod(0o755)
    daemon = Daemon(tmp_path_factory.mktemp("podium"), runtime, newest_kubectl)
    daemon.before = ["env", f"DOCKER_CONFIG={config_dir}", f"PATH={config_dir}:{os.environ['PATH']}"]
    daemon.up()
    try:
        daemon.wait("the default account", lambda: daemon.kubectl("get", "serviceaccount", "default"))
        login = (f"--docker-server={registry.host}", f"--docker-username={USER}", f"--docker-password={PASSWORD}")
        daemon.kubectl("create", "secret", "docker-registry", "login", *login)
        yield daemon
    finally:
        daemon.down()


def start_pod(cluster, name, image, **spec):
    """Create a pod, and return the status of its container after the pull has succeeded or failed."""
    container = {"name": "main", "image": image, "imagePullPolicy": "Always", "command": ["sleep", "1000"]}
    cluster.apply(json.dumps(workloads.pod(name, container, **spec)))

    def read_final_status():
        status = cluster.json("get", "pod", name)["status"]["containerStatuses"][0]
        return status["state"].get("waiting", {}).get("reason") != "ContainerCreating" and status

    return cluster.wait(f"the pull of {image}", read_final_status, interval_seconds=1)


def assert_pull_failed(status, *causes):
    waiting = status["state"]["waiting"]
    assert waiting["reason"] in ("ErrImagePull", "ImagePullBackOff")
    assert any(cause in waiting["message"].lower() for cause in causes), waiting


def build_empty_arm_image():
    """The manifest and the blobs of an image in which no program can start."""
    archive = bytes(1024)
    rootfs = {"type": "layers", "diff_ids": [digest(archive)]}
    blobs = [json.dumps({"architecture": "arm64", "os": "linux", "rootfs": rootfs}).encode(), gzip.compress(archive)]
    manifest = json.loads(build_image("")[0])
    for descriptor, blob in zip((manifest["config"], *manifest["layers"]), blobs, strict=True):
        descriptor.update(size=len(blob), digest=digest(blob))
    return json.dumps(manifest).encode(), {digest(blob): blob for blob in blobs}


def test_only_a_pod_with_the_password_runs_a_private_image(cluster, registry):
    manifest, blobs = build_image("private")
    registry.push_image("private", manifest, blobs)
    status = start_pod(cluster, "owner", f"{registry.host}/private:1", imagePullSecrets=[{"name": "login"}])
    assert "running" in status["state"], status
    assert status["imageID"] == f"{registry.host}/private@{digest(manifest)}"
    assert_pull_failed(start_pod(cluster, "stranger", f"{registry.host}/private:1"), "auth")


def test_a_pod_runs_the_image_for_its_platform_from_an_index(cluster, registry):
    entries = []
    for architecture, (manifest, blobs) in {"arm64": build_empty_arm_image(), "amd64": build_image("index")}.items():
        registry.push_image("index", manifest, blobs, tag=digest(manifest))
        platform = {"os": "linux", "architecture": architecture}
        entries.append({"mediaType": MANIFEST, "size": len(manifest), "digest": digest(manifest), "platform": platform})
    index = json.dumps({"schemaVersion": 2, "mediaType": INDEX, "manifests": entries}).encode()
    registry.request("PUT", "/v2/index/manifests/1", index, INDEX)
    status = start_pod(cluster, "index", f"{registry.host}/index:1", imagePullSecrets=[{"name": "login"}])
    assert "running" in status["state"], status


def test_the_credential_helper_of_the_node_supplies_the_password(cluster, registry, proxy):
    registry.push_image("helper", *build_image("helper"))
    status = start_pod(cluster, "helper", f"{proxy.host}/helper:1")
    assert "running" in status["state"], status


def test_a_rate_limit_does_not_run_the_cached_image(cluster, registry, proxy, monkeypatch):
    registry.push_image("limited", *build_image("limited"))
    assert "running" in start_pod(cluster, "first", f"{proxy.host}/limited:1")["state"]
    monkeypatch.setattr(proxy, "is_limited", True)
    assert_pull_failed(start_pod(cluster, "second", f"{proxy.host}/limited:1"), "toomanyrequests", "too many requests")
