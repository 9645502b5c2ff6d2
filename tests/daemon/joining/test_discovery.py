"""How a machine recognizes the cluster that it joins, in front of servers that are not the right one."""

from __future__ import annotations

import datetime
import json
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from orchestrator.client.nodes.joining import ClusterInfo, compute_ca_hash
from orchestrator.daemon.joining.discovery import check_clock, discover_cluster, discover_first
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.pki.certificates import CertKeyPair, make_ca, make_serving_cert, server_context

NOW = datetime.datetime.now(datetime.UTC)
CA = make_ca(NOW)
AUTHORITY = CA.certificate.decode()


@contextmanager
def server(
    folder: Path, body: object, hosts: tuple[str, ...] = ("127.0.0.1",), ca: CertKeyPair = CA, behind: float = 0.0
) -> Iterator[str]:
    """``behind`` is by how many seconds its clock is."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

        def date_time_string(self, timestamp: float | None = None) -> str:
            moment = datetime.datetime.now(datetime.UTC) - datetime.timedelta(seconds=behind)
            return super().date_time_string(moment.timestamp())

        def log_message(self, *_: object) -> None:
            return None

    listening = HTTPServer(("127.0.0.1", 0), Handler)
    context = server_context(make_serving_cert(ca, NOW, list(hosts)), ca, folder)
    listening.socket = context.wrap_socket(listening.socket, server_side=True)
    thread = threading.Thread(target=listening.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    try:
        yield f"https://127.0.0.1:{listening.server_port}"
    finally:
        listening.shutdown()
        thread.join()
        listening.server_close()


def cluster(url: str = "https://10.0.0.1:6443") -> ClusterInfo:
    return ClusterInfo(AUTHORITY, url, "10.96.0.0/12", "cluster.local", "0.1.0")


def test_the_right_hash_opens_the_facts(tmp_path: Path) -> None:
    with server(tmp_path, cluster().to_document()) as url:
        assert discover_cluster(url, compute_ca_hash(AUTHORITY)) == cluster()


def test_another_authority_is_refused_by_its_hash(tmp_path: Path) -> None:
    with (
        server(tmp_path, cluster().to_document()) as url,
        pytest.raises(JoinError, match=f"{compute_ca_hash(AUTHORITY)}, expec"),
    ):
        discover_cluster(url, "sha256:" + "0" * 64)


def test_a_server_that_only_repeats_the_document_is_refused(tmp_path: Path) -> None:
    with (
        server(tmp_path, cluster().to_document(), ca=make_ca(NOW)) as url,
        pytest.raises(JoinError, match="not signed by the authority"),
    ):
        discover_cluster(url, compute_ca_hash(AUTHORITY))


def test_a_certificate_for_other_addresses_names_the_option(tmp_path: Path) -> None:
    with (
        server(tmp_path, cluster().to_document(), hosts=("10.0.0.1",)) as url,
        pytest.raises(JoinError, match="start the cluster with --tls-san"),
    ):
        discover_cluster(url, compute_ca_hash(AUTHORITY))


def test_an_older_server_is_told_from_a_wrong_hash(tmp_path: Path) -> None:
    with server(tmp_path, {"kind": "Status", "code": 404}) as url, pytest.raises(JoinError, match="update it first"):
        discover_cluster(url, compute_ca_hash(AUTHORITY))


def test_a_clock_that_is_off_is_named_before_certificates_fail(tmp_path: Path) -> None:
    with (
        server(tmp_path, cluster().to_document(), behind=7200) as url,
        pytest.raises(JoinError, match="120 minutes ahead of the server's"),
    ):
        discover_cluster(url, compute_ca_hash(AUTHORITY))
    with pytest.raises(JoinError, match="10 minutes behind"):
        check_clock(600.0)
    check_clock(-299.0)


def test_a_server_that_is_down_is_named(tmp_path: Path) -> None:
    with server(tmp_path, {}) as url:
        pass
    with pytest.raises(JoinError, match="does not answer"):
        discover_cluster(url, compute_ca_hash(AUTHORITY))


def test_the_hash_is_the_one_of_openssl(tmp_path: Path) -> None:
    import hashlib
    import subprocess

    pipe = subprocess.run(["openssl", "x509", "-pubkey", "-noout"], input=CA.certificate, capture_output=True)
    der = ssl.PEM_cert_to_DER_cert(pipe.stdout.decode().replace("PUBLIC KEY", "CERTIFICATE"))
    assert compute_ca_hash(AUTHORITY) == f"sha256:{hashlib.sha256(der).hexdigest()}"


def test_the_next_server_is_asked_when_one_is_gone(tmp_path: Path) -> None:
    with server(tmp_path, {}) as gone:
        pass
    with server(tmp_path, cluster().to_document()) as url:
        assert discover_first([gone, url], compute_ca_hash(AUTHORITY)) == (url, cluster())
        with pytest.raises(JoinError, match="is not the cluster of this command"):
            discover_first([url, gone], "sha256:" + "0" * 64)
    with pytest.raises(JoinError, match=f"{gone} does not answer.*; {url} does not answer"):
        discover_first([gone, url], compute_ca_hash(AUTHORITY))
