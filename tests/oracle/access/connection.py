"""A small HTTPS client for a server on this machine. ``http.client`` would double the time of the comparison."""

import socket
import ssl
from urllib.parse import urlsplit

import httptools


class Connection:
    def __init__(self, url: str) -> None:
        self._address = urlsplit(url).hostname, urlsplit(url).port
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._context.check_hostname, self._context.verify_mode = False, ssl.CERT_NONE
        self._socket = None

    def close(self) -> None:
        if self._socket is not None:
            self._socket.close()
        self._socket = None

    def exchange(
        self, token: str, method: str, url: str, content_type: str = "", body: bytes = b"", until: bytes | None = None
    ) -> tuple[int, bytes]:
        """Returns the status code and the body. A successful response is only read ``until`` it has these bytes."""
        if self._socket is None:
            self._socket = self._context.wrap_socket(socket.create_connection(self._address, 60))
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        headers = {"Host": "api", "Authorization": token and f"Bearer {token}", "Content-Type": content_type}
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items() if value)
        self._socket.sendall(f"{method} {url} HTTP/1.1\r\n{lines}Content-Length: {len(body)}\r\n\r\n".encode() + body)
        response = _Response()
        while not (response.is_complete or (response.code and method == "HEAD")):
            data = self._socket.recv(65536)
            assert data, f"the server closed the connection: {method} {url}"
            response.parser.feed_data(data)
            if response.code == 200 and until is not None and until in response.body:
                response.keeps_alive = False
                break
        if not response.keeps_alive:
            self.close()
        return response.code, response.body


class _Response:
    def __init__(self) -> None:
        self.parser = httptools.HttpResponseParser(self)
        self.code, self.body, self.is_complete, self.keeps_alive = 0, b"", False, False

    def on_headers_complete(self) -> None:
        self.code, self.keeps_alive = self.parser.get_status_code(), self.parser.should_keep_alive()

    def on_body(self, data: bytes) -> None:
        self.body += data

    def on_message_complete(self) -> None:
        self.is_complete = True
