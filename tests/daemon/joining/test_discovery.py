"""How a machine recognizes the cluster that it joins, in front of servers that are not the right one."""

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
from orchestrator.daemon.joining.discovery import check_clock_skew, discover_cluster, discover_first_reachable_server
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.pki.certificates import CertKeyPair, make_ca, make_serving_cert
from orchestrator.version import __version__
from tests.pki.serving import build_server_tls_context

NOW = datetime.datetime.now(datetime.UTC)
CA = make_ca(NOW)
AUTHORITY = CA.certificate.decode()


@contextmanager
def serve_document(
    folder: Path,
    body: object,
    hosts: tuple[str, ...] = ("127.0.0.1",),
    ca: CertKeyPair = CA,
    clock_lag_seconds: float = 0.0,
) -> Iterator[str]:
    """Serve ``body`` over HTTPS and yield the URL. The server's clock is ``clock_lag_seconds`` behind."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

        def date_time_string(self, timestamp: float | None = None) -> str:
            now = datetime.datetime.now(datetime.UTC) - datetime.timedelta(seconds=clock_lag_seconds)
            return super().date_time_string(now.timestamp())

        def log_message(self, *_: object) -> None:
            return None

    http_server = HTTPServer(("127.0.0.1", 0), Handler)
    context = build_server_tls_context(make_serving_cert(ca, NOW, list(hosts)), ca, folder)
    http_server.socket = context.wrap_socket(http_server.socket, server_side=True)
    thread = threading.Thread(target=http_server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    try:
        yield f"https://127.0.0.1:{http_server.server_port}"
    finally:
        http_server.shutdown()
        thread.join()
        http_server.server_close()


def cluster_info(url: str = "https://10.0.0.1:6443") -> ClusterInfo:
    return ClusterInfo(AUTHORITY, url, "10.96.0.0/12", "cluster.local", __version__)


def test_the_right_hash_returns_the_cluster_info(tmp_path: Path) -> None:
    with serve_document(tmp_path, cluster_info().to_document()) as url:
        assert discover_cluster(url, compute_ca_hash(AUTHORITY)) == cluster_info()


@pytest.mark.parametrize(
    ("fields", "remedy"),
    [
        ({"version": "0.6.0"}, "upgrade all machines to"),
        ({"version": "7.1.0", "oldestPeer": "7.0.0"}, "this machine to 7.1"),
    ],
)
def test_a_server_that_is_more_than_one_release_away_is_refused(tmp_path: Path, fields, remedy) -> None:
    with (
        serve_document(tmp_path, cluster_info().to_document() | fields) as url,
        pytest.raises(JoinError, match=f"runs Podium {fields['version']}, .*{remedy}"),
    ):
        discover_cluster(url, compute_ca_hash(AUTHORITY))


def test_another_authority_is_refused_by_its_hash(tmp_path: Path) -> None:
    with (
        serve_document(tmp_path, cluster_info().to_document()) as url,
        pytest.raises(JoinError, match=f"{compute_ca_hash(AUTHORITY)}, expec"),
    ):
        discover_cluster(url, "sha256:" + "0" * 64)


def test_a_server_that_only_repeats_the_document_is_refused(tmp_path: Path) -> None:
    with (
        serve_document(tmp_path, cluster_info().to_document(), ca=make_ca(NOW)) as url,
        pytest.raises(JoinError, match="not signed by the authority"),
    ):
        discover_cluster(url, compute_ca_hash(AUTHORITY))


def test_a_certificate_for_other_addresses_names_the_option(tmp_path: Path) -> None:
    with (
        serve_document(tmp_path, cluster_info().to_document(), hosts=("10.0.0.1",)) as url,
        pytest.raises(JoinError, match="start the cluster with --tls-san"),
    ):
        discover_cluster(url, compute_ca_hash(AUTHORITY))


def test_an_older_server_is_distinguished_from_a_wrong_hash(tmp_path: Path) -> None:
    with (
        serve_document(tmp_path, {"kind": "Status", "code": 404}) as url,
        pytest.raises(JoinError, match="update it first"),
    ):
        discover_cluster(url, compute_ca_hash(AUTHORITY))


def test_a_clock_that_is_off_is_named_before_certificates_fail(tmp_path: Path) -> None:
    with (
        serve_document(tmp_path, cluster_info().to_document(), clock_lag_seconds=7200) as url,
        pytest.raises(JoinError, match="120 minutes ahead of the server's"),
    ):
        discover_cluster(url, compute_ca_hash(AUTHORITY))
    with pytest.raises(JoinError, match="10 minutes behind"):
        check_clock_skew(600.0)
    check_clock_skew(-299.0)


def test_a_server_that_is_down_is_named(tmp_path: Path) -> None:
    with serve_document(tmp_path, {}) as url:
        pass
    with pytest.raises(JoinError, match="does not answer"):
        discover_cluster(url, compute_ca_hash(AUTHORITY))


def test_the_hash_is_the_one_of_openssl(tmp_path: Path) -> None:
    import hashlib
    import subprocess

    pipe = subprocess.run(["openssl", "x509", "-pubkey", "-noout"], input=CA.certificate, capture_output=True)
    der = ssl.PEM_cert_to_DER_cert(pipe.stdout.decode().replace("PUBLIC KEY", "CERTIFICATE"))
    assert compute_ca_hash(AUTHORITY) == f"sha256:{hashlib.sha256(der).hexdigest()}"


def test_the_next_server_is_tried_when_one_is_gone(tmp_path: Path) -> None:
    with serve_document(tmp_path, {}) as stopped_url:
        pass
    with serve_document(tmp_path, cluster_info().to_document()) as url:
        assert discover_first_reachable_server([stopped_url, url], compute_ca_hash(AUTHORITY)) == (url, cluster_info())
        with pytest.raises(JoinError, match="is not the cluster of this command"):
            discover_first_reachable_server([url, stopped_url], "sha256:" + "0" * 64)
    with pytest.raises(JoinError, match=f"{stopped_url} does not answer.*; {url} does not answer"):
        discover_first_reachable_server([stopped_url, url], compute_ca_hash(AUTHORITY))
