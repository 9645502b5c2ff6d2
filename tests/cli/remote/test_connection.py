import socket
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import msgspec
import pytest

from orchestrator import StatusError
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import (
    ApiConnection,
    ApiError,
    Query,
    decode_response_body,
    format_query,
    format_status_message,
)
from orchestrator.client.kubeconfig import ClusterAccess


def test_a_query_omits_empty_parameters() -> None:
    query: Query = {"labelSelector": "a=b", "watch": True, "follow": False, "limit": 0, "continue": "", "x": None}
    assert format_query(query) == "?labelSelector=a%3Db&watch=true&limit=0"
    assert format_query({}) == ""


def test_an_error_response_without_a_status_becomes_a_status() -> None:
    assert (
        decode_response_body(b"<html>bad\ngateway</html>", 502)["message"]
        == "the server answered 502: <html>bad gateway</html>"
    )
    assert decode_response_body(b"", 503)["message"] == "the server answered 503: nothing"
    assert decode_response_body(b'{"a":1}', 200) == {"a": 1}


def test_a_status_is_one_line() -> None:
    assert format_status_message({"message": "first\n  second"}) == "first second"
    assert format_status_message({"code": 500, "reason": "Odd"}) == "the server answered 500 Odd"


def test_an_unreachable_server_is_a_one_line_error_each_time() -> None:
    with socket.socket() as taken:  # bound but not listening: the port is reserved and refuses connections
        taken.bind(("127.0.0.1", 0))
        connection = ApiConnection(ClusterAccess(server=f"http://127.0.0.1:{taken.getsockname()[1]}"))
        for _ in range(2):
            with pytest.raises(
                CommandError, match=r"cannot reach http://127.0.0.1:.*: connection refused; `podium up`"
            ):
                connection.get("/api")


def test_the_next_server_is_used_when_one_is_unreachable() -> None:
    class VersionsHandler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b'{"kind": "APIVersions"}')

        def log_message(self, *_: object) -> None:
            return

    server = HTTPServer(("127.0.0.1", 0), VersionsHandler)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    try:
        reachable_url = f"http://127.0.0.1:{server.server_port}"
        connection = ApiConnection(
            ClusterAccess(server="http://127.0.0.1:1", others=("http://127.0.0.1:2", reachable_url))
        )
        assert connection.get("/api") == {"kind": "APIVersions"}
        assert connection.access.server == reachable_url
        connection.close()
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


@pytest.mark.parametrize("broken", [b"nonsense\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{"])
def test_a_broken_response_is_a_one_line_error(broken: bytes) -> None:
    """The first response on a connection is complete; the second is not."""

    def serve() -> None:
        peer, _ = listener.accept()
        with peer:
            for response in (b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}", broken):
                peer.recv(4096)
                peer.sendall(response)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        connection = ApiConnection(ClusterAccess(server=f"http://127.0.0.1:{listener.getsockname()[1]}"))
        assert connection.get("/api") == {}
        with pytest.raises(CommandError, match="cannot reach"):
            connection.get("/api")
        thread.join()


def test_an_error_response_is_a_status_error_that_ends_the_command_with_one_line() -> None:
    error = ApiError({"code": 404, "reason": "NotFound", "message": 'pods "web"\n  not found'})
    assert isinstance(error, StatusError)
    assert isinstance(error, CommandError)
    assert (error.code, error.reason, error.exit_code, str(error)) == (404, "NotFound", 1, 'pods "web" not found')


def test_a_response_without_the_declared_fields_is_a_one_line_error(monkeypatch):
    connection = ApiConnection(ClusterAccess(server="https://example:6443"))
    monkeypatch.setattr(connection, "_exchange", lambda *_: (200, b'{"count": "many", "other": 1}'))
    with pytest.raises(CommandError, match=r"response for /events is invalid: Expected `int`, got `str`"):
        connection.get_fields("/events", {}, msgspec.defstruct("Counted", [("count", int)]))
