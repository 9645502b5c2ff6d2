"""Send every case to a real kube-apiserver and write what it answers: ``make oracle KUBE_APISERVER=path ETCD=path``."""

import argparse
import contextlib
import json
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from email.message import Message
from http.client import HTTPException, HTTPSConnection
from pathlib import Path
from typing import Any

from tests.oracle.cases import HERE, Case, setup
from tests.oracle.facts import decompress_body, summarize_response
from tests.oracle.groups import GROUPS

TOKEN = "oracle-token"
FACTS = HERE / "facts"
READY_SECONDS = 240
"""A busy machine needs minutes until the server is ready."""
AGENT = "Python-urllib/3"
"""Names the manager of the fields in the recorded responses."""


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port


@contextlib.contextmanager
def run_process(command: list[str], log: Path) -> Iterator[int]:
    """Run a program until the block ends; the value is its process id."""
    with log.open("wb") as sink:
        process = subprocess.Popen(command, stdout=sink, stderr=subprocess.STDOUT)
        try:
            yield process.pid
        finally:
            process.terminate()
            process.wait(30)


class ApiServerClient:
    """An HTTPS client, without verification, of a server on this machine, as a member of system:masters."""

    def __init__(self, url: str, token: str = TOKEN) -> None:
        self.url = url
        self.authorization = {"Authorization": f"Bearer {token}"} if token else {}
        self.context = ssl.create_default_context()
        self.context.check_hostname = False
        self.context.verify_mode = ssl.CERT_NONE
        self.connections = threading.local()
        self.continue_token, self.etag = "", ""
        self.response_began = threading.Event()

    def send(self, case: Case) -> dict[str, Any]:
        """Send a request and return the summary of the response. A watch is read while the requests in ``during`` are
        sent."""
        if case.first:
            self.send(Case("", "GET", case.first))
        if not case.during:
            return self._send_case(case)
        self.response_began.clear()
        with ThreadPoolExecutor(1) as pool:
            watching = pool.submit(self._send_and_close, case)
            watching.add_done_callback(lambda _: self.response_began.set())
            self.response_began.wait()
            for concurrent_case in case.during:
                self._send_case(concurrent_case)
            return watching.result()

    def _send_and_close(self, case: Case) -> dict[str, Any]:
        """Send the request in a separate thread, over its own connection."""
        try:
            return self._send_case(case)
        finally:
            self.close()

    def _send_case(self, case: Case) -> dict[str, Any]:
        headers = {"User-Agent": AGENT, **self.authorization, "Accept": "application/json", **case.headers}
        headers = {name: value.replace("{etag}", self.etag) for name, value in headers.items()}
        path = case.path.replace("{continue}", self.continue_token)
        if case.body is not None:
            headers.setdefault("Content-Type", "application/json")
        status, response_headers, raw = self.exchange(case.method, path, case.payload(), headers)
        if status < 300:
            raw = decompress_body(response_headers, raw)
            self._store_etag_and_continue(case, response_headers, raw)
        return summarize_response(status, response_headers, raw, watch=case.watch)

    def exchange(
        self, method: str, path: str, body: bytes | None, headers: dict[str, str]
    ) -> tuple[int, Message, bytes]:
        """Status, headers and body of one response, over the connection of this thread."""
        connection = getattr(self.connections, "open", None)
        if connection is None:
            url = urllib.parse.urlsplit(self.url)
            assert url.hostname is not None
            connection = HTTPSConnection(url.hostname, url.port, context=self.context, timeout=60)
            self.connections.open = connection
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            self.response_began.set()
            return response.status, response.headers, response.read()
        except OSError, HTTPException:
            connection.close()
            raise

    def close(self) -> None:
        """Close the connection of this thread."""
        connection = getattr(self.connections, "open", None)
        if connection is not None:
            connection.close()

    def _store_etag_and_continue(self, case: Case, headers: Message, raw: bytes) -> None:
        self.etag = headers.get("ETag", self.etag)
        if "limit=" in case.path and raw:
            self.continue_token = json.loads(raw).get("metadata", {}).get("continue", "") or self.continue_token

    def wait_ready(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            with contextlib.suppress(OSError, HTTPException):
                if self.send(Case("ready", "GET", "/readyz")).get("code") == 200:
                    return
            time.sleep(0.5)
        raise SystemExit(f"the API server at {self.url} was not ready within {seconds:.0f} s")


def apiserver_command(binary: str, directory: Path, port: int, etcd_port: int) -> list[str]:
    key = directory / "sa.key"
    subprocess.run(["openssl", "genrsa", "-out", str(key), "2048"], check=True, capture_output=True)
    (directory / "tokens.csv").write_text(f'{TOKEN},admin,admin-uid,"system:masters"\n')
    return [
        binary,
        f"--etcd-servers=http://127.0.0.1:{etcd_port}",
        f"--secure-port={port}",
        "--bind-address=127.0.0.1",
        f"--cert-dir={directory / 'pki'}",
        f"--token-auth-file={directory / 'tokens.csv'}",
        "--authorization-mode=RBAC",
        "--allow-privileged=true",
        "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
        f"--service-account-key-file={key}",
        f"--service-account-signing-key-file={key}",
        "--service-cluster-ip-range=10.96.0.0/12",
        "--endpoint-reconciler-type=none",
        "--storage-media-type=application/json",
    ]


def record_responses(server: ApiServerClient) -> int:
    for case in setup():
        server.send(case)
    FACTS.mkdir(exist_ok=True)
    total = 0
    for group, cases in GROUPS.items():
        responses = {case.name: server.send(case) for case in cases()}
        total += len(responses)
        text = json.dumps(responses, indent=1, ensure_ascii=False, sort_keys=True)
        (FACTS / f"{group}.json").write_text(text + "\n")
        print(f"{group}: {len(responses)} answers")
    return total


@contextlib.contextmanager
def run_kubernetes(apiserver: str, etcd: str, flags: Sequence[str] = ()) -> Iterator[ApiServerClient]:
    """A new kube-apiserver with its etcd, both on the loopback address, until the block ends."""
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        client_port, peer_port, secure_port = free_port(), free_port(), free_port()
        etcd_command = [
            etcd,
            f"--data-dir={directory / 'etcd'}",
            f"--listen-client-urls=http://127.0.0.1:{client_port}",
            f"--advertise-client-urls=http://127.0.0.1:{client_port}",
            f"--listen-peer-urls=http://127.0.0.1:{peer_port}",
            f"--initial-advertise-peer-urls=http://127.0.0.1:{peer_port}",
            f"--initial-cluster=default=http://127.0.0.1:{peer_port}",
        ]
        api_command = [*apiserver_command(apiserver, directory, secure_port, client_port), *flags]
        if any(flag.startswith("--authorization-config") for flag in flags):
            api_command.remove("--authorization-mode=RBAC")  # The two flags exclude each other.
        with run_process(etcd_command, directory / "etcd.log"), run_process(api_command, directory / "api.log"):
            server = ApiServerClient(f"https://127.0.0.1:{secure_port}")
            server.wait_ready(READY_SECONDS)
            yield server


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--apiserver", required=True)
    parser.add_argument("--etcd", required=True)
    options = parser.parse_args()
    with run_kubernetes(options.apiserver, options.etcd) as server:
        print(f"{record_responses(server)} answers recorded")
    return 0


if __name__ == "__main__":
    sys.exit(main())
