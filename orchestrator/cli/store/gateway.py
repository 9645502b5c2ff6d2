"""Requests to a running store through its gateway: at ``--endpoint URL``, or at the socket in the data directory."""

import argparse
import http.client
import json
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from orchestrator.cli.errors import CommandError
from orchestrator.daemon import datadir

TIMEOUT_SECONDS = 60.0


def add_endpoint_argument(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--endpoint", metavar="URL", help="URL of the store's gateway (default: the socket in the data directory)"
    )


def get_socket_path(data_dir: Path) -> Path:
    """The socket of the store in ``data_dir``. For a group, this is the socket of the first member that runs."""
    daemon_dir = next(iter(datadir.inspect_data_dir(data_dir).find_running_daemons()), data_dir)
    return daemon_dir / "store" / "gateway.sock"


def is_store_running(data_dir: Path) -> bool:
    """Whether a store accepts connections in ``data_dir``. A store that has crashed leaves its socket behind."""
    with socket.socket(socket.AF_UNIX) as probe:
        try:
            probe.connect(str(get_socket_path(data_dir)))
        except OSError:
            return False
    return True


def send_request(options: argparse.Namespace, path: str, body: dict[str, Any] | None = None) -> dict[str, Any]:
    """Send a request and return the response. Raises ``CommandError`` when it fails."""
    for response in stream_response(options, path, body):
        return response
    raise CommandError(f"podium store: no response to {path}")


def stream_response(
    options: argparse.Namespace, path: str, body: dict[str, Any] | None = None
) -> Iterator[dict[str, Any]]:
    """Send a request and yield each JSON line of the response. Raises ``CommandError`` when it fails."""
    connection = _create_connection(options)
    try:
        connection.request("POST", f"/v3/{path}", json.dumps(body or {}))
        response = connection.getresponse()
        for line in response:
            document = json.loads(line)
            if response.status != 200 or "error" in document:
                raise CommandError(f"podium store: {document.get('error', document)}")
            yield document
    except (OSError, http.client.HTTPException, ValueError) as error:
        if isinstance(error, ConnectionRefusedError) and not options.endpoint:  # A crash has left the socket behind.
            raise CommandError(f"podium store: no store runs in {options.data_dir}; its last process crashed") from None
        raise CommandError(f"podium store: cannot ask {_describe_endpoint(options)}: {error}") from error
    finally:
        connection.close()


def _describe_endpoint(options: argparse.Namespace) -> str:
    return options.endpoint or str(get_socket_path(options.data_dir))


def _create_connection(options: argparse.Namespace) -> http.client.HTTPConnection:
    if options.endpoint:
        url = urlsplit(options.endpoint if "://" in options.endpoint else f"http://{options.endpoint}")
        return http.client.HTTPConnection(url.hostname or "127.0.0.1", url.port or 2379, timeout=TIMEOUT_SECONDS)
    return _UnixHttpConnection(get_socket_path(options.data_dir))


class _UnixHttpConnection(http.client.HTTPConnection):
    """HTTP over a Unix domain socket."""

    def __init__(self, path: Path) -> None:
        super().__init__("localhost", timeout=TIMEOUT_SECONDS)
        self._path = path

    def connect(self) -> None:
        if not self._path.exists():
            raise CommandError(
                f"podium store: no store runs here ({self._path} does not exist); --endpoint selects another"
            )
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(str(self._path))
